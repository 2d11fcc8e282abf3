//! Metrics, exported by the host with the labels `application` and `hook`.
//!
//! ```
//! use barbless_sdk::prelude::*;
//!
//! fn measure(ctx: &mut Context) -> Result<()> {
//!     ctx.metrics().gauge_set("feeds", 3.0, &[("source", "configmap")]);
//!     Ok(())
//! }
//!
//! assert_eq!(TestContext::builder().run(measure).metrics()[0].value, 3.0);
//! ```

use crate::host;

/// Records metrics. Limits: 100 series per hook.
#[derive(Debug, Clone, Copy)]
pub struct Metrics {
    pub(crate) _private: (),
}

impl Metrics {
    /// Adds to a counter. A negative or non-finite value aborts the run.
    pub fn counter_add(&self, name: &str, value: f64, labels: &[(&str, &str)]) {
        host::counter_add(name, value, &own(labels));
    }

    /// Sets a gauge.
    pub fn gauge_set(&self, name: &str, value: f64, labels: &[(&str, &str)]) {
        host::gauge_set(name, value, &own(labels));
    }

    /// Adds an observation to a histogram.
    pub fn histogram_observe(&self, name: &str, value: f64, labels: &[(&str, &str)]) {
        host::histogram_observe(name, value, &own(labels));
    }

    /// A group of this hook's series. They stay until a run expires the group, or writes to the group without them.
    ///
    /// ```
    /// use barbless_sdk::prelude::*;
    ///
    /// fn measure(ctx: &mut Context) -> Result<()> {
    ///     ctx.metrics().group("feeds").gauge_set("entries", 3.0, &[("feed", "news")]);
    ///     ctx.metrics().group("imports").expire();
    ///     Ok(())
    /// }
    ///
    /// let outcome = TestContext::builder().run(measure);
    /// assert_eq!(outcome.metric_group("feeds").map(<[_]>::len), Some(1));
    /// assert_eq!(outcome.metric_group("imports").map(<[_]>::len), Some(0));
    /// ```
    pub fn group<'a>(&self, name: &'a str) -> MetricGroup<'a> {
        MetricGroup { name }
    }
}

/// Records the metrics of a [group](Metrics::group).
#[derive(Debug, Clone, Copy)]
pub struct MetricGroup<'a> {
    name: &'a str,
}

impl MetricGroup<'_> {
    /// Adds to a counter. A negative or non-finite value aborts the run.
    pub fn counter_add(&self, name: &str, value: f64, labels: &[(&str, &str)]) {
        host::group_counter_add(self.name, name, value, &own(labels));
    }

    /// Sets a gauge.
    pub fn gauge_set(&self, name: &str, value: f64, labels: &[(&str, &str)]) {
        host::group_gauge_set(self.name, name, value, &own(labels));
    }

    /// Deletes all series of the group, including those that this run has written so far.
    pub fn expire(&self) {
        host::group_expire(self.name);
    }
}

fn own(labels: &[(&str, &str)]) -> Vec<(String, String)> {
    labels.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}
