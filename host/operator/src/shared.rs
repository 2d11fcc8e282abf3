//! The state that all parts of an operator share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use barbless_catalog::Catalogue;
use barbless_cluster::{Cluster, Fence};
use barbless_engine::reconciler::{AutoGrant, KnownApprovals, PermissionSink, Registrar, Services};
use barbless_package::identity::ApplicationId;
use barbless_package::replicas::shard::Shard;
use barbless_release::release::revocation::PrunedApprovals;

use crate::config::Config;
use crate::fleet::Fleet;
use crate::modules::Modules;

pub use barbless_inspect::endpoint::LEASE;

/// What all parts of an operator work with, in every replica.
#[derive(Debug)]
pub struct Shared {
    /// What it was started with.
    pub config: Config,
    /// The cluster, for what every replica may do.
    pub cluster: Cluster,
    /// What applications share. Their cluster takes writes only from the leader.
    pub services: Arc<Services>,
    /// Where packages come from.
    pub catalogue: Catalogue,
    /// The applications.
    pub fleet: Fleet,
    pub(crate) registrar: Arc<Registrar>,
    pub(crate) fence: Fence,
    /// Cancelled once this replica no longer needs a running leader to get the machine code of the modules.
    pub(crate) preloaded: tokio_util::sync::CancellationToken,
    /// The shard count that this process announces if it leads.
    pub(crate) shard_count: u32,
    /// The shards whose applications run here.
    pub(crate) shards: tokio::sync::watch::Sender<BTreeMap<Shard, Fence>>,
    /// They start once their release records are signed.
    pub(crate) being_signed: tokio::sync::watch::Sender<BTreeSet<ApplicationId>>,
    pub(crate) approvals: tokio::sync::watch::Sender<KnownApprovals>,
    pub(crate) pruned_approvals: tokio::sync::watch::Sender<PrunedApprovals>,
    pub(crate) permission_sink: OnceLock<Arc<dyn PermissionSink>>,
}

impl Shared {
    /// Grants packages whatever they turn out to need, and reports it. Only for a cluster inside this process.
    pub fn grant_on_demand(&self, sink: Arc<dyn PermissionSink>) {
        self.permission_sink.get_or_init(|| sink);
    }

    pub(crate) fn auto_grant(&self, package: &str) -> Option<AutoGrant> {
        self.permission_sink.get().map(|sink| AutoGrant::reporting(sink, package))
    }

    /// Whether this process holds the Lease.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.fence.is_open()
    }

    /// The shards whose applications this process reconciles. Without sharding, the leader has one.
    #[must_use]
    pub fn held_shards(&self) -> Vec<Shard> {
        if self.shard_count == 1 {
            return Vec::from_iter(self.is_leader().then_some(Shard::ALL));
        }
        self.shards.borrow().iter().filter(|(_, fence)| fence.is_open()).map(|(shard, _)| *shard).collect()
    }

    /// Its modules, if it has any.
    #[must_use]
    pub fn modules(&self) -> Option<&Modules> {
        self.config.modules.as_deref()
    }

    /// Whether it knows all Applications, and so could take over.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.fleet.is_synced()
    }
}
