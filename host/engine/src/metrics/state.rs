//! Gauges that are read off the state of an application at each scrape, so that none outlives what it describes.

use std::collections::BTreeMap;
use std::fmt;

use barbless_lifecycle::converge::Scheduler;
use barbless_lifecycle::pipeline::App;
use barbless_package::queue::Queue;
use barbless_package::reason::Code;
use barbless_package::run::metrics::Value;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::MetricType;

/// Name and help.
type Gauge = (&'static str, &'static str);
type Series = (Vec<(&'static str, String)>, f64);

const INFO: Gauge = ("barbless_application_info", "Applications by active package version and state");
const CONDITION: Gauge = ("barbless_application_condition", "Application conditions, each with its current status");
const HEALTH: Gauge = ("barbless_application_health", "Applications by health status");
const RESOURCES: Gauge = ("barbless_application_resources", "Resources of an application by health status");
/// Deckhouse's name and labels, so that its alert works unchanged.
const MAINTENANCE: Gauge = ("deckhouse_application_maintenance", "Applications in maintenance mode");
const LENGTH: Gauge =
    ("barbless_queue_length", "Tasks that are waiting or running in a lifecycle queue or a hook queue");
const FAILURES: Gauge = ("barbless_queue_failures", "Highest number of consecutive failures of any task in the queue");
const BUDGET: Gauge =
    ("barbless_hook_budget_exceeded", "Hooks that have used up a limit of their application's budget");
const PAUSED: Gauge = ("barbless_marketplace_paused", "1 while applications wait for modules");

/// The series of all applications; those of one gauge have to be written together.
#[derive(Default)]
pub(super) struct Gauges(BTreeMap<Gauge, Vec<Series>>);

impl Gauges {
    pub(super) fn read(&mut self, name: &str, app: &App) {
        let (application, status) = (("application", name), app.status());
        let version = app.loaded().map_or("", |loaded| loaded.version.as_str());
        self.add(INFO, &[application, ("version", version), ("state", &status.summary.state)], 1.0);
        for condition in status.published_conditions() {
            self.add(CONDITION, &[application, ("type", &condition.kind), ("status", &condition.status)], 1.0);
        }
        if let Some(health) = &status.health {
            self.add(HEALTH, &[application, ("status", &health.status)], 1.0);
            for (status, count) in &health.counts {
                self.add(RESOURCES, &[application, ("status", status)], (*count).into());
            }
        }
        if app.input().is_some_and(|it| it.is_in_maintenance() && !it.observed.is_deleting)
            && status.summary.state != "Suspended"
        {
            let id = app.id();
            let labels = [
                application,
                ("namespace", id.namespace()),
                ("name", id.name()),
                ("state", Code::NoResourceReconciliation.as_str()),
            ];
            self.add(MAINTENANCE, &labels, 1.0);
        }
        for (resource, hook) in app.exceeded_budget() {
            self.add(BUDGET, &[application, ("hook", hook), ("limit", resource.limit().key())], 1.0);
        }
        self.queue(&[application, ("queue", name)], app.lifecycle());
        for (queue, tasks) in app.hook_queues() {
            self.queue(&[application, ("queue", &format!("{name}/{queue}"))], tasks);
        }
    }

    pub(super) fn read_scheduler(&mut self, scheduler: &Scheduler, paused: bool) {
        self.add(PAUSED, &[], paused.into());
        for (name, queue) in scheduler.queues() {
            self.queue(&[("queue", &name.to_string())], queue);
        }
    }

    fn queue<T>(&mut self, labels: &[(&'static str, &str)], queue: &Queue<T>) {
        self.add(LENGTH, labels, queue.len() as f64);
        self.add(FAILURES, labels, queue.iter().map(|entry| entry.failures).max().unwrap_or_default().into());
    }

    fn add(&mut self, gauge: Gauge, labels: &[(&'static str, &str)], value: f64) {
        let labels = labels.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        self.0.entry(gauge).or_default().push((labels, value));
    }

    pub(super) fn encode(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        for ((name, help), series) in &self.0 {
            let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for (labels, value) in series {
                let labels: Vec<_> = labels.iter().map(|(name, value)| (*name, value.as_str())).collect();
                super::write(&mut metric, &labels, &Value::Gauge(*value))?;
            }
        }
        Ok(())
    }
}
