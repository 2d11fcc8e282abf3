//! From changes in the cluster to the runs of a hook and their snapshots.
//!
//! The bindings watch labelled ConfigMaps, because no controller changes those.

use std::sync::Arc;

use barbless_lifecycle::event::Event;
use barbless_package::hook::Trigger;
use barbless_package::package::PackageSource;
use barbless_package::run::{RunRecord, SnapshotOutline, SnapshotState};
use kube::api::{Api, DeleteParams, DynamicObject};
use kube::core::{ApiResource, GroupVersionKind};
use serde_json::{Value, json};

use crate::support::{Polling, TestApplication, TestEngine, component, eventually, nothing, package};

/// A package whose hooks have these configurations.
fn scripted(bindings: &[(&str, &str)]) -> PackageSource {
    let mut source = package("scripted");
    let manifest = String::from_utf8(source.get("package.yaml").unwrap().to_vec()).unwrap();
    let permissions = "permissions:\n  - {apiGroups: ['', example.org], kinds: [ConfigMap, Secret, Widget], \
                       verbs: [watch]}\n";
    source = source.with("package.yaml", &(manifest + permissions));
    source.insert("hooks/scripted.wasm", component("tests/guests/scripted.wasm")).unwrap();
    for (hook, text) in bindings {
        source = source.with(&format!("hooks/bindings/{hook}.yaml"), &format!("configVersion: v1\n{text}"));
    }
    source
}

fn object(kind: &str, name: &str, data: &Value) -> Value {
    json!({
        "apiVersion": "v1", "kind": kind,
        "metadata": {"name": name, "labels": {"row": "some"}}, "data": data,
    })
}

/// Somebody else makes or changes an object.
async fn put(engine: &TestEngine, object: Value) {
    engine.cluster.apply_object("somebody", engine.namespace(), &object).await.unwrap();
}

/// Somebody else deletes an object of the core group.
async fn remove(engine: &TestEngine, kind: &str, name: &str) {
    let kind = ApiResource::from_gvk(&GroupVersionKind::gvk("", "v1", kind));
    let api: Api<DynamicObject> = Api::namespaced_with(engine.cluster.client().clone(), engine.namespace(), &kind);
    api.delete(name, &DeleteParams::default()).await.unwrap();
}

/// Runs of a hook as one line each: why, and how many objects each snapshot had.
fn told(record: &RunRecord) -> String {
    let why = match &record.trigger {
        Trigger::Events(changes) => {
            let one = |change: &barbless_package::hook::Change| format!("{:?} {}", change.event, change.name);
            changes.iter().map(one).collect::<Vec<_>>().join(", ")
        }
        Trigger::Synchronization(bindings) => format!("Synchronization of {}", bindings.join(" ")),
        other => other.as_str().to_owned(),
    };
    let counts = record.input.snapshots.iter().map(|(name, it)| match it {
        SnapshotOutline::Ready { objects, .. } => format!("{name} {objects}"),
        SnapshotOutline::NotSynchronised { .. } => format!("{name} 0"),
    });
    format!("{why}: {}", counts.collect::<Vec<_>>().join(", "))
}

/// Waits until a hook has run so often, and gives its records.
async fn runs(app: &TestApplication, hook: &str, count: usize) -> Vec<Arc<RunRecord>> {
    let check = async || {
        let records: Vec<_> = app.records().into_iter().filter(|record| record.hook == hook).collect();
        if records.len() >= count {
            return Ok(records);
        }
        Err(format!("{:?}", app.records().iter().map(|it| told(it)).collect::<Vec<_>>()))
    };
    Polling::every_millis(10).eventually(&format!("{count} runs of '{hook}'"), check).await
}

/// Runs the schedule of a hook, and gives its runs since the `known` ones up to that one.
async fn then(app: &TestApplication, hook: &str, known: &mut usize) -> Vec<String> {
    app.handle.send(Event::ScheduleDue { hook: hook.to_owned(), schedule: "schedule".to_owned() }).await;
    let mut count = *known + 1;
    loop {
        let records = runs(app, hook, count).await;
        if records.last().is_some_and(|record| matches!(record.trigger, Trigger::Schedule(_))) {
            let new = records.iter().skip(*known).map(|record| told(record)).collect();
            *known = records.len();
            return new;
        }
        count = records.len() + 1;
    }
}

/// The same after a change that the hook runs for, however late that arrives.
async fn after_a_change(app: &TestApplication, hook: &str, known: &mut usize) -> Vec<String> {
    runs(app, hook, *known + 1).await;
    then(app, hook, known).await
}

/// Runs the schedule of a hook until it is shown this. The hook must not run for anything else meanwhile.
async fn is_only_shown(app: &TestApplication, hook: &str, known: &mut usize, snapshots: &str) {
    eventually(snapshots, async || {
        let runs = then(app, hook, known).await;
        assert_eq!(runs.len(), 1, "{runs:?}");
        if runs[0] == format!("schedule: {snapshots}") { Ok(()) } else { Err(runs[0].clone()) }
    })
    .await;
}

/// Proves that the changes so far run nothing. A watch keeps their order, so they have arrived once a new object has.
async fn nothing_runs(app: &TestApplication, hook: &str, known: &mut usize, objects: usize) {
    put(&app.engine, object("ConfigMap", "marker", &json!({}))).await;
    let more = objects + 1;
    let expected = [format!("Added marker: own {more}"), format!("schedule: own {more}")];
    assert_eq!(after_a_change(app, hook, known).await, expected);
    remove(&app.engine, "ConfigMap", "marker").await;
    let expected = [format!("Deleted marker: own {objects}"), format!("schedule: own {objects}")];
    assert_eq!(after_a_change(app, hook, known).await, expected);
}

const OWN: &str =
    "kubernetes:\n- name: own\n  apiVersion: v1\n  kind: ConfigMap\n  labelSelector: {matchLabels: {row: some}}\n";
const TICK: &str = "schedule:\n- {name: schedule, crontab: '0 0 29 2 *'}\n";

#[tokio::test(flavor = "multi_thread")]
async fn every_change_is_a_run_that_sees_the_newest_state() {
    let engine = TestEngine::new().await;
    put(&engine, object("ConfigMap", "o1", &json!({}))).await;
    put(&engine, object("ConfigMap", "o2", &json!({}))).await;
    let app = engine.install("n", scripted(&[("quiet", &format!("{OWN}{TICK}"))]), nothing()).await;
    app.ready().await;
    let mut known = 0;
    let first = then(&app, "quiet", &mut known).await;
    assert_eq!(first, ["Synchronization of own: own 2", "schedule: own 2"]);
    put(&engine, object("ConfigMap", "o3", &json!({}))).await;
    assert_eq!(after_a_change(&app, "quiet", &mut known).await, ["Added o3: own 3", "schedule: own 3"]);
    put(&engine, object("ConfigMap", "o3", &json!({"a": "1"}))).await;
    assert_eq!(after_a_change(&app, "quiet", &mut known).await, ["Modified o3: own 3", "schedule: own 3"]);
    remove(&engine, "ConfigMap", "o3").await;
    assert_eq!(after_a_change(&app, "quiet", &mut known).await, ["Deleted o3: own 2", "schedule: own 2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kind_may_be_served_later() {
    let engine = TestEngine::new().await;
    engine.api.alone().await;
    let widgets = "kubernetes:\n- {name: widgets, apiVersion: example.org/v1, kind: Widget}\n";
    let app = engine.install("n", scripted(&[("quiet", &format!("{widgets}{TICK}"))]), nothing()).await;
    // There is no empty snapshot of what is not served: nothing runs before it is.
    eventually("a second look for the kind", async || {
        let looks = engine.api.journal().iter().filter(|request| request.path == "/apis/example.org/v1").count();
        if looks >= 2 { Ok(()) } else { Err(format!("{looks} requests")) }
    })
    .await;
    assert!(app.records().is_empty());
    let definition = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "widgets.example.org"},
        "spec": {
            "group": "example.org", "scope": "Namespaced", "names": {"kind": "Widget", "plural": "widgets"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {
                "type": "object", "x-kubernetes-preserve-unknown-fields": true}}}],
        },
    });
    engine.cluster.apply_object("somebody", "", &definition).await.unwrap();
    app.ready().await;
    let mut known = 0;
    let first = then(&app, "quiet", &mut known).await;
    assert_eq!(first, ["Synchronization of widgets: widgets 0", "schedule: widgets 0"]);
    for name in ["a", "b"] {
        let widget = json!({"apiVersion": "example.org/v1", "kind": "Widget", "metadata": {"name": name}});
        engine.cluster.apply_object("somebody", engine.namespace(), &widget).await.unwrap();
        let expected = if name == "a" { "Added a: widgets 1" } else { "Added b: widgets 2" };
        assert_eq!(after_a_change(&app, "quiet", &mut known).await[0], expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_bindings_of_a_hook_are_synchronised_in_one_run_that_sees_them_all() {
    // There: a run for each binding, and one for each group. Here: one run of the hook, whose trigger names the bindings
    // that asked for it and which is shown all of them.
    let engine = TestEngine::new().await;
    put(&engine, object("ConfigMap", "o1", &json!({}))).await;
    put(&engine, object("Secret", "s1", &json!({}))).await;
    let binding = |name: &str, kind: &str, more: &str| {
        format!(
            "- {{name: {name}, apiVersion: v1, kind: {kind}, labelSelector: {{matchLabels: {{row: some}}}}{more}}}\n"
        )
    };
    let n03 = [
        binding("maps", "ConfigMap", ", includeSnapshotsFrom: [maps]"),
        binding("silent", "ConfigMap", ", executeHookOnSynchronization: false"),
        binding("secrets", "Secret", ", includeSnapshotsFrom: [maps, silent]"),
        binding("grouped", "ConfigMap", ", group: g"),
    ]
    .concat();
    let n04 = [binding("maps", "ConfigMap", ", group: main"), binding("secrets", "Secret", ", group: main")].concat();
    let configurations =
        [("quiet", format!("kubernetes:\n{n03}{TICK}")), ("second", format!("kubernetes:\n{n04}{TICK}"))];
    let [quiet, second] = configurations.each_ref().map(|(hook, text)| (*hook, text.as_str()));
    let app = engine.install("n", scripted(&[quiet, second]), nothing()).await;
    app.ready().await;
    let shown = "grouped 1, maps 1, secrets 1, silent 1";
    let first = then(&app, "quiet", &mut 0).await;
    assert_eq!(first, [format!("Synchronization of maps secrets grouped: {shown}"), format!("schedule: {shown}")]);
    let mut known = 0;
    let first = then(&app, "second", &mut known).await;
    assert_eq!(first, ["Synchronization of maps secrets: maps 1, secrets 1", "schedule: maps 1, secrets 1"]);
    // Changes in several bindings of a group are one run.
    put(&engine, object("ConfigMap", "o2", &json!({}))).await;
    put(&engine, object("Secret", "s1", &json!({"a": "YQ=="}))).await;
    eventually("runs for both changes", async || {
        let records = app.records().into_iter().filter(|record| record.hook == "second");
        let runs = records.map(|record| told(&record)).collect::<Vec<_>>().join("; ");
        if runs.contains("Added o2") && runs.contains("Modified s1") { Ok(()) } else { Err(runs) }
    })
    .await;
    let runs = then(&app, "second", &mut known).await;
    assert!((2..=3).contains(&runs.len()), "one run, or two if the second change came late: {runs:?}");
    assert_eq!(runs.last().map(String::as_str), Some("schedule: maps 2, secrets 1"));
    // Equal selections of both hooks are watched once: ConfigMaps, Secrets.
    assert_eq!(engine.services.cluster.shared_watches(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_what_the_filter_gives_is_a_change() {
    let engine = TestEngine::new().await;
    put(&engine, object("ConfigMap", "o1", &json!({"a": "1"}))).await;
    let labels = OWN.replace("name: own", "name: own\n  jqFilter: '.metadata.labels'");
    let app = engine.install("n", scripted(&[("quiet", &format!("{labels}{TICK}"))]), nothing()).await;
    app.ready().await;
    let mut known = 0;
    then(&app, "quiet", &mut known).await;
    put(&engine, object("ConfigMap", "o1", &json!({"a": "2"}))).await;
    nothing_runs(&app, "quiet", &mut known, 1).await;
    let mut labelled = object("ConfigMap", "o1", &json!({"a": "2"}));
    labelled["metadata"]["labels"]["more"] = json!("yes");
    put(&engine, labelled).await;
    assert_eq!(after_a_change(&app, "quiet", &mut known).await, ["Modified o1: own 1", "schedule: own 1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn bookkeeping_is_no_change_and_unwanted_events_only_change_the_snapshot() {
    let engine = TestEngine::new().await;
    let silent = OWN.replace("name: own", "name: own\n  executeHookOnEvent: []");
    let source = scripted(&[("quiet", &format!("{OWN}{TICK}")), ("second", &format!("{silent}{TICK}"))]);
    let app = engine.install("n", source, nothing()).await;
    app.ready().await;
    let (mut of_quiet, mut of_second) = (0, 0);
    then(&app, "quiet", &mut of_quiet).await;
    then(&app, "second", &mut of_second).await;
    put(&engine, object("ConfigMap", "o1", &json!({"a": "1"}))).await;
    assert_eq!(after_a_change(&app, "quiet", &mut of_quiet).await, ["Added o1: own 1", "schedule: own 1"]);
    is_only_shown(&app, "second", &mut of_second, "own 1").await;
    // Another manager applies the same: `managedFields` and `resourceVersion` change, and that is all.
    engine
        .cluster
        .apply_object("somebody-else", engine.namespace(), &object("ConfigMap", "o1", &json!({"a": "1"})))
        .await
        .unwrap();
    nothing_runs(&app, "quiet", &mut of_quiet, 1).await;
    let mut noted = object("ConfigMap", "o1", &json!({"a": "1"}));
    noted["metadata"]["annotations"] = json!({"example.org/note": "x"});
    put(&engine, noted).await;
    assert_eq!(after_a_change(&app, "quiet", &mut of_quiet).await, ["Modified o1: own 1", "schedule: own 1"]);
    remove(&engine, "ConfigMap", "o1").await;
    assert_eq!(after_a_change(&app, "quiet", &mut of_quiet).await, ["Deleted o1: own 0", "schedule: own 0"]);
    is_only_shown(&app, "second", &mut of_second, "own 0").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_synchronization_that_fails_three_times_sees_the_final_state() {
    let engine = TestEngine::new().await;
    let app = engine.install("n", scripted(&[("stubborn", &format!("{OWN}{TICK}"))]), nothing()).await;
    runs(&app, "stubborn", 1).await;
    for number in 0..5 {
        put(&engine, object("ConfigMap", "o1", &json!({"number": number.to_string()}))).await;
        put(&engine, object("ConfigMap", &format!("extra-{number}"), &json!({}))).await;
    }
    app.ready().await;
    let records = runs(&app, "stubborn", 4).await;
    let last = records.last().unwrap();
    assert_eq!(told(last), "Synchronization of own: own 6");
    let input = app.engine.services.runs.input(last).unwrap();
    let SnapshotState::Ready(own) = &input.snapshots["own"] else { panic!("it is there") };
    assert_eq!(own.items[5].projection["data"]["number"], "4");
    assert_eq!(records.len(), 4, "nothing of it is told a second time");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_changed_is_given_with_the_trigger_also_when_it_is_gone() {
    let engine = TestEngine::new().await;
    put(&engine, object("ConfigMap", "o1", &json!({"a": "1"}))).await;
    let app = engine.install("n", scripted(&[("told", &format!("{OWN}{TICK}"))]), nothing()).await;
    app.ready().await;
    put(&engine, object("ConfigMap", "o2", &json!({"b": "2"}))).await;
    runs(&app, "told", 2).await;
    remove(&engine, "ConfigMap", "o1").await;
    let records = runs(&app, "told", 3).await;
    let lines: Vec<&str> = records.iter().flat_map(|it| &it.log).map(|line| line.message.as_str()).collect();
    assert_eq!(lines, ["o2 {\"b\":\"2\"}", "o1 {\"a\":\"1\"}"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rate_limit_collects_what_happens_meanwhile() {
    let engine = TestEngine::new().await;
    let limit = "settings: {executionMinInterval: 5s, executionBurst: 1}\n";
    let before = barbless_engine::reconciler::now().0;
    let app = engine.install("n", scripted(&[("quiet", &format!("{limit}{OWN}{TICK}"))]), nothing()).await;
    app.ready().await;
    // The synchronization has used up the allowance.
    for number in 0..20 {
        put(&engine, object("ConfigMap", &format!("o{number:02}"), &json!({}))).await;
    }
    let records = runs(&app, "quiet", 2).await;
    // The interval counts from the decision to run, which no record has; the exact rule is tested in the domain.
    assert!(records[1].started_unix_ms >= before + 5_000, "{before} and {}", records[1].started_unix_ms);
    let Trigger::Events(changes) = &records[1].trigger else { panic!("{:?}", records[1].trigger) };
    assert_eq!(changes.len(), 20);
    assert_eq!(runs(&app, "quiet", 2).await.len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_skips_a_hook_that_keeps_the_package_from_being_installed() {
    let engine = TestEngine::new().await;
    let app = engine.install("n", scripted(&[("broken", "beforeHelm: 1\n")]), nothing()).await;
    let failure = app.failure().await;
    assert!(failure.message.contains("it always fails"), "{failure:?}");
    let annotation = barbless_package::request::SKIP_HOOKS;
    engine.cluster.annotate_application(&app.id, annotation, Some("broken")).await.unwrap();
    let state = app.ready().await;
    assert!(
        state.status().conditions.iter().any(|one| one.kind == "HooksSkipped" && one.message.ends_with(": broken"))
    );
}
