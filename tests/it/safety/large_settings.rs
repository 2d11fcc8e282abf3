//! The status of an Application whose settings fill most of what etcd takes.

use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn};
use axum::response::IntoResponse as _;
use serde_json::{Value, json};

use super::policy::warns;
use crate::support::{OperatorEnv, plain};

fn shown(application: &Value) -> (bool, bool) {
    let status = &application["status"];
    (status["lastAppliedConfiguration"].is_object(), status["lastAppliedConfigurationOmitted"] == true)
}

#[tokio::test(flavor = "multi_thread")]
async fn settings_that_do_not_fit_twice_are_left_out_of_the_status_and_a_deletion_still_uninstalls() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let operator = env.operator(&[]).await;
    // Without the applied settings, the second Application would not count as the owner of the older release.
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    env.change("web", json!({"deletionPolicy": "Orphan"})).await;
    env.delete("web").await;

    env.install("web", "shop", json!({"word": "large", "failIn": "a b ".repeat(210_000)})).await;
    env.shows("web", "word", "large".into()).await;
    assert_eq!(shown(&env.ready("web").await), (false, true));
    operator.stop().await;
    let _operator = env.operator(&[]).await;
    env.delete("web").await;
    assert_eq!(env.config_map("web-config").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_with_a_lower_limit_gets_a_smaller_status_and_a_refused_status_causes_an_event() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let refuse = async |request: Request, next: Next| {
        let (parts, body) = request.into_parts();
        let body = axum::body::to_bytes(body, usize::MAX).await.unwrap();
        let is_too_large = String::from_utf8_lossy(&body).contains("\"lastAppliedConfiguration\"");
        let path = parts.uri.path();
        if path.ends_with("/applications/mute/status") || (path.ends_with("/applications/web/status") && is_too_large) {
            let status = json!({"kind": "Status", "status": "Failure", "code": 413, "message": "the limit is lower"});
            return (StatusCode::PAYLOAD_TOO_LARGE, axum::Json(status)).into_response();
        }
        next.run(Request::from_parts(parts, body.into())).await
    };
    let _operator = env.operator_on(env.api.router().layer(from_fn(refuse)), &[]).await;
    for name in ["web", "mute"] {
        env.install(name, "shop", json!({})).await;
    }
    assert_eq!(shown(&env.ready("web").await), (false, true));
    warns(&env, "StatusNotWritten", "the limit is lower").await;
}
