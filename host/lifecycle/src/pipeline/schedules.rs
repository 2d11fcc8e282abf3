//! Keeps for each schedule of an application the time up to which it has been handled, so that the next process makes up for a
//! run that was missed or cut off.

use std::time::Duration;

use barbless_api::crd::ScheduleStatus;

use super::hooks::HookQueues;
use super::inputs::Inputs;
use super::package::Package;
use barbless_package::failure::Failure;
use barbless_package::hook::schedule::{Occurrence, crontab_digest};
use barbless_package::hook::{ScheduleBinding, Trigger};
use barbless_package::queue::Time;
use barbless_package::reason::Code;
use barbless_release::application::change::{format_time, parse_time};

/// A run causes a write of the status only if the next one is at least this far away.
const WRITTEN_FROM: Duration = Duration::from_secs(5 * 60);

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Schedules {
    all: Vec<Position>,
    has_news: bool,
}

#[derive(Debug, Clone, PartialEq)]
struct Position {
    status: ScheduleStatus,
    /// The time that the queued or running task is for.
    pending: Option<Occurrence>,
    /// Whether that task has run. Until then, a newer time replaces its own.
    has_begun: bool,
    /// A time that has come since.
    later: Option<Occurrence>,
}

impl Position {
    fn new(status: ScheduleStatus) -> Self {
        Self { status, pending: None, has_begun: false, later: None }
    }

    fn is(&self, hook: &str, name: &str) -> bool {
        self.status.hook == hook && self.status.name == name
    }
}

/// The schedules with their hooks. Readiness probes and the schedules of modules are not made up for.
fn stored<'a>(package: &'a Package, inputs: &'a Inputs) -> impl Iterator<Item = (&'a String, &'a ScheduleBinding)> {
    let hooks = package.hooks().iter().filter(|_| !inputs.is_module());
    hooks.flat_map(|hook| hook.schedules().filter(|it| hook.readiness() != Some(&it.name)).map(|it| (&hook.name, it)))
}

impl Schedules {
    pub(super) fn statuses(&self) -> Vec<ScheduleStatus> {
        self.all.iter().map(|it| it.status.clone()).collect()
    }

    /// A schedule is due. False if it is none of those that are made up for.
    pub(super) fn fire(
        &mut self,
        hook: &str,
        name: &str,
        occurrence: Occurrence,
        package: &Package,
        inputs: &Inputs,
    ) -> bool {
        let Some((_, binding)) = stored(package, inputs).find(|(owner, it)| *owner == hook && it.name == name) else {
            return false;
        };
        let position = self.position(hook, binding, Time(occurrence.due.0.saturating_sub(1000)));
        if !position.has_begun {
            position.pending = Some(occurrence);
        } else if position.pending.is_some_and(|it| it.due != occurrence.due) || occurrence.next == occurrence.due {
            position.later = Some(occurrence);
        }
        true
    }

    /// The bindings of the package have started.
    pub(super) fn follow(&mut self, package: &Package, inputs: &Inputs, now: Time) {
        let count = self.all.len();
        self.all.retain(|position| stored(package, inputs).any(|(hook, it)| position.is(hook, &it.name)));
        self.has_news |= self.all.len() != count;
        for (hook, binding) in stored(package, inputs) {
            self.position(hook, binding, now);
        }
    }

    /// The hook and the name of each schedule that is owed a run, and has no task. That of a skipped hook counts as done.
    pub(super) fn take_owed(&mut self, hooks: &HookQueues, inputs: &Inputs) -> Vec<(String, String)> {
        let has_task = |position: &Position| {
            let mut tasks = hooks.entries().map(|it| &it.task);
            tasks.any(|it| matches!(&it.trigger, Trigger::Schedule(name) if position.is(&it.hook, name)))
        };
        let owed = self.all.iter().filter(|it| it.pending.is_some() && !has_task(it));
        let owed = Vec::from_iter(owed.map(|it| (it.status.hook.clone(), it.status.name.clone())));
        for (hook, name) in owed.iter().filter(|(hook, _)| inputs.is_skipped(hook)) {
            self.finish(hook, name);
        }
        owed
    }

    /// Whether a run that has answered "not yet" runs again. It does not if it has failed, or has waited for too long.
    pub(super) fn may_wait(&self, hook: &str, name: &str, failure: &Failure, inputs: &Inputs, now: Time) -> bool {
        let pending = self.all.iter().find(|it| it.is(hook, name)).and_then(|it| it.pending);
        failure.reason == Code::HookNotYet && pending.is_some_and(|it| now < inputs.wait_deadline(it.fired))
    }

    pub(super) fn read_status(&mut self, statuses: Vec<ScheduleStatus>, now: Time) {
        self.all = statuses.into_iter().map(Position::new).collect();
        for position in &mut self.all {
            let due = position.status.unfinished_time.as_deref().and_then(parse_time);
            position.pending = due.map(|due| Occurrence { due, fired: now, next: Time::NEVER });
            position.has_begun = due.is_some();
        }
    }

    pub(super) fn take_news(&mut self) -> bool {
        std::mem::take(&mut self.has_news)
    }

    pub(super) fn due_time(&self, hook: &str, name: &str) -> Option<Time> {
        Some(self.all.iter().find(|it| it.is(hook, name))?.pending?.due)
    }

    /// A schedule that is new, or has another crontab, is owed nothing before `since`. A task that it has goes on.
    fn position(&mut self, hook: &str, binding: &ScheduleBinding, since: Time) -> &mut Position {
        let digest = crontab_digest(&binding.crontab);
        for changed in self.all.iter_mut().filter(|it| it.is(hook, &binding.name) && it.status.digest != digest) {
            changed.status.digest.clone_from(&digest);
            changed.status.handled_until = format_time(since);
            changed.status.unfinished_time = changed.pending.map(|it| format_time(it.due));
            changed.later = None;
            self.has_news = true;
        }
        let index = self.all.iter().position(|it| it.is(hook, &binding.name)).unwrap_or(self.all.len());
        if index == self.all.len() {
            let name = binding.name.clone();
            self.all.push(Position::new(ScheduleStatus {
                hook: hook.to_owned(),
                name,
                digest,
                handled_until: format_time(since),
                unfinished_time: None,
            }));
            self.has_news = true;
        }
        &mut self.all[index]
    }

    pub(super) fn begin(&mut self, hook: &str, name: &str) {
        for position in self.all.iter_mut().filter(|it| it.is(hook, name)) {
            position.has_begun = position.pending.is_some();
        }
    }

    /// The task has left its queue.
    pub(super) fn finish(&mut self, hook: &str, name: &str) {
        let Some(position) = self.all.iter_mut().find(|it| it.is(hook, name)) else { return };
        position.has_begun = false;
        let Some(done) = std::mem::replace(&mut position.pending, position.later.take()) else { return };
        position.status.handled_until =
            format_time(done.due.max(parse_time(&position.status.handled_until).unwrap_or_default()));
        self.has_news |= position.status.unfinished_time.take().is_some() || done.next >= done.due.after(WRITTEN_FROM);
    }

    /// A task that keeps failing is for the newest time, so that one failed Job does not stop all later ones.
    pub(super) fn fail(&mut self, hook: &str, name: &str) {
        for position in self.all.iter_mut().filter(|it| it.is(hook, name)) {
            position.pending = position.later.take().or(position.pending);
            position.has_begun = false;
        }
    }
}
