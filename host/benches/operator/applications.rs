//! The applications of the operator's benchmarks.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use barbless_cluster::{ApplicationEvent, Cluster, WatchEvent, WatchSpec};
use barbless_package::identity::{ApplicationId, Gvk};
use futures::StreamExt as _;
use serde_json::json;

use super::process::write;

/// Each namespace has one application of each package.
pub(crate) const PACKAGES: usize = 5;
/// Changes of settings that are timed.
pub(crate) const CHANGES: usize = 100;
/// No Pods: there is no kubelet, and how fast they start is not the operator's doing.
pub(crate) const TEMPLATES: &str = "
{{- $name := .Application.Instance.Name }}
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ $name }} }
data: {word: {{ .Values.internal.word | quote }} }
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }} }
spec: {selector: {app: {{ $name }} }, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ $name }} }
spec:
  replicas: 0
  selector: {matchLabels: {app: {{ $name }} }}
  template:
    metadata: {labels: {app: {{ $name }} }}
    spec: {containers: [{name: app, image: app}]}
";

pub(crate) fn id(number: usize) -> ApplicationId {
    ApplicationId::new(&format!("team-{}", number / PACKAGES), &format!("app-{}", number % PACKAGES)).unwrap()
}

pub(crate) fn write_packages(folder: &Path, component: &[u8]) {
    for number in 0..PACKAGES {
        let manifest = json!({
            "type": "Application", "name": id(number).name(), "version": "1.0.0", "stage": "Experimental",
            "descriptions": {"en": "Of the benchmark."},
            "permissions": [{"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["watch"]}],
        });
        for (path, bytes) in [
            ("package.yaml", manifest.to_string().as_bytes()),
            ("values.yaml", b"internal: {}"),
            ("openapi/settings.yaml", b"{type: object, properties: {word: {type: string}}}"),
            ("templates/all.yaml", TEMPLATES.as_bytes()),
            ("hooks/typical.wasm", component),
        ] {
            write(&folder.join(id(number).name()).join("1.0.0").join(path), bytes);
        }
    }
}

pub(crate) async fn all_ready(cluster: &Cluster, count: usize) {
    let (mut ready, mut events) = (BTreeSet::new(), cluster.watch_applications(None).boxed());
    while ready.len() < count {
        let seen = match events.next().await.unwrap() {
            ApplicationEvent::Applied(seen) => vec![*seen],
            ApplicationEvent::Synced { applications, .. } => applications,
            _ => continue,
        };
        for seen in seen {
            let mut conditions = seen.application.status.iter().flat_map(|status| &status.conditions);
            if conditions.any(|it| it.kind == "Ready" && it.status == "True") {
                ready.insert(seen.id.to_string());
            }
        }
    }
}

/// From sending a change of settings until a watch shows it in the ConfigMap; sorted.
pub(crate) async fn reactions(cluster: &Cluster, count: usize) -> Vec<Duration> {
    let mut changes = cluster.watch(WatchSpec::all(Gvk::parse("v1", "ConfigMap").unwrap(), None)).boxed();
    changes.next().await;
    let mut times = Vec::new();
    for number in 0..CHANGES {
        let (word, begun) = (format!("word-{number}"), Instant::now());
        cluster.change_settings(&id(number * 37 % count), &json!({"word": word})).await.unwrap();
        while !matches!(changes.next().await, Some(WatchEvent::Applied(map)) if map["data"]["word"] == word) {}
        times.push(begun.elapsed());
    }
    times.sort_unstable();
    times
}

/// Creates the Applications, and writes their packages and the operator's configuration into `folder`.
pub(crate) async fn prepare(cluster: &Cluster, folder: &Path, count: usize, component: &[u8]) {
    cluster.establish_crds().await.unwrap();
    for id in (0..count).map(id) {
        cluster.ensure_namespace(id.namespace()).await.unwrap();
        cluster.create_application(&id, id.name(), "1.0.0", &json!({})).await.unwrap();
    }
    write_packages(&folder.join("packages"), component);
    write(&folder.join("config"), b"{kind: OperatorConfiguration, grants: [{packages: ['*'], asRequested: true}]}");
}
