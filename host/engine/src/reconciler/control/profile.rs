//! How the performers treat each kind of work, beside doing it.

use barbless_lifecycle::effect::Work;
use barbless_package::hook::Trigger;

pub(super) struct Profile {
    /// The work in words.
    pub(super) words: String,
    /// The name of its span.
    pub(super) span: &'static str,
    pub(super) kind: Kind,
}

/// Work of one kind is treated in the same way.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Fetch,
    Load,
    Activation,
    Configuration,
    BindingStart,
    WatchedCrds,
    Render,
    /// The run of a hook for the lifecycle or an action.
    OrderedRun,
    /// Any other run of a hook.
    TriggeredRun,
    /// It looks for drift.
    Check,
    /// It undoes drift.
    Correction,
    /// Any other step that users know of.
    Step,
    /// It keeps track of progress.
    Bookkeeping,
}

impl Kind {
    /// Whether it is among the steps that users see. The run of a hook has a record of its own.
    pub(super) fn is_shown(self) -> bool {
        !matches!(self, Self::OrderedRun | Self::TriggeredRun | Self::Check | Self::WatchedCrds | Self::Bookkeeping)
    }

    /// Whether it only reads, or writes with a precondition, so that it can be dropped at any point. A registry that hangs then
    /// does not hold up a newer request.
    pub(super) fn is_droppable(self) -> bool {
        matches!(self, Self::Fetch | Self::Load | Self::Check | Self::Correction)
    }

    /// Whether its snapshots must have what the actions before it have written.
    pub(super) fn needs_current_snapshots(self) -> bool {
        matches!(self, Self::Render | Self::OrderedRun)
    }

    /// Whether it can fail for the lack of approved permissions.
    pub(super) fn needs_approval(self) -> bool {
        matches!(self, Self::Load | Self::WatchedCrds | Self::Render)
    }

    /// Whether it can change the conditions that describe the package.
    pub(super) fn describes_package(self) -> bool {
        matches!(self, Self::Fetch | Self::Load | Self::Activation)
    }

    /// Whether its failure keeps the render from starting the health checks of the deployed revision.
    pub(super) fn precedes_health(self) -> bool {
        matches!(self, Self::Fetch | Self::Load | Self::Configuration)
    }
}

/// The span of the work that only writes to the Application.
const UPDATE: &str = "application.update";

impl Profile {
    pub(super) fn of(work: &Work) -> Self {
        let (kind, span, words): (_, _, String) = match work {
            Work::Deploy { version } => (Kind::Fetch, "package.fetch", format!("fetch package {version}")),
            Work::Load { version } => (Kind::Load, "package.load", format!("load package {version}")),
            Work::Adopt => (Kind::Activation, "package.adopt", "activate the loaded package".into()),
            Work::Undeploy => (Kind::Step, "package.forget", "unload package".into()),
            Work::CheckRequirements => (Kind::Step, "requirements.check", "check requirements".into()),
            Work::Configure { .. } => (Kind::Configuration, "settings.check", "check settings".into()),
            Work::ConfigureAccepted => (Kind::Step, "settings.check", "keep the accepted settings".into()),
            Work::StartBindings => (Kind::BindingStart, "bindings.start", "start schedules and watches".into()),
            Work::StopBindings => (Kind::Step, "bindings.stop", "stop schedules and watches".into()),
            Work::RunHook { hook, trigger, .. } => {
                let is_ordered = matches!(trigger, Trigger::Lifecycle(_) | Trigger::Action(_));
                let kind = if is_ordered { Kind::OrderedRun } else { Kind::TriggeredRun };
                (kind, "hook.run", crate::progress::describe_hook_run(hook, trigger))
            }
            Work::KeepFinalizers { .. } => {
                (Kind::Bookkeeping, "hook.finalizers", "update the finalizers of controllers".into())
            }
            Work::CreateCrds => (Kind::WatchedCrds, "release.create_crds", "create watched CRDs".into()),
            Work::Render { .. } => (Kind::Render, "helm.render", "render templates".into()),
            Work::Admit(_) | Work::AdmitRollback { .. } => (Kind::Step, "release.plan", "check the plan".into()),
            Work::Apply(_) => (Kind::Step, "release.apply", "apply objects".into()),
            Work::FindFailure { .. } => {
                (Kind::Bookkeeping, "release.report_failure", "look up the failed revision".into())
            }
            Work::MarkFailure { .. } => {
                (Kind::Bookkeeping, "release.report_failure", "record that the onFailure hooks have run".into())
            }
            Work::CheckDrift | Work::CheckDeployed => {
                (Kind::Check, "release.check_drift", "check for missing objects".into())
            }
            Work::StoreSecretEdits => (Kind::Check, "release.check_drift", "store the edits of Secrets".into()),
            Work::CorrectDrift { .. } | Work::RecreateMissing { .. } | Work::RepairDeployed { .. } => {
                (Kind::Correction, "release.correct_drift", "correct edited objects".into())
            }
            Work::PinRollback => (Kind::Step, UPDATE, "look up the revision to roll back to".into()),
            Work::Rollback { revision } => {
                (Kind::Step, "release.rollback", format!("roll back to revision {revision}"))
            }
            Work::SettleRollback { .. } => (Kind::Step, UPDATE, "clear the rollback request".into()),
            Work::ClearApproval { .. } => (Kind::Bookkeeping, UPDATE, "clear the used approval".into()),
            Work::Uninstall { .. } => (Kind::Step, "release.uninstall", "remove objects".into()),
            Work::AwaitRemoval => (Kind::Step, "release.uninstall", "wait until the objects are gone".into()),
            Work::Purge => (Kind::Step, "orphans.purge", "delete orphans".into()),
            Work::PersistDeletion { step } => {
                (Kind::Bookkeeping, UPDATE, format!("record deletion step {}", step.as_str()))
            }
            Work::PersistSuspension { .. } => (Kind::Bookkeeping, UPDATE, "record suspension step".into()),
            Work::RemoveFinalizer => (Kind::Step, UPDATE, "remove finalizer".into()),
            Work::CheckEnabled { .. } => (Kind::Step, "module.check_enabled", "check whether it is enabled".into()),
            Work::EnsureCrds => (Kind::Step, "module.ensure_crds", "apply CRDs".into()),
            Work::SetWebhooks { registered: true } => (Kind::Step, "module.webhooks", "register webhooks".into()),
            Work::SetWebhooks { registered: false } => (Kind::Step, "module.webhooks", "remove webhooks".into()),
        };
        Self { words, span, kind }
    }
}
