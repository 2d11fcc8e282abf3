//! Takes a new input: tells each part what is new in it, and begins the operation that it asks for.

use std::mem::take;
use std::sync::Arc;

use super::arrival::Arrival;
use super::outbox::Outbox;
use super::reaction::{Changes, Reaction};
use super::{App, Task};
use crate::effect::Cause;
use barbless_package::queue::Time;
use barbless_release::application::ApplicationInput;
use barbless_release::application::change::Transition;
use barbless_release::application::hold::RestoredInputs;

impl App {
    pub(super) fn receive(&mut self, mut input: ApplicationInput, now: Time, out: &mut Outbox) {
        self.protection.follow_input(&input, &self.inputs, now);
        let observed = &mut input.observed;
        let (stored, actions, schedules) =
            (take(&mut observed.changes), take(&mut observed.actions), take(&mut observed.schedules));
        let mut refusal = None;
        if self.inputs.received().is_none() {
            self.actions.read_status(actions);
            self.schedules.read_status(schedules, now);
            refusal = stored.inherited_refusal(&input).cloned();
        }
        let mut transition = Transition::None;
        // The scheduler drives a module, which stores no change.
        if !self.inputs.is_module() {
            transition = self.change.receive(&input, stored, &self.inputs, self.facts.is_installed(), now);
            self.cleanup.follow_changes(self.change.log(), &input);
        }
        if let Some(refusal) = refusal {
            self.rollback.inherit(refusal, &input, self.change.log());
        }
        let begun = self.rollback.begun();
        self.inputs.receive(input);
        if transition != Transition::None {
            self.arrival = Arrival::begin(&self.inputs, self.change.log(), now);
        }
        self.select_input(now, out);

        // The annotation of a repeated request is the same.
        match (transition, begun.filter(|_| !self.is_removing() && self.rollback.begun() == begun)) {
            (Transition::RepeatedRollback | Transition::RollbackCommand, Some(revision)) => {
                self.begin_rollback(revision, now, out);
            }
            (Transition::Command | Transition::RollbackCommand, _) => self.forget_earlier_failure(now, out),
            (Transition::None | Transition::Change | Transition::RepeatedRollback, _) => {}
        }
    }

    /// A command takes the first failure of its change for the result, so that must not be one from before it.
    fn forget_earlier_failure(&mut self, now: Time, out: &mut Outbox) {
        if self.is_removing() {
            self.lifecycle.outdate_step();
        } else if !self.lifecycle.is_rolling_back()
            && self.approvals.unapproved().or(self.failure_of_change()).is_some()
        {
            self.approvals.end_wait_for_permissions();
            self.begin_update(Cause::RetryRequested, now, out);
        }
    }

    /// Stores the refusal of a requested rollback, and goes on with the change that it has interrupted.
    pub(super) fn store_refusal(&mut self, now: Time, out: &mut Outbox) {
        let Some((refusal, input)) = self.rollback.refusal().zip(self.inputs.received()) else { return };
        if self.change.refuse_rollback(refusal, &self.inputs, self.facts.is_installed(), now) {
            self.cleanup.follow_changes(self.change.log(), input);
            self.select_input(now, out);
        }
    }

    /// Begins to run with the inputs of a rollback, or with those of the spec.
    pub(super) fn set_restored(&mut self, restored: Option<Arc<RestoredInputs>>, now: Time, out: &mut Outbox) {
        if !self.rollback.restore(restored) {
            return;
        }
        self.select_input(now, out);
        if let Some(version) = self.rollback.restored_version() {
            self.has_release = true;
            self.facts.restored(version);
            self.dependencies.set_change_pending(false);
        }
    }

    /// Makes the input of the lifecycle from the received one, and reacts to what is new in it.
    fn select_input(&mut self, now: Time, out: &mut Outbox) {
        let Some(received) = self.inputs.received().cloned() else { return };
        let requested = self.changes().without_expired(&received).map_or(received, Arc::new);
        let restored = self.rollback.select(&requested);
        if restored.is_none() && self.input().is_some_and(|it| it.restored().is_some()) {
            self.facts.hold_ended();
        }
        let new = restored.map_or(requested, Arc::new);
        let old = self.inputs.select(Arc::clone(&new));
        let old = old.as_deref();
        self.tell_parts(old, &new, now, out);
        // What is being removed follows no new wishes: neither settings nor a version make a difference to it.
        if self.is_removing() && !self.removal.is_retained_in_time(&new) {
            old.into_iter().for_each(|old| self.retry_removal(old, &new, out));
        } else if new.observed.is_deleting {
            self.begin_removal(&new, now, out);
        } else {
            self.follow_wishes(old, &new, now, out);
        }
    }

    fn tell_parts(&mut self, old: Option<&ApplicationInput>, new: &Arc<ApplicationInput>, now: Time, out: &mut Outbox) {
        if !new.detects_drift() {
            self.corrections.forget_edits();
        }
        self.facts.observed(old, new);
        if let Some(old) = old {
            self.dependencies.follow_settings(old, new);
        } else {
            self.facts.taken_over(&new.observed.recorded);
            self.controllers.read_status(&new.observed.finalizers);
            self.postponement.start(new);
            self.suspension.stored(new.observed.recorded.suspension_step);
            self.shown.start(new, &self.inputs, now);
        }
        self.follow_pause(old.is_some_and(|it| it.spec.paused), now, out);
        self.follow_dependencies(new, now, out);
        self.turns.follow_input(old.is_some_and(|old| old.settings() != new.settings()));
        if old.is_some_and(|old| old.requests.skip_hooks != new.requests.skip_hooks) {
            self.skips_changed(now);
        }
    }

    /// During `spec.paused`, the queues stand still, and then continue where they were.
    fn follow_pause(&mut self, was_paused: bool, now: Time, out: &mut Outbox) {
        match (was_paused, self.inputs.is_paused()) {
            // A hook run is short, and ends first. An apply leaves its Job running, and the next attempt takes the result.
            (false, true) => {
                self.change.drop_deadline();
                self.lifecycle.stop_step(|task| task.makes_revision() || task.uninstalls(), Cause::Paused, out);
            }
            (true, false) => {
                self.lifecycle.restart_waiting_run();
                self.drift.alert(&mut self.budget, now, out);
            }
            (false, false) | (true, true) => {}
        }
    }

    /// Continues at once if the last dependency has become ready.
    fn follow_dependencies(&mut self, new: &ApplicationInput, now: Time, out: &mut Outbox) {
        let was_deferred = self.is_deferred();
        if self.dependencies.follow(&new.observed.dependencies) && !self.is_removing() {
            self.end_deferral(was_deferred, now, out);
        }
    }

    /// The same if an update window has opened.
    pub(super) fn follow_window(&mut self, now: Time, out: &mut Outbox) {
        let was_deferred = self.awaited_window().is_some();
        if self.window.follow(&self.inputs, self.change.log(), &self.facts, now) && was_deferred {
            self.end_deferral(true, now, out);
        }
    }

    fn end_deferral(&mut self, was_deferred: bool, now: Time, out: &mut Outbox) {
        if was_deferred && self.current_operation().is_some_and(|it| matches!(it.task, Task::Switch(_))) {
            // The approval and the requirements of the loaded version were checked before the wait.
            self.begin_update(self.lifecycle.cause(), now, out);
        } else {
            self.recheck_approval(now, out);
            // What failed may have lacked the dependency, for example its CRDs.
            self.lifecycle.hurry();
        }
    }

    /// The operator of a removal can ask for another attempt, and for one without the delete hooks.
    fn retry_removal(&mut self, old: &ApplicationInput, new: &ApplicationInput, out: &mut Outbox) {
        let may_unblock = Changes::between(old, new, self.inputs.is_module()).may_unblock;
        let (old, new) = (&old.requests, &new.requests);
        if new.skip_delete_hooks && !old.skip_delete_hooks {
            // It may be waiting for a Helm hook.
            self.lifecycle.stop_step(Task::uninstalls, Cause::RemovalStarted, out);
        }
        let has_other_skips = old.skip_delete_hooks != new.skip_delete_hooks || old.skip_hooks != new.skip_hooks;
        if may_unblock || has_other_skips || old.confirmation != new.confirmation {
            self.lifecycle.hurry();
        }
    }

    fn follow_wishes(&mut self, old: Option<&ApplicationInput>, new: &ApplicationInput, now: Time, out: &mut Outbox) {
        match self.rollback.follow_request(old.and_then(ApplicationInput::rollback_to), &self.inputs, &self.change) {
            Some(_) if self.inputs.is_module() && !self.package.is_loaded() => self.rollback.forget_request(),
            Some(revision) => self.begin_rollback(revision, now, out),
            None => {}
        }
        // What else is new follows the rollback.
        let Some(old) = old else { return self.begin_update(Cause::Scheduled, now, out) };
        let changes = Changes::between(old, new, self.inputs.is_module());
        if changes.may_unblock || old.observed.generation != new.observed.generation {
            self.suspension.recheck(now);
            self.corrections.reset();
            self.hook_wait.end();
        }
        if old.requests.rotations != new.requests.rotations {
            // A running reconciliation may have rendered already.
            self.lifecycle.follow_with(Cause::RetryRequested);
        }
        match changes.reaction {
            Some(Reaction::Update) => self.begin_update(Cause::UpdateStarted, now, out),
            Some(Reaction::Reschedule(cause)) => self.reschedule(cause, now, out),
            Some(Reaction::Retry) => self.retry(now, out),
            Some(Reaction::EndBackoff) => self.end_backoff(),
            None => {}
        }
        if new.rollback_to().is_none() && self.lifecycle.is_rolling_back() {
            self.withdraw_rollback(now, out);
        }
        if !self.inputs.is_module()
            && old.is_in_maintenance() != new.is_in_maintenance()
            && let Some(unmet) = self.requirements.follow_maintenance(old.is_in_maintenance())
        {
            self.requirements_changed(unmet, now, out);
        }
    }
}
