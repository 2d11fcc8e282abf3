//! The configuration of one application.

use std::borrow::Cow;
use std::sync::Arc;

use barbless_cluster::{Cluster, RecordSnapshot, UnownedObjects};
use barbless_lifecycle::effect::Signal;
use barbless_lifecycle::pipeline::Intervals;
use barbless_package::attachment::Resolved;
use barbless_package::attachment::grant::AttachmentGrant;
use barbless_package::attachment::policy::AttachmentPolicy;
use barbless_package::configuration::{Configuration, Trust};
use barbless_package::failure::Failure;
use barbless_package::grant::approval::{Approval, ApprovalRequest};
use barbless_package::grant::policy::Policy;
use barbless_package::grant::{Grant, Interface, Permission};
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::limits::LimitOverrides;
use barbless_package::package::Package;
use barbless_package::package::requirement::AbsentModules;
use barbless_package::queue::Time;
use barbless_package::reason::Code;
use barbless_package::run;
use barbless_package::run::external::http::HostPattern;
use barbless_package::run::external::http::{HttpGrant, HttpTransport, MissingGrant};
use barbless_package::values::settings_from::SourceAccess;
use barbless_release::rbac::Installer;
use barbless_release::release::scope::PlanScope;
use serde_json::Value;
use tokio::sync::watch;

use super::auto_grant::AutoGrant;
use super::clock::now;
use super::launch::Runner;
use super::registrar::Registrar;
use super::seed::Seed;
use crate::bundle::Bundles;
use crate::bundle::extensions::Repositories;
use crate::redaction::Redactor;

/// What the operator grants.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "an application has one")]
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

    /// The rules for the content of writes. Only a configuration can lift them, so only there are they enforced.
    pub(crate) fn policy(&self) -> Policy {
        if let Self::Configured(trust) = self { trust.policy() } else { Policy::audit() }
    }

    /// Which attachments the application may have.
    pub(crate) fn attachments(&self) -> Cow<'_, AttachmentPolicy> {
        match self {
            Self::AsAsked => Cow::Owned(AttachmentPolicy::unrestricted()),
            Self::Fixed(_) => Cow::default(),
            Self::Configured(trust) => Cow::Borrowed(trust.attachments()),
        }
    }

    /// Whether Helm's records may be taken from another namespace. A local command is limited by its user's RBAC instead.
    pub(crate) fn allows_take_over_from(&self, namespace: &str) -> bool {
        match self {
            Self::AsAsked => true,
            Self::Fixed(_) => false,
            Self::Configured(trust) => trust.allows_take_over_from(namespace),
        }
    }

    /// The limits that result from these flags and the grant.
    #[must_use]
    pub fn limits(&self, flags: LimitOverrides) -> LimitOverrides {
        if let Self::Configured(trust) = self { trust.limits(&flags) } else { flags }
    }
}

/// The configuration of one application.
pub struct Instance {
    /// Which.
    pub id: ApplicationId,
    /// Its bundles.
    pub bundles: Arc<dyn Bundles>,
    /// What its hooks may do.
    pub grants: Grants,
    /// Who runs it.
    pub(super) runner: Runner,
    /// See [`Self::in_development`].
    pub(super) is_development: bool,
    /// The HTTP fields of `grant` in dev.yaml, which add to [`Grants::AsAsked`].
    pub(super) dev_grant: Option<Trust>,
    /// Where its extensions come from, unless they ship with Barbless.
    pub(crate) repositories: Option<Arc<dyn Repositories>>,
    /// The limits of its attachments, if they differ from its own.
    pub(super) attachment_limits: Option<LimitOverrides>,
    /// The plan that the user of a command has confirmed.
    pub(crate) confirmed: Option<Arc<PlanScope>>,
    /// What its release does with objects that belong to no release.
    pub(crate) unowned_objects: UnownedObjects,
    /// The records as a command has read them, if a dry run is to start from those.
    pub(super) known_records: Option<Arc<RecordSnapshot>>,
    /// Whether deleting data needs approval.
    pub approval: DeletionApproval,
    /// Set if its grant has `asApproved` or allows attachments. Without it, such an application never loads.
    pub approval_source: Option<ApprovalSource>,
    /// The approvals that were deleted together with the Application. Its deletion still has them.
    pub(crate) pruned_approvals: Option<watch::Receiver<Vec<Approval>>>,
    /// ConfigMaps and Secrets of `settingsFrom` and `scriptFrom` that a dry run reads in place of the cluster's.
    pub(super) draft_sources: Vec<Value>,
    /// Which Secrets `settingsFrom` may name.
    pub(crate) source_access: SourceAccess,
    /// Set by local commands that grant whatever else the package needs.
    pub auto_grant: Option<AutoGrant>,
    /// The namespace of the operator that runs this module: no wildcard of its grant reaches there.
    pub operator_namespace: Option<String>,
    /// Whether this application is in the namespace of an operator that also manages other namespaces.
    pub in_operator_namespace: bool,
    /// The PackageRepository that this module comes from.
    pub module_repository: Option<String>,
    /// Where the webhooks of this module are registered.
    pub registrar: Option<Arc<Registrar>>,
    /// The uid of its `Application`; without it there are no Events.
    pub uid: Option<String>,
    /// What is known about the modules that its platform lacks. It changes only under the write lock of
    /// [`Services::platform`](super::services::Services::platform).
    pub absent_modules: watch::Receiver<AbsentModules>,
    /// How long it waits.
    pub intervals: Intervals,
    /// Helm hooks are left out.
    pub skip_helm_hooks: bool,
    /// A fixed seed for new random values, for renders that are never applied.
    pub known_seed: Option<Seed>,
    /// A moment in place of the clock of the machine.
    pub moment: Option<Time>,
    /// Whether the clock fires its schedules.
    pub(crate) has_schedule_timers: bool,
    /// Takes what a module tells its scheduler; it does not wait.
    pub scheduler: Option<Box<dyn Fn(Signal) + Send + Sync>>,
    /// Its secrets.
    pub redactor: Arc<Redactor>,
}

impl std::fmt::Debug for Instance {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Instance").field("id", &self.id).finish_non_exhaustive()
    }
}

impl Instance {
    /// An application of which nothing is loaded yet.
    #[must_use]
    pub fn new(id: ApplicationId, bundles: Arc<dyn Bundles>, grants: Grants) -> Self {
        let redactor = Redactor::of(&id);
        Self::with_redactor(id, bundles, grants, redactor)
    }

    pub(super) fn with_redactor(
        id: ApplicationId,
        bundles: Arc<dyn Bundles>,
        grants: Grants,
        redactor: Arc<Redactor>,
    ) -> Self {
        Self {
            redactor,
            id,
            bundles,
            grants,
            dev_grant: None,
            repositories: None,
            attachment_limits: None,
            confirmed: None,
            unowned_objects: UnownedObjects::Refuse,
            known_records: None,
            runner: Runner::User,
            is_development: false,
            approval: DeletionApproval::default(),
            approval_source: None,
            pruned_approvals: None,
            draft_sources: Vec::new(),
            source_access: SourceAccess::OfAuthor,
            auto_grant: None,
            operator_namespace: None,
            in_operator_namespace: false,
            module_repository: None,
            registrar: None,
            uid: None,
            absent_modules: watch::channel(AbsentModules::all_disabled()).1,
            intervals: Intervals::default(),
            skip_helm_hooks: false,
            known_seed: None,
            moment: None,
            has_schedule_timers: true,
            scheduler: None,
        }
    }

    /// Leaves it to the caller to fire the schedules.
    #[must_use]
    pub fn without_schedule_timers(self) -> Self {
        Self { has_schedule_timers: false, ..self }
    }

    /// Reads a source of settings or scripts.
    pub(crate) async fn source(
        &self,
        cluster: &Cluster,
        target: &ObjectRef,
    ) -> Result<Option<Value>, barbless_cluster::Error> {
        match self.draft_sources.iter().find(|it| ObjectRef::of(it).is_ok_and(|it| it == *target)) {
            Some(draft) => Ok(Some(draft.clone())),
            None => cluster.get(target).await,
        }
    }

    /// The HTTP destinations. What a package requests is never enough: it could send a cluster's Secrets to its author.
    pub(crate) fn http(&self) -> (HttpGrant, HttpTransport) {
        self.explicit_trust().map(|it| (it.http().clone(), it.http_transport().clone())).unwrap_or_default()
    }

    pub(crate) fn attachment_grant(&self, attachment: &Resolved) -> AttachmentGrant {
        self.explicit_trust().map(|it| it.attachments().grant_of(attachment)).unwrap_or_default()
    }

    /// The hosts that an attachment requests, if a person reviews them before its first real run.
    pub(crate) fn reviewed_hosts(&self, attachment: &Resolved) -> Vec<HostPattern> {
        let is_signed = self.bundles.verification().is_some();
        if self.grants.attachments().is_reviewed(is_signed) { attachment.http_hosts() } else { Vec::new() }
    }

    /// The grant that somebody has written down.
    fn explicit_trust(&self) -> Option<&Trust> {
        match &self.grants {
            Grants::Configured(trust) => Some(trust),
            Grants::AsAsked => self.dev_grant.as_ref(),
            Grants::Fixed(_) => None,
        }
    }

    /// Adds the imported interfaces that `grant` lacks to a remedy. Without a configured grant, it lists all that one needs.
    pub(crate) fn with_missing_interfaces(
        &self,
        mut missing: MissingGrant,
        imported: impl Iterator<Item = Interface>,
        grant: &Grant,
    ) -> MissingGrant {
        missing.as_requested = self.grants == Grants::AsAsked;
        let is_missing =
            |it: &Interface| if missing.as_requested { !it.is_default() } else { !grant.interfaces.contains(it) };
        let interfaces = std::collections::BTreeSet::from_iter(imported.filter(is_missing));
        missing.interfaces = Vec::from_iter(interfaces);
        missing
    }

    /// The grant for a version that requests these permissions.
    pub(crate) fn grant_for(&self, requested: &[Permission]) -> Grant {
        Grant { operator_namespace: self.operator_namespace.clone(), ..self.grants.of_request(requested) }
    }

    /// Whose credentials apply its release.
    pub(crate) fn installer(&self) -> Installer {
        let is_operator = matches!(self.runner, Runner::Operator);
        match &self.grants {
            _ if !is_operator => Installer::User,
            Grants::Configured(trust) if trust.service_account.is_some() => Installer::ServiceAccount,
            _ => Installer::Operator,
        }
    }

    /// A seed for the new random values of one render.
    ///
    /// # Errors
    /// If the system gives no randomness.
    pub(crate) fn seed(&self) -> Result<Seed, Failure> {
        self.known_seed.map_or_else(Seed::fresh, Ok).map_err(|error| Code::NoRandomness.failure(error.to_string()))
    }

    /// Whether an adoption needs the consent of the release, because nothing has checked who asks for it and the grant does
    /// not let everybody. A preview has a caller whose access is checked.
    pub(crate) fn adopts_by_consent(&self) -> bool {
        let is_granted = matches!(&self.grants, Grants::Configured(trust) if trust.allows_take_over());
        self.source_access == SourceAccess::ByConsent && !is_granted && !self.is_preview()
    }

    /// Whether it only plans or renders. Time stands still for those.
    pub(crate) fn is_preview(&self) -> bool {
        self.moment.is_some()
    }

    /// The moment that hooks and templates see.
    pub(crate) fn now(&self) -> Time {
        self.moment.unwrap_or_else(now)
    }

    pub(crate) fn identity(&self, package: &Package) -> run::Instance {
        run::Instance {
            name: self.id.name().to_owned(),
            namespace: self.id.namespace().to_owned(),
            package_name: package.manifest.name.clone(),
            package_version: package.manifest.version.to_string(),
            is_module: self.id.is_module(),
        }
    }
}

/// What happens before data is deleted.
#[derive(Default)]
pub enum DeletionApproval {
    /// Nothing.
    #[default]
    Unattended,
    /// Local commands say that an operator would wait.
    Warn,
    /// The operation waits, unless the configuration allows unattended deletion.
    Configured(watch::Receiver<Configuration>),
}

/// All ApplicationApprovals, or why they have never been listed. `None` before the first attempt.
pub type KnownApprovals = Option<Result<Arc<[Approval]>, String>>;

/// Where an application finds the approvals of its package.
#[derive(Debug, Clone)]
pub struct ApprovalSource {
    /// Its repository, or `local`.
    pub repository: String,
    pub approvals: watch::Receiver<KnownApprovals>,
}

impl ApprovalSource {
    /// A source that approves this request and nothing else.
    #[must_use]
    pub fn only(request: &ApprovalRequest<'_>) -> Self {
        Self::fixed(request.repository, vec![request.approval()])
    }

    pub(crate) fn fixed(repository: &str, approvals: Vec<Approval>) -> Self {
        Self { repository: repository.to_owned(), approvals: watch::channel(Some(Ok(approvals.into()))).1 }
    }

    /// The approvals, if they have been listed.
    pub(crate) fn known(&self) -> Option<Arc<[Approval]>> {
        self.approvals.borrow().clone()?.ok()
    }
}
