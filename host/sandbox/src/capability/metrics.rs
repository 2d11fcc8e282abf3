//! `metrics`: counters, gauges and histograms of a run.

use std::collections::HashMap;

use barbless_domain::run::{Measurement, MetricKind};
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
    fn measure(
        &mut self,
        function: &'static str,
        kind: MetricKind,
        name: String,
        value: f64,
        labels: metrics::Labels,
    ) -> Result<()> {
        self.run(function)?;
        let series_max = self.limits.metric_series;
        Ok(self.metrics.add(kind, name, value, labels, series_max)?)
    }
}

impl metrics::Host for State {
    fn counter_add(&mut self, name: String, value: f64, labels: metrics::Labels) -> Result<()> {
        self.measure("metrics.counter-add", MetricKind::Counter, name, value, labels)
    }

    fn gauge_set(&mut self, name: String, value: f64, labels: metrics::Labels) -> Result<()> {
        self.measure("metrics.gauge-set", MetricKind::Gauge, name, value, labels)
    }

    fn histogram_observe(&mut self, name: String, value: f64, labels: metrics::Labels) -> Result<()> {
        self.measure("metrics.histogram-observe", MetricKind::Histogram, name, value, labels)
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

    fn add(
        &mut self,
        kind: MetricKind,
        name: String,
        value: f64,
        mut labels: Vec<(String, String)>,
        series_max: u32,
    ) -> Result<(), Stop> {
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
        labels.sort_unstable();
        if labels.windows(2).any(|pair| matches!(pair, [a, b] if a.0 == b.0)) {
            return bad(format!("metric '{name}' has a duplicate label"));
        }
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
