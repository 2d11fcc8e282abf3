//! What others may know of an application: its status, and the documents of `barbless debug queue`, `scheduler` and `dump`.

use std::collections::{BTreeMap, BTreeSet};

use barbless_api::crd::{ApplicationStatus, BlockedBy, ChangeKind, ChangeOrigin, PendingApproval, Url};
use serde::Serialize;
use serde_json::Value;

use super::{App, ChangeProgress, DeletionStep, DisableAt, HookTask, Rejection, RemoveAt, Rollout, Task};
use crate::effect::Cause;
use crate::event::{Failure, Loaded};
use crate::status::throttled::Throttle;
use crate::status::{self, Facts, Health, Status, StatusCondition};
use barbless_package::hook::action::{ActionCall, ActionState};
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::limits::budget::Resource;
use barbless_package::package::requirement::REQUIREMENTS_UNKNOWN;
use barbless_package::queue::{Entry, Queue, Time};
use barbless_package::reason::Code;
use barbless_release::application::status::StatusHistory;
use barbless_release::application::{ApplicationInput, ChangeLog};
use barbless_release::approval::{PendingDeletion, PendingPermissions};
use barbless_release::depends_on::DependencyStatus;

/// One queue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct QueueView {
    /// `<namespace>.<name>` for the lifecycle, `<namespace>.<name>/<queue>` for hooks.
    pub name: String,
    /// How many tasks it has.
    pub length: usize,
    /// The tasks, head first.
    pub tasks: Vec<TaskView>,
}

/// One task of a queue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TaskView {
    /// Deploy, Load, Run, HookRun, …
    pub name: &'static str,
    /// The hook that it is at.
    pub hook: Option<String>,
    /// How far the head of the lifecycle is, or why a hook runs.
    pub detail: String,
    /// Queued, Running, Cancelling, BackOff after a failure, or Delayed for another reason such as a rate limit.
    pub state: &'static str,
    /// Failures so far.
    pub failures: u32,
    /// Seconds until it may start, if it has to wait.
    pub retry_in_seconds: Option<u64>,
    /// The last failure.
    pub error: Option<Failure>,
}

impl TaskView {
    pub(crate) fn of<T>(entry: &Entry<T>, name: &'static str, now: Time) -> Self {
        let waits = entry.running.is_none() && entry.not_before > now && entry.not_before != Time::NEVER;
        let state = match entry {
            Entry { cancelled: true, .. } => "Cancelling",
            Entry { running: Some(_), .. } => "Running",
            Entry { failures: 1.., .. } if waits => "BackOff",
            _ if waits => "Delayed",
            _ => "Queued",
        };
        Self {
            name,
            hook: None,
            detail: String::new(),
            state,
            failures: entry.failures,
            retry_in_seconds: waits.then(|| (entry.not_before.0 - now.0).div_ceil(1000)),
            error: entry.failure.clone(),
        }
    }
}

fn name_of(task: &Task) -> &'static str {
    match task {
        Task::Deploy { .. } => "Deploy",
        Task::Load { .. } => "Load",
        Task::Switch(_) => "Switch",
        Task::Requirements => "Requirements",
        Task::Configure | Task::ConfigureAccepted => "Configure",
        Task::Enable(_) => "Enable",
        Task::Run { .. } => "Run",
        Task::Disable(_) => "Disable",
        Task::Rollback(_) => "Rollback",
        Task::GlobalHook(..) => "GlobalHookRun",
        Task::CheckDrift => "CheckDrift",
        Task::StartBindings => "Enable",
        Task::ReportFailure(_) => "ReportFailure",
        Task::Remove { .. } => "Remove",
    }
}

impl App {
    /// Which application this is.
    #[must_use]
    pub fn id(&self) -> &ApplicationId {
        self.inputs.id()
    }

    /// The newest input.
    #[must_use]
    pub fn input(&self) -> Option<&ApplicationInput> {
        self.inputs.selected().map(|it| &**it)
    }

    /// The newest input as it was sent.
    #[must_use]
    pub fn received_input(&self) -> Option<&ApplicationInput> {
        self.inputs.received().map(|it| &**it)
    }

    /// The package in force.
    #[must_use]
    pub fn loaded(&self) -> Option<&Loaded> {
        self.package.loaded()
    }

    /// The version that was last applied completely.
    #[must_use]
    pub fn installed_version(&self) -> Option<&str> {
        self.facts.version()
    }

    /// The lifecycle queue.
    #[must_use]
    pub fn lifecycle(&self) -> &Queue<Task> {
        self.lifecycle.queue()
    }

    /// The hook queues, by name.
    #[must_use]
    pub fn hook_queues(&self) -> &BTreeMap<String, Queue<HookTask>> {
        self.hooks.queues()
    }

    /// Why the last operation of the lifecycle began.
    #[must_use]
    pub fn last_cause(&self) -> Cause {
        self.lifecycle.cause()
    }

    /// Whether its schedules and watches are on.
    #[must_use]
    pub fn is_listening(&self) -> bool {
        self.bindings.are_listening()
    }

    /// When missing objects are looked for next.
    #[must_use]
    pub fn next_drift_check(&self) -> Option<Time> {
        self.drift.next()
    }

    /// Whether nothing of the application is left: it can be forgotten.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.removal.is_finished()
    }

    /// Whether nothing is under way or waiting.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.lifecycle.is_empty()
            && self.hooks.entries().next().is_none()
            && self.controllers.is_idle(&self.situation())
    }

    /// Whether delete or onFailure hooks are running, or have run and the next step is being written down. A process that can choose
    /// does not end now, for the next one would run them again.
    #[must_use]
    pub fn would_repeat_hooks(&self) -> bool {
        use DeletionStep::{AfterHooks, BeforeHooks, StopHooks, Uninstall};
        self.lifecycle.head().filter(|head| head.running.is_some()).is_some_and(|head| match head.task {
            Task::Remove { step: BeforeHooks | AfterHooks, at: RemoveAt::Act(_) }
            | Task::Remove { step: Uninstall | StopHooks, at: RemoveAt::Persist } => true,
            Task::ReportFailure(_) => true,
            Task::Disable(at) => {
                at != DisableAt::Bindings && matches!(self.suspension.step(), Some(BeforeHooks | AfterHooks))
            }
            _ => false,
        })
    }

    /// Whether an upgrade with `--rollback-on-failure` has failed, and nobody has requested the rollback yet.
    #[must_use]
    pub fn awaits_undo(&self) -> bool {
        self.change.awaits_undo(&self.inputs)
    }

    /// Each resource that is used up, with each hook that is a main cause of that.
    pub fn exceeded_budget(&self) -> impl Iterator<Item = (Resource, &str)> {
        self.budget.exceeded()
    }

    /// The loss of data that waits for approval.
    #[must_use]
    pub fn pending_deletion(&self) -> Option<&PendingDeletion> {
        self.approvals.pending_deletion(self.awaited_approval())
    }

    /// The version whose permissions wait for approval.
    #[must_use]
    pub fn pending_permissions(&self) -> Option<&PendingPermissions> {
        self.approvals.pending_permissions(&self.lifecycle, self.is_removing())
    }

    // ---- actions ----

    /// The request with this ID, if it is still known.
    #[must_use]
    pub fn action(&self, id: &str) -> Option<(&ActionCall, &ActionState)> {
        self.actions.call(id)
    }

    /// The full name of the action of a request.
    #[must_use]
    pub fn action_name(&self, id: &str) -> Option<String> {
        self.actions.name(id)
    }

    /// The hook of a request that has not started.
    #[must_use]
    pub fn unstarted_action(&self, id: &str) -> Option<&str> {
        self.actions.unstarted_hook(id)
    }

    /// Whether the requests of earlier processes are known.
    #[must_use]
    pub fn are_actions_resumed(&self) -> bool {
        self.actions.are_resumed()
    }

    // ---- automatic updates and rollbacks ----

    /// See [`ChangeProgress`].
    #[must_use]
    pub fn change_progress(&self) -> Option<ChangeProgress> {
        let has_failed_to_apply = self.facts.has_apply_failed() && self.rejection == Rejection::None;
        ChangeProgress::of(&self.change, &self.lifecycle, has_failed_to_apply)
    }

    /// See [`Rollout`].
    #[must_use]
    pub fn rollout(&self) -> Rollout {
        let Self { inputs, package, lifecycle, change, facts, health, .. } = self;
        let is_inactive = self.is_removing()
            || inputs.is_paused()
            || inputs.is_in_maintenance()
            || self.frozen().is_some()
            || self.requirements.are_unmet();
        if lifecycle.has(|it| matches!(it, Task::Rollback(_))) {
            Rollout::RollingBack
        } else if is_inactive || self.rollback.has_restored() {
            Rollout::Paused
        } else {
            Rollout::of_active(inputs, package, lifecycle, change, facts, health, self.is_deferred())
        }
    }

    /// As [`Self::rollout`], for an application that was [`Rollout::Paused`], perhaps in an earlier process. Only a render
    /// shows whether a rollback still holds, so the pause lasts until a reconciliation has ended.
    #[must_use]
    pub fn rollout_after_pause(&self) -> Rollout {
        let is_reconciled = self.package.is_loaded() && self.current_operation().is_none();
        let upgrade = self
            .changes()
            .unfinished()
            .filter(|it| it.kind == ChangeKind::Upgrade && it.origin != ChangeOrigin::Source);
        match self.rollout() {
            Rollout::RollingBack => Rollout::RollingBack,
            // A new upgrade ends any rollback.
            rollout if upgrade.is_some() && self.changes().previous.is_some() => rollout,
            _ if !is_reconciled && !self.facts.is_held() => Rollout::Paused,
            rollout => rollout,
        }
    }

    // ---- documents ----

    /// What users see.
    #[must_use]
    pub fn status(&self) -> Status {
        let mut status = status::of(self);
        if self.is_stalled_by_absence(&status) {
            self.arrival.excuse(&mut status.activity);
        }
        status.conditions.extend_from_slice(self.shown.package_conditions());
        status
    }

    /// The whole status for the conditions of an [`Effect::WriteStatus`](crate::effect::Effect::WriteStatus). The
    /// settings, URLs and outputs in it are not redacted.
    #[must_use]
    pub fn application_status(&self, conditions: &Status, history: StatusHistory) -> ApplicationStatus {
        let mut status = ApplicationStatus::from(conditions);
        status.actions = self.actions.summaries();
        status.schedules = self.schedules.statuses();
        status.blocked_by = self.blocked_by();
        status.change.clone_from(&self.changes().current);
        status.previous_change.clone_from(&self.changes().previous);
        status.follow_up.clone_from(&self.changes().follow_up);
        status.running_helm_hooks = self.change.surviving_hooks().map(ToString::to_string).collect();
        status.pending_deletion = self.pending_deletion().map(Into::into);
        status.pending_approval = self.pending_permissions().cloned().map(|it| PendingApproval {
            id: it.id,
            version: it.version,
            permissions: it.permissions,
            attachments: it.attachments,
        });
        if let Some(publication) = self.shown.publication().filter(|_| conditions.current_version.is_some()) {
            let urls = publication.endpoints.iter();
            status.urls = urls.map(|it| Url { url: it.url.clone(), description: it.description.clone() }).collect();
            status.last_applied_configuration = Some(Value::clone(&publication.settings));
            status.inherited_values.clone_from(&publication.inherited_values);
            status.outputs.clone_from(&publication.outputs);
        }
        status.recent_runs = history.recent_runs;
        if let Some(step) = history.deletion_step {
            status.deletion_step = Some(step.as_str().to_owned());
        }
        status
    }

    /// Its queues, that of the lifecycle first.
    #[must_use]
    pub fn queue_views(&self, now: Time) -> Vec<QueueView> {
        let queue = |name, tasks: Vec<TaskView>| QueueView { name, length: tasks.len(), tasks };
        let mut tasks: Vec<_> = self.lifecycle().iter().map(|it| TaskView::of(it, name_of(&it.task), now)).collect();
        // A disabled module keeps the steps of its start for when it is enabled. Until then they are no backlog.
        let id = self.id();
        if id.is_module() && !self.package.is_loaded() && self.requirements.are_unmet() && !self.is_present() {
            tasks.clear();
        }
        if let Some(head) = tasks.first_mut() {
            (head.hook, head.detail) = (self.next_lifecycle_hook(), status::progress(self));
        }
        let kind = match id {
            id if id.is_global() => "GlobalHookRun",
            id if id.is_module() => "ModuleHookRun",
            _ => "HookRun",
        };
        let hooks = self.hook_queues().iter().map(|(name, entries)| {
            let tasks = entries.iter().map(|entry| TaskView {
                hook: Some(entry.task.hook.clone()),
                detail: entry.task.trigger.as_str().to_owned(),
                ..TaskView::of(entry, kind, now)
            });
            queue(format!("{id}/{name}"), tasks.collect())
        });
        std::iter::once(queue(id.to_string(), tasks)).chain(hooks).collect()
    }

    /// Whether it may run: Loading, Scheduled, RequirementsUnmet, RequirementsUnknown or Removing.
    #[must_use]
    pub fn scheduling(&self) -> &'static str {
        match self.requirements.evaluated() {
            _ if self.is_removing() => "Removing",
            _ if self.frozen().is_some() && self.missing_settings().is_some() => Code::SettingsUnknown.as_str(),
            _ if self.frozen().is_some() => REQUIREMENTS_UNKNOWN,
            _ if self.id().is_global() && self.package.is_loaded() => "Scheduled",
            Some([]) if self.package.is_loaded() => "Scheduled",
            Some([_, ..]) => Code::RequirementsUnmet.as_str(),
            _ => "Loading",
        }
    }

    /// What keeps it from making progress. A failing lifecycle hook is not named: it is the last failed run in
    /// `status.recentRuns`.
    #[must_use]
    pub fn blocked_by(&self) -> Option<BlockedBy> {
        let (hook, binding) = self.bindings.problems().next().map(|(hook, binding, _)| (hook, binding)).unzip();
        let failing = self.hooks.worst_failure().map(|(hook, ..)| hook);
        let awaited = self.dependencies.unready().into_iter().next().filter(|_| self.is_waiting_for_dependencies());
        // A removal waits for neither.
        let blocked = BlockedBy {
            hook: hook.or(failing).filter(|_| !self.is_removing()).map(str::to_owned),
            binding: binding.filter(|_| !self.is_removing()).map(str::to_owned),
            dependency: awaited.map(|it| it.target.to_string()),
            module: self.held_up_by().map(str::to_owned),
            rollback: self.rollback.refusal().map(|it| it.reason.clone()),
            rollback_revision: self.rollback.refused_revision(&self.inputs),
        };
        (blocked != BlockedBy::default()).then_some(blocked)
    }

    /// The conditions that those of the status are derived from, under the names that Deckhouse gives them.
    #[must_use]
    pub fn internal_conditions(&self) -> Vec<StatusCondition> {
        status::internal::conditions(self, self.hooks.failing().next().map(|(_, failure, _)| failure))
    }

    // ---- what the status is made of ----

    pub(crate) fn facts(&self) -> &Facts {
        &self.facts
    }

    pub(crate) fn health(&self) -> &Health {
        &self.health
    }

    pub(crate) fn changes(&self) -> &ChangeLog {
        self.change.log()
    }

    pub(crate) fn has_applied_spec(&self) -> bool {
        self.change.has_applied_spec()
    }

    /// The Helm hook of an earlier attempt that the running one waits for.
    pub(crate) fn earlier_hook(&self) -> Option<&ObjectRef> {
        self.change.attempt().earlier_hook.as_ref()
    }

    pub(crate) fn current_operation(&self) -> Option<&Entry<Task>> {
        self.lifecycle.current_operation()
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.inputs.is_paused()
    }

    pub(crate) fn is_removing(&self) -> bool {
        self.removal.has_begun()
    }

    pub(crate) fn deletion_step(&self) -> Option<DeletionStep> {
        self.removal.stored_step()
    }

    pub(crate) fn is_suspension_pending(&self) -> bool {
        self.suspension.is_pending(&self.lifecycle)
    }

    pub(crate) fn unmet(&self) -> &[String] {
        self.requirements.unmet()
    }

    pub(crate) fn has_unmet_in_maintenance(&self) -> bool {
        self.requirements.are_unmet_in_maintenance()
    }

    /// The dependencies that are not ready, unless it has none at all.
    pub(crate) fn unready_dependencies(&self) -> Option<Vec<&DependencyStatus>> {
        (!self.dependencies.is_empty()).then(|| self.dependencies.unready())
    }

    pub(crate) fn unapproved(&self) -> Option<&Failure> {
        self.approvals.unapproved()
    }

    pub(crate) fn refused_rollback(&self) -> Option<&Failure> {
        self.rollback.refusal()
    }

    pub(crate) fn is_automatic_rollback_stopped(&self) -> bool {
        self.change.is_automatic_rollback_stopped()
    }

    pub(crate) fn held_up_by(&self) -> Option<&str> {
        self.turns.held_up_by()
    }

    pub(crate) fn worst_hook_failure(&self) -> Option<(&str, &Failure, u32)> {
        self.hooks.worst_failure()
    }

    /// The hook and the binding of a snapshot that cannot be trusted, with the reason.
    pub(crate) fn binding_problem(&self) -> Option<(&str, &str, &str)> {
        self.bindings.problems().next()
    }

    /// Why a task was not queued.
    pub(crate) fn overflow(&self) -> Option<&str> {
        self.hooks.overflow().or(self.lifecycle.overflow())
    }

    pub(crate) fn edited_objects(&self) -> &[String] {
        self.corrections.edited()
    }

    pub(crate) fn delays(&self) -> &BTreeMap<Throttle, BTreeSet<String>> {
        self.budget.delays()
    }

    pub(crate) fn controller_conditions(&self) -> impl Iterator<Item = StatusCondition> {
        self.controllers.conditions()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use barbless_package::hook::Trigger;

    #[test]
    fn blockers_are_named_by_their_fields() {
        let mut app = App::new(ApplicationId::new("demo", "web").unwrap());
        assert_eq!(app.blocked_by(), None);
        for hook in ["rare", "often", "often"] {
            let task = HookTask { hook: hook.to_owned(), trigger: Trigger::Schedule(String::new()), awaited: false };
            app.hooks.fail("main", &task, Failure::new("HookFailed", ""), Time(0));
        }
        assert_eq!(serde_json::json!(app.blocked_by()), serde_json::json!({"hook": "often"}));
        app.bindings.set_problem(("watcher".into(), "pods".into()), Some("denied".into()), &mut app.lifecycle);
        app.turns.hold_up(Some("cni".to_owned()));
        app.rollback.set_refusal(Some(Failure::new("NoSuchRevision", "")));
        assert_eq!(
            serde_json::json!(app.blocked_by()),
            serde_json::json!({"hook": "watcher", "binding": "pods", "module": "cni", "rollback": "NoSuchRevision"})
        );
    }
}
