//! What is known of the health of the objects, and the results of the readiness hooks.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::availability::Availability;
use crate::health::{ApplicationHealth, Unhealthy};
use crate::pipeline::{Rollout, Tracked};
use barbless_package::failure::Failure;
use barbless_package::queue::Time;
use barbless_package::reason::Code;

pub(super) const WAIT_FOR_READINESS: &str = Code::WaitForReadiness.as_str();

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Health {
    /// None until the objects were observed.
    objects: Tracked<Option<Arc<ApplicationHealth>>>,
    /// It is that of an earlier revision.
    is_outdated: Tracked<bool>,
    availability: Tracked<Availability>,
    /// By hook; empty until the objects are applied.
    probes: Tracked<BTreeMap<String, Probe>>,
}

/// The last result of a readiness binding.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Probe {
    Pending,
    Passed,
    Failed(String),
}

impl Health {
    pub(crate) fn objects(&self) -> Option<&Arc<ApplicationHealth>> {
        self.objects.as_ref()
    }

    pub(super) fn is_outdated(&self) -> bool {
        *self.is_outdated
    }

    pub(crate) fn observe(&mut self, health: Arc<ApplicationHealth>) {
        *self.objects = Some(health);
        *self.is_outdated = false;
    }

    pub(crate) fn outdate(&mut self) {
        *self.is_outdated = true;
    }

    /// The objects are gone.
    pub(crate) fn forget(&mut self) {
        *self.objects = None;
        self.forget_probes();
    }

    pub(crate) fn forget_probes(&mut self) {
        self.probes.clear();
    }

    /// These hooks have a readiness binding. One that has no result yet keeps the application from being ready.
    pub(crate) fn expect_probes(&mut self, hooks: &[&String]) {
        self.probes.retain(|known, _| hooks.contains(&known));
        for hook in hooks {
            self.probes.entry((*hook).clone()).or_insert(Probe::Pending);
        }
    }

    pub(crate) fn expects_probe(&self, hook: &str) -> bool {
        self.probes.contains_key(hook)
    }

    pub(crate) fn awaits_probe(&self) -> bool {
        self.probes.values().any(|it| *it == Probe::Pending)
    }

    pub(crate) fn probed(&mut self, hook: &str, failure: Option<Failure>) {
        let probe = failure.map_or(Probe::Passed, |failure| Probe::Failed(failure.message));
        if self.probes.get(hook).is_some_and(|known| *known != probe) {
            self.probes.insert(hook.to_owned(), probe);
        }
    }

    /// Starts and ends the deadlines of workloads that lack ready Pods.
    pub(crate) fn follow_availability(&mut self, is_applying: bool, now: Time) {
        let next = self.availability.next(self.objects.as_deref(), is_applying, now);
        // Any write recomputes the status.
        if next != *self.availability {
            *self.availability = next;
        }
    }

    pub(crate) fn wake(&self) -> Option<Time> {
        self.availability.wake()
    }

    pub(crate) fn take_news(&mut self) -> bool {
        self.objects.take_touched()
            | self.is_outdated.take_touched()
            | self.availability.take_touched()
            | self.probes.take_touched()
    }

    pub(super) fn unhealthy(&self) -> Option<Unhealthy> {
        self.unscaled().or_else(|| self.unready())
    }

    /// Why the objects are not healthy.
    pub(super) fn unscaled(&self) -> Option<Unhealthy> {
        Some(self.availability.explain(crate::health::unhealthy(self.objects()?)?))
    }

    /// The first readiness binding that has not passed.
    pub(super) fn unready(&self) -> Option<Unhealthy> {
        let (reason, message, tip) = self.probes.iter().find_map(|(hook, probe)| match probe {
            Probe::Passed => None,
            Probe::Pending => Some((WAIT_FOR_READINESS, format!("waiting for the readiness hook '{hook}'"), None)),
            Probe::Failed(why) => {
                Some((Code::ReadinessProbeFailed.as_str(), why.clone(), Some("the readiness hook runs periodically")))
            }
        })?;
        Some(Unhealthy { status: "False", reason, message, tip, is_temporary: true })
    }

    /// How the installed version fares. Readiness hooks first run at the end of a reconciliation, so `have_hooks_run` has to
    /// hold, unless the lifecycle `is_stuck`.
    pub(crate) fn rollout(&self, have_hooks_run: bool, is_stuck: bool) -> Rollout {
        if self.is_outdated() {
            return Rollout::Unassessed;
        }
        let degraded = self.objects().filter(|it| it.status == "Degraded").map(|it| it.message.clone());
        if let Some(why) = degraded.or_else(|| self.availability.stalled()) {
            return Rollout::Degraded(why);
        }
        if let Some(workload) = self.objects.iter().flat_map(|it| crate::health::unavailable_workloads(it)).next() {
            return Rollout::Unavailable(format!("{} has Pods that are not ready", workload.resource));
        }
        if let Some((hook, _)) = self.probes.iter().find(|(_, it)| matches!(it, Probe::Failed(_))) {
            return Rollout::Unavailable(format!("the readiness hook '{hook}' fails"));
        }
        let is_assessed = self.objects.is_some() && have_hooks_run && !self.awaits_probe();
        if is_assessed || is_stuck { Rollout::Installed } else { Rollout::Unassessed }
    }
}
