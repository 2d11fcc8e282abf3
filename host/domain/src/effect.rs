//! Everything that an application can ask the world to do.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::controller::{FinalizerWork, ObjectRun};
use crate::drift::ObjectEdit;
use crate::event::{Answer, Failure};
use crate::gate::AdmittedProtection;
use crate::hook::Trigger;
use crate::pipeline::DeletionStep;
use crate::queue::Ticket;
use crate::reason::Code;
use crate::requirement::Platform;
use crate::status::Status;

/// One thing to do. Each variant with a ticket is answered by one [`crate::event::Event::Answered`] with that ticket.
#[derive(Debug, Clone, PartialEq)]
pub enum Effect {
    /// Fetch the bundle of this version.
    Deploy {
        /// To be given back.
        ticket: Ticket,
        /// Version of the package.
        version: String,
    },
    /// Read the bundle of this version and its components; the loaded package is replaced only when that succeeds.
    Load {
        /// To be given back.
        ticket: Ticket,
        /// Version of the package.
        version: String,
    },
    /// The package that was loaded last takes the place of the current one; values that hooks of the old one set are
    /// forgotten.
    Adopt {
        /// To be given back.
        ticket: Ticket,
    },
    /// Evaluate the requirements of the loaded package.
    CheckRequirements {
        /// To be given back.
        ticket: Ticket,
    },
    /// Validate the settings and make the values.
    Configure {
        /// To be given back.
        ticket: Ticket,
        /// `spec.settings`.
        settings: Value,
    },
    /// Make the values from the settings of the last revision.
    ConfigureAccepted {
        /// To be given back.
        ticket: Ticket,
    },
    /// Start schedules and watches of the loaded package; answered when every snapshot is synchronised. Changes that
    /// happen meanwhile are reported after the answer.
    StartBindings {
        /// To be given back.
        ticket: Ticket,
    },
    /// Stop schedules and watches; answered when none is active.
    StopBindings {
        /// To be given back.
        ticket: Ticket,
    },
    /// Run a hook, validate all that it asked for, carry it out, keep its values.
    RunHook {
        /// To be given back.
        ticket: Ticket,
        /// Hook.
        hook: String,
        /// Why.
        trigger: Trigger,
        /// 1 for the first attempt.
        attempt: u32,
        /// Set if a controller runs for one of its objects.
        object: Option<Box<ObjectRun>>,
    },
    /// Record, add or remove the finalizers of controllers.
    KeepFinalizers {
        /// To be given back.
        ticket: Ticket,
        /// Which of these.
        work: Box<FinalizerWork>,
    },
    /// Render the templates with the current values.
    Render {
        /// To be given back.
        ticket: Ticket,
        /// Put the maintenance label on.
        maintenance: bool,
        /// Objects that somebody else owns may be part of the plan.
        take_over: bool,
    },
    /// Apply what was rendered last, and wait until it is ready.
    Apply {
        /// To be given back.
        ticket: Ticket,
        /// It carries the maintenance label.
        maintenance: bool,
        /// Objects that somebody else owns are taken over.
        take_over: bool,
        /// What is to be done about fields that other managers have, as in [`crate::request::FIELD_CONFLICTS`].
        field_conflicts: String,
    },
    /// Find out which revision "the one before the last" is, and write that number into the request, so that a process
    /// that goes on with it later goes back to the same one. Answered with [`crate::event::Answer::Revision`].
    PinRollback {
        /// To be given back.
        ticket: Ticket,
    },
    /// Make the objects those of an earlier revision again, as a new revision, and wait until they are ready. Nothing is
    /// rendered. The new revision remembers the digest that it puts aside: that of the last revision, or what that one
    /// had put aside itself. The last revision may be named too: its objects are made again what they were.
    /// [`crate::event::Answer::Refused`] if there is no such revision.
    Rollback {
        /// To be given back.
        ticket: Ticket,
        /// The revision to go back to, never 0.
        revision: u32,
        /// What is to be done about fields that other managers have.
        field_conflicts: String,
    },
    /// The request to go back to this revision is done with: take it off the `Application`, unless it is another one by
    /// now.
    SettleRollback {
        /// To be given back.
        ticket: Ticket,
        /// The revision of the request.
        revision: u32,
    },
    /// Pass a plan through the gate, and keep it for `beforeApply` hooks. Answered with [`Answer::Revision`], or with
    /// [`Answer::Done`] if they need not run.
    Admit {
        /// To be given back.
        ticket: Ticket,
        /// The revision of a rollback. Without one, the plan is that of the last render.
        rollback: Option<u32>,
    },
    /// Keep the last revision for `onFailure` hooks, if it has failed and they have not run for it. Answered with
    /// [`Answer::Revision`] then.
    FindFailure {
        /// To be given back.
        ticket: Ticket,
        /// The reason code of the failure, if it is known.
        reason: Option<String>,
    },
    /// Store that the `onFailure` hooks have run.
    MarkFailure {
        /// To be given back.
        ticket: Ticket,
        /// The revision that has failed.
        revision: u32,
    },
    /// Look which objects of the release are missing.
    CheckDrift {
        /// To be given back.
        ticket: Ticket,
    },
    /// Render again, and undo these edits if the result still equals the deployed revision.
    CorrectDrift {
        /// To be given back.
        ticket: Ticket,
        /// What the check before found.
        edits: Vec<ObjectEdit>,
    },
    /// Compare the cluster with the record of the deployed revision, while a change waits.
    CheckDeployed {
        /// To be given back.
        ticket: Ticket,
    },
    /// Recreate the missing objects from the record of the deployed revision, and undo these edits.
    RecreateMissing {
        /// To be given back.
        ticket: Ticket,
        /// What the check before found.
        edits: Vec<ObjectEdit>,
    },
    /// The same while a change waits. What that change needs to be absent stays so.
    RepairDeployed {
        /// To be given back.
        ticket: Ticket,
        /// What the check before found.
        edits: Vec<ObjectEdit>,
    },
    /// Remove the approval of a deletion or the confirmation of a plan from the object, unless it is another one by now.
    ClearApproval {
        /// To be given back.
        ticket: Ticket,
        /// The ID of the approval.
        id: String,
    },
    /// Store the edits of the release's Secrets in its newest record.
    StoreSecretEdits {
        /// To be given back.
        ticket: Ticket,
    },
    /// Have the running apply recreate the missing Secrets, which its Helm hook or its Pods may wait for.
    /// Not answered.
    RepairDuringHook,
    /// Log a warning and write an Event. Not answered.
    Warn(Failure),
    /// Add the annotations against Argo CD's pruning to the objects that lack them.
    ProtectObjects(AdmittedProtection),
    /// Delete the objects of the release and wait until they are observed gone.
    Uninstall {
        /// To be given back.
        ticket: Ticket,
        /// Run no pre-delete and post-delete hooks of the chart.
        skip_hooks: bool,
    },
    /// Wait until the objects are gone that the uninstall of a module has left terminating for its afterDeleteHelm hooks.
    AwaitRemoval {
        /// To be given back.
        ticket: Ticket,
    },
    /// Delete orphan resources.
    Purge {
        /// To be given back.
        ticket: Ticket,
    },
    /// Forget the bundle and everything that is kept for the application.
    Undeploy {
        /// To be given back.
        ticket: Ticket,
    },
    /// Write down how far the deletion has come, so that another process goes on there.
    PersistDeletion {
        /// To be given back.
        ticket: Ticket,
        /// The step that is about to begin.
        step: DeletionStep,
    },
    /// Write down how far a suspension has come; its steps are the first three of a deletion. Answered with
    /// [`crate::event::Answer::Persisted`]. The first step fails while the suspension needs [approval](crate::approval).
    PersistSuspension {
        /// To be given back.
        ticket: Ticket,
        /// The step that is about to begin; nothing after the last.
        step: Option<DeletionStep>,
    },
    /// Remove the finalizer: nothing of the application is left.
    RemoveFinalizer {
        /// To be given back.
        ticket: Ticket,
    },
    /// Ask the enabled components of a module. Answered with [`Answer::Requirements`]: why they say no.
    CheckEnabled {
        /// To be given back.
        ticket: Ticket,
        /// With the modules that were enabled before this one.
        platform: Arc<Platform>,
    },
    /// Create or update the custom resource definitions of a module.
    EnsureCrds {
        /// To be given back.
        ticket: Ticket,
    },
    /// Create the missing CRDs of `crds/` whose kinds the hooks of an application watch.
    CreateCrds {
        /// To be given back.
        ticket: Ticket,
    },
    /// Register the webhooks of a module, or take them away. Answered with [`Answer::Registered`].
    SetWebhooks {
        /// To be given back.
        ticket: Ticket,
        /// Which of the two.
        registered: bool,
    },
    /// Tell the scheduler of modules. Not answered.
    Signal(Signal),
    /// Stop the effect with this ticket. It is still answered.
    Cancel {
        /// Ticket of the other effect.
        ticket: Ticket,
        /// Why.
        cause: Cause,
    },
    /// Show this status. Not answered: the latest wins.
    WriteStatus(Box<Status>),
}

/// What a module tells its scheduler.
#[derive(Debug, Clone, PartialEq)]
pub enum Signal {
    /// It has something to do, and no turn.
    TurnWanted(Cause),
    /// The turn with this ticket is over.
    TurnEnded(Ticket, Answer),
}

impl Effect {
    /// The ticket that its answer must carry.
    #[must_use]
    pub fn ticket(&self) -> Option<Ticket> {
        match self {
            Self::Deploy { ticket, .. }
            | Self::Load { ticket, .. }
            | Self::Adopt { ticket }
            | Self::CheckRequirements { ticket }
            | Self::Configure { ticket, .. }
            | Self::ConfigureAccepted { ticket }
            | Self::StartBindings { ticket }
            | Self::StopBindings { ticket }
            | Self::RunHook { ticket, .. }
            | Self::KeepFinalizers { ticket, .. }
            | Self::Render { ticket, .. }
            | Self::Apply { ticket, .. }
            | Self::CheckDrift { ticket }
            | Self::Admit { ticket, .. }
            | Self::FindFailure { ticket, .. }
            | Self::MarkFailure { ticket, .. }
            | Self::CorrectDrift { ticket, .. }
            | Self::CheckDeployed { ticket }
            | Self::StoreSecretEdits { ticket }
            | Self::RecreateMissing { ticket, .. }
            | Self::RepairDeployed { ticket, .. }
            | Self::ClearApproval { ticket, .. }
            | Self::PinRollback { ticket }
            | Self::Rollback { ticket, .. }
            | Self::SettleRollback { ticket, .. }
            | Self::Uninstall { ticket, .. }
            | Self::AwaitRemoval { ticket }
            | Self::Purge { ticket }
            | Self::Undeploy { ticket }
            | Self::PersistDeletion { ticket, .. }
            | Self::PersistSuspension { ticket, .. }
            | Self::CheckEnabled { ticket, .. }
            | Self::EnsureCrds { ticket }
            | Self::CreateCrds { ticket }
            | Self::SetWebhooks { ticket, .. }
            | Self::RemoveFinalizer { ticket } => Some(*ticket),
            Self::Signal(_)
            | Self::RepairDuringHook
            | Self::Warn(_)
            | Self::ProtectObjects(_)
            | Self::Cancel { .. }
            | Self::WriteStatus(_) => None,
        }
    }
}

/// Why a reconciliation begins, or a running one is stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// The application is new to this process.
    Scheduled,
    /// `spec.settings` changed.
    SettingsChanged,
    /// `spec.maintenance` changed.
    MaintenanceChanged,
    /// `spec.resourceRequests` changed.
    ResourceRequestsChanged,
    /// What templates see of the platform changed.
    PlatformChanged,
    /// `spec.packageVersion` changed.
    UpdateStarted,
    /// The application is being deleted.
    RemovalStarted,
    /// An object of the release is missing.
    DriftDetected,
    /// A schedule or event hook changed values.
    HookValuesChanged,
    /// A requirement is no longer met.
    RequirementsLost,
    /// The requirements are met again.
    RequirementsMet,
    /// Somebody asked for it.
    RetryRequested,
    /// Somebody wants an earlier revision back.
    RollbackRequested,
    /// Nobody wants the earlier revision back any more.
    RollbackWithdrawn,
    /// `spec.paused` was set.
    Paused,
}

impl Cause {
    /// Whether a person changed something: what waits for its next attempt makes it now.
    #[must_use]
    pub fn is_wish(self) -> bool {
        match self {
            Self::SettingsChanged
            | Self::MaintenanceChanged
            | Self::ResourceRequestsChanged
            | Self::UpdateStarted
            | Self::RemovalStarted
            | Self::RetryRequested
            | Self::RollbackRequested
            | Self::RollbackWithdrawn
            | Self::Paused => true,
            Self::Scheduled
            | Self::PlatformChanged
            | Self::DriftDetected
            | Self::HookValuesChanged
            | Self::RequirementsLost
            | Self::RequirementsMet => false,
        }
    }

    /// Whether it also stops what a hook that has ended asked for. A newer wish does not: operations are not left half-way
    /// for it. What is removed or suspended has no use for the rest.
    #[must_use]
    pub fn stops_operations(self) -> bool {
        matches!(self, Self::RemovalStarted | Self::RequirementsLost)
    }

    /// The word that users see.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Scheduled => "Scheduled",
            Self::Paused => Code::Paused.as_str(),
            Self::SettingsChanged => Code::SettingsChanged.as_str(),
            Self::MaintenanceChanged => Code::MaintenanceChanged.as_str(),
            Self::ResourceRequestsChanged => Code::ResourceRequestsChanged.as_str(),
            Self::PlatformChanged => Code::PlatformChanged.as_str(),
            Self::UpdateStarted => Code::UpdateStarted.as_str(),
            Self::RemovalStarted => Code::RemovalStarted.as_str(),
            Self::DriftDetected => Code::DriftDetected.as_str(),
            Self::HookValuesChanged => Code::HookValuesChanged.as_str(),
            Self::RequirementsLost => Code::RequirementsLost.as_str(),
            Self::RequirementsMet => Code::RequirementsMet.as_str(),
            Self::RetryRequested => Code::RetryRequested.as_str(),
            Self::RollbackRequested => Code::RollbackRequested.as_str(),
            Self::RollbackWithdrawn => Code::RollbackWithdrawn.as_str(),
        }
    }
}
