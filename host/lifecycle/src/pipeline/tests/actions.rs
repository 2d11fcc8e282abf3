//! A request for an action runs at most once, and at the time that its user has chosen.

use super::hooks::{installed_with, wait};
use super::*;
use barbless_package::hook::action::{ActionBinding, ActionCall, ActionState};

pub(super) fn backup() -> HookDeclaration {
    let action = ActionBinding { name: "backup".into(), description: String::new(), parameters: None };
    hook("h", vec![Binding::Action(action)])
}

pub(super) fn request(world: &mut World, id: &str) {
    if world.app.action(id).is_none() {
        let call = ActionCall { name: "backup".into(), id: id.into(), ..ActionCall::default() };
        world.send(Event::ActionPrepared("h".into(), call.into()));
    }
    world.send(Event::ActionStarted(id.into()));
}

fn result(world: &World, id: &str) -> Result<(), String> {
    match world.app.action(id).unwrap().1 {
        ActionState::Ended(result) => result.clone().map_err(|it| it.reason),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_repeated_or_unknown_start_runs_nothing() {
    let mut world = installed_with(vec![backup()]);
    world.send(Event::ActionStarted("of-an-earlier-process".into()));
    request(&mut world, "1");
    request(&mut world, "1");
    world.settle();
    request(&mut world, "1");
    assert_eq!(world.take_log(), ["action h"]);
    assert_eq!(result(&world, "1"), Ok(()));
}

#[test]
fn requests_are_neither_merged_nor_retried() {
    let mut world = installed_with(vec![backup()]);
    let before = world.status.clone();
    for id in ["1", "2", "3"] {
        request(&mut world, id);
    }
    world.fail("HookFailed");
    world.settle();
    assert_eq!(world.take_log(), ["action h"; 3]);
    assert_eq!(["1", "2", "3"].map(|id| result(&world, id)), [Err("HookFailed".into()), Ok(()), Ok(())]);
    assert_eq!(world.status, before);
}

#[test]
fn not_yet_is_repeated_until_the_deadline() {
    let mut world = installed_with(vec![backup()]);
    let deadline = world.now.after(limits::APPLY_DEADLINE);
    request(&mut world, "1");
    request(&mut world, "behind");
    while world.now < deadline {
        match world.flying.values().next() {
            Some(Work::RunHook { trigger: Trigger::Action(call), .. }) => {
                assert_eq!(call.id, "1");
                world.fail("HookNotYet");
            }
            Some(_) => assert!(world.answer()),
            None => wait(&mut world),
        }
    }
    assert!(world.log.iter().filter(|it| *it == "action h").count() > 1);
    assert_eq!(result(&world, "behind"), Err("HookWaitTimedOut".into()));
    assert_eq!(result(&world, "1"), Err("HookWaitTimedOut".into()));
}

#[test]
fn a_request_during_a_deletion_is_refused_and_a_queued_one_is_cancelled() {
    let mut world = installed_with(vec![backup()]);
    request(&mut world, "running");
    request(&mut world, "queued");
    world.observe(input_of("1.0.0").deleted());
    request(&mut world, "late");
    world.settle();
    assert_eq!(world.log.iter().filter(|it| *it == "action h").count(), 1);
    assert_eq!(result(&world, "queued"), Err("HookCancelled".into()));
    assert_eq!(result(&world, "late"), Err("ActionUnavailable".into()));
}

fn change_settings(world: &mut World) {
    world.digest = "d2".into();
    world.observe(input_of("1.0.0").with_settings(json!({"a": 1})));
}

#[test]
fn a_change_waits_for_an_action_and_then_renders_again() {
    let mut world = installed_with(vec![backup()]);
    request(&mut world, "1");
    world.fail("HookNotYet");
    change_settings(&mut world);
    while world.answer() {}
    assert_eq!(world.take_log(), ["action h", "Configure", "Render"]);
    let summary = world.app.status().summary;
    assert!(summary.message.contains("waiting for the action"), "{summary:?}");
    assert!(world.app.may_check_drift() && world.app.next_drift_check().is_some());

    world.settle();
    assert_eq!(world.take_log(), ["action h", "Render", "Apply"]);
}

#[test]
fn an_action_waits_until_the_objects_are_applied_but_not_until_they_are_ready() {
    let mut world = installed_with(vec![backup()]);
    change_settings(&mut world);
    while !world.take_log().contains(&"Apply".to_owned()) {
        assert!(world.answer());
    }
    request(&mut world, "1");
    world.now = world.now.after(2 * limits::APPLY_DEADLINE);
    world.send(Event::Tick);
    assert!(world.take_log().is_empty());

    let progress = barbless_release::application::AttemptProgress { has_applied_objects: true, ..Default::default() };
    world.send(Event::Attempt(progress.into()));
    assert_eq!(world.take_log(), ["action h"]);
    world.settle();
    assert_eq!(result(&world, "1"), Ok(()));
}

fn migration() -> Box<barbless_package::identity::ObjectRef> {
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "migrate", "namespace": "demo"}});
    Box::new(barbless_package::identity::ObjectRef::of(&job).unwrap())
}

#[test]
fn only_a_forced_request_starts_beside_a_helm_hook_that_has_outlived_its_change() {
    let mut world = installed_with(vec![backup()]);
    world.send(Event::HelmHookRunning(migration()));
    request(&mut world, "1");
    world.now = world.now.after(limits::APPLY_DEADLINE * 2);
    world.send(Event::Tick);
    assert!(matches!(world.app.action("1").unwrap().1, ActionState::Waiting(why) if why.contains("migrate")));
    assert_eq!(
        world.app.application_status(&world.app.status(), Default::default()).running_helm_hooks,
        [migration().to_string()]
    );

    let call = ActionCall { name: "backup".into(), id: "2".into(), is_forced: true, ..ActionCall::default() };
    world.send(Event::ActionPrepared("h".into(), call.into()));
    request(&mut world, "2");
    while world.answer() {}
    assert_eq!(world.take_log(), ["CheckDrift", "action h"]);
    assert_eq!(result(&world, "2"), Ok(()));

    world.send(Event::HelmHookEnded(migration()));
    world.settle();
    assert_eq!((world.take_log(), result(&world, "1")), (vec!["action h".to_owned()], Ok(())));
}

#[test]
fn a_request_that_waits_for_a_helm_hook_does_not_hold_up_the_change_that_replaces_it() {
    let mut world = installed_with(vec![backup()]);
    world.send(Event::HelmHookRunning(migration()));
    request(&mut world, "1");
    world.digest = "d2".into();
    world.observe(input_of("2.0.0"));
    while world.answer() {}
    let log = world.take_log();
    assert!(log.iter().any(|it| it == "Apply") && log.iter().all(|it| it != "action h"), "{log:?}");
}

#[test]
fn a_rollback_after_a_failover_waits_for_an_action_whose_watches_do_not_start() {
    for (ending, outcome) in [("start", Ok(())), ("cancel", Err("HookCancelled")), ("time", Err("HookWaitTimedOut"))] {
        let mut world = World { hooks: vec![backup()], released: Some(released("d1", false)), ..World::new() };
        let running = barbless_api::crd::ActionSummary {
            id: "1".into(),
            name: "backup".into(),
            user: String::new(),
            phase: barbless_api::crd::ActionSummaryPhase::Running,
            reason: String::new(),
            message: String::new(),
            start_time: barbless_release::application::change::format_time(world.now),
        };
        world.observe(input_of("1.0.0").with_rollback(1).edited(|it| it.observed.actions = vec![running]));
        let (ticket, _) = world.flying.pop_first().unwrap();
        world.send(Event::Answered(ticket, Answer::NeedsPackage("1.0.0".into())));
        world.send(Event::ActionsFound(vec![barbless_package::hook::action::StoredAction {
            application_uid: "uid".into(),
            hook: "h".into(),
            call: ActionCall { name: "backup".into(), id: "1".into(), ..ActionCall::default() },
            start: world.now,
            progress: barbless_package::hook::action::ActionProgress::Waiting,
        }]));
        while !world.take_log().contains(&"StartBindings".to_owned()) {
            assert!(world.answer());
        }
        world.fail(NOT_SYNCHRONISED);
        assert!(world.flying.is_empty(), "{ending}: {:?}", world.flying);

        match ending {
            "cancel" => world.send(Event::ActionCancelled { id: "1".into(), user: "admin".into() }),
            "time" => {
                world.now = world.now.after(limits::APPLY_DEADLINE);
                world.send(Event::Tick);
            }
            _ => {}
        }
        world.settle();
        let log = world.take_log();
        let rollback = log.iter().position(|it| it == "Rollback").unwrap();
        assert_eq!(log[..rollback].contains(&"action h".to_owned()), outcome.is_ok(), "{ending}: {log:?}");
        assert_eq!(result(&world, "1"), outcome.map_err(str::to_owned), "{ending}");
    }
}
