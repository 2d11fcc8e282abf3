//! Renders, applies, rolls back and removes the release of an application.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex, MutexGuard};

use barbless_cluster::InventoryCheck;
use barbless_lifecycle::event::{Event, Failure};
use barbless_package::manifest::endpoint::endpoints;
use barbless_package::queue::Time;
use barbless_release::application::status::Publication;
use barbless_release::release::prune_protection::PruneProtection;
use barbless_release::release::{InventoryItem, ReleaseObject};

use self::planning::Planned;
use super::environment::{Environment, cluster_failure, locked};
use super::gate::Gate;
use super::health::HealthMonitor;
use super::hook_run::HookRunner;
use super::package::Packages;

mod adoption;
pub(crate) mod after_render;
pub(crate) mod apply;
mod attempt;
pub(crate) mod comparison;
pub(crate) mod crds;
mod delete_hooks;
pub(crate) mod drift;
mod executor;
mod generated;
mod helm_hooks;
mod manifests;
mod origin;
mod passwords;
pub(crate) mod planning;
mod preflight;
pub(crate) mod progress;
pub(crate) mod remaining;
pub(crate) mod removal;
mod rename;
pub(crate) mod repair;
mod resumption;
pub(crate) mod revision_hooks;
pub(crate) mod rollback;
mod stored;
pub(crate) mod surviving_hooks;
pub(crate) mod terminating;
pub(crate) mod unavailable;

/// The release of one application.
pub(crate) struct Release {
    env: Arc<Environment>,
    gate: Arc<Gate>,
    packages: Arc<Packages>,
    runner: Arc<HookRunner>,
    health: Arc<HealthMonitor>,
    cache: Mutex<ReleaseCache>,
    surviving_hooks: surviving_hooks::SurvivingHooks,
    /// Asks the running apply to look for missing Secrets.
    pub(crate) repair_due: tokio::sync::Notify,
    /// The number of objects in the last apply.
    pub(crate) objects: Arc<AtomicUsize>,
}

/// What the last render or apply found. A new process finds all of it again.
#[derive(Default)]
pub(crate) struct ReleaseCache {
    /// What checks, repairs and `inspect` compare the cluster with. An apply gets its plan from the lifecycle.
    pub(crate) planned: Option<Arc<Planned>>,
    /// The objects of the last revision that have to be in the cluster.
    lasting: Option<Arc<[InventoryItem]>>,
    /// The last render found Secrets of the release, but no records.
    awaits_records: bool,
    /// The last render found no records under the release name, and no apply has followed it yet.
    expects_first_revision: bool,
    /// The record has the edit of a Secret that no check or render has seen.
    has_unrendered_edit: bool,
    /// When a generated certificate is due for renewal.
    next_renewal: Option<Time>,
    /// The objects that an uninstall has deleted without waiting. A new process does not wait for them.
    remaining: Vec<barbless_package::identity::ObjectRef>,
}

impl Release {
    pub(crate) fn new(runner: Arc<HookRunner>, health: Arc<HealthMonitor>) -> Self {
        Self {
            env: runner.env.clone(),
            gate: runner.gate.clone(),
            packages: runner.packages.clone(),
            runner,
            health,
            cache: Mutex::default(),
            surviving_hooks: Default::default(),
            repair_due: Default::default(),
            objects: Arc::default(),
        }
    }

    /// Tells the loop what the status shows of a revision whose objects are in the cluster.
    async fn publish(&self, objects: &[ReleaseObject], settings: Publication, outputs: BTreeMap<String, String>) {
        let publication =
            Publication { endpoints: endpoints(objects.iter().map(|it| &it.object)), outputs, ..settings };
        // A dry run has no inbox.
        let _ = self.env.events.send(Event::Published(Box::new(publication))).await;
    }

    async fn check_inventory(&self, items: &[InventoryItem]) -> Result<InventoryCheck, Failure> {
        Box::pin(self.env.cluster.check_inventory(&self.env.id, items, &PruneProtection::On))
            .await
            .map_err(cluster_failure)
    }

    pub(crate) fn cache(&self) -> MutexGuard<'_, ReleaseCache> {
        locked(&self.cache)
    }
}

/// The objects of an inventory that do not go by themselves.
fn lasting(inventory: Vec<InventoryItem>) -> Arc<[InventoryItem]> {
    inventory.into_iter().filter(|item| !item.transient).collect()
}
