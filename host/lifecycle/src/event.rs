//! Everything that can happen to an application.

use std::collections::BTreeMap;

#[doc(inline)]
pub use barbless_api::failure::Failure;
use serde::{Deserialize, Serialize};

use crate::effect::RenderedPlan;
use crate::health::ApplicationHealth;
use crate::pipeline::{DeletionStep, Turn};
use crate::status::StatusCondition;
use barbless_package::attachment::owner;
use barbless_package::hook::action::ActionCall;
use barbless_package::hook::controller::{FinalizerWork, Sweep};
use barbless_package::hook::controller::{ObjectKey, ObjectState};
use barbless_package::hook::{Change, HookDeclaration, Stage, Trigger};
use barbless_package::limits::budget::HookUsage;
use barbless_package::patch_collector::AfterFailure;
pub use barbless_package::progress::Recorded;
use barbless_package::queue::Ticket;
use barbless_package::reason::Code;
pub use barbless_package::request::refused::RefusedRequest;
use barbless_release::application::ApplicationInput;
use barbless_release::application::status::Publication;
use barbless_release::approval::PendingDecision;
use barbless_release::drift::{Correction, DriftReport};
pub use barbless_release::release::comparison::{Released, Rendered};
use barbless_release::release::tracking::Tracking;

/// One thing that happened.
#[derive(Debug, Clone, PartialEq)]
pub enum Event {
    /// The `Application` appeared or changed.
    Input(Box<ApplicationInput>),
    /// The objects in the cluster are those of these settings. It comes before the answer to a render or an apply.
    Published(Box<Publication>),
    /// The conditions that describe the package: its signature, and the parts that are ignored.
    PackageConditions(Vec<StatusCondition>),
    /// Whether the ModuleConfig of a module disables it by name. The requirements that follow act on it.
    SwitchedOff(bool),
    /// The application is being deleted together with its namespace.
    NamespaceTerminating,
    /// What the release records say that an uninstall needs the package for. It comes before a failure to get it.
    UninstallWork(barbless_release::release::uninstall_work::UninstallWork),
    /// What runs have used since the last such event, by hook. Another event follows it.
    Spent(BTreeMap<String, HookUsage>),
    /// A request for an action of this hook has got its ID.
    ActionPrepared(String, std::sync::Arc<ActionCall>),
    /// The request with this ID starts, unless it has already.
    ActionStarted(String),
    /// This user cancels the request with this ID.
    ActionCancelled {
        /// The ID of the request.
        id: String,
        /// Who cancels it.
        user: String,
    },
    /// The stored requests have been read. Only the first such event counts.
    ActionsFound(Vec<barbless_package::hook::action::StoredAction>),
    /// A schedule is due, for this time.
    ScheduleFired {
        /// Its hook.
        hook: String,
        /// The name of its binding.
        schedule: String,
        /// The time.
        occurrence: barbless_package::hook::schedule::Occurrence,
    },
    /// News of the apply, rollback or uninstall that is running.
    Attempt(Box<barbless_release::application::AttemptProgress>),
    /// This Helm hook runs, although the attempt that started it is over.
    HelmHookRunning(Box<barbless_package::identity::ObjectRef>),
    /// That hook has ended, or is gone.
    HelmHookEnded(Box<barbless_package::identity::ObjectRef>),
    /// A Helm hook has failed in earlier attempts at what the running render gives.
    EarlierFailures(Box<barbless_release::application::FailedAttempts>),
    /// The apply that is about to be answered lacks the newest values of hooks.
    HookValuesPending,
    /// The work with this ticket has ended. All work is answered exactly once.
    Answered(Ticket, Answer),
    /// The requirements were evaluated again; one line for each that is not met. For a module: why it is disabled.
    Requirements(Vec<String>),
    /// What templates see of the platform changed.
    PlatformChanged,
    /// A bundle that could not be fetched or loaded may be available or approved now.
    CatalogueChanged,
    /// A schedule is due.
    ScheduleDue {
        /// Hook.
        hook: String,
        /// Schedule of the hook.
        schedule: String,
    },
    /// Objects of a kubernetes binding changed, and their projections too.
    ObjectsChanged {
        /// Hook.
        hook: String,
        /// What changed.
        changes: Vec<Change>,
    },
    /// Objects that a controller runs for have changed.
    ControlledObjectsChanged {
        /// The controller.
        hook: String,
        /// Each with its state, or `None` if it is gone or no longer selected.
        objects: Vec<(ObjectKey, Option<ObjectState>)>,
    },
    /// The snapshot of a kubernetes binding cannot be trusted any more, or can again.
    BindingState {
        /// Hook.
        hook: String,
        /// Kubernetes binding of the hook.
        binding: String,
        /// Why it cannot be trusted; nothing if it can.
        problem: Option<String>,
    },
    /// The health of the rendered objects changed.
    Health(std::sync::Arc<ApplicationHealth>),
    /// Other objects have been applied, so the last health is that of an earlier revision.
    HealthOutdated,
    /// A watch has seen that an object of the release was deleted or changed.
    ObjectsTouched,
    /// A watch has seen that a Secret with generated values was deleted, or has other data.
    SecretChanged,
    /// A run of this hook begins, and for a while only its own writes have triggered it.
    HookTriggersItself(String),
    /// [`crate::effect::Effect::ProtectObjects`] has failed.
    ProtectionFailed(Failure),
    /// How far the apply, the rollback or the removal is that is under way. The last of these comes before the answer.
    Tracking(Tracking),
    /// Modules are being installed or configured, or no longer: meanwhile an application begins nothing.
    Paused(bool),
    /// An earlier process has left something of the module, whatever its status says.
    Found,
    /// A module gets a turn, or loses it. The effect that is under way goes on.
    Turn(Option<Turn>),
    /// The failing module that a module has to wait for, or that there is none any more.
    HeldUp(Option<String>),
    /// Why something cannot be decided, or `None` once it can. For the global hooks: why the converges do not end. For a
    /// module: why it is frozen. For an application: why the requirements that are reported next are unknown rather than unmet.
    Unsettled(Option<Failure>),
    /// Time has passed.
    Tick,
}

/// How an effect ended.
#[derive(Debug, Clone, PartialEq)]
pub enum Answer {
    /// It is done.
    Done,
    /// The package was loaded.
    Loaded(Loaded),
    /// The requirements were evaluated; one line for each that is not met.
    Requirements(Vec<String>),
    /// A hook ran to its end and what it asked for was carried out.
    HookRan {
        /// The values document is another one.
        values_changed: bool,
    },
    /// The settings are valid, and these are the hooks with their bindings for them.
    Bound(Vec<HookDeclaration>),
    /// A rollback has hooks in this version of the package, which is not loaded.
    NeedsPackage(String),
    /// A rollback is done, and stays in place of what the spec renders.
    RollbackHolds,
    /// A rollback is done, or a load has found one, and its inputs take the place of those in the spec.
    Restored(std::sync::Arc<barbless_release::application::hold::RestoredInputs>),
    /// The templates were rendered.
    Rendered(Box<Rendered>, RenderedPlan),
    /// The objects were compared with the release.
    Drifted(DriftReport),
    /// The result of a drift correction.
    Corrected(Correction),
    /// Nothing was done, because a person has to approve it first.
    NeedsApproval(Box<PendingDecision>),
    /// A synchronization run has failed, and its hook is listed in `continueAfterFailure`.
    FailedWithoutBlocking(Failure),
    /// A controller has not run, because its object no longer has the state that the run was decided on.
    ObjectOutdated,
    /// The run of a controller has failed, because one of its operations was refused.
    OperationRefused {
        /// Why.
        failure: Failure,
        /// The operation, in words.
        operation: String,
    },
    /// The finalizers were swept, and these have left the status.
    FinalizersSwept(Vec<barbless_api::crd::ControllerFinalizer>),
    /// A used approval was removed, or will be by a later attempt.
    ApprovalCleared,
    /// The revision that [`crate::effect::Work::PinRollback`] found.
    Revision(u32),
    /// This step of a suspension is written down. None in place of the first step means that the release has another owner,
    /// so that there is nothing to remove.
    Persisted(Option<DeletionStep>),
    /// Whether the webhooks of the module are registered now.
    Registered(bool),
    /// What an operator asked for cannot be done, now or later.
    Refused(Failure),
    /// It was stopped because of [`crate::effect::Effect::Cancel`]; or it was so stopped that nothing came of it.
    Cancelled,
    /// It failed.
    Failed(Failure),
}

impl From<Failure> for Answer {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

impl From<PendingDecision> for Answer {
    fn from(pending: PendingDecision) -> Self {
        Self::NeedsApproval(Box::new(pending))
    }
}

impl Answer {
    /// Why the effect was not done, unless it was done or cancelled.
    #[must_use]
    pub fn failure(&self) -> Option<&Failure> {
        match self {
            Self::Failed(failure)
            | Self::Refused(failure)
            | Self::FailedWithoutBlocking(failure)
            | Self::OperationRefused { failure, .. } => Some(failure),
            Self::NeedsApproval(pending) => Some(&pending.failure),
            _ => None,
        }
    }

    /// The answer for a failed run of a hook.
    #[must_use]
    pub fn of_failed_run(trigger: &Trigger, after_failure: AfterFailure, failure: Failure) -> Self {
        match (trigger, after_failure) {
            (Trigger::Synchronization(_), AfterFailure::Continue) if failure.reason != Code::HookNotYet => {
                Self::FailedWithoutBlocking(failure)
            }
            _ => Self::Failed(failure),
        }
    }

    /// See [`Self::failure`].
    pub fn failure_mut(&mut self) -> Option<&mut Failure> {
        match self {
            Self::Failed(failure)
            | Self::Refused(failure)
            | Self::FailedWithoutBlocking(failure)
            | Self::OperationRefused { failure, .. } => Some(failure),
            Self::NeedsApproval(pending) => Some(&mut pending.failure),
            _ => None,
        }
    }
}

/// What is known of a loaded package.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Loaded {
    /// Version of the package.
    pub version: String,
    /// Its hooks, all valid.
    pub hooks: Vec<HookDeclaration>,
    /// The paths of its hooks that are not WebAssembly components, and so never run.
    #[serde(default)]
    pub foreign_hooks: Vec<String>,
    /// A release of this application is in the cluster, from an earlier process or version.
    pub release: bool,
    /// Version of the package whose objects were deployed last, if the release has a revision that is deployed.
    pub installed: Option<String>,
}

impl Loaded {
    /// The names that `skip-hooks` can list.
    pub fn hook_names(&self) -> impl Iterator<Item = &str> {
        self.hooks.iter().map(|it| &it.name).chain(&self.foreign_hooks).map(String::as_str)
    }

    /// The hooks of a stage: by order, then by name. Those of each attachment follow those of the package.
    #[must_use]
    pub fn hooks_at(&self, stage: Stage) -> Vec<String> {
        let mut all = Vec::new();
        for hooks in self.hooks.chunk_by(|a, b| owner(&a.name) == owner(&b.name)) {
            let mut found = Vec::from_iter(hooks.iter().filter_map(|hook| Some((hook.order_at(stage)?, &hook.name))));
            found.sort_unstable();
            all.extend(found.into_iter().map(|(_, name)| name.clone()));
        }
        all
    }
}

impl Answer {
    /// The answer once this work on finalizers is done.
    #[must_use]
    pub fn of_finalizers(work: &FinalizerWork) -> Self {
        match work {
            FinalizerWork::Record(_) | FinalizerWork::Add(_) | FinalizerWork::Remove(_) => Self::Done,
            FinalizerWork::Sweep(sweeps) => Self::FinalizersSwept(Sweep::retired(sweeps)),
        }
    }
}
