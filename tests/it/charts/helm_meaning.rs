//! A plain chart means what it means to Helm.

use serde_json::json;

use super::chart;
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
    let fixture = ReleaseFixture::with_inspect_api(mode, &[WORKLOAD]).await;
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

in_both_modes!(an_upgrade_draws_job_names_and_pod_labels_again_but_no_selector);

async fn an_upgrade_draws_job_names_and_pod_labels_again_but_no_selector(mode: Mode) {
    let template = "{{ $id := randAlpha 6 }}{apiVersion: batch/v1, kind: Job, metadata: {name: 'run-{{ randAlphaNum 6 | lower }}'}, \
        spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: c}]}}}}\n---\n\
        {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {id: '{{ $id }}'}}, \
        template: {metadata: {labels: {id: '{{ $id }}', roll: '{{ randAlpha 6 }}'}}, spec: {containers: [{name: c, image: c}]}}}}";
    let fixture = ReleaseFixture::with_inspect_api(mode, &[("templates/random.yaml", template)]).await;
    let env = &fixture.env;
    let drawn = async || {
        let record = env.cluster.latest_release(&env.id("web")).await.unwrap().unwrap();
        let job = &record.objects.iter().find(|it| it.target.gvk.kind == "Job").unwrap().target.name;
        let labels = env.object("apps/v1", "Deployment", "web").await["spec"]["template"]["metadata"]["labels"].take();
        json!({"job": job, "id": labels["id"], "roll": labels["roll"]})
    };
    fixture.upgrade("", 0).await;
    let first = drawn().await;

    fixture.upgrade("", 0).await;
    let second = drawn().await;
    assert!(
        second["job"] != first["job"] && second["roll"] != first["roll"] && second["id"] == first["id"],
        "{first} {second}"
    );

    run(env, "rollback web --yes --wait", 0).await;
    assert_eq!(drawn().await, first);
}

#[tokio::test(flavor = "multi_thread")]
async fn names_are_as_free_as_the_api_server_leaves_them() {
    let template = "{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: 'read (all)?', annotations: \
        {found: '{{ len (lookup `v1` `Secret` .Release.Namespace (quote `login`)) }}'}}}";
    let fixture = ReleaseFixture::start(Mode::Standalone, &[("templates/role.yaml", template)]).await;
    fixture.upgrade("", 0).await;
    let role = fixture.env.object("rbac.authorization.k8s.io/v1", "Role", "read (all)?").await;
    assert_eq!(role["metadata"]["annotations"]["found"], "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn template_takes_the_namespace_of_the_context_and_names_a_mistyped_flag() {
    let template = "{apiVersion: v1, kind: ConfigMap, metadata: {name: 'in-{{ .Release.Namespace }}'}}";
    let fixture = ReleaseFixture::start(Mode::Standalone, &[("templates/a.yaml", template)]).await;
    let env = &fixture.env;
    let context = |name: &str| json!({"name": name, "context": {"cluster": "none", "namespace": name}});
    let kubeconfig = json!({"current-context": "staging", "contexts": [context("staging"), context("other")]});
    std::fs::write(env.path("contexts"), kubeconfig.to_string()).unwrap();

    for (flags, code, expected) in [
        ("", 0, "in-staging"),
        ("--kube-context other", 0, "in-other"),
        ("-n given", 0, "in-given"),
        ("--vaules a", 2, "'--vaules'"),
    ] {
        let said = run(env, &format!("template web packages/web --kubeconfig contexts {flags}"), code).await;
        assert!(said.contains(expected), "{flags}: {said}");
    }
}
