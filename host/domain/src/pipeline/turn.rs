//! What makes an application a module: it works when [`crate::converge`] gives it a turn, and asks for one otherwise.
//!
//! A turn ends when the order is carried out or at the first failure. The task that failed stays where it is; when it is
//! tried again is up to the scheduler. Hook queues and the look for missing objects need no turn.

use std::sync::Arc;

use super::App;
use super::answers::failure_of;
use super::outbox::Outbox;
use super::task::{DisableAt, EnableAt, Task};
use crate::application::ApplicationInput;
use crate::effect::{Cause, Effect, Signal, Work};
use crate::event::Answer;
use crate::hook::Stage;
use crate::queue::{Position, Ticket, Time};
use crate::reason::Code;
use crate::requirement::Platform;

/// The right of a module to carry out one order.
#[derive(Debug, Clone, PartialEq)]
pub struct Turn {
    /// Of the scheduler; given back with [`Signal::TurnEnded`].
    pub ticket: Ticket,
    /// What to do. The package is loaded first.
    pub order: Order,
    /// How often the task of the scheduler has failed.
    pub failures: u32,
}

/// What a module is to do in its turn.
#[derive(Debug, Clone, PartialEq)]
pub enum Order {
    /// Answer with [`Answer::Loaded`].
    Load,
    /// See [`Work::CheckEnabled`].
    CheckEnabled(Arc<Platform>),
    /// See [`Work::EnsureCrds`].
    EnsureCrds,
    /// Reconcile. A reconciliation that was begun on the same platform goes on.
    Run(Arc<Platform>),
    /// Run the delete hooks, remove the release, stop the hooks.
    Delete,
    /// Run this global hook.
    Hook(Stage, String),
    /// Let the schedules of the global hooks run them.
    Schedules,
    /// Start the watches of the global hooks.
    Watches,
    /// Wait for the synchronization runs of the global hooks.
    Synchronization,
}

/// What only a module has.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Turns {
    current: Option<(Turn, Progress)>,
    /// The scheduler knows that a turn is wanted.
    pub(super) asked: bool,
    /// The settings have changed since delete hooks got theirs.
    pub(super) new_settings: bool,
    /// A hook changed values during the turn.
    again: bool,
    /// That of the last [`Order::Run`].
    platform: Option<Arc<Platform>>,
    pub(super) schedules: bool,
    /// Whether its webhooks are registered, if that is known.
    pub(super) webhooks: Option<bool>,
    /// The effect that withdraws them out of turn.
    withdrawing: Option<Ticket>,
    /// When that is tried again.
    pub(super) withdraw_at: Option<Time>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    /// The package is not in force yet.
    Loading,
    /// The order is this one effect, beside the lifecycle queue: that may be in the middle of an earlier run.
    Prelude(Ticket),
    /// The order is in the lifecycle queue.
    Working,
}

impl App {
    pub(super) fn take_turn(&mut self, turn: Option<Turn>, now: Time, out: &mut Outbox) {
        self.leave_turn(now, out);
        let Some(turn) = turn else { return };
        if self.loaded.is_none() {
            if !self.updating() {
                self.push_update(now);
            }
            self.lifecycle.hurry();
        }
        self.turns.current = Some((turn, Progress::Loading));
    }

    /// The scheduler says why the module is disabled, or that it is not. What follows from that comes as a turn.
    pub(super) fn decided(&mut self, reasons: Vec<String>) {
        if !reasons.is_empty() {
            self.turns.platform = None;
        }
        *self.requirements.unmet = Some(reasons);
    }

    /// Whether the head of the lifecycle queue has to wait for modules or dependencies or, in a module, for its turn.
    pub(crate) fn is_held(&self) -> bool {
        match (self.lifecycle.head().map(|head| &head.task), &self.turns.current) {
            _ if self.is_held_by_freeze() || self.is_held_by_pause() => true,
            (task, _) if task != Some(&Task::CheckDrift) && self.is_held_by_dependencies() => true,
            _ if !self.id.is_module() => self.waits_for_modules(),
            _ if self.turns.withdrawing.is_some() => true,
            (Some(Task::CheckDrift), _) | (_, Some((_, Progress::Loading | Progress::Working))) => false,
            // Its webhooks may be registered, and whatever runs before it may need their answers.
            (Some(Task::Deploy { .. } | Task::Load { .. } | Task::Switch(_)), _) => !self.is_present(),
            _ => true,
        }
    }

    pub(super) fn may_ask(&self) -> bool {
        self.id.is_module() && self.turns.current.is_none() && !self.turns.asked
    }

    /// Whether there is something of the module that disabling it has to remove.
    pub(crate) fn is_present(&self) -> bool {
        let started = self.started || !self.runs.started.is_empty();
        let installed = self.release || (self.facts.installed && !self.facts.suspended);
        started || installed || self.suspension.has_begun() || self.is_suspending()
    }

    pub(super) fn disables_without_hooks(&self) -> bool {
        self.id.is_module() && self.input().is_some_and(|input| input.requests.skip_delete_hooks)
    }

    /// Any other removal of a module is like a suspension, which orphans survive.
    pub(super) fn purges_module(&self) -> bool {
        self.id.is_module() && self.is_removal_explicit() && self.loaded.is_some() && !self.disables_without_hooks()
    }

    /// Says whether a reconciliation for this cause does not begin now.
    pub(super) fn defers(&mut self, cause: Cause, out: &mut Outbox) -> bool {
        if self.id.is_global() {
            out.push(Effect::Signal(Signal::TurnWanted(cause)));
            return true;
        }
        // Or a restless hook would keep the turn for ever.
        let later = cause == Cause::HookValuesChanged && self.turns.current.is_some();
        self.turns.again |= later;
        later
    }

    /// Begins or ends the turn, or asks for one; true if the lifecycle queue may have something new to do.
    pub(super) fn pump_turn(&mut self, now: Time, out: &mut Outbox) -> bool {
        self.withdraw_webhooks(now, out);
        let failed = self.lifecycle.head().filter(|head| head.running.is_none() && head.not_before > now);
        let failure = failed.and_then(|head| head.failure.clone());
        let Some((turn, progress)) = self.turns.current.clone() else {
            if self.may_ask() && self.lifecycle.due(now).is_some() && self.is_held() && !self.lifecycle_waits() {
                self.turns.asked = true;
                out.push(Effect::Signal(Signal::TurnWanted(self.cause)));
            }
            return false;
        };
        let needs_no_package = turn.order == Order::Delete && self.disables_without_hooks();
        let head = self.lifecycle.head().map(|head| &head.task);
        let answer = match (progress, head) {
            (Progress::Loading, _) if self.loaded.is_some() || needs_no_package => {
                self.begin_order(turn, now, out);
                return true;
            }
            (Progress::Prelude(_), _) => None,
            (Progress::Working, None) => {
                Some(self.facts.postponed_suspension.clone().map_or(Answer::Done, Answer::Failed))
            }
            (Progress::Working, Some(Task::Enable(EnableAt::Synchronization))) => match turn.order {
                Order::Watches => Some(Answer::Done),
                _ => self.stuck_synchronization().map(Answer::Failed),
            },
            _ => failure.map(Answer::Failed),
        };
        answer.map(|answer| self.end_turn(turn.ticket, answer, now, out)).is_some()
    }

    /// A disabled module loses its webhooks without a turn and without its package: they may be what blocks the tasks that
    /// come before its deletion.
    fn withdraw_webhooks(&mut self, now: Time, out: &mut Outbox) {
        if self.turns.withdraw_at.is_some_and(|at| at <= now) {
            self.turns.withdraw_at = None;
        }
        let running = self.lifecycle.head().filter(|head| head.running.is_some()).map(|head| &head.task);
        let busy = self.turns.withdrawing.is_some()
            || self.turns.withdraw_at.is_some()
            || matches!(running, Some(Task::Enable(EnableAt::Webhooks) | Task::Disable(_)));
        // A removal that may have to wait for approval leaves them alone, unless something is failing.
        let urgent = self.is_removal_explicit()
            || self.facts.held_up_by.is_some()
            || self.lifecycle.head().is_some_and(|head| head.failure.is_some());
        if urgent && !busy && !self.unmet().is_empty() && self.turns.webhooks != Some(false) && self.is_present() {
            let ticket = out.start(Work::SetWebhooks { registered: false });
            (self.turns.withdrawing, self.turns.webhooks) = (Some(ticket), None);
        }
    }

    fn begin_order(&mut self, turn: Turn, now: Time, out: &mut Outbox) {
        let mut progress = Progress::Working;
        match &turn.order {
            Order::Load => {
                let answer = Option::clone(&self.loaded).map_or(Answer::Done, Answer::Loaded);
                return self.end_turn(turn.ticket, answer, now, out);
            }
            Order::CheckEnabled(platform) => {
                // The component would judge the defaults, and its no uninstalls.
                if let Some(failure) = self.input().and_then(ApplicationInput::without_settings).cloned() {
                    self.facts.converged(Code::SettingsInvalid.as_str(), Some(&failure));
                    return self.end_turn(turn.ticket, Answer::Failed(failure), now, out);
                }
                progress = Progress::Prelude(out.start(Work::CheckEnabled { platform: Arc::clone(platform) }));
            }
            Order::EnsureCrds => {
                progress = Progress::Prelude(out.start(Work::EnsureCrds));
            }
            Order::Run(platform) => self.begin_run(platform, now, out),
            Order::Delete => self.suspend(now, out),
            Order::Hook(stage, hook) => {
                let index = self.hooks_at(*stage).iter().position(|name| name == hook).unwrap_or(usize::MAX);
                self.begin_global(Task::GlobalHook(*stage, index), turn.failures, now, out);
            }
            Order::Schedules => self.begin_global(Task::Enable(EnableAt::Schedules), turn.failures, now, out),
            Order::Watches | Order::Synchronization => {
                self.begin_global(Task::Enable(EnableAt::Bindings), turn.failures, now, out);
            }
        }
        if progress == Progress::Working {
            self.lifecycle.hurry();
            // Other settings may be what a failing delete hook needs.
            let stuck =
                self.lifecycle.due(now).is_some_and(|head| matches!(head.task, Task::Disable(_)) && head.failures > 0);
            if stuck && self.turns.new_settings {
                self.turns.new_settings = self.lifecycle.insert(Position::Head, vec![Task::Configure], now).is_err();
            }
        }
        self.turns.current = Some((turn, progress));
    }

    fn begin_run(&mut self, platform: &Arc<Platform>, now: Time, out: &mut Outbox) {
        let before = self.turns.platform.replace(Arc::clone(platform));
        let begun = self.lifecycle.iter().any(|entry| !entry.cancelled && matches!(entry.task, Task::Run { .. }));
        // The global hooks begin anew, for that is where they take their newest settings.
        if begun && before.as_ref() == Some(platform) && !self.id.is_global() {
            return;
        }
        let changed = before.is_some_and(|before| before != *platform);
        self.interrupt(if changed { Cause::PlatformChanged } else { Cause::Scheduled }, out);
        // An earlier process has left half a removal, which is no state to build on.
        if self.suspension.has_begun() && !self.is_suspending() {
            self.push(Task::Disable(DisableAt::Bindings), now);
        }
        self.begin_reconciliation(now);
        if let Some(revision) =
            self.input().and_then(ApplicationInput::rollback_to).filter(|_| self.rollback.begun.is_none())
        {
            self.begin_rollback(revision, now, out);
        }
    }

    /// Each task of the global hooks, and each attempt at it, has the newest settings.
    fn begin_global(&mut self, task: Task, failures: u32, now: Time, out: &mut Outbox) {
        self.started = true;
        self.interrupt(Cause::Scheduled, out);
        self.push(Task::Configure, now);
        self.push(task, now);
        if let Some(entry) = self.lifecycle.iter_mut().last() {
            entry.failures = failures;
        }
    }

    /// Takes the answer to an effect that is in no queue.
    pub(super) fn aside_answered(&mut self, ticket: Ticket, answer: Answer, now: Time, out: &mut Outbox) {
        if self.turns.withdrawing.take_if(|it| *it == ticket).is_some() {
            match answer {
                Answer::Registered(registered) => self.turns.webhooks = Some(registered),
                _ => self.turns.withdraw_at = Some(now.after(self.intervals.lifecycle.first)),
            }
            return;
        }
        let Some((turn, _)) = self.turns.current.clone().filter(|(_, it)| *it == Progress::Prelude(ticket)) else {
            return;
        };
        let reason = if turn.order == Order::EnsureCrds {
            Code::EnsureCRDsFailed.as_str()
        } else {
            Code::EnabledCheckFailed.as_str()
        };
        let failure = failure_of(&answer);
        self.facts.converged(reason, failure.as_ref());
        self.end_turn(turn.ticket, failure.map_or(answer, Answer::Failed), now, out);
    }

    fn end_turn(&mut self, ticket: Ticket, answer: Answer, now: Time, out: &mut Outbox) {
        // What failed or declined asks for no turn until there is news: a wish, or a synchronization that has succeeded.
        let rests =
            matches!(answer, Answer::Failed(_)) || matches!(&answer, Answer::Requirements(no) if !no.is_empty());
        out.push(Effect::Signal(Signal::TurnEnded(ticket, answer)));
        self.leave_turn(now, out);
        if rests
            && !self.lifecycle_waits()
            && let Some(head) = self.lifecycle.head_mut()
        {
            head.not_before = Time::NEVER;
        }
    }

    fn leave_turn(&mut self, now: Time, out: &mut Outbox) {
        (self.turns.current, self.turns.asked) = (None, false);
        if std::mem::take(&mut self.turns.again) {
            self.reschedule(Cause::HookValuesChanged, now, out);
        }
    }
}
