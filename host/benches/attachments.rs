//! What inline hooks cost: the first script of a process, CPU time for an `afterRender` script, and memory for many scripts.
//!
//! `cargo bench --bench attachments -- --help`; `docs/reference/benchmarks.md` has the method. Needs Linux.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a benchmark that meets something unexpected ends")]
#![allow(clippy::print_stdout, reason = "a benchmark talks to people")]
#![allow(dead_code, reason = "the modules are shared, and not all of them is needed here")]

#[path = "operator/applications.rs"]
mod applications;
#[path = "attachments/commands.rs"]
mod commands;
#[path = "../../tests/it/support/envtest.rs"]
mod envtest;
#[path = "operator/process.rs"]
mod process;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use barbless_cluster::Cluster;
use barbless_template::Files;
use clap::Parser;
use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind, PostParams};
use process::{cpu_seconds, megabytes, start_operator, write};
use serde_json::{Value, json};

/// Changes of settings that are measured.
const CHANGES: usize = 40;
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
    /// The archive of a chart that takes `replicaCount`, such as podinfo. Its CPU time is measured too.
    #[arg(long)]
    chart: Option<PathBuf>,
    /// How many times that chart is in the release.
    #[arg(long, default_value_t = 100)]
    copies: usize,
    /// Applications whose memory is measured; 0 leaves that out.
    #[arg(long, default_value_t = 1000)]
    applications: usize,
    /// Measure only the first script of a process, and `post-render`. Needs kubectl.
    #[arg(long)]
    start: bool,
    /// Cargo gives it.
    #[arg(long, hide = true)]
    bench: bool,
}

fn chart(dependencies: &[Value], values: &Value) -> Files {
    let about = json!({"apiVersion": "v2", "name": "app", "version": "1.0.0", "dependencies": dependencies});
    let files = [
        ("Chart.yaml", about.to_string()),
        ("values.yaml", values.to_string()),
        ("templates/all.yaml", TEMPLATE.into()),
    ];
    Files(files.map(|(path, text)| (path.to_owned(), text.into())).into())
}

/// A chart that has the ConfigMap, and another chart under many aliases.
fn copies_of(archive: &Path, copies: usize) -> Files {
    let (archive, limits) = (std::fs::read(archive).unwrap(), barbless_template::Limits::default());
    let about = Files(barbless_template::unpack(&archive, &limits).unwrap()).text("Chart.yaml").unwrap();
    let about = barbless_template::read_values("Chart.yaml", &about, &limits).unwrap();
    let (mut dependencies, mut values) = (Vec::new(), json!({"word": "first", "instances": 0}));
    for alias in (0..copies).map(|number| format!("copy{number}")) {
        dependencies.push(json!({"name": about["name"], "version": about["version"], "alias": alias}));
        values[alias] = json!({"replicaCount": 0});
    }
    let mut files = chart(&dependencies, &values);
    files.0.insert("charts/copied.tgz".to_owned(), archive);
    files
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

fn application_resource() -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk("deckhouse.io", "v1alpha1", "Application"))
}

/// Starts a control plane and an operator with these Applications, and measures once they are ready.
async fn with_operator<T>(chart: &Files, specs: Vec<Value>, measure: impl AsyncFnOnce(&Cluster, &str) -> T) -> T {
    let Ok(envtest::Source::Programs(programs)) = envtest::source() else { panic!("run tests/envtest/build first") };
    let programs = envtest::Programs::new(&programs).unwrap();
    let (_plane, _servers) = programs.start(&["deployment-controller", "replicaset-controller"]).await.unwrap();
    let client = kube::Client::try_from(programs.config().await).unwrap();
    let (cluster, count) = (Cluster::new(client.clone()), specs.len());
    cluster.establish_crds().await.unwrap();
    let resource = application_resource();
    for (number, mut spec) in specs.into_iter().enumerate() {
        let id = applications::id(number);
        cluster.ensure_namespace(id.namespace()).await.unwrap();
        (spec["packageName"], spec["packageVersion"]) = ("app".into(), "1.0.0".into());
        let object = DynamicObject::new(id.name(), &resource).data(json!({"spec": spec}));
        let api = Api::namespaced_with(client.clone(), id.namespace(), &resource);
        api.create(&PostParams::default(), &object).await.unwrap();
    }
    let folder = tempfile::tempdir().unwrap();
    for (path, bytes) in &chart.0 {
        write(&folder.path().join("packages/app/1.0.0").join(path), bytes);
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

/// The CPU milliseconds of a process, once it is idle.
async fn settled_cpu(process: &str) -> f64 {
    loop {
        let before = cpu_seconds(process);
        tokio::time::sleep(Duration::from_millis(200)).await;
        if cpu_seconds(process) <= before {
            return before * 1000.0;
        }
    }
}

/// The mean of the middle half. A median could be no finer than the 10 ms in which the kernel reports CPU time.
fn typical(mut times: Vec<f64>) -> f64 {
    times.sort_by(f64::total_cmp);
    let middle = &times[CHANGES / 4..CHANGES - CHANGES / 4];
    middle.iter().sum::<f64>() / middle.len() as f64
}

/// The typical milliseconds of a render, and of a change in each of three applications. They take turns, so that a slow
/// minute of the machine affects all of them. No template uses the setting, so a change renders once and applies nothing.
async fn cpu_per_change(chart: &Files, cluster: &Cluster, operator: &str) -> [f64; 4] {
    let mut times = [const { Vec::new() }; 4];
    let (input, mut before) = (barbless_template::Input::first(chart, "app", "default"), settled_cpu(operator).await);
    for round in 0..CHANGES {
        let begun = Instant::now();
        barbless_template::render(&input).unwrap();
        times[0].push(begun.elapsed().as_secs_f64() * 1000.0);
        for (number, times) in times[1..].iter_mut().enumerate() {
            cluster.change_settings(&applications::id(number), &json!({"unused": round})).await.unwrap();
            let after = settled_cpu(operator).await;
            times.push(after - std::mem::replace(&mut before, after));
        }
    }
    let id = applications::id(2);
    let api = Api::<DynamicObject>::namespaced_with(cluster.client().clone(), id.namespace(), &application_resource());
    let object = api.get(id.name()).await.unwrap();
    let runs = object.data["status"]["recentRuns"].as_array().unwrap().iter().filter_map(|it| it["id"].as_u64()).max();
    assert_eq!((runs.unwrap() + CHANGES as u64 / 2) / CHANGES as u64, 2, "each script runs once for each change");
    times.map(typical)
}

async fn print_cpu(chart: &Files) {
    let rendered = barbless_template::render(&barbless_template::Input::first(chart, "app", "default")).unwrap();
    let hooks = [json!([]), labelling("it.kind === 'ConfigMap'", 0), labelling("true", 0)];
    let specs = hooks.map(|hooks| json!({"hooks": hooks})).into();
    let measure = async |cluster: &Cluster, operator: &str| cpu_per_change(chart, cluster, operator).await;
    let [render, bare, one, all] = Box::pin(with_operator(chart, specs, measure)).await;
    println!("{} objects: the render takes {render:.1} ms, and a change {bare:.1} ms", rendered.manifests.len());
    for (what, added) in [("one object", one - bare), ("all objects", all - bare)] {
        println!("a script that edits {what} adds {added:.1} ms: {:.2} renders", added / render);
    }
}

/// The CPU time of a new operator until its only application is ready, without and with a script.
async fn print_start() {
    let small = chart(&[], &json!({"word": "first", "instances": 1}));
    for (what, hooks) in [("no script", json!([])), ("a script", labelling("true", 0))] {
        let measure = async |_: &Cluster, operator: &str| cpu_seconds(operator);
        let seconds = Box::pin(with_operator(&small, vec![json!({"hooks": hooks})], measure)).await;
        println!("a new operator with {what} takes {seconds:.2} s");
    }
}

#[tokio::main]
async fn main() {
    let arguments = Arguments::parse();
    let (count, plain) = (arguments.applications, chart(&[], &json!({"word": "first", "instances": 100})));
    if arguments.start {
        commands::print(&plain);
        return Box::pin(print_start()).await;
    }
    Box::pin(print_cpu(&plain)).await;
    if let Some(archive) = &arguments.chart {
        Box::pin(print_cpu(&copies_of(archive, arguments.copies))).await;
    }
    if count == 0 {
        return;
    }

    let resident = async |_: &Cluster, operator: &str| megabytes(operator, "VmRSS:");
    let mut sizes = Vec::new();
    // The baseline has one script, so that both processes have the interpreter.
    for scripts in [1, count] {
        let hooks = |number| if number < scripts { labelling("true", number) } else { json!([]) };
        let specs = (0..count).map(|number| json!({"settings": {"instances": 1}, "hooks": hooks(number)}));
        sizes.push(Box::pin(with_operator(&plain, specs.collect(), resident)).await);
    }
    let each = (sizes[1] - sizes[0]) * 1000.0 / count as f64;
    println!(
        "{count} applications: {:.0} MB, and {:.0} MB with a script each: {each:.0} KB more each",
        sizes[0], sizes[1]
    );
}
