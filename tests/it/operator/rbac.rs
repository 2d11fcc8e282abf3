//! Missing RBAC permissions are reported before the first write of a release.

use axum::extract::Request;
use axum::middleware::{Next, from_fn};
use axum::response::IntoResponse as _;

use super::*;

const RBAC: &str = "rbac.authorization.k8s.io";

async fn env_with_rbac() -> OperatorEnv {
    OperatorEnv::on(TestCluster::start(barbless_devcluster::Config { rbac: true, ..Default::default() }).await).await
}

fn rbac_object(kind: &str, name: &str, mut fields: Value) -> Value {
    (fields["apiVersion"], fields["kind"]) = (json!(format!("{RBAC}/v1")), json!(kind));
    fields["metadata"] = json!({"name": name});
    fields
}

fn rule(group: &str, resources: &[&str], verbs: &[&str]) -> Value {
    json!({"apiGroups": [group], "resources": resources, "verbs": verbs})
}

fn binding(name: &str, account: &str, namespace: &str) -> Value {
    let subjects = json!([{"kind": "ServiceAccount", "name": account, "namespace": namespace}]);
    rbac_object(
        "RoleBinding",
        name,
        json!({"roleRef": {"apiGroup": RBAC, "kind": "Role", "name": name}, "subjects": subjects}),
    )
}

/// Gives the ServiceAccount `deployer` these rules, and waits until the API server knows them.
async fn allow(env: &OperatorEnv, rules: &[Value]) {
    let namespace = env.api.namespace();
    for object in [rbac_object("Role", "deployer", json!({"rules": rules})), binding("deployer", "deployer", namespace)]
    {
        env.cluster.apply_object("an-administrator", namespace, &object).await.unwrap();
    }
    let client = env.cluster.as_service_account(namespace, "deployer").client().clone();
    eventually("the rules", async || {
        let review = json!({"spec": {"namespace": namespace}}).to_string().into_bytes();
        let request = axum::http::Request::post("/apis/authorization.k8s.io/v1/selfsubjectrulesreviews");
        let answer: Value =
            client.request(request.header("content-type", "application/json").body(review).unwrap()).await.unwrap();
        let held = answer["status"]["resourceRules"].as_array().unwrap();
        if rules.iter().all(|it| held.contains(it)) { Ok(()) } else { Err(answer.to_string()) }
    })
    .await;
}

/// The ServiceAccount installs a Role with its binding, and a Service as a Helm hook.
fn publish(env: &OperatorEnv) {
    let permissions = json!([{"apiGroups": [RBAC], "kinds": ["Role", "RoleBinding"], "verbs": ["apply"]}]);
    env.configure(&json!({}), &json!([{"packages": ["*"], "permissions": permissions, "serviceAccount": "deployer"}]));
    let role = rbac_object("Role", "reader", json!({"rules": [rule("", &["endpoints"], &["get"])]}));
    let hook = json!({"apiVersion": "v1", "kind": "Service", "spec": {"ports": [{"port": 80}]},
        "metadata": {"name": "early", "annotations": {"helm.sh/hook": "pre-install"}}});
    let objects = format!("{role}\n---\n{}\n---\n{hook}", binding("reader", "reader", env.api.namespace()));
    env.publish(&plain("shop", "1.0.0", "").with("templates/more.yaml", &objects));
    env.publish(&plain("shop", "2.0.0", ""));
}

async fn lacks(env: &OperatorEnv, expected: &str) {
    let namespace = env.api.namespace();
    let expected = format!(
        "RbacMissing: user \"system:serviceaccount:{namespace}:deployer\" lacks RBAC permissions for this release: {}",
        expected.replace("HERE", &format!("in namespace {namespace}")).replace("RBAC", RBAC)
    );
    env.wait_for_application("web", &expected, |it| it["status"]["summary"]["message"] == expected).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_error_lists_all_that_is_missing_and_only_a_certain_refusal_stops_a_release() {
    let env = env_with_rbac().await;
    publish(&env);
    let basic = rule("", &["configmaps", "secrets"], &["*"]);
    allow(&env, std::slice::from_ref(&basic)).await;
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    let all = "get, list, watch, create, patch, delete";
    lacks(&env, &format!("{all} on rolebindings.RBAC, services HERE; {all}, bind, escalate on roles.RBAC HERE")).await;
    assert_eq!(env.list("Secret", "owner=helm").await, [] as [Value; 0]);

    // It holds the rules of the Role, so it needs neither `escalate` nor `bind`. Nothing is deleted yet.
    let verbs = ["get", "list", "watch", "create", "patch"];
    let (endpoints, services) = (rule("", &["endpoints"], &["get"]), rule("", &["services"], &verbs));
    allow(&env, &[basic.clone(), endpoints, services, rule(RBAC, &["roles", "rolebindings"], &verbs)]).await;
    env.ready("web").await;

    // Objects that do not change are not written.
    allow(&env, &[basic, rule("", &["services"], &verbs), rule(RBAC, &["roles", "rolebindings"], &verbs[..3])]).await;
    env.change("web", json!({"settings": {"word": "again"}})).await;
    env.shows("web", "word", json!("again")).await;
    env.ready("web").await;

    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    lacks(&env, "delete on rolebindings.RBAC, roles.RBAC HERE").await;
    assert_eq!(env.config_map("web-config").await["data"]["version"], "1.0.0");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_authorizer_that_lists_no_rules_stops_nothing() {
    let env = env_with_rbac().await;
    publish(&env);
    allow(&env, &[rule("*", &["*"], &["*"])]).await;
    let no_rules = |request: Request, next: Next| async move {
        if !request.uri().path().ends_with("/selfsubjectrulesreviews") {
            return next.run(request).await;
        }
        axum::Json(json!({"status": {"incomplete": true, "resourceRules": [], "nonResourceRules": []}})).into_response()
    };
    let _operator = env.operator_on(env.api.router().layer(from_fn(no_rules)), &[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
}
