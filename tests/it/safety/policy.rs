//! The policy for the content of writes, through the operator. See `docs/operating/policy.md`.

use barbless_operator::config::Config;
use barbless_operator::controller::Operator;
use barbless_package::grant::policy::USABLE_BY;
use barbless_package::package::PackageSource;
use serde_json::{Value, json};
use tokio_util::task::AbortOnDropHandle;

use crate::support::{OperatorEnv, eventually, plain};

/// A Deployment without Pods.
pub(super) fn workload(name: &str, mut pod: Value) -> Value {
    pod["containers"] = json!([{"name": "c", "image": "example.com/c"}]);
    let labels = json!({"app": name});
    let spec = json!({"replicas": 0, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec})
}

pub(super) fn shop(version: &str, object: &Value) -> PackageSource {
    plain("shop", version, "").with("templates/object.yaml", &object.to_string())
}

pub(super) fn configure(env: &OperatorEnv, configuration: Value) {
    env.set_configuration(configuration);
}

pub(super) async fn warns(env: &OperatorEnv, reason: &str, text: &str) {
    eventually(reason, async || {
        let events = env.list("Event", "").await;
        let is_it = |it: &Value| it["reason"] == reason && it["message"].as_str().unwrap().contains(text);
        events.iter().any(is_it).then_some(()).ok_or_else(|| format!("{events:?}"))
    })
    .await;
}

#[tokio::test]
async fn a_pod_beyond_baseline_needs_a_grant() {
    let env = OperatorEnv::new().await;
    env.publish(&shop("1.0.0", &workload("agent", json!({"hostPID": true}))));
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.fails_with("web", "PodSecurityNotGranted").await;
    assert_eq!(env.config_map("web-config").await, Value::Null);
    configure(&env, json!({"grants": [{"packages": ["shop"], "podSecurity": "privileged"}]}));
    env.ready("web").await;
}

#[tokio::test]
async fn a_foreign_secret_needs_consent_and_an_own_one_does_not() {
    let env = OperatorEnv::new().await;
    let volumes = ["own", "theirs"].map(|name| json!({"name": name, "secret": {"secretName": name}}));
    let source = shop("1.0.0", &workload("web", json!({"volumes": volumes})));
    env.publish(&source.with("templates/own.yaml", "{apiVersion: v1, kind: Secret, metadata: {name: own}}"));
    env.send("POST", "api/v1", "secrets", &json!({"metadata": {"name": "theirs"}})).await.unwrap();
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.fails_with("web", "NotGranted").await;
    let consent = json!({"metadata": {"annotations": {USABLE_BY: "web"}}});
    env.send("PATCH", "api/v1", "secrets/theirs", &consent).await.unwrap();
    env.ready("web").await;
}

#[tokio::test]
async fn a_shared_object_does_not_overwrite_a_foreign_one() {
    let env = OperatorEnv::new().await;
    let metadata = json!({"name": "theirs", "annotations": {"werf.io/ownership": "anyone"}});
    env.publish(&shop(
        "1.0.0",
        &json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"b": "2"}}),
    ));
    let theirs = json!({"metadata": {"name": "theirs"}, "data": {"a": "1"}});
    env.send("POST", "api/v1", "configmaps", &theirs).await.unwrap();
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.fails_with("web", "NotGranted").await;
    assert_eq!(env.config_map("theirs").await["data"], theirs["data"]);
    let permission = json!({"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["apply"], "names": ["theirs"]});
    configure(&env, json!({"grants": [{"packages": ["shop"], "permissions": [permission]}]}));
    env.ready("web").await;
    assert_eq!(env.config_map("theirs").await["data"], json!({"a": "1", "b": "2"}));
}

#[tokio::test]
async fn an_installed_release_keeps_running_and_its_next_change_needs_the_grant() {
    let env = OperatorEnv::new().await;
    configure(&env, json!({"enforcement": "audit"}));
    for version in ["1.0.0", "2.0.0"] {
        env.publish(&shop(version, &workload("agent", json!({"hostPID": true}))));
    }
    let operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    operator.stop().await;
    env.send("DELETE", "apis/apps/v1", "deployments/agent", &json!({})).await.unwrap();

    let allowed = json!([{"namespaces": ["*"], "packages": []}]);
    configure(&env, json!({"allowedPackages": allowed}));
    let _operator = env.operator(&[]).await;
    eventually("the repair", async || {
        env.object("apps/v1", "Deployment", "agent").await.is_object().then_some(()).ok_or_else(String::new)
    })
    .await;
    env.ready("web").await;
    if !env.api.has_faults() {
        warns(&env, "PolicyNotEnforced", "podSecurity: privileged").await;
    }
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    env.fails_with("web", "PodSecurityNotGranted").await;
    let grants = json!([{"packages": ["shop"], "podSecurity": "privileged"}]);
    configure(&env, json!({"allowedPackages": allowed, "grants": grants}));
    env.shows("web", "version", json!("2.0.0")).await;
    env.install("second", "shop", json!({})).await;
    env.stalled("second", "PackageNotAllowed").await;
    env.delete("second").await;
}

#[tokio::test]
async fn a_cluster_wide_operator_refuses_applications_in_its_own_namespace() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let config = Config { watch_namespace: None, ..super::mistakes::config(&env, &[]).unwrap() };
    let operator = Box::pin(Operator::start(env.api.client(), crate::support::sandbox(), config)).await.unwrap();
    let _running = AbortOnDropHandle::new(tokio::spawn(operator.run(std::future::pending())));
    env.install("web", "shop", json!({})).await;
    env.fails_with("web", "NamespaceOfOperator").await;
    env.delete("web").await;
}

#[tokio::test]
async fn a_new_service_account_gets_no_roles_from_a_leftover_binding() {
    let env = OperatorEnv::new().await;
    env.publish(&shop("1.0.0", &json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "gone"}})));
    let rbac = "apis/rbac.authorization.k8s.io/v1";
    let binding = json!({
        "metadata": {"name": "leftover"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "admin"},
        "subjects": [{"kind": "ServiceAccount", "name": "gone"}],
    });
    env.send("POST", rbac, "rolebindings", &binding).await.unwrap();
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.fails_with("web", "NotGranted").await;
    assert_eq!(env.object("v1", "ServiceAccount", "gone").await, Value::Null);
    env.send("DELETE", rbac, "rolebindings/leftover", &json!({})).await.unwrap();
    env.ready("web").await;
}

#[tokio::test]
async fn a_denied_test_hook_is_not_stored_and_the_installation_goes_on() {
    let env = OperatorEnv::new().await;
    let test = |name: &str| json!({"name": name, "annotations": {"helm.sh/hook": "test"}});
    let pod = |name: &str, mut spec: Value| {
        spec["containers"] = json!([{"name": "c", "image": "example.com/c"}]);
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": test(name), "spec": spec})
    };
    let token = json!({"kubernetes.io/service-account.name": "admin", "helm.sh/hook": "test"});
    let hooks = [
        pod("harmless", json!({})),
        pod("privileged", json!({"hostPID": true})),
        json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": test("all")}),
        json!({"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token",
            "metadata": {"name": "token", "annotations": token}}),
        pod("dependent", json!({"volumes": [{"name": "v", "secret": {"secretName": "token"}}]})),
    ];
    let hooks = hooks.map(|it| it.to_string()).join("\n---\n");
    env.publish(&plain("shop", "1.0.0", "").with("templates/tests.yaml", &hooks));
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    let history = env.cluster.release_history(&env.id("web")).await.unwrap();
    let stored = Vec::from_iter(history.last().unwrap().hooks.iter().map(|it| it.hook.target.name.as_str()));
    assert_eq!(stored, ["harmless"]);
    if !env.api.has_faults() {
        warns(&env, "TestHookOmitted", "podSecurity: privileged").await;
    }
}

#[tokio::test]
async fn test_hooks_beyond_the_limit_are_not_stored() {
    let env = OperatorEnv::new().await;
    let hooks = "{{ range until 203 }}\n---\n\
                 {apiVersion: v1, kind: ConfigMap, metadata: {name: 'test-{{ . }}', annotations: {helm.sh/hook: test}}}\n\
                 {{ end }}";
    env.publish(&plain("shop", "1.0.0", "").with("templates/tests.yaml", hooks));
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    let history = env.cluster.release_history(&env.id("web")).await.unwrap();
    assert_eq!(history.last().unwrap().hooks.len(), 200);
    if !env.api.has_faults() {
        warns(&env, "TestHookOmitted", "3 test hooks are not stored").await;
    }
}
