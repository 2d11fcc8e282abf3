//! Carries out the order of a module's turn in its lifecycle queue.

use std::sync::Arc;

use super::outbox::Outbox;
use super::task::{DisableAt, EnableAt, Task};
use super::turn::Progress;
use super::{App, Order, Turn, failure_of};
use crate::effect::{Cause, Effect, Signal, Work};
use crate::event::Answer;
use barbless_package::package::requirement::Platform;
use barbless_package::queue::{Ticket, Time};
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;

impl App {
    pub(super) fn take_turn(&mut self, turn: Option<Turn>, now: Time, out: &mut Outbox) {
        self.leave_turn(now, out);
        let Some(turn) = turn else { return };
        if !self.package.is_loaded() {
            if !self.lifecycle.is_updating() {
                self.push_update(now);
            }
            self.lifecycle.hurry();
        }
        self.turns.advance(turn, Progress::Loading);
    }

    /// The scheduler says why the module is disabled, or that it is not. What follows from that comes as a turn.
    pub(super) fn decided(&mut self, reasons: Vec<String>) {
        if !reasons.is_empty() {
            self.turns.replace_platform(None);
        }
        self.requirements.set_unmet(reasons);
    }

    /// Begins or ends the turn, or asks for one; true if the lifecycle queue may have something new to do.
    pub(super) fn pump_turn(&mut self, now: Time, out: &mut Outbox) -> bool {
        if self.turns.wake().is_some_and(|at| at <= now) {
            self.turns.end_backoff();
        }
        let is_going = self.requirements.are_unmet() && self.is_present();
        if is_going && self.turns.has_to_withdraw(&self.lifecycle, self.is_removal_explicit()) {
            self.turns.withdraw(out);
        }
        let Some((turn, progress)) = self.turns.current().cloned() else {
            let has_work = self.lifecycle.queue().due(now).is_some() && self.is_held() && !self.waits_for_hooks();
            if has_work && self.turns.may_ask() {
                self.turns.ask(self.lifecycle.cause(), out);
            }
            return false;
        };
        let needs_no_package = turn.order == Order::Delete && self.inputs.disables_without_hooks();
        let answer = match (progress, self.lifecycle.task()) {
            (Progress::Loading, _) if self.package.is_loaded() || needs_no_package => {
                self.begin_order(turn, now, out);
                return true;
            }
            (Progress::Prelude(_), _) => None,
            (Progress::Working, None) => {
                Some(self.suspension.postponement().cloned().map_or(Answer::Done, Answer::Failed))
            }
            (Progress::Working, Some(Task::Enable(EnableAt::Synchronization))) => match turn.order {
                Order::Watches => Some(Answer::Done),
                _ => self.hooks.stuck_synchronization(&self.bindings).map(Answer::Failed),
            },
            _ => {
                let waiting = self.lifecycle.head().filter(|head| head.running.is_none() && head.not_before > now);
                waiting.and_then(|head| head.failure.clone()).map(Answer::Failed)
            }
        };
        answer.map(|answer| self.end_turn(turn.ticket, answer, now, out)).is_some()
    }

    fn begin_order(&mut self, turn: Turn, now: Time, out: &mut Outbox) {
        let mut progress = Progress::Working;
        match &turn.order {
            Order::Load => {
                let answer = self.package.loaded().cloned().map_or(Answer::Done, Answer::Loaded);
                return self.end_turn(turn.ticket, answer, now, out);
            }
            Order::CheckEnabled(platform) => {
                // The component would judge the defaults, and its no uninstalls.
                if let Some(failure) = self.inputs.without_settings().cloned() {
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
                let hooks = self.package.hooks_at(*stage, &self.inputs);
                let index = hooks.iter().position(|name| name == hook).unwrap_or(usize::MAX);
                self.begin_global(Task::GlobalHook(*stage, index), turn.failures, now, out);
            }
            Order::Schedules => self.begin_global(Task::Enable(EnableAt::Schedules), turn.failures, now, out),
            Order::Watches | Order::Synchronization => {
                self.begin_global(Task::Enable(EnableAt::Bindings), turn.failures, now, out);
            }
        }
        if progress == Progress::Working {
            self.lifecycle.hurry();
            self.turns.configure_stuck_removal(&mut self.lifecycle, now);
        }
        self.turns.advance(turn, progress);
    }

    fn begin_run(&mut self, platform: &Arc<Platform>, now: Time, out: &mut Outbox) {
        let before = self.turns.replace_platform(Some(Arc::clone(platform)));
        let has_begun = self.lifecycle.wanted().any(|it| matches!(it.task, Task::Run { .. }));
        // The global hooks begin anew, for that is where they take their newest settings.
        if has_begun && before.as_ref() == Some(platform) && !self.id().is_global() {
            return;
        }
        let changed = before.is_some_and(|before| before != *platform);
        self.interrupt(if changed { Cause::PlatformChanged } else { Cause::Scheduled }, out);
        // An earlier process has left half a removal, which is no state to build on.
        if self.suspension.has_begun() && !self.lifecycle.is_suspending() {
            self.lifecycle.push(Task::Disable(DisableAt::Bindings), now);
        }
        self.lifecycle.push_reconciliation(self.inputs.id(), now);
        if let Some(revision) =
            self.input().and_then(ApplicationInput::rollback_to).filter(|_| self.rollback.begun().is_none())
        {
            self.begin_rollback(revision, now, out);
        }
    }

    fn begin_global(&mut self, task: Task, failures: u32, now: Time, out: &mut Outbox) {
        self.package.finish_start();
        self.interrupt(Cause::Scheduled, out);
        self.lifecycle.push_global(task, failures, now);
    }

    /// Takes the answer to work that is in no queue.
    pub(super) fn aside_answered(&mut self, ticket: Ticket, answer: Answer, now: Time, out: &mut Outbox) {
        if self.turns.withdrawal_answered(ticket, &answer, now.after(self.intervals.lifecycle.first)) {
            return;
        }
        let Some((turn, _)) = self.turns.current().filter(|(_, it)| *it == Progress::Prelude(ticket)).cloned() else {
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
        if rests && !self.waits_for_hooks() {
            self.lifecycle.delay_until(Time::NEVER);
        }
    }

    fn leave_turn(&mut self, now: Time, out: &mut Outbox) {
        if self.turns.leave() {
            self.reschedule(Cause::HookValuesChanged, now, out);
        }
    }
}
