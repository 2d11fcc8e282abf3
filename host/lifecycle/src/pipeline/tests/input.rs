//! Decisions that follow from the fields that release 0.1.0 lacked: retention, drift correction and used approvals.

use super::*;
use barbless_package::identity::ObjectRef;
use barbless_release::application::Confirmation;
use barbless_release::application::status::Publication;
use barbless_release::approval::{DeletionRequest, PendingDecision};
use barbless_release::drift::{Correction, DriftReport, EditState, ObjectEdit};
use barbless_release::release::scope::{InputDigests, PlanScope, ReleaseOwner};

fn input(input: ApplicationInput, change: impl FnOnce(&mut ApplicationInput)) -> Event {
    Event::Input(Box::new(input.edited(change)))
}

fn target(kind: &str) -> ObjectRef {
    ObjectRef::of(&json!({"apiVersion": "v1", "kind": kind, "metadata": {"namespace": "demo", "name": "a"}})).unwrap()
}

fn reply(world: &mut World, answer: Answer) {
    let (ticket, _) = world.flying.pop_first().unwrap();
    world.send(Event::Answered(ticket, answer));
}

#[test]
fn a_retained_release_is_not_touched_unless_its_uninstall_has_begun() {
    for retention in [Retention::DeletionPolicy, Retention::Cascade, Retention::DefinitionDeleted] {
        let mut world = installed();
        world.send(input(input_of("1.0.0").deleted(), |it| it.observed.retention = Some(retention)));
        assert!(!world.app.is_removal_explicit());
        world.settle();
        assert_eq!(world.take_log(), ["warn ReleaseKept", "persist Finalize", "RemoveFinalizer"]);
    }
    let mut world = World::new();
    let begun = input_of("1.0.0").deleted().at_deletion_step(Some(DeletionStep::Uninstall));
    world.send(input(begun, |it| it.observed.retention = Some(Retention::DefinitionDeleted)));
    world.settle();
    assert!(world.take_log().contains(&"Uninstall".to_owned()));
}

#[test]
fn a_late_retention_stops_an_uninstall_only_before_it_deletes_objects() {
    for (step, is_kept) in [(DeletionStep::BeforeHooks, true), (DeletionStep::Uninstall, false)] {
        let mut world = installed();
        world.observe(input_of("1.0.0").deleted());
        while world.app.deletion_step() != Some(step) {
            assert!(world.answer());
        }
        world.send(input(input_of("1.0.0").deleted(), |it| it.observed.retention = Some(Retention::DeletionPolicy)));
        world.settle();
        let log = world.take_log();
        assert_eq!(log.contains(&"warn ReleaseKept".to_owned()), is_kept, "{log:?}");
        assert_eq!(log.contains(&"Uninstall".to_owned()), !is_kept, "{log:?}");
        assert!(world.app.is_finished());
    }
}

pub(super) fn correcting() -> World {
    let mut world = World::new();
    world.send(input(input_of("1.0.0"), |it| {
        it.spec.drift_detection = serde_json::from_value(json!({"mode": "Correct"})).unwrap();
    }));
    world.settle();
    world.take_log();
    world
}

/// Runs a drift check that finds one edit.
pub(super) fn find_edit(world: &mut World) {
    world.send(Event::ObjectsTouched);
    world.now = world.app.wake().unwrap();
    world.send(Event::Tick);
    let fields = vec![".data.a".to_owned()];
    let edit = ObjectEdit { target: target("Secret"), fields, fingerprint: 1, state: EditState::Correctable };
    reply(world, Answer::Drifted(DriftReport { edits: vec![edit], ..DriftReport::default() }));
}

#[test]
fn a_failed_protection_from_pruning_is_reported_and_retried() {
    let mut world = correcting();
    world.now = world.app.next_drift_check().unwrap();
    world.send(Event::Tick);
    reply(&mut world, Answer::Drifted(DriftReport { is_prunable: true, ..DriftReport::default() }));
    assert_eq!(world.protections, 1);
    world.send(Event::ProtectionFailed(Failure::new("Forbidden", "no")));
    assert_eq!(world.take_log(), ["CheckDrift", "warn ObjectsPrunable"]);
    world.now = world.now.after(std::time::Duration::from_secs(60));
    world.send(Event::Tick);
    assert_eq!(world.protections, 2);
}

#[test]
fn correction_stops_in_a_fight_and_resumes_on_a_retry() {
    let mut world = correcting();
    for _ in 0..5 {
        find_edit(&mut world);
        reply(&mut world, Answer::Corrected(Correction::Applied(vec![target("Secret")])));
        assert_eq!(world.take_log(), ["CheckDrift", "CorrectDrift", "warn DriftCorrected"]);
    }
    find_edit(&mut world);
    assert_eq!(world.take_log(), ["CheckDrift", "warn ObjectsEdited"]);
    assert!(world.app.edited_objects()[0].contains("spec.driftDetection.ignore"), "{:?}", world.app.edited_objects());
    world.now = world.now.after(std::time::Duration::from_secs(3600));
    find_edit(&mut world);
    assert_eq!(world.take_log(), ["CheckDrift"]);

    let spec = world.app.input().unwrap().spec.clone();
    world.send(input(input_of("1.0.0").with_retry("1"), |it| it.spec = spec));
    world.settle();
    world.take_log();
    find_edit(&mut world);
    assert_eq!(world.take_log(), ["CheckDrift", "CorrectDrift"]);
}

#[test]
fn an_edit_that_changes_the_render_is_reconciled_and_a_denied_correction_is_reported() {
    let mut world = correcting();
    find_edit(&mut world);
    world.digest = "rotated".into();
    reply(&mut world, Answer::Corrected(Correction::RenderChanged));
    world.settle();
    assert!(world.take_log().contains(&"Apply".to_owned()));
    find_edit(&mut world);
    world.fail("NotGranted");
    assert_eq!(world.app.edited_objects(), ["Secret demo/a: .data.a (not corrected: NotGranted)"]);
}

#[test]
fn a_pending_deletion_is_shown_until_it_is_approved_and_the_approval_is_then_removed() {
    let mut world = installed();
    world.digest = "d2".into();
    let changed = input_of("1.0.0").with_generation(2).with_settings(json!({"a": 1}));
    world.observe(changed.clone());
    while !matches!(world.flying.first_key_value(), Some((_, Work::Apply(_)))) {
        assert!(world.answer());
    }
    let request = DeletionRequest::new("upgrade", 2, [(target("PersistentVolumeClaim"), "uid".to_owned())].into());
    reply(&mut world, PendingDecision::deletion(&request, &id()).into());
    let pending = world.app.pending_deletion().unwrap().clone();
    assert_eq!(pending.objects, ["PersistentVolumeClaim demo/a"]);
    assert!(request.accept(&pending.id).is_some());

    world.take_log();
    world.send(input(changed.with_retry("approved"), |it| it.requests.deletion_approval = Some(pending.id)));
    world.settle();
    assert!(world.take_log().ends_with(&["Apply", "ClearApproval", "afterHelm a"].map(String::from)));
    assert_eq!(world.app.pending_deletion(), None);
}

#[test]
fn a_confirmation_starts_one_reconciliation_which_removes_it() {
    let mut world = installed();
    let scope = PlanScope {
        release: "demo/a".to_owned(),
        applied_by: ReleaseOwner::Operator,
        base: None,
        inputs: InputDigests::default(),
        permissions: [].into(),
        writes: [].into(),
        changes: None,
    };
    let text = Confirmation::annotation(world.app.input().unwrap(), &scope, jiff::Timestamp::UNIX_EPOCH).unwrap();
    world.send(input(input_of("1.0.0"), |it| it.requests.confirmation = Confirmation::read(&text)));
    assert_eq!(
        world.app.intent().confirmed_plan(barbless_release::release::ReleaseAction::Upgrade).map(|it| &**it),
        Some(&scope)
    );
    world.settle();
    assert!(world.take_log().ends_with(&["afterHelm a", "ClearApproval"].map(String::from)));

    world.send(input(input_of("1.0.0"), |_| {}));
    world.settle();
    assert_eq!(world.take_log(), [""; 0]);
}

#[test]
fn a_forbidden_delete_hook_is_skipped_only_in_a_terminating_namespace() {
    let mut world = installed();
    world.observe(input_of("1.0.0").deleted());
    world.answer();
    world.fail("Forbidden");
    assert_eq!(world.take_log(), ["persist BeforeHooks", "beforeDeleteHelm c"]);
    world.now = world.app.wake().unwrap();
    world.send(Event::NamespaceTerminating);
    world.fail("Forbidden");
    assert_eq!(world.take_log(), ["beforeDeleteHelm c", "warn NamespaceTerminating", "persist Uninstall"]);
}

#[test]
fn new_outputs_are_written_even_if_the_conditions_stay_the_same() {
    use barbless_release::application::status::StatusHistory;

    let published = |host: &str| {
        let outputs = BTreeMap::from([("host".to_owned(), host.to_owned())]);
        Event::Published(Box::new(Publication { outputs, ..Publication::default() }))
    };
    let writes = |app: App, event: Event| {
        let (app, before_the_answer) = step(app, event, Time(0));
        assert_eq!(before_the_answer, []);
        let (app, effects) = step(app, Event::HeldUp(None), Time(0));
        (app, effects.iter().filter(|it| matches!(it, Effect::WriteStatus(_))).count())
    };
    let (app, first) = writes(installed().app, published("db"));
    let (app, repeated) = writes(app, published("db"));
    assert_eq!((first, repeated), (1, 0));
    assert_eq!(app.application_status(&app.status(), StatusHistory::default()).outputs["host"], "db");
}

#[test]
fn a_rotation_that_arrives_after_the_render_gets_one_more() {
    let mut world = installed();
    let request = |item: &str| input(input_of("1.0.0"), |it| it.requests.rotations = [item.to_owned()].into());
    world.send(request("db@1"));
    while !world.take_log().contains(&"Render".to_owned()) {
        assert!(world.answer());
    }
    world.send(request("db@2"));
    world.settle();
    assert_eq!(world.take_log().iter().filter(|it| *it == "Render").count(), 1);
}

#[test]
fn a_request_that_is_made_again_just_after_its_removal_is_removed_again() {
    let mut world = installed();
    let forced =
        |word| input_of("1.0.0").with_settings(json!({"a": word})).edited(|it| it.requests.forces_conflicts = true);
    world.observe(forced(1));
    while !world.log.iter().any(|it| it == "ClearApproval") {
        assert!(world.answer());
    }
    world.take_log();
    world.observe(input_of("1.0.0").with_settings(json!({"a": 1})));
    world.observe(forced(2));
    world.settle();
    assert_eq!(world.take_log().last().unwrap(), "ClearApproval");
}
