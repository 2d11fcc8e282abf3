//! What stands still, and why. Each of these questions spans several parts.

use super::App;
use super::actions::Standing;
use super::arrival::is_stalled_by_absence;
use super::controllers::Situation;
use super::drift_correction::Latitude;
use super::task::{DisableAt, EnableAt, RemoveAt, RollbackAt, SwitchAt, Task};
use crate::effect::Cause;
use crate::status::Status;
use barbless_package::failure::Failure;
use barbless_package::queue::Time;
use barbless_package::reason::Code;

impl App {
    // ---- the whole application ----

    /// Why it is frozen. A deletion, and a suspension that has begun, go on regardless.
    #[must_use]
    pub fn frozen(&self) -> Option<&Failure> {
        let goes_on = self.is_removing() || (self.suspension.has_begun() && !self.inputs.is_module());
        self.requirements.freeze().or_else(|| self.missing_settings()).filter(|_| !goes_on)
    }

    /// Why the sources of an application's settings cannot be used. This freezes it too.
    pub(crate) fn missing_settings(&self) -> Option<&Failure> {
        self.inputs.without_settings().filter(|_| !self.inputs.is_module())
    }

    /// Its missing objects still come back. A frozen module may be one that is meant to go, so it is left alone.
    fn is_frozen_application(&self) -> bool {
        !self.inputs.is_module() && self.frozen().is_some()
    }

    /// Whether somebody asked for the removal by name: the `Application` is deleted, or the ModuleConfig disables the module.
    #[must_use]
    pub fn is_removal_explicit(&self) -> bool {
        let is_unreadable =
            self.input().is_some_and(|it| it.refused.iter().any(|it| it.failure.reason == Code::BadModuleConfig));
        self.removal.uninstalls() || (self.turns.is_switched_off() && self.requirements.are_unmet() && !is_unreadable)
    }

    /// Whether there is something of the module that disabling it has to remove.
    pub(crate) fn is_present(&self) -> bool {
        let is_installed = self.has_release || self.facts.is_intact();
        self.package.has_begun_to_start()
            || is_installed
            || self.suspension.has_begun()
            || self.lifecycle.is_suspending()
    }

    /// Why there can be no rollback now. Whoever wants one all the same asks again later.
    #[must_use]
    pub fn no_rollback(&self) -> Option<Failure> {
        let refusal = if self.inputs.is_in_maintenance() {
            Code::InMaintenance
                .failure(format!("the {} is in maintenance: its objects are not reconciled", self.id().noun()))
        } else if self.suspension.has_begun() || self.lifecycle.is_suspending() || self.requirements.are_unmet() {
            // A new process knows the stored step before it has checked the requirements.
            Code::Suspended.failure("the requirements of the package are not met")
        } else if let Some(why) = self.frozen() {
            why.clone()
        } else if self.package.is_loaded() && !self.has_release {
            Code::NoRelease.failure("nothing was installed yet")
        } else {
            return None;
        };
        Some(refusal.hint("once that is resolved, remove the annotation and set it again"))
    }

    // ---- the lifecycle queue ----

    /// Whether its head has to wait for the end of a freeze or a pause, for dependencies, for modules or, in a module, for its turn.
    pub(crate) fn is_held(&self) -> bool {
        let task = self.lifecycle.task();
        let is_check = task == Some(&Task::CheckDrift);
        // Loading goes on: another version of the package may have other requirements.
        let passes_freeze =
            task.is_some_and(|it| it.loads() || *it == Task::Requirements) || (is_check && !self.inputs.is_module());
        if (self.frozen().is_some() && !passes_freeze) || self.is_held_by_pause() || (!is_check && self.is_deferred()) {
            true
        } else if self.inputs.is_module() {
            self.turns.hold(task, self.is_present())
        } else {
            self.requirements.wait_for_modules()
        }
    }

    /// The package is still loaded, so that the status stays true.
    fn is_held_by_pause(&self) -> bool {
        self.inputs.is_paused() && !matches!(self.lifecycle.task(), Some(Task::Deploy { .. } | Task::Load { .. }))
    }

    /// Whether an upgrade would have to wait for a dependency or an update window.
    pub(super) fn defers_upgrades(&self) -> bool {
        !self.is_removing() && (self.dependencies.has_unready() || self.window.opening().is_some())
    }

    /// Whether the current operation does.
    pub(super) fn is_deferred(&self) -> bool {
        self.defers_upgrades() && self.dependencies.precede_operation(&self.lifecycle, &self.package, &self.facts)
    }

    /// When the window opens that it waits for.
    pub(crate) fn awaited_window(&self) -> Option<Time> {
        self.window.opening().filter(|_| self.is_deferred())
    }

    /// Whether an installation or upgrade is due and has to wait for a dependency.
    #[must_use]
    pub fn is_waiting_for_dependencies(&self) -> bool {
        let is_active = !self.is_removing() && self.frozen().is_none();
        self.awaits_dependency_output()
            || (is_active && self.dependencies.will_hold_operation(&self.lifecycle, &self.package, &self.facts))
    }

    /// Whether the settings are incomplete while a dependency that supplies some of them is not ready.
    pub(crate) fn awaits_dependency_output(&self) -> bool {
        self.frozen().is_some_and(|it| it.reason == Code::SettingsSourceNotFound)
            && self.dependencies.has_unready_source(&self.inputs)
    }

    /// Whether its head waits for the hook queues, not for a moment.
    pub(super) fn waits_for_hooks(&self) -> bool {
        // The hook that is next runs already, because of a schedule or an event.
        if self.next_lifecycle_hook().is_some_and(|next| self.hooks.running().any(|it| *it == next)) {
            return true;
        }
        match self.lifecycle.task() {
            Some(Task::Enable(EnableAt::Synchronization)) => self.hooks.awaited().next().is_some(),
            _ if self.bindings.are_being_replaced(&self.lifecycle) => self.are_hooks_running(),
            Some(
                Task::Switch(SwitchAt::Idle) | Task::Disable(DisableAt::Idle) | Task::Remove { at: RemoveAt::Idle, .. },
            ) => self.are_hooks_running(),
            Some(Task::CheckDrift) => false,
            _ => self.awaited_action().is_some(),
        }
    }

    pub(super) fn next_lifecycle_hook(&self) -> Option<String> {
        self.package.next_hook(&self.lifecycle, &self.inputs)
    }

    /// The time from which the budget lets it run that hook.
    pub(super) fn next_lifecycle_run_at(&self) -> Time {
        let Some(hook) = self.budget.has_debt().then(|| self.next_lifecycle_hook()).flatten() else {
            return Time::default();
        };
        let repeats = self.waiting_hook().is_some() || self.lifecycle.attempt() > 1;
        self.budget.next_lifecycle_run_at(&hook, self.change.is_serving_user(&self.lifecycle), repeats)
    }

    /// Its wait for an action, in words.
    pub(crate) fn awaited_action(&self) -> Option<String> {
        self.actions.awaited(&self.change, &self.lifecycle, &self.hooks, &self.bindings)
    }

    /// What the hook that it waits for has said with its "not yet".
    pub(crate) fn waiting_hook(&self) -> Option<&str> {
        self.hook_wait.message(&self.lifecycle, &self.hooks, &self.package, &self.inputs)
    }

    /// Why an operation waits before it deletes data.
    pub(crate) fn awaited_approval(&self) -> Option<&Failure> {
        self.approvals.awaited(&self.lifecycle, &self.suspension, &self.hooks)
    }

    // ---- the hook queues ----

    pub(super) fn are_hooks_held(&self) -> bool {
        self.inputs.is_paused()
            || self.requirements.wait_for_modules()
            || self.frozen().is_some()
            || self.bindings.are_being_replaced(&self.lifecycle)
    }

    pub(super) fn are_hooks_running(&self) -> bool {
        self.hooks.is_any_running() || self.controllers.is_sweeping()
    }

    /// What actions depend on.
    pub(super) fn standing(&self) -> Standing {
        if self.is_removing() {
            Standing::Removing
        } else if self.requirements.are_unmet() || self.lifecycle.is_suspending() {
            Standing::Suspended
        } else if self.inputs.is_paused() {
            Standing::Paused
        } else if self.frozen().is_some() {
            Standing::Frozen
        } else {
            Standing::Active
        }
    }

    /// What controllers depend on.
    pub(super) fn situation(&self) -> Situation {
        let is_suspending = self.lifecycle.is_suspending() && !self.is_suspension_pending();
        let cleans_up = self.is_removing() || self.is_removal_explicit() || is_suspending;
        Situation::of(
            &self.inputs,
            &self.lifecycle,
            self.changes(),
            &self.removal,
            &self.bindings,
            cleans_up,
            self.are_hooks_held(),
        )
    }

    // ---- the change ----

    /// The reason code of what it waits for.
    pub(super) fn awaited_by_change(&self) -> Option<&str> {
        if self.inputs.is_paused() {
            return Some(Code::Paused.as_str());
        }
        // A rollback goes ahead of the update that lacks an approval.
        let unapproved = self.approvals.unapproved().filter(|_| !self.lifecycle.is_rolling_back());
        if let Some(failure) = self.frozen().or(unapproved).or_else(|| self.awaited_approval()) {
            return Some(&failure.reason);
        }
        let waits = [
            (self.change.attempt().earlier_hook.is_some(), Code::WaitingForHelmHook),
            (self.requirements.are_unmet() && !self.is_removing(), Code::RequirementsUnmet),
            (self.is_waiting_for_dependencies(), Code::DependencyNotReady),
            (self.awaited_window().is_some(), Code::WaitingForWindow),
            (self.awaited_action().is_some(), Code::WaitingForAction),
            (self.waiting_hook().is_some(), Code::HookNotYet),
            (self.facts.is_held() && self.rests_with(Code::RolledBack), Code::RolledBack),
            (self.inputs.is_in_maintenance() && self.rests_with(Code::InMaintenance), Code::InMaintenance),
        ];
        waits.into_iter().find(|(applies, _)| *applies).map(|(_, code)| code.as_str())
    }

    /// Whether nothing is under way for the change. A run for the values of hooks does not interrupt a wait with this reason.
    fn rests_with(&self, reason: Code) -> bool {
        let is_waiting = self.changes().unfinished().is_some_and(|it| it.reason.as_deref() == Some(reason.as_str()));
        self.current_operation().is_none()
            || (is_waiting && self.lifecycle.cause() == Cause::HookValuesChanged && self.failure_of_change().is_none())
    }

    /// The failure of the lifecycle, or of a hook that it is waiting for.
    pub(super) fn failure_of_change(&self) -> Option<&Failure> {
        let own = self.lifecycle.wanted().find_map(|it| it.failure.as_ref());
        if self.is_removing() {
            return own.filter(|_| self.changes().unfinished().is_some_and(|it| it.failures > 0));
        }
        let awaits_hooks = !self.lifecycle.is_updating() && !self.lifecycle.is_rolling_back();
        own.or_else(|| self.hooks.awaited().filter(|_| awaits_hooks).find_map(|it| it.failure.as_ref()))
    }

    /// Whether a change of an installed release waits: for its next attempt, an approval, a dependency, an action or a hook. A
    /// command writes only what its user has confirmed, so it repairs nothing meanwhile.
    pub(super) fn is_change_waiting(&self) -> bool {
        let Some(head) = self.lifecycle.head().filter(|it| it.running.is_none()) else { return false };
        let is_change = match head.task {
            Task::Configure | Task::Enable(_) | Task::Run { .. } => self.has_release,
            Task::Rollback(RollbackAt::Apply(_)) => head.failure.is_some(),
            // After a restart, only the status knows of the release.
            _ => head.task.loads() && self.facts.is_intact(),
        };
        let is_synchronising = head.task == Task::Enable(EnableAt::Synchronization);
        let has_failed = || {
            head.failure.is_some() || (is_synchronising && self.hooks.stuck_synchronization(&self.bindings).is_some())
        };
        is_change
            && self.inputs.is_continuous()
            && !self.is_removing()
            && ((!self.inputs.is_module() && has_failed())
                || self.is_deferred()
                || self.waiting_hook().is_some()
                || self.awaited_action().is_some()
                || self.is_frozen_application())
    }

    /// Whether an attempt at a change of an installed release waits for a Helm hook.
    pub(super) fn awaits_helm_hook(&self) -> bool {
        let is_applying = self.lifecycle.head().is_some_and(|it| it.task.makes_revision() && !it.cancelled);
        is_applying
            && self.has_release
            && self.inputs.is_continuous()
            && !self.change.attempt().running_hooks.is_empty()
    }

    /// Whether an attempt waits for a Helm hook, or for its objects to become ready.
    pub(super) fn is_attempt_waiting(&self) -> bool {
        let awaits_objects = self.lifecycle.running_task().is_some_and(Task::makes_revision)
            && self.change.attempt().has_applied_objects;
        (self.awaits_helm_hook() || awaits_objects) && !self.inputs.is_in_maintenance()
    }

    // ---- checks for drift ----

    pub(super) fn may_check_drift(&self) -> bool {
        !self.inputs.is_paused() && (self.lifecycle.is_empty() || self.is_change_waiting() || self.awaits_helm_hook())
    }

    pub(super) fn drift_latitude(&self) -> Latitude {
        Latitude::of(&self.inputs, &self.lifecycle, self.is_frozen_application())
    }

    /// When the edits of Secrets are stored.
    pub(super) fn edits_wake(&self) -> Option<Time> {
        if self.secret_edits.is_stored() || self.inputs.is_paused() || self.is_removing() {
            return None;
        }
        self.secret_edits.wake(self.is_attempt_waiting(), self.lifecycle.is_empty() || self.is_change_waiting())
    }

    // ---- the status ----

    pub(super) fn is_stalled_by_absence(&self, status: &Status) -> bool {
        !self.is_removing() && is_stalled_by_absence(status, &self.inputs, self.changes(), &self.lifecycle)
    }

    /// Whether this process is only on its way to where an earlier one was. Showing each step of that would turn every
    /// application of a cluster from ready to pending and back at each restart.
    pub(super) fn is_catching_up(&self) -> bool {
        let same_wish = self.input().is_some_and(|it| it.observed.recorded.generation == it.observed.generation);
        let on_its_way = match self.lifecycle.head() {
            Some(_) if self.is_held_by_pause() => self.facts.awaits_health(&self.health),
            Some(head) => head.failure.is_none(),
            None => self.facts.awaits_health(&self.health) || self.health.awaits_probe(),
        };
        let has_news = self.facts.has_news()
            || self.hooks.failing().next().is_some()
            || self.bindings.problems().next().is_some()
            || self.requirements.freeze().is_some()
            || self.approvals.unapproved().is_some()
            || self.hook_wait.has_begun();
        same_wish
            && on_its_way
            && self.missing_settings().is_none()
            && !self.is_waiting_for_dependencies()
            && !self.is_removing()
            && !self.requirements.are_unmet()
            && !has_news
    }
}
