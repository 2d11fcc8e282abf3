use super::*;

const NOW: Time = Time(1_000_000);

fn input(generation: i64, word: &str) -> ApplicationInput {
    let mut input = ApplicationInput::of_version("1.0.0", json!({"word": word}));
    input.observed.uid = "uid".to_owned();
    input.observed.generation = generation;
    input
}

/// With the annotations of a command that ran at generation 2 and gave every option.
fn commanded(id: &str, mut input: ApplicationInput) -> ApplicationInput {
    let command = CommandRequest {
        id: id.to_owned(),
        generation: 2,
        rollback_to: Some(1),
        force_conflicts: true,
        take_over: true,
        ..CommandRequest::default()
    };
    input.requests.command = Some(command);
    input.requests.rollback_to = Some(1);
    input.requests.forces_conflicts = true;
    input.requests.take_over = true;
    input
}

fn after(inputs: &[&ApplicationInput]) -> ChangeLog {
    let mut log = ChangeLog::default();
    for input in inputs {
        log.follow(input, true, NOW);
    }
    log
}

#[test]
fn the_options_of_a_command_end_with_its_change_whether_or_not_an_operator_saw_it() {
    let first = input(1, "a");
    let command = commanded("one", input(2, "b"));
    let edited = commanded("one", input(3, "c"));
    assert_eq!(after(&[&first, &command, &command]).without_expired(&command), None);

    for log in [after(&[&first, &command, &edited, &edited]), after(&[&first, &edited, &edited])] {
        let requests = log.without_expired(&edited).unwrap().requests;
        assert!(!requests.forces_conflicts && !requests.take_over && requests.rollback_to.is_none());
        assert_eq!(log.previous.unwrap().phase, ChangePhase::Superseded);
        assert_eq!(log.current.unwrap().command, None);
    }
}

#[test]
fn a_second_command_has_its_own_change_with_the_options_that_it_repeats() {
    let second = commanded("two", input(2, "b"));
    let log = after(&[&commanded("one", input(2, "b")), &second]);
    assert_eq!(log.without_expired(&second), None);
    assert_eq!(log.current.unwrap().command.as_deref(), Some("two"));
}

#[test]
fn a_take_over_from_a_manifest_does_not_expire() {
    let [mut first, mut second] = [input(1, "a"), input(2, "b")];
    first.requests.take_over = true;
    second.requests.take_over = true;
    assert_eq!(after(&[&first, &second]).without_expired(&second), None);
}

#[test]
fn a_source_that_returns_to_earlier_values_gets_a_new_id_and_an_unreadable_one_does_not() {
    let sourced = |settings| {
        let mut input = input(1, "");
        input.observed.inline_settings = Some(String::new());
        input.spec.settings = Some(settings);
        input
    };
    let [a, b, unreadable] = [json!({"word": "a"}), json!({"word": "b"}), Value::Null].map(sourced);
    let first = after(&[&a]).current.unwrap();
    let third = after(&[&a, &b, &a]).current.unwrap();
    assert_ne!(third.id, first.id);
    assert_eq!(third.origin, ChangeOrigin::Source);
    assert_eq!(after(&[&a, &unreadable, &a]).current.unwrap(), first);
}

#[test]
fn an_interrupted_attempt_keeps_its_deadline() {
    let minutes = |count: u64| Duration::from_secs(60 * count);
    let mut log = after(&[&input(1, "a")]);
    assert_eq!(log.begin_attempt(minutes(10), NOW), None);
    assert_eq!(log.begin_attempt(minutes(10), NOW.after(minutes(7))), Some(minutes(3)));
    assert_eq!(log.begin_attempt(minutes(10), NOW.after(minutes(60))), Some(RESUMED_MIN));
}

fn with_rollback(revision: u32, mut input: ApplicationInput) -> ApplicationInput {
    input.requests.rollback_to = Some(revision);
    input
}

/// The log as a new process reads it, once the last input has had its rollback refused.
fn after_refusal(inputs: &[&ApplicationInput]) -> ChangeLog {
    let mut log = after(inputs);
    log.refuse(Failure::new("NoSuchRevision", "there is none"), inputs[inputs.len() - 1], true, NOW);
    ChangeLog::of(&ApplicationStatus { change: log.current, previous_change: log.previous, ..Default::default() })
}

#[test]
fn a_refused_rollback_gives_the_change_before_it_its_place_and_its_options_back() {
    let mut upgrade = input(2, "b");
    upgrade.requests.forces_conflicts = true;
    let [unpinned, refused] = [0, 9].map(|it| with_rollback(it, upgrade.clone()));
    let id = after(&[&upgrade]).current.unwrap().id;
    for mut log in [after_refusal(&[&upgrade, &refused]), after_refusal(&[&upgrade, &unpinned, &refused])] {
        assert!(!log.follow(&refused, true, NOW));
        assert_eq!(log.unfinished().unwrap().id, id);
        assert_eq!(log.previous.as_ref().unwrap().phase, ChangePhase::Refused);
        assert_eq!(log.without_expired(&refused).as_ref(), Some(&upgrade));
        assert!(log.expired(&refused).is_empty());
    }
}

#[test]
fn the_option_of_an_upgrade_is_not_that_of_a_rollback_command_and_outlasts_its_refusal() {
    let first = input(1, "a");
    let mut upgrade = input(2, "b");
    let command = CommandRequest { id: "upgrade".to_owned(), generation: 2, ..CommandRequest::default() };
    upgrade.requests.command = Some(CommandRequest { force_conflicts: true, ..command.clone() });
    upgrade.requests.forces_conflicts = true;
    let mut rollback = with_rollback(9, upgrade.clone());
    rollback.requests.command = Some(CommandRequest { id: "rollback".to_owned(), rollback_to: Some(9), ..command });

    for log in [after(&[&first, &upgrade, &rollback]), after(&[&first, &rollback])] {
        assert!(!log.without_expired(&rollback).unwrap().requests.forces_conflicts);
    }
    let mut log = after_refusal(&[&first, &upgrade, &rollback]);
    assert!(!log.follow(&rollback, true, NOW));
    assert!(log.without_expired(&rollback).unwrap().requests.forces_conflicts);
}

#[test]
fn a_rollback_stays_refused_if_an_earlier_one_was_cleared_during_the_same_change() {
    let upgrade = input(2, "b");
    let id = after(&[&upgrade]).current.unwrap().id;
    let mut refused = with_rollback(9, upgrade.clone());
    refused.requests.rollback_cleared = Some(id.clone());
    let mut log = after_refusal(&[&upgrade, &refused]);
    assert_eq!(log.receive(&refused, true, NOW), Transition::None);
    assert_eq!(log.unfinished().unwrap().id, id);
}

#[test]
fn a_refusal_ends_only_with_its_annotation_or_a_newer_change() {
    let first = input(1, "a");
    let refused = with_rollback(9, first.clone());
    let mut automatic = refused.clone();
    automatic.observed.automatic_rollback = Some(1);
    let edited = with_rollback(9, input(2, "b"));
    // The kind of the last change, the rollback in force, and whether the refusal stands.
    for (case, inputs, expected) in [
        ("the same input", vec![&refused], (ChangeKind::Upgrade, None, true)),
        ("set again", vec![&first, &refused], (ChangeKind::Rollback, Some(9), false)),
        ("an edit", vec![&edited], (ChangeKind::Upgrade, None, false)),
        ("an automatic rollback", vec![&automatic], (ChangeKind::Rollback, Some(1), false)),
    ] {
        let mut log = after_refusal(&[&first, &refused]);
        for input in &inputs {
            log.follow(input, true, NOW);
        }
        let last = inputs[inputs.len() - 1];
        let in_force = log.without_expired(last).as_ref().unwrap_or(last).rollback_to();
        assert_eq!((log.unfinished().unwrap().kind, in_force, log.refusal_of(9).is_some()), expected, "{case}");
    }
}

#[test]
fn an_edit_that_comes_with_a_refused_rollback_is_a_change_of_its_own() {
    let (first, both) = (input(1, "a"), with_rollback(9, input(2, "b")));
    let log = after_refusal(&[&first, &both]);
    assert_ne!(log.unfinished().unwrap().id, after(&[&first]).current.unwrap().id);
    assert_eq!((log.unfinished().unwrap().kind, log.refusal_of(9).is_some()), (ChangeKind::Upgrade, true));
}

#[test]
fn a_rollback_that_is_refused_as_the_first_change_gives_its_place_to_the_spec() {
    let refused = with_rollback(9, input(1, "a"));
    let mut log = after_refusal(&[&refused]);
    assert!(!log.follow(&refused, true, NOW));
    assert_eq!(log.unfinished().map(|it| (it.kind, it.origin)), Some((ChangeKind::Upgrade, ChangeOrigin::Spec)));
    assert_eq!(log.previous.as_ref().unwrap().phase, ChangePhase::Refused);
    assert!(log.refusal_of(9).is_some());
}

#[test]
fn a_refused_command_gives_the_command_that_it_has_overwritten_its_change() {
    let first = input(1, "a");
    let upgrade = CommandRequest { id: "upgrade".to_owned(), generation: 2, ..CommandRequest::default() };
    let mut upgraded = input(2, "b");
    upgraded.requests.command = Some(upgrade.clone());
    let [once, twice] = ["once", "twice"].map(|id| {
        let mut input = with_rollback(9, input(2, "b"));
        let replaces = Some(Box::new(upgrade.clone()));
        input.requests.command =
            Some(CommandRequest { id: id.to_owned(), rollback_to: Some(9), replaces, ..upgrade.clone() });
        input
    });
    for (case, inputs) in
        [("seen", vec![&first, &upgraded, &once]), ("unseen", vec![&first, &once]), ("first", vec![&once])]
    {
        let mut log = after_refusal(&inputs);
        assert!(!log.follow(&once, true, NOW), "{case}");
        let resumed = log.unfinished().unwrap().clone();
        assert_eq!(once.requests.command.as_ref().unwrap().starter_of(&resumed), Some(&upgrade), "{case}");

        assert!(log.follow(&twice, true, NOW), "{case}");
        log.refuse(Failure::new("NoSuchRevision", "there is none"), &twice, true, NOW);
        assert_eq!(log.unfinished().unwrap().id, resumed.id, "{case}");
    }
}
