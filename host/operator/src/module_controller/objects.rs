//! Modules and ModuleConfigs as a watch shows them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use barbless_cluster::{Cluster, MODULE, SeenModule, WatchEvent, WatchSpec, crd};
use barbless_lifecycle::converge::Provided;
use barbless_package::package::requirement::parse_version;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use serde_json::Value;

use crate::modules::Modules;
use crate::shared::Shared;

/// All objects of a cluster-scoped kind of ours, each as much as is needed of it.
pub(crate) struct Objects<T> {
    kind: &'static str,
    events: BoxStream<'static, WatchEvent>,
    read: fn(&Value) -> T,
    pub(super) by_name: BTreeMap<String, T>,
}

impl<T> Objects<T> {
    pub(super) fn watch(cluster: &Cluster, kind: &'static str, read: fn(&Value) -> T) -> Self {
        Self {
            kind,
            events: cluster.watch(WatchSpec::all(crd::gvk(kind), None)).boxed(),
            read,
            by_name: BTreeMap::new(),
        }
    }

    /// Waits for a change, the first of which is the complete list; gives the names that it may concern. Safe to cancel.
    pub(super) async fn changed(&mut self) -> Vec<String> {
        let name = |object: &Arc<Value>| object["metadata"]["name"].as_str().unwrap_or_default().to_owned();
        loop {
            let (mut names, objects) = match self.events.next().await {
                Some(WatchEvent::Synced(all)) => (std::mem::take(&mut self.by_name).into_keys().collect(), all),
                Some(WatchEvent::Applied(object)) => (Vec::new(), vec![object]),
                Some(WatchEvent::Deleted(object)) => {
                    self.by_name.remove(&name(&object));
                    (vec![name(&object)], Vec::new())
                }
                Some(WatchEvent::Failed { reason, message }) => {
                    tracing::warn!(reason, error = message, "watching {}s", self.kind);
                    continue;
                }
                None => std::future::pending().await,
            };
            names.extend(objects.iter().map(name));
            self.by_name.extend(objects.iter().map(|object| (name(object), (self.read)(object))));
            return names;
        }
    }
}

/// Tells a replica without a scheduler which modules the leader has installed: it admits Applications, too. Never ends.
pub(crate) async fn stand_by(shared: &Shared, modules: &Modules) {
    let mut objects = Objects::watch(&shared.cluster, MODULE, SeenModule::of);
    let mut sets = modules.current.subscribe();
    objects.changed().await;
    loop {
        let set = modules.set();
        let installed = set.graph.iter().filter_map(|(_, module)| {
            let version = objects.by_name.get(&module.name)?.recorded().provides()?;
            Some((module.name.clone(), parse_version(version).ok()?))
        });
        shared.fleet.provide(Provided { modules: installed.collect(), ..Provided::default() }, BTreeSet::new());
        tokio::select! {
            _ = objects.changed() => {}
            _ = sets.changed() => {}
        }
    }
}
