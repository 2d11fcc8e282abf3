//! An automatic update makes its first revision only within `spec.update.windows`. It was selected in one, but may have waited for
//! an approval or a dependency since. It waits where it would for dependencies.

use barbless_api::crd::ChangeOrigin;
use jiff::Timestamp;
use semver::Version;

use super::Tracked;
use super::inputs::Inputs;
use crate::status::Facts;
use barbless_package::queue::Time;
use barbless_release::application::ChangeLog;
use barbless_release::application::update_policy::UpdateSpec;

/// When the window opens, if an update waits for that.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct UpdateWindow(Tracked<Option<Time>>);

fn next_opening(inputs: &Inputs, log: &ChangeLog, facts: &Facts, now: Time) -> Option<Time> {
    log.unfinished().filter(|it| it.origin == ChangeOrigin::UpdatePolicy && it.revision.is_none())?;
    let input = inputs.selected()?;
    // The return from a version that has failed waits for nothing.
    let is_update = Version::parse(input.version()).ok()? > Version::parse(facts.version()?).ok()?;
    let policy = UpdateSpec::from(&input.spec).policy?.ok().filter(|_| is_update && facts.is_intact())?;
    let opening = policy.next_window(Timestamp::from_millisecond(now.0.cast_signed()).ok()?)?;
    Some(Time(opening.as_millisecond().unsigned_abs()))
}

impl UpdateWindow {
    pub(super) fn opening(&self) -> Option<Time> {
        *self.0
    }

    /// True if the wait has ended just now.
    pub(super) fn follow(&mut self, inputs: &Inputs, log: &ChangeLog, facts: &Facts, now: Time) -> bool {
        let opening = next_opening(inputs, log, facts, now);
        let is_new = opening != *self.0;
        if is_new {
            *self.0 = opening;
        }
        is_new && opening.is_none()
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.0.take_touched()
    }
}
