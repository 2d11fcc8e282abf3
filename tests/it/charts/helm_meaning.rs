//! A plain chart means what it means to Helm.

use serde_json::json;

use super::standalone::chart;
use super::standalone::run;
use super::upgrade::{Mode, ReleaseFixture};
use super::upgrade::{WORKLOAD, in_both_modes};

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

in_both_modes!(restarting_containers_are_waited_for_until_the_timeout);

async fn restarting_containers_are_waited_for_until_the_timeout(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[WORKLOAD]).await;
    let said = fixture.upgrade("--set run=crash --wait --timeout 20s", 4).await;
    assert!(!said.contains("its Pods failed"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_can_refer_to_a_neighbour_but_not_write_its_objects() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: login}}";
    let workload = WORKLOAD.1.replace("name: c,", "name: c, envFrom: [{secretRef: {name: login}}],");
    let copy = ["{{ if .Values.writes }}", secret, "{{ end }}"].concat();
    let fixture =
        ReleaseFixture::start(Mode::Standalone, &[(WORKLOAD.0, &workload), ("templates/copy.yaml", &copy)]).await;
    let env = &fixture.env;
    chart(&env.path("packages"), "db", &[("templates/login.yaml", secret)]);
    run(env, "install db packages/db --yes --no-operator", 0).await;

    let plan = fixture.upgrade("", 0).await;
    assert!(plan.contains("login, which belongs to the release 'db'"), "{plan}");
    fixture.upgrade("--set word=second", 0).await;
    run(env, "rollback web --yes", 0).await;
    assert!(fixture.upgrade("--set writes=1", 1).await.contains("ObjectNotOwned"));
}
