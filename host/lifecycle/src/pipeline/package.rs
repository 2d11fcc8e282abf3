//! The package in force, the one that is about to replace it, and how far its hooks have started.

use std::collections::BTreeSet;

use super::Tracked;
use super::bindings::Bindings;
use super::hooks::{NOT_SYNCHRONISED, not_synchronised};
use super::inputs::Inputs;
use super::lifecycle::Lifecycle;
use super::task::{Act, SwitchAt, Task};
use crate::effect::Work;
use crate::event::{Failure, Loaded};
use barbless_package::hook::{HookDeclaration, KubernetesBinding, Stage, Trigger};

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Package {
    loaded: Tracked<Option<Loaded>>,
    candidate: Option<Loaded>,
    /// Whether the hooks of the loaded package have started.
    is_started: bool,
    /// The onStartup hooks that have succeeded.
    started_hooks: BTreeSet<String>,
}

impl Package {
    pub(super) fn loaded(&self) -> Option<&Loaded> {
        self.loaded.as_ref()
    }

    pub(super) fn is_loaded(&self) -> bool {
        self.loaded.is_some()
    }

    /// The package in force, and the one that is about to replace it.
    pub(super) fn all(&self) -> impl Iterator<Item = &Loaded> {
        self.loaded.iter().chain(&self.candidate)
    }

    /// Whether the next switch leaves the installed version.
    pub(super) fn is_about_to_upgrade(&self) -> bool {
        self.candidate.as_ref().is_some_and(|new| new.installed.as_ref().is_some_and(|it| *it != new.version))
    }

    pub(super) fn set_candidate(&mut self, candidate: Option<Loaded>) {
        self.candidate = candidate;
    }

    /// Puts the candidate in force, and returns it.
    pub(super) fn adopt(&mut self) -> Option<&Loaded> {
        let candidate = self.candidate.take()?;
        self.forget_start();
        Some(self.loaded.insert(candidate))
    }

    /// Takes the declarations for new settings. True if they differ.
    pub(super) fn rebind(&mut self, hooks: Vec<HookDeclaration>) -> bool {
        self.loaded.as_mut().filter(|it| it.hooks != hooks).map(|loaded| loaded.hooks = hooks).is_some()
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.loaded.take_touched()
    }

    pub(super) fn is_started(&self) -> bool {
        self.is_started
    }

    pub(super) fn has_begun_to_start(&self) -> bool {
        self.is_started || !self.started_hooks.is_empty()
    }

    pub(super) fn startup_hook_succeeded(&mut self, index: usize, inputs: &Inputs) {
        let hook = self.hooks_at(Stage::OnStartup, inputs).into_iter().nth(index);
        self.started_hooks.extend(hook);
    }

    pub(super) fn finish_start(&mut self) {
        self.is_started = true;
    }

    pub(super) fn forget_start(&mut self) {
        self.is_started = false;
        self.started_hooks.clear();
    }

    pub(super) fn hooks(&self) -> &[HookDeclaration] {
        self.loaded().map_or(&[], |it| &it.hooks)
    }

    pub(super) fn declaration(&self, hook: &str) -> Option<&HookDeclaration> {
        self.hooks().iter().find(|it| it.name == hook)
    }

    pub(super) fn is_controller(&self, hook: &str) -> bool {
        self.declaration(hook).is_some_and(|it| it.controller().is_some())
    }

    pub(super) fn unskipped_hooks<'a>(&'a self, inputs: &'a Inputs) -> impl Iterator<Item = &'a HookDeclaration> {
        self.hooks().iter().filter(|it| !inputs.is_skipped(&it.name))
    }

    pub(super) fn watches<'a>(&'a self, inputs: &'a Inputs) -> impl Iterator<Item = &'a KubernetesBinding> {
        self.unskipped_hooks(inputs).flat_map(HookDeclaration::kubernetes)
    }

    /// The hooks of a stage: by order, then by name.
    pub(super) fn hooks_at(&self, stage: Stage, inputs: &Inputs) -> Vec<String> {
        let is_left_out =
            matches!(stage, Stage::BeforeDeleteHelm | Stage::AfterDeleteHelm) && inputs.disables_without_hooks();
        self.loaded().filter(|_| !is_left_out).map(|it| it.hooks_at(stage)).unwrap_or_default()
    }

    /// Whether a stage has a hook that is not skipped.
    pub(super) fn runs_hooks_at(&self, stage: Stage, inputs: &Inputs) -> bool {
        self.hooks_at(stage, inputs).iter().any(|hook| !inputs.is_skipped(hook))
    }

    /// Whether there are hooks that run when the release is removed.
    pub(super) fn has_delete_hooks(&self, inputs: &Inputs) -> bool {
        self.runs_hooks_at(Stage::BeforeDeleteHelm, inputs) || self.runs_hooks_at(Stage::AfterDeleteHelm, inputs)
    }

    /// The hook that a task has come to, even if it is skipped.
    pub(super) fn hook_of(&self, task: &Task, inputs: &Inputs) -> Option<String> {
        let (stage, index) = task.stage()?;
        self.hooks_at(stage, inputs).into_iter().nth(index)
    }

    /// The hook that the head of the lifecycle queue runs next.
    pub(super) fn next_hook(&self, lifecycle: &Lifecycle, inputs: &Inputs) -> Option<String> {
        let task = lifecycle.task().filter(|it| !(matches!(it, Task::Remove { .. }) && inputs.skips_delete_hooks()))?;
        self.hook_of(task, inputs).filter(|hook| !inputs.is_skipped(hook))
    }

    /// What the head of the lifecycle queue does about the hook that it has come to. Nothing if its stage has no further one.
    pub(super) fn hook_act(&self, lifecycle: &Lifecycle, inputs: &Inputs, bindings: &Bindings) -> Option<Act> {
        let task = lifecycle.task()?;
        let ((stage, _), hook) = task.stage().zip(self.hook_of(task, inputs))?;
        let is_done = stage == Stage::OnStartup && self.started_hooks.contains(&hook);
        // A hook must not hold up the very change that removes its attachment.
        let is_detached = matches!(stage, Stage::BeforeApply | Stage::OnFailure)
            && lifecycle.is_updating()
            && inputs.selected().is_some_and(|it| !it.wants_revision_hook(&hook));
        if is_done || is_detached || inputs.is_skipped(&hook) {
            return Some(Act::Become(task.past_hook()));
        }
        // What is to be removed does not wait for a snapshot: a delete hook is told that it cannot be had.
        // Nor does the report of a failure.
        let removes = matches!(stage, Stage::BeforeDeleteHelm | Stage::AfterDeleteHelm | Stage::OnFailure);
        if let Some((binding, why)) = bindings.problem_of(&hook).filter(|_| !removes) {
            let message = not_synchronised(&hook, binding, why);
            let hint = "the hook runs as soon as the snapshot is in sync again";
            return Some(Act::Fail(Failure::new(NOT_SYNCHRONISED, message).hint(hint)));
        }
        let attempt = if matches!(task, Task::ReportFailure(_)) { 1 } else { lifecycle.attempt() };
        Some(Act::Do(Work::RunHook { hook, trigger: Trigger::Lifecycle(stage), attempt, object: None }))
    }

    pub(super) fn switch_act(&self, at: SwitchAt, bindings: &Bindings) -> Act {
        match at {
            SwitchAt::Stop if bindings.are_listening() => Act::Do(Work::StopBindings),
            SwitchAt::Stop => Act::StopHookRuns(Task::Switch(SwitchAt::Idle)),
            SwitchAt::Idle => Act::Become(Task::Switch(SwitchAt::Adopt)),
            // Nothing was loaded: a removal goes on without the package.
            SwitchAt::Adopt if self.candidate.is_none() => Act::Finish,
            SwitchAt::Adopt => Act::Do(Work::Adopt),
        }
    }
}
