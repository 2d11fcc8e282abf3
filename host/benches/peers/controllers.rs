//! A hook for each object, beside a native controller that does the same work.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use barbless_package::identity::ApplicationId;
use futures::StreamExt as _;
use serde_json::json;
use tokio::process::Child;
use wasm_encoder::{ComponentSection as _, CustomSection};

use crate::events::{MAPS, add_labeller, config_map, measure, of_barbless, until_idle};
use crate::plane::Plane;
use crate::process::{guest, megabytes, write};

const COMPONENTS: usize = 50;
const FEW: usize = 500;
const MANY: usize = 5000;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// A program that gives the label `owner` to each ConfigMap with `bench=yes` in the namespace `default`.
    native: PathBuf,
    /// How often each is measured. The table has the medians.
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// The rows to measure.
    #[arg(long, value_delimiter = ',', default_value = "event,memory,scale,start")]
    rows: Vec<Row>,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Row {
    Event,
    Memory,
    Scale,
    Start,
}

pub(crate) async fn compare(arguments: &Arguments) {
    println!("| Measurement | Barbless | Compared with | Ratio |\n|---|---|---|---|");
    for row in &arguments.rows {
        let mut rounds = Vec::new();
        for _ in 0..arguments.rounds {
            rounds.push(Box::pin(row.measure(&arguments.native)).await);
        }
        let median = |of: fn(&[f64; 2]) -> f64| {
            let mut all = Vec::from_iter(rounds.iter().map(of));
            all.sort_by(f64::total_cmp);
            all[all.len() / 2]
        };
        let [ours, other, ratio] = [median(|it| it[0]), median(|it| it[1]), median(|it| it[0] / it[1])];
        println!("| {} | {ours:.2} | {other:.2} | {ratio:.2} |", row.title());
    }
}

impl Row {
    fn title(self) -> &'static str {
        match self {
            Self::Event => "CPU time from an event to its patch, ms, against the native controller",
            Self::Memory => "Memory of 50 components, MB, against 50 processes",
            Self::Scale => "CPU time of an event among 5,000 objects, ms, against 500",
            Self::Start => "Time for 5,000 objects at the start, s, against the native controller",
        }
    }

    async fn measure(self, native: &Path) -> [f64; 2] {
        let event_among = async |objects| Box::pin(of_barbless("object", objects)).await[0];
        match self {
            Self::Event => [event_among(0).await, Box::pin(native_event(native)).await],
            Self::Memory => Box::pin(memory(native)).await,
            Self::Scale => [event_among(MANY).await, event_among(FEW).await],
            Self::Start => [Box::pin(start(None)).await, Box::pin(start(Some(native))).await],
        }
    }
}

async fn native_event(native: &Path) -> f64 {
    let plane = Plane::start().await;
    let controller = plane.start_peer(native, "");
    measure(&plane, &controller, "object").await[0]
}

/// Seconds from the start of the program until all objects have their label, except one for which the hook fails.
async fn start(native: Option<&Path>) -> f64 {
    let plane = Plane::start().await;
    plane.create(MAPS, &config_map("bad", json!({"reads": "object", "bad": "yes"}))).await;
    let create = async |number| {
        plane.create(MAPS, &config_map(&format!("old-{number}"), json!({"reads": "object", "bench": "yes"}))).await;
    };
    futures::stream::iter(1..MANY).for_each_concurrent(16, create).await;
    add_labeller(&plane, "labeller.wasm", &guest("labeller.wasm")).await;
    let (mut maps, mut labelled) = (plane.watch("v1", "ConfigMap"), BTreeSet::new());
    let begun = Instant::now();
    let _program = native.map_or_else(|| plane.start_barbless_with_budget(), |it| plane.start_peer(it, ""));
    while labelled.len() < MANY - 1 {
        let map = maps.next().await.unwrap();
        labelled.extend(map["metadata"]["labels"]["owner"].is_string().then(|| map["metadata"]["name"].to_string()));
    }
    begun.elapsed().as_secs_f64()
}

/// The resident memory, after each controller has handled ten objects. Different programs would share no pages either.
async fn memory(native: &Path) -> [f64; 2] {
    let plane = Plane::start().await;
    plane.cluster.establish_crds().await.unwrap();
    for number in 0..COMPONENTS {
        Box::pin(add_component(&plane, &format!("labeller-{number}"))).await;
    }
    for number in 0..10 {
        plane.create(MAPS, &config_map(&format!("old-{number}"), json!({"bench": "yes"}))).await;
    }
    let resident = |program: &Child| megabytes(&program.id().unwrap().to_string(), "VmRSS:");
    let operator = plane.start_barbless_with_budget();
    plane.until_ready("deckhouse.io/v1alpha1", "Application", COMPONENTS).await;
    until_idle(&operator).await;
    let processes = Vec::from_iter((0..COMPONENTS).map(|_| plane.start_peer(native, "")));
    tokio::time::sleep(Duration::from_secs(5)).await;
    [resident(&operator), processes.iter().map(resident).sum()]
}

/// A package with a component of its own, and its Application and objects in a namespace of the same name.
async fn add_component(plane: &Plane, name: &str) {
    let mut component = guest("labeller.wasm");
    CustomSection { name: "package".into(), data: name.as_bytes().into() }.append_to_component(&mut component);
    let permission = json!({"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["watch", "patch"]});
    let manifest = json!({"type": "Application", "name": name, "version": "1.0.0", "permissions": [permission]});
    write(&plane.path(&format!("packages/{name}/package.yaml")), manifest.to_string().as_bytes());
    write(&plane.path(&format!("packages/{name}/hooks/labeller.wasm")), &component);
    plane.create("/api/v1/namespaces", &json!({"metadata": {"name": name}})).await;
    for number in 0..10 {
        let map = config_map(&format!("old-{number}"), json!({"reads": "object"}));
        plane.create(&format!("/api/v1/namespaces/{name}/configmaps"), &map).await;
    }
    let id = ApplicationId::new(name, "labeller").unwrap();
    plane.cluster.create_application(&id, name, "1.0.0", &json!({})).await.unwrap();
}
