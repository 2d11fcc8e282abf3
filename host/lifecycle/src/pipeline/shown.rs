//! Decides when the status is written.

use super::Tracked;
use super::inputs::Inputs;
use crate::status::{Status, StatusCondition};
use barbless_package::limits::TAKE_OVER_QUIET;
use barbless_package::queue::Time;
use barbless_release::application::ApplicationInput;
use barbless_release::application::status::Publication;

#[cfg(test)]
thread_local! {
    /// How often a status was made.
    pub(super) static MADE: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// The status as it was made last, and the parts of it that others supply.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct ShownStatus {
    status: Option<Box<Status>>,
    /// The status of an earlier process stands until this moment, or until this one knows better.
    quiet_until: Option<Time>,
    /// What the applied release shows. Absent until this process has rendered or applied it.
    publication: Tracked<Option<Box<Publication>>>,
    package_conditions: Tracked<Vec<StatusCondition>>,
    /// The conditions of two refusals of a rollback can be the same.
    refused_revision: Option<u32>,
}

impl ShownStatus {
    /// Takes the first input of a process.
    pub(super) fn start(&mut self, input: &ApplicationInput, inputs: &Inputs, now: Time) {
        let recorded = &input.observed.recorded;
        // A disabled module has a status that stands, and no version.
        let is_shown = recorded.version.is_some() || (inputs.is_module() && recorded.generation > 0);
        self.quiet_until = is_shown.then(|| now.after(TAKE_OVER_QUIET));
    }

    pub(super) fn wake(&self) -> Option<Time> {
        self.quiet_until
    }

    pub(super) fn is_quiet(&self, now: Time) -> bool {
        self.quiet_until.is_some_and(|until| now < until)
    }

    pub(super) fn end_quiet(&mut self) {
        self.quiet_until = None;
    }

    pub(super) fn publication(&self) -> Option<&Publication> {
        self.publication.as_deref()
    }

    pub(super) fn publish(&mut self, publication: Box<Publication>) {
        if self.publication() != Some(&*publication) {
            *self.publication = Some(publication);
        }
    }

    pub(super) fn package_conditions(&self) -> &[StatusCondition] {
        &self.package_conditions
    }

    pub(super) fn describe_package(&mut self, conditions: Vec<StatusCondition>) {
        *self.package_conditions = conditions;
    }

    /// Whether the fields beside the conditions have changed.
    pub(super) fn take_new_fields(&mut self, refused_revision: Option<u32>) -> bool {
        self.publication.take_touched()
            | (std::mem::replace(&mut self.refused_revision, refused_revision) != refused_revision)
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.package_conditions.take_touched()
    }

    /// Takes a status that has just been made. True if it differs from the last one, or at first from `initial`.
    pub(super) fn replace(&mut self, status: &Status, initial: impl FnOnce() -> Status) -> bool {
        #[cfg(test)]
        MADE.with(|made| made.set(made.get() + 1));
        self.status.replace(Box::new(status.clone())).map_or_else(initial, |it| *it) != *status
    }
}
