//! When a controller may act on its objects.

use barbless_api::crd::Maintenance;

use super::*;
use crate::controller::ControllerBinding;
use crate::event::Recorded;
use crate::hook::Stage;

const RUN: &str = "event serve";

/// A new process. A release of version 1 is in the cluster if `released` says so.
fn with_controller(released: Option<Released>) -> World {
    let controller = ControllerBinding { binding: "orders".to_owned(), owns: Vec::new(), finalizer: None };
    let serve = hook("serve", vec![Binding::Kubernetes(objects("orders")), Binding::Controller(controller)]);
    let check = hook("check", vec![at(Stage::AfterHelm, 0), Binding::Kubernetes(objects("orders"))]);
    World { hooks: vec![serve, check], released, ..World::new() }
}

fn upgrade() -> ApplicationInput {
    let recorded = Recorded { version: Some("1.0.0".to_owned()), installed: true, ..Recorded::default() };
    input_of("2.0.0").with_recorded(recorded)
}

/// Whether the controller runs for a changed object while this effect is under way.
fn runs_during(world: &mut World, effect: &str) -> bool {
    reach(world, effect);
    change_object(world, "serve");
    world.take_log().contains(&RUN.to_owned())
}

fn reach(world: &mut World, effect: &str) {
    while !world.flying.values().any(|it| word(it) == effect) {
        assert!(world.answer(), "{:?}", world.log);
    }
}

fn change_object(world: &mut World, hook: &str) {
    let change = Change {
        binding: "orders".to_owned(),
        event: WatchEventType::Added,
        namespace: "demo".to_owned(),
        name: "first".to_owned(),
        last: None,
    };
    world.send(Event::ObjectsChanged { hook: hook.to_owned(), changes: vec![change] });
}

fn running() -> World {
    let mut world = with_controller(None);
    world.observe(input_of("1.0.0"));
    world.settle();
    world.take_log();
    world
}

fn change_settings(world: &mut World) {
    world.observe(input_of("1.0.0").with_settings(json!({"a": 1})));
}

#[test]
fn only_a_first_installation_does_not_hold_it_before_the_migration() {
    let found = installed().released;
    for (case, released, input, expected) in [
        ("installation", None, input_of("2.0.0"), true),
        ("upgrade", found.clone(), upgrade(), false),
        ("new Application for a kept release", found, input_of("2.0.0"), false),
    ] {
        let mut world = World { digest: "d2".into(), ..with_controller(released) };
        world.observe(input);
        assert_eq!(runs_during(&mut world, "Apply"), expected, "{case}");
        world.settle();
        assert_eq!(world.take_log().contains(&RUN.to_owned()), !expected, "{case}");
    }
}

#[test]
fn an_after_helm_hook_can_wait_for_it_although_this_process_has_applied_nothing() {
    for input in [upgrade(), input_of("2.0.0")] {
        let mut world = with_controller(installed().released);
        world.observe(input);
        assert!(runs_during(&mut world, "afterHelm check"));
    }
}

#[test]
fn an_upgrade_that_maintenance_mode_postpones_holds_it() {
    let mut world = World { digest: "d2".into(), ..with_controller(Some(released("d1", true))) };
    let mut input = upgrade();
    input.spec.maintenance = Some(Maintenance::NoResourceReconciliation);
    world.observe(input);
    assert!(!runs_during(&mut world, "afterHelm check"));
}

#[test]
fn it_does_not_start_while_new_settings_are_checked() {
    let mut world = running();
    change_settings(&mut world);
    assert!(!runs_during(&mut world, "Configure"));
}

#[test]
fn a_run_that_is_queued_before_the_change_waits_too() {
    let mut world = running();
    change_object(&mut world, "check");
    change_object(&mut world, "serve");
    world.digest = "d2".into();
    change_settings(&mut world);
    reach(&mut world, "Apply");
    assert!(!world.take_log().contains(&RUN.to_owned()));
    world.settle();
    assert!(world.take_log().contains(&RUN.to_owned()));
}

#[test]
fn the_end_of_an_earlier_reconciliation_does_not_admit_it() {
    for (effect, digest) in [("Render", "d1"), ("Apply", "d2")] {
        let mut world = running();
        world.digest = digest.into();
        world.send(Event::PlatformChanged);
        reach(&mut world, effect);
        change_settings(&mut world);
        reach(&mut world, "Configure");
        world.digest = "d3".into();
        assert!(!runs_during(&mut world, "Apply"), "{effect}");
    }
}

#[test]
fn the_upgrade_that_follows_a_refused_rollback_holds_it() {
    let mut world = World { digest: "d2".into(), ..with_controller(installed().released) };
    let mut input = upgrade();
    input.requests.rollback_to = Some(99);
    world.observe(input);
    reach(&mut world, "Rollback");
    let (ticket, _) = world.flying.pop_first().unwrap();
    world.send(Event::Answered(ticket, Answer::Refused(Failure::new("NoSuchRevision", "there is none"))));
    assert!(!runs_during(&mut world, "Apply"));
}

#[test]
fn an_uninstall_after_a_failed_upgrade_runs_that_of_the_installed_version() {
    let mut world = running();
    world.digest = "d2".into();
    world.observe(input_of("2.0.0"));
    assert!(!runs_during(&mut world, "Apply"));
    world.fail("RetriesExceeded");

    world.observe(input_of("2.0.0").deleted());
    reach(&mut world, "Uninstall");
    assert!(!world.take_log().contains(&RUN.to_owned()));
    assert_eq!(world.app.loaded().unwrap().version, "1.0.0");
    assert!(runs_during(&mut world, "Uninstall"));
}
