//! Decides when the status is written.

use super::outbox::Outbox;
use super::{App, Tracked};
use crate::application::status::Publication;
use crate::effect::Effect;
use crate::queue::Time;
use crate::status::{Probe, Status, StatusCondition};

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
    pub(super) quiet_until: Option<Time>,
    /// What the applied release shows. Absent until this process has rendered or applied it.
    pub(super) publication: Tracked<Option<Box<Publication>>>,
    pub(super) package_conditions: Tracked<Vec<StatusCondition>>,
    /// The conditions of two refusals can be the same.
    refused_revision: Option<u32>,
}

impl App {
    /// Asks for the status to be written if it is another one. It is made anew only if something that it is made of was
    /// touched: most events are about hooks, and most runs of hooks change nothing that users see.
    pub(super) fn show(&mut self, now: Time, out: &mut Outbox) {
        if self.shown.quiet_until.is_some_and(|until| now < until && self.is_catching_up()) {
            return;
        }
        self.shown.quiet_until = None;
        let refused_revision = self.refused_revision();
        let is_published = self.shown.publication.take_touched()
            | (std::mem::replace(&mut self.shown.refused_revision, refused_revision) != refused_revision)
            | self.change.take_news()
            | self.actions.take_news()
            | self.schedules.take_news();
        let touched = [
            is_published,
            self.change.arrival.expire(now),
            self.facts.take_touched(),
            self.controllers.take_news(),
            self.lifecycle.take_touched(),
            self.input.take_touched(),
            self.loaded.take_touched(),
            self.requirements.unmet.take_touched(),
            self.requirements.modules.take_touched(),
            self.turns.take_touched(),
            self.shown.package_conditions.take_touched(),
        ];
        if !touched.contains(&true) {
            return;
        }
        #[cfg(test)]
        MADE.with(|made| made.set(made.get() + 1));
        let status = self.status();
        self.follow_arrival(&status, now);
        let known = match self.shown.status.take() {
            Some(known) => *known == status,
            None => status == Self::new(self.id.clone()).status(),
        };
        // Once the finalizer is gone there is no object to write to.
        if (!known || is_published) && !self.is_finished() {
            out.push(Effect::WriteStatus(Box::new(status.clone())));
        }
        self.shown.status = Some(Box::new(status));
    }

    /// Whether this process is only on its way to where an earlier one was. Showing each step of that would turn every
    /// application of a cluster from ready to pending and back at each restart.
    fn is_catching_up(&self) -> bool {
        let same_wish = self.input().is_some_and(|it| it.observed.recorded.generation == it.observed.generation);
        let on_its_way = match self.lifecycle.head() {
            Some(_) if self.is_held_by_pause() => self.facts.awaits_health(),
            Some(head) => head.failure.is_none(),
            None => self.facts.awaits_health() || self.facts.probes.values().any(|it| *it == Probe::Pending),
        };
        same_wish
            && on_its_way
            && self.missing_settings().is_none()
            && !self.is_waiting_for_dependencies()
            && !self.is_removing()
            && self.unmet().is_empty()
            && !self.facts.has_news()
    }
}
