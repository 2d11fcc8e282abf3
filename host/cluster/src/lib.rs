//! Talks to the Kubernetes API.
//!
//! It performs what the pure crates decided: a hook's operation, a release plan, a watch, the removal of an
//! application. It does not choose the next step of a lifecycle. Objects are `serde_json::Value`; no type of kube is in a
//! signature here except the client that a [`Cluster`] is made of and the `ApiResource` of a resolved kind.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

use std::sync::{Arc, OnceLock};

use barbless_package::identity::Gvk;

mod application;
mod approval;
mod bounded_list;
mod capabilities;
mod catalogue;
mod crd_owner;
mod diagnosis;
mod discovery;
mod drift;
mod error;
mod event;
mod expiring;
mod finalizers;
mod former_marks;
mod gate;
mod hook_secrets;
mod input;
mod inventory;
mod latency;
mod lease;
mod limits;
mod live_objects;
mod module;
mod patch_collector;
mod policy;
mod predicted;
mod preview;
mod rbac;
mod recent;
mod record;
mod release;
mod request;
mod retry;
mod review;
mod seen;
mod served;
mod standalone;
mod stateful_sets;
mod transport;
mod trust;
mod user_objects;
mod warnings;
mod watch;
mod webhooks;
mod write_recovery;

#[cfg(test)]
mod tests;

pub use application::{ApplicationEvent, MalformedApplication};
pub use approval::{ApprovalChange, approval_object, attachment_approval_object};
#[doc(inline)]
pub use barbless_api::crd;
#[doc(inline)]
pub use barbless_release::release::forecast::{Foreseen, PlannedChange, Role, SettledField};
pub use bounded_list::ListBound;
pub use capabilities::Capabilities;
pub use crd::{Application, ApplicationSpec, ApplicationStatus, FINALIZER, crds};
pub use diagnosis::LeaseHolder;
pub use discovery::Resource;
pub use error::{ApiError, Cause, ConflictingField, Error, FieldConflict};
pub use event::EventType;
pub use finalizers::{FinalizerWriter, Swept};
pub use former_marks::renamed;
pub use gate::Fence;
pub use inventory::{InventoryCheck, SelectivePurge};
pub use inventory::{PurgeLevel, PurgeLine, PurgeReport};
pub use lease::{Claim, Lease, PROCESS_ANNOTATION};
pub use module::{MODULE, MODULE_CONFIG, SeenModule};
pub use patch_collector::writer::{HookWrite, HookWriter};
pub use patch_collector::{Jq, JqFailure, WriteCheck};
pub use policy::stored_exemptions;
pub use predicted::{PredictedWrites, ReplacedPredictions};
pub use preview::{ForeseenOperation, harmless};
pub use record::ChangeAttempt;
pub use record::{Confirmation, ExpectedHistory, Fencing, Guards, ReleaseStore, RevisionFence};
pub use record::{
    HEARTBEAT, HelmMarks, HelmRelease, HookPhase, HookRun, NewRevision, Record, RecordError, RecordedHook,
    SIGN_RECORDS, SavedState, SuspendedRelease, adopt_fields, helm_marks,
};
pub use record::{ListedRelease, RecordSnapshot, UnrecordedValues};
pub use release::{
    AfterRemoval, Applied, ApplyPolicy, Change, ClaimLists, DeployError, Foreign, PodTrouble, Progress, ReadyFn,
    ReleaseError, ReleaseOptions, ReleaseWriter, Remaining, Removed, SeeFn, UnownedObjects,
};
pub use review::{Access, User};
pub use seen::SeenApplication;
pub use transport::Transport;
pub use trust::{StoredKeys, TrustStore};
pub use watch::{Observation, WatchEvent, WatchSpec};

/// A connection to a cluster. A clone is cheap and shares the client and what is known about kinds.
#[derive(Clone)]
pub struct Cluster {
    inner: Arc<Inner>,
    /// The connection of the host itself, if this one impersonates.
    host: Option<Arc<Self>>,
    /// The Application whose status, finalizers and requests it writes.
    application: application::ApplicationBinding,
    /// See [`Self::load_record_key`].
    record_key: record::CurrentKey,
    /// See [`Self::for_prediction`].
    predicted: Option<PredictedWrites>,
    /// See [`Self::take_warnings`].
    warnings: warnings::ApiWarnings,
}

struct Inner {
    /// Asks again what was not answered.
    client: kube::Client,
    /// Asks once: a watch goes on by itself.
    plain: Transport,
    /// The client of watches, from its first use on.
    watches: OnceLock<kube::Client>,
    patience: watch::WatchTimeouts,
    discovery: discovery::Discovery,
    hubs: watch::Hubs,
    watch_memory: watch::WatchMemory,
    changed: watch::ChangedObjects,
    recent: recent::Recent,
    version: expiring::Expiring<String>,
    /// The RBAC rules that this connection has in all namespaces.
    cluster_rules: expiring::Expiring<Vec<serde_json::Value>>,
    write_latency: latency::WriteLatency,
}

impl Cluster {
    /// Makes a connection of a client, or of a [`Transport`] around one.
    #[must_use]
    pub fn new(transport: impl Into<Transport>) -> Self {
        Self::connect(transport.into(), watch::WatchTimeouts::default())
    }

    fn connect(transport: Transport, patience: watch::WatchTimeouts) -> Self {
        Self {
            host: None,
            application: application::ApplicationBinding::Any,
            record_key: record::CurrentKey::default(),
            predicted: None,
            warnings: warnings::ApiWarnings::default(),
            inner: Arc::new(Inner {
                client: retry::with_retries(&transport).into_client(),
                plain: transport,
                watches: OnceLock::new(),
                patience,
                discovery: discovery::Discovery::default(),
                hubs: watch::Hubs::default(),
                watch_memory: watch::WatchMemory::default(),
                changed: watch::ChangedObjects::default(),
                recent: recent::Recent::default(),
                version: expiring::Expiring::default(),
                cluster_rules: expiring::Expiring::default(),
                write_latency: latency::WriteLatency::default(),
            }),
        }
    }

    /// The client. It asks again what the API server was too busy for, or did not answer.
    #[must_use]
    pub fn client(&self) -> &kube::Client {
        &self.inner.client
    }

    /// A new connection with the same credentials and record key, on which every write is a dry run.
    #[must_use]
    pub fn for_dry_runs(&self) -> Self {
        // Around `self.client()`, each retry would be retried.
        Self {
            record_key: self.record_key.clone(),
            host: self.host.as_ref().map(|it| Arc::new(it.for_dry_runs())),
            ..Self::new(harmless(self.inner.plain.clone().into_client()))
        }
    }

    /// What the cluster serves for a kind. Asks the API server only for what is not known yet.
    ///
    /// # Errors
    /// [`Error::KindNotServed`], or if the API server refuses or does not answer.
    pub async fn resolve(&self, gvk: &Gvk) -> Result<Resource, Error> {
        self.inner.discovery.resolve(self, gvk).await
    }

    /// Looks up a kind whose CRD may have been established a moment ago. Discovery can list it some seconds later.
    pub(crate) async fn resolve_new(&self, gvk: &Gvk) -> Result<Resource, Error> {
        let until = tokio::time::Instant::now() + limits::SERVED_WAIT;
        loop {
            match self.resolve(gvk).await {
                Err(Error::KindNotServed { .. }) if tokio::time::Instant::now() < until => {
                    // A miss is cached for this long.
                    tokio::time::sleep(limits::DISCOVERY_MISS).await;
                }
                resolved => return resolved,
            }
        }
    }

    /// All kinds of the API version of `gvk`; none if that is not served.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn kinds_beside(&self, gvk: &Gvk) -> Result<Vec<Resource>, Error> {
        self.inner.discovery.kinds(self, gvk).await
    }

    /// What is known about kinds.
    pub(crate) fn discovery(&self) -> &discovery::Discovery {
        &self.inner.discovery
    }

    /// Forgets what is known about kinds: definitions were just applied or removed.
    pub fn forget_kinds(&self) {
        self.inner.discovery.forget();
    }
}

impl std::fmt::Debug for Cluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cluster").finish_non_exhaustive()
    }
}
