//! `spec.paused`: the queues stand still, and continue where they were. Only the package is loaded, so that the status stays true.

use barbless_api::crd::{ChangeKind, ChangePhase};

use super::outbox::Outbox;
use super::{App, Task};
use crate::effect::Cause;
use crate::queue::Time;

impl App {
    pub(crate) fn is_paused(&self) -> bool {
        self.input().is_some_and(|it| it.spec.paused)
    }

    pub(super) fn is_held_by_pause(&self) -> bool {
        self.is_paused()
            && !self.lifecycle.head().is_some_and(|it| matches!(it.task, Task::Deploy { .. } | Task::Load { .. }))
    }

    /// Whether the objects are known to be those of the spec. A process that starts during a pause has not rendered them.
    pub(crate) fn has_applied_spec(&self) -> bool {
        let change = self.changes().current.as_ref();
        change.is_some_and(|it| it.phase == ChangePhase::Succeeded && it.kind != ChangeKind::Rollback)
            && self.changes().follow_up.as_ref().is_none_or(|it| it.phase == ChangePhase::Succeeded)
    }

    pub(super) fn follow_pause(&mut self, was_paused: bool, now: Time, out: &mut Outbox) {
        match (was_paused, self.is_paused()) {
            (false, true) => self.begin_pause(out),
            (true, false) => self.end_pause(now, out),
            (false, false) | (true, true) => {}
        }
    }

    /// A hook run is short, and ends first. An apply leaves its Job running, and the next attempt takes the result.
    fn begin_pause(&mut self, out: &mut Outbox) {
        self.change.log.update(|it| it.deadline = None);
        self.stop_step(|task| task.makes_revision() || task.uninstalls(), Cause::Paused, out);
    }

    fn end_pause(&mut self, now: Time, out: &mut Outbox) {
        // The cluster may have changed since its render.
        if let Some(head) =
            self.lifecycle.head_mut().filter(|it| it.running.is_none() && matches!(it.task, Task::Run { .. }))
        {
            head.task = head.task.restarted();
        }
        self.objects_touched(now, out);
    }
}
