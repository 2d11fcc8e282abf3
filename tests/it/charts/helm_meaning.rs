//! A plain chart means what it means to Helm.

use serde_json::json;

use super::standalone::run;
use super::upgrade::{Mode, ReleaseFixture};

#[tokio::test(flavor = "multi_thread")]
async fn any_resource_policy_outlives_an_uninstall_and_only_keep_an_upgrade() {
    let template = "{{ range $name, $policy := .Values.policies }}\n---\n{apiVersion: v1, kind: ConfigMap, \
        metadata: {name: {{ $name }}, annotations: {helm.sh/resource-policy: '{{ $policy }}'}}}{{ end }}";
    let fixture = ReleaseFixture::start(Mode::Standalone, &[("templates/kept.yaml", template)]).await;
    fixture.upgrade("--set policies.a=,policies.b=delete,policies.c=keep,policies.d=delete", 0).await;
    fixture.upgrade("--set policies.a=,policies.b=delete", 0).await;
    run(&fixture.env, "uninstall web --yes", 0).await;

    for (name, stays) in [("a", true), ("b", true), ("c", true), ("d", false), ("web-config", false)] {
        assert_eq!(fixture.env.config_map(name).await.is_object(), stays, "{name}");
    }
}
