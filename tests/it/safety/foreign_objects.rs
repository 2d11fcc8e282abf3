//! An object that somebody else created is neither adopted nor deleted, although a release record lists its name.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn};
use axum::response::IntoResponse as _;
use serde_json::{Value, json};

use crate::operator::{Operating, Stage, plain};

const OPTIONAL: &str =
    r#"{{ if eq .Values.word "hello" }}{apiVersion: v1, kind: ConfigMap, metadata: {name: optional}}{{ end }}"#;

fn theirs(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"theirs": "1"}})
}

/// An operator whose requests with this method for `web-config` are forbidden while the flag is set.
async fn forbidding(stage: &Stage, method: &'static str) -> (Operating, Arc<AtomicBool>) {
    let forbidden = Arc::new(AtomicBool::new(true));
    let flag = Arc::clone(&forbidden);
    let forbid = move |request: Request, next: Next| {
        let matches = request.method() == method && request.uri().path().ends_with("/configmaps/web-config");
        let is_forbidden = matches && flag.load(SeqCst);
        async move { if is_forbidden { StatusCode::FORBIDDEN.into_response() } else { next.run(request).await } }
    };
    let router = stage.api.seen_by_the_program(stage.api.router().layer(from_fn(forbid)));
    (stage.operator_on(router, &[]).await, forbidden)
}

async fn assert_untouched(stage: &Stage, name: &str) {
    let live = stage.config_map(name).await;
    assert_eq!((&live["data"], &live["metadata"]["labels"]), (&theirs(name)["data"], &Value::Null), "{live}");
}

#[tokio::test]
async fn one_that_is_created_between_the_ownership_check_and_the_apply() {
    let stage = Stage::new().await;
    stage.publish(&plain("shop", "1.0.0", ""));
    let (cluster, namespace) = (stage.cluster.clone(), stage.api.namespace().to_owned());
    let overtake = move |request: Request, next: Next| {
        let (cluster, namespace) = (cluster.clone(), namespace.clone());
        async move {
            if request.method() == "PATCH" && request.uri().path().ends_with("/configmaps/web-config") {
                cluster.apply_object("kubectl", &namespace, &theirs("web-config")).await.unwrap();
            }
            next.run(request).await
        }
    };
    let router = stage.api.seen_by_the_program(stage.api.router().layer(from_fn(overtake)));
    let _operator = stage.operator_on(router, &[]).await;
    stage.install("web", "shop", json!({})).await;
    stage.fails_with("web", "ObjectNotOwned").await;
    stage.delete("web").await;
    assert_untouched(&stage, "web-config").await;
}

#[tokio::test]
async fn one_that_a_failed_revision_never_applied() {
    let stage = Stage::new().await;
    stage.publish(&plain("shop", "1.0.0", ""));
    let (_operator, forbidden) = forbidding(&stage, "PATCH").await;
    stage.install("web", "shop", json!({})).await;
    stage.fails_with("web", "Forbidden").await;
    stage.send("POST", "api/v1", "configmaps", &theirs("web-config")).await.unwrap();
    forbidden.store(false, SeqCst);
    stage.fails_with("web", "ObjectNotOwned").await;
    stage.delete("web").await;
    assert_untouched(&stage, "web-config").await;
}

#[tokio::test]
async fn one_that_an_old_revision_had_when_an_uninstall_is_retried() {
    let stage = Stage::new().await;
    stage.publish(&plain("shop", "1.0.0", "").with("templates/optional.yaml", OPTIONAL));
    let (_operator, forbidden) = forbidding(&stage, "DELETE").await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    stage.change("web", json!({"settings": {"word": "without"}})).await;
    stage.ready("web").await;
    stage.send("POST", "api/v1", "configmaps", &theirs("optional")).await.unwrap();

    stage.cluster.delete_application(&stage.id("web")).await.unwrap();
    stage.fails_with("web", "Forbidden").await;
    forbidden.store(false, SeqCst);
    stage.until("web", "gone", Value::is_null).await;
    assert_eq!(stage.config_map("web-config").await, Value::Null);
    assert_untouched(&stage, "optional").await;
}

#[tokio::test]
async fn a_kept_one_that_lost_its_label_holds_its_namespace_when_an_uninstall_is_retried() {
    let stage = Stage::new().await;
    let extra = format!("{}-extra", stage.api.namespace());
    let permissions = json!([
        {"apiGroups": [""], "kinds": ["Namespace"], "verbs": ["apply"], "cluster": true},
        {"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["apply"], "namespaces": [extra]},
    ]);
    stage.configure(&json!({}), &json!([{"packages": ["*"], "permissions": permissions}]));
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": extra}});
    let metadata = json!({"name": "kept", "namespace": extra, "annotations": {"helm.sh/resource-policy": "keep"}});
    let kept = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
    stage.publish(&plain("shop", "1.0.0", "").with("templates/extra.yaml", &format!("{namespace}\n---\n{kept}")));
    let (_operator, forbidden) = forbidding(&stage, "DELETE").await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    let path = format!("/api/v1/namespaces/{extra}/configmaps/kept");
    stage.request("PATCH", &path, &json!({"metadata": {"labels": null}})).await.unwrap();

    stage.cluster.delete_application(&stage.id("web")).await.unwrap();
    stage.fails_with("web", "Forbidden").await;
    forbidden.store(false, SeqCst);
    stage.until("web", "gone", Value::is_null).await;
    assert_eq!(stage.api.writes().iter().find(|it| it.verb == "delete" && it.resource == "namespaces"), None);
}
