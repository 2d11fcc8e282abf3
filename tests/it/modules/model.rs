//! Random platforms in random schedules, against the ordering rules written down as plainly as can be.
//!
//! While a platform converges, steps fail, modules are switched, settings and values change, and the process is killed. One
//! module is missing from the directory. [`Model`] checks each turn that the scheduler gives. Then the faults end but for one
//! broken module, which must not block the others; then that is fixed, and all must be as wanted. `BARBLESS_SCHEDULE=N`
//! repeats one schedule.

use std::collections::BTreeSet;
use std::time::Duration;

use barbless_lifecycle::converge::{Found, Graph, Input, ModuleId, Output, Policy, QueueId, Task};
use barbless_lifecycle::effect::Signal;
use barbless_lifecycle::event::{Answer, Event};
use barbless_lifecycle::pipeline::{Order, Turn};
use barbless_package::hook::Stage;
use barbless_package::package::module::Module;
use barbless_package::queue::Time;
use serde_json::json;

use super::simulation::{SchedulerSimulation, hook, module, requirement, watching};

/// Not in the order of the alphabet: dependencies point to the left here.
const NAMES: [&str; 6] = ["d", "a", "f", "b", "e", "c"];
const FUNCTIONAL: u32 = u32::MAX;

pub(super) struct Model {
    /// By the place of their names in [`NAMES`].
    known: Vec<Known>,
    /// The missing modules that are disabled, as the scheduler has last been told.
    may_be_purged: BTreeSet<String>,
}

#[derive(Default)]
struct Known {
    /// Of a critical module.
    weight: Option<u32>,
    /// With whether it is mandatory.
    needs: Vec<(usize, bool)>,
    in_bundle: bool,
    lacks_crds: bool,
    /// At some moment it was not to be enabled.
    may_go: bool,
    enabled: bool,
    present: bool,
    /// It has run since the last decision.
    done: bool,
    turn: Option<Turn>,
    /// After a failure, until there is news.
    rests_until: Time,
}

fn place(graph: &Graph, id: ModuleId) -> Option<usize> {
    let name = graph.name(id);
    NAMES.iter().position(|it| *it == name)
}

impl Model {
    fn random(random: &mut fastrand::Rng) -> Self {
        let known = (0..random.usize(1..=NAMES.len())).map(|own| Known {
            weight: random.bool().then(|| random.u32(1..4)),
            needs: (0..own)
                .map(|other| (other, random.u8(..10)))
                .filter(|(_, lot)| *lot < 3)
                .map(|(other, lot)| (other, lot < 2))
                .collect(),
            in_bundle: random.u8(..5) > 0,
            lacks_crds: random.u8(..4) == 0,
            ..Known::default()
        });
        Self { known: known.collect(), may_be_purged: BTreeSet::new() }
    }

    fn modules(&self) -> Vec<Module> {
        let modules = self.known.iter().zip(NAMES).map(|(known, name)| {
            let mut module =
                Module { in_bundle: known.in_bundle, has_crds: known.lacks_crds, ..module(name, known.weight, &[]) };
            let requirements = &mut module.requirements.modules;
            for (other, mandatory) in &known.needs {
                let list = if *mandatory { &mut requirements.mandatory } else { &mut requirements.conditional };
                list.push(requirement(NAMES[*other]));
            }
            module
        });
        modules.collect()
    }

    fn depends(&self, own: usize, other: usize) -> bool {
        self.known[own].needs.iter().any(|(it, _)| *it == other)
    }

    fn tier(&self, own: usize) -> u32 {
        let needs = self.known[own].needs.iter().filter(|(other, _)| self.known[*other].enabled);
        needs.map(|(other, _)| self.tier(*other)).fold(self.known[own].weight.unwrap_or(FUNCTIONAL), u32::max)
    }

    /// A module that has to run before it, and has not.
    fn awaited(&self, own: usize) -> Option<usize> {
        let mut open = (0..self.known.len()).filter(|other| self.known[*other].enabled && !self.known[*other].done);
        open.find(|other| self.depends(own, *other) || self.tier(*other) < self.tier(own))
    }

    fn is_wanted(&self, own: usize, simulation: &mut SchedulerSimulation) -> bool {
        let required = (0..self.known.len())
            .any(|other| self.known[other].needs.contains(&(own, true)) && self.is_wanted(other, simulation));
        simulation.member(NAMES[own]).wish.enabled.unwrap_or(required || self.known[own].in_bundle)
    }

    fn is_to_be_enabled(&self, own: usize, simulation: &mut SchedulerSimulation) -> bool {
        self.is_wanted(own, simulation)
            && simulation.member(NAMES[own]).wish.input.settings().get("off").is_none()
            && self.known[own]
                .needs
                .iter()
                .all(|(other, mandatory)| !mandatory || self.is_to_be_enabled(*other, simulation))
    }

    pub(super) fn restart(&mut self, graph: &Graph, present: &Found) {
        for (known, name) in self.known.iter_mut().zip(NAMES) {
            (known.turn, known.present) = (None, present.contains_key(&graph.id(name).unwrap()));
        }
    }

    pub(super) fn forget_turn(&mut self, graph: &Graph, id: ModuleId) {
        self.known[place(graph, id).unwrap()].turn = None;
    }

    pub(super) fn input(&mut self, graph: &Graph, input: &Input) {
        if let Input::MissingDisabled(names) = input {
            self.may_be_purged.clone_from(names);
        }
        let Input::Signal(id, signal) = input else { return };
        let Some(known) = place(graph, *id).map(|own| &mut self.known[own]) else { return };
        let Signal::TurnEnded(ticket, answer) = signal else { return known.rests_until = Time(0) };
        match known.turn.take_if(|turn| turn.ticket == *ticket).filter(|_| *answer == Answer::Done).map(|it| it.order) {
            Some(Order::Run(_)) => known.done = true,
            Some(Order::Delete) => known.present = false,
            Some(Order::EnsureCrds) => known.lacks_crds = false,
            _ => {}
        }
    }

    pub(super) fn output(&mut self, graph: &Graph, output: &Output, now: Time) {
        match output {
            Output::Decided(platform) => {
                for (known, name) in self.known.iter_mut().zip(NAMES) {
                    (known.enabled, known.done) = (platform.modules.contains_key(name), false);
                }
            }
            Output::Ended(queue, Task::ModuleRun(id), failure) => {
                let own = place(graph, *id).unwrap();
                assert!(*queue != QueueId::MAIN || self.tier(own) != FUNCTIONAL, "a functional module in main");
                if failure.is_some() {
                    self.known[own].rests_until = now.after(Duration::from_secs(5));
                }
            }
            Output::Purge(_, name) => assert!(self.may_be_purged.contains(name), "{name} is purged, and not disabled"),
            Output::Tell(id, event) => match (place(graph, *id), &**event) {
                (Some(own), Event::Turn(Some(turn))) => self.turn(own, turn, now),
                (Some(own), Event::Turn(None)) => self.known[own].turn = None,
                (None, Event::Turn(Some(Turn { order: Order::Hook(stage, _), .. }))) => {
                    for known in &mut self.known {
                        if *stage == Stage::AfterAll {
                            assert!(known.done || !known.enabled, "afterAll before a module");
                        } else {
                            assert!(known.turn.is_none(), "a module beside {stage:?}");
                            known.rests_until = Time(0);
                        }
                    }
                }
                _ => {}
            },
            _ => {}
        }
    }

    fn turn(&mut self, own: usize, turn: &Turn, now: Time) {
        assert!(self.known[own].turn.replace(turn.clone()).is_none(), "two turns at once");
        assert!(self.known[own].rests_until <= now, "no back-off");
        let mut leaving =
            (0..self.known.len()).filter(|other| self.known[*other].present && !self.known[*other].enabled);
        match turn.order {
            Order::Run(_) => {
                assert!(self.known[own].enabled && !self.known[own].lacks_crds, "it may not run");
                assert!(
                    self.known[own].needs.iter().all(|(other, mandatory)| !mandatory || self.known[*other].enabled)
                );
                assert_eq!(self.awaited(own), None, "{own} runs too early");
                assert_eq!(leaving.next(), None, "a run before a deletion");
                self.known[own].present = true;
            }
            Order::Delete => {
                assert!(!self.known[own].enabled && self.known[own].may_go, "an enabled module is deleted");
                assert_eq!(leaving.find(|other| self.depends(*other, own)), None, "{own} goes before its dependant");
            }
            _ => {}
        }
    }
}

fn note_who_may_go(simulation: &mut SchedulerSimulation) {
    let mut model = simulation.model.take().unwrap();
    for own in 0..model.known.len() {
        model.known[own].may_go |= !model.is_to_be_enabled(own, simulation);
    }
    simulation.model = Some(model);
}

fn disturb(simulation: &mut SchedulerSimulation, count: usize) {
    let name = NAMES[..count].get(simulation.random.usize(..=count)).unwrap_or(&"global");
    let number = simulation.random.u32(..);
    match simulation.random.u8(..12) {
        0..3 => simulation.wish(name, |it| it.enabled = [None, Some(true), Some(false)][number as usize % 3]),
        3 => simulation.wish(name, |it| it.input.spec.settings = Some(json!({"number": number}))),
        4 => simulation.wish(name, |it| it.input.spec.settings = Some(json!({"off": number}))),
        5 => simulation.member("global").changes_values = ("afterAll", 1),
        6 => {
            simulation.member(name).changes_values = ("schedule", 1);
            simulation.schedule(name, "all");
        }
        7 => simulation.restart(),
        8 => simulation.member(name).hangs = Some("apply"),
        9 if *name != "global" => simulation.update(name),
        10 => simulation.toggle_missing(),
        _ => simulation.jump(simulation.now.after(Duration::from_secs(u64::from(number % 12)))),
    }
}

fn schedule(seed: u64, loops: bool) {
    use Stage::{AfterAll, AfterDeleteHelm, AfterHelm, BeforeAll, BeforeDeleteHelm, BeforeHelm, OnStartup};
    let mut random = fastrand::Rng::with_seed(seed);
    let model = Model::random(&mut random);
    let count = model.known.len();
    // Few queues, so that modules meet in them.
    let mut simulation = SchedulerSimulation::with(
        model.modules(),
        Policy { parallel_queues: random.usize(1..4), ..Policy::default() },
        loops,
    );
    let declare = if loops { watching } else { hook };
    simulation.member("global").hooks = vec![declare("all", &[OnStartup, BeforeAll, AfterAll])];
    for name in NAMES[..count].iter().filter(|_| loops) {
        simulation.member(name).hooks =
            vec![declare("all", &[OnStartup, BeforeHelm, AfterHelm, BeforeDeleteHelm, AfterDeleteHelm])];
    }
    let broken = random.usize(..count * 3);
    if broken < count {
        simulation.member(NAMES[broken]).fails = Some("apply");
    }
    (simulation.model, simulation.random, simulation.faults) =
        (Some(model), random.fork(), random.u32(..if loops { 4 } else { 15 }));
    note_who_may_go(&mut simulation);
    for _ in 0..random.usize(1..7) {
        for _ in 0..random.usize(..if loops { 300 } else { 50 }) {
            if !simulation.advance() {
                simulation.jump(simulation.now.after(Duration::from_secs(1)));
            }
        }
        disturb(&mut simulation, count);
        note_who_may_go(&mut simulation);
    }
    // Nothing spins beside a step that takes long.
    simulation.settle();
    simulation.members.iter_mut().for_each(|(_, member)| member.hangs = None);

    simulation.faults = 0;
    simulation.pass(70);
    let model = simulation.model.as_ref().unwrap();
    for (own, known) in model.known.iter().enumerate() {
        assert!(
            !known.enabled || known.done || own == broken || model.awaited(own).is_some(),
            "{own} starves: {:?}",
            simulation.queues()
        );
    }
    assert!(!simulation.paused, "applications starve");
    for name in &NAMES[..count] {
        let member = simulation.member(name);
        assert!(!member.is_prunable || member.released.is_none(), "Argo CD can prune the objects of {name}");
    }

    simulation.members.iter_mut().for_each(|(_, member)| member.fails = None);
    simulation.pass(70);
    assert!(simulation.scheduler.is_idle(), "deadlock: {:?}", simulation.queues());
    assert!(!(simulation.missing.is_disabled && simulation.missing.has_release), "a disabled module is not purged");
    let model = simulation.model.take().unwrap();
    for (own, name) in NAMES[..count].iter().enumerate() {
        let enabled = model.is_to_be_enabled(own, &mut simulation);
        let member = simulation.member(name);
        assert_eq!(member.released.as_ref(), enabled.then_some(member.wish.input.settings()), "the release of {name}");
        if let Some(app) = &member.app {
            let state = if enabled { "Ready" } else { "Disabled" };
            assert_eq!((app.status().summary.state.as_str(), app.is_listening()), (state, enabled), "{name}: {app:?}");
            assert_eq!(member.registered, enabled, "the webhooks of {name}");
            assert!(!enabled || app.is_idle(), "{name}: {app:?}");
        }
    }
    let global = simulation.member("global");
    assert_eq!(global.released.as_ref(), Some(global.wish.input.settings()));
}

fn schedules(count: u64, loops: bool) {
    let chosen = std::env::var("BARBLESS_SCHEDULE").ok().map(|seed| seed.parse::<u64>().unwrap());
    for seed in chosen.map_or(0..count, |seed| seed..seed + 1) {
        assert!(std::panic::catch_unwind(|| schedule(seed, loops)).is_ok(), "BARBLESS_SCHEDULE={seed}");
    }
}

#[test]
#[ignore = "model: plays many schedules"]
fn the_scheduler_keeps_the_rules_in_100_000_schedules() {
    schedules(100_000, false);
}

#[test]
#[ignore = "model: plays many schedules"]
fn scheduler_and_loops_together_keep_them_in_3_000_schedules() {
    schedules(3_000, true);
}
