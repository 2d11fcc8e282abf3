//! The step function against a world that answers, fails, dawdles and interrupts.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use barbless_api::crd::Maintenance;
use proptest::prelude::*;
use serde_json::json;

use super::*;
use crate::effect::RenderedPlan;
use crate::event::Loaded;
use crate::event::{Failure, Released, Rendered};
use crate::fixtures::input_builder::{InputBuilder as _, input_of};
use crate::fixtures::{at, hook, objects, released, schedule};
use crate::status::{Activity, Status};
use barbless_package::hook::{Binding, Change, WatchEventType};
use barbless_package::hook::{HookDeclaration, Stage, Trigger};
use barbless_package::limits;
use barbless_package::queue::Queue;
use barbless_release::application::ApplicationInput;
use barbless_release::application::Retention;
use barbless_release::release::tracking::Tracking;

mod actions;
mod arrival;
mod budget;
mod commands;
mod controllers;
mod depends_on;
mod drift;
mod event_hooks;
mod hooks;
mod input;
mod laws;
mod maintenance;
mod pause;
mod policies;
mod queues;
mod retries;
mod revision_hooks;
mod rollback;
mod rollout;
mod secret_edits;
mod start;
mod suspension;
mod unapproved;
mod unloadable;
mod waiting;

fn id() -> ApplicationId {
    ApplicationId::new("demo", "web").unwrap()
}

fn hooks() -> Vec<HookDeclaration> {
    use Stage::{AfterDeleteHelm, AfterHelm, BeforeDeleteHelm, BeforeHelm, OnStartup};
    vec![
        hook("b", vec![at(BeforeHelm, 1)]),
        hook("a", vec![at(BeforeHelm, 1), at(AfterHelm, 0), Binding::Kubernetes(objects("objects"))]),
        hook("c", vec![at(BeforeHelm, 0), at(BeforeDeleteHelm, 0)]),
        hook("d", vec![at(OnStartup, 0), at(AfterDeleteHelm, 0)]),
    ]
}

/// A world in which every effect ends well, unless told otherwise.
struct World {
    app: App,
    now: Time,
    flying: BTreeMap<Ticket, Work>,
    seen: BTreeSet<Ticket>,
    last_intent: Intent,
    log: Vec<String>,
    protections: u32,
    released: Option<Released>,
    status: Option<Status>,
    digest: String,
    /// Digest of a render that may not begin in maintenance mode.
    withheld_digest: Option<String>,
    hooks: Vec<HookDeclaration>,
}

impl World {
    fn new() -> Self {
        Self {
            app: App::new(id()),
            now: Time(1_000_000),
            flying: BTreeMap::new(),
            seen: BTreeSet::new(),
            last_intent: Intent::default(),
            log: vec![],
            protections: 0,
            released: None,
            status: None,
            digest: "d1".into(),
            withheld_digest: None,
            hooks: hooks(),
        }
    }

    /// Sends an input. Its generation rises with the spec, as it does in a cluster.
    fn observe(&mut self, mut input: ApplicationInput) {
        if let Some(last) = self.app.received_input() {
            let least = last.observed.generation + i64::from(last.spec != input.spec);
            input.observed.generation = input.observed.generation.max(least);
        }
        self.send(Event::Input(Box::new(input)));
    }

    fn send(&mut self, event: Event) {
        let (app, effects) = step(self.app.clone(), event, self.now);
        self.app = app;
        for effect in effects {
            match &effect {
                Effect::WriteStatus(status) => self.status = Some((**status).clone()),
                Effect::Warn(warning) => self.log.push(format!("warn {}", warning.reason)),
                Effect::RepairDuringHook => self.log.push("RepairDuringHook".to_owned()),
                Effect::ProtectObjects(_) => self.protections += 1,
                Effect::Cancel(ticket, cause) => {
                    assert!(self.flying.contains_key(ticket), "only what is under way can be cancelled");
                    self.log.push(format!("cancel {}", cause.as_str()));
                }
                Effect::Perform { ticket, work, intent } => {
                    assert!(self.seen.insert(*ticket), "a ticket is used once");
                    self.log.push(word(work));
                    self.flying.insert(*ticket, work.clone());
                    self.last_intent.clone_from(intent);
                }
                Effect::Signal(_) => panic!("only a module has a scheduler"),
            }
        }
        if !self.app.is_finished() {
            let known = self.status.clone().unwrap_or_else(|| App::new(id()).status());
            assert_eq!(known, self.app.status(), "what users see is written at each change");
        }
        for queue in self.app.hook_queues().values() {
            assert!(queue.iter().skip(1).all(|entry| entry.running.is_none()), "only the head runs");
        }
        let lifecycle = self.app.lifecycle().iter().filter(|entry| entry.running.is_some()).count();
        let hooks = self.app.hook_queues().values().flat_map(Queue::iter).filter(|entry| entry.running.is_some());
        let waiting = lifecycle + hooks.count() + usize::from(self.app.controllers.is_sweeping());
        assert_eq!(waiting, self.flying.len(), "each effect is waited for by one entry, and each entry has one effect");
    }

    fn answer_of(&mut self, effect: &Work) -> Answer {
        match effect {
            Work::Load { version } => Answer::Loaded(Loaded {
                version: version.clone(),
                hooks: self.hooks.clone(),
                foreign_hooks: Vec::new(),
                release: self.released.is_some(),
                installed: self.installed(),
            }),
            Work::CheckRequirements => Answer::Requirements(vec![]),
            Work::RunHook { .. } => Answer::HookRan { values_changed: false },
            Work::KeepFinalizers { work } => Answer::of_finalizers(work),
            Work::Render { maintenance, .. } => Answer::Rendered(
                Box::new(Rendered {
                    digest: self.digest.clone(),
                    released: self.released.clone(),
                    missing: 0,
                    is_withheld: *maintenance && self.withheld_digest.as_ref() == Some(&self.digest),
                }),
                RenderedPlan::new(std::sync::Arc::new(*maintenance)),
            ),
            Work::Apply(plan) => {
                let maintenance = plan.clone().open::<bool>().unwrap_or_default();
                self.released = Some(released(&self.digest, *maintenance));
                Answer::Done
            }
            Work::PersistSuspension { step } => Answer::Persisted(*step),
            Work::CheckDrift | Work::CheckDeployed => Answer::Drifted(Default::default()),
            Work::ClearApproval { .. } => Answer::ApprovalCleared,
            Work::PinRollback | Work::Admit(_) | Work::AdmitRollback { .. } | Work::FindFailure { .. } => {
                Answer::Revision(1)
            }
            Work::Rollback { revision } => match self.released.take() {
                None => Answer::Refused(Failure::new("NoSuchRevision", "there is no release")),
                Some(last) => {
                    self.released = Some(Released {
                        revision: last.revision + 1,
                        version: "0.9.0".into(),
                        digest: format!("of {revision}"),
                        deployed: true,
                        maintenance: false,
                        set_aside: last.set_aside.or(Some(last.digest)),
                    });
                    Answer::RollbackHolds
                }
            },
            Work::Uninstall { .. } => {
                self.released = None;
                Answer::Done
            }
            _ => Answer::Done,
        }
    }

    /// Sends events to a module, and answers each effect at once. Returns the words of the effects.
    fn play_module(&mut self, events: impl IntoIterator<Item = Event>) -> Vec<String> {
        let mut events = VecDeque::from_iter(events);
        let mut words = Vec::new();
        while let Some(event) = events.pop_front() {
            let (app, effects) = step(self.app.clone(), event, self.now);
            self.app = app;
            for effect in effects {
                let Effect::Perform { ticket, work, .. } = effect else { continue };
                words.push(word(&work));
                let answer = match work {
                    Work::SetWebhooks { registered } => Answer::Registered(registered),
                    work => self.answer_of(&work),
                };
                events.push_back(Event::Answered(ticket, answer));
            }
        }
        words
    }

    /// Answers the oldest effect.
    fn answer(&mut self) -> bool {
        self.answer_but(None)
    }

    /// Answers the oldest effect other than this one.
    fn answer_but(&mut self, kept: Option<Ticket>) -> bool {
        let Some(ticket) = self.flying.keys().copied().find(|ticket| Some(*ticket) != kept) else { return false };
        let Some(effect) = self.flying.remove(&ticket) else { return false };
        let answer = self.answer_of(&effect);
        self.send(Event::Answered(ticket, answer));
        true
    }

    fn fail(&mut self, reason: &str) {
        let (ticket, _) = self.flying.pop_first().expect("something is under way");
        self.send(Event::Answered(ticket, Answer::Failed(Failure::new(reason, "it broke"))));
    }

    /// Until nothing is under way and nothing waits, other than the check for missing objects.
    fn settle(&mut self) {
        for _ in 0..10_000 {
            if self.answer() {
                continue;
            }
            match self.app.wake() {
                Some(at) if !self.app.is_idle() => {
                    self.now = self.now.max(at);
                    self.send(Event::Tick);
                }
                _ => return,
            }
        }
        panic!("the application does not come to rest: {:?}", self.app.lifecycle());
    }

    /// Version that an earlier process has deployed.
    fn installed(&self) -> Option<String> {
        self.released.as_ref().filter(|it| it.deployed).map(|it| it.version.clone())
    }

    fn take_log(&mut self) -> Vec<String> {
        std::mem::take(&mut self.log)
    }
}

/// A new process, and a module that an earlier one has installed.
fn module() -> World {
    let app = App::new(ApplicationId::module("modules", "dns").unwrap());
    World { app, released: Some(released("d1", false)), ..World::new() }
}

fn turn(order: Order) -> Event {
    Event::Turn(Some(Turn { ticket: Ticket(0), order, failures: 0 }))
}

/// An installed application whose upgrade is being applied.
fn upgrading() -> World {
    let mut world = installed();
    world.digest = "d2".into();
    world.observe(input_of("2.0.0"));
    while !world.flying.values().any(|it| word(it) == "Apply") {
        assert!(world.answer());
    }
    world
}

fn word(effect: &Work) -> String {
    match effect {
        Work::RunHook { hook, trigger, .. } => format!("{} {hook}", trigger.as_str()),
        Work::PersistDeletion { step } => format!("persist {}", step.as_str()),
        Work::PersistSuspension { step } => format!("suspend {}", step.map_or("done", DeletionStep::as_str)),
        Work::KeepFinalizers { work } => controllers::word_of(work),
        Work::AdmitRollback { .. } => "Admit".to_owned(),
        other => {
            let text = format!("{other:?}");
            text.split([' ', '(']).next().unwrap_or_default().to_owned()
        }
    }
}

#[test]
fn an_application_is_installed_in_the_documented_order() {
    let mut world = World::new();
    world.observe(input_of("1.0.0"));
    world.settle();
    assert_eq!(
        world.take_log(),
        [
            "Deploy",
            "Load",
            "Adopt",
            "CheckRequirements",
            "Configure",
            "StartBindings",
            "synchronization a",
            "onStartup d",
            "beforeHelm c",
            "beforeHelm a",
            "beforeHelm b",
            "Render",
            "Apply",
            "afterHelm a",
        ]
    );
    assert_eq!(world.status.unwrap().conditions[0].status, "True");
}

#[test]
fn a_deletion_runs_every_step_after_it_was_written_down() {
    let mut world = World::new();
    world.observe(input_of("1.0.0"));
    world.settle();
    world.take_log();
    world.observe(input_of("1.0.0").deleted());
    world.settle();
    assert_eq!(
        world.take_log(),
        [
            "persist BeforeHooks",
            "beforeDeleteHelm c",
            "persist Uninstall",
            "Uninstall",
            "persist AfterHooks",
            "afterDeleteHelm d",
            "persist StopHooks",
            "StopBindings",
            "persist Purge",
            "Purge",
            "persist Undeploy",
            "Undeploy",
            "persist Finalize",
            "RemoveFinalizer",
        ]
    );
    assert!(world.app.is_finished());
}

#[test]
fn a_new_process_goes_on_where_the_deletion_was() {
    let mut world = World::new();
    let step = Some(DeletionStep::AfterHooks);
    world.observe(input_of("1.0.0").deleted().at_deletion_step(step));
    world.settle();
    let log = world.take_log();
    assert_eq!(log[..5], ["Deploy", "Load", "Adopt", "persist AfterHooks", "StartBindings"]);
    assert!(!log.iter().any(|word| word == "Uninstall" || word == "beforeDeleteHelm c"), "{log:?}");
    assert!(world.app.is_finished());
}

#[test]
fn a_package_that_cannot_be_had_does_not_keep_the_application() {
    let mut world = World::new();
    world.observe(input_of("1.0.0").deleted());
    for _ in 1..limits::REMOVAL_LOAD_ATTEMPTS {
        world.fail("DownloadFailed");
        assert!(world.flying.is_empty(), "it waits for the registry to come back");
        assert!(world.app.wake().unwrap() <= world.now.after(limits::REMOVAL_LOAD_PAUSE));
        world.now = world.app.wake().unwrap();
        world.send(Event::Tick);
    }
    world.fail("DownloadFailed");
    world.settle();
    let log = world.take_log();
    assert!(log.iter().any(|word| word == "Uninstall"), "{log:?}");
    assert!(!log.iter().any(|word| word == "Purge" || word.starts_with("beforeDelete")), "{log:?}");
    assert!(world.app.is_finished());
}

#[test]
fn a_bundle_that_is_wrong_is_not_tried_again_before_a_removal() {
    let mut world = World::new();
    world.observe(input_of("1.0.0").deleted());
    assert!(world.answer(), "the bundle is fetched");
    world.fail("ManifestMissing");
    assert!(world.log.iter().any(|word| word.starts_with("persist")), "{:?}", world.log);
    world.settle();
    assert!(world.app.is_finished());
}

#[test]
fn changed_settings_cancel_a_running_apply_with_their_cause() {
    let mut world = World::new();
    world.observe(input_of("1.0.0"));
    while !world.log.iter().any(|word| word == "Apply") {
        world.answer();
    }
    world.take_log();
    world.observe(input_of("1.0.0").with_settings(json!({"a": 1})));
    assert_eq!(world.take_log(), ["cancel SettingsChanged"]);
    let (ticket, _) = world.flying.pop_first().unwrap();
    world.send(Event::Answered(ticket, Answer::Cancelled));
    world.settle();
    assert_eq!(world.take_log().last().map(String::as_str), Some("afterHelm a"));
}

#[test]
fn the_new_version_is_loaded_before_the_old_hooks_stop() {
    let mut world = World::new();
    world.observe(input_of("1.0.0"));
    world.settle();
    world.take_log();
    world.digest = "d2".into();
    world.observe(input_of("2.0.0"));
    world.settle();
    let log = world.take_log();
    assert_eq!(log[..5], ["Deploy", "Load", "StopBindings", "Adopt", "CheckRequirements"]);
    assert!(log.iter().all(|word| !word.contains("DeleteHelm")), "{log:?}");
}

#[test]
fn an_unchanged_release_is_not_applied_again_and_a_missing_object_is() {
    let mut world = World::new();
    world.observe(input_of("1.0.0"));
    world.settle();
    world.take_log();
    world.observe(input_of("1.0.0").with_settings(json!({"a": 1})));
    world.settle();
    assert!(!world.take_log().contains(&"Apply".to_owned()));
    world.now = world.app.wake().unwrap();
    world.send(Event::Tick);
    assert_eq!(world.take_log(), ["CheckDrift"]);
    let (ticket, _) = world.flying.pop_first().unwrap();
    world.send(Event::Answered(
        ticket,
        Answer::Drifted(barbless_release::drift::DriftReport { missing: 1, ..Default::default() }),
    ));
    assert_eq!(world.app.last_cause(), Cause::DriftDetected);
    world.settle();
}

#[test]
fn maintenance_applies_once_and_leaving_it_applies_again() {
    let mut world = World::new();
    world.observe(input_of("1.0.0"));
    world.settle();
    world.take_log();
    let on = input_of("1.0.0").in_maintenance();
    world.observe(on.clone());
    world.settle();
    assert_eq!(world.take_log().iter().filter(|word| *word == "Apply").count(), 1);
    world.observe(on.with_settings(json!({"a": 1})));
    world.settle();
    assert!(!world.take_log().contains(&"Apply".to_owned()));
    assert_eq!(world.protections, 1, "the mode begins with one");
    world.now = world.app.wake().unwrap();
    world.send(Event::Tick);
    assert_eq!(world.take_log(), [""; 0], "nothing is restored in maintenance");
    assert_eq!((world.app.next_drift_check(), world.protections), (None, 2));
    world.observe(input_of("1.0.0").with_settings(json!({"a": 1})));
    world.settle();
    assert!(world.take_log().contains(&"Apply".to_owned()));
}

#[test]
fn a_change_that_maintenance_withholds_is_not_reported_as_installed() {
    let shown = |world: &World| {
        let status = crate::status::of(&world.app);
        (status.activity, status.current_version.unwrap())
    };
    let mut world = installed();
    let installed_digest = world.digest.clone();
    world.observe(input_of("1.0.0").in_maintenance().with_generation(2));
    world.settle();
    assert_eq!(shown(&world), (Activity::Current, "1.0.0".to_owned()));

    let changes = [input_of("1.0.0").with_settings(json!({"a": 1})), input_of("2.0.0")];
    for (generation, changed) in [3, 5].into_iter().zip(changes) {
        world.digest = "other".into();
        world.observe(changed.in_maintenance().with_generation(generation));
        world.settle();
        assert_eq!(shown(&world), (Activity::Stalled("InMaintenance".to_owned()), "1.0.0".to_owned()));

        world.digest.clone_from(&installed_digest);
        world.observe(input_of("1.0.0").in_maintenance().with_generation(generation + 1));
        world.settle();
        assert_eq!(shown(&world), (Activity::Current, "1.0.0".to_owned()), "a revert ends the wait");
    }
}

#[test]
fn a_requested_upgrade_that_the_start_of_maintenance_applies_has_succeeded() {
    let upgrade = |id: &str| input_of("2.0.0").edited(|it| it.requests.upgrade = Some(id.to_owned()));
    let mut world = installed();
    world.digest = "other".into();
    world.observe(upgrade("first").in_maintenance());
    while !world.flying.values().any(|it| matches!(it, Work::Apply(_))) {
        assert!(world.answer());
    }
    let progress = barbless_release::application::AttemptProgress { revision: Some(2), ..Default::default() };
    world.send(Event::Attempt(Box::new(progress)));
    world.settle();
    assert_eq!(crate::status::of(&world.app).activity, Activity::Current);

    world.observe(upgrade("second").in_maintenance());
    world.settle();
    assert_eq!(crate::status::of(&world.app).activity, Activity::Stalled("InMaintenance".to_owned()));
}

fn installed() -> World {
    let mut world = World::new();
    world.observe(input_of("1.0.0"));
    world.settle();
    world.take_log();
    world
}

fn condition(world: &World, kind: &str) -> Option<String> {
    let status = world.status.as_ref()?;
    let one = status.conditions.iter().find(|one| one.kind == kind)?;
    Some(format!("{} {}", one.status, one.reason))
}

#[test]
fn requests_reach_the_effects_and_their_change_is_a_retry() {
    let mut world = World::new();
    world.observe(input_of("1.0.0"));
    while !world.log.iter().any(|word| word == "Apply") {
        world.answer();
    }
    world.fail("FieldConflict");
    world.take_log();
    let field_conflicts = "- {object: Deployment/web, field: .spec.replicas, do: yield}".to_owned();
    world.observe(
        input_of("1.0.0")
            .edited(|it| it.requests.take_over = true)
            .edited(|it| it.requests.field_conflicts.clone_from(&field_conflicts)),
    );
    let mut seen = (false, false);
    while let Some(effect) = world.flying.values().next().cloned() {
        match effect {
            Work::Render { take_over, .. } => seen.0 = take_over,
            Work::Apply(_) => {
                let requests = &world.last_intent.input.requests;
                seen.1 = requests.take_over && requests.field_conflicts == field_conflicts;
            }
            _ => {}
        }
        world.answer();
    }
    assert_eq!(seen, (true, true));
}

#[test]
fn what_an_operator_wrote_wrongly_is_told() {
    let mut world = installed();
    let failure = Failure::new("BadAnnotation", "\"yes\" is neither true nor false").hint("set it to \"true\"");
    let refused = vec![crate::event::RefusedRequest { place: "packages.deckhouse.io/take-over".into(), failure }];
    world.observe(input_of("1.0.0").edited(|it| it.refused = refused.clone()));
    assert_eq!(condition(&world, "RequestsAccepted"), Some("False BadAnnotation".into()));
    assert_eq!(world.status.as_ref().unwrap().summary.state, "Ready");
    world.observe(input_of("1.0.0").edited(|it| it.refused = refused).deleted());
    assert_eq!(condition(&world, "RequestsAccepted"), Some("False BadAnnotation".into()), "in a deletion too");
}

#[test]
fn settings_that_were_mended_are_no_longer_called_invalid() {
    let mut world = installed();
    world.observe(input_of("1.0.0").with_settings(json!({"bad": 1})));
    world.fail("UnknownKey");
    assert_eq!(condition(&world, "ConfigurationApplied").as_deref(), Some("False SettingsInvalid"));
    world.digest = "d2".into();
    world.observe(input_of("1.0.0").with_settings(json!({"good": 1})));
    while !world.log.iter().any(|word| word == "Apply") {
        assert!(world.answer());
    }
    world.fail("ImmutableField");
    assert_eq!(condition(&world, "ConfigurationApplied").as_deref(), Some("False ManifestsApplyFailed"));
}

fn progress(done: u32) -> Tracking {
    Tracking { completed: done, remaining: 3 - done, operations: vec![] }
}

#[test]
fn progress_is_shown_while_its_work_is_under_way_and_begins_anew_with_the_next() {
    let tracking = |world: &World| world.status.as_ref().unwrap().tracking.as_deref().map(|it| it.completed);
    let mut world = World::new();
    world.observe(input_of("1.0.0"));
    world.send(Event::Tracking(progress(1)));
    assert_eq!(tracking(&world), None, "nothing is applied yet");
    while !world.log.iter().any(|word| word == "Apply") {
        world.answer();
    }
    world.send(Event::Tracking(Tracking::default()));
    assert_eq!(tracking(&world), None, "an empty report is none");
    world.send(Event::Tracking(progress(1)));
    assert_eq!(tracking(&world), Some(1));
    world.send(Event::Tracking(progress(3)));
    world.settle();
    assert_eq!(tracking(&world), Some(3), "the last word stays");
    world.digest = "d2".into();
    world.take_log();
    world.observe(input_of("1.0.0").with_settings(json!({"a": 1})));
    while !world.log.iter().any(|word| word == "Apply") {
        world.answer();
    }
    assert_eq!(tracking(&world), None);
    world.fail("ObjectNotReady");
    assert_eq!(condition(&world, "Managed"), Some("False ManifestsApplyFailed".into()));
    world.now = world.app.wake().unwrap();
    world.take_log();
    world.send(Event::Tick);
    while !world.log.iter().any(|word| word == "Apply") {
        world.answer();
    }
    world.send(Event::Tracking(progress(2)));
    assert_eq!((tracking(&world), condition(&world, "Managed")), (Some(2), Some("False ManifestsApplyFailed".into())));
    world.settle();
    // A removal shows its progress too.
    world.take_log();
    world.observe(input_of("1.0.0").deleted());
    while !world.log.iter().any(|word| word == "Uninstall") {
        world.answer();
    }
    assert_eq!(tracking(&world), None);
    world.send(Event::Tracking(progress(2)));
    assert_eq!(tracking(&world), Some(2));
    world.settle();
}

#[test]
fn skipping_the_delete_hooks_skips_those_of_the_chart_too() {
    for skip in [false, true] {
        let mut world = installed();
        world.observe(input_of("1.0.0").deleted().skipping_delete_hooks(skip));
        let mut skipped = None;
        while let Some(effect) = world.flying.values().next().cloned() {
            if let Work::Uninstall { skip_hooks } = effect {
                skipped = Some(skip_hooks);
            }
            world.answer();
        }
        assert_eq!(skipped, Some(skip));
        assert_eq!(world.take_log().iter().any(|word| word.contains("DeleteHelm")), !skip);
    }
}

/// As in Deckhouse: what is loaded is asked, whether or not this process ever configured it. An earlier process may have
/// run its hooks, and what those made they alone know.
#[test]
fn delete_hooks_run_for_an_application_that_was_never_configured() {
    let mut world = World::new();
    world.observe(input_of("1.0.0"));
    while !world.log.iter().any(|word| word == "Configure") {
        world.answer();
    }
    world.fail("SettingsInvalid");
    world.take_log();
    world.observe(input_of("1.0.0").deleted());
    world.settle();
    let log = world.take_log();
    assert!(log.contains(&"beforeDeleteHelm c".to_owned()) && log.contains(&"afterDeleteHelm d".to_owned()), "{log:?}");
    assert!(world.app.is_finished());
}

/// As in Deckhouse: a removal follows no new wishes. Requests by annotation are what is heard.
#[test]
fn a_removal_is_deaf_to_settings_and_versions() {
    let mut world = installed();
    let going = input_of("1.0.0").deleted();
    world.observe(going.clone());
    world.fail("HookFailed");
    world.take_log();
    for changed in [
        going.clone().with_settings(json!({"a": 1})).with_generation(2),
        going.clone().with_version("2.0.0").with_generation(3),
        going.clone().in_maintenance().with_generation(4),
        going.clone().with_rollback(1),
        input_of("1.0.0"),
    ] {
        world.observe(changed);
        assert_eq!(world.take_log(), Vec::<String>::new());
    }
    world.observe(going.with_retry("now"));
    assert!(!world.flying.is_empty(), "a retry is heard");
    world.settle();
    assert!(world.app.is_finished());
}

/// What happens next in a random life.
#[derive(Debug, Clone, Copy)]
enum Move {
    Answer(usize),
    Fail(usize),
    Cancelled(usize),
    ValuesChanged(usize),
    Settings(u8),
    Version(u8),
    Maintenance(bool),
    Requirements(bool),
    Schedule,
    Change(u8),
    Drift,
    Retry(u8),
    Rollback(Option<u32>),
    Action(u8),
    Rebind(usize),
    Wait,
    Delete,
}

fn moves() -> impl Strategy<Value = Vec<Move>> {
    let one = prop_oneof![
        10 => any::<usize>().prop_map(Move::Answer),
        2 => any::<usize>().prop_map(Move::Fail),
        1 => any::<usize>().prop_map(Move::Cancelled),
        1 => any::<usize>().prop_map(Move::ValuesChanged),
        1 => any::<u8>().prop_map(Move::Settings),
        1 => (0u8..3).prop_map(Move::Version),
        1 => any::<bool>().prop_map(Move::Maintenance),
        1 => any::<bool>().prop_map(Move::Requirements),
        1 => Just(Move::Schedule),
        1 => any::<u8>().prop_map(Move::Change),
        1 => Just(Move::Drift),
        1 => any::<u8>().prop_map(Move::Retry),
        1 => proptest::option::of(0u32..3).prop_map(Move::Rollback),
        1 => (0u8..4).prop_map(Move::Action),
        2 => any::<usize>().prop_map(Move::Rebind),
        2 => Just(Move::Wait),
        1 => Just(Move::Delete),
    ];
    proptest::collection::vec(one, 0..120)
}

fn play(world: &mut World, wanted: &mut ApplicationInput, play: Move) {
    let pick = |world: &World, index: usize| {
        let keys: Vec<Ticket> = world.flying.keys().copied().collect();
        (!keys.is_empty()).then(|| keys[index % keys.len()])
    };
    let finish = |world: &mut World, index: usize, answer: fn(&mut World, &Work) -> Answer| {
        if let Some(ticket) = pick(world, index) {
            let effect = world.flying.remove(&ticket).unwrap();
            let answer = answer(world, &effect);
            world.send(Event::Answered(ticket, answer));
        }
    };
    match play {
        Move::Answer(index) => finish(world, index, World::answer_of),
        Move::Fail(index) => finish(world, index, |_, _| Answer::Failed(Failure::new("Broken", "it broke"))),
        Move::Cancelled(index) => finish(world, index, |_, _| Answer::Cancelled),
        Move::ValuesChanged(index) => finish(world, index, |world, effect| match effect {
            Work::RunHook { .. } => Answer::HookRan { values_changed: true },
            other => world.answer_of(other),
        }),
        Move::Settings(value) => wanted.spec.settings = Some(json!({ "value": value })),
        Move::Version(value) => wanted.spec.package_version = format!("{value}.0.0"),
        Move::Maintenance(on) => wanted.spec.maintenance = on.then_some(Maintenance::NoResourceReconciliation),
        Move::Requirements(met) => {
            let unmet = if met { vec![] } else { vec!["missing".to_owned()] };
            world.send(Event::Requirements(unmet));
        }
        Move::Schedule => world.send(Event::ScheduleDue { hook: "b".into(), schedule: "s".into() }),
        Move::Change(name) => world.send(Event::ObjectsChanged {
            hook: "a".into(),
            changes: vec![Change {
                binding: "objects".into(),
                event: WatchEventType::Added,
                namespace: "demo".into(),
                name: name.to_string(),
                last: None,
            }],
        }),
        Move::Drift => {
            if let Some(at) = world.app.wake() {
                world.now = world.now.max(at);
                world.send(Event::Tick);
            }
        }
        Move::Retry(value) => wanted.requests.retry = value.to_string(),
        Move::Rollback(revision) => wanted.requests.rollback_to = revision,
        Move::Wait => {
            world.now = world.now.after(std::time::Duration::from_secs(7));
            world.send(Event::Tick);
        }
        Move::Action(id) => actions::request(world, &id.to_string()),
        Move::Rebind(index) => finish(world, index, |world, effect| match effect {
            Work::Configure { .. } => {
                let mut hooks = world.hooks.clone();
                hooks[0].bindings.extend([Binding::FromSettings, schedule(&world.seen.len().to_string(), "* * * * *")]);
                Answer::Bound(hooks)
            }
            other => world.answer_of(other),
        }),
        Move::Delete => wanted.observed.is_deleting = true,
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    /// Whatever happens: no deadlock, no lost event, every effect answered, and a deletion ends when the ports succeed.
    #[test]
    fn every_life_comes_to_rest_and_every_deletion_ends(moves in moves(), has_revision_hooks: bool) {
        let mut world = World::new();
        world.hooks.push(actions::backup());
        if has_revision_hooks {
            let watch = Binding::Kubernetes(objects("objects"));
            world.hooks.push(hook("e", vec![at(Stage::BeforeApply, 0), at(Stage::OnFailure, 0), watch]));
        }
        let mut wanted = input_of("1.0.0");
        let mut sent = None;
        for next in moves {
            let before = wanted.clone();
            if !world.app.is_finished() {
                if sent.is_none() || before != *sent.as_ref().unwrap() {
                    world.observe(wanted.clone());
                    sent = Some(wanted.clone());
                }
                play(&mut world, &mut wanted, next);
            }
        }
        // From here on the world is kind.
        if !world.app.is_finished() {
            world.observe(wanted.clone());
            world.send(Event::Requirements(vec![]));
            world.settle();
            if !wanted.observed.is_deleting {
                prop_assert!(world.app.is_idle());
                prop_assert!(world.released.is_some(), "at rest, met and wanted, it is installed");
                let released = world.released.clone().unwrap();
                prop_assert!(released.deployed, "the last wish was carried out");
                // Objects that a rollback brought back are not touched by maintenance.
                prop_assert!(released.set_aside.is_some() || released.maintenance == wanted.is_in_maintenance());
                prop_assert_eq!(&world.app.loaded().unwrap().version, wanted.version());
                wanted.observed.is_deleting = true;
                world.observe(wanted);
                world.settle();
            }
        }
        prop_assert!(world.app.is_finished());
        prop_assert!(world.released.is_none(), "nothing stays");
        prop_assert!(world.flying.is_empty());
    }
}
