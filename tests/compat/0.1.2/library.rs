//! A user of the public Rust API that release 0.1.2 added. It must compile and pass without edits.

use barbless_cluster::crd::{CrdPolicy, DeletionPolicy};
use barbless_cluster::{ApplicationSpec, ApplicationStatus};
use barbless_domain::hook::{RELEASE_SNAPSHOT, RENDERED_SNAPSHOT, Stage};
use serde_json::json;

#[test]
fn reads_and_writes_the_new_fields_of_the_spec() {
    let document = json!({
        "packageName": "web",
        "packageVersion": "1.0.0",
        "release": {"name": "shop", "wait": true, "timeout": "4m", "crds": "Replace", "skipSchemaValidation": true},
        "dependsOn": [{"name": "database", "namespace": "data"}],
        "deletionPolicy": "Orphan",
        "patches": [{"target": {"kind": "Service"}, "patch": "spec: {type: NodePort}"}],
    });
    let spec: ApplicationSpec = serde_json::from_value(document.clone()).unwrap();
    let release = spec.release.as_ref().unwrap();
    assert_eq!(release.name.as_deref(), Some("shop"));
    assert_eq!(release.timeout.as_deref(), Some("4m"));
    assert_eq!(release.crds, Some(CrdPolicy::Replace));
    assert_eq!(spec.depends_on[0].namespace.as_deref(), Some("data"));
    assert_eq!(spec.deletion_policy, Some(DeletionPolicy::Orphan));
    assert_eq!(spec.patches[0]["target"]["kind"], "Service");
    assert_eq!(json!(spec), document);
}

#[test]
fn reads_the_new_fields_of_the_status() {
    let status: ApplicationStatus = serde_json::from_value(json!({
        "outputs": {"host": "web.shop.svc"},
        "blockedBy": {"dependency": "data/database"},
        "pendingDeletion": {"id": "1a2b", "objects": ["PersistentVolumeClaim shop/data"]},
    }))
    .unwrap();
    assert_eq!(status.outputs["host"], "web.shop.svc");
    assert_eq!(status.blocked_by.unwrap().dependency.as_deref(), Some("data/database"));
    assert_eq!(status.pending_deletion.unwrap().objects, ["PersistentVolumeClaim shop/data"]);
}

#[test]
fn knows_the_stage_after_the_render() {
    assert!(Stage::ALL.contains(&Stage::AfterRender));
    assert!(Stage::BeforeHelm.knows_release());
    assert!(!Stage::AfterRender.knows_release());
    assert_eq!([RENDERED_SNAPSHOT, RELEASE_SNAPSHOT], ["barbless:rendered", "barbless:release"]);
}
