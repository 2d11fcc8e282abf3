//! Whether memory, descriptors and the data folder level off under steady changes.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use barbless_cluster::{Cluster, WatchEvent, WatchSpec};
use barbless_package::identity::Gvk;
use futures::StreamExt as _;
use serde_json::json;

use crate::applications::{all_ready, id, prepare};
use crate::envtest;
use crate::process::{megabytes, start_operator};

/// Minutes between two rows.
const STEP: u64 = 5;

pub(crate) async fn run(count: usize, minutes: u64, component: &[u8]) {
    let Ok(envtest::Source::Programs(programs)) = envtest::source() else { panic!("run tests/envtest/build first") };
    let programs = envtest::Programs::new(&programs).unwrap();
    let (_plane, _servers) = programs.start(&["deployment-controller", "replicaset-controller"]).await.unwrap();
    let cluster = Cluster::new(kube::Client::try_from(programs.config().await).unwrap());
    let folder = tempfile::tempdir().unwrap();
    prepare(&cluster, folder.path(), count, component).await;
    std::fs::write(folder.path().join("kubeconfig"), programs.kubeconfig()).unwrap();
    let operator = start_operator(folder.path(), "--packages=packages --lease-duration=2m");
    let process = operator.id().unwrap().to_string();
    all_ready(&cluster, count).await;

    let mut maps = cluster.watch(WatchSpec::all(Gvk::parse("v1", "ConfigMap").unwrap(), None)).boxed();
    let (begun, mut changes, mut seconds) = (Instant::now(), 0, tokio::time::interval(Duration::from_secs(1)));
    println!("| Minute | Changes | Anonymous memory, MB | Descriptors | Data folder, MB |\n|---|---|---|---|---|");
    for minute in (0..=minutes / STEP).map(|row| row * STEP) {
        while begun.elapsed().as_secs() < minute * 60 {
            seconds.tick().await;
            let word = format!("word-{changes}");
            cluster.change_settings(&id(changes % count), &json!({"word": word})).await.unwrap();
            let is_word = |it: &serde_json::Value| it["data"]["word"] == word;
            let applied = async {
                loop {
                    match maps.next().await {
                        Some(WatchEvent::Applied(map)) if is_word(&map) => return,
                        Some(WatchEvent::Synced(all)) if all.iter().any(|it| is_word(it)) => return,
                        _ => {}
                    }
                }
            };
            tokio::time::timeout(Duration::from_secs(120), applied).await.expect("the change is applied");
            changes += 1;
        }
        let descriptors = std::fs::read_dir(format!("/proc/{process}/fd")).unwrap().count();
        let (memory, data) = (megabytes(&process, "RssAnon:"), used_bytes(&folder.path().join("data")) / 1_000_000);
        println!("| {minute} | {changes} | {memory:.0} | {descriptors} | {data} |");
    }
}

fn used_bytes(path: &Path) -> u64 {
    let below = path.read_dir().into_iter().flatten().flatten().map(|it| used_bytes(&it.path()));
    path.metadata().map_or(0, |it| it.blocks() * 512) + below.sum::<u64>()
}
