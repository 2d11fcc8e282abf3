//! Measurements for Prometheus: `/metrics` has what the host measures, `/metrics/hooks` what hooks measure.
//!
//! What is counted, and how long a series lives, is decided in [`barbless_package::run::metrics`]. What can be read off the
//! state of an application (lengths of queues, its state) is read when somebody asks.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::Router;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use barbless_lifecycle::converge::Scheduler;
use barbless_package::run::metrics::{Metrics as Measured, Shown, Value};
use barbless_package::run::{MetricKind, RunRecord};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, LabelSetEncoder, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::Registry;
use tokio::sync::Semaphore;
use tokio_util::task::AbortOnDropHandle;

use crate::state::State;

pub mod process;
pub mod state;
#[cfg(test)]
mod tests;

pub use process::Process;
pub(crate) use process::Reconciling;

/// The text format of Prometheus, by its media type.
const TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The source of the metrics of module queues.
pub trait ModuleQueues: Send + Sync {
    /// If the scheduler runs, calls `read` with it and with whether applications are waiting for modules.
    fn read(&self, read: &mut dyn FnMut(&Scheduler, bool));
}

/// All measurements of a process. A clone is cheap and shares them.
#[derive(Debug, Clone, Default)]
pub struct Metrics(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    measured: Mutex<Measured>,
    /// States, each with the number of its registration.
    applications: Mutex<BTreeMap<String, (u64, State)>>,
    registrations: AtomicU64,
    modules: Mutex<Option<std::sync::Weak<dyn ModuleQueues>>>,
    process: Process,
}

/// Whole whatever happens while a lock is held: the maps are changed by calls that do not panic half-way.
fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Metrics {
    /// Takes what a run says of itself, and what its hook measured. A run that ends after its application leaves nothing.
    pub(crate) fn ran(&self, record: &RunRecord) {
        let applications = locked(&self.0.applications);
        if applications.contains_key(&record.application) {
            locked(&self.0.measured).ran(record);
        }
    }

    /// A package with these hooks came into force.
    pub(crate) fn keep_hooks(&self, application: &str, hooks: &BTreeSet<String>) {
        locked(&self.0.measured).keep_hooks(application, hooks);
    }

    /// An application begins. It is there until the registration is dropped, or another one has taken its place.
    pub(crate) fn begin(&self, application: &str, state: State) -> Registration {
        let number = self.0.registrations.fetch_add(1, Ordering::Relaxed);
        locked(&self.0.applications).insert(application.to_owned(), (number, state));
        Registration { metrics: self.clone(), application: application.to_owned(), number }
    }

    /// The queues of these modules are exported, as long as they are there.
    pub fn show_modules(&self, modules: &Arc<impl ModuleQueues + 'static>) {
        *locked(&self.0.modules) = Some(Arc::downgrade(modules) as _);
    }

    /// The metrics that belong to no application.
    #[must_use]
    pub fn process(&self) -> &Process {
        &self.0.process
    }

    /// Both pages.
    pub fn router(&self) -> Router {
        let turn = Arc::new(Semaphore::new(1));
        let route = |text: Text| {
            let (metrics, turn) = (self.clone(), Arc::clone(&turn));
            get(move || page(metrics, text, turn))
        };
        Router::new()
            .route("/metrics", route(|metrics| Ok(metrics.host_text()? + &metrics.process().text()?)))
            .route("/metrics/hooks", route(Self::hooks_text))
    }

    /// What the host measures of applications, in the text format of Prometheus.
    ///
    /// # Errors
    /// If a number cannot be written, which is a bug of the host.
    pub fn host_text(&self) -> Result<String, fmt::Error> {
        text(HostPage(self.clone()))
    }

    /// What hooks measure, in the text format of Prometheus.
    ///
    /// # Errors
    /// If a number cannot be written, which is a bug of the host.
    pub fn hooks_text(&self) -> Result<String, fmt::Error> {
        text(HooksPage(self.clone()))
    }

    /// Serves both pages until the handle is dropped; gives the address, for port 0 stands for a free one.
    ///
    /// # Errors
    /// If nothing can listen there.
    pub async fn serve(&self, listen: SocketAddr) -> std::io::Result<(SocketAddr, AbortOnDropHandle<()>)> {
        serve(listen, self.router()).await
    }
}

/// Serves plain HTTP until the handle is dropped; gives the address.
pub async fn serve(listen: SocketAddr, router: Router) -> std::io::Result<(SocketAddr, AbortOnDropHandle<()>)> {
    let listener = tokio::net::TcpListener::bind(listen).await?;
    let address = listener.local_addr()?;
    let serving = tokio::spawn(async move {
        if let Err(error) = axum::serve(listener, router).await {
            tracing::error!(%error, "metrics are no longer served");
        }
    });
    Ok((address, AbortOnDropHandle::new(serving)))
}

/// An application whose measurements are exported. With it go its series.
#[derive(Debug)]
pub(crate) struct Registration {
    metrics: Metrics,
    application: String,
    number: u64,
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut applications = locked(&self.metrics.0.applications);
        if applications.get(&self.application).is_some_and(|(number, _)| *number == self.number) {
            applications.remove(&self.application);
            locked(&self.metrics.0.measured).forget(&self.application);
        }
    }
}

type Text = fn(&Metrics) -> Result<String, fmt::Error>;

/// A page of thousands of applications is megabytes: one is written at a time, and not on a thread of the runtime.
async fn page(metrics: Metrics, text: Text, turn: Arc<Semaphore>) -> Response {
    let turn = turn.acquire_owned().await;
    let writing = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        text(&metrics)
    });
    match writing.await.unwrap_or(Err(fmt::Error)) {
        Ok(text) => ([(header::CONTENT_TYPE, TEXT)], text).into_response(),
        Err(error) => (axum::http::StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

fn text(page: impl Collector) -> Result<String, fmt::Error> {
    let mut registry = Registry::default();
    registry.register_collector(Box::new(page));
    let mut text = String::new();
    prometheus_client::encoding::prometheus_text::encode(&mut text, &registry)?;
    Ok(text)
}

/// Labels of a series.
struct Labels<'a>(&'a [(&'a str, &'a str)]);

impl EncodeLabelSet for Labels<'_> {
    fn encode(&self, encoder: &mut LabelSetEncoder<'_>) -> Result<(), fmt::Error> {
        self.0.encode(encoder)
    }
}

fn kind(kind: MetricKind) -> MetricType {
    match kind {
        MetricKind::Counter => MetricType::Counter,
        MetricKind::Gauge => MetricType::Gauge,
        MetricKind::Histogram => MetricType::Histogram,
    }
}

fn write(metric: &mut MetricEncoder<'_>, labels: &[(&str, &str)], value: &Value) -> fmt::Result {
    let labels = Labels(labels);
    let mut series = metric.encode_family(&labels)?;
    match value {
        Value::Counter(value) => series.encode_counter::<NoLabelSet, _, f64>(value, None),
        Value::Gauge(value) => series.encode_gauge(value),
        Value::Histogram(values) => {
            series.encode_histogram::<NoLabelSet>(values.sum, values.count, &values.buckets, None)
        }
    }
}

#[derive(Debug)]
struct HostPage(Metrics);

impl Collector for HostPage {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        {
            let measured = locked(&self.0.0.measured);
            for (metric, series) in measured.host() {
                let mut series = series.peekable();
                let Some(first) = series.peek() else { continue };
                let kind = kind(first.value.kind());
                let mut written = encoder.encode_descriptor(metric.name(), metric.help(), None, kind)?;
                for Shown { labels, value } in series {
                    let labels: Vec<(&str, &str)> =
                        labels.iter().map(|(name, value)| (*name, value.as_str())).collect();
                    write(&mut written, &labels, value)?;
                }
            }
        }
        let applications: Vec<(String, State)> =
            locked(&self.0.0.applications).iter().map(|(name, (_, state))| (name.clone(), state.clone())).collect();
        let mut gauges = state::Gauges::default();
        for (name, state) in &applications {
            state.read(|app| gauges.read(name, app));
        }
        if let Some(modules) = locked(&self.0.0.modules).as_ref().and_then(std::sync::Weak::upgrade) {
            modules.read(&mut |scheduler, paused| gauges.read_scheduler(scheduler, paused));
        }
        gauges.encode(&mut encoder)
    }
}

#[derive(Debug)]
struct HooksPage(Metrics);

impl Collector for HooksPage {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let measured = locked(&self.0.0.measured);
        for (name, of, series) in measured.hooks() {
            let mut written = encoder.encode_descriptor(name, "Reported by a hook", None, kind(of))?;
            for Shown { labels, value } in series {
                write(&mut written, &labels, value)?;
            }
        }
        Ok(())
    }
}
