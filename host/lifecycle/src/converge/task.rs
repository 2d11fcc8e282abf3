//! The tasks of the queues `main` and `parallel_queue_N`, under the names that addon-operator gives them.

use std::fmt;

use super::graph::{Graph, ModuleId};
use barbless_package::hook::Stage;

/// A queue of the scheduler.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct QueueId(pub(super) usize);

impl QueueId {
    /// `main`.
    pub const MAIN: Self = Self(0);
}

impl fmt::Display for QueueId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.checked_sub(1) {
            None => f.write_str("main"),
            Some(number) => write!(f, "parallel_queue_{number}"),
        }
    }
}

/// A task. Runs of hooks for schedules and events are tasks of the hook queues, which each module has for itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Task {
    /// Loads the global hooks. Other modules load theirs in their first turn.
    ModuleEnsureHooks,
    /// Runs an onStartup, beforeAll or afterAll hook.
    GlobalHookRun(Stage, String),
    /// From now on schedules run global hooks.
    GlobalHookEnableScheduleBindings,
    /// Starts the watches of the global hooks.
    GlobalHookEnableKubernetesBindings,
    /// Waits for their synchronization runs.
    GlobalHookWaitKubernetesSynchronization,
    /// Passes changed ModuleConfigs on. It takes no time, and so goes before whatever is at the head.
    ApplyKubeConfigValues,
    /// Brings all modules to their wanted state.
    ConvergeModules(Reason, Phase),
    /// Applies the definitions of a module. It may fail: the run of the module then begins with another attempt.
    ModuleEnsureCRDs(ModuleId),
    /// Removes a module that is disabled.
    ModuleDelete(ModuleId),
    /// Installs or updates a module.
    ModuleRun(ModuleId),
    /// Waits while critical modules of one weight run in the parallel queues.
    ParallelModuleRun(Vec<ModuleId>),
    /// Looks for releases of modules that the platform no longer has.
    DiscoverHelmReleases,
    /// Removes such a release.
    ModulePurge(String),
}

/// Why a converge takes place.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    /// The process began to lead.
    OperatorStartup,
    /// Somebody switched a module, changed the global settings, or asked for it.
    KubeConfigChanged,
    /// The version of the cluster or the configuration of the operator changed.
    PlatformChanged,
    /// A global hook changed values on a schedule or an event.
    GlobalValuesChanged,
    /// An afterAll hook did.
    AfterAllValuesChanged,
    /// An enabled component has answered outside of a decision, and that changes it.
    EnabledChanged,
}

/// How far a converge has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// It has not begun.
    StandBy,
    /// The beforeAll hooks are ahead of it. Then the global values are written down.
    WaitBeforeAll,
    /// It asks the enabled components.
    DecideEnabled,
    /// Definitions, deletions and critical modules are ahead of it.
    WaitDeleteAndRunModules,
    /// The other modules are in the parallel queues. Tasks behind it pass meanwhile.
    WaitFunctionalModules,
    /// The afterAll hooks are ahead of it.
    WaitAfterAll,
}

impl Task {
    /// Its type, and what it is about.
    #[must_use]
    pub fn describe(&self, graph: &Graph) -> (&'static str, String) {
        let name = |id: &ModuleId| graph.name(*id).to_owned();
        match self {
            Self::ModuleEnsureHooks => ("ModuleEnsureHooks", name(&ModuleId::GLOBAL)),
            Self::GlobalHookRun(stage, hook) => ("GlobalHookRun", format!("{} {hook}", stage.as_str())),
            Self::GlobalHookEnableScheduleBindings => ("GlobalHookEnableScheduleBindings", String::new()),
            Self::GlobalHookEnableKubernetesBindings => ("GlobalHookEnableKubernetesBindings", String::new()),
            Self::GlobalHookWaitKubernetesSynchronization => ("GlobalHookWaitKubernetesSynchronization", String::new()),
            Self::ApplyKubeConfigValues => ("ApplyKubeConfigValues", String::new()),
            Self::ConvergeModules(reason, phase) => ("ConvergeModules", format!("{reason:?} {phase:?}")),
            Self::ModuleEnsureCRDs(id) => ("ModuleEnsureCRDs", name(id)),
            Self::ModuleDelete(id) => ("ModuleDelete", name(id)),
            Self::ModuleRun(id) => ("ModuleRun", name(id)),
            Self::ParallelModuleRun(ids) => ("ParallelModuleRun", ids.iter().map(name).collect::<Vec<_>>().join(", ")),
            Self::DiscoverHelmReleases => ("DiscoverHelmReleases", String::new()),
            Self::ModulePurge(release) => ("ModulePurge", release.clone()),
        }
    }

    /// Whether it is done once, before the first converge.
    pub(super) fn is_startup(&self) -> bool {
        matches!(
            self,
            Self::ModuleEnsureHooks
                | Self::GlobalHookRun(Stage::OnStartup, _)
                | Self::GlobalHookEnableScheduleBindings
                | Self::GlobalHookEnableKubernetesBindings
                | Self::GlobalHookWaitKubernetesSynchronization
        )
    }

    pub(super) fn is_next_converge(&self) -> bool {
        matches!(self, Self::ConvergeModules(_, Phase::StandBy))
    }
}
