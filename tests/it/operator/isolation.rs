//! Applications that go wrong in every way, beside those that do not.

use axum::extract::Request;
use axum::middleware::{Next, from_fn};

use super::*;

/// An API that accepts some requests, chosen by path and query, and never answers them.
pub(super) fn hanging(
    router: axum::Router,
    hangs: impl Fn(&str) -> bool + Clone + Send + Sync + 'static,
) -> axum::Router {
    router.layer(from_fn(move |request: Request, next: Next| {
        let hangs = hangs(&request.uri().to_string());
        async move { if hangs { std::future::pending().await } else { next.run(request).await } }
    }))
}

/// More applications hang than may start at once.
#[tokio::test(flavor = "multi_thread")]
async fn applications_that_hang_or_fail_hold_up_no_other() {
    let env = OperatorEnv::new().await;
    env.publish(&witnessed("shop", "1.0.0", ""));
    env.publish(&plain("torn", "1.0.0", "").with("hooks/torn.wasm", "no component"));
    for number in 0..20 {
        env.install(&format!("a-stuck-{number}"), "shop", json!({})).await;
    }
    for name in ["a-mute", "a-slow"] {
        env.install(name, "shop", json!({})).await;
    }
    env.install("a-torn", "torn", json!({})).await;
    env.install("a-failing", "shop", json!({"failIn": "beforeHelm"})).await;
    let hangs = |uri: &str| ["a-stuck", "a-mute/status", "configmaps/a-slow"].iter().any(|part| uri.contains(part));
    let router = env.api.seen_by_the_program(env.api.router());
    let _operator = env.operator_on(hanging(router, hangs), &[]).await;
    env.stalled("a-torn", "LoadFromFilesystemFailed").await;
    env.stalled("a-failing", "HookFailed").await;

    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    env.change("web", json!({"settings": {"word": "again"}})).await;
    env.shows("web", "word", json!("again")).await;
    env.delete("web").await;
    assert_eq!(env.config_map("a-slow-config").await, Value::Null, "it hangs still");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_application_with_a_service_account_has_the_rights_of_that_account() {
    let env =
        OperatorEnv::on(TestCluster::start(barbless_devcluster::Config { rbac: true, ..Default::default() }).await)
            .await;
    env.publish(&witnessed("shop", "1.0.0", ""));
    env.configure(&json!({}), &json!([{"packages": ["*"], "asRequested": true, "serviceAccount": "deployer"}]));
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    let refused = |web: &Value| web["status"]["summary"]["message"].to_string().contains(":deployer");
    env.wait_for_application("web", "refused", refused).await;

    let (api_version, namespace) = ("rbac.authorization.k8s.io/v1", env.api.namespace());
    for object in [
        json!({
            "apiVersion": api_version, "kind": "Role", "metadata": {"name": "deployer"},
            "rules": [{"apiGroups": [""], "resources": ["configmaps", "secrets"], "verbs": ["*"]}],
        }),
        json!({
            "apiVersion": api_version, "kind": "RoleBinding", "metadata": {"name": "deployer"},
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "deployer"},
            "subjects": [{"kind": "ServiceAccount", "name": "deployer", "namespace": namespace}],
        }),
    ] {
        env.cluster.apply_object("an-administrator", namespace, &object).await.unwrap();
    }
    env.ready("web").await;
    env.delete("web").await;
}
