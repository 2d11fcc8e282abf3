//! A request for an earlier revision, from its arrival to its result.

use std::sync::Arc;

use barbless_api::crd::{ChangeKind, ChangeOrigin, ChangePhase, ChangeStatus};

use super::outbox::Outbox;
use super::{App, RollbackAt, Task};
use crate::application::ReconcileMode;
use crate::application::hold::RestoredInputs;
use crate::effect::Cause;
use crate::event::{Answer, Failure};
use crate::queue::Time;
use crate::reason::Code;
use crate::status::Condition;

/// A new request can run while an earlier rollback holds.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Rollback {
    /// The revision of the request that was begun last, until the request is gone from the object.
    pub(super) begun: Option<u32>,
    /// The inputs of the rollback that holds.
    pub(super) restored: Option<Arc<RestoredInputs>>,
}

impl Rollback {
    /// The revision of a request that is new. A request is known by its number: the one that was begun last may still be on the
    /// object, and 0 becomes the number that it was found to mean.
    pub(super) fn follow_request(&mut self, old: Option<u32>, new: Option<u32>) -> Option<u32> {
        self.begun.take_if(|_| new.is_none());
        new.filter(|_| new != old && new != self.begun)
    }
}

impl App {
    /// Puts everything else aside for a rollback. What was under way begins anew after it; if nothing was, a
    /// reconciliation brings the hooks in line with what there is now.
    pub(super) fn begin_rollback(&mut self, revision: u32, now: Time, out: &mut Outbox) {
        self.rollback.begun = Some(revision);
        self.facts.refused_rollback = self.no_rollback();
        if self.facts.refused_rollback.is_some() {
            return;
        }
        // The next render shows whether anything is left to wait for.
        self.facts.is_change_pending = false;
        // The hooks of the rollback get a deadline of their own.
        if !self.lifecycle.iter().any(|it| matches!(it.task, Task::ReportFailure(_))) {
            self.facts.waiting = None;
        }
        let update = self.loaded.is_none() || self.updating();
        self.stop_lifecycle(Cause::RollbackRequested, |task| matches!(task, Task::ReportFailure(_)), out);
        self.push(
            Task::Rollback(if revision == 0 { RollbackAt::Pin } else { self.first_rollback_step(revision) }),
            now,
        );
        self.begin_again(update, now);
    }

    /// Stores the refusal of a requested rollback, and goes on with the change that it has interrupted. A command has no such
    /// change, and neither has a module.
    pub(super) fn store_refusal(&mut self, now: Time, out: &mut Outbox) {
        let is_requested = |it: &ChangeStatus| it.kind == ChangeKind::Rollback && it.origin == ChangeOrigin::Request;
        let is_due = self.mode == ReconcileMode::Continuous
            && self.changes().unfinished().is_some_and(is_requested)
            && self.input().is_some_and(|it| it.requests.rollback_to.is_some());
        let refusal = self.facts.refused_rollback.as_ref().filter(|_| is_due).cloned();
        let Some((refusal, input)) = refusal.zip(self.change.received.clone()) else { return };
        let is_installed = self.facts.installed || input.observed.recorded.version.is_some();
        self.change.log.refuse(refusal, &input, is_installed, now);
        self.cleanup.expired = self.changes().expired(&input);
        self.select_input(now, out);
    }

    /// Why the request in the annotation is not carried out, if that is stored.
    pub(super) fn stored_refusal(&self) -> Option<Failure> {
        self.changes().refusal_of(self.received_input()?.requests.rollback_to?).cloned()
    }

    /// The revision of the rollback that stands refused.
    pub(super) fn refused_revision(&self) -> Option<u32> {
        self.facts.refused_rollback.as_ref()?;
        self.rollback.begun.or_else(|| self.received_input()?.rollback_to())
    }

    /// Whether the current change is an automatic rollback that would have put back a password. Only a user can go on from there.
    pub(crate) fn is_automatic_rollback_stopped(&self) -> bool {
        self.changes().current.as_deref().is_some_and(|it| {
            it.origin == ChangeOrigin::AutoRollback
                && it.phase == ChangePhase::Refused
                && it.reason.as_deref() == Some(Code::RollbackUndoesRotation.as_str())
        })
    }

    /// Whether a command rolls the release back. There is no spec to reconcile afterwards.
    pub(super) fn is_only_for_rollback(&self) -> bool {
        self.mode == ReconcileMode::Once && self.input().is_some_and(|it| it.rollback_to().is_some())
    }

    fn begin_again(&mut self, update: bool, now: Time) {
        if update {
            self.push_update(now);
        } else {
            self.begin_reconciliation(now);
        }
    }

    /// Why there can be no rollback now. Whoever wants one all the same asks again later.
    #[must_use]
    pub fn no_rollback(&self) -> Option<Failure> {
        let again = "once that is resolved, remove the annotation and set it again";
        if self.maintenance() {
            let why = format!("the {} is in maintenance: its objects are not reconciled", self.id.noun());
            return Some(Code::InMaintenance.failure(why).hint(again));
        }
        // A new process knows the stored step before it has checked the requirements.
        if self.suspension.has_begun() || self.is_suspending() || !self.unmet().is_empty() {
            return Some(Code::Suspended.failure("the requirements of the package are not met").hint(again));
        }
        if let Some(why) = self.frozen() {
            return Some(why.clone().hint(again));
        }
        if self.loaded.is_some() && !self.release {
            return Some(Code::NoRelease.failure("nothing was installed yet").hint(again));
        }
        None
    }

    /// The request for a rollback is gone before it was done: the release becomes again what the package renders.
    pub(super) fn withdraw_rollback(&mut self, now: Time, out: &mut Outbox) {
        let update = self.loaded.is_none() || self.updating();
        self.stop_lifecycle(Cause::RollbackWithdrawn, |task| matches!(task, Task::ReportFailure(_)), out);
        self.begin_again(update, now);
    }

    pub(super) fn rollback_under_way(&self) -> bool {
        self.lifecycle.iter().any(|entry| {
            !entry.cancelled && matches!(entry.task, Task::Rollback(at) if !matches!(at, RollbackAt::Settle(_)))
        })
    }

    pub(super) fn rollback_answered(&mut self, at: RollbackAt, answer: Answer, now: Time, out: &mut Outbox) {
        let next = match (at, answer) {
            (RollbackAt::Pin, Answer::Revision(revision)) => {
                self.rollback.begun = Some(revision);
                self.first_rollback_step(revision)
            }
            (RollbackAt::Pin | RollbackAt::Prepare(_), answer) => return self.unexpected(&answer, now),
            (RollbackAt::Admit(revision), Answer::Revision(_)) => RollbackAt::BeforeApply(revision, 0),
            (RollbackAt::Admit(revision), _) => RollbackAt::Apply(revision),
            (RollbackAt::BeforeApply(revision, index), _) => RollbackAt::BeforeApply(revision, index + 1),
            (RollbackAt::Apply(revision), Answer::NeedsPackage(version)) => {
                return self.load_for_rollback(revision, version, now);
            }
            (RollbackAt::Apply(revision), answer) => {
                self.release = true;
                self.become_task(Task::Rollback(RollbackAt::Settle(revision)));
                let restored = if let Answer::Restored(restored) = &answer { Some(restored.clone()) } else { None };
                self.set_restored(restored, now, out);
                if answer == Answer::RollbackHolds {
                    self.facts.rolled_back();
                }
                return;
            }
            (RollbackAt::Settle(_), _) => {
                self.facts.manifests = Condition::True;
                self.lifecycle.pop();
                return;
            }
        };
        self.become_task(Task::Rollback(next));
    }
}
