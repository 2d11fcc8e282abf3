//! Gives the other objects of a commit time to arrive, so that their order does not matter.

use std::time::Duration;

use barbless_api::crd::{ChangeKind, ChangeOrigin};

use super::App;
use crate::gitops::lacks_object;
use crate::queue::Time;
use crate::status::{Activity, Status};

/// A change starts this long after the last edit of the spec or of a source, so that old and new inputs are not mixed.
const QUIET: Duration = Duration::from_secs(5);
/// How long a missing object counts as on its way.
const PATIENCE: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Arrival {
    /// The lifecycle starts no step before this.
    pub(super) quiet_until: Time,
    wait: Wait,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
enum Wait {
    #[default]
    NotBegun,
    Until(Time),
    Over,
}

impl Arrival {
    pub(super) fn wake(&self) -> Option<Time> {
        if let Wait::Until(end) = self.wait { Some(end) } else { None }
    }

    /// Whether the wait has ended just now.
    pub(super) fn expire(&mut self, now: Time) -> bool {
        let is_over = self.wake().is_some_and(|end| end <= now);
        if is_over {
            self.wait = Wait::Over;
        }
        is_over
    }
}

impl App {
    /// A command has written everything before its request.
    fn expects_objects(&self) -> bool {
        self.received_input().is_some_and(|it| it.observed.is_applied_with_others)
            && self.changes().unfinished().is_none_or(|it| it.command.is_none())
    }

    /// A new change has started.
    pub(super) fn begin_arrival(&mut self, now: Time) {
        let has_sources = self
            .received_input()
            .is_some_and(|it| !it.spec.settings_from.is_empty() || !it.attachments().script_sources().is_empty());
        let is_edit = self.changes().unfinished().is_some_and(|it| {
            matches!(it.origin, ChangeOrigin::Spec | ChangeOrigin::Source) && it.kind != ChangeKind::Uninstall
        });
        self.change.arrival = Arrival::default();
        if self.expects_objects() && has_sources && is_edit {
            self.change.arrival.quiet_until = now.after(QUIET);
        }
    }

    fn is_stalled_by_absence(&self, reason: &str) -> bool {
        // The status has the reason of the step, such as a failed download.
        let mut failures = self.lifecycle.iter().filter_map(|it| it.failure.as_ref());
        self.expects_objects()
            && !self.is_removing()
            && (lacks_object(reason) || failures.any(|it| lacks_object(&it.reason)))
    }

    /// Reports a missing object as a wait at first.
    pub(super) fn await_objects(&self, status: &mut Status) {
        if let Activity::Stalled(reason) = &status.activity
            && self.change.arrival.wait != Wait::Over
            && self.is_stalled_by_absence(reason)
        {
            status.activity = Activity::Reconciling(reason.clone());
        }
    }

    /// Starts the time of that wait with the first status that shows it.
    pub(super) fn follow_arrival(&mut self, status: &Status, now: Time) {
        match &status.activity {
            Activity::Current => self.change.arrival.wait = Wait::NotBegun,
            Activity::Reconciling(reason)
                if self.change.arrival.wait == Wait::NotBegun && self.is_stalled_by_absence(reason) =>
            {
                self.change.arrival.wait = Wait::Until(now.after(PATIENCE));
            }
            Activity::Reconciling(_) | Activity::Stalled(_) => {}
        }
    }
}
