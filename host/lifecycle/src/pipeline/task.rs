//! What an application does, as data: the tasks of its queues, with how far each has come.

use crate::effect::{RenderedPlan, Work};
use barbless_package::failure::Failure;
use barbless_package::hook::{Stage, Trigger};
pub use barbless_package::progress::DeletionStep;

/// A task of the lifecycle queue, with how far it has come.
#[derive(Debug, Clone, PartialEq)]
pub enum Task {
    /// Fetch the bundle.
    Deploy {
        /// Version.
        version: String,
    },
    /// Read the bundle.
    Load {
        /// Version.
        version: String,
    },
    /// Put the package that was loaded last in the place of the current one.
    Switch(SwitchAt),
    /// Evaluate the requirements.
    Requirements,
    /// Make the values.
    Configure,
    /// Make the values from the settings that run, because those of the spec are rejected.
    ConfigureAccepted,
    /// Start bindings, synchronise, run onStartup hooks.
    Enable(EnableAt),
    /// Run hooks, render, apply, run hooks.
    Run {
        /// How far.
        at: RunAt,
        /// Applies so far.
        applies: u32,
        /// An afterHelm hook changed values.
        changed: bool,
    },
    /// Suspension: delete hooks and release, keep the `Application`.
    Disable(DisableAt),
    /// An operator wants an earlier revision back.
    Rollback(RollbackAt),
    /// One global hook of a stage, by index.
    GlobalHook(Stage, usize),
    /// Start the bindings for hooks that run outside a reconciliation.
    StartBindings,
    /// Run the `onFailure` hooks, if the last revision has failed and they have not run for it.
    ReportFailure(ReportAt),
    /// Look for missing objects.
    CheckDrift,
    /// Deletion.
    Remove {
        /// Step that is under way.
        step: DeletionStep,
        /// How far.
        at: RemoveAt,
    },
}

/// What a task does next.
pub(super) enum Act {
    Do(Work),
    Become(Task),
    /// Becomes a task, and lets others go first.
    Defer(Task, Vec<Task>),
    StopHookRuns(Task),
    Fail(Failure),
    Finish,
}

impl Task {
    /// A run at its beginning.
    pub(super) const RUN: Self = Self::Run { at: RunAt::Before(0), applies: 0, changed: false };

    /// The tasks that put a version in force.
    pub(super) fn load(version: &str, switch: SwitchAt) -> Vec<Self> {
        vec![
            Self::Deploy { version: version.to_owned() },
            Self::Load { version: version.to_owned() },
            Self::Switch(switch),
        ]
    }

    /// Whether it is one of those.
    pub(super) fn loads(&self) -> bool {
        matches!(self, Self::Deploy { .. } | Self::Load { .. } | Self::Switch(_))
    }

    /// The stage whose hooks it runs now, and which of them is next.
    pub(super) fn stage(&self) -> Option<(Stage, usize)> {
        match *self {
            Self::GlobalHook(stage, index) => Some((stage, index)),
            Self::Run { at: RunAt::BeforeApply(_, index), .. } | Self::Rollback(RollbackAt::BeforeApply(_, index)) => {
                Some((Stage::BeforeApply, index))
            }
            Self::ReportFailure(ReportAt::Hooks(_, index)) => Some((Stage::OnFailure, index)),
            Self::Enable(EnableAt::Startup(index)) => Some((Stage::OnStartup, index)),
            Self::Run { at: RunAt::Before(index), .. } => Some((Stage::BeforeHelm, index)),
            Self::Run { at: RunAt::After(index), .. } => Some((Stage::AfterHelm, index)),
            Self::Disable(DisableAt::Before(index))
            | Self::Remove { step: DeletionStep::BeforeHooks, at: RemoveAt::Act(index) } => {
                Some((Stage::BeforeDeleteHelm, index))
            }
            Self::Disable(DisableAt::After(index))
            | Self::Remove { step: DeletionStep::AfterHooks, at: RemoveAt::Act(index) } => {
                Some((Stage::AfterDeleteHelm, index))
            }
            _ => None,
        }
    }

    /// Whether its effect applies objects.
    pub(super) fn makes_revision(&self) -> bool {
        matches!(self, Self::Run { at: RunAt::Apply(_) | RunAt::Restore(_), .. } | Self::Rollback(RollbackAt::Apply(_)))
    }

    /// Whether its effect deletes the objects.
    pub(super) fn uninstalls(&self) -> bool {
        matches!(
            self,
            Self::Disable(DisableAt::Uninstall) | Self::Remove { step: DeletionStep::Uninstall, at: RemoveAt::Act(_) }
        )
    }

    /// Where the task begins again. A stage is repeated from its first hook, and a run from its beginning, because afterHelm hooks
    /// may have changed what was rendered.
    pub(super) fn restarted(&self) -> Self {
        match self {
            Self::Enable(EnableAt::Startup(_)) => Self::Enable(EnableAt::Startup(0)),
            Self::Run { .. } => Self::RUN,
            Self::Disable(DisableAt::Before(_)) => Self::Disable(DisableAt::Before(0)),
            // The hooks get another chance to remove what holds the objects.
            Self::Disable(DisableAt::After(_) | DisableAt::Gone) => Self::Disable(DisableAt::After(0)),
            Self::Remove { step, at: RemoveAt::Act(_) } => Self::Remove { step: *step, at: RemoveAt::Act(0) },
            other => other.clone(),
        }
    }

    /// The same task, the next hook of its stage left out.
    pub(super) fn past_hook(&self) -> Self {
        let mut task = self.clone();
        match &mut task {
            Self::Enable(EnableAt::Startup(index))
            | Self::Run { at: RunAt::Before(index) | RunAt::BeforeApply(_, index) | RunAt::After(index), .. }
            | Self::Rollback(RollbackAt::BeforeApply(_, index))
            | Self::ReportFailure(ReportAt::Hooks(_, index))
            | Self::Disable(DisableAt::Before(index) | DisableAt::After(index))
            | Self::Remove { at: RemoveAt::Act(index), .. } => *index = index.saturating_add(1),
            Self::GlobalHook(_, index) => *index = usize::MAX,
            _ => {}
        }
        task
    }
}

/// How far [`Task::Switch`] has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SwitchAt {
    /// Old bindings stop.
    Stop,
    /// Old hooks end.
    Idle,
    /// The new package takes over.
    Adopt,
}

/// How far [`Task::Enable`] has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EnableAt {
    /// Bindings start.
    Bindings,
    /// Synchronization runs are waited for.
    Synchronization,
    /// onStartup hooks, by index.
    Startup(usize),
    /// The schedules of a module begin to run its hooks.
    Schedules,
    /// The webhooks of a module are registered.
    Webhooks,
    /// The missing CRDs that the bindings of an application watch are created.
    Crds,
}

/// How far [`Task::Run`] has come.
#[derive(Debug, Clone, PartialEq)]
pub enum RunAt {
    /// beforeHelm hooks, by index.
    Before(usize),
    /// Rendering.
    Render,
    /// The plan passes the gate before its hooks run.
    Admit(RenderedPlan),
    /// beforeApply hooks, by index.
    BeforeApply(RenderedPlan, usize),
    /// Applying.
    Apply(RenderedPlan),
    /// Making the objects of this revision again what they were, because a rollback to it holds.
    Restore(u32),
    /// afterHelm hooks, by index.
    After(usize),
}

/// How far [`Task::Disable`] has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DisableAt {
    /// Bindings start, if an earlier process had them.
    Bindings,
    /// beforeDeleteHelm hooks, by index.
    Before(usize),
    /// The release goes.
    Uninstall,
    /// afterDeleteHelm hooks, by index.
    After(usize),
    /// The objects of a module with such hooks are waited for.
    Gone,
    /// Bindings stop.
    Stop,
    /// Hooks end.
    Idle,
    /// The orphans of a module that was disabled by name are deleted.
    Purge,
    /// They are.
    Purged,
}

impl DisableAt {
    /// Where it is once its effect has succeeded.
    pub(super) fn after_effect(self) -> Self {
        match self {
            Self::Bindings => Self::Before(0),
            Self::Before(index) => Self::Before(index + 1),
            Self::Uninstall => Self::After(0),
            Self::After(index) => Self::After(index + 1),
            Self::Gone | Self::Stop | Self::Idle => Self::Stop,
            Self::Purge | Self::Purged => Self::Purged,
        }
    }
}

/// How far [`Task::Rollback`] has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RollbackAt {
    /// The number of "the revision before the last" is found out and written down.
    Pin,
    /// What the hooks of a rollback to this revision need is queued.
    Prepare(u32),
    /// The plan passes the gate before its hooks run.
    Admit(u32),
    /// beforeApply hooks, by revision and index.
    BeforeApply(u32, usize),
    /// The objects become those of this revision.
    Apply(u32),
    /// The request for this revision is taken off the `Application`.
    Settle(u32),
}

impl RollbackAt {
    /// The revision whose objects are yet to be restored, once it is known.
    pub(super) fn pending_revision(self) -> Option<u32> {
        match self {
            Self::Prepare(revision)
            | Self::Admit(revision)
            | Self::BeforeApply(revision, _)
            | Self::Apply(revision) => Some(revision),
            Self::Pin | Self::Settle(_) => None,
        }
    }
}

/// How far the report of a failed revision has come.
#[derive(Debug, Clone, PartialEq)]
pub enum ReportAt {
    /// The release records are read. It has the reason code of the attempt, if this process has just made one.
    Find(Option<String>),
    /// onFailure hooks, by revision and index.
    Hooks(u32, usize),
    /// The record of this revision is marked as reported.
    Mark(u32),
}

/// How far a step of [`Task::Remove`] has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemoveAt {
    /// The step is written down.
    Persist,
    /// Bindings start, because an earlier process stopped half-way and hooks need their snapshots.
    Bindings,
    /// The step itself; hooks by index.
    Act(usize),
    /// Hooks end.
    Idle,
}

/// A task of a hook queue.
#[derive(Debug, Clone, PartialEq)]
pub struct HookTask {
    /// Hook.
    pub hook: String,
    /// Why.
    pub trigger: Trigger,
    /// Enable waits for it.
    pub awaited: bool,
}
