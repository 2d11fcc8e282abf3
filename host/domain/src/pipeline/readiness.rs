//! Readiness bindings: when they run, and what their results change.

use super::App;
use crate::event::Failure;
use crate::hook::Trigger;
use crate::queue::Time;
use crate::status::Probe;

impl App {
    /// Runs each readiness binding now. One that has no result yet keeps the application from being ready.
    pub(super) fn probe_readiness(&mut self, now: Time) {
        let hooks = self.loaded.iter().flat_map(|loaded| &loaded.hooks).filter(|hook| !self.is_skipped(&hook.name));
        let probes = Vec::from_iter(hooks.filter_map(|hook| Some((hook.name.clone(), hook.readiness()?.to_owned()))));
        self.facts.probes.retain(|known, _| probes.iter().any(|(hook, _)| hook == known));
        for (hook, schedule) in probes {
            self.facts.probes.entry(hook.clone()).or_insert(Probe::Pending);
            self.hook_due(&hook, Trigger::Schedule(schedule), now);
        }
    }

    pub(super) fn probed(&mut self, hook: &str, failure: Option<Failure>) {
        let probe = failure.map_or(Probe::Passed, |failure| Probe::Failed(failure.message));
        if self.facts.probes.get(hook).is_some_and(|known| *known != probe) {
            self.facts.probes.insert(hook.to_owned(), probe);
        }
    }
}
