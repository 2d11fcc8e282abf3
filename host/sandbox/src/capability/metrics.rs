//! `metrics`: counters, gauges and histograms of a run.

use std::collections::HashMap;

use barbless_package::run::{Measurement, MetricKind};
use wasmtime::Result;
use wasmtime::component::HasSelf;

use super::Capability;
use crate::contract::barbless::hooks::metrics;
use crate::outcome::Stop;
use crate::state::State;

pub(super) const CAPABILITY: Capability = Capability {
    link: |linker| metrics::add_to_linker::<State, HasSelf<State>>(linker, |state| state),
    record: |state, outcome| outcome.metrics = state.metrics.take(),
};

impl State {
    /// Records a sample. An empty group is none.
    pub(crate) fn measure(
        &mut self,
        kind: MetricKind,
        group: &str,
        name: String,
        value: f64,
        labels: metrics::Labels,
    ) -> Result<()> {
        self.run("metrics")?;
        let measurement = Metrics::checked(Measurement { name, kind, value, labels }, group)?;
        Ok(self.metrics.add(measurement, self.limits.metric_series)?)
    }
}

impl metrics::Host for State {
    fn counter_add(&mut self, name: String, value: f64, labels: metrics::Labels) -> Result<()> {
        self.measure(MetricKind::Counter, "", name, value, labels)
    }

    fn gauge_set(&mut self, name: String, value: f64, labels: metrics::Labels) -> Result<()> {
        self.measure(MetricKind::Gauge, "", name, value, labels)
    }

    fn histogram_observe(&mut self, name: String, value: f64, labels: metrics::Labels) -> Result<()> {
        self.measure(MetricKind::Histogram, "", name, value, labels)
    }

    fn group_counter_add(&mut self, group: String, name: String, value: f64, labels: metrics::Labels) -> Result<()> {
        self.measure(MetricKind::Counter, &group, name, value, labels)
    }

    fn group_gauge_set(&mut self, group: String, name: String, value: f64, labels: metrics::Labels) -> Result<()> {
        self.measure(MetricKind::Gauge, &group, name, value, labels)
    }

    fn group_histogram_observe(
        &mut self,
        group: String,
        name: String,
        value: f64,
        labels: metrics::Labels,
    ) -> Result<()> {
        self.measure(MetricKind::Histogram, &group, name, value, labels)
    }

    fn group_expire(&mut self, group: String) -> Result<()> {
        self.run("metrics")?;
        if group.is_empty() || group.len() > Metrics::VALUE_BYTES {
            let what = format!("the metric group to expire must have 1 to {} bytes", Metrics::VALUE_BYTES);
            return Err(Stop::BadOutput(what).into());
        }
        self.metrics.discard(&group);
        Ok(self.metrics.add(Measurement::expiry(&group), self.limits.metric_series)?)
    }
}

/// Measurements of a call.
#[derive(Debug, Default)]
pub(crate) struct Metrics {
    /// Place in `all` by series; histograms have their first observation there.
    series: HashMap<(String, Vec<(String, String)>), usize>,
    all: Vec<Measurement>,
}

impl Metrics {
    /// Observations of histograms that one run may make; counters and gauges of one series are one measurement.
    const OBSERVATIONS_MAX: usize = 10_000;
    const NAME_BYTES: usize = 200;
    const LABELS_MAX: usize = 16;
    const VALUE_BYTES: usize = 256;

    /// Validates a sample, and puts it into its group.
    fn checked(measurement: Measurement, group: &str) -> Result<Measurement, Stop> {
        let Measurement { name, kind, value, mut labels } = measurement;
        let bad = |what: String| Err(Stop::BadOutput(what));
        if !metric_name(&name) {
            return bad(format!("metric name {:?} must match [a-zA-Z_:][a-zA-Z0-9_:]*", short(&name)));
        }
        if !value.is_finite() || (kind == MetricKind::Counter && value < 0.0) {
            return bad(format!("metric '{name}' has the value {value}"));
        }
        if labels.len() > Self::LABELS_MAX {
            return bad(format!("metric '{name}' has more than {} labels", Self::LABELS_MAX));
        }
        for (label, value) in &labels {
            if !metric_name(label) || label.contains(':') || label.starts_with("__") {
                return bad(format!("metric '{name}' has a label {:?}", short(label)));
            }
            if value.len() > Self::VALUE_BYTES {
                return bad(format!("label '{label}' of metric '{name}' is longer than {} bytes", Self::VALUE_BYTES));
            }
        }
        if group.len() > Self::VALUE_BYTES {
            return bad(format!("the group of metric '{name}' is longer than {} bytes", Self::VALUE_BYTES));
        }
        labels.extend((!group.is_empty()).then(|| (Measurement::GROUP_LABEL.to_owned(), group.to_owned())));
        labels.sort_unstable();
        if labels.windows(2).any(|pair| matches!(pair, [a, b] if a.0 == b.0)) {
            return bad(format!("metric '{name}' has a duplicate label"));
        }
        Ok(Measurement { name, kind, value, labels })
    }

    /// Forgets what this run has recorded for a group.
    fn discard(&mut self, group: &str) {
        self.all.retain(|it| it.group() != Some(group));
        self.series.clear();
        for (at, it) in self.all.iter().enumerate() {
            self.series.entry((it.name.clone(), it.labels.clone())).or_insert(at);
        }
    }

    fn add(&mut self, measurement: Measurement, series_max: u32) -> Result<(), Stop> {
        let Measurement { name, kind, value, labels } = measurement;
        let bad = |what: String| Err(Stop::BadOutput(what));
        let key = (name, labels);
        let known = self.series.get(&key).and_then(|&at| self.all.get_mut(at));
        match known {
            Some(known) if known.kind != kind => {
                return bad(format!("metric '{}' is used with two metric types", key.0));
            }
            Some(known) if kind == MetricKind::Counter => {
                let sum = known.value + value;
                if !sum.is_finite() {
                    return bad(format!("metric '{}' is no longer finite", key.0));
                }
                known.value = sum;
                return Ok(());
            }
            Some(known) if kind == MetricKind::Gauge => {
                known.value = value;
                return Ok(());
            }
            Some(_) => {}
            None if self.series.len() >= usize::try_from(series_max).unwrap_or(usize::MAX) => {
                return bad(format!("more than {series_max} metric series"));
            }
            None => {
                self.series.insert(key.clone(), self.all.len());
            }
        }
        if self.all.len() >= Self::OBSERVATIONS_MAX {
            return bad(format!("more than {} metric samples", Self::OBSERVATIONS_MAX));
        }
        let (name, labels) = key;
        self.all.push(Measurement { name, kind, value, labels });
        Ok(())
    }

    fn take(&mut self) -> Vec<Measurement> {
        self.series.clear();
        std::mem::take(&mut self.all)
    }
}

fn metric_name(name: &str) -> bool {
    let mut bytes = name.bytes();
    name.len() <= Metrics::NAME_BYTES
        && bytes.next().is_some_and(|b| b.is_ascii_alphabetic() || b == b'_' || b == b':')
        && bytes.all(|b| b.is_ascii_alphanumeric() || b == b'_' || b == b':')
}

fn short(text: &str) -> String {
    crate::text::shown(text, 64)
}
