//! The finalizers that objects may have from this application, and when they are compared with those that its hooks declare.

use std::collections::BTreeSet;

use barbless_api::crd::ControllerFinalizer;

use crate::effect::Work;
use crate::pipeline::outbox::Outbox;
use barbless_package::hook::HookDeclaration;
use barbless_package::hook::controller::{FinalizerWork, Sweep, declaring};
use barbless_package::queue::{Backoff, Ticket, Time};

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Sweeps {
    /// Those of the status, and those that were declared since.
    finalizers: BTreeSet<ControllerFinalizer>,
    due: Option<Time>,
    running: Option<Ticket>,
    failures: u32,
}

fn declared(hooks: &[HookDeclaration]) -> impl Iterator<Item = ControllerFinalizer> {
    hooks.iter().filter_map(|it| it.controller()?.record(it))
}

impl Sweeps {
    pub(super) fn read_status(&mut self, recorded: &[ControllerFinalizer]) {
        self.finalizers.extend(recorded.iter().cloned());
    }

    pub(super) fn has_finalizers(&self) -> bool {
        !self.finalizers.is_empty()
    }

    /// New watches have started. No event tells of the objects that only earlier ones had.
    pub(super) fn follow_watches(&mut self, hooks: &[HookDeclaration]) {
        self.finalizers.extend(declared(hooks));
        self.due = self.has_finalizers().then(Time::default);
    }

    pub(super) fn end_backoff(&mut self) {
        self.due = self.due.map(|_| Time::default());
    }

    pub(super) fn wake(&self) -> Option<Time> {
        self.due.filter(|_| self.running.is_none())
    }

    pub(super) fn running(&self) -> Option<Ticket> {
        self.running
    }

    fn sweeps(&self, hooks: &[HookDeclaration]) -> impl Iterator<Item = Sweep> {
        self.finalizers.iter().map(move |finalizer| Sweep {
            finalizer: finalizer.clone(),
            hooks: declaring(hooks, finalizer).cloned().collect(),
            is_retired: !declared(hooks).any(|it| it == *finalizer),
        })
    }

    pub(super) fn begin(&mut self, hooks: &[HookDeclaration], out: &mut Outbox) {
        let work = Box::new(FinalizerWork::Sweep(self.sweeps(hooks).collect()));
        (self.due, self.running) = (None, Some(out.start(Work::KeepFinalizers { work })));
    }

    /// The sweep of the finalizers that none of these hooks declares. It needs no snapshot.
    pub(super) fn of_undeclared(&self, hooks: &[HookDeclaration]) -> Option<FinalizerWork> {
        let sweeps = Vec::from_iter(self.sweeps(hooks).filter(|it| it.hooks.is_empty()));
        (!sweeps.is_empty()).then_some(FinalizerWork::Sweep(sweeps))
    }

    pub(super) fn forget(&mut self, retired: &[ControllerFinalizer]) {
        self.finalizers.retain(|it| !retired.contains(it));
    }

    pub(super) fn succeed(&mut self, retired: &[ControllerFinalizer]) {
        (self.running, self.failures) = (None, 0);
        self.forget(retired);
    }

    /// Returns how many have failed in a row.
    pub(super) fn fail(&mut self, now: Time, backoff: Backoff) -> u32 {
        (self.running, self.failures) = (None, self.failures.saturating_add(1));
        self.due.get_or_insert(now.after(backoff.wait(self.failures, None)));
        self.failures
    }
}
