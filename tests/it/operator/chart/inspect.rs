//! The inspect API of an operator that has no permissions for workloads, as in the guide for tenants.

use std::sync::{Arc, Mutex};

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn};
use barbless_operator::server::ClientCertificates;
use serde_json::{Value, json};
use tower::ServiceExt as _;

use super::{chart, start};
use crate::support::chart::deployment;
use crate::support::{OperatorEnv, PATIENCE, TestCluster, TestOperator, TestRelease, eventually, plain, witnessed};

const RBAC: &str = "apis/rbac.authorization.k8s.io/v1";

/// The requests that the operator has sent without impersonation, with the status of each response.
type OwnRequests = Arc<Mutex<Vec<(String, StatusCode)>>>;

/// A client with the operator's ServiceAccount, unless a request impersonates another one.
fn operator_client(env: &OperatorEnv, own: OwnRequests) -> kube::Client {
    let user = format!("system:serviceaccount:{}:barbless", env.api.namespace());
    let layer = from_fn(move |mut request: Request, next: Next| {
        let is_own = !request.headers().contains_key("impersonate-user");
        if is_own {
            request.headers_mut().insert("impersonate-user", user.parse().unwrap());
        }
        let line = format!("{} {}", request.method(), request.uri());
        let own = Arc::clone(&own);
        async move {
            let response = next.run(request).await;
            own.lock().unwrap().extend(is_own.then_some((line, response.status())));
            response
        }
    });
    barbless_engine::setup::client_by(env.api.router().layer(layer), env.api.namespace())
}

fn binding(name: &str, role: &str, account: &str, namespace: &str) -> Value {
    json!({
        "metadata": {"name": name},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role},
        "subjects": [{"kind": "ServiceAccount", "name": account, "namespace": namespace}],
    })
}

/// The token of a caller who may use every view.
async fn caller_token(env: &OperatorEnv) -> String {
    let namespace = env.api.namespace();
    let name = format!("{namespace}-inspector");
    let rules = json!([
        {"apiGroups": ["deckhouse.io"], "resources": ["applications/inspect"], "verbs": ["get", "reveal"]},
        {"apiGroups": ["deckhouse.io"], "resources": ["applicationapprovals"], "verbs": ["create"]},
        {"apiGroups": [""], "resources": ["secrets"], "verbs": ["list"]},
    ]);
    let role = json!({"metadata": {"name": name}, "rules": rules});
    env.request("POST", &format!("/{RBAC}/clusterroles"), &role).await.unwrap();
    let binding = binding(&name, &name, "inspector", namespace);
    env.request("POST", &format!("/{RBAC}/clusterrolebindings"), &binding).await.unwrap();
    env.send("POST", "api/v1", "serviceaccounts", &json!({"metadata": {"name": "inspector"}})).await.unwrap();
    let token = env.send("POST", "api/v1", "serviceaccounts/inspector/token", &json!({"spec": {}})).await.unwrap();
    token["status"]["token"].as_str().unwrap().to_owned()
}

/// The body of a successful response. A real API server takes a moment to enforce a new role.
async fn get(operator: &TestOperator, token: &str, path: &str) -> String {
    eventually(path, async || {
        let request = Request::get(path)
            .header("authorization", format!("Bearer {token}"))
            .extension(ClientCertificates::default())
            .body(Body::empty())
            .unwrap();
        let response =
            barbless_operator::inspect_api::router(Arc::clone(&operator.shared)).oneshot(request).await.unwrap();
        let status = response.status();
        let body = String::from_utf8(to_bytes(response.into_body(), usize::MAX).await.unwrap().to_vec()).unwrap();
        if status == StatusCode::OK { Ok(body) } else { Err(body) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_view_reads_as_the_service_account_of_the_grant() {
    let api = TestCluster::start(barbless_devcluster::Config { rbac: true, ..Default::default() }).await;
    let env = OperatorEnv::on(api).await;
    let namespace = env.api.namespace();
    env.publish(&witnessed("shop", "1.0.0", "").with("templates/web.yaml", &deployment("web").0.to_string()));
    env.publish(&plain("needy", "1.0.0", "permissions: [{apiGroups: [''], kinds: [Secret], verbs: [watch]}]"));
    let values = json!({
        "watchNamespace": namespace,
        "webhook": {"enabled": false},
        "rbac": {"workloads": {"enabled": false}},
        "config": {"grants": [
            {"packages": ["shop"], "asRequested": true, "serviceAccount": "deployer"},
            {"packages": ["needy"], "asApproved": true, "serviceAccount": "deployer"},
        ]},
        "extraArgs": [format!("--packages={}", env.path("packages").display()), "--lease-duration=10m", "--retry-first=1s"],
    });
    let release = TestRelease::on(env.api.clone(), "installer").with(|options| options.deadline = PATIENCE);
    release.install(&chart(values)).await.unwrap();
    let workloads = binding("deployer", &format!("barbless.{namespace}:workloads"), "deployer", namespace);
    env.send("POST", RBAC, "rolebindings", &workloads).await.unwrap();
    let token = caller_token(&env).await;
    let own = OwnRequests::default();
    let operator = start(&env, operator_client(&env, Arc::clone(&own))).await;
    env.install("a", "shop", json!({"word": "first"})).await;
    env.ready("a").await;
    env.change("a", json!({"settings": {"word": "second"}})).await;
    env.shows("a", "word", json!("second")).await;
    env.ready("a").await;
    env.install("b", "needy", json!({})).await;
    env.wait_for_application("b", "waiting for approval", |it| it["status"]["pendingApproval"].is_object()).await;
    own.lock().unwrap().clear();

    let root = format!("/api/v1/namespaces/{namespace}/applications/a");
    for (view, expected) in [
        ("history", r#""status":"superseded""#),
        ("history?revision=2", "ConfigMap/a-config"),
        ("history?revision=1&planRollback=true", "ConfigMap/a-config"),
        ("tree", r#""kind":"Pod""#),
        ("tree", r#""notes":[]"#),
        ("why", r#""notes":[]"#),
    ] {
        let body = get(&operator, &token, &format!("{root}/{view}")).await;
        assert!(body.contains(expected), "{view}: {body}");
    }
    let runs: Value = serde_json::from_str(&get(&operator, &token, &format!("{root}/runs?tail=1")).await).unwrap();
    for path in barbless_inspect::query::paths().iter().filter(|it| it.contains("{namespace}")) {
        let name = if path.ends_with("/approval") { "b" } else { "a" };
        let mut path = path.replace("{namespace}", namespace).replace("{name}", name);
        if path.ends_with("/recording") {
            path += &format!("?run={}", runs["items"][0]["run"]);
        }
        let body = get(&operator, &token, &path).await;
        assert!(!body.contains("is forbidden"), "{path}: {body}");
    }

    // The operator may read the Secrets of its own namespace, which is that of this test. So no 403 would show such a read.
    let own = own.lock().unwrap().clone();
    let unwanted =
        Vec::from_iter(own.iter().filter(|(line, status)| *status == StatusCode::FORBIDDEN || line.contains("helm")));
    assert!(unwanted.is_empty(), "{unwanted:?}");
}
