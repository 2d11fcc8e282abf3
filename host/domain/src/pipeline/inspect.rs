//! The state of an application as documents, for `barbless debug queue`, `scheduler` and `dump`.

use barbless_api::crd::BlockedBy;
use serde::Serialize;

use super::{App, Task};
use crate::event::Failure;
use crate::queue::{Entry, Time};
use crate::reason::Code;
use crate::requirement::REQUIREMENTS_UNKNOWN;
use crate::status::{self, Condition, StatusCondition};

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
    /// Its queues, that of the lifecycle first.
    #[must_use]
    pub fn queue_views(&self, now: Time) -> Vec<QueueView> {
        let queue = |name, tasks: Vec<TaskView>| QueueView { name, length: tasks.len(), tasks };
        let mut tasks: Vec<_> = self.lifecycle.iter().map(|it| TaskView::of(it, name_of(&it.task), now)).collect();
        // A disabled module keeps the steps of its start for when it is enabled. Until then they are no backlog.
        if self.id.is_module() && self.loaded.is_none() && !self.unmet().is_empty() && !self.is_present() {
            tasks.clear();
        }
        if let Some(head) = tasks.first_mut() {
            (head.hook, head.detail) = (self.next_lifecycle_hook(), status::progress(self));
        }
        let kind = match &self.id {
            id if id.is_global() => "GlobalHookRun",
            id if id.is_module() => "ModuleHookRun",
            _ => "HookRun",
        };
        let hooks = self.hooks.iter().map(|(name, entries)| {
            let tasks = entries.iter().map(|entry| TaskView {
                hook: Some(entry.task.hook.clone()),
                detail: entry.task.trigger.as_str().to_owned(),
                ..TaskView::of(entry, kind, now)
            });
            queue(format!("{}/{name}", self.id), tasks.collect())
        });
        std::iter::once(queue(self.id.to_string(), tasks)).chain(hooks).collect()
    }

    /// Whether it may run: Loading, Scheduled, RequirementsUnmet, RequirementsUnknown or Removing.
    #[must_use]
    pub fn scheduling(&self) -> &'static str {
        match self.requirements.unmet.as_deref() {
            _ if self.is_removing() => "Removing",
            _ if self.frozen().is_some() && self.missing_settings().is_some() => Code::SettingsUnknown.as_str(),
            _ if self.frozen().is_some() => REQUIREMENTS_UNKNOWN,
            _ if self.id.is_global() && self.loaded.is_some() => "Scheduled",
            Some([]) if self.loaded.is_some() => "Scheduled",
            Some([_, ..]) => Code::RequirementsUnmet.as_str(),
            _ => "Loading",
        }
    }

    /// What keeps it from making progress. A failing lifecycle hook is not named: it is the last failed run in
    /// `status.recentRuns`.
    #[must_use]
    pub fn blocked_by(&self) -> Option<BlockedBy> {
        let facts = self.facts();
        let (hook, binding) = facts.degraded.keys().next().cloned().unzip();
        let failing = facts.failing_hooks.iter().min_by_key(|(_, failing)| std::cmp::Reverse(failing.times));
        let awaited = self.unready_dependencies().into_iter().next().filter(|_| self.is_waiting_for_dependencies());
        // A removal waits for neither.
        let blocked = BlockedBy {
            hook: hook.or_else(|| failing.map(|(hook, _)| hook.clone())).filter(|_| !self.is_removing()),
            binding: binding.filter(|_| !self.is_removing()),
            dependency: awaited.map(|it| it.target.to_string()),
            module: facts.held_up_by.clone(),
            rollback: facts.refused_rollback.as_ref().map(|it| it.reason.clone()),
            rollback_revision: self.refused_revision(),
        };
        (blocked != BlockedBy::default()).then_some(blocked)
    }

    /// Whether its schedules and watches are on.
    #[must_use]
    pub fn is_listening(&self) -> bool {
        self.bindings.phase().is_some()
    }

    /// When missing objects are looked for next.
    #[must_use]
    pub fn next_drift_check(&self) -> Option<Time> {
        self.drift.next
    }

    /// The conditions that those of the status are derived from, under the names that Deckhouse gives them.
    #[must_use]
    pub fn internal_conditions(&self) -> Vec<StatusCondition> {
        let facts = self.facts();
        let holds = |yes: bool, otherwise: &str| if yes { Condition::True } else { Condition::no(otherwise, "") };
        let (requirements, pending) = match self.scheduling() {
            "Loading" | REQUIREMENTS_UNKNOWN => (Condition::Unknown, Condition::True),
            state if self.unmet().is_empty() => (Condition::True, Condition::no(state, "")),
            state => (
                Condition::no(Code::RequirementsUnmet.as_str(), &self.unmet().join("; ")),
                holds(!self.is_removing(), state),
            ),
        };
        let hooks = match facts.failing_hooks.values().next() {
            Some(failing) if !matches!(facts.hooks, Condition::False { .. }) => {
                Condition::no(Code::EventHookFailed.as_str(), &failing.failure.message)
            }
            _ => facts.hooks.clone(),
        };
        let scaled = match &facts.health {
            None => Condition::Unknown,
            Some(_) => facts.unscaled().map_or(Condition::True, |it| Condition::no(it.reason, &it.message)),
        };
        let conditions = [
            ("ReadyOnFilesystem", facts.filesystem.clone()),
            ("Loaded", facts.loaded.clone()),
            (Code::RequirementsMet.as_str(), requirements),
            ("Pending", pending),
            ("Configured", facts.configured.clone()),
            ("HooksProcessed", hooks),
            ("ManifestsApplied", facts.manifests.clone()),
            ("Scaled", scaled),
            ("MaintenanceMode", holds(facts.maintained, "Managed")),
        ];
        let shown = conditions.map(|(kind, condition)| {
            let (status, reason, message) = match condition {
                Condition::Unknown => ("Unknown", String::new(), String::new()),
                Condition::True => ("True", String::new(), String::new()),
                Condition::False { reason, message, .. } => ("False", reason, message),
            };
            StatusCondition { kind: kind.to_owned(), status: status.to_owned(), reason, message }
        });
        shown.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::ApplicationId;

    #[test]
    fn blockers_are_named_by_their_fields() {
        let mut app = App::new(ApplicationId::new("demo", "web").unwrap());
        assert_eq!(app.blocked_by(), None);
        app.facts.failing_hooks.entry("rare".to_owned()).or_default().times = 1;
        app.facts.failing_hooks.entry("often".to_owned()).or_default().times = 2;
        assert_eq!(serde_json::json!(app.blocked_by()), serde_json::json!({"hook": "often"}));
        app.facts.degraded.insert(("watcher".to_owned(), "pods".to_owned()), "denied".to_owned());
        app.facts.held_up_by = Some("cni".to_owned());
        app.facts.refused_rollback = Some(Failure::new("NoSuchRevision", ""));
        assert_eq!(
            serde_json::json!(app.blocked_by()),
            serde_json::json!({"hook": "watcher", "binding": "pods", "module": "cni", "rollback": "NoSuchRevision"})
        );
    }
}
