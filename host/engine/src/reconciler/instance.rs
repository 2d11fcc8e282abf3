//! What is kept for one application beside its state: the package, the values, the snapshots, the plan.
//!
//! The locks here are held for moments, never over input or output, and never by two applications.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use barbless_cluster::Cluster;
use barbless_domain::configuration::Trust;
use barbless_domain::declaration::Hook;
use barbless_domain::effect::Signal;
use barbless_domain::endpoint::Endpoint;
use barbless_domain::event::{Desired, Failure};
use barbless_domain::external::http::HttpGrant;
use barbless_domain::grant::policy::{Exemptions, Policy};
use barbless_domain::grant::{Grant, Interface, Permission};
use barbless_domain::hook::HookDeclaration;
use barbless_domain::identity::ApplicationId;
use barbless_domain::input::Intent;
use barbless_domain::limits::LimitOverrides;
use barbless_domain::package::{Package, PackageSource};
use barbless_domain::pipeline::{DeletionStep, Intervals};
use barbless_domain::queue::Time;
use barbless_domain::release::adoption::without_helm_values;
use barbless_domain::release::{InventoryItem, ReleaseIdentity};
use barbless_domain::requirement::{AbsentModules, Platform};
use barbless_domain::run::{self, SnapshotState};
use barbless_domain::snapshot::SnapshotStore;
use barbless_domain::values::{self, Computed, Patches, Values};
use barbless_sandbox::{Prepared, Sandbox};
use serde_json::Value;
use tokio::sync::{Semaphore, watch};

use super::bindings::Bindings;
use super::health::Monitor;
use super::jq::Filters;
use super::library::{Library, Loan};
use super::release::Planned;
use super::seed::Seed;
use crate::bundle::Bundles;
use crate::metrics::Metrics;
use crate::progress::Notices;
use crate::redaction::Redactor;
use crate::run_store::RunLog;

/// What all applications of a process share. A clone is cheap and shares all of it.
#[derive(Clone)]
pub struct Services {
    /// The cluster.
    pub cluster: Cluster,
    /// The sandbox.
    pub sandbox: Sandbox,
    /// The packages in use.
    pub library: Library,
    /// The health checks.
    pub health: crate::health::Assessor,
    /// The records of runs.
    pub runs: RunLog,
    /// What happens, for people.
    pub notices: Notices,
    /// What is measured.
    pub metrics: Metrics,
    /// Name of this process, unique: it owns the releases that it applies.
    pub owner: String,
    /// Versions and modules of the platform.
    pub platform: watch::Receiver<Platform>,
}

impl Services {
    /// Services for a command that keeps nothing.
    pub fn temporary(
        cluster: Cluster,
        sandbox: Sandbox,
        command: &str,
        platform: watch::Receiver<Platform>,
    ) -> Arc<Self> {
        Arc::new(Self {
            cluster,
            sandbox,
            library: Library::default(),
            health: crate::health::Assessor::default(),
            runs: RunLog::in_memory(),
            notices: Notices::default(),
            metrics: Metrics::default(),
            owner: format!("{command}-{}-{}", std::process::id(), super::now().0),
            platform,
        })
    }

    /// The same for one application: with its platform and limits, and as its ServiceAccount in `namespace` if it has one.
    pub fn of(&self, namespace: &str, trust: &Trust, platform: watch::Receiver<Platform>) -> Arc<Self> {
        let mut services = Self { platform, sandbox: self.sandbox_for(trust).for_namespace(namespace), ..self.clone() };
        if let Some(account) = &trust.service_account {
            services.cluster = services.cluster.as_service_account(namespace, account);
        }
        Arc::new(services)
    }

    /// The sandbox with the limits that the configuration sets for an application.
    #[must_use]
    pub fn sandbox_for(&self, trust: &Trust) -> Sandbox {
        self.sandbox.with_overrides(trust.limits(self.sandbox.overrides()))
    }
}

impl std::fmt::Debug for Services {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Services").finish_non_exhaustive()
    }
}

/// What the operator grants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Grants {
    /// All that the package asks for: the choice of an author who runs a package of their own.
    AsAsked,
    /// Just this.
    Fixed(Grant),
    /// What the configuration of the operator says.
    Configured(Trust),
}

impl Grants {
    /// The grant for a package.
    #[must_use]
    pub fn of(&self, package: &Package) -> Grant {
        self.of_request(&package.manifest.permissions)
    }

    fn of_request(&self, requested: &[Permission]) -> Grant {
        match self {
            Self::AsAsked => Grant { interfaces: Interface::ALL.into(), ..Grant::with(requested.to_vec()) },
            Self::Fixed(grant) => grant.clone(),
            Self::Configured(trust) => trust.grant(requested),
        }
    }

    /// The HTTP destinations. What a package requests is never enough: it could send a cluster's Secrets to its author.
    pub(super) fn http(&self) -> HttpGrant {
        if let Self::Configured(trust) = self { trust.http().clone() } else { HttpGrant::default() }
    }

    /// The rules for the content of writes. Only a configuration can lift them, so only there are they enforced.
    pub(super) fn policy(&self) -> Policy {
        if let Self::Configured(trust) = self { trust.policy() } else { Policy::audit() }
    }

    /// The limits that result from these flags and the grant.
    #[must_use]
    pub fn limits(&self, flags: LimitOverrides) -> LimitOverrides {
        if let Self::Configured(trust) = self { trust.limits(&flags) } else { flags }
    }
}

/// One application.
pub struct Instance {
    /// Which.
    pub id: ApplicationId,
    /// Its bundles.
    pub bundles: Arc<dyn Bundles>,
    /// What its hooks may do.
    pub grants: Grants,
    /// Whether deleting data needs approval.
    pub approval: super::approval::Approval,
    /// Set if its grant has `asApproved`. Without it, such an application never loads.
    pub approval_source: Option<super::permission_approval::ApprovalSource>,
    /// Set by local commands that grant whatever else the package needs.
    pub auto_grant: Option<super::permissions::AutoGrant>,
    /// The namespace of the operator that runs this module: no wildcard of its grant reaches there.
    pub operator_namespace: Option<String>,
    /// Whether this application is in the namespace of an operator that also manages other namespaces.
    pub in_operator_namespace: bool,
    /// The PackageRepository that this module comes from.
    pub module_repository: Option<String>,
    /// Where the webhooks of this module are registered.
    pub registrar: Option<Arc<super::webhooks::Registrar>>,
    pub(super) serving: super::webhooks::Serving,
    /// The uid of its `Application`; without it there are no Events.
    pub uid: Option<String>,
    /// What is known about the modules that its platform lacks. It changes only under the write lock of [`Services::platform`].
    pub absent_modules: watch::Receiver<AbsentModules>,
    /// How long it waits.
    pub intervals: Intervals,
    /// Helm hooks are left out.
    pub skip_helm_hooks: bool,
    /// A fixed seed for new random values, for renders that are never applied.
    pub known_seed: Option<Seed>,
    /// A moment in place of the clock of the machine.
    pub moment: Option<Time>,
    /// Takes what a module tells its scheduler; it does not wait.
    pub scheduler: Option<Box<dyn Fn(Signal) + Send + Sync>>,
    /// Its secrets.
    pub redactor: Arc<Redactor>,
    data: Mutex<Data>,
    pub(super) bindings: tokio::sync::Mutex<Option<Bindings>>,
    /// Held from the check of the values of a run until they are committed, operations included: what was found valid
    /// is what is kept, and nothing of a run is carried out whose values another hook has made invalid meanwhile.
    pub(super) committing: tokio::sync::Mutex<()>,
    /// Step of the deletion that was written down last; held while the status is written.
    pub(super) deletion_step: tokio::sync::Mutex<Option<DeletionStep>>,
    /// The right to evaluate a jq program: one at a time, so that a slow one does not take the turns of others.
    pub(super) jq: Arc<Semaphore>,
    monitor: Mutex<Option<Monitor>>,
}

impl std::fmt::Debug for Instance {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Instance").field("id", &self.id).finish_non_exhaustive()
    }
}

#[derive(Default)]
pub(super) struct Data {
    pub(super) fetched: Option<PackageSource>,
    /// The input as of the last effect of the lifecycle.
    pub(super) intent: Intent,
    /// The settings of the last revision. Delete hooks get them in place of `spec.settingsFrom`.
    pub(super) released_settings: Value,
    /// The values of the adopted Helm release; they lie beneath `spec.settings`.
    pub(super) helm_values: serde_json::Map<String, Value>,
    /// Effective settings and addresses of the objects in the cluster, once this process knows them.
    pub(super) published: Option<(Arc<Value>, Vec<Endpoint>)>,
    pub(super) candidate: Option<Arc<LoadedPackage>>,
    pub(super) current: Option<Arc<LoadedPackage>>,
    pub(super) values: Option<Values>,
    /// What hooks of an earlier process set: as the release record has it.
    pub(super) recorded: Patches,
    /// What hooks have set and the values do not have yet, because they wait for settings that are valid.
    pub(super) unrestored: Option<Patches>,
    /// The documents of the last apply that ended well.
    pub(super) applied: Option<Computed>,
    pub(super) snapshots: BTreeMap<String, BTreeMap<String, SnapshotStore>>,
    pub(super) planned: Option<Arc<Planned>>,
    pub(super) steps: super::steps::Steps,
    /// The objects of the last revision that have to be in the cluster, if this process knows them.
    pub(super) lasting: Option<Arc<[InventoryItem]>>,
    /// The last render found Secrets of the release, but no records.
    pub(super) awaits_records: bool,
    /// When a generated certificate is due for renewal.
    pub(super) next_renewal: Option<Time>,
    /// What the release may use without a grant.
    pub(super) exemptions: Exemptions,
    /// The policy warnings that were reported.
    pub(super) reported: BTreeSet<String>,
}

impl Data {
    /// Effective settings as the status may show them.
    pub(super) fn public_settings(&self, effective: &Value, identity: Option<&ReleaseIdentity>) -> Arc<Value> {
        Arc::new(without_helm_values(
            effective,
            &self.intent.desired.settings,
            identity.map_or(&self.helm_values, |it| &it.helm_values),
        ))
    }

    /// The values, unless they are made of defaults in place of settings that are not valid.
    pub(super) fn valid_values(&self) -> Option<&Values> {
        self.values.as_ref().filter(|_| self.unrestored.is_none())
    }
}

/// A package whose components are compiled, linked and described.
pub struct LoadedPackage {
    pub(super) package: Arc<Package>,
    pub(super) grant: Grant,
    /// By name.
    pub(super) hooks: Vec<Hook>,
    /// Component of each hook.
    pub(super) components: BTreeMap<String, Arc<LinkedComponent>>,
    /// Components that judge settings.
    pub(super) checkers: Vec<Arc<LinkedComponent>>,
    /// Components that decide whether the module runs.
    pub(super) enablers: Vec<Arc<LinkedComponent>>,
    /// Components that judge health.
    pub(super) assessors: Vec<Arc<LinkedComponent>>,
    /// jq programs of its bindings.
    pub(super) filters: Filters,
    /// Effective settings with which this version was deployed before it was loaded.
    pub(super) deployed_settings: Option<Value>,
    pub(super) _loan: Loan,
}

impl LoadedPackage {
    /// The hook of this name.
    pub(super) fn declaration(&self, hook: &str) -> Option<&HookDeclaration> {
        self.hooks.iter().map(|it| &it.declaration).find(|it| it.name == hook)
    }
}

/// A component that can run.
pub(super) struct LinkedComponent {
    pub(super) path: String,
    pub(super) digest: String,
    pub(super) prepared: Prepared,
}

impl Instance {
    /// An application of which nothing is loaded yet.
    #[must_use]
    pub fn new(id: ApplicationId, bundles: Arc<dyn Bundles>, grants: Grants) -> Self {
        Self {
            redactor: Redactor::of(&id),
            id,
            bundles,
            grants,
            approval: super::approval::Approval::default(),
            approval_source: None,
            auto_grant: None,
            operator_namespace: None,
            in_operator_namespace: false,
            module_repository: None,
            registrar: None,
            serving: super::webhooks::Serving::default(),
            uid: None,
            absent_modules: watch::channel(AbsentModules::all_disabled()).1,
            intervals: Intervals::default(),
            skip_helm_hooks: false,
            known_seed: None,
            moment: None,
            scheduler: None,
            data: Mutex::default(),
            bindings: tokio::sync::Mutex::default(),
            committing: tokio::sync::Mutex::default(),
            deletion_step: tokio::sync::Mutex::default(),
            jq: Arc::new(Semaphore::new(1)),
            monitor: Mutex::default(),
        }
    }

    /// The grant for a version of its package.
    pub(super) fn grant(&self, package: &Package) -> Grant {
        self.grant_for(&package.manifest.permissions)
    }

    /// The grant for a version that requests these permissions.
    pub(super) fn grant_for(&self, requested: &[Permission]) -> Grant {
        Grant { operator_namespace: self.operator_namespace.clone(), ..self.grants.of_request(requested) }
    }

    pub(super) fn data(&self) -> MutexGuard<'_, Data> {
        // Each change is one assignment, so a panic elsewhere leaves the data whole.
        self.data.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn intent(&self) -> Intent {
        self.data().intent.clone()
    }

    /// For a command that runs no pipeline.
    pub(super) fn set_settings(&self, version: &str, settings: Value) {
        self.data().intent.desired = Arc::new(Desired { version: version.to_owned(), settings, ..Desired::default() });
    }

    pub(super) fn monitor(&self) -> MutexGuard<'_, Option<Monitor>> {
        self.monitor.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A seed for the new random values of one render.
    ///
    /// # Errors
    /// If the system gives no randomness.
    pub(super) fn seed(&self) -> Result<Seed, Failure> {
        self.known_seed.map_or_else(Seed::fresh, Ok).map_err(|error| Failure::new("NoRandomness", error.to_string()))
    }

    /// The package in force.
    ///
    /// # Errors
    /// If there is none: the domain asked for something that needs one, which is a bug of the host.
    pub(super) fn current(&self) -> Result<Arc<LoadedPackage>, Failure> {
        self.data().current.clone().ok_or_else(|| Failure::new("InternalError", "no package is active"))
    }

    /// What a run of a hook is given: both documents with their digests, and its snapshots.
    pub(super) fn inputs_of(&self, hook: &str) -> (Computed, BTreeMap<String, SnapshotState>) {
        let mut data = self.data();
        let computed = data.values.as_ref().map_or_else(nothing, |values| values.computed().clone());
        let stores = data.snapshots.get_mut(hook);
        let views = stores.map(|stores| stores.iter_mut().map(|(binding, store)| (binding.clone(), store.view())));
        let mut snapshots: BTreeMap<_, _> = views.into_iter().flatten().collect();
        // The onStartup hooks of a module run before its watches.
        for binding in data.current.iter().filter_map(|it| it.declaration(hook)).flat_map(HookDeclaration::kubernetes) {
            let off = || SnapshotState::NotSynchronised("the watch is not running".to_owned());
            snapshots.entry(binding.name.clone()).or_insert_with(off);
        }
        (computed, snapshots)
    }

    /// The values document and the effective settings.
    pub(super) fn documents(&self) -> (Arc<Value>, Arc<Value>) {
        let computed = self.data().values.as_ref().map_or_else(nothing, |values| values.computed().clone());
        (computed.values, computed.settings)
    }

    /// The moment that hooks and templates see.
    pub(super) fn now(&self) -> Time {
        self.moment.unwrap_or_else(super::now)
    }

    pub(super) fn identity(&self, package: &Package) -> run::Instance {
        run::Instance {
            name: self.id.name().to_owned(),
            namespace: self.id.namespace().to_owned(),
            package_name: package.manifest.name.clone(),
            package_version: package.manifest.version.to_string(),
            is_module: self.id.is_module(),
        }
    }

    /// The loop has ended: whatever still runs ends. Watches that start in this very moment end by themselves, since
    /// nobody receives what they tell.
    pub(super) fn stop(&self) {
        if let Ok(mut bindings) = self.bindings.try_lock() {
            *bindings = None;
        }
        *self.monitor() = None;
    }
}

/// The documents before there are any.
fn nothing() -> Computed {
    let empty = Arc::new(Value::Object(serde_json::Map::new()));
    let digest = values::digest(&empty);
    Computed { settings: Arc::clone(&empty), values: empty, digest: digest.clone(), settings_digest: digest }
}
