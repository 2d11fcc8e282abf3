//! `barbless operator` as a process, with hundreds of applications on a real API server.
//!
//! `cargo bench --bench operator [-- --applications 50,500,2000] [-- --idle SECONDS]`; `docs/reference/benchmarks.md` says what each
//! column means. Needs what `tests/envtest/build` builds, and Linux.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a benchmark that meets something unexpected ends")]
#![allow(clippy::print_stdout, reason = "a benchmark talks to people")]
#![allow(dead_code, reason = "the module is that of the tests, and not all of it is needed here")]

#[path = "operator/applications.rs"]
mod applications;
#[path = "../../tests/it/support/envtest.rs"]
mod envtest;
#[path = "operator/process.rs"]
mod process;
#[path = "operator/requests.rs"]
mod requests;
#[path = "operator/soak.rs"]
mod soak;

use std::time::{Duration, Instant};

use applications::{CHANGES, TEMPLATES, all_ready, id, prepare, reactions};
use barbless_cluster::Cluster;
use clap::Parser;
use futures::StreamExt as _;
use process::{cpu_seconds, megabytes, start_operator, typical_hooks, write};
use requests::{print_requests, requests};

#[derive(Parser)]
struct Arguments {
    /// How many applications; a row for each number.
    #[arg(long, value_delimiter = ',', default_value = "50,500,2000")]
    applications: Vec<usize>,
    /// Seconds at rest that are measured; within 300 each application looks for missing objects.
    #[arg(long, default_value_t = 300)]
    idle: u64,
    /// Also install the same objects with `helm install`, on a control plane of its own.
    #[arg(long)]
    helm: bool,
    /// Instead of the rest, change settings once a second for this many minutes, and print what the operator holds.
    #[arg(long, value_name = "MINUTES")]
    soak: Option<u64>,
    /// Cargo gives it.
    #[arg(long, hide = true)]
    bench: bool,
}

#[tokio::main]
async fn main() {
    let arguments = Arguments::parse();
    let component = typical_hooks();
    if let Some(minutes) = arguments.soak {
        return Box::pin(soak::run(arguments.applications[0].max(1), minutes, &component)).await;
    }
    println!(
        "| applications | all ready | CPU until then | CPU of API server and etcd | resident | peak | idle CPU | idle requests, \
         each a minute | reaction p50 | p99 |\n|---|---|---|---|---|---|---|---|---|---|"
    );
    for count in arguments.applications {
        let idle = Duration::from_secs(arguments.idle.max(1));
        let row = Box::pin(measure(count.max(1), idle, &component));
        tokio::time::timeout(idle + Duration::from_secs(1800), row).await.expect("the applications become ready");
        if arguments.helm {
            Box::pin(measure_helm(count.max(1))).await;
        }
    }
}

async fn measure(count: usize, idle: Duration, component: &[u8]) {
    let Ok(envtest::Source::Programs(programs)) = envtest::source() else { panic!("run tests/envtest/build first") };
    let programs = envtest::Programs::new(&programs).unwrap();
    let (_plane, servers) = programs.start(&["deployment-controller", "replicaset-controller"]).await.unwrap();
    let cpu_of_servers = || servers.iter().map(|server| cpu_seconds(&server.id)).sum::<f64>();
    let cluster = Cluster::new(kube::Client::try_from(programs.config().await).unwrap());
    let folder = tempfile::tempdir().unwrap();
    prepare(&cluster, folder.path(), count, component).await;
    std::fs::write(folder.path().join("kubeconfig"), programs.kubeconfig()).unwrap();

    let before = requests(&cluster).await;
    let (begun, servers_before) = (Instant::now(), cpu_of_servers());
    let mut operator = start_operator(folder.path(), "--packages=packages");
    let process = operator.id().unwrap().to_string();
    tokio::select! {
        () = all_ready(&cluster, count) => {}
        ended = operator.wait() => panic!("the operator has ended: {ended:?}"),
    }
    let (ready, cpu, cpu_of_servers) = (begun.elapsed(), cpu_seconds(&process), cpu_of_servers() - servers_before);

    // Events and health watches follow the condition.
    tokio::time::sleep(Duration::from_secs(2)).await;
    let installed = requests(&cluster).await;
    tokio::time::sleep(idle).await;
    let idle_cpu = (cpu_seconds(&process) - cpu) / idle.as_secs_f64() * 100.0;
    let idle_requests = (requests(&cluster).await.values().sum::<f64>() - installed.values().sum::<f64>())
        / count as f64
        / (idle.as_secs_f64() / 60.0);
    let reactions = reactions(&cluster, count).await;
    println!(
        "| {count} | {ready:.1?} | {cpu:.1} s | {cpu_of_servers:.1} s | {:.0} MB | {:.0} MB | {idle_cpu:.1} % | \
         {idle_requests:.2} | {:.0?} | {:.0?} |",
        megabytes(&process, "VmRSS:"),
        megabytes(&process, "VmHWM:"),
        reactions[CHANGES / 2],
        reactions[CHANGES * 99 / 100 - 1],
    );
    print_requests(&before, &installed, count);
}

/// As many at a time as the operator starts.
async fn measure_helm(count: usize) {
    let Ok(envtest::Source::Programs(programs)) = envtest::source() else { panic!("run tests/envtest/build first") };
    let programs = envtest::Programs::new(&programs).unwrap();
    let (_plane, servers) = programs.start(&["deployment-controller", "replicaset-controller"]).await.unwrap();
    let cpu_of_servers = || servers.iter().map(|server| cpu_seconds(&server.id)).sum::<f64>();
    let cluster = Cluster::new(kube::Client::try_from(programs.config().await).unwrap());
    for id in (0..count).map(id) {
        cluster.ensure_namespace(id.namespace()).await.unwrap();
    }
    let folder = tempfile::tempdir().unwrap();
    for (path, text) in [
        ("kubeconfig", &*programs.kubeconfig()),
        ("app/Chart.yaml", "{apiVersion: v2, name: app, version: 1.0.0}"),
        ("app/values.yaml", "internal: {word: ''}"),
        ("app/templates/all.yaml", &TEMPLATES.replace(".Application.Instance.Name", ".Release.Name")),
    ] {
        write(&folder.path().join(path), text.as_bytes());
    }
    let before = requests(&cluster).await;
    let (begun, servers_before, own_before) = (Instant::now(), cpu_of_servers(), cpu_seconds("self"));
    let install = async |number| {
        let (id, mut helm) = (id(number), tokio::process::Command::new("helm"));
        helm.args(["install", id.name(), "./app", "-n", id.namespace(), "--wait", "--kubeconfig=kubeconfig"]);
        let output = helm.current_dir(folder.path()).output().await.unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    };
    futures::stream::iter(0..count).for_each_concurrent(16, install).await;
    let (cpu, cpu_of_servers) = (cpu_seconds("self") - own_before, cpu_of_servers() - servers_before);
    println!("| {count} with Helm | {:.1?} | {cpu:.1} s | {cpu_of_servers:.1} s |", begun.elapsed());
    print_requests(&before, &requests(&cluster).await, count);
}
