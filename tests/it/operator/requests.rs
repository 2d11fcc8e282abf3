//! What a release costs the API server, and the preconditions that replace repeated reads.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::extract::Request;
use axum::http::Method;
use axum::middleware::{Next, from_fn};

use super::*;
use crate::support::chart::{deployment, service};

/// The reads of an operator in its namespace, as `list PLURAL`, `watch PLURAL` or `get PLURAL/NAME`.
#[derive(Clone, Default)]
struct Reads(Arc<Mutex<BTreeMap<String, usize>>>);

impl Reads {
    fn router(&self, env: &OperatorEnv) -> axum::Router {
        let reads = self.clone();
        let prefix = format!("/namespaces/{}/", env.api.namespace());
        env.api.router().layer(from_fn(move |request: Request, next: Next| {
            let object = request.uri().path().split_once(&prefix).map(|(_, object)| object);
            if let Some(object) = object.filter(|_| request.method() == Method::GET) {
                let query = request.uri().query().unwrap_or_default();
                let verb = match object.contains('/') {
                    true => "get",
                    false if query.contains("watch=") => "watch",
                    false => "list",
                };
                // The others are the operator's own: its Lease, its key, and all Applications.
                if object.contains("web") || query.contains("web") || object == "pods" {
                    *reads.0.lock().unwrap().entry(format!("{verb} {object}")).or_default() += 1;
                }
            }
            next.run(request)
        }))
    }

    /// The lists and gets since the last call.
    fn take(&self) -> BTreeMap<String, usize> {
        let mut reads = std::mem::take(&mut *self.0.lock().unwrap());
        reads.retain(|what, _| !what.starts_with("watch "));
        reads
    }

    /// Waits until the health watch has started again.
    async fn has_listed(&self, what: &str, count: usize) {
        eventually(what, async || {
            let reads = self.0.lock().unwrap().clone();
            if reads.get(what) >= Some(&count) { Ok(()) } else { Err(format!("{reads:?}")) }
        })
        .await;
    }
}

fn assert_at_most(reads: &BTreeMap<String, usize>, limits: &[(&str, usize)]) {
    for (what, count) in reads {
        let limit = limits.iter().find(|(limited, _)| limited == what).map_or(0, |(_, limit)| *limit);
        assert!(*count <= limit, "{what}: {reads:#?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_installation_and_an_upgrade_read_each_thing_once() {
    let env = OperatorEnv::new().await;
    let workload = deployment("web").set("/spec/replicas", json!(0));
    let package = plain("shop", "1.0.0", "")
        .with("templates/deployment.yaml", &workload.0.to_string())
        .with("templates/service.yaml", &service("web").0.to_string());
    env.publish(&package);
    env.publish(&plain("first", "1.0.0", ""));
    env.install("first", "first", json!({})).await;
    let reads = Reads::default();
    let _operator = env.operator_on(reads.router(&env), &[]).await;
    // Once this is ready, the operator has signed what it found at its start.
    env.ready("first").await;

    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    let installation = reads.take();
    assert_eq!(installation.get("list secrets"), Some(&2), "{installation:#?}");
    assert_at_most(
        &installation,
        &[
            // For the load and the plan, and as the precondition of the revision.
            ("list secrets", 2),
            // Helm's other storage driver.
            ("list configmaps", 1),
            // What the selectors would capture.
            ("list pods", 1),
            ("list replicasets", 1),
            // Health.
            ("list deployments", 1),
            ("list services", 1),
            // For the load, and for the plan. No precondition covers it.
            ("get secrets/sh.helm.release.v1.web.suspended", 2),
            // Its field managers tell who has made the request.
            ("get applications/web", 1),
            // Ownership.
            ("get configmaps/web-config", 1),
            ("get deployments/web", 1),
            ("get services/web", 1),
        ],
    );

    env.change("web", json!({"settings": {"word": "new"}})).await;
    env.shows("web", "word", json!("new")).await;
    env.ready("web").await;
    reads.has_listed("list deployments", 1).await;
    reads.has_listed("list services", 1).await;
    assert_at_most(
        &reads.take(),
        &[
            // For the plan, as the precondition of the revision, and to supersede the previous one.
            ("list secrets", 3),
            ("list pods", 1),
            ("list replicasets", 1),
            // Health.
            ("list deployments", 1),
            ("list services", 1),
            ("get applications/web", 1),
            // For the dry run, and for the apply.
            ("get configmaps/web-config", 2),
            ("get deployments/web", 2),
            ("get services/web", 2),
        ],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_that_is_restored_after_the_load_is_the_base_of_the_plan() {
    let env = OperatorEnv::new().await;
    let revision = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "revision"},
        "data": {"number": "r{{ .Release.Revision }}"}});
    env.publish(&plain("shop", "1.0.0", "").with("templates/revision.yaml", &revision.to_string()));
    env.install("web", "shop", json!({})).await;
    let operator = env.operator(&[]).await;
    env.ready("web").await;
    env.change("web", json!({"settings": {"word": "second"}})).await;
    env.shows("web", "word", json!("second")).await;
    env.ready("web").await;
    operator.stop().await;

    // Only revision 2 comes back, so creating revision 1 would succeed.
    let mut backup = env.object("v1", "Secret", "sh.helm.release.v1.web.v2").await;
    backup["metadata"].as_object_mut().unwrap().retain(|key, _| ["name", "labels", "annotations"].contains(&&**key));
    for revision in [1, 2] {
        env.send("DELETE", "api/v1", &format!("secrets/sh.helm.release.v1.web.v{revision}"), &json!({})).await.unwrap();
    }
    env.change("web", json!({"settings": {"word": "third"}})).await;
    let is_restored = Arc::new(AtomicBool::new(false));
    let client = env.api.client();
    let secrets = format!("/api/v1/namespaces/{}/secrets", env.api.namespace());
    let router = env.api.router().layer(from_fn(move |request: Request, next: Next| {
        // The load asks for the saved state after it has listed the records.
        let is_due = request.uri().path().ends_with(".suspended") && !is_restored.swap(true, Ordering::Relaxed);
        let client = client.clone();
        let restore = axum::http::Request::post(secrets.as_str()).header("content-type", "application/json");
        let restore = restore.body(backup.to_string().into_bytes()).unwrap();
        async move {
            if is_due {
                client.request::<Value>(restore).await.unwrap();
            }
            next.run(request).await
        }
    }));
    let _operator = env.operator_on(router, &[]).await;
    env.shows("web", "word", json!("third")).await;
    env.ready("web").await;
    assert_eq!(env.config_map("revision").await["data"]["number"], "r3");
    let records = env.list("Secret", "owner=helm").await;
    let names = Vec::from_iter(records.iter().map(|it| it["metadata"]["name"].as_str().unwrap()));
    assert_eq!(names, ["sh.helm.release.v1.web.v2", "sh.helm.release.v1.web.v3"]);
}
