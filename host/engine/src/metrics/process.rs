//! Metrics of the process as a whole. Where controller-runtime or client-go has one of the same meaning it has that name,
//! so that existing dashboards work.

use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::http::Request;
use barbless_cluster::Transport;
use barbless_package::run::metrics::Value;
use kube::client::Body;
use opentelemetry::trace::TraceContextExt as _;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;
use tracing::field::Empty;

use super::{locked, write};
use crate::spans::{self, SPANS};

/// Upper bounds for reconciliations, in seconds, up to the time-out of an apply.
const RECONCILE_SECONDS: [f64; 13] = [0.01, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 15.0, 60.0, 300.0, 900.0, 1800.0];
/// Upper bounds for requests, in seconds.
const REQUEST_SECONDS: [f64; 12] = [0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 8.0, 15.0, 30.0, 60.0];
/// Upper bounds for health checks, in seconds.
const HEALTH_SECONDS: [f64; 6] = [0.0001, 0.001, 0.01, 0.1, 1.0, 10.0];
/// The unit of times in `/proc` on all architectures that the sandbox runs on.
const TICKS_PER_SECOND: f64 = 100.0;

type Labels<const N: usize> = [(&'static str, String); N];

/// The metrics that belong to no application. A clone is cheap and shares them.
#[derive(Debug, Clone)]
pub struct Process {
    registry: Arc<Mutex<Registry>>,
    reconciliations: Family<Labels<1>, Counter>,
    errors: Counter,
    reconcile_seconds: Histogram,
    active: Gauge,
    health_seconds: Family<Labels<1>, Histogram>,
    module_tasks: Family<Labels<2>, Counter>,
    webhook_seconds: Family<Labels<3>, Histogram>,
    requests: Family<Labels<2>, Counter>,
    request_seconds: Family<Labels<1>, Histogram>,
}

impl Default for Process {
    fn default() -> Self {
        let all = Self {
            registry: Arc::default(),
            reconciliations: Family::default(),
            errors: Counter::default(),
            reconcile_seconds: Histogram::new(RECONCILE_SECONDS),
            active: Gauge::default(),
            health_seconds: Family::new_with_constructor(|| Histogram::new(HEALTH_SECONDS)),
            module_tasks: Family::default(),
            webhook_seconds: Family::new_with_constructor(|| Histogram::new(REQUEST_SECONDS)),
            requests: Family::default(),
            request_seconds: Family::new_with_constructor(|| Histogram::new(REQUEST_SECONDS)),
        };
        // `increase` misses the first of a series that does not begin with 0.
        for result in ["success", "error", "cancelled"] {
            all.reconciliations.get_or_create(&[("result", result.to_owned())]).inc_by(0);
        }
        let mut registry = locked(&all.registry);
        registry.register_collector(Box::new(Usage { started: jiff::Timestamp::now().as_duration().as_secs_f64() }));
        registry.register("rest_client_requests", "Requests to the API server", all.requests.clone());
        let help = "Time until the API server starts to respond";
        registry.register("rest_client_request_duration_seconds", help, all.request_seconds.clone());
        let help = "Duration of health checks by result, including wait time";
        registry.register("barbless_health_check_duration_seconds", help, all.health_seconds.clone());
        registry.register("barbless_module_tasks", "Task attempts in the module queues", all.module_tasks.clone());
        let help = "Requests to module webhooks by result, including wait time";
        registry.register("barbless_webhook_request_duration_seconds", help, all.webhook_seconds.clone());
        let controller = registry
            .sub_registry_with_prefix("controller_runtime")
            .sub_registry_with_label(("controller".into(), "application".into()));
        controller.register("reconcile", "Reconciliations by result", all.reconciliations.clone());
        controller.register("reconcile_errors", "Reconciliations that failed", all.errors.clone());
        controller.register("reconcile_time_seconds", "Duration of reconciliations", all.reconcile_seconds.clone());
        controller.register("active_workers", "Reconciliations in progress", all.active.clone());
        drop(registry);
        let version = &[("version", env!("CARGO_PKG_VERSION"))];
        all.gauge("barbless_build_info", "Version of the program", version, || Some(1.0));
        all
    }
}

impl Process {
    /// Exports a gauge that is read at each scrape, and left out while there is nothing to read.
    pub fn gauge(
        &self,
        name: &'static str,
        help: &'static str,
        labels: &'static [(&'static str, &'static str)],
        read: impl Fn() -> Option<f64> + Send + Sync + 'static,
    ) {
        locked(&self.registry).register_collector(Box::new(Read { name, help, labels, read: Box::new(read) }));
    }

    pub fn module_task(&self, task: &str, succeeded: bool) {
        let result = if succeeded { "success" } else { "error" };
        self.module_tasks.get_or_create(&[("task", task.to_owned()), ("result", result.to_owned())]).inc();
    }

    /// The same client, whose requests are counted and timed; within a trace each is a span.
    #[must_use]
    pub fn metered(&self, client: &kube::Client) -> kube::Client {
        self.metered_transport(client.clone()).into_client()
    }

    /// The same as a transport.
    #[must_use]
    pub fn metered_transport(&self, client: kube::Client) -> Transport {
        let process = self.clone();
        Transport::from(client).wrap(move |inner, request| {
            let process = process.clone();
            async move {
                let (method, span, begun) = (request.method().to_string(), span_of(&request), Instant::now());
                let answer = inner.send(request).await;
                let status = answer.as_ref().ok().map(|answer| answer.status().as_u16());
                let code = status.map_or_else(|| "<error>".to_owned(), |status| status.to_string());
                span.record("http.response.status_code", status.map(i64::from));
                // "Not found" and "conflict" are answers that a controller expects.
                if !matches!(status, Some(..400 | 404 | 409)) {
                    spans::fail(&span, &code);
                }
                process
                    .request_seconds
                    .get_or_create(&[("verb", method.clone())])
                    .observe(begun.elapsed().as_secs_f64());
                process.requests.get_or_create(&[("code", code), ("method", method)]).inc();
                answer
            }
        })
    }

    /// A webhook of a module was called.
    pub fn webhook_called(&self, module: &str, webhook: &str, result: &str, took: Duration) {
        let labels = [("module", module), ("webhook", webhook), ("result", result)];
        self.webhook_seconds.get_or_create(&labels.map(|(name, it)| (name, it.to_owned()))).observe(took.as_secs_f64());
    }

    /// An object was judged.
    pub(crate) fn health_checked(&self, status: &str, took: Duration) {
        self.health_seconds.get_or_create(&[("status", status.to_owned())]).observe(took.as_secs_f64());
    }

    /// A reconciliation begins.
    pub(crate) fn reconciling(&self) -> Reconciling {
        self.active.inc();
        Reconciling(self.clone())
    }

    /// All of them in the text format of Prometheus.
    pub(super) fn text(&self) -> Result<String, fmt::Error> {
        let mut text = String::new();
        prometheus_client::encoding::prometheus_text::encode(&mut text, &locked(&self.registry))?;
        Ok(text)
    }
}

/// Watches and renewals of the Lease belong to no trace, and get none of their own.
fn span_of(request: &Request<Body>) -> tracing::Span {
    if !opentelemetry::Context::map_current(|context| context.has_active_span()) {
        return tracing::Span::none();
    }
    let method = request.method().as_str();
    tracing::info_span!(target: SPANS, "request", otel.name = format!("k8s.{}", method.to_ascii_lowercase()),
        otel.kind = "client", http.request.method = method, url.path = request.uri().path(),
        http.response.status_code = Empty, otel.status_code = Empty, "error.type" = Empty)
}

/// A reconciliation that counts as under way until this is dropped.
pub(crate) struct Reconciling(Process);

impl Reconciling {
    pub(crate) fn end(self, result: &str, took: Duration) {
        self.0.reconciliations.get_or_create(&[("result", result.to_owned())]).inc();
        self.0.errors.inc_by(u64::from(result == "error"));
        self.0.reconcile_seconds.observe(took.as_secs_f64());
    }
}

impl Drop for Reconciling {
    fn drop(&mut self) {
        self.0.active.dec();
    }
}

struct Read {
    name: &'static str,
    help: &'static str,
    labels: &'static [(&'static str, &'static str)],
    read: Box<dyn Fn() -> Option<f64> + Send + Sync>,
}

impl fmt::Debug for Read {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl Collector for Read {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(value) = (self.read)() else { return Ok(()) };
        let mut metric = encoder.encode_descriptor(self.name, self.help, None, MetricType::Gauge)?;
        if self.labels.is_empty() {
            metric.encode_gauge(&value)
        } else {
            write(&mut metric, self.labels, &Value::Gauge(value))
        }
    }
}

/// What the kernel says of the process; without `/proc`, only when it started.
#[derive(Debug)]
struct Usage {
    started: f64,
}

impl Collector for Usage {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let [stat, status, limits] = ["stat", "status", "limits"]
            .map(|file| std::fs::read_to_string(format!("/proc/self/{file}")).unwrap_or_default());
        let number = |text: &str, key: &str| {
            text.lines().find_map(|line| line.strip_prefix(key)?.split_whitespace().next()?.parse::<f64>().ok())
        };
        let bytes = |key| number(&status, key).map(|kib| kib * 1024.0);
        let open = std::fs::read_dir("/proc/self/fd").ok().map(|files| files.count() as f64);
        for (name, help, value) in [
            ("process_start_time_seconds", "Start time of the process since the Unix epoch", Some(self.started)),
            ("process_resident_memory_bytes", "Resident memory", bytes("VmRSS:")),
            ("process_virtual_memory_bytes", "Address space, mostly reserved for guests and unused", bytes("VmSize:")),
            ("process_threads", "Threads", number(&status, "Threads:")),
            ("process_open_fds", "Open file descriptors", open),
            ("process_max_fds", "Limit of open file descriptors", number(&limits, "Max open files")),
        ] {
            if let Some(value) = value {
                encoder.encode_descriptor(name, help, None, MetricType::Gauge)?.encode_gauge(&value)?;
            }
        }
        let Some(seconds) = cpu_seconds(&stat) else { return Ok(()) };
        encoder
            .encode_descriptor("process_cpu_seconds", "User and system time", None, MetricType::Counter)?
            .encode_counter::<NoLabelSet, _, f64>(&seconds, None)
    }
}

/// Fields 14 and 15. The second is the name of the program, which may hold spaces and parentheses.
pub(super) fn cpu_seconds(stat: &str) -> Option<f64> {
    let mut ticks = stat.rsplit_once(')')?.1.split_whitespace().skip(11).map(|it| it.parse::<f64>().ok());
    Some((ticks.next()?? + ticks.next()??) / TICKS_PER_SECOND)
}
