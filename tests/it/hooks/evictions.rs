//! A hook evicts a Pod by creating an Eviction.

use std::sync::Arc;

use barbless_cluster::{Cluster, HookWriter, JqFailure, WriteCheck};
use barbless_package::failure::Failure;
use barbless_package::identity::ObjectRef;
use barbless_package::patch_collector::OperationResult;
use barbless_package::patch_collector::managers::HookManagers;
use barbless_package::patch_collector::precheck::EarlierOperations;
use barbless_package::run::RunEnd;
use barbless_release::release::access::ReleaseAccess;
use futures::future::BoxFuture;
use serde_json::{Value, json};

use super::operate::{Performed, give, hooks, perform, put, test_engine, with_hooks, write};
use crate::support::{TestEngine, eventually};

fn eviction(name: &str) -> Value {
    json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})
}

async fn pod(engine: &TestEngine, name: &str, labels: Value) {
    let spec = json!({"containers": [{"name": "c", "image": "example.com/c"}]});
    // The finalizer keeps an evicted Pod visible.
    let metadata = json!({"name": name, "labels": labels, "finalizers": ["example.com/test"]});
    put(engine, "pods", json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})).await;
}

async fn evict(engine: &TestEngine, application: &str, object: Value) -> Performed {
    let source = with_hooks(hooks());
    let manifest = String::from_utf8(source.get("package.yaml").unwrap().to_vec()).unwrap();
    let source = source.with("package.yaml", &(manifest + "  - {apiGroups: [\"\"], kinds: [Pod], verbs: [delete]}\n"));
    let app =
        engine.install(application, source, json!({"operations": json!([give("create", object)]).to_string()})).await;
    app.ready().await;
    let record = app.run("perform").await;
    Performed { app, record }
}

async fn is_terminating(performed: &Performed, name: &str) -> bool {
    performed.app.object("v1", "Pod", name).await.unwrap()["metadata"]["deletionTimestamp"].is_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_eviction_needs_the_permission_to_delete_and_spares_what_a_deletion_would() {
    let engine = test_engine().await;
    pod(&engine, "own", json!({})).await;
    pod(&engine, "foreign", json!({(barbless_package::grant::INSTANCE_LABEL): "other"})).await;

    let denied = perform(&engine, "denied", json!([give("create", eviction("own"))])).await;
    assert!(
        matches!(&denied.record.end, RunEnd::Denied { what } if what.contains("delete Pod")),
        "{}",
        denied.record.end
    );
    let mut dry_run = eviction("own");
    dry_run["deleteOptions"] = json!({"dryRun": ["All"]});
    assert!(matches!(evict(&engine, "options", dry_run).await.record.end, RunEnd::BadOutput { .. }));
    assert_eq!(evict(&engine, "foreign", eviction("foreign")).await.reason(), "ForeignObject");
    assert_eq!(evict(&engine, "missing", eviction("missing")).await.results(), ["Unchanged"]);
    // As `plan` sends it.
    let preview = Cluster::new(barbless_cluster::harmless(engine.cluster.client().clone()));
    let operation = &denied.record.operations[0].0;
    let managers = HookManagers::new("perform", []);
    let writer = HookWriter::new(&preview, &denied.app.id, ReleaseAccess::Own, managers, Arc::new(AnyWrite));
    assert_eq!(writer.foresee(operation, &NoJq).await.result, OperationResult::Done);
    assert!(!is_terminating(&denied, "own").await && !is_terminating(&denied, "foreign").await);

    let evicted = evict(&engine, "allowed", eviction("own")).await;
    assert_eq!(evicted.results(), ["Done"]);
    assert!(is_terminating(&evicted, "own").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disruption_budget_refuses_an_eviction() {
    let engine = test_engine().await;
    pod(&engine, "last", json!({"app": "db"})).await;
    let spec = json!({"minAvailable": 1, "selector": {"matchLabels": {"app": "db"}}});
    let budget =
        json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "db"}, "spec": spec});
    write(&engine, "POST", &format!("/apis/policy/v1/namespaces/{}/poddisruptionbudgets", engine.namespace()), budget)
        .await;
    // A budget does not protect a pending Pod.
    let waiting = perform(&engine, "waiting", json!([])).await;
    eventually("the Pod runs", async || {
        let phase = waiting.app.object("v1", "Pod", "last").await.unwrap()["status"]["phase"].clone();
        (phase == "Running").then_some(()).ok_or_else(|| phase.to_string())
    })
    .await;

    let refused = evict(&engine, "refused", eviction("last")).await;
    assert!(refused.record.end.to_string().contains("disruption budget"), "{}", refused.record.end);
    assert!(!is_terminating(&refused, "last").await);
}

struct NoJq;

impl barbless_cluster::Jq for NoJq {
    fn evaluate<'a>(&'a self, _: &'a str, _: &'a Value) -> BoxFuture<'a, Result<Vec<Value>, JqFailure>> {
        unreachable!("an eviction has no jq program")
    }
}

struct AnyWrite;

impl WriteCheck for AnyWrite {
    fn check<'a>(&'a self, _: &'a ObjectRef, _: Option<&'a Value>, _: &'a Value) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async { Ok(()) })
    }

    fn precheck<'a>(
        &'a self,
        target: &'a ObjectRef,
        before: Option<&'a Value>,
        after: &'a Value,
        _: EarlierOperations<'a>,
    ) -> BoxFuture<'a, Result<(), Failure>> {
        self.check(target, before, after)
    }
}
