//! Renders, applies, rolls back and removes the release of an application.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex, MutexGuard};

use barbless_domain::endpoint::Endpoint;
use barbless_domain::queue::Time;
use barbless_domain::release::InventoryItem;
use serde_json::Value;
use tokio::sync::watch;

use self::planning::Planned;
use super::environment::{Environment, locked};
use super::gate::Gate;
use super::health::HealthMonitor;
use super::hooks::HookRunner;
use super::package::Packages;

mod adoption;
mod after_render;
pub(crate) mod apply;
pub(crate) mod crds;
mod delete_hooks;
pub(crate) mod drift;
mod executor;
mod generated;
mod manifests;
pub(crate) mod planning;
mod progress;
pub(crate) mod remaining;
pub(crate) mod removal;
pub(crate) mod rollback;
mod standalone;
pub(crate) mod terminating;

/// The release of one application.
pub(crate) struct Release {
    env: Arc<Environment>,
    gate: Arc<Gate>,
    packages: Arc<Packages>,
    runner: Arc<HookRunner>,
    health: Arc<HealthMonitor>,
    cache: Mutex<ReleaseCache>,
    /// The number of objects in the last apply.
    pub(crate) objects: Arc<AtomicUsize>,
    /// The outputs of the applied release. They can change while the rest of the status does not.
    pub(crate) outputs: watch::Sender<BTreeMap<String, String>>,
}

/// What the last render or apply found. A new process finds all of it again.
#[derive(Default)]
pub(crate) struct ReleaseCache {
    pub(crate) planned: Option<Arc<Planned>>,
    /// The effective settings and the addresses of the objects in the cluster.
    pub(crate) published: Option<(Arc<Value>, Vec<Endpoint>)>,
    /// The objects of the last revision that have to be in the cluster.
    lasting: Option<Arc<[InventoryItem]>>,
    /// The last render found Secrets of the release, but no records.
    awaits_records: bool,
    /// When a generated certificate is due for renewal.
    next_renewal: Option<Time>,
    /// The objects that an uninstall has deleted without waiting. A new process does not wait for them.
    remaining: Vec<barbless_domain::identity::ObjectRef>,
}

impl Release {
    pub(crate) fn new(runner: Arc<HookRunner>, health: Arc<HealthMonitor>) -> Self {
        let (env, gate, packages) = (runner.env.clone(), runner.gate.clone(), runner.packages.clone());
        let (cache, objects, outputs) = Default::default();
        Self { env, gate, packages, runner, health, cache, objects, outputs }
    }

    fn publish_outputs(&self, outputs: BTreeMap<String, String>) {
        self.outputs.send_if_modified(|it| std::mem::replace(it, outputs) != *it);
    }

    pub(crate) fn cache(&self) -> MutexGuard<'_, ReleaseCache> {
        locked(&self.cache)
    }
}

/// The objects of an inventory that do not go by themselves.
fn lasting(inventory: Vec<InventoryItem>) -> Arc<[InventoryItem]> {
    inventory.into_iter().filter(|item| !item.transient).collect()
}
