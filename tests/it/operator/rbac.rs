//! Missing RBAC permissions are reported before the first write of a release.

use axum::extract::Request;
use axum::middleware::{Next, from_fn};
use axum::response::IntoResponse as _;

use super::*;

const RBAC: &str = "rbac.authorization.k8s.io";

async fn stage_with_rbac() -> Stage {
    Stage::on(Target::start(barbless_devcluster::Config { rbac: true, ..Default::default() }).await).await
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
async fn allow(stage: &Stage, rules: &[Value]) {
    let namespace = stage.api.namespace();
    for object in [rbac_object("Role", "deployer", json!({"rules": rules})), binding("deployer", "deployer", namespace)]
    {
        stage.cluster.apply_object("an-administrator", namespace, &object).await.unwrap();
    }
    let client = stage.cluster.as_service_account(namespace, "deployer").client().clone();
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
fn publish(stage: &Stage) {
    let permissions = json!([{"apiGroups": [RBAC], "kinds": ["Role", "RoleBinding"], "verbs": ["apply"]}]);
    stage
        .configure(&json!({}), &json!([{"packages": ["*"], "permissions": permissions, "serviceAccount": "deployer"}]));
    let role = rbac_object("Role", "reader", json!({"rules": [rule("", &["endpoints"], &["get"])]}));
    let hook = json!({"apiVersion": "v1", "kind": "Service", "spec": {"ports": [{"port": 80}]},
        "metadata": {"name": "early", "annotations": {"helm.sh/hook": "pre-install"}}});
    let objects = format!("{role}\n---\n{}\n---\n{hook}", binding("reader", "reader", stage.api.namespace()));
    stage.publish(&plain("shop", "1.0.0", "").with("templates/more.yaml", &objects));
    stage.publish(&plain("shop", "2.0.0", ""));
}

async fn lacks(stage: &Stage, expected: &str) {
    let namespace = stage.api.namespace();
    let expected = format!(
        "RbacMissing: user \"system:serviceaccount:{namespace}:deployer\" lacks RBAC permissions for this release: {}",
        expected.replace("HERE", &format!("in namespace {namespace}")).replace("RBAC", RBAC)
    );
    stage.until("web", &expected, |it| it["status"]["summary"]["message"] == expected).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_error_lists_all_that_is_missing_and_only_a_certain_refusal_stops_a_release() {
    let stage = stage_with_rbac().await;
    publish(&stage);
    let basic = rule("", &["configmaps", "secrets"], &["*"]);
    allow(&stage, std::slice::from_ref(&basic)).await;
    let _operator = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    let all = "get, list, watch, create, patch, delete";
    lacks(&stage, &format!("{all} on rolebindings.RBAC, services HERE; {all}, bind, escalate on roles.RBAC HERE"))
        .await;
    assert_eq!(stage.list("Secret", "owner=helm").await, [] as [Value; 0]);

    // It holds the rules of the Role, so it needs neither `escalate` nor `bind`. Nothing is deleted yet.
    let verbs = ["get", "list", "watch", "create", "patch"];
    let (endpoints, services) = (rule("", &["endpoints"], &["get"]), rule("", &["services"], &verbs));
    allow(&stage, &[basic.clone(), endpoints, services, rule(RBAC, &["roles", "rolebindings"], &verbs)]).await;
    stage.ready("web").await;

    // Objects that do not change are not written.
    allow(&stage, &[basic, rule("", &["services"], &verbs), rule(RBAC, &["roles", "rolebindings"], &verbs[..3])]).await;
    stage.change("web", json!({"settings": {"word": "again"}})).await;
    stage.shows("web", "word", json!("again")).await;
    stage.ready("web").await;

    stage.change("web", json!({"packageVersion": "2.0.0"})).await;
    lacks(&stage, "delete on rolebindings.RBAC, roles.RBAC HERE").await;
    assert_eq!(stage.config_map("web-config").await["data"]["version"], "1.0.0");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_authorizer_that_lists_no_rules_stops_nothing() {
    let stage = stage_with_rbac().await;
    publish(&stage);
    allow(&stage, &[rule("*", &["*"], &["*"])]).await;
    let no_rules = |request: Request, next: Next| async move {
        if !request.uri().path().ends_with("/selfsubjectrulesreviews") {
            return next.run(request).await;
        }
        axum::Json(json!({"status": {"incomplete": true, "resourceRules": [], "nonResourceRules": []}})).into_response()
    };
    let _operator = stage.operator_on(stage.api.router().layer(from_fn(no_rules)), &[]).await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
}
