//! A failed discovery never shrinks `.Capabilities`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};

use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn};
use axum::response::IntoResponse as _;
use barbless_cluster::Cluster;
use barbless_package::identity::Gvk;
use serde_json::{Value, json};

use crate::support::{OperatorEnv, plain};

/// How the discovery of `policy/v1` fails.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Mode {
    /// As with an unavailable APIService.
    Stale,
    /// The aggregated document lacks the group.
    Omitted,
    /// The API server has no aggregated discovery.
    Legacy,
}

#[derive(Default)]
struct Outage {
    active: AtomicBool,
    requests: AtomicUsize,
}

fn proxy(env: &OperatorEnv, mode: Mode, code: StatusCode) -> (axum::Router, Arc<Outage>) {
    let outage = Arc::<Outage>::default();
    let shared = Arc::clone(&outage);
    let layer = from_fn(move |mut request: Request, next: Next| {
        let outage = Arc::clone(&shared);
        async move {
            let (path, active) = (request.uri().path().to_owned(), outage.active.load(SeqCst));
            if active && path == "/apis/policy/v1" {
                outage.requests.fetch_add(1, SeqCst);
                return code.into_response();
            }
            if mode == Mode::Legacy && ["/api", "/apis"].contains(&path.as_str()) {
                request.headers_mut().remove("accept");
            }
            let response = next.run(request).await;
            if !active || path != "/apis" {
                return response;
            }
            let bytes = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
            let mut document: Value = serde_json::from_slice(&bytes).unwrap();
            if let Some(Value::Array(groups)) = document.get_mut("items") {
                groups.retain(|it| it["metadata"]["name"] != "policy");
                if mode == Mode::Stale {
                    groups.push(
                        json!({"metadata": {"name": "policy"}, "versions": [{"version": "v1", "freshness": "Stale"}]}),
                    );
                }
            }
            axum::Json(document).into_response()
        }
    });
    (env.api.router().layer(layer), outage)
}

#[tokio::test]
async fn a_failed_group_keeps_its_kinds_and_is_not_retried() {
    let env = OperatorEnv::new().await;
    let (busy, missing) = (StatusCode::SERVICE_UNAVAILABLE, StatusCode::NOT_FOUND);
    for (mode, code, requests) in
        [(Mode::Stale, missing, 0), (Mode::Omitted, busy, 1), (Mode::Legacy, busy, 1), (Mode::Legacy, missing, 1)]
    {
        let (router, outage) = proxy(&env, mode, code);
        let cluster = Cluster::new(barbless_engine::setup::client_by(router, "default"));
        for active in [false, true] {
            outage.active.store(active, SeqCst);
            cluster.forget_kinds();
            let served = cluster.capabilities().await.unwrap().api_versions();
            assert!(
                ["v1/Pod", "policy/v1", "policy/v1/PodDisruptionBudget"].iter().all(|it| served.contains(*it)),
                "{mode:?}"
            );
        }
        assert_eq!(outage.requests.load(SeqCst), requests, "{mode:?}");
        if code == missing {
            let error = cluster.resolve(&Gvk::parse("policy/v1", "PodDisruptionBudget").unwrap()).await.unwrap_err();
            assert_ne!(error.reason(), "KindNotServed", "{mode:?}");
        }
    }
}

#[tokio::test]
async fn a_group_that_was_removed_goes() {
    let env = OperatorEnv::new().await;
    let (router, outage) = proxy(&env, Mode::Omitted, StatusCode::NOT_FOUND);
    let cluster = Cluster::new(barbless_engine::setup::client_by(router, "default"));
    for removed in [false, true] {
        outage.active.store(removed, SeqCst);
        cluster.forget_kinds();
        assert_eq!(cluster.capabilities().await.unwrap().api_versions().contains("policy/v1"), !removed);
    }
}

#[tokio::test]
async fn after_a_restart_only_renders_that_ask_about_undiscovered_kinds_wait() {
    let env = OperatorEnv::new().await;
    let guards = [
        ("computed", r#".Capabilities.APIVersions.Has (printf "%s/v1/PodDisruptionBudget" "policy")"#, true),
        ("searched", r#"contains "policy/v1/PodDisruptionBudget" (toJson .Capabilities.APIVersions)"#, true),
        ("group", r#".Capabilities.APIVersions.Has "policy/v1""#, false),
        ("unrelated", r#"not (.Capabilities.APIVersions.Has "absent.example.org/v1/Widget")"#, false),
    ];
    let operator = env.operator(&[]).await;
    for (name, guard, _) in guards {
        let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
        env.publish(
            &plain(name, "1.0.0", "")
                .with("templates/guarded.yaml", &format!("{{{{ if {guard} }}}}\n{object}\n{{{{ end }}}}")),
        );
        env.install(name, name, json!({})).await;
        env.ready(name).await;
    }
    operator.stop().await;
    let (router, outage) = proxy(&env, Mode::Stale, StatusCode::SERVICE_UNAVAILABLE);
    outage.active.store(true, SeqCst);
    let _operator = env.operator_on(env.api.seen_by_the_program(router), &[]).await;
    for (name, _, waits) in guards {
        env.change(name, json!({"settings": {"word": "next"}})).await;
        if waits {
            env.wait_for_application(name, "waiting", |it| {
                it["status"]["summary"].to_string().contains("policy/v1 are unknown")
            })
            .await;
        } else {
            env.ready(name).await;
        }
        assert!(env.config_map(name).await.is_object(), "{name}");
    }
    outage.active.store(false, SeqCst);
    for (name, ..) in guards {
        env.shows(name, "word", json!("next")).await;
    }
}
