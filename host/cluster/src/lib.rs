//! Talks to the Kubernetes API.
//!
//! It performs what `barbless-domain` decided: a hook's operation, a release plan, a watch, the removal of an
//! application. It does not choose the next step of a lifecycle. Objects are `serde_json::Value`; no type of kube is in a
//! signature here except the client that a [`Cluster`] is made of and the `ApiResource` of a resolved kind.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

use std::sync::{Arc, OnceLock};

use barbless_domain::identity::Gvk;
use barbless_domain::release::prune_protection::PruneProtection;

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
mod hook_writer;
mod input;
mod inventory;
mod latency;
mod lease;
mod limits;
mod live_objects;
mod module;
mod perform;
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
pub use barbless_domain::release::forecast::{Foreseen, PlannedChange, Role, SettledField};
pub use bounded_list::ListBound;
pub use capabilities::Capabilities;
pub use crd::{Application, ApplicationSpec, ApplicationStatus, FINALIZER, crds};
pub use diagnosis::LeaseHolder;
pub use discovery::Resource;
pub use drift::Edit;
pub use error::{ApiError, Cause, ConflictingField, Error, FieldConflict};
pub use event::EventType;
pub use finalizers::{FinalizerWriter, Swept};
pub use former_marks::renamed;
pub use gate::Fence;
pub use hook_writer::{HookWrite, HookWriter};
pub use inventory::{InventoryCheck, SelectivePurge};
pub use inventory::{PurgeLevel, PurgeLine, PurgeReport};
pub use lease::{Claim, Lease, PROCESS_ANNOTATION};
pub use module::{MODULE, MODULE_CONFIG, SeenModule};
pub use perform::{Jq, JqFailure, WriteCheck};
pub use policy::stored_exemptions;
pub use predicted::{PredictedWrites, ReplacedPredictions};
pub use preview::{ForeseenOperation, harmless};
pub use record::ChangeAttempt;
pub use record::RevisionFence;
pub use record::{
    HEARTBEAT, HelmMarks, HelmRelease, HookPhase, HookRun, NewRevision, Record, RecordError, RecordedHook,
    SIGN_RECORDS, SuspendedRelease, adopt_fields, helm_marks,
};
pub use record::{ListedRelease, RecordSnapshot, UnrecordedValues};
pub use release::{
    AfterRemoval, Applied, Change, DeployError, Foreign, PodTrouble, Progress, ReadyFn, ReleaseError, ReleaseOptions,
    Remaining, Removed, SeeFn,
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
    /// See [`Self::with_application_uid`].
    application_uid: Option<Arc<str>>,
    /// See [`Self::with_local_application`].
    local_annotations: Option<standalone::LocalAnnotations>,
    /// See [`Self::with_verified_hooks`].
    verified_hooks: Option<Arc<Vec<serde_json::Value>>>,
    /// See [`Self::with_record_source`].
    record_source: Option<Arc<str>>,
    /// See [`Self::with_record_snapshot`].
    record_snapshot: Option<Arc<RecordSnapshot>>,
    /// See [`Self::listing_claims_once`].
    claim_lists: Option<Arc<release::ClaimLists>>,
    /// See [`Self::expecting_first_revision`].
    expects_first_revision: bool,
    /// See [`Self::taking_unowned_objects`].
    takes_unowned_objects: bool,
    /// See [`Self::with_prune_protection`].
    prune_protection: PruneProtection,
    /// See [`Self::with_revision_fence`].
    revision_fence: Option<Arc<RevisionFence>>,
    /// See [`Self::with_confirmed_plan`].
    confirmed_plan: Option<Arc<barbless_domain::release::scope::PlanScope>>,
    /// See [`Self::with_attempt`].
    attempt: Option<Arc<ChangeAttempt>>,
    /// See [`Self::load_record_key`].
    record_key: record::CurrentKey,
    /// See [`Self::with_write_check`].
    write_check: Option<Arc<dyn WriteCheck>>,
    /// See [`HookWriter::new`].
    release_access: barbless_domain::release::access::ReleaseAccess,
    /// See [`HookWriter::new`].
    hook_managers: Option<Arc<barbless_domain::operation::managers::HookManagers>>,
    /// See [`Self::with_predicted_writes`].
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
    /// Makes a connection of a client.
    #[must_use]
    pub fn new(client: kube::Client) -> Self {
        Self::with_transport(Transport::new(client))
    }

    /// The same for a client with layers around it.
    #[must_use]
    pub fn with_transport(transport: Transport) -> Self {
        Self::with_patience(transport, watch::WatchTimeouts::default())
    }

    pub(crate) fn with_patience(transport: Transport, patience: watch::WatchTimeouts) -> Self {
        Self {
            host: None,
            application_uid: None,
            local_annotations: None,
            verified_hooks: None,
            record_source: None,
            record_snapshot: None,
            claim_lists: None,
            expects_first_revision: false,
            takes_unowned_objects: false,
            prune_protection: PruneProtection::default(),
            revision_fence: None,
            confirmed_plan: None,
            attempt: None,
            record_key: record::CurrentKey::default(),
            write_check: None,
            hook_managers: None,
            release_access: barbless_domain::release::access::ReleaseAccess::Own,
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

    /// The same connection, on which an uninstall also applies these Helm hook objects outside of the application's namespace.
    /// They must come from a render that passed the grant, not from a release record.
    #[must_use]
    pub fn with_verified_hooks(&self, objects: Vec<serde_json::Value>) -> Self {
        Self { verified_hooks: Some(Arc::new(objects)), ..self.clone() }
    }

    /// The same connection, which applies and previews the objects of a release with this protection.
    #[must_use]
    pub fn with_prune_protection(&self, prune_protection: PruneProtection) -> Self {
        Self { prune_protection, ..self.clone() }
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
            takes_unowned_objects: self.takes_unowned_objects,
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
