//! The state of the schedules and watches.
//!
//! Bindings that depend on the settings are replaced: the hook queues pause, all bindings start again, and the synchronization
//! runs follow. Queued runs stay, unless their binding is gone.

use std::collections::BTreeMap;

use super::Tracked;
use super::lifecycle::Lifecycle;
use super::task::{EnableAt, Task};

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Bindings {
    state: State,
    /// Why a snapshot cannot be trusted, by hook and binding.
    problems: Tracked<BTreeMap<(String, String), String>>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Stopped,
    Running(Phase),
    /// The settings have changed the declarations. The old bindings go on as they were.
    Outdated(Option<Phase>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// They serve only the hooks of a rollback and the actions before it, and trigger nothing.
    ForRollback,
    Started,
    /// Their synchronization runs were asked for.
    Synchronised,
}

impl Bindings {
    fn phase(&self) -> Option<Phase> {
        match self.state {
            State::Stopped => None,
            State::Running(phase) => Some(phase),
            State::Outdated(phase) => phase,
        }
    }

    /// The phase of those that the current settings declare.
    pub(super) fn current_phase(&self) -> Option<Phase> {
        self.phase().filter(|_| !self.are_outdated())
    }

    pub(super) fn are_listening(&self) -> bool {
        self.phase().is_some()
    }

    pub(super) fn are_outdated(&self) -> bool {
        matches!(self.state, State::Outdated(_))
    }

    /// Whether the snapshots are about to be replaced, so that no hook may read them.
    pub(super) fn are_being_replaced(&self, lifecycle: &Lifecycle) -> bool {
        self.are_outdated() && lifecycle.task() == Some(&Task::Enable(EnableAt::Bindings))
    }

    pub(super) fn trigger_runs(&self) -> bool {
        matches!(self.phase(), Some(Phase::Started | Phase::Synchronised))
    }

    pub(super) fn start(&mut self, phase: Phase) {
        self.state = State::Running(phase);
    }

    pub(super) fn synchronise(&mut self) {
        if let State::Running(phase) | State::Outdated(Some(phase)) = &mut self.state {
            *phase = Phase::Synchronised;
        }
    }

    pub(super) fn outdate(&mut self) {
        self.state = State::Outdated(self.phase());
    }

    /// What was known of their snapshots does not apply to the next ones.
    pub(super) fn stop(&mut self) {
        self.state = if self.are_outdated() { State::Outdated(None) } else { State::Stopped };
        self.problems.clear();
    }

    /// Takes the state of a snapshot. A reconciliation that has failed for the lack of it need not wait any longer.
    pub(super) fn set_problem(&mut self, key: (String, String), problem: Option<String>, lifecycle: &mut Lifecycle) {
        match problem {
            Some(why) => _ = self.problems.insert(key, why),
            None => {
                let is_solved = self.problems.remove(&key).is_some();
                if is_solved && lifecycle.failure().is_some_and(|it| it.reason == super::NOT_SYNCHRONISED) {
                    lifecycle.hurry();
                }
            }
        }
    }

    /// The hook and the binding of each snapshot that cannot be trusted, with the reason.
    pub(super) fn problems(&self) -> impl Iterator<Item = (&str, &str, &str)> {
        self.problems.iter().map(|((hook, binding), why)| (hook.as_str(), binding.as_str(), why.as_str()))
    }

    /// A binding of a hook whose snapshot cannot be trusted, with the reason.
    pub(super) fn problem_of(&self, hook: &str) -> Option<(&str, &str)> {
        if self.problems.is_empty() {
            return None;
        }
        let ((known, binding), why) = self.problems.range((hook.to_owned(), String::new())..).next()?;
        (known == hook).then_some((binding.as_str(), why.as_str()))
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.problems.take_touched()
    }
}
