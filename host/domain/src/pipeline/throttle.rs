//! Delays the work that exceeds the application's budget, and keeps a trace of each delay for the status.

use std::collections::BTreeMap;
use std::time::Duration;

use super::App;
use super::outbox::Outbox;
use crate::budget::{Bucket, HookUsage, Resource};
use crate::effect::{Cause, Effect};
use crate::limits::LimitOverrides;
use crate::queue::Time;
use crate::status::throttled::Throttle;

/// How long the status reports a delay after its end, so that a series of delays causes one write.
const REPORTED_FOR: Duration = Duration::from_secs(30);

/// Hooks that the status names for one limit.
const HOOKS_NAMED: usize = 5;

/// What is left of the budget. The bucket of log bytes is kept where the log is written.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Budget {
    pub(super) runs: Bucket,
    /// Those of [`Resource::COSTS`].
    costs: Box<[Bucket; 4]>,
    reconciliations: Bucket,
    /// The hook whose values wait for a reconciliation, and since when.
    delayed_values: Option<(String, Time)>,
    reported_until: BTreeMap<Throttle, Time>,
}

impl Budget {
    pub(super) fn new(limits: &LimitOverrides) -> Self {
        Self {
            runs: Bucket::new(Resource::Runs, limits),
            costs: Box::new(Resource::COSTS.map(|it| Bucket::new(it, limits))),
            reconciliations: Bucket::new(Resource::Reconciliations, limits),
            delayed_values: None,
            reported_until: BTreeMap::new(),
        }
    }

    /// The time from which a hook queue may start a run.
    pub(super) fn next_run_at(&self) -> Time {
        self.costs.iter().map(Bucket::available_at).fold(self.runs.available_at(), Time::max)
    }
}

impl App {
    /// Sets the rates of its budget.
    #[must_use]
    pub fn with_budget(self, limits: &LimitOverrides) -> Self {
        Self { budget: Budget::new(limits), ..self }
    }

    /// Each resource that is used up, with each hook that is a main cause of that.
    pub fn exceeded_budget(&self) -> impl Iterator<Item = (Resource, &str)> {
        let all =
            self.facts.throttled.iter().flat_map(|(throttle, hooks)| hooks.iter().map(move |hook| (throttle, hook)));
        all.filter_map(|(throttle, hook)| match throttle {
            Throttle::Budget(resource) => Some((*resource, hook.as_str())),
            Throttle::OwnWrites | Throttle::RateLimit | Throttle::DriftChecks => None,
        })
    }

    pub(super) fn charge(&mut self, usage: BTreeMap<String, HookUsage>, now: Time, out: &mut Outbox) {
        for (hook, HookUsage { operations, written_bytes, reads, cpu_us, floods_log }) in usage {
            let amounts = self.budget.costs.iter_mut().zip([operations, written_bytes, reads, cpu_us / 1000]);
            for (bucket, amount) in amounts.filter(|(_, amount)| *amount > 0) {
                bucket.spend(&hook, amount, now);
            }
            if floods_log {
                self.report_delay(Throttle::Budget(Resource::LogBytes), vec![hook], now, out);
            }
        }
    }

    pub(super) fn is_run_delay_reported(&self) -> bool {
        self.facts.throttled.keys().any(|it| matches!(it, Throttle::Budget(resource) if resource.delays_runs()))
    }

    /// Whether a run of a hook queue has to wait.
    pub(super) fn delays_run(&mut self, now: Time, out: &mut Outbox) -> bool {
        Resource::COSTS.into_iter().chain([Resource::Runs]).any(|it| self.is_exhausted(it, now, out))
    }

    /// Whether the lifecycle works on what a user has asked for. The budget does not delay that.
    pub(super) fn is_serving_user(&self) -> bool {
        if self.changes().current.is_some() { self.changes().unfinished().is_some() } else { self.cause.is_wish() }
    }

    /// The time from which the head of the lifecycle queue may run its hook.
    pub(super) fn next_lifecycle_run_at(&self) -> Time {
        let exhausted = || self.budget.costs.iter().filter(|it| it.available_at() != Time::default());
        let Some(hook) = exhausted().next().and_then(|_| self.next_lifecycle_hook()) else { return Time::default() };
        // A hook that keeps answering "not yet" or failing pays for its own repetitions.
        let repeats = self.waiting_hook().is_some() || self.lifecycle.head().is_some_and(|it| it.failures > 0);
        let applies =
            |it: &&Bucket| !self.is_serving_user() || (repeats && it.main_spenders().any(|name| *name == hook));
        exhausted().filter(applies).map(Bucket::available_at).max().unwrap_or_default()
    }

    /// Whether nothing is left of a resource. If so, that is reported.
    pub(super) fn is_exhausted(&mut self, resource: Resource, now: Time, out: &mut Outbox) -> bool {
        let [operations, written_bytes, reads, cpu_time] = &*self.budget.costs;
        let bucket = match resource {
            Resource::Runs => &self.budget.runs,
            Resource::Operations => operations,
            Resource::WrittenBytes => written_bytes,
            Resource::Reads => reads,
            Resource::CpuTime => cpu_time,
            Resource::Reconciliations => &self.budget.reconciliations,
            Resource::LogBytes => return false,
        };
        let until = bucket.available_at();
        if until > now {
            let hooks = bucket.main_spenders().cloned().collect();
            self.report_delay(Throttle::Budget(resource), hooks, until, out);
        }
        until > now
    }

    /// Reconciles the values that a hook has changed, now or when the budget allows it.
    pub(super) fn reconcile_values(&mut self, hook: &str, now: Time, out: &mut Outbox) {
        if self.budget.delayed_values.is_some() || self.is_exhausted(Resource::Reconciliations, now, out) {
            self.budget.delayed_values.get_or_insert_with(|| (hook.to_owned(), now));
        } else {
            self.budget.reconciliations.spend(hook, 1, now);
            self.reschedule(Cause::HookValuesChanged, now, out);
        }
    }

    fn delayed_values_due(&self) -> Option<Time> {
        let (_, since) = self.budget.delayed_values.as_ref()?;
        Some(self.budget.reconciliations.available_at().max(*since))
    }

    /// Starts the delayed reconciliation if it is due, and ends the reports of past delays. True if one has started.
    pub(super) fn refill(&mut self, now: Time, out: &mut Outbox) -> bool {
        if self.budget.delayed_values.is_some() {
            self.report_delay(Throttle::Budget(Resource::Reconciliations), Vec::new(), now, out);
        }
        let is_due = self.delayed_values_due().is_some_and(|at| at <= now);
        if let Some((hook, _)) = self.budget.delayed_values.take_if(|_| is_due) {
            self.reconcile_values(&hook, now, out);
        }
        self.budget.reported_until.retain(|throttle, until| {
            if *until <= now {
                self.facts.throttled.remove(throttle);
            }
            *until > now
        });
        is_due
    }

    pub(super) fn budget_wake(&self) -> Option<Time> {
        self.budget.reported_until.values().copied().chain(self.delayed_values_due()).min()
    }

    /// Puts a delay that lasts `until` into the status. The first one of a series that a hook is to blame for also
    /// causes an Event.
    pub(super) fn report_delay(&mut self, throttle: Throttle, hooks: Vec<String>, until: Time, out: &mut Outbox) {
        let end = self.budget.reported_until.entry(throttle).or_default();
        *end = until.after(REPORTED_FOR).max(*end);
        let known = self.facts.throttled.get(&throttle);
        let mut named = known.cloned().unwrap_or_default();
        for hook in hooks {
            if named.len() < HOOKS_NAMED {
                named.insert(hook);
            }
        }
        // Any write to the facts recomputes the status.
        if known != Some(&named) {
            if matches!(throttle, Throttle::Budget(_) | Throttle::OwnWrites) {
                out.push(Effect::Warn(throttle.describe(&named)));
            }
            self.facts.throttled.insert(throttle, named);
        }
    }
}
