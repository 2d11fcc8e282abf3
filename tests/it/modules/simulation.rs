//! The scheduler and the loops of the modules, wired as the host wires them, with effects that the test controls.
//!
//! Messages between two parties keep their order; which party goes next is drawn from a seed. Time passes only when asked to.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use barbless_lifecycle::converge::{Graph, Input, ModuleId, ModuleInput, Output, Policy, Provided, Scheduler};
use barbless_lifecycle::effect::{Cause, Effect, Signal, Work};
use barbless_lifecycle::event::{Answer, Event, Failure, Loaded, Recorded, Rendered};
use barbless_lifecycle::pipeline::{self, App, Intervals, Order};
use barbless_package::hook::{Binding, HookDeclaration, Stage};
use barbless_package::identity::ApplicationId;
use barbless_package::package::module::Module;
use barbless_package::package::requirement::{ModuleRequirement, Platform, Requirements};
use barbless_package::queue::Time;
use barbless_release::application::ApplicationInput;
use serde_json::{Value, json};

use super::model::Model;

/// A module of the bundle, critical if it has a weight.
pub(super) fn module(name: &str, weight: Option<u32>, needs: &[&str]) -> Module {
    let mut requirements = Requirements::default();
    requirements.modules.mandatory = needs.iter().copied().map(requirement).collect();
    let (name, version, critical) = (name.to_owned(), "1.0.0".parse().unwrap(), weight.is_some());
    Module {
        name,
        version,
        weight: weight.unwrap_or(900),
        critical,
        requirements,
        available: true,
        in_bundle: true,
        has_crds: false,
    }
}

pub(super) fn requirement(name: &str) -> ModuleRequirement {
    ModuleRequirement { name: name.to_owned(), constraint: None }
}

pub(super) fn hook(name: &str, stages: &[Stage]) -> HookDeclaration {
    let bindings = stages.iter().map(|&stage| Binding::Lifecycle { stage, order: 1 }).collect();
    HookDeclaration {
        name: name.to_owned(),
        bindings,
        queue: "main".to_owned(),
        allow_failure: false,
        rate_limit: None,
    }
}

/// The same with a kubernetes binding that is waited for.
pub(super) fn watching(name: &str, stages: &[Stage]) -> HookDeclaration {
    let binding = json!({"kubernetes": {
        "name": "pods", "apiVersion": "v1", "kind": "Pod", "filter": "whole", "executeOnEvents": ["Added"],
        "executeOnSynchronization": true, "waitForSynchronization": true,
    }});
    let mut hook = hook(name, stages);
    hook.bindings.push(serde_json::from_value(binding).unwrap());
    hook
}

/// One module, or the global hooks. Its steps are named by a word such as `apply`, or by the trigger of a hook.
#[derive(Default)]
pub(super) struct Member {
    /// Without a loop it answers each turn at once, which is much faster.
    pub(super) app: Option<App>,
    pub(super) hooks: Vec<HookDeclaration>,
    pub(super) fails: Option<&'static str>,
    /// Until it is cancelled.
    pub(super) hangs: Option<&'static str>,
    /// A trigger whose runs change the values, and how many of them.
    pub(super) changes_values: (&'static str, u32),
    /// Its enabled component says no beside this module.
    pub(super) shuns: &'static str,
    pub(super) wish: ModuleInput,
    /// Its webhooks are.
    pub(super) registered: bool,
    /// The settings of its release.
    pub(super) released: Option<Value>,
    /// An earlier process has left objects without the annotations against pruning. An apply does not count as adding them,
    /// because the host skips it if nothing has changed.
    pub(super) is_prunable: bool,
    /// Its enabled component says no to the setting `off`.
    observed: Value,
    configured: Value,
    recorded: Recorded,
    inbox: VecDeque<Event>,
    flying: Vec<Effect>,
}

/// The module `old`, which is missing from the directory.
pub(super) struct MissingModule {
    pub(super) has_release: bool,
    /// Its ModuleConfig says so.
    pub(super) is_disabled: bool,
}

impl MissingModule {
    fn input(&self) -> Input {
        Input::MissingDisabled(self.is_disabled.then(|| "old".to_owned()).into_iter().collect())
    }
}

pub(super) struct SchedulerSimulation {
    pub(super) graph: Arc<Graph>,
    pub(super) scheduler: Scheduler,
    pub(super) members: Vec<(ModuleId, Member)>,
    pub(super) missing: MissingModule,
    pub(super) random: fastrand::Rng,
    /// Of a hundred steps, so many fail.
    pub(super) faults: u32,
    pub(super) paused: bool,
    /// What applications were told last.
    pub(super) provided: Provided,
    pub(super) now: Time,
    /// Steps of loops that began, as `module step`.
    pub(super) steps: Vec<String>,
    /// Sees all that the scheduler says, in place of [`Self::tasks`].
    pub(super) model: Option<Model>,
    /// Attempts that ended, as `queue Task detail`, with ` failed` if they did.
    pub(super) tasks: Vec<String>,
    policy: Policy,
    loops: bool,
    global_values: Arc<Value>,
    inputs: VecDeque<Input>,
}

impl SchedulerSimulation {
    pub(super) fn new(modules: Vec<Module>) -> Self {
        Self::with(modules, Policy::default(), true)
    }

    pub(super) fn with(modules: Vec<Module>, policy: Policy, loops: bool) -> Self {
        let graph = Arc::new(Graph::new(modules).unwrap());
        let input = ApplicationInput::of_version("1.0.0", json!({}));
        let member =
            |id| (id, Member { wish: ModuleInput { enabled: None, input: input.clone() }, ..Member::default() });
        let members = graph.iter().map(|(id, _)| id).chain([ModuleId::GLOBAL]).map(member).collect();
        let mut simulation = Self {
            scheduler: Scheduler::new(Arc::clone(&graph), policy, Platform::default(), &BTreeMap::new()),
            inputs: VecDeque::new(),
            policy,
            loops,
            graph,
            members,
            missing: MissingModule { has_release: true, is_disabled: false },
            random: fastrand::Rng::with_seed(1),
            faults: 0,
            paused: true,
            provided: Provided::default(),
            now: Time(1_000_000),
            steps: Vec::new(),
            model: None,
            tasks: Vec::new(),
            global_values: Arc::new(json!({"changes": 0})),
        };
        simulation.restart();
        simulation
    }

    /// The process is killed. The next one knows what is in the cluster: releases and statuses.
    pub(super) fn restart(&mut self) {
        Vec::from_iter(self.members.iter().map(|(id, _)| *id)).into_iter().for_each(|id| self.replace_loop(id));
        for (_, member) in &mut self.members {
            member.registered &= member.released.is_some() || member.recorded.provides().is_some();
            member.is_prunable = self.loops && member.released.is_some();
        }
        let present = self.members.iter().filter(|(_, it)| it.released.is_some() || it.recorded.has_begun());
        let present = present.map(|(id, it)| (*id, it.recorded.provides().map(|it| it.parse().unwrap()))).collect();
        self.scheduler = Scheduler::new(Arc::clone(&self.graph), self.policy, Platform::default(), &present);
        self.inputs = [Input::Specified(self.members.iter().map(|(id, it)| (*id, it.wish.clone())).collect())].into();
        self.inputs.push_back(self.missing.input());
        (self.paused, self.provided) = (true, Provided::default());
        if let Some(model) = &mut self.model {
            model.restart(&self.graph, &present);
        }
    }

    /// One module gets a new loop, as for another version.
    pub(super) fn update(&mut self, name: &str) {
        let id = self.graph.id(name).unwrap();
        while let Some(input) = self.inputs.pop_front() {
            self.conduct(input);
        }
        self.replace_loop(id);
        if let Some(model) = &mut self.model {
            model.forget_turn(&self.graph, id);
        }
        let input = self.member_of(id).wish.input.clone();
        let outputs = self.scheduler.updated(Arc::clone(&self.graph), vec![(id, input)], self.now);
        self.perform(outputs);
    }

    fn replace_loop(&mut self, id: ModuleId) {
        let intervals =
            Intervals { lifecycle: self.policy.backoff, hooks: self.policy.backoff, ..Intervals::default() };
        let name = ApplicationId::module("modules", self.graph.name(id)).unwrap();
        let app = self.loops.then(|| App::with_intervals(name, intervals));
        let member = self.member_of(id);
        (member.app, member.wish.input.observed.recorded) = (app, member.recorded.clone());
        (member.inbox, member.flying, member.observed) = Default::default();
    }

    pub(super) fn member(&mut self, name: &str) -> &mut Member {
        self.member_of(self.graph.id(name).unwrap())
    }

    fn member_of(&mut self, id: ModuleId) -> &mut Member {
        &mut self.members.iter_mut().find(|(it, _)| *it == id).unwrap().1
    }

    pub(super) fn app(&mut self, name: &str) -> &App {
        self.member(name).app.as_ref().unwrap()
    }

    /// Changes its ModuleConfig.
    pub(super) fn wish(&mut self, name: &str, change: impl FnOnce(&mut ModuleInput)) {
        change(&mut self.member(name).wish);
        let wish = (self.graph.id(name).unwrap(), self.member(name).wish.clone());
        self.input(Input::Specified(vec![wish]));
    }

    pub(super) fn toggle_missing(&mut self) {
        self.missing.is_disabled ^= true;
        self.input(self.missing.input());
    }

    pub(super) fn input(&mut self, input: Input) {
        self.inputs.push_back(input);
    }

    pub(super) fn tell(&mut self, name: &str, event: Event) {
        self.member(name).inbox.push_back(event);
    }

    pub(super) fn schedule(&mut self, name: &str, hook: &str) {
        self.tell(name, Event::ScheduleDue { hook: hook.to_owned(), schedule: "often".to_owned() });
    }

    /// The queues of the scheduler that have tasks, each as `Task detail`.
    pub(super) fn queues(&self) -> BTreeMap<String, Vec<String>> {
        let queues = self.scheduler.queue_views(self.now).into_iter().filter(|queue| queue.length > 0);
        queues
            .map(|queue| {
                (
                    queue.name,
                    queue.tasks.iter().map(|it| format!("{} {}", it.name, it.detail).trim().to_owned()).collect(),
                )
            })
            .collect()
    }

    /// Goes on until all wait.
    pub(super) fn settle(&mut self) {
        assert!((0..100_000).any(|_| !self.advance()), "it spins: {:?}", self.queues());
    }

    /// Lets time pass, and wakes only those who asked for it.
    pub(super) fn pass(&mut self, seconds: u64) {
        let end = self.now.after(Duration::from_secs(seconds));
        for _ in 0..10_000 {
            self.settle();
            let loops = self.members.iter().filter_map(|(_, it)| it.app.as_ref()?.wake());
            match loops.chain(self.scheduler.wake()).min().filter(|at| *at <= end) {
                Some(at) => self.jump(at.max(self.now)),
                None => return self.now = end,
            }
        }
        panic!("somebody is woken for nothing: {:?}", self.queues());
    }

    pub(super) fn jump(&mut self, now: Time) {
        self.now = now;
        self.inputs.extend(self.scheduler.wake().filter(|at| *at <= now).map(|_| Input::Tick));
        for (_, member) in &mut self.members {
            member.inbox.extend(member.app.as_ref().and_then(App::wake).filter(|at| *at <= now).map(|_| Event::Tick));
        }
    }

    /// Delivers one message or ends one step; says whether there was any.
    pub(super) fn advance(&mut self) -> bool {
        let parties = self.members.len() + 1;
        let first = self.random.usize(..parties);
        (first..first + parties).any(|party| match (party % parties).checked_sub(1) {
            None => self.inputs.pop_front().map(|input| self.conduct(input)).is_some(),
            Some(index) => self.work(index),
        })
    }

    fn conduct(&mut self, input: Input) {
        if matches!(input, Input::Signal(ModuleId::GLOBAL, _)) {
            self.conduct(Input::GlobalValues(Arc::clone(&self.global_values)));
        }
        if let Some(model) = &mut self.model {
            model.input(&self.graph, &input);
        }
        let outputs = self.scheduler.step(input, self.now);
        self.perform(outputs);
    }

    fn perform(&mut self, outputs: Vec<Output>) {
        for output in outputs {
            if let Some(model) = &mut self.model {
                model.output(&self.graph, &output, self.now);
            }
            match output {
                Output::Tell(id, event) => self.member_of(id).inbox.push_back(*event),
                Output::Discover(ticket) => {
                    let releases = ["global"].into_iter().chain(self.missing.has_release.then_some("old"));
                    self.input(Input::Discovered(ticket, Ok(releases.map(str::to_owned).collect())));
                }
                Output::Purge(ticket, _) if self.random.u32(..100) < self.faults => {
                    self.input(Input::Purged(ticket, Err(Failure::new("AsAsked", "purge"))));
                }
                Output::Purge(ticket, _) => {
                    self.missing.has_release = false;
                    self.input(Input::Purged(ticket, Ok(())));
                }
                Output::Provide(provided) => self.provided = provided,
                Output::Pause(paused) => self.paused = paused,
                Output::Ended(queue, task, failure) if self.model.is_none() => {
                    let (name, detail) = task.describe(&self.graph);
                    self.tasks
                        .push(format!("{queue} {name} {detail}").trim().to_owned() + failure.map_or("", |_| " failed"));
                }
                Output::Ended(..) | Output::Decided(_) => {}
            }
        }
    }

    fn work(&mut self, index: usize) -> bool {
        let (id, member) = &mut self.members[index];
        let Some(event) = member.inbox.pop_front() else { return self.end_a_step(index) };
        let before = if let Event::Input(it) = &event {
            std::mem::replace(&mut member.observed, it.settings().clone())
        } else {
            Value::Null
        };
        let Some(app) = member.app.take() else {
            let (id, changed) = (*id, !before.is_null() && before != member.observed);
            let signal = match event {
                Event::Turn(Some(turn)) => Signal::TurnEnded(turn.ticket, self.obey(index, &turn.order)),
                Event::ScheduleDue { .. }
                    if self.answer(index, "schedule") == Answer::HookRan { values_changed: true } =>
                {
                    Signal::TurnWanted(Cause::HookValuesChanged)
                }
                _ if changed => Signal::TurnWanted(Cause::SettingsChanged),
                _ => return true,
            };
            self.input(Input::Signal(id, signal));
            return true;
        };
        let (app, effects) = pipeline::step(app, event, self.now);
        member.app = Some(app);
        for effect in effects {
            self.steps.extend(step_of(&effect).map(|step| format!("{} {step}", self.graph.name(*id))));
            match effect {
                Effect::Signal(signal) => self.inputs.push_back(Input::Signal(*id, signal)),
                Effect::Cancel(ticket, _) => {
                    let stopped = member
                        .flying
                        .extract_if(.., |it| matches!(it, Effect::Perform { ticket: own, .. } if *own == ticket));
                    member.inbox.extend(stopped.map(|_| Event::Answered(ticket, Answer::Cancelled)));
                }
                Effect::WriteStatus(status) => {
                    let (version, installed) = (status.current_version, status.conditions[0].status == "True");
                    member.recorded = Recorded { generation: 1, version, installed, ..member.recorded };
                }
                Effect::Warn(_) => {}
                effect => member.flying.push(effect),
            }
        }
        true
    }

    /// A whole turn of a member without a loop.
    fn obey(&mut self, index: usize, order: &Order) -> Answer {
        let member = &mut self.members[index].1;
        member.configured = member.observed.clone();
        let step = match order {
            Order::Load => "load",
            Order::CheckEnabled(_) => "enabled",
            Order::Run(_) => "apply",
            Order::Delete => "uninstall",
            Order::Hook(stage, _) => stage.as_str(),
            Order::EnsureCrds | Order::Schedules | Order::Watches | Order::Synchronization => "other",
        };
        self.answer(index, step)
    }

    fn end_a_step(&mut self, index: usize) -> bool {
        let member = &mut self.members[index].1;
        let Some(place) = member.flying.iter().position(|it| member.hangs.is_none() || step_of(it) != member.hangs)
        else {
            return false;
        };
        let effect = member.flying.remove(place);
        if matches!(effect, Effect::ProtectObjects(_)) {
            match self.answer(index, "protect") {
                Answer::Failed(failure) => self.members[index].1.inbox.push_back(Event::ProtectionFailed(failure)),
                _ => self.members[index].1.is_prunable = false,
            }
            return true;
        }
        let Effect::Perform { ticket, work, .. } = &effect else { panic!("{effect:?} is not answered") };
        let answer = match (self.answer(index, step_of(&effect).unwrap_or("other")), work) {
            (failed @ Answer::Failed(_), _) => failed,
            (_, Work::CheckEnabled { platform }) if platform.modules.contains_key(self.members[index].1.shuns) => {
                Answer::Requirements(vec!["not beside that".to_owned()])
            }
            (_, Work::Render { .. }) => Answer::Rendered(
                Box::new(Rendered { digest: String::new(), released: None, missing: 0, is_withheld: false }),
                Default::default(),
            ),
            (_, Work::PersistSuspension { step }) => {
                self.members[index].1.recorded.suspension_step = *step;
                Answer::Persisted(*step)
            }
            (_, Work::SetWebhooks { registered }) => {
                self.members[index].1.registered = *registered;
                Answer::Registered(*registered)
            }
            (_, Work::CheckDrift) => {
                let missing = self.members[index].1.released.is_none().into();
                Answer::Drifted(barbless_release::drift::DriftReport { missing, ..Default::default() })
            }
            (done, Work::Configure { settings }) => {
                self.members[index].1.configured = settings.clone();
                done
            }
            (answer, _) => answer,
        };
        self.members[index].1.inbox.push_back(Event::Answered(*ticket, answer));
        true
    }

    fn answer(&mut self, index: usize, step: &str) -> Answer {
        let (id, member) = &mut self.members[index];
        if member.fails == Some(step) || self.random.u32(..100) < self.faults {
            return Answer::Failed(Failure::new("AsAsked", step));
        }
        match step {
            "load" => {
                return Answer::Loaded(Loaded {
                    version: "1.0.0".to_owned(),
                    hooks: member.hooks.clone(),
                    foreign_hooks: Vec::new(),
                    release: member.released.is_some(),
                    installed: None,
                });
            }
            "enabled" if member.observed.is_null() => return Answer::Requirements(vec!["no settings".to_owned()]),
            "enabled" => {
                return Answer::Requirements(member.observed.get("off").map(Value::to_string).into_iter().collect());
            }
            "apply" => member.released = Some(member.configured.clone()),
            "uninstall" => member.released = None,
            _ if step == member.changes_values.0 && member.changes_values.1 > 0 => {
                member.changes_values.1 -= 1;
                if *id == ModuleId::GLOBAL {
                    self.global_values =
                        Arc::new(json!({"changes": self.global_values["changes"].as_u64().unwrap() + 1}));
                }
                return Answer::HookRan { values_changed: true };
            }
            _ => {}
        }
        Answer::Done
    }
}

fn step_of(effect: &Effect) -> Option<&'static str> {
    let work = match effect {
        Effect::Perform { work, .. } => work,
        Effect::Cancel(..) => return Some("cancel"),
        _ => return None,
    };
    Some(match work {
        Work::Load { .. } => "load",
        Work::CheckEnabled { .. } => "enabled",
        Work::EnsureCrds => "crds",
        Work::StartBindings => "watches",
        Work::SetWebhooks { .. } => "webhooks",
        Work::RunHook { trigger, .. } => trigger.as_str(),
        Work::Apply(_) => "apply",
        Work::CheckDrift => "drift",
        Work::Uninstall { .. } => "uninstall",
        _ => return None,
    })
}
