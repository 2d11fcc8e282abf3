//! A rollback that the API server refuses again and again.

use axum::extract::Request;
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse as _, Response};
use barbless_package::request::ROLLBACK_TO;
use serde_json::json;

use crate::support::chart::deployment;
use crate::support::{OperatorEnv, eventually, plain};

/// Accepts each dry run of the StatefulSet, so that only the rollback itself is refused.
async fn accept_dry_runs(request: Request, next: Next) -> Response {
    let uri = request.uri();
    if !uri.path().ends_with("/statefulsets/db") || !uri.query().is_some_and(|it| it.contains("dryRun")) {
        return next.run(request).await;
    }
    let object = axum::body::to_bytes(request.into_body(), usize::MAX).await.unwrap();
    ([("content-type", "application/json")], object).into_response()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_rollback_keeps_the_good_revisions_and_says_how_to_withdraw_it() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    let mut set = deployment("db").0;
    set["kind"] = "StatefulSet".into();
    set["spec"]["serviceName"] = "{{ .Values.word }}".into();
    set["spec"]["replicas"] = 0.into();
    env.publish(&plain("shop", "1.0.0", "").with("templates/db.yaml", &set.to_string()));
    let _operator = env.operator_on(env.api.router().layer(from_fn(accept_dry_runs)), &["--retry-max=1s"]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    let id = env.id("web");
    let target = env.cluster.latest_release(&id).await.unwrap().unwrap().revision;
    env.send("DELETE", "apis/apps/v1", "statefulsets/db", &json!({})).await.unwrap();
    env.change("web", json!({"settings": {"word": "other"}, "release": {"historyLimit": 3}})).await;
    env.shows("web", "word", json!("other")).await;
    env.ready("web").await;
    let deployed = env.cluster.latest_release(&id).await.unwrap().unwrap().revision;

    env.cluster.annotate_application(&id, ROLLBACK_TO, Some(&target.to_string())).await.unwrap();
    let revisions = eventually("three attempts", async || {
        let history = env.cluster.release_history(&id).await.unwrap();
        let revisions = Vec::from_iter(history.iter().map(|it| it.revision));
        if revisions.last() >= Some(&(deployed + 3)) { Ok(revisions) } else { Err(format!("{revisions:?}")) }
    })
    .await;
    assert_eq!(revisions[..2], [target, deployed]);
    assert_eq!(revisions.len(), 3);
    env.fails_with("web", &format!("ImmutableField: the rollback to revision {target} failed")).await;
    let output = env.program().args(["why", "web"]).output().await.unwrap();
    let why = crate::support::text(&output.stdout);
    assert!(why.contains("to withdraw it") && why.contains(&format!("{ROLLBACK_TO}-")), "{why}");

    env.cluster.annotate_application(&id, ROLLBACK_TO, None).await.unwrap();
    env.ready("web").await;
    env.shows("web", "word", json!("other")).await;
}
