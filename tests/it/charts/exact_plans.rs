//! A plan permits no more than it shows, and refuses nothing that works.

use serde_json::json;

use super::upgrade::{Mode, ReleaseFixture};

#[tokio::test(flavor = "multi_thread")]
async fn derived_permissions_name_the_objects_that_are_used_or_looked_up() {
    let template = r#"{{ $_ := lookup "v1" "Secret" .Release.Namespace "login" }}
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 0, selector: {matchLabels: {a: b}},
 template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: c, envFrom: [{secretRef: {name: web}}]}]}}}}"#;
    let fixture = ReleaseFixture::start(Mode::Standalone, &[("templates/web.yaml", template)]).await;
    let env = &fixture.env;
    fixture.upgrade("", 0).await;
    let record = env.cluster.latest_release(&env.id("web")).await.unwrap().unwrap();
    let permissions = record.identity().unwrap().requested_permissions.unwrap();
    let granted = Vec::from_iter(permissions.iter().map(|it| json!([it.verbs, it.names])));
    assert_eq!(granted, [json!([["watch"], ["login"]]), json!([["use"], ["web"]])]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_template_is_a_loss_of_data_only_if_its_object_holds_some() {
    let note = "{apiVersion: v1, kind: ConfigMap, metadata: {name: note}}";
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, \
                 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    let fixture =
        ReleaseFixture::start(Mode::Standalone, &[("templates/note.yaml", note), ("templates/claim.yaml", claim)])
            .await;
    let remove = |name| std::fs::remove_file(fixture.env.path("packages/web/templates").join(name)).unwrap();
    fixture.upgrade("", 0).await;
    remove("note.yaml");
    fixture.upgrade("", 0).await;
    assert!(fixture.env.config_map("note").await.is_null());
    remove("claim.yaml");
    assert!(fixture.upgrade("", 1).await.contains("--allow-data-loss"));
}
