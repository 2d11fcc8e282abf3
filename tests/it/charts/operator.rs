//! Charts under the operator.

use barbless_package::identity::ObjectRef;
use serde_json::{Value, json};

use super::{PERMISSIONS, PRIVILEGED, chart, pack};
use crate::safety::permission_approval::approve;
use crate::support::{OperatorEnv, barbless, text};

#[tokio::test(flavor = "multi_thread")]
async fn folders_archives_and_bundles_have_helms_values_and_files() {
    let env = OperatorEnv::new().await;
    let packages = env.path("packages");
    let files = [
        ("values.yaml", "limits: {cpu: 1, memory: 2}\nunset: null\nport: 1\nport: 80\nlist: [a]"),
        ("charts/sub/Chart.yaml", "apiVersion: v2\nname: sub\nversion: 1.0.0"),
        ("charts/sub/values.yaml", "{kept: 1, dropped: 1}"),
        ("files/.env", ""),
        ("tests/smoke.sh", ""),
        (".git/config", ""),
    ];
    chart(&packages, "folder", &files);
    pack(&chart(&env.path("src"), "archive-2", &files), &packages.join("archive-2-1.0.0.tgz"));
    let (source, layout) = (chart(&env.path("src"), "bundle", &files), packages.join("bundle"));
    let built = barbless(&["package", "build", source.to_str().unwrap(), "--output", layout.to_str().unwrap()]);
    assert!(built.status.success(), "{}", text(&built.stderr));
    let _operator = env.operator(&[]).await;
    for name in ["folder", "archive-2", "bundle"] {
        env.install(name, name, json!({"limits": {"cpu": null}, "list": ["b"], "sub": {"dropped": null}})).await;
        let values = json!({"limits": {"memory": 2}, "list": ["b"], "port": 80, "sub": {"global": {}, "kept": 1}});
        env.shows(name, "values", values.to_string().into()).await;
        env.shows(name, "files", "files/.env tests/smoke.sh ".into()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn another_namespace_needs_an_explicit_grant_and_a_namesakes_objects_are_left_alone() {
    let env = OperatorEnv::new().await;
    chart(&env.path("packages"), "web", &[("templates/rbac.yaml", PRIVILEGED)]);
    let _operator = env.operator(&[]).await;
    env.install("web", "web", json!({})).await;
    let lists_all =
        |it: &Value| it["status"]["summary"]["tip"].as_str().is_some_and(|it| it.contains(PERMISSIONS.trim()));
    env.wait_for_application("web", "denied", lists_all).await;
    assert_eq!(env.config_map("web-config").await, Value::Null);

    let name = format!("{}-reader", env.api.namespace());
    let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": {
        "name": name, "namespace": "kube-system", "labels": {"packages.deckhouse.io/instance": "web"},
    }});
    let roles = "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/roles";
    env.request("POST", roles, &role).await.unwrap();
    let permissions: Value = serde_saphyr::from_str(PERMISSIONS).unwrap();
    env.configure(&json!({}), &json!([{"packages": ["web"], "permissions": permissions}]));
    env.wait_for_application("web", "refused", |it| it["status"].to_string().contains("no annotation")).await;

    env.request("DELETE", &format!("{roles}/{name}"), &json!({})).await.unwrap();
    env.ready("web").await;
    let target = ObjectRef::of(&role).unwrap();
    assert!(env.cluster.get(&target).await.unwrap().is_some());
    env.delete("web").await;
    assert_eq!(env.cluster.get(&target).await.unwrap(), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bare_chart_requests_what_its_render_needs_and_reads_nothing_before_that() {
    let env = OperatorEnv::new().await;
    env.configure(&json!({}), &json!([{"packages": ["*"], "asApproved": true}]));
    let reads = r#"{{ if (lookup "v1" "Secret" .Release.Namespace "login").data }}{{ fail "it was read" }}{{ end }}"#;
    let role =
        "{{ if .Values.role }}{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: r}}{{ end }}";
    chart(&env.path("packages"), "web", &[("templates/reads.yaml", reads), ("templates/role.yaml", role)]);
    let login = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login"}, "stringData": {"a": "b"}});
    env.send("POST", "api/v1", "secrets", &login).await.unwrap();
    let operator = env.operator(&[]).await;
    let awaits = async |kinds: Value| {
        let requested = |it: &Value| {
            let lines = it["status"]["pendingApproval"]["permissions"].as_array().into_iter().flatten();
            lines.map(|line| line["kinds"][0].clone()).collect::<Value>()
        };
        env.wait_for_application("web", "awaiting approval", |it| requested(it) == kinds).await
    };
    env.install("web", "web", json!({})).await;
    let web = awaits(json!(["Secret"])).await;
    let read = |it: &barbless_devcluster::Request| it.path.ends_with("/secrets/login");
    assert!(!env.api.journal().iter().any(read));
    env.send("DELETE", "api/v1", "secrets/login", &json!({})).await.unwrap();
    approve(&env, &web).await;
    env.ready("web").await;

    // New settings can need more, and taking them back withdraws the request.
    env.change("web", json!({"settings": {"role": true}})).await;
    awaits(json!(["Secret", "Role"])).await;
    env.change("web", json!({"settings": {"role": false}})).await;
    assert_eq!(env.ready("web").await["status"]["pendingApproval"], Value::Null);
    env.change("web", json!({"settings": {"role": true}})).await;
    awaits(json!(["Secret", "Role"])).await;
    operator.stop().await;
    let _operator = env.operator(&[]).await;
    let web = awaits(json!(["Secret", "Role"])).await;
    let role = async || env.object("rbac.authorization.k8s.io/v1", "Role", "r").await;
    assert_eq!(role().await, Value::Null);
    approve(&env, &web).await;
    env.ready("web").await;
    assert_eq!(role().await["metadata"]["name"], "r");
}
