//! What inline hooks cost the operator: CPU time for an `afterRender` script, and memory for many different scripts.
//!
//! `cargo bench --bench attachments [-- --applications N]`; `docs/reference/benchmarks.md` has the method. Needs Linux.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a benchmark that meets something unexpected ends")]
#![allow(clippy::print_stdout, reason = "a benchmark talks to people")]
#![allow(dead_code, reason = "the modules are shared, and not all of them is needed here")]

#[path = "operator/applications.rs"]
mod applications;
#[path = "../../tests/it/envtest.rs"]
mod envtest;
#[path = "operator/process.rs"]
mod process;

use std::time::Duration;

use barbless_cluster::{Cluster, WatchEvent, WatchSpec};
use barbless_domain::identity::{ApplicationId, Gvk};
use clap::Parser;
use futures::StreamExt as _;
use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind, PostParams};
use process::{cpu_seconds, megabytes, start_operator, write};
use serde_json::{Value, json};

/// Changes of settings that are measured.
const CHANGES: u32 = 30;
/// Each instance has a Service and a Deployment, and the release has one ConfigMap.
const TEMPLATE: &str = "
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name }} }
data: {word: {{ .Values.word | quote }} }
{{- range $number := until (int .Values.instances) }}
{{- $labels := dict `app` (printf `%s-%d` $.Release.Name $number) `version` $.Chart.Version }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ $labels.app }}, labels: {{ toJson $labels }} }
spec: {clusterIP: None, selector: {{ toJson $labels }}, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ $labels.app }}, labels: {{ toJson $labels }} }
spec:
  replicas: 0
  selector: {matchLabels: {{ toJson $labels }} }
  template:
    metadata: {labels: {{ toJson $labels }} }
    spec: {containers: [{name: app, image: app}]}
{{- end }}
";

#[derive(Parser)]
struct Arguments {
    /// Applications whose memory is measured.
    #[arg(long, default_value_t = 1000)]
    applications: usize,
    /// Cargo gives it.
    #[arg(long, hide = true)]
    bench: bool,
}

fn chart() -> [(&'static str, &'static str); 3] {
    [
        ("Chart.yaml", "{apiVersion: v2, name: app, version: 1.0.0}"),
        ("values.yaml", "{word: first, instances: 100}"),
        ("templates/all.yaml", TEMPLATE),
    ]
}

/// A script that labels the objects that match a condition.
fn labelling(condition: &str, team: usize) -> Value {
    let script = format!(
        "import {{ hook }} from 'barbless';
        hook('label', {{ afterRender: 1 }}, (ctx) => {{
          for (const object of ctx.rendered().filter((it) => {condition})) {{
            object.metadata.labels = {{ ...object.metadata.labels, team: 'team-{team}' }};
            ctx.patches.createOrUpdate(object);
          }}
        }});"
    );
    json!([{"name": "label", "script": script}])
}

/// Starts a control plane and an operator with these Applications, and measures once they are ready.
async fn with_operator(specs: Vec<Value>, measure: impl AsyncFnOnce(&Cluster, &str) -> f64) -> f64 {
    let Ok(envtest::Source::Programs(programs)) = envtest::source() else { panic!("run tests/envtest/build first") };
    let programs = envtest::Programs::new(&programs).unwrap();
    let (_plane, _servers) = programs.start(&["deployment-controller", "replicaset-controller"]).await.unwrap();
    let client = kube::Client::try_from(programs.config().await).unwrap();
    let (cluster, count) = (Cluster::new(client.clone()), specs.len());
    cluster.establish_crds().await.unwrap();
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk("deckhouse.io", "v1alpha1", "Application"));
    for (number, mut spec) in specs.into_iter().enumerate() {
        let id = applications::id(number);
        cluster.ensure_namespace(id.namespace()).await.unwrap();
        (spec["packageName"], spec["packageVersion"]) = ("app".into(), "1.0.0".into());
        let object = DynamicObject::new(id.name(), &resource).data(json!({"spec": spec}));
        let api = Api::namespaced_with(client.clone(), id.namespace(), &resource);
        api.create(&PostParams::default(), &object).await.unwrap();
    }
    let folder = tempfile::tempdir().unwrap();
    for (path, text) in chart() {
        write(&folder.path().join("packages/app/1.0.0").join(path), text.as_bytes());
    }
    let config = "{kind: OperatorConfiguration, grants: [{packages: ['*'], asRequested: true, attachments: Allowed}]}";
    write(&folder.path().join("config"), config.as_bytes());
    write(&folder.path().join("kubeconfig"), programs.kubeconfig().as_bytes());
    let operator = start_operator(folder.path(), "--packages=packages");
    let ready = tokio::time::timeout(Duration::from_secs(1800), applications::all_ready(&cluster, count));
    ready.await.expect("the applications become ready");
    tokio::time::sleep(Duration::from_secs(2)).await;
    measure(&cluster, &operator.id().unwrap().to_string()).await
}

/// The operator's CPU milliseconds for one change of the settings.
async fn cpu_per_change(cluster: &Cluster, operator: &str) -> f64 {
    let id: ApplicationId = applications::id(0);
    let mut changes = cluster.watch(WatchSpec::all(Gvk::parse("v1", "ConfigMap").unwrap(), None)).boxed();
    let before = cpu_seconds(operator);
    for number in 0..CHANGES {
        let word = format!("word-{number}");
        cluster.change_settings(&id, &json!({"word": word})).await.unwrap();
        while !matches!(changes.next().await, Some(WatchEvent::Applied(map)) if map["data"]["word"] == word) {}
        applications::all_ready(cluster, 1).await;
    }
    (cpu_seconds(operator) - before) * 1000.0 / f64::from(CHANGES)
}

/// CPU milliseconds of the templates alone.
fn cpu_per_render() -> f64 {
    let files = barbless_template::Files(chart().map(|(path, text)| (path.to_owned(), text.into())).into());
    let (input, before) = (barbless_template::Input::first(&files, "app", "default"), cpu_seconds("self"));
    (0..10 * CHANGES).for_each(|_| drop(barbless_template::render(&input).unwrap()));
    (cpu_seconds("self") - before) * 100.0 / f64::from(CHANGES)
}

#[tokio::main]
async fn main() {
    let count = Arguments::parse().applications.max(1);
    let render = cpu_per_render();
    let bare = Box::pin(with_operator(vec![json!({})], cpu_per_change)).await;
    println!("201 objects: the render takes {render:.1} ms, and a change of settings {bare:.1} ms");
    for (what, condition) in [("one object", "it.kind === 'ConfigMap'"), ("all objects", "true")] {
        let spec = json!({"hooks": labelling(condition, 0)});
        let added = Box::pin(with_operator(vec![spec], cpu_per_change)).await - bare;
        println!("a script that edits {what} adds {added:.1} ms: {:.2} renders", added / render);
    }

    let resident = async |_: &Cluster, operator: &str| megabytes(operator, "VmRSS:");
    let mut sizes = Vec::new();
    // The baseline has one script, so that both processes have the interpreter.
    for scripts in [1, count] {
        let hooks = |number| if number < scripts { labelling("true", number) } else { json!([]) };
        let specs = (0..count).map(|number| json!({"settings": {"instances": 1}, "hooks": hooks(number)}));
        sizes.push(Box::pin(with_operator(specs.collect(), resident)).await);
    }
    let each = (sizes[1] - sizes[0]) * 1000.0 / count as f64;
    println!(
        "{count} applications: {:.0} MB, and {:.0} MB with a script each: {each:.0} KB more each",
        sizes[0], sizes[1]
    );
}
