//! A user of the public Rust API that release 0.1.3 added. It must compile and pass without edits.

use barbless_cluster::ApplicationSpec;
use barbless_domain::drift::DriftPolicy;
use barbless_domain::request::{FORCE_CONFLICTS, RESET_VALUES, UNDO_UPGRADE, UPGRADE};
use serde_json::json;

#[test]
fn reads_and_writes_the_new_fields_of_the_spec() {
    let document = json!({
        "packageName": "web",
        "packageVersion": "1.0.0",
        "integerSettings": ["/build"],
        "release": {"historyLimit": 3},
    });
    let spec: ApplicationSpec = serde_json::from_value(document.clone()).unwrap();
    assert_eq!(spec.integer_settings, ["/build"]);
    assert_eq!(spec.release.as_ref().unwrap().history_limit, Some(3));
    assert_eq!(json!(spec), document);
}

#[test]
fn makes_a_drift_policy_from_the_spec() {
    let detection = serde_json::from_value(json!({"mode": "Correct"})).unwrap();
    assert!(DriftPolicy::new(&detection).is_some());
}

#[test]
fn names_the_requests_of_commands() {
    let names = ["force-conflicts", "reset-values", "undo-upgrade", "upgrade"];
    let expected = names.map(|name| format!("packages.deckhouse.io/{name}"));
    assert_eq!(expected, [FORCE_CONFLICTS, RESET_VALUES, UNDO_UPGRADE, UPGRADE]);
}
