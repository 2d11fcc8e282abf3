//! Rollbacks, and what they do to everything else.

use super::*;

#[test]
fn a_rollback_is_pinned_done_and_settled_and_holds_until_something_else_is_rendered() {
    let mut world = installed();
    let wanted = input_of("1.0.0").with_rollback(0);
    world.observe(wanted.clone());
    assert_eq!(world.take_log(), ["PinRollback"]);
    world.answer();
    // The request has its number now, and the application hears of it while the rollback is under way.
    let wanted = wanted.with_rollback(1);
    world.observe(wanted.clone());
    assert_eq!(world.take_log(), ["Rollback"]);
    assert_eq!(world.status.as_ref().unwrap().summary.message, "rolling back to revision 1");
    assert_eq!(condition(&world, "ConfigurationApplied"), Some("False ApplyingManifests".into()));
    // The status has the rollback before the request is removed, and until the next run has ended.
    while !world.flying.is_empty() {
        world.answer();
        assert_eq!(condition(&world, "ConfigurationApplied"), Some("False RolledBack".into()));
    }
    world.settle();
    let log = world.take_log();
    assert_eq!(log[..2], ["SettleRollback", "Configure"]);
    assert!(log.contains(&"Render".to_owned()) && !log.contains(&"Apply".to_owned()), "it holds: {log:?}");
    // The same request is still on the object, then it is gone.
    world.observe(wanted);
    world.observe(input_of("1.0.0"));
    assert_eq!(world.take_log(), Vec::<String>::new());
    assert_eq!(condition(&world, "ConfigurationApplied"), Some("False RolledBack".into()));
    assert_eq!(condition(&world, "Ready"), condition(&world, "Scaled"), "nothing has failed");
    assert_eq!(world.status.as_ref().unwrap().current_version.as_deref(), Some("0.9.0"));
    assert_eq!(world.status.as_ref().unwrap().summary.state, "Ready");
    // Other settings that render the same change nothing; what renders something else ends it.
    world.observe(input_of("1.0.0").with_settings(json!({"a": 1})));
    world.settle();
    assert!(!world.take_log().contains(&"Apply".to_owned()));
    world.digest = "d2".into();
    world.observe(input_of("1.0.0").with_settings(json!({"a": 2})));
    world.settle();
    assert!(world.take_log().contains(&"Apply".to_owned()));
    assert_eq!(condition(&world, "ConfigurationApplied"), Some("True ConfigurationApplied".into()));
    assert_eq!(world.status.as_ref().unwrap().current_version.as_deref(), Some("1.0.0"));
    // The same request again is another request.
    world.observe(input_of("1.0.0").with_rollback(1).with_settings(json!({"a": 2})));
    assert_eq!(world.take_log(), ["Rollback"]);
    world.settle();
}

#[test]
fn new_values_of_hooks_do_not_interrupt_the_wait_behind_a_rollback_or_maintenance_mode() {
    let changed = input_of("1.0.0").with_settings(json!({"a": 1}));
    for (first, second, digest, reason) in [
        (input_of("1.0.0").with_rollback(1), changed.clone(), "d1", "RolledBack"),
        (input_of("1.0.0").in_maintenance(), changed.in_maintenance(), "d2", "InMaintenance"),
    ] {
        let mut world = installed();
        world.observe(first);
        world.settle();
        world.digest = digest.into();
        world.observe(second);
        world.settle();
        world.take_log();
        world.send(Event::HookValuesPending);
        loop {
            assert_eq!(crate::status::of(&world.app).activity, Activity::Stalled(reason.to_owned()));
            if !world.answer() {
                break;
            }
        }
        assert!(world.take_log().contains(&"Render".to_owned()), "{reason}");
    }
}

#[test]
fn what_is_missing_after_a_rollback_comes_back_as_it_was() {
    let mut world = installed();
    world.observe(input_of("1.0.0").with_rollback(1));
    world.settle();
    world.take_log();
    world.now = world.app.wake().unwrap();
    world.send(Event::Tick);
    let (ticket, _) = world.flying.pop_first().unwrap();
    world.send(Event::Answered(
        ticket,
        Answer::Drifted(barbless_release::drift::DriftReport { missing: 1, ..Default::default() }),
    ));
    while !world.log.iter().any(|word| word == "Render") {
        world.answer();
    }
    let (ticket, _) = world.flying.pop_first().unwrap();
    let rendered =
        Rendered { digest: world.digest.clone(), released: world.released.clone(), missing: 1, is_withheld: false };
    world.send(Event::Answered(ticket, Answer::Rendered(Box::new(rendered), Default::default())));
    let restored = world.flying.values().any(|effect| matches!(effect, Work::Rollback { revision: 2 }));
    assert!(restored, "the objects of the last revision: {:?}", world.flying);
    world.settle();
    let log = world.take_log();
    assert!(!log.contains(&"Apply".to_owned()) && !log.contains(&"SettleRollback".to_owned()), "{log:?}");
    assert!(world.released.unwrap().set_aside.is_some());
}

#[test]
fn a_rollback_puts_aside_what_is_under_way_and_only_a_newer_change_replaces_it() {
    let mut world = World::new();
    world.observe(input_of("1.0.0"));
    world.settle();
    world.digest = "d2".into();
    world.observe(input_of("2.0.0"));
    world.take_log();
    world.observe(input_of("2.0.0").with_rollback(1));
    assert_eq!(world.take_log(), ["cancel RollbackRequested"]);
    world.answer();
    assert_eq!(world.take_log(), ["Rollback"]);
    world.fail("ObjectNotReady");
    assert_eq!(world.app.wake(), Some(world.now.after(limits::RETRY_FIRST)), "it is repeated like an apply");
    assert_eq!(world.status.as_ref().unwrap().summary.state, "Failed");
    // Values of hooks neither replace nor hurry it.
    world.send(Event::ScheduleDue { hook: "b".into(), schedule: "s".into() });
    let (ticket, _) = world.flying.pop_first().unwrap();
    world.send(Event::Answered(ticket, Answer::HookRan { values_changed: true }));
    assert_eq!(world.take_log(), ["schedule b"]);
    world.observe(input_of("2.0.0").with_rollback(1).with_settings(json!({"a": 1})));
    world.settle();
    let log = world.take_log();
    assert_eq!(log[..3], ["ClearApproval", "Deploy", "Load"], "the request is removed, and the update begins anew");
    assert!(!log.contains(&"Rollback".to_owned()), "{log:?}");
}

#[test]
fn a_rollback_that_is_asked_for_with_other_changes_loses_none_of_them() {
    let mut world = installed();
    let settings = json!({"a": 1});
    world.observe(input_of("1.0.0").with_rollback(1).with_settings(settings.clone()));
    let mut configured = None;
    while let Some(effect) = world.flying.values().next().cloned() {
        if let Work::Configure { settings } = effect {
            configured = Some(settings);
        }
        world.answer();
    }
    assert_eq!(configured, Some(settings.clone()));
    world.take_log();
    world.digest = "d2".into();
    world.observe(input_of("2.0.0").with_rollback(2).with_settings(settings));
    world.settle();
    let log = world.take_log();
    assert_eq!(log[..3], ["Rollback", "SettleRollback", "Deploy"]);
    assert_eq!(log.iter().filter(|word| *word == "Deploy").count(), 1);
}

#[test]
fn a_rollback_that_cannot_be_is_told_and_stops_nothing() {
    let shown = |world: &World| condition(world, "RequestsAccepted");
    let rollback = |revision| input_of("1.0.0").with_rollback(revision);
    // The world knows of no such revision.
    let mut world = installed();
    world.observe(rollback(77));
    let (ticket, _) = world.flying.pop_first().unwrap();
    let failure = Failure::new("NoSuchRevision", "there is no revision 77").hint("available revisions: 1");
    world.send(Event::Answered(ticket, Answer::Refused(failure)));
    assert_eq!(shown(&world), Some("False NoSuchRevision".into()));
    let status = world.status.clone().unwrap();
    let told = &status.conditions.iter().find(|one| one.kind == "RequestsAccepted").unwrap().message;
    assert_eq!(told, "annotation packages.deckhouse.io/rollback-to: there is no revision 77 (available revisions: 1)");
    world.settle();
    assert_eq!(world.status.as_ref().unwrap().summary.state, "Ready");
    assert!(world.app.is_idle());
    world.observe(input_of("1.0.0"));
    assert_eq!(shown(&world), None, "the request is gone");
    world.take_log();
    // In maintenance, and without its requirements, objects are not touched.
    world.observe(rollback(1).in_maintenance());
    assert_eq!(shown(&world), Some("False InMaintenance".into()));
    world.settle();
    assert!(!world.take_log().contains(&"Rollback".to_owned()));
    let mut world = installed();
    world.send(Event::Requirements(vec!["x".into()]));
    world.observe(rollback(1));
    world.settle();
    assert_eq!(shown(&world), Some("False Suspended".into()));
    assert!(!world.take_log().contains(&"Rollback".to_owned()));
    // Lost requirements end one that is under way.
    let mut world = installed();
    world.observe(rollback(1));
    world.send(Event::Requirements(vec!["x".into()]));
    world.settle();
    assert_eq!(shown(&world), Some("False Suspended".into()));
    assert!(world.released.is_none());
}

#[test]
fn a_rollback_that_is_withdrawn_ends_in_what_is_rendered() {
    let mut world = installed();
    world.observe(input_of("1.0.0").with_rollback(1));
    world.fail("ObjectNotReady");
    world.released.as_mut().unwrap().deployed = false;
    world.take_log();
    world.observe(input_of("1.0.0"));
    world.settle();
    let log = world.take_log();
    assert!(log.contains(&"Apply".to_owned()) && !log.contains(&"Rollback".to_owned()), "{log:?}");
    assert_eq!(condition(&world, "ConfigurationApplied"), Some("True ConfigurationApplied".into()));
}

#[test]
fn a_new_process_does_a_rollback_first() {
    let mut world = World::new();
    world.released = Some(released("d1", false));
    world.observe(input_of("1.0.0").with_rollback(1));
    world.settle();
    let log = world.take_log();
    assert_eq!(log[..3], ["Rollback", "SettleRollback", "Deploy"]);
    assert!(!log.contains(&"Apply".to_owned()), "it holds: {log:?}");
    assert_eq!(world.status.as_ref().unwrap().current_version.as_deref(), Some("0.9.0"));
}

#[test]
fn a_request_that_is_repeated_before_its_removal_was_seen_is_a_new_one() {
    use barbless_package::request::{ROLLBACK_CLEARED, ROLLBACK_TO};
    use barbless_release::application::ApplicationInput;

    for is_replaced_by_edit in [false, true] {
        let mut world = installed();
        let mut input = ApplicationInput::of_version("1.0.0", json!({}));
        input.requests.rollback_to = Some(1);
        world.send(Event::Input(input.clone().into()));
        if is_replaced_by_edit {
            input.spec.settings = Some(json!({"a": 1}));
            input.observed.generation += 1;
            world.send(Event::Input(input.clone().into()));
        }
        world.settle();
        world.take_log();

        let intent = world.app.intent();
        let mut live = std::collections::BTreeMap::from([(ROLLBACK_TO.to_owned(), "1".to_owned())]);
        assert_eq!(intent.rollback_removal(&live, 1).unwrap()[ROLLBACK_CLEARED], intent.change_id());
        live.insert(ROLLBACK_CLEARED.to_owned(), intent.change_id().to_owned());
        assert_eq!(intent.rollback_removal(&live, 1), None);

        input.requests.rollback_cleared = Some(intent.change_id().to_owned());
        for _ in 0..2 {
            world.send(Event::Input(input.clone().into()));
            world.settle();
        }
        assert_eq!(world.take_log().iter().filter(|it| *it == "Rollback").count(), 1);
    }
}

#[test]
fn a_new_process_does_not_carry_out_a_rollback_that_was_refused() {
    let mut world = installed();
    let request = input_of("1.0.0").with_rollback(1);
    world.observe(request.clone().in_maintenance());
    world.settle();
    world.observe(request.clone());
    world.settle();

    let changes = world.app.changes().clone();
    let mut restarted = World { released: world.released, ..World::new() };
    restarted.observe(request.edited(|it| it.observed.changes = changes));
    restarted.settle();
    assert!(!restarted.take_log().contains(&"Rollback".to_owned()));
    assert_eq!(condition(&restarted, "RequestsAccepted"), Some("False InMaintenance".into()));
}

/// The changes and the refusal that a new process reads from the status.
fn stored_changes(app: &App) -> barbless_release::application::ChangeLog {
    barbless_release::application::ChangeLog::of(&app.application_status(&app.status(), Default::default()))
}

#[test]
fn a_new_process_does_not_carry_out_an_automatic_rollback_that_was_refused() {
    let mut world = installed();
    let request = input_of("1.0.0").edited(|it| it.observed.automatic_rollback = Some(1));
    world.observe(request.clone());
    let (ticket, _) = world.flying.pop_first().unwrap();
    world.send(Event::Answered(ticket, Answer::Refused(Code::RollbackUndoesRotation.failure("the password is newer"))));
    world.settle();
    let refusal = |world: &World| world.app.status().conditions.into_iter().find(|it| it.kind == "RequestsAccepted");
    assert_eq!(refusal(&world).unwrap().message, "field spec.autoRollback: the password is newer");

    // The operator takes the request back once it has seen the refusal.
    for input in [request, input_of("1.0.0")] {
        let mut restarted = World { released: world.released.clone(), ..World::new() };
        restarted.observe(input.edited(|it| it.observed.changes = stored_changes(&world.app)));
        restarted.settle();
        assert!(!restarted.take_log().contains(&"Rollback".to_owned()));
        assert_eq!(refusal(&restarted), refusal(&world));
    }
}

#[test]
fn a_new_process_carries_out_only_another_rollback_of_a_module_than_the_refused_one() {
    let run = |input: ApplicationInput| {
        let mut world = module();
        let events =
            [Event::Input(input.into()), Event::Requirements(Vec::new()), turn(Order::Run(Default::default()))];
        let has_rolled_back = world.play_module(events).iter().any(|it| it == "Rollback");
        (world.app, has_rolled_back)
    };
    let (refused, has_rolled_back) = run(input_of("1.0.0").with_rollback(1).in_maintenance());
    assert!(!has_rolled_back);
    for (revision, expected) in [(1, (false, Some("InMaintenance"))), (2, (true, None))] {
        let input = input_of("1.0.0").with_rollback(revision);
        let (app, has_rolled_back) = run(input.edited(|it| it.observed.changes = stored_changes(&refused)));
        let reason = app.blocked_by().and_then(|it| it.rollback);
        assert_eq!((has_rolled_back, reason.as_deref()), expected);
    }
}
