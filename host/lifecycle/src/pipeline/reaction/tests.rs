use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::*;
use barbless_package::request::{
    KEEP_SECRETS, RETRY, ROLLBACK_TO, ROTATE_SECRETS, SKIP_DELETE_HOOKS, SKIP_HOOKS, TAKE_OVER,
    TAKE_OVER_ALLOW_CHANGES, TAKE_OVER_FROM,
};
use barbless_release::approval::APPROVE_DELETION;

fn changes(fields: &Value, annotations: &BTreeMap<String, String>) -> Changes {
    let mut spec = json!({"packageName": "web", "packageVersion": "1.0.0"});
    let old = ApplicationInput::new(serde_json::from_value(spec.clone()).unwrap());
    json_patch::merge(&mut spec, fields);
    let new = ApplicationInput::of_object(serde_json::from_value(spec).unwrap(), annotations, None, 2);
    Changes::between(&old, &new, false)
}

#[test]
fn each_field_of_the_spec_has_its_reaction() {
    let reschedule = |cause| Some(Reaction::Reschedule(cause));
    for (fields, expected) in [
        (json!({"packageVersion": "v1.0.0", "settings": {}}), None),
        (json!({"packageVersion": "2.0.0", "settings": {"a": 1}}), Some(Reaction::Update)),
        (json!({"patches": [{"patch": "{}"}]}), Some(Reaction::Update)),
        (json!({"hooks": [{"name": "a"}]}), Some(Reaction::Update)),
        (json!({"extensions": [{"packageName": "a"}]}), Some(Reaction::Update)),
        (json!({"settings": {"a": 1}}), reschedule(Cause::SettingsChanged)),
        (json!({"integerSettings": ["/a"]}), reschedule(Cause::SettingsChanged)),
        (json!({"maintenance": "NoResourceReconciliation"}), reschedule(Cause::MaintenanceChanged)),
        (json!({"resourceRequests": [{"kind": "Job", "name": "a"}]}), reschedule(Cause::ResourceRequestsChanged)),
        (json!({"release": {"wait": false}}), reschedule(Cause::RetryRequested)),
        (json!({"release": {"wait": true}}), Some(Reaction::Retry)),
        (json!({"driftDetection": {"mode": "Report"}}), Some(Reaction::Retry)),
        (json!({"deletionPolicy": "Orphan", "autoRollback": {"enabled": true}}), None),
    ] {
        assert_eq!(changes(&fields, &BTreeMap::new()).reaction, expected, "{fields}");
    }
}

#[test]
fn a_request_that_a_step_may_wait_for_retries_it() {
    for (name, value, reaction, may_unblock) in [
        (RETRY, "now", Some(Reaction::Retry), true),
        (TAKE_OVER_ALLOW_CHANGES, "true", Some(Reaction::Retry), true),
        (TAKE_OVER_FROM, "flux", Some(Reaction::Retry), true),
        (KEEP_SECRETS, "true", Some(Reaction::Retry), true),
        (ROTATE_SECRETS, "db", Some(Reaction::Retry), true),
        (APPROVE_DELETION, "abc", Some(Reaction::Retry), true),
        (SKIP_HOOKS, "a", Some(Reaction::Retry), false),
        (TAKE_OVER, "true", Some(Reaction::Reschedule(Cause::RetryRequested)), false),
        (SKIP_DELETE_HOOKS, "true", None, false),
        (ROLLBACK_TO, "1", None, false),
    ] {
        let annotations = BTreeMap::from([(name.to_owned(), value.to_owned())]);
        assert_eq!(changes(&json!({}), &annotations), Changes { reaction, may_unblock }, "{name}");
    }
}
