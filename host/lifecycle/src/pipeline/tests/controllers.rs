//! When a controller may act on its objects, and when finalizers are removed.

use barbless_api::crd::{ControllerFinalizer, Maintenance};

use super::*;
use crate::event::Recorded;
use barbless_package::hook::Stage;
use barbless_package::hook::controller::{ControllerBinding, FinalizerWork, ObjectState};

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
    observe_object(world, false, false);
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

fn observe_object(world: &mut World, has_finalizer: bool, is_terminating: bool) {
    let state = ObjectState { uid: "1".to_owned(), has_finalizer, is_terminating };
    let objects = vec![(("demo".to_owned(), "first".to_owned()), Some(state))];
    world.send(Event::ControlledObjectsChanged { hook: "serve".to_owned(), objects });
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
    observe_object(&mut world, false, false);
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
    let mut world = with_finalizer();
    world.digest = "d2".into();
    world.observe(input_of("2.0.0"));
    assert!(!runs_during(&mut world, "Apply"));
    world.fail("RetriesExceeded");

    world.observe(input_of("2.0.0").deleted());
    reach(&mut world, "Uninstall");
    assert!(!world.take_log().contains(&RUN.to_owned()));
    assert_eq!(world.app.loaded().unwrap().version, "1.0.0");
    observe_object(&mut world, true, false);
    assert!(!world.take_log().contains(&RUN.to_owned()));
    observe_object(&mut world, true, true);
    assert!(world.take_log().contains(&RUN.to_owned()));
}

pub(super) fn word_of(work: &FinalizerWork) -> String {
    match work {
        FinalizerWork::Record(finalizer) => format!("record {}", finalizer.name),
        FinalizerWork::Add(change) => format!("add {}", change.finalizer),
        FinalizerWork::Remove(change) => format!("remove {}", change.finalizer),
        FinalizerWork::Sweep(sweeps) => {
            Vec::from_iter(sweeps.iter().map(|it| format!("sweep {} but {:?}", it.finalizer.name, it.hooks))).join(", ")
        }
    }
}

fn declare(world: &mut World, finalizer: Option<&str>) {
    let controller =
        ControllerBinding { binding: "orders".to_owned(), owns: Vec::new(), finalizer: finalizer.map(str::to_owned) };
    world.hooks = vec![hook("serve", vec![Binding::Kubernetes(objects("orders")), Binding::Controller(controller)])];
}

fn with_finalizer() -> World {
    let mut world = World::new();
    declare(&mut world, Some("a/old"));
    world.observe(input_of("1.0.0"));
    world.settle();
    world.take_log();
    world
}

/// The sweeps, and the effects that they are ordered against.
fn sweeps(world: &mut World) -> Vec<String> {
    world.settle();
    let is_shown = |it: &String| it.starts_with("sweep") || ["Apply", "Uninstall", "Undeploy"].contains(&it.as_str());
    world.take_log().into_iter().filter(is_shown).collect()
}

fn with_record(mut input: ApplicationInput) -> ApplicationInput {
    let (name, api_version, kind) = ("a/old".to_owned(), "v1".to_owned(), "Gone".to_owned());
    input.observed.finalizers = vec![ControllerFinalizer { name, api_version, kind, namespace: None }];
    input
}

#[test]
fn the_finalizer_is_recorded_and_added_before_the_first_run_and_removed_after_the_cleanup() {
    let mut world = with_finalizer();
    for (has_finalizer, is_terminating, expected) in [
        (false, false, &["record a/old", "add a/old"][..]),
        (true, false, &[RUN]),
        (true, true, &[RUN, "remove a/old"]),
    ] {
        observe_object(&mut world, has_finalizer, is_terminating);
        world.settle();
        assert_eq!(world.take_log(), expected);
    }
}

#[test]
fn a_failed_cleanup_keeps_the_finalizer_and_a_failed_removal_repeats_no_cleanup() {
    let mut world = with_finalizer();
    observe_object(&mut world, true, true);
    for _ in 0..2 {
        world.fail("Forbidden");
        assert!(world.app.status().conditions.iter().any(|it| it.message.contains("demo/first (Forbidden: it broke)")));
        world.now = world.app.wake().unwrap();
        world.send(Event::Tick);
        assert!(world.answer());
    }
    assert_eq!(world.take_log(), [RUN, RUN, "remove a/old", "remove a/old"]);
    assert!(!world.app.status().conditions.iter().any(|it| it.kind == "ObjectsFailing"));
}

#[test]
fn a_version_drops_a_finalizer_once_and_only_after_its_migration() {
    for (finalizer, expected) in [
        (None, "sweep a/old but []"),
        (Some("a/new"), r#"sweep a/new but ["serve"], sweep a/old but []"#),
        (Some("a/old"), r#"sweep a/old but ["serve"]"#),
    ] {
        let mut world = with_finalizer();
        declare(&mut world, finalizer);
        world.digest = "d2".into();
        world.observe(input_of("2.0.0"));
        assert_eq!(sweeps(&mut world), ["Apply", expected]);
        world.observe(input_of("3.0.0"));
        assert_eq!(sweeps(&mut world).concat().contains("a/old"), finalizer == Some("a/old"));
    }
}

#[test]
fn a_new_process_has_the_finalizers_from_the_status_and_repeats_a_sweep_that_fails() {
    let mut world = World::new();
    world.observe(with_record(input_of("1.0.0")));
    reach(&mut world, "sweep a/old but []");
    for _ in 0..3 {
        let sweep = world.flying.iter().find(|(_, it)| word(it).starts_with("sweep")).map(|(ticket, _)| *ticket);
        while world.answer_but(sweep) {}
        world.fail("Forbidden");
        assert_eq!(world.app.status().conditions[0].status, "True");
        world.now = world.app.wake().unwrap();
        world.send(Event::Tick);
    }
    assert!(world.take_log().ends_with(&["warn Forbidden", "sweep a/old but []"].map(str::to_owned)));
}

#[test]
fn an_uninstall_waits_for_no_dropped_finalizer_and_leaves_none() {
    let mut world = with_finalizer();
    world.observe(input_of("1.0.0").deleted());
    assert_eq!(sweeps(&mut world), ["Uninstall", "sweep a/old but []", "Undeploy"]);

    let mut world = World::new();
    world.observe(with_record(input_of("1.0.0").deleted()));
    assert_eq!(sweeps(&mut world), ["sweep a/old but []", "Uninstall", "Undeploy"]);
    assert!(world.app.is_finished());
}
