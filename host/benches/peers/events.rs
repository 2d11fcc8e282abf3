//! From a new ConfigMap to the label that a hook gives it.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use barbless_package::identity::ApplicationId;
use futures::StreamExt as _;
use serde_json::{Value, json};
use tokio::process::Child;

use crate::plane::{Plane, percentile, print_table};
use crate::process::{cpu_seconds, guest, megabytes, write};

const EVENTS: u32 = 200;
const FIGURES: [&str; 4] = ["CPU time per event, ms", "p50, ms", "p99, ms", "Peak memory, MB"];
pub(crate) const MAPS: &str = "/api/v1/namespaces/default/configmaps";
/// Does what the hook `change` of `tests/guests/labeller` does.
const BASH_HOOK: &str = r#"#!/bin/bash
[ "$1" = --config ] && exec echo '{"configVersion": "v1", "kubernetes": [{"apiVersion": "v1", "kind": "ConfigMap",
  "executeHookOnEvent": ["Added"], "labelSelector": {"matchLabels": {"reads": "change"}},
  "namespace": {"nameSelector": {"matchNames": ["default"]}}}]}'
jq -c '.[] | select(.type == "Event") | {operation: "MergePatch", apiVersion: "v1", kind: "ConfigMap", namespace: "default",
  name: .object.metadata.name, mergePatch: {metadata: {labels: {owner: "unknown"}}}}' "$BINDING_CONTEXT_PATH" >"$KUBERNETES_PATCH_PATH"
"#;

pub(crate) async fn compare(shell_operator: Option<&Path>) {
    let peer = match shell_operator {
        Some(program) => Some(Box::pin(of_shell_operator(program)).await),
        None => None,
    };
    for reads in ["change", "snapshot"] {
        let ours = Box::pin(of_barbless(reads, 0)).await;
        print_table(&format!("The hook reads the {reads}"), &FIGURES, &ours, peer.as_ref().map(|it| &it[..]));
    }
}

pub(crate) async fn scale(counts: &[usize]) {
    println!("| Objects | {} |\n|---|---|---|---|---|", FIGURES.join(" | "));
    for count in counts {
        let figures = Box::pin(of_barbless("change", *count)).await;
        println!("| {count} | {} |", figures.map(|it| format!("{it:.2}")).join(" | "));
    }
}

pub(crate) async fn of_barbless(reads: &str, existing: usize) -> [f64; 4] {
    let plane = Plane::start().await;
    let create = async |number| {
        plane.create(MAPS, &config_map(&format!("old-{number}"), json!({"reads": reads, "owner": "known"}))).await;
    };
    futures::stream::iter(0..existing).for_each_concurrent(16, create).await;
    add_labeller(&plane, "labeller.wasm", &guest("labeller.wasm")).await;
    let operator = if reads == "object" { plane.start_barbless_with_budget() } else { plane.start_barbless() };
    plane.until_ready("deckhouse.io/v1alpha1", "Application", 1).await;
    until_idle(&operator).await;
    measure(&plane, &operator, reads).await
}

/// A controller runs for the existing objects after its Application is ready.
pub(crate) async fn until_idle(program: &Child) {
    let process = program.id().unwrap().to_string();
    loop {
        let before = cpu_seconds(&process);
        tokio::time::sleep(Duration::from_secs(1)).await;
        if cpu_seconds(&process) - before < 0.03 {
            return;
        }
    }
}

/// Creates the package, with this file in `hooks/`, and its Application.
pub(crate) async fn add_labeller(plane: &Plane, file: &str, hooks: &[u8]) {
    plane.cluster.establish_crds().await.unwrap();
    let permission = json!({"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["watch", "patch"]});
    let manifest = json!({"type": "Application", "name": "labeller", "version": "1.0.0", "permissions": [permission]});
    write(&plane.path("packages/labeller/package.yaml"), manifest.to_string().as_bytes());
    write(&plane.path("packages/labeller/hooks").join(file), hooks);
    let id = ApplicationId::new("default", "labeller").unwrap();
    plane.cluster.create_application(&id, "labeller", "1.0.0", &json!({})).await.unwrap();
}

async fn of_shell_operator(program: &Path) -> [f64; 4] {
    let plane = Plane::start().await;
    write(&plane.path("hooks/label"), BASH_HOOK.as_bytes());
    std::fs::set_permissions(plane.path("hooks/label"), std::fs::Permissions::from_mode(0o755)).unwrap();
    // By default it sends five patches a second.
    let flags = "start --hooks-dir=hooks --tmp-dir=tmp --kube-config=kubeconfig --listen-address=127.0.0.1 --listen-port=0 \
                 --object-patcher-kube-client-qps=1000 --object-patcher-kube-client-burst=1000";
    let operator = plane.start_peer(program, flags);
    measure(&plane, &operator, "change").await
}

pub(crate) fn config_map(name: &str, labels: Value) -> Value {
    let mut object = json!({"metadata": {"name": name}});
    object["metadata"]["labels"] = labels;
    object
}

pub(crate) async fn measure(plane: &Plane, operator: &Child, reads: &str) -> [f64; 4] {
    let (process, mut maps) = (operator.id().unwrap().to_string(), plane.watch("v1", "ConfigMap"));
    let mut label = async |name: String| {
        let begun = Instant::now();
        // The native controller selects the second label.
        plane.create(MAPS, &config_map(&name, json!({"reads": reads, "bench": "yes"}))).await;
        let is_done = |it: &Value| it["metadata"]["name"] == name && it["metadata"]["labels"]["owner"].is_string();
        while !is_done(&maps.next().await.unwrap()) {}
        begun.elapsed()
    };
    // The start of the operator and the first list of the watch are not measured.
    tokio::time::sleep(Duration::from_secs(5)).await;
    label("first".to_owned()).await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    let (before, mut times) = (cpu_seconds(&process), Vec::new());
    for number in 0..EVENTS {
        times.push(label(format!("new-{number}")).await);
        // An uneven pause, so that the events do not fall in step with a polling loop.
        tokio::time::sleep(Duration::from_millis(30 + u64::from(number) % 7 * 10)).await;
    }
    // Work that was put off counts too.
    tokio::time::sleep(Duration::from_secs(2)).await;
    let cpu = (cpu_seconds(&process) - before) * 1000.0 / f64::from(EVENTS);
    [cpu, percentile(&times, 50), percentile(&times, 99), megabytes(&process, "VmHWM:")]
}
