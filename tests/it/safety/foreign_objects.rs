//! An object that somebody else created is neither adopted nor deleted, although a release record lists its name.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn};
use axum::response::IntoResponse as _;
use serde_json::{Value, json};

use crate::support::{OperatorEnv, TestOperator, plain};

const OPTIONAL: &str =
    r#"{{ if eq .Values.word "hello" }}{apiVersion: v1, kind: ConfigMap, metadata: {name: optional}}{{ end }}"#;

fn theirs(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"theirs": "1"}})
}

/// An operator whose requests with this method for `web-config` are forbidden while the flag is set.
async fn forbidding(env: &OperatorEnv, method: &'static str) -> (TestOperator, Arc<AtomicBool>) {
    let forbidden = Arc::new(AtomicBool::new(true));
    let flag = Arc::clone(&forbidden);
    let forbid = move |request: Request, next: Next| {
        let matches = request.method() == method && request.uri().path().ends_with("/configmaps/web-config");
        let is_forbidden = matches && flag.load(SeqCst);
        async move { if is_forbidden { StatusCode::FORBIDDEN.into_response() } else { next.run(request).await } }
    };
    let router = env.api.seen_by_the_program(env.api.router().layer(from_fn(forbid)));
    (env.operator_on(router, &[]).await, forbidden)
}

async fn assert_untouched(env: &OperatorEnv, name: &str) {
    let live = env.config_map(name).await;
    assert_eq!((&live["data"], &live["metadata"]["labels"]), (&theirs(name)["data"], &Value::Null), "{live}");
}

#[tokio::test]
async fn one_that_is_created_between_the_ownership_check_and_the_apply() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let (cluster, namespace) = (env.cluster.clone(), env.api.namespace().to_owned());
    let overtake = move |request: Request, next: Next| {
        let (cluster, namespace) = (cluster.clone(), namespace.clone());
        async move {
            if request.method() == "PATCH" && request.uri().path().ends_with("/configmaps/web-config") {
                cluster.apply_object("kubectl", &namespace, &theirs("web-config")).await.unwrap();
            }
            next.run(request).await
        }
    };
    let router = env.api.seen_by_the_program(env.api.router().layer(from_fn(overtake)));
    let _operator = env.operator_on(router, &[]).await;
    env.install("web", "shop", json!({})).await;
    env.fails_with("web", "ObjectNotOwned").await;
    env.delete("web").await;
    assert_untouched(&env, "web-config").await;
}

#[tokio::test]
async fn one_that_a_failed_revision_never_applied() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let (_operator, forbidden) = forbidding(&env, "PATCH").await;
    env.install("web", "shop", json!({})).await;
    env.fails_with("web", "Forbidden").await;
    env.send("POST", "api/v1", "configmaps", &theirs("web-config")).await.unwrap();
    forbidden.store(false, SeqCst);
    env.fails_with("web", "ObjectNotOwned").await;
    env.delete("web").await;
    assert_untouched(&env, "web-config").await;
}

#[tokio::test]
async fn one_that_an_old_revision_had_when_an_uninstall_is_retried() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", "").with("templates/optional.yaml", OPTIONAL));
    let (_operator, forbidden) = forbidding(&env, "DELETE").await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    env.change("web", json!({"settings": {"word": "without"}})).await;
    env.ready("web").await;
    env.send("POST", "api/v1", "configmaps", &theirs("optional")).await.unwrap();

    env.cluster.delete_application(&env.id("web")).await.unwrap();
    env.fails_with("web", "Forbidden").await;
    forbidden.store(false, SeqCst);
    env.wait_for_application("web", "gone", Value::is_null).await;
    assert_eq!(env.config_map("web-config").await, Value::Null);
    assert_untouched(&env, "optional").await;
}

#[tokio::test]
async fn a_kept_one_that_lost_its_label_holds_its_namespace_when_an_uninstall_is_retried() {
    let env = OperatorEnv::new().await;
    let extra = format!("{}-extra", env.api.namespace());
    let permissions = json!([
        {"apiGroups": [""], "kinds": ["Namespace"], "verbs": ["apply"], "cluster": true},
        {"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["apply"], "namespaces": [extra]},
    ]);
    env.configure(&json!({}), &json!([{"packages": ["*"], "permissions": permissions}]));
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": extra}});
    let metadata = json!({"name": "kept", "namespace": extra, "annotations": {"helm.sh/resource-policy": "keep"}});
    let kept = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
    env.publish(&plain("shop", "1.0.0", "").with("templates/extra.yaml", &format!("{namespace}\n---\n{kept}")));
    let (_operator, forbidden) = forbidding(&env, "DELETE").await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    let path = format!("/api/v1/namespaces/{extra}/configmaps/kept");
    env.request("PATCH", &path, &json!({"metadata": {"labels": null}})).await.unwrap();

    env.cluster.delete_application(&env.id("web")).await.unwrap();
    env.fails_with("web", "Forbidden").await;
    forbidden.store(false, SeqCst);
    env.wait_for_application("web", "gone", Value::is_null).await;
    assert_eq!(env.api.writes().iter().find(|it| it.verb == "delete" && it.resource == "namespaces"), None);
}
