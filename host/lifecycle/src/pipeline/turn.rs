//! What makes an application a module: it works when [`crate::converge`] gives it a turn, and asks for one otherwise.
//!
//! A turn ends when the order is carried out or at the first failure. The task that failed stays where it is; when it is
//! tried again is up to the scheduler. Hook queues and the look for missing objects need no turn.

use std::sync::Arc;

use super::lifecycle::Lifecycle;
use super::outbox::Outbox;
use super::task::{EnableAt, Task};
use crate::effect::{Cause, Effect, Signal, Work};
use crate::event::Answer;
use barbless_package::hook::Stage;
use barbless_package::package::requirement::Platform;
use barbless_package::queue::{Ticket, Time};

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
    has_asked: bool,
    /// The settings have changed since delete hooks got theirs.
    has_new_settings: bool,
    /// A hook changed values during the turn.
    has_new_values: bool,
    /// That of the last [`Order::Run`].
    platform: Option<Arc<Platform>>,
    /// Whether its schedules run its hooks.
    has_schedules: bool,
    /// Its ModuleConfig has `enabled: false`.
    is_switched_off: bool,
    /// The failing module that it waits for.
    held_up_by: Option<String>,
    /// Whether its webhooks are registered, if that is known.
    webhooks: Option<bool>,
    /// The work that withdraws them out of turn.
    withdrawing: Option<Ticket>,
    /// When that is tried again.
    withdraw_at: Option<Time>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    /// The package is not in force yet.
    Loading,
    /// The order is this one effect, beside the lifecycle queue: that may be in the middle of an earlier run.
    Prelude(Ticket),
    /// The order is in the lifecycle queue.
    Working,
}

impl Turns {
    pub(super) fn current(&self) -> Option<&(Turn, Progress)> {
        self.current.as_ref()
    }

    pub(super) fn advance(&mut self, turn: Turn, progress: Progress) {
        self.current = Some((turn, progress));
    }

    /// Ends the turn. True if the values of a hook have waited for that.
    pub(super) fn leave(&mut self) -> bool {
        (self.current, self.has_asked) = (None, false);
        std::mem::take(&mut self.has_new_values)
    }

    pub(super) fn may_ask(&self) -> bool {
        self.current.is_none() && !self.has_asked
    }

    pub(super) fn ask(&mut self, cause: Cause, out: &mut Outbox) {
        self.has_asked = true;
        out.push(Effect::Signal(Signal::TurnWanted(cause)));
    }

    /// A new input is a reason to ask again.
    pub(super) fn follow_input(&mut self, has_new_settings: bool) {
        self.has_asked = false;
        self.has_new_settings |= has_new_settings;
    }

    /// Whether a task has to wait for a turn. `is_present` says that there is something to remove of the module.
    pub(super) fn hold(&self, task: Option<&Task>, is_present: bool) -> bool {
        match (task, &self.current) {
            _ if self.withdrawing.is_some() => true,
            (Some(Task::CheckDrift), _) | (_, Some((_, Progress::Loading | Progress::Working))) => false,
            // Its webhooks may be registered, and whatever runs before it may need their answers.
            (Some(task), _) if task.loads() => !is_present,
            _ => true,
        }
    }

    /// Keeps a reconciliation for new values until the turn is over, or a restless hook would keep it for ever. True if it does.
    pub(super) fn defer(&mut self, cause: Cause) -> bool {
        let waits = cause == Cause::HookValuesChanged && self.current.is_some();
        self.has_new_values |= waits;
        waits
    }

    /// Other settings may be what a failing delete hook needs.
    pub(super) fn configure_stuck_removal(&mut self, lifecycle: &mut Lifecycle, now: Time) {
        let is_stuck =
            lifecycle.queue().due(now).is_some_and(|it| matches!(it.task, Task::Disable(_)) && it.failures > 0);
        if is_stuck && std::mem::take(&mut self.has_new_settings) {
            lifecycle.put_first(vec![Task::Configure], now);
        }
    }

    /// Returns the platform of the run before.
    pub(super) fn replace_platform(&mut self, platform: Option<Arc<Platform>>) -> Option<Arc<Platform>> {
        std::mem::replace(&mut self.platform, platform)
    }

    pub(super) fn has_schedules(&self) -> bool {
        self.has_schedules
    }

    pub(super) fn switch_schedules(&mut self, are_on: bool) {
        self.has_schedules = are_on;
    }

    pub(super) fn is_switched_off(&self) -> bool {
        self.is_switched_off
    }

    pub(super) fn switch_off(&mut self, is_off: bool) {
        self.is_switched_off = is_off;
    }

    pub(super) fn held_up_by(&self) -> Option<&str> {
        self.held_up_by.as_deref()
    }

    pub(super) fn hold_up(&mut self, by: Option<String>) {
        self.held_up_by = by;
    }

    // ---- webhooks ----

    /// Nothing if they are known to be so.
    pub(super) fn set_webhooks(&mut self, registered: bool) -> Option<Work> {
        (self.webhooks != Some(registered)).then(|| {
            self.webhooks = None;
            Work::SetWebhooks { registered }
        })
    }

    pub(super) fn webhooks_set(&mut self, registered: bool) {
        self.webhooks = Some(registered);
    }

    pub(super) fn wake(&self) -> Option<Time> {
        self.withdraw_at
    }

    pub(super) fn end_backoff(&mut self) {
        self.withdraw_at = None;
    }

    /// Whether a disabled module loses its webhooks now, without a turn and without its package: they may be what blocks the tasks
    /// that come before its deletion. A removal that is not explicit may have to wait for approval, and leaves them alone unless
    /// something is failing.
    pub(super) fn has_to_withdraw(&self, lifecycle: &Lifecycle, is_removal_explicit: bool) -> bool {
        let running = lifecycle.head().filter(|head| head.running.is_some()).map(|head| &head.task);
        let is_busy = self.withdrawing.is_some()
            || self.withdraw_at.is_some()
            || matches!(running, Some(Task::Enable(EnableAt::Webhooks) | Task::Disable(_)));
        let is_urgent = is_removal_explicit || self.held_up_by.is_some() || lifecycle.failure().is_some();
        is_urgent && !is_busy && self.webhooks != Some(false)
    }

    pub(super) fn withdraw(&mut self, out: &mut Outbox) {
        self.withdrawing = self.set_webhooks(false).map(|work| out.start(work));
    }

    /// Takes an answer if it is the one to that work. A failure is tried again at `retry_at`.
    pub(super) fn withdrawal_answered(&mut self, ticket: Ticket, answer: &Answer, retry_at: Time) -> bool {
        let is_own = self.withdrawing.take_if(|it| *it == ticket).is_some();
        match answer {
            _ if !is_own => {}
            Answer::Registered(registered) => self.webhooks_set(*registered),
            _ => self.withdraw_at = Some(retry_at),
        }
        is_own
    }
}
