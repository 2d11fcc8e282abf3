//! What is known of the requirements, and the wait of an application while modules are at work.
//!
//! While its requirements are unknown, an installed application or module is frozen: it runs no hook and changes no object.
//! The missing objects of an application still come back.
//! An application in maintenance is also frozen, and not suspended, while they are unmet.

use super::Tracked;
use super::lifecycle::Lifecycle;
use super::task::Task;
use barbless_package::failure::Failure;
use barbless_package::reason::Code;

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Requirements {
    /// `None` until they are evaluated.
    unmet: Tracked<Option<Vec<String>>>,
    /// Applies to the next evaluation.
    unknown: Option<Failure>,
    modules: Tracked<Modules>,
    /// Why they freeze it.
    freeze: Tracked<Option<Failure>>,
    /// Those that suspend it when its maintenance ends.
    unmet_in_maintenance: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq)]
enum Modules {
    #[default]
    Settled,
    /// The application begins nothing. Only the last evaluation counts: one module may be taking the place of another.
    AtWork { unmet: Option<Vec<String>> },
}

impl Requirements {
    /// `None` until they are evaluated.
    pub(super) fn evaluated(&self) -> Option<&[String]> {
        self.unmet.as_deref()
    }

    pub(super) fn unmet(&self) -> &[String] {
        self.evaluated().unwrap_or_default()
    }

    pub(super) fn are_unmet(&self) -> bool {
        !self.unmet().is_empty()
    }

    /// Takes an evaluation, and returns whether they were known to be met before.
    pub(super) fn set_unmet(&mut self, unmet: Vec<String>) -> bool {
        self.unmet.replace(unmet).is_some_and(|before| before.is_empty())
    }

    /// Why those of the next evaluation are unknown rather than unmet.
    pub(super) fn set_unknown(&mut self, why: Option<Failure>) {
        self.unknown = why;
    }

    pub(super) fn freeze(&self) -> Option<&Failure> {
        self.freeze.as_ref()
    }

    /// The scheduler decides this for a module.
    pub(super) fn set_freeze(&mut self, why: Option<Failure>) {
        *self.freeze = why;
    }

    pub(super) fn are_unmet_in_maintenance(&self) -> bool {
        !self.unmet_in_maintenance.is_empty()
    }

    /// Freezes or unfreezes an application, and returns the unmet requirements to act on. Without a release to protect, an
    /// unknown requirement is waited for like an unmet one.
    pub(super) fn freeze_if_unknown(
        &mut self,
        unmet: Vec<String>,
        has_intact_release: bool,
        is_in_maintenance: bool,
        lifecycle: &mut Lifecycle,
    ) -> Vec<String> {
        let freezes = !unmet.is_empty() && has_intact_release;
        let is_deferred = freezes && is_in_maintenance && self.unknown.is_none();
        self.unmet_in_maintenance = if is_deferred { unmet.clone() } else { Vec::new() };
        *self.freeze = if is_deferred {
            let hint =
                "the application is suspended when its maintenance ends, unless the requirements are met by then";
            Some(Code::RequirementsUnmet.failure(unmet.join("; ")).hint(hint))
        } else {
            self.unknown.clone().filter(|_| freezes)
        };
        if self.freeze.is_none() {
            return unmet;
        }
        // A suspension that has not started is cancelled. After a failed attempt, its first step may be stored already.
        if lifecycle.queue().iter().all(|it| !matches!(it.task, Task::Disable(_)) || it.failures == 0) {
            lifecycle.drop_waiting(|task| matches!(task, Task::Disable(_)));
        }
        Vec::new()
    }

    /// Maintenance has begun or ended. Returns the unmet requirements that have to be judged again now.
    pub(super) fn follow_maintenance(&mut self, has_ended: bool) -> Option<Vec<String>> {
        let unmet = if has_ended { self.unmet_in_maintenance.clone() } else { self.unmet().to_vec() };
        if unmet.is_empty() {
            return None;
        }
        let Modules::AtWork { unmet: meanwhile } = &mut *self.modules else { return Some(unmet) };
        meanwhile.get_or_insert(unmet);
        None
    }

    pub(super) fn wait_for_modules(&self) -> bool {
        *self.modules != Modules::Settled
    }

    /// Keeps an evaluation until the modules have settled.
    pub(super) fn defer(&mut self, unmet: Vec<String>) {
        *self.modules = Modules::AtWork { unmet: Some(unmet) };
    }

    /// Modules begin or end their work. At its end, returns the evaluation that has waited for that.
    pub(super) fn follow_modules(&mut self, are_at_work: bool) -> Option<Vec<String>> {
        match (std::mem::take(&mut *self.modules), are_at_work) {
            (Modules::Settled, true) => *self.modules = Modules::AtWork { unmet: None },
            (at_work, true) => *self.modules = at_work,
            (Modules::AtWork { unmet }, false) => return unmet,
            (Modules::Settled, false) => {}
        }
        None
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.unmet.take_touched() | self.modules.take_touched() | self.freeze.take_touched()
    }
}
