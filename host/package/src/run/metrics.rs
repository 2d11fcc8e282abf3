//! What is measured: what runs of hooks say of themselves, and what hooks measure.
//!
//! Pure numbers. The life of a series is written out: counters and histograms of a hook grow from run to run, a gauge is
//! there as long as the last run of its hook set it, and everything of an application goes with it. A series in
//! a group stays until a run expires the group, or writes to the group without it. Names, labels and
//! numbers of series are bounded, whatever packages do: what is too much is left out and counted. No two metrics of one
//! page are written under one name.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Included};

use crate::limits::{METRIC_SERIES_PER_APPLICATION, METRIC_SERIES_PER_HOOK};
use crate::patch_collector::OperationResult;
use crate::run::{Measurement, MetricKind, RunEnd, RunRecord};

#[cfg(test)]
mod tests;

/// Labels of a series, in order.
pub type Labels = Vec<(&'static str, String)>;

/// Upper bounds of how long runs take, in seconds: from one that does nothing to the longest that may be.
const RUN_SECONDS: &[f64] =
    &[0.000_01, 0.000_1, 0.000_5, 0.001, 0.005, 0.01, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0];
/// Upper bounds of what hooks observe: those that Prometheus has if nobody says anything else.
const OBSERVED: &[f64] = &[0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];

/// A distribution.
#[derive(Debug, Clone, PartialEq)]
pub struct Distribution {
    /// Sum of all observations.
    pub sum: f64,
    /// Their number.
    pub count: u64,
    /// Upper bounds, and how many observations are at most as large and larger than the bound before.
    pub buckets: Vec<(f64, u64)>,
}

impl Distribution {
    fn new(bounds: &[f64]) -> Self {
        Self { sum: 0.0, count: 0, buckets: bounds.iter().map(|bound| (*bound, 0)).collect() }
    }

    fn observe(&mut self, value: f64) {
        self.sum = add(self.sum, value);
        self.count = self.count.saturating_add(1);
        if let Some((_, count)) = self.buckets.iter_mut().find(|(bound, _)| value <= *bound) {
            *count = count.saturating_add(1);
        }
    }
}

/// The value of a series.
#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// Only grows.
    Counter(f64),
    /// Goes up and down.
    Gauge(f64),
    /// A distribution.
    Histogram(Distribution),
}

impl Value {
    /// Its kind.
    #[must_use]
    pub fn kind(&self) -> MetricKind {
        match self {
            Self::Counter(_) => MetricKind::Counter,
            Self::Gauge(_) => MetricKind::Gauge,
            Self::Histogram(_) => MetricKind::Histogram,
        }
    }
}

/// A sum that stays a number.
fn add(sum: f64, value: f64) -> f64 {
    let grown = sum + value;
    if grown.is_finite() { grown } else { sum }
}

/// One measurement that is shown.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Shown<'a, L> {
    /// Its labels.
    pub labels: L,
    /// Its value.
    pub value: &'a Value,
}

// ---- what runs say of themselves ----

/// A metric of the host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum HostMetric {
    /// Runs by how they ended.
    Runs,
    /// How long runs took.
    RunSeconds,
    /// Processor time of runs.
    CpuSeconds,
    /// The largest memory of a run.
    MemoryPeak,
    /// Calls from guests to the host.
    HostCalls,
    /// Operations that hooks asked for, by what became of them.
    Operations,
    /// Measurements of hooks that were left out.
    Dropped,
}

impl HostMetric {
    /// Its name, without the ending of counters.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Runs => "barbless_hook_runs",
            Self::RunSeconds => "barbless_hook_run_seconds",
            Self::CpuSeconds => "barbless_hook_cpu_seconds",
            Self::MemoryPeak => "barbless_hook_memory_peak_bytes",
            Self::HostCalls => "barbless_hook_host_calls",
            Self::Operations => "barbless_hook_operations",
            Self::Dropped => "barbless_hook_measurements_dropped",
        }
    }

    /// What it is, in words.
    #[must_use]
    pub fn help(self) -> &'static str {
        match self {
            Self::Runs => "Hook runs, by trigger and outcome",
            Self::RunSeconds => "Wall-clock duration of hook runs, excluding time spent waiting for a CPU",
            Self::CpuSeconds => "CPU time of hook runs",
            Self::MemoryPeak => "Peak memory of any run of the hook since the process started",
            Self::HostCalls => "Calls from hooks to the host",
            Self::Operations => "Operations requested by hooks, by result",
            Self::Dropped => "Hook metric samples dropped because of the series limit or a name conflict",
        }
    }
}

/// How a run ended, as a label.
#[must_use]
pub fn result_of(end: &RunEnd) -> &'static str {
    match end {
        RunEnd::Ok => "success",
        _ if end.is_not_yet() => "not-yet",
        RunEnd::HookError(_) => "error",
        RunEnd::Trap { .. } => "trap",
        RunEnd::TimedOut { .. } => "timeout",
        RunEnd::OutOfMemory { .. } | RunEnd::TooManyCalls { .. } => "limit",
        RunEnd::Denied { .. } => "denied",
        RunEnd::BadOutput { .. } => "bad-output",
        RunEnd::OperationRefused { .. } => "refused",
        RunEnd::Unsettled { .. } => "unsettled",
        RunEnd::Cancelled { .. } => "cancelled",
        RunEnd::HostFault { .. } => "host-fault",
    }
}

/// All measurements of a process.
#[derive(Debug, Clone, Default)]
pub struct Metrics {
    host: BTreeMap<HostMetric, BTreeMap<Labels, Value>>,
    hooks: HookMetrics,
}

impl Metrics {
    /// Takes what a run says of itself, and what its hook measured if it succeeded.
    pub fn ran(&mut self, record: &RunRecord) {
        let application = ("application", record.application.clone());
        let hook = ("hook", record.hook.clone());
        let of_hook = vec![application.clone(), hook.clone()];
        let runs = vec![
            application.clone(),
            hook,
            ("trigger", record.trigger.as_str().to_owned()),
            ("result", result_of(&record.end).to_owned()),
        ];
        self.count(HostMetric::Runs, runs, 1.0);
        let seconds = micros(record.usage.wall_us);
        let times = self.host.entry(HostMetric::RunSeconds).or_default().entry(of_hook.clone());
        if let Value::Histogram(times) = times.or_insert_with(|| Value::Histogram(Distribution::new(RUN_SECONDS))) {
            times.observe(seconds);
        }
        self.count(HostMetric::CpuSeconds, of_hook.clone(), micros(record.usage.cpu_us));
        self.count(HostMetric::HostCalls, of_hook.clone(), number(record.usage.host_calls));
        let bytes = number(record.usage.memory_bytes);
        let peak = self.host.entry(HostMetric::MemoryPeak).or_default().entry(of_hook).or_insert(Value::Gauge(bytes));
        if let Value::Gauge(peak) = peak {
            *peak = peak.max(bytes);
        }
        for (operation, result) in &record.operations {
            let result = match result {
                OperationResult::Done => "done",
                OperationResult::Unchanged => "unchanged",
                OperationResult::Failed { .. } => "failed",
                OperationResult::Skipped => "skipped",
            };
            let labels =
                vec![application.clone(), ("operation", operation.verb().to_owned()), ("result", result.to_owned())];
            self.count(HostMetric::Operations, labels, 1.0);
        }
        if record.end.is_ok() {
            let package = &record.input.instance.package_name;
            let dropped = self.hooks.take(&record.application, package, &record.hook, &record.metrics);
            if dropped > 0 {
                self.count(HostMetric::Dropped, vec![application], number(dropped));
            }
        }
    }

    fn count(&mut self, metric: HostMetric, labels: Labels, by: f64) {
        let series = self.host.entry(metric).or_default().entry(labels).or_insert(Value::Counter(0.0));
        if let Value::Counter(sum) = series {
            *sum = add(*sum, by);
        }
    }

    /// A package came into force that has these hooks: what others measured is over.
    pub fn keep_hooks(&mut self, application: &str, hooks: &BTreeSet<String>) {
        self.hooks.retain(application, |_, key, _| hooks.contains(&key.hook));
        self.retain_host(application, |labels| label(labels, "hook").is_none_or(|hook| hooks.contains(hook)));
    }

    /// The application is gone.
    pub fn forget(&mut self, application: &str) {
        self.hooks.retain(application, |_, _, _| false);
        self.retain_host(application, |_| false);
    }

    /// Visits only the series of one application, which is always the first label.
    fn retain_host(&mut self, application: &str, keep: impl Fn(&Labels) -> bool) {
        let [first, end] = [application.to_owned(), successor(application)].map(|it| vec![("application", it)]);
        for series in self.host.values_mut() {
            series.extract_if(first.clone()..end.clone(), |labels, _| !keep(labels)).for_each(drop);
        }
    }

    /// What runs say of themselves.
    pub fn host(&self) -> impl Iterator<Item = (HostMetric, impl Iterator<Item = Shown<'_, &Labels>>)> {
        self.host
            .iter()
            .filter(|(_, series)| !series.is_empty())
            .map(|(metric, series)| (*metric, series.iter().map(|(labels, value)| Shown { labels, value })))
    }

    /// What hooks measure: name (without the ending of counters), kind, series.
    pub fn hooks(
        &self,
    ) -> impl Iterator<Item = (&str, MetricKind, impl Iterator<Item = Shown<'_, Vec<(&str, &str)>>>)> {
        self.hooks.families.iter().map(|(name, family)| {
            let series = family.series.iter().map(|(key, it)| Shown { labels: key.labels(), value: &it.value });
            (name.as_str(), family.kind, series)
        })
    }
}

/// The first string that sorts after this one.
fn successor(text: &str) -> String {
    format!("{text}\0")
}

fn label<'a>(labels: &'a Labels, name: &str) -> Option<&'a str> {
    labels.iter().find(|(known, _)| *known == name).map(|(_, value)| value.as_str())
}

#[expect(clippy::cast_precision_loss, reason = "measurements are as exact as a float is")]
fn number(count: u64) -> f64 {
    count as f64
}

fn micros(count: u64) -> f64 {
    number(count) / 1e6
}

// ---- what hooks measure ----

/// Series of hooks.
#[derive(Debug, Clone, Default)]
struct HookMetrics {
    families: BTreeMap<String, Family>,
    /// Names that lines of the page begin with, with the family that writes them.
    names: BTreeMap<String, String>,
    /// Series by application and hook.
    counts: BTreeMap<String, BTreeMap<String, usize>>,
}

/// A metric: all of its series are of one kind.
#[derive(Debug, Clone)]
struct Family {
    kind: MetricKind,
    series: BTreeMap<Key, Series>,
}

#[derive(Debug, Clone)]
struct Series {
    value: Value,
    group: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    application: String,
    hook: String,
    own: Vec<(String, String)>,
}

impl Key {
    fn of(application: &str, hook: &str, measurement: &Measurement) -> Self {
        let mut own = Vec::from_iter(measurement.exported_labels().map(|(label, value)| {
            let reserved = RESERVED.contains(&label.as_str());
            (if reserved { format!("exported_{label}") } else { label.clone() }, value.clone())
        }));
        own.sort_unstable();
        Self { application: application.to_owned(), hook: hook.to_owned(), own }
    }

    fn labels(&self) -> Vec<(&str, &str)> {
        let first = [("application", self.application.as_str()), ("hook", self.hook.as_str())];
        let own = self.own.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        first.into_iter().chain(own).collect()
    }
}

/// Labels that mean something to the host or to Prometheus; those of hooks are renamed, as Prometheus does it.
const RESERVED: [&str; 6] = ["application", "hook", "le", "quantile", "job", "instance"];

impl HookMetrics {
    /// Takes what one run measured; how many measurements were left out.
    fn take(&mut self, application: &str, package: &str, hook: &str, measured: &[Measurement]) -> u64 {
        let (expiries, samples): (Vec<_>, Vec<_>) = measured.iter().partition(|it| it.is_expiry());
        let samples =
            Vec::from_iter(samples.into_iter().map(|it| (name_of(package, it), Key::of(application, hook, it), it)));
        let expired = BTreeSet::from_iter(expiries.iter().filter_map(|it| it.group()));
        let groups = BTreeSet::from_iter(measured.iter().filter_map(Measurement::group));
        let written = BTreeSet::from_iter(samples.iter().map(|(name, key, _)| (name.as_str(), key)));
        // First, so that the series which end leave room for new ones.
        if self.counts.get(application).is_some_and(|hooks| hooks.contains_key(hook)) {
            self.retain(application, |name, key, series| match series.group.as_deref() {
                _ if key.hook != hook => true,
                Some(group) if expired.contains(group) => false,
                Some(group) => !groups.contains(group) || written.contains(&(name, key)),
                None => series.value.kind() != MetricKind::Gauge || written.contains(&(name, key)),
            });
        }
        let mut dropped = 0_u64;
        for (name, key, measurement) in samples {
            let twice = key.own.windows(2).any(|pair| matches!(pair, [(a, _), (b, _)] if a == b));
            let Some(series) = (if twice { None } else { self.series(&name, measurement.kind, key) }) else {
                dropped = dropped.saturating_add(1);
                continue;
            };
            series.group = measurement.group().map(str::to_owned);
            match &mut series.value {
                Value::Counter(sum) => *sum = add(*sum, measurement.value),
                Value::Gauge(value) => *value = measurement.value,
                Value::Histogram(values) => values.observe(measurement.value),
            }
        }
        dropped
    }

    /// The series, made if there is room for it.
    fn series(&mut self, name: &str, kind: MetricKind, key: Key) -> Option<&mut Series> {
        let family = self.families.get(name);
        if family.is_some_and(|family| family.kind != kind) {
            return None;
        }
        let is_new = family.is_none_or(|family| !family.series.contains_key(&key));
        if is_new {
            let hooks = self.counts.get(&key.application);
            let of_hook = hooks.and_then(|hooks| hooks.get(&key.hook)).copied().unwrap_or_default();
            let of_all: usize = hooks.map(|hooks| hooks.values().sum::<usize>()).unwrap_or_default();
            if of_hook >= METRIC_SERIES_PER_HOOK || of_all >= METRIC_SERIES_PER_APPLICATION {
                return None;
            }
            if family.is_none() {
                let lines = lines_of(name, kind);
                if lines.iter().any(|line| self.names.contains_key(line)) {
                    return None;
                }
                self.names.extend(lines.into_iter().map(|line| (line, name.to_owned())));
            }
            let hooks = self.counts.entry(key.application.clone()).or_default();
            let count = hooks.entry(key.hook.clone()).or_default();
            *count = count.saturating_add(1);
        }
        let family = self.families.entry(name.to_owned()).or_insert_with(|| Family { kind, series: BTreeMap::new() });
        Some(family.series.entry(key).or_insert_with(|| {
            let value = match kind {
                MetricKind::Counter => Value::Counter(0.0),
                MetricKind::Gauge => Value::Gauge(0.0),
                MetricKind::Histogram => Value::Histogram(Distribution::new(OBSERVED)),
            };
            Series { value, group: None }
        }))
    }

    /// Visits only the series of one application: this is called for every run.
    fn retain(&mut self, application: &str, keep: impl Fn(&str, &Key, &Series) -> bool) {
        let Some(counts) = self.counts.get_mut(application) else { return };
        let [first, end] = [application.to_owned(), successor(application)].map(|application| Key {
            application,
            hook: String::new(),
            own: Vec::new(),
        });
        self.families.retain(|name, family| {
            for (key, _) in family.series.extract_if((Included(&first), Excluded(&end)), |key, it| !keep(name, key, it))
            {
                counts.entry(key.hook).and_modify(|count| *count = count.saturating_sub(1));
            }
            if family.series.is_empty() {
                lines_of(name, family.kind).iter().for_each(|line| drop(self.names.remove(line)));
            }
            !family.series.is_empty()
        });
        counts.retain(|_, count| *count > 0);
        if counts.is_empty() {
            self.counts.remove(application);
        }
    }
}

/// The name of a metric of a hook: that of its package in front, so that packages do not get in each other's way, and
/// without the ending of counters, which is put on when it is written.
fn name_of(package: &str, measurement: &Measurement) -> String {
    let package: String = package.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }).collect();
    let name = match measurement.kind {
        MetricKind::Counter => measurement.name.strip_suffix("_total").filter(|rest| !rest.is_empty()),
        MetricKind::Gauge | MetricKind::Histogram => None,
    };
    format!("hook_{package}_{}", name.unwrap_or(&measurement.name))
}

/// What the lines of a metric begin with.
fn lines_of(name: &str, kind: MetricKind) -> Vec<String> {
    let with = |ending: &str| format!("{name}{ending}");
    match kind {
        MetricKind::Counter => vec![with("_total")],
        MetricKind::Gauge => vec![name.to_owned()],
        MetricKind::Histogram => vec![name.to_owned(), with("_bucket"), with("_sum"), with("_count")],
    }
}
