use serde_json::json;

use super::*;

fn status(fields: Value) -> ApplicationStatus {
    serde_json::from_value(fields).unwrap()
}

#[test]
fn a_process_that_has_applied_nothing_keeps_the_stored_publication() {
    let version = json!({"version": "1.0.0"});
    let stored = status(json!({"lastAppliedConfiguration": {"a": 1}, "outputs": {"host": "db"}}));
    let unapplied = merged(status(json!({"currentVersion": version})), &stored, false, Timestamp::UNIX_EPOCH);
    assert_eq!(unapplied.outputs, stored.outputs);
    let applied = status(json!({"currentVersion": version, "lastAppliedConfiguration": {}}));
    assert_eq!(merged(applied, &stored, false, Timestamp::UNIX_EPOCH).outputs, BTreeMap::new());
}

#[test]
fn a_deletion_step_is_never_taken_back() {
    let stored = status(json!({"deletionStep": "Purge"}));
    let older = status(json!({"deletionStep": "Uninstall"}));
    assert_eq!(deletion_step(&merged(older, &stored, true, Timestamp::UNIX_EPOCH)), Some(DeletionStep::Purge));
}

#[test]
fn a_condition_keeps_its_time_until_its_status_changes() {
    let ready =
        |holds| status(json!({"conditions": [{"type": "Ready", "status": holds, "lastTransitionTime": "earlier"}]}));
    let time = |holds| {
        merged(ready(holds), &ready("True"), false, Timestamp::UNIX_EPOCH).conditions.remove(0).last_transition_time
    };
    assert_eq!(time("True"), "earlier");
    assert_eq!(time("False"), "1970-01-01T00:00:00Z");
}

#[test]
fn settings_that_do_not_fit_are_left_out_and_still_count_as_applied() {
    use crate::application::retention::UnclaimedRelease;

    let version = json!({"version": "1.0.0"});
    let write = |kibibytes: usize, stored: &ApplicationStatus| {
        let settings = json!({"a": "x".repeat(kibibytes << 10)});
        let new =
            status(json!({"currentVersion": version, "lastAppliedConfiguration": settings, "outputs": {"a": "b"}}));
        let object = json!({"spec": {"settings": settings}, "status": stored});
        fitted(merged(new, stored, false, Timestamp::UNIX_EPOCH), &object, OBJECT_BYTES)
    };
    let shows =
        |it: &ApplicationStatus| (it.last_applied_configuration.is_some(), it.last_applied_configuration_omitted);
    let whole = write(730, &ApplicationStatus::default());
    let without = write(740, &whole);
    assert_eq!(
        [&whole, &write(730, &whole), &without, &write(1, &without)].map(shows),
        [(true, false), (true, false), (false, true), (true, false)]
    );

    let after_restart = merged(status(json!({"currentVersion": version})), &without, false, Timestamp::UNIX_EPOCH);
    assert_eq!(after_restart, without);
    assert!(UnclaimedRelease::is_claimed(&without) && !without.outputs.is_empty());
}
