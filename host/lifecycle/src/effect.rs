//! Everything that an application can ask the world to do.

use std::any::Any;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::event::{Answer, Failure};
use crate::gate::AdmittedProtection;
use crate::pipeline::DeletionStep;
use crate::status::Status;
use barbless_package::hook::Trigger;
use barbless_package::hook::controller::{FinalizerWork, ObjectRun};
use barbless_package::package::requirement::Platform;
use barbless_package::queue::Ticket;
use barbless_package::reason::Code;
use barbless_release::application::Intent;
use barbless_release::drift::ObjectEdit;

/// One thing to do.
#[derive(Debug, Clone, PartialEq)]
pub enum Effect {
    /// Do some work, and answer with one [`crate::event::Event::Answered`]. No other effect is answered.
    Perform {
        /// To be given back with the answer.
        ticket: Ticket,
        /// What to do.
        work: Work,
        /// The input and the decisions of the step that asks for it.
        intent: Box<Intent>,
    },
    /// Stop the work with this ticket. It is still answered.
    Cancel(Ticket, Cause),
    /// Have the running apply recreate the missing Secrets, which its Helm hook or its Pods may wait for.
    RepairDuringHook,
    /// Add the annotations against Argo CD's pruning to the objects that lack them.
    ProtectObjects(AdmittedProtection),
    /// Log a warning and write an Event.
    Warn(Failure),
    /// Tell the scheduler of modules.
    Signal(Signal),
    /// Show this status. The latest wins.
    WriteStatus(Box<Status>),
}

/// What an application waits for the result of.
#[derive(Debug, Clone, PartialEq)]
pub enum Work {
    /// Fetch the bundle of this version.
    Deploy {
        /// Version of the package.
        version: String,
    },
    /// Read the bundle of this version and its components; the loaded package is replaced only when that succeeds.
    Load {
        /// Version of the package.
        version: String,
    },
    /// The package that was loaded last takes the place of the current one; values that hooks of the old one set are
    /// forgotten.
    Adopt,
    /// Evaluate the requirements of the loaded package.
    CheckRequirements,
    /// Validate the settings and make the values.
    Configure {
        /// `spec.settings`.
        settings: Value,
    },
    /// Make the values from the settings of the last revision.
    ConfigureAccepted,
    /// Start schedules and watches of the loaded package; answered when every snapshot is synchronised. Changes that
    /// happen meanwhile are reported after the answer.
    StartBindings,
    /// Stop schedules and watches; answered when none is active.
    StopBindings,
    /// Run a hook, validate all that it asked for, carry it out, keep its values.
    RunHook {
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
        /// Which of these.
        work: Box<FinalizerWork>,
    },
    /// Render the templates with the current values.
    Render {
        /// Put the maintenance label on.
        maintenance: bool,
        /// Objects that somebody else owns may be part of the plan.
        take_over: bool,
    },
    /// Pass the plan of a render through the gate, and keep it for `beforeApply` hooks. Answered with [`Answer::Revision`], or
    /// with [`Answer::Done`] if they need not run.
    Admit(RenderedPlan),
    /// Apply the plan of a render, and wait until it is ready.
    Apply(RenderedPlan),
    /// Find out which revision "the one before the last" is, and write that number into the request, so that a process
    /// that goes on with it later goes back to the same one. Answered with [`Answer::Revision`].
    PinRollback,
    /// Make the objects those of an earlier revision again, as a new revision, and wait until they are ready. Nothing is
    /// rendered. The new revision remembers the digest that it puts aside: that of the last revision, or what that one
    /// had put aside itself. The last revision may be named too: its objects are made again what they were.
    /// [`Answer::Refused`] if there is no such revision.
    Rollback {
        /// The revision to go back to, never 0.
        revision: u32,
    },
    /// The request to go back to this revision is done with: take it off the `Application`, unless it is another one by
    /// now.
    SettleRollback {
        /// The revision of the request.
        revision: u32,
    },
    /// As [`Self::Admit`], for the plan of a rollback.
    AdmitRollback {
        /// The revision to go back to.
        revision: u32,
    },
    /// Keep the last revision for `onFailure` hooks, if it has failed and they have not run for it. Answered with
    /// [`Answer::Revision`] then.
    FindFailure {
        /// The reason code of the failure, if it is known.
        reason: Option<String>,
    },
    /// Store that the `onFailure` hooks have run.
    MarkFailure {
        /// The revision that has failed.
        revision: u32,
    },
    /// Look which objects of the release are missing.
    CheckDrift,
    /// Render again, and undo these edits if the result still equals the deployed revision.
    CorrectDrift {
        /// What the check before found.
        edits: Vec<ObjectEdit>,
    },
    /// Compare the cluster with the record of the deployed revision, while a change waits.
    CheckDeployed,
    /// Recreate the missing objects from the record of the deployed revision, and undo these edits.
    RecreateMissing {
        /// What the check before found.
        edits: Vec<ObjectEdit>,
    },
    /// The same while a change waits. What that change needs to be absent stays so.
    RepairDeployed {
        /// What the check before found.
        edits: Vec<ObjectEdit>,
    },
    /// Remove the approval of a deletion or the confirmation of a plan from the object, unless it is another one by now.
    ClearApproval {
        /// The ID of the approval.
        id: String,
    },
    /// Store the edits of the release's Secrets in its newest record.
    StoreSecretEdits,
    /// Delete the objects of the release and wait until they are observed gone.
    Uninstall {
        /// Run no pre-delete and post-delete hooks of the chart.
        skip_hooks: bool,
    },
    /// Wait until the objects are gone that the uninstall of a module has left terminating for its afterDeleteHelm hooks.
    AwaitRemoval,
    /// Delete orphan resources.
    Purge,
    /// Forget the bundle and everything that is kept for the application.
    Undeploy,
    /// Write down how far the deletion has come, so that another process goes on there.
    PersistDeletion {
        /// The step that is about to begin.
        step: DeletionStep,
    },
    /// Write down how far a suspension has come; its steps are the first three of a deletion. Answered with
    /// [`Answer::Persisted`]. The first step fails while the suspension needs [approval](barbless_release::approval).
    PersistSuspension {
        /// The step that is about to begin; nothing after the last.
        step: Option<DeletionStep>,
    },
    /// Remove the finalizer: nothing of the application is left.
    RemoveFinalizer,
    /// Ask the enabled components of a module. Answered with [`Answer::Requirements`]: why they say no.
    CheckEnabled {
        /// With the modules that were enabled before this one.
        platform: Arc<Platform>,
    },
    /// Create or update the custom resource definitions of a module.
    EnsureCrds,
    /// Create the missing CRDs of `crds/` whose kinds the hooks of an application watch.
    CreateCrds,
    /// Register the webhooks of a module, or take them away. Answered with [`Answer::Registered`].
    SetWebhooks {
        /// Which of the two.
        registered: bool,
    },
}

/// The plan of one render. Only the performer knows its contents, and gets it back with the work that needs it.
#[derive(Clone)]
pub struct RenderedPlan(Arc<dyn Any + Send + Sync>);

impl RenderedPlan {
    /// Hides the type of a plan.
    #[must_use]
    pub fn new(plan: Arc<impl Any + Send + Sync>) -> Self {
        Self(plan)
    }

    /// The plan, if it has this type.
    #[must_use]
    pub fn open<T: Any + Send + Sync>(self) -> Option<Arc<T>> {
        self.0.downcast().ok()
    }
}

/// For a performer that applies nothing.
impl Default for RenderedPlan {
    fn default() -> Self {
        Self::new(Arc::new(()))
    }
}

/// Omits the contents, which may be secret.
impl std::fmt::Debug for RenderedPlan {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RenderedPlan").finish_non_exhaustive()
    }
}

/// Two are equal if they come from the same render.
impl PartialEq for RenderedPlan {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

/// What a module tells its scheduler.
#[derive(Debug, Clone, PartialEq)]
pub enum Signal {
    /// It has something to do, and no turn.
    TurnWanted(Cause),
    /// The turn with this ticket is over.
    TurnEnded(Ticket, Answer),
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
    pub(crate) fn is_wish(self) -> bool {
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
