//! Many applications on the development cluster, with one operator process and with several shards.
//!
//! `cargo bench --bench shards [-- --applications N --shards 1,3]`; `docs/reference/benchmarks.md` has the method. Needs Linux.
#![expect(clippy::unwrap_used, reason = "a benchmark that meets something unexpected ends")]
#![allow(clippy::print_stdout, reason = "a benchmark talks to people")]

#[path = "operator/applications.rs"]
mod applications;
#[path = "operator/process.rs"]
mod process;

use std::time::{Duration, Instant};

use applications::{CHANGES, all_ready, prepare, reactions};
use barbless_cluster::Cluster;
use barbless_devcluster::{Config, DevCluster};
use barbless_package::identity::Gvk;
use clap::Parser;
use process::{cpu_seconds, megabytes, start_operator, typical_hooks, write};

#[derive(Parser)]
struct Arguments {
    /// How many applications.
    #[arg(long, default_value_t = 10_000)]
    applications: usize,
    /// How many shards, each with a process; a row for each number.
    #[arg(long, value_delimiter = ',', default_value = "1,3")]
    shards: Vec<usize>,
    /// Cargo gives it.
    #[arg(long, hide = true)]
    bench: bool,
}

#[tokio::main]
async fn main() {
    let (arguments, component) = (Arguments::parse(), typical_hooks());
    println!("| shards | all ready | CPU until then | largest process | all, per application | reaction p50 | p99 |");
    println!("|---|---|---|---|---|---|---|");
    for shards in arguments.shards {
        Box::pin(measure(arguments.applications.max(1), shards, &component)).await;
    }
}

async fn measure(count: usize, shards: usize, component: &[u8]) {
    let api = DevCluster::start(Config::default()).await.unwrap();
    let cluster = Cluster::new(barbless_engine::setup::client_by(api.router(), "default"));
    let (server, folder) = (api.serve(([127, 0, 0, 1], 0).into()).await.unwrap(), tempfile::tempdir().unwrap());
    prepare(&cluster, folder.path(), 0, component).await;
    let mut operators = Vec::from_iter((0..shards).map(|replica| {
        let own = folder.path().join(replica.to_string());
        write(&own.join("kubeconfig"), server.kubeconfig(None).as_bytes());
        std::fs::copy(folder.path().join("config"), own.join("config")).unwrap();
        // All processes share the CPUs with the API.
        start_operator(&own, &format!("--packages=../packages --shards={shards} --lease-duration=2m"))
    }));
    let processes = Vec::from_iter(operators.iter().map(|it| it.id().unwrap().to_string()));
    let ended = futures::future::select_all(operators.iter_mut().map(|it| Box::pin(it.wait())));
    let measured = async {
        balanced(&cluster, shards).await;
        let begun = Instant::now();
        prepare(&cluster, folder.path(), count, component).await;
        all_ready(&cluster, count).await;
        let (ready, cpu) = (begun.elapsed(), processes.iter().map(|it| cpu_seconds(it)).sum::<f64>());
        tokio::time::sleep(Duration::from_secs(10)).await;
        let reactions = reactions(&cluster, count).await;
        let sizes = Vec::from_iter(processes.iter().map(|it| megabytes(it, "VmRSS:")));
        println!(
            "| {shards} | {ready:.0?} | {cpu:.0} s | {:.0} MB | {:.3} MB | {:.0?} | {:.0?} |",
            sizes.iter().copied().fold(0.0, f64::max),
            sizes.iter().sum::<f64>() / count as f64,
            reactions[CHANGES / 2],
            reactions[CHANGES * 99 / 100 - 1],
        );
    };
    tokio::select! {
        () = Box::pin(measured) => {}
        (status, ..) = ended => panic!("an operator has ended: {status:?}"),
    }
    api.stop().await;
}

/// Waits until each process holds a Lease of a shard, so that no application moves later.
async fn balanced(cluster: &Cluster, shards: usize) {
    loop {
        let leases =
            cluster.list(&Gvk::parse("coordination.k8s.io/v1", "Lease").unwrap(), Some("default"), "").await.unwrap();
        let counted = leases.iter().filter(|it| (it["metadata"]["name"] == "barbless") == (shards == 1));
        let holders =
            std::collections::BTreeSet::from_iter(counted.filter_map(|it| it["spec"]["holderIdentity"].as_str()));
        if holders.len() == shards {
            return;
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}
