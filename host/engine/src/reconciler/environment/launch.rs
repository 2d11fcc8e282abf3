//! Turns a [`Role`] into the configuration and the first state of a reconciler.
//!
//! No other file of Barbless assigns to an [`Instance`]; `tests/it/architecture.rs` checks that.

use std::sync::Arc;

use barbless_cluster::{RecordSnapshot, UnownedObjects};
use barbless_lifecycle::effect::Signal;
use barbless_lifecycle::pipeline::{App, Intervals};
use barbless_package::attachment::script::UnknownInput;
use barbless_package::configuration::{Configuration, Trust};
use barbless_package::grant::Grant;
use barbless_package::grant::approval::Approval;
use barbless_package::identity::ApplicationId;
use barbless_package::limits::LimitOverrides;
use barbless_package::package::requirement::AbsentModules;
use barbless_package::queue::Time;
use barbless_package::values::settings_from::SourceAccess;
use barbless_release::application::ReconcileMode;
use barbless_release::release::rules::Actor;
use barbless_release::release::scope::PlanScope;
use tokio::sync::watch;

use super::auto_grant::{AutoGrant, Purpose};
use super::instance::{ApprovalSource, DeletionApproval, Grants, Instance};
use super::offline::OfflineRelease;
use super::registrar::Registrar;
use super::seed::Seed;
use crate::bundle::Bundles;
use crate::bundle::extensions::Repositories;

/// Who runs a reconciler, and what they give it.
pub enum Role {
    /// The operator reconciles an Application.
    Operator(OperatorRole),
    /// The operator reconciles or purges a module.
    Module(ModuleRole),
    /// A command applies a release once, or previews that, without an operator.
    Standalone(InstallRole),
    /// A command previews what the operator would do.
    OperatorPreview(InstallRole),
    /// A command runs a package for its author: `dev`, `test`, `permissions`, and `plan` without a release.
    Dev(DevRole),
    /// `render` runs attachments on objects that are rendered without a cluster.
    Render(RenderRole),
    /// `post-render` runs attachments on objects that another program has rendered.
    PostRender(PostRenderRole),
}

/// See [`Role::Operator`].
pub struct OperatorRole {
    /// The UID of the Application.
    pub uid: String,
    pub configuration: watch::Receiver<Configuration>,
    /// Set if its grant has `asApproved` or allows attachments.
    pub approvals: Option<ApprovalSource>,
    pub repositories: Arc<dyn Repositories>,
    pub attachment_limits: LimitOverrides,
    /// Whether it is in the namespace of an operator that also manages other namespaces.
    pub in_operator_namespace: bool,
    pub source_access: SourceAccess,
    pub absent_modules: watch::Receiver<AbsentModules>,
    pub intervals: Intervals,
    pub auto_grant: Option<AutoGrant>,
}

/// See [`Role::Module`].
pub struct ModuleRole {
    /// `None` for a purge, which has no loop.
    pub scheduled: Option<ScheduledModule>,
    pub configuration: watch::Receiver<Configuration>,
    pub operator_namespace: String,
    /// The PackageRepository that it comes from.
    pub repository: Option<String>,
    pub registrar: Arc<Registrar>,
    pub intervals: Intervals,
    pub auto_grant: Option<AutoGrant>,
}

/// A module that has a loop.
pub struct ScheduledModule {
    /// The UID of its Module.
    pub uid: String,
    /// Takes what the module tells the scheduler. It must not block.
    pub scheduler: Box<dyn Fn(Signal) + Send + Sync>,
}

/// See [`Role::Standalone`] and [`Role::OperatorPreview`].
pub struct InstallRole {
    /// The permissions that the user has confirmed, or is about to see.
    pub approvals: ApprovalSource,
    pub deletion: DeletionApproval,
    pub unowned_objects: UnownedObjects,
    pub repositories: Arc<dyn Repositories>,
    pub skips_helm_hooks: bool,
    pub auto_grant: Option<AutoGrant>,
}

/// See [`Role::Dev`].
#[derive(Default)]
pub struct DevRole {
    /// The HTTP fields of `grant` in dev.yaml.
    pub http_grant: Option<Trust>,
    pub repositories: Option<Arc<dyn Repositories>>,
    pub skips_helm_hooks: bool,
    pub auto_grant: Option<AutoGrant>,
}

/// See [`Role::Render`].
pub struct RenderRole {
    pub release: OfflineRelease,
    pub repositories: Arc<dyn Repositories>,
}

/// See [`Role::PostRender`].
pub struct PostRenderRole {
    pub unknown_inputs: Vec<UnknownInput>,
    pub repositories: Arc<dyn Repositories>,
    pub auto_grant: AutoGrant,
}

/// What a running reconciler still has to know of its role.
pub(super) enum Runner {
    /// The credentials are the operator's.
    Operator,
    /// The credentials are a user's.
    User,
    /// See [`Role::Standalone`].
    Standalone,
    /// See [`Role::Render`].
    Render(Box<OfflineRelease>),
    /// See [`Role::PostRender`].
    PostRender(Vec<UnknownInput>),
    /// The attachments of another instance.
    Attachments,
}

impl Instance {
    /// The configuration for [`start`](crate::reconciler::start), or for a dry run.
    #[must_use]
    pub fn launch(role: Role, id: ApplicationId, bundles: Arc<dyn Bundles>, grants: Grants) -> Self {
        let base = Self::new(id, bundles, grants);
        match role {
            Role::Operator(role) => Self {
                runner: Runner::Operator,
                uid: Some(role.uid),
                approval: DeletionApproval::Configured(role.configuration),
                approval_source: role.approvals,
                repositories: Some(role.repositories),
                attachment_limits: Some(role.attachment_limits),
                in_operator_namespace: role.in_operator_namespace,
                source_access: role.source_access,
                absent_modules: role.absent_modules,
                intervals: role.intervals,
                auto_grant: role.auto_grant,
                ..base
            },
            Role::Module(role) => {
                let (uid, scheduler) = role.scheduled.map(|it| (it.uid, it.scheduler)).unzip();
                Self {
                    runner: Runner::Operator,
                    uid,
                    scheduler,
                    approval: DeletionApproval::Configured(role.configuration),
                    operator_namespace: Some(role.operator_namespace),
                    module_repository: role.repository,
                    registrar: Some(role.registrar),
                    intervals: role.intervals,
                    auto_grant: role.auto_grant,
                    ..base
                }
            }
            Role::Standalone(role) => base.installing(Runner::Standalone, role),
            Role::OperatorPreview(role) => base.installing(Runner::User, role),
            Role::Dev(role) => Self {
                approval: DeletionApproval::Warn,
                dev_grant: role.http_grant,
                repositories: role.repositories,
                skip_helm_hooks: role.skips_helm_hooks,
                auto_grant: role.auto_grant,
                ..base
            },
            Role::Render(role) => Self {
                known_seed: Some(role.release.seed),
                moment: Some(role.release.now),
                runner: Runner::Render(Box::new(role.release)),
                repositories: Some(role.repositories),
                auto_grant: Some(AutoGrant::new(Purpose::SurveyInstall)),
                ..base
            },
            Role::PostRender(role) => Self {
                runner: Runner::PostRender(role.unknown_inputs),
                repositories: Some(role.repositories),
                auto_grant: Some(role.auto_grant),
                ..base
            },
        }
    }

    fn installing(self, runner: Runner, role: InstallRole) -> Self {
        Self {
            runner,
            approval: role.deletion,
            unowned_objects: role.unowned_objects,
            approval_source: Some(role.approvals),
            repositories: Some(role.repositories),
            skip_helm_hooks: role.skips_helm_hooks,
            auto_grant: role.auto_grant,
            ..self
        }
    }

    /// Whether it deploys a release or previews that, as opposed to trying or rendering a package.
    pub(crate) fn is_for_deployment(&self) -> bool {
        !self.is_development && (matches!(self.runner, Runner::Operator) || self.approval_source.is_some())
    }

    /// For the operator, which `dev` also runs to try the packages of a platform.
    #[must_use]
    pub fn in_development(self, is_development: bool) -> Self {
        Self { is_development, ..self }
    }

    /// For a plan, which is the same for the same input. The release itself gets a seed that nobody knows.
    #[must_use]
    pub fn for_plan(self, now: Time) -> Self {
        Self { known_seed: Some(Seed::of(&self.id)), moment: Some(now), ..self }
    }

    /// For a run that must stay within the plan that its user has confirmed.
    #[must_use]
    pub fn within(self, confirmed: PlanScope) -> Self {
        Self { confirmed: Some(Arc::new(confirmed)), ..self }
    }

    /// For the operator, which finds out which approvals were deleted together with the Application.
    #[must_use]
    pub fn with_pruned_approvals(self, approvals: watch::Receiver<Vec<Approval>>) -> Self {
        Self { pruned_approvals: Some(approvals), ..self }
    }

    /// For the dry run of an Application whose sources are not written yet either.
    #[must_use]
    pub fn with_draft_sources(self, draft_sources: Vec<serde_json::Value>) -> Self {
        Self { draft_sources, ..self }
    }

    /// For a dry run that starts from the records which a command has read.
    #[must_use]
    pub fn on_records(self, records: Arc<RecordSnapshot>) -> Self {
        Self { known_records: Some(records), ..self }
    }

    /// With the release that a spec names. An invalid name is left for the render to report.
    pub(crate) fn for_release(self, name: Option<&str>) -> Self {
        match self.id.with_release(name) {
            Ok(id) => Self { id, ..self },
            Err(_) => self,
        }
    }

    /// What an attachment runs with. It gets no HTTP destination and no exception to the policy.
    pub(crate) fn for_attachment(&self, name: &str) -> Self {
        let grants = match &self.grants {
            Grants::Configured(trust) => Grants::Configured(trust.of_attachments()),
            Grants::AsAsked | Grants::Fixed(_) => Grants::Fixed(Grant::none()),
        };
        Self {
            runner: Runner::Attachments,
            auto_grant: self.auto_grant.as_ref().and_then(|it| it.of_attachment(name)),
            operator_namespace: self.operator_namespace.clone(),
            uid: self.uid.clone(),
            moment: self.moment,
            ..self.sibling(grants)
        }
    }

    /// For a dry run of this application under other approvals. It sends no HTTP request. `None` if the application has no
    /// configured grant.
    pub(crate) fn for_trial(&self, approvals: ApprovalSource, purpose: Option<Purpose>) -> Option<Self> {
        let Grants::Configured(trust) = &self.grants else { return None };
        Some(Self {
            approval_source: Some(approvals),
            repositories: self.repositories.clone(),
            attachment_limits: self.attachment_limits.clone(),
            // A plan that somebody reads lists the data that it deletes.
            approval: if purpose.is_none() { DeletionApproval::Warn } else { DeletionApproval::Unattended },
            auto_grant: purpose.map(AutoGrant::new),
            ..self.sibling(Grants::Configured(trust.clone().without_http()))
        })
    }

    /// For the operator's dry run of a draft. It sends no HTTP request and writes no Event.
    pub(crate) fn for_draft(
        &self,
        approvals: Option<ApprovalSource>,
        purpose: Option<Purpose>,
        deletion: DeletionApproval,
    ) -> Self {
        let grants = match &self.grants {
            Grants::Configured(trust) => Grants::Configured(trust.clone().without_http()),
            Grants::AsAsked | Grants::Fixed(_) => self.grants.clone(),
        };
        Self {
            runner: Runner::Operator,
            approval: deletion,
            approval_source: approvals,
            repositories: self.repositories.clone(),
            attachment_limits: self.attachment_limits.clone(),
            in_operator_namespace: self.in_operator_namespace,
            absent_modules: self.absent_modules.clone(),
            draft_sources: self.draft_sources.clone(),
            source_access: self.source_access,
            auto_grant: purpose.map(AutoGrant::new),
            ..self.sibling(grants)
        }
    }

    fn sibling(&self, grants: Grants) -> Self {
        Self::with_redactor(self.id.clone(), Arc::clone(&self.bundles), grants, Arc::clone(&self.redactor))
            .in_development(self.is_development)
    }

    /// The state with which its loop begins.
    pub(crate) fn initial_state(&self) -> App {
        let mode = match self.runner {
            Runner::Standalone => ReconcileMode::Once,
            Runner::Operator | Runner::User | Runner::Render(_) | Runner::PostRender(_) | Runner::Attachments => {
                ReconcileMode::Continuous
            }
        };
        App::with_intervals(self.id.clone(), self.intervals).with_mode(mode)
    }

    /// The actor for a check that also holds between changes.
    pub(crate) fn least_trusted_actor(&self) -> Actor {
        if matches!(self.runner, Runner::Standalone) { Actor::User } else { Actor::UnattendedOperator }
    }

    /// Whether it runs the attachments of an application, and not its package.
    pub(crate) fn runs_attachments(&self) -> bool {
        matches!(self.runner, Runner::Attachments)
    }

    /// The inputs of hooks that have only a stand-in.
    pub(crate) fn unknown_inputs(&self) -> Vec<UnknownInput> {
        if let Runner::PostRender(inputs) = &self.runner { inputs.clone() } else { Vec::new() }
    }

    /// What templates see in place of the cluster, for `render`.
    pub(crate) fn offline_release(&self) -> Option<&OfflineRelease> {
        if let Runner::Render(release) = &self.runner { Some(release) } else { None }
    }
}
