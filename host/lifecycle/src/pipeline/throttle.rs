//! Delays the work that exceeds the application's budget, and keeps a trace of each delay for the status.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::Tracked;
use super::outbox::Outbox;
use crate::effect::Effect;
use crate::status::throttled::Throttle;
use barbless_package::limits::LimitOverrides;
use barbless_package::limits::budget::{Bucket, HookUsage, Resource};
use barbless_package::queue::Time;

/// How long the status reports a delay after its end, so that a series of delays causes one write.
const REPORTED_FOR: Duration = Duration::from_secs(30);

/// Hooks that the status names for one limit.
const HOOKS_NAMED: usize = 5;

/// What is left of the budget. The bucket of log bytes is kept where the log is written.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Budget {
    runs: Bucket,
    /// Those of [`Resource::COSTS`].
    costs: Box<[Bucket; 4]>,
    reconciliations: Bucket,
    /// The hook whose values wait for a reconciliation, and since when.
    delayed_values: Option<(String, Time)>,
    reported_until: BTreeMap<Throttle, Time>,
    /// What has delayed work recently, with the hooks that caused it.
    delays: Tracked<BTreeMap<Throttle, BTreeSet<String>>>,
}

impl Budget {
    pub(super) fn new(limits: &LimitOverrides) -> Self {
        Self {
            runs: Bucket::new(Resource::Runs, limits),
            costs: Box::new(Resource::COSTS.map(|it| Bucket::new(it, limits))),
            reconciliations: Bucket::new(Resource::Reconciliations, limits),
            delayed_values: None,
            reported_until: BTreeMap::new(),
            delays: Tracked::default(),
        }
    }

    pub(super) fn delays(&self) -> &BTreeMap<Throttle, BTreeSet<String>> {
        &self.delays
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.delays.take_touched()
    }

    /// Each resource that is used up, with each hook that is a main cause of that.
    pub(super) fn exceeded(&self) -> impl Iterator<Item = (Resource, &str)> {
        let all = self.delays.iter().flat_map(|(throttle, hooks)| hooks.iter().map(move |hook| (throttle, hook)));
        all.filter_map(|(throttle, hook)| match throttle {
            Throttle::Budget(resource) => Some((*resource, hook.as_str())),
            Throttle::OwnWrites | Throttle::RateLimit | Throttle::DriftChecks => None,
        })
    }

    pub(super) fn charge(&mut self, usage: BTreeMap<String, HookUsage>, now: Time, out: &mut Outbox) {
        for (hook, HookUsage { operations, written_bytes, reads, cpu_us, floods_log }) in usage {
            let amounts = self.costs.iter_mut().zip([operations, written_bytes, reads, cpu_us / 1000]);
            for (bucket, amount) in amounts.filter(|(_, amount)| *amount > 0) {
                bucket.spend(&hook, amount, now);
            }
            if floods_log {
                self.report_delay(Throttle::Budget(Resource::LogBytes), vec![hook], now, out);
            }
        }
    }

    pub(super) fn spend_run(&mut self, hook: &str, now: Time) {
        self.runs.spend(hook, 1, now);
    }

    /// When to wake for the run of a hook queue that is due at this time. A delay has to be reported when it begins.
    pub(super) fn wake_for_run(&self, due: Time) -> Time {
        let is_reported =
            self.delays.keys().any(|it| matches!(it, Throttle::Budget(resource) if resource.delays_runs()));
        let buckets = self.costs.iter().chain([&self.runs]).filter(|_| is_reported);
        buckets.map(Bucket::available_at).fold(due, Time::max)
    }

    /// Whether a run of a hook queue has to wait.
    pub(super) fn delays_run(&mut self, now: Time, out: &mut Outbox) -> bool {
        Resource::COSTS.into_iter().chain([Resource::Runs]).any(|it| self.is_exhausted(it, now, out))
    }

    /// Whether a cost of runs has ever been exceeded.
    pub(super) fn has_debt(&self) -> bool {
        self.costs.iter().any(|it| it.available_at() != Time::default())
    }

    /// The time from which the lifecycle may run a hook. It is not delayed while it serves a user, except that a hook that keeps
    /// answering "not yet" or failing pays for its own repetitions.
    pub(super) fn next_lifecycle_run_at(&self, hook: &str, is_serving_user: bool, repeats: bool) -> Time {
        let applies = |it: &&Bucket| !is_serving_user || (repeats && it.main_spenders().any(|name| *name == hook));
        self.costs.iter().filter(applies).map(Bucket::available_at).max().unwrap_or_default()
    }

    /// Whether nothing is left of a resource. If so, that is reported.
    fn is_exhausted(&mut self, resource: Resource, now: Time, out: &mut Outbox) -> bool {
        let [operations, written_bytes, reads, cpu_time] = &*self.costs;
        let bucket = match resource {
            Resource::Runs => &self.runs,
            Resource::Operations => operations,
            Resource::WrittenBytes => written_bytes,
            Resource::Reads => reads,
            Resource::CpuTime => cpu_time,
            Resource::Reconciliations => &self.reconciliations,
            Resource::LogBytes => return false,
        };
        let until = bucket.available_at();
        if until > now {
            let hooks = bucket.main_spenders().cloned().collect();
            self.report_delay(Throttle::Budget(resource), hooks, until, out);
        }
        until > now
    }

    /// Pays for the reconciliation of the values that a hook has changed. False if that has to wait.
    pub(super) fn admit_values(&mut self, hook: &str, now: Time, out: &mut Outbox) -> bool {
        let waits = self.delayed_values.is_some() || self.is_exhausted(Resource::Reconciliations, now, out);
        if waits {
            self.delayed_values.get_or_insert_with(|| (hook.to_owned(), now));
        } else {
            self.reconciliations.spend(hook, 1, now);
        }
        !waits
    }

    fn delayed_values_due(&self) -> Option<Time> {
        let (_, since) = self.delayed_values.as_ref()?;
        Some(self.reconciliations.available_at().max(*since))
    }

    /// The hook whose values have waited for their reconciliation long enough.
    pub(super) fn take_due_values(&mut self, now: Time, out: &mut Outbox) -> Option<String> {
        if self.delayed_values.is_some() {
            self.report_delay(Throttle::Budget(Resource::Reconciliations), Vec::new(), now, out);
        }
        let is_due = self.delayed_values_due().is_some_and(|at| at <= now);
        self.delayed_values.take_if(|_| is_due).map(|(hook, _)| hook)
    }

    pub(super) fn end_past_reports(&mut self, now: Time) {
        for (throttle, _) in self.reported_until.extract_if(.., |_, until| *until <= now) {
            self.delays.remove(&throttle);
        }
    }

    pub(super) fn wake(&self) -> Option<Time> {
        self.reported_until.values().copied().chain(self.delayed_values_due()).min()
    }

    /// Puts a delay that lasts `until` into the status. The first one of a series that a hook is to blame for also
    /// causes an Event.
    pub(super) fn report_delay(&mut self, throttle: Throttle, hooks: Vec<String>, until: Time, out: &mut Outbox) {
        let end = self.reported_until.entry(throttle).or_default();
        *end = until.after(REPORTED_FOR).max(*end);
        let known = self.delays.get(&throttle);
        let mut named = known.cloned().unwrap_or_default();
        for hook in hooks {
            if named.len() < HOOKS_NAMED {
                named.insert(hook);
            }
        }
        // Any write recomputes the status.
        if known != Some(&named) {
            if matches!(throttle, Throttle::Budget(_) | Throttle::OwnWrites) {
                out.push(Effect::Warn(throttle.describe(&named)));
            }
            self.delays.insert(throttle, named);
        }
    }
}
