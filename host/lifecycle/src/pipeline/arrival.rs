//! Gives the other objects of a commit time to arrive, so that their order does not matter.

use std::time::Duration;

use barbless_api::crd::{ChangeKind, ChangeOrigin};

use super::inputs::Inputs;
use super::lifecycle::Lifecycle;
use crate::status::{Activity, Status};
use barbless_package::manifest::gitops::lacks_object;
use barbless_package::queue::Time;
use barbless_release::application::ChangeLog;

/// A change starts this long after the last edit of the spec or of a source, so that old and new inputs are not mixed.
const QUIET: Duration = Duration::from_secs(5);
/// How long a missing object counts as on its way.
const PATIENCE: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Arrival {
    /// The lifecycle starts no step before this.
    quiet_until: Time,
    wait: Wait,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
enum Wait {
    #[default]
    NotBegun,
    Until(Time),
    Over,
}

/// A command has written everything before its request.
fn expects_objects(inputs: &Inputs, log: &ChangeLog) -> bool {
    inputs.received().is_some_and(|it| it.observed.is_applied_with_others)
        && log.unfinished().is_none_or(|it| it.command.is_none())
}

/// Whether an application is not ready only because an object of its commit is missing.
pub(super) fn is_stalled_by_absence(status: &Status, inputs: &Inputs, log: &ChangeLog, lifecycle: &Lifecycle) -> bool {
    let (Activity::Reconciling(reason) | Activity::Stalled(reason)) = &status.activity else { return false };
    // The status has the reason of the step, such as a failed download.
    let mut failures = lifecycle.queue().iter().filter_map(|it| it.failure.as_ref());
    expects_objects(inputs, log) && (lacks_object(reason) || failures.any(|it| lacks_object(&it.reason)))
}

impl Arrival {
    /// For a change that has just started.
    pub(super) fn begin(inputs: &Inputs, log: &ChangeLog, now: Time) -> Self {
        let has_sources = inputs
            .received()
            .is_some_and(|it| !it.spec.settings_from.is_empty() || !it.attachments().script_sources().is_empty());
        let is_edit = log.unfinished().is_some_and(|it| {
            matches!(it.origin, ChangeOrigin::Spec | ChangeOrigin::Source) && it.kind != ChangeKind::Uninstall
        });
        let waits = expects_objects(inputs, log) && has_sources && is_edit;
        Self { quiet_until: if waits { now.after(QUIET) } else { Time::default() }, wait: Wait::NotBegun }
    }

    pub(super) fn quiet_until(&self) -> Time {
        self.quiet_until
    }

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

    /// Reports a missing object as a wait at first.
    pub(super) fn excuse(&self, activity: &mut Activity) {
        if let Activity::Stalled(reason) = activity
            && self.wait != Wait::Over
        {
            *activity = Activity::Reconciling(reason.clone());
        }
    }

    /// Starts the time of that wait with the first status that shows it.
    pub(super) fn follow(&mut self, activity: &Activity, lacks_object: bool, now: Time) {
        match activity {
            Activity::Current => self.wait = Wait::NotBegun,
            Activity::Reconciling(_) if self.wait == Wait::NotBegun && lacks_object => {
                self.wait = Wait::Until(now.after(PATIENCE));
            }
            Activity::Reconciling(_) | Activity::Stalled(_) => {}
        }
    }
}
