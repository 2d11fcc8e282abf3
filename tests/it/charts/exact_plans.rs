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
