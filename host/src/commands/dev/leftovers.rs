//! Finds what remains in the cluster at the end of `dev --once`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use barbless_cluster::Cluster;
use barbless_engine::report::Report;
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_release::leftovers::Leftovers;
use serde_json::Value;

/// How long the garbage of a deleted application may take to be collected.
const COLLECTION: Duration = Duration::from_secs(15);

/// All objects of the cluster that somebody made, as words.
pub(super) async fn everything(cluster: &Cluster) -> Result<BTreeSet<String>, Report> {
    Ok(listed(cluster).await?.iter().map(ToString::to_string).collect())
}

pub(super) async fn listed(cluster: &Cluster) -> Result<Vec<ObjectRef>, Report> {
    let all = cluster.list_everything().await?;
    // Events tell of the past, and endpoints follow services by themselves.
    Ok(all.into_iter().filter(|object| object.gvk.kind != "Event").collect())
}

/// The StatefulSets of all namespaces. Their PVCs do not say who created them.
pub(super) async fn stateful_sets(cluster: &Cluster) -> Result<Vec<Value>, Report> {
    let gvk = Gvk { group: "apps".to_owned(), version: "v1".to_owned(), kind: "StatefulSet".to_owned() };
    Ok(cluster.list(&gvk, None, "").await?)
}

/// What exists now and did not before. Waits for the garbage collector.
pub(super) async fn leftovers(
    cluster: &Cluster,
    before: &BTreeSet<String>,
    stateful_sets: &[Value],
) -> Result<Leftovers, Report> {
    let deadline = Instant::now() + COLLECTION;
    // Global hooks are never disabled.
    let of_global = [ApplicationId::MODULE_PREFIX, ApplicationId::GLOBAL].concat();
    loop {
        let mut remaining = BTreeMap::new();
        let (of_user, new): (Vec<_>, Vec<_>) =
            listed(cluster).await?.into_iter().partition(|object| before.contains(&object.to_string()));
        for object in new {
            let live =
                cluster.get(&object).await?.filter(|live| live["metadata"]["labels"][INSTANCE_LABEL] != of_global);
            remaining.extend(live.map(|live| (object, live)));
        }
        let left = Leftovers::beside(&of_user, &remaining, stateful_sets);
        if left.unexpected.is_empty() || Instant::now() > deadline {
            return Ok(left);
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
