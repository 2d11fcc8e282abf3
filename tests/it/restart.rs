//! A process that ends at any step of a life, and another that goes on there; and changes that come while it begins.

use std::sync::Arc;
use std::time::Duration;

use barbless_engine::bundle;
use barbless_engine::reconciler::Grants;
use barbless_lifecycle::pipeline::{App, DeletionStep};
use barbless_package::hook::{Stage, Trigger};
use barbless_package::package::PackageSource;
use barbless_package::run::RunRecord;
use serde_json::{Value, json};

use crate::support::{TestApplication, TestEngine, built, eventually, stop};

const STEPS: [DeletionStep; 7] = [
    DeletionStep::BeforeHooks,
    DeletionStep::Uninstall,
    DeletionStep::AfterHooks,
    DeletionStep::StopHooks,
    DeletionStep::Purge,
    DeletionStep::Undeploy,
    DeletionStep::Finalize,
];

fn miniflux() -> PackageSource {
    let source = bundle::read(&built("examples/miniflux")).unwrap();
    assert!(source.get("hooks/miniflux-hooks.wasm").is_some());
    source
}

async fn installed(engine: &TestEngine, settings: Value) -> TestApplication {
    engine.kubernetes("1.37.0");
    let app = engine.install("reader", miniflux(), settings).await;
    engine.cluster.patch_application(&app.id, &json!({"packageVersion": "0.1.0"})).await.unwrap();
    app.ready().await;
    app
}

fn runs(app: &TestApplication, stage: Stage) -> Vec<Arc<RunRecord>> {
    app.records().into_iter().filter(|record| record.trigger == Trigger::Lifecycle(stage)).collect()
}

/// The step that is written down in the object; nothing if there is no object any more.
async fn written(app: &TestApplication) -> Option<Option<DeletionStep>> {
    let object = app.object("deckhouse.io/v1alpha1", "Application", app.id.name()).await?;
    let step = object.pointer("/status/deletionStep").cloned();
    Some(step.map(|step| serde_json::from_value(step).unwrap()))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_goes_on_in_another_process_at_the_step_that_was_written_down() {
    for step in STEPS {
        let engine = TestEngine::new().await;
        let first = installed(&engine, json!({"adminName": "ada"})).await;
        let reached = |app: &App| app.is_finished() || app.status().deletion_step >= Some(step);
        engine.cluster.patch_application(&first.id, &json!({"deletionPolicy": "Delete"})).await.unwrap();
        engine.cluster.delete_application(&first.id).await.unwrap();
        first.wait("on its way", reached).await;
        first.handle.stop();
        // No Lease fences it here, so a hook's write that it retries could follow the cleanup of the second process.
        first.handle.ended().await;
        let (id, bundles) = (first.id.clone(), first.bundles.clone());
        drop(first);

        let second = engine.begin(&id, &bundles, Grants::AsAsked);
        let mut last = None;
        let mut gone = false;
        for _ in 0..12_000 {
            let Some(now) = written(&second).await else {
                gone = true;
                break;
            };
            assert!(now >= last, "stopped at {step:?}: {last:?} was written down, and then {now:?}");
            last = now;
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        assert!(gone, "stopped at {step:?}: {:#?}", second.handle.state().status());

        // Each step is written down before it begins: one that was under way is repeated, one that was done is not.
        let before = runs(&second, Stage::BeforeDeleteHelm);
        let after = runs(&second, Stage::AfterDeleteHelm);
        let times = |runs: &[Arc<RunRecord>], own: DeletionStep| match (runs.len(), step > own) {
            (1, _) | (2, false) => true,
            (_, _) => false,
        };
        assert!(times(&before, DeletionStep::BeforeHooks), "stopped at {step:?}: {} runs before", before.len());
        assert!(times(&after, DeletionStep::AfterHooks), "stopped at {step:?}: {} runs after", after.len());
        for record in before.iter().chain(&after) {
            let input = engine.services.runs.input(record).unwrap();
            assert_eq!(
                input.settings["adminName"],
                json!("ada"),
                "stopped at {step:?}: a hook has the settings of the user"
            );
        }
        eventually("the garbage collector to delete the generated values of the purged PVC", async || {
            let saved = second.object("v1", "Secret", "sh.helm.release.v1.reader.suspended").await;
            saved.map_or(Ok(()), |it| Err(it["metadata"].to_string()))
        })
        .await;
        let own = |name: &String| name != "kube-root-ca.crt" && name != "kubernetes";
        for kind in ["ConfigMap", "Secret", "Service"] {
            let mut left = second.names("v1", kind).await;
            left.retain(own);
            assert_eq!(left, Vec::<String>::new(), "stopped at {step:?}: {kind}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_change_is_lost_while_the_bindings_of_an_application_begin() {
    const FEEDS: usize = 60;
    let engine = TestEngine::new().await;
    let writer = {
        let (cluster, namespace) = (engine.cluster.clone(), engine.namespace().to_owned());
        tokio::spawn(async move {
            for number in 0..FEEDS {
                let map = json!({
                    "apiVersion": "v1", "kind": "ConfigMap",
                    "metadata": {"name": format!("user-{number}"), "labels": {"miniflux.example.com/feeds": "true"}},
                    "data": {"feed": format!("https://feeds.example.com/{number}.xml")},
                });
                cluster.apply_object("a-user", &namespace, &map).await.unwrap();
                tokio::time::sleep(Duration::from_millis(25)).await;
            }
        })
    };
    let app = installed(&engine, json!({})).await;
    writer.await.unwrap();
    let mut missing = Vec::new();
    for _ in 0..1_200 {
        let mut text = String::new();
        for name in app.names("v1", "ConfigMap").await.iter().filter(|name| name.ends_with("-feeds")) {
            let object = app.object("v1", "ConfigMap", name).await;
            text.push_str(&object.map(|object| object["data"].to_string()).unwrap_or_default());
        }
        missing = (0..FEEDS).filter(|n| !text.contains(&format!("feeds.example.com/{n}.xml"))).collect();
        if missing.is_empty() {
            break;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(missing, Vec::<usize>::new(), "feeds that no object shows");
}

/// Objects of the namespace, release records included: names, and which object of that name and which state of it that
/// is. Without the heartbeat, which a schedule writes all the time. A record may be brought up to date: its state is left
/// out.
async fn objects(app: &TestApplication) -> Vec<(String, Value, Value)> {
    let mut objects = Vec::new();
    for (api_version, kind) in [("v1", "ConfigMap"), ("v1", "Secret"), ("v1", "Service"), ("apps/v1", "Deployment")] {
        for name in app.names(api_version, kind).await.into_iter().filter(|name| !name.ends_with("-heartbeat")) {
            let object = app.object(api_version, kind, &name).await.unwrap();
            let of = |field: &str| object["metadata"][field].clone();
            let state = if name.starts_with("sh.helm.release.") { Value::Null } else { of("resourceVersion") };
            objects.push((format!("{kind} {name}"), of("uid"), state));
        }
    }
    objects
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_of_an_application_that_is_as_wanted_touches_none_of_its_objects() {
    let engine = TestEngine::new().await;
    let first = installed(&engine, json!({"adminName": "ada"})).await;
    eventually("the object made of what an afterHelm hook found out", async || {
        let names = first.names("v1", "ConfigMap").await;
        if names.iter().any(|name| name.ends_with("-endpoint")) { Ok(()) } else { Err(names.join(" ")) }
    })
    .await;
    first.ready().await;
    stop(&first.handle).await;
    let before = objects(&first).await;
    for restart in 1..=2 {
        let hooks = runs(&first, Stage::AfterHelm).len();
        let second = engine.begin(&first.id, &first.bundles, Grants::AsAsked);
        // Runs are kept for both: the hook has run once more in this process.
        for _ in 0..1_200 {
            if runs(&second, Stage::AfterHelm).len() > hooks {
                break;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        assert!(runs(&second, Stage::AfterHelm).len() > hooks, "restart {restart}: the hook does not run");
        second.ready().await;
        engine.statuses_written().await;
        second.ready().await;
        stop(&second.handle).await;
        assert_eq!(objects(&second).await, before, "restart {restart}");
    }
}
