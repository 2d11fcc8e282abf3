//! Plays the administrator of a platform by `dev.yaml`, and shows what happens.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use barbless_cluster::{Cluster, Error, MODULE, MODULE_CONFIG, crd};
use barbless_engine::format::text_of;
use barbless_engine::progress::Notice;
use barbless_engine::reconciler::{self, Handle};
use barbless_engine::report::Report;
use barbless_lifecycle::blocking::blocking_failure;
use barbless_lifecycle::event::Event;
use barbless_lifecycle::pipeline::App;
use barbless_lifecycle::status::Summary;
use barbless_operator::shared::Shared;
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_release::leftovers::Leftovers;
use serde_json::{Value, json};

use super::{MANAGER, NAMESPACE};
use crate::cli::Dev;
use crate::commands::dev;
use crate::commands::dev::notices::NoticeReader;
use crate::local_package::Script;
use crate::ui::Ui;

/// Between two looks at the platform.
const LOOK: Duration = Duration::from_millis(100);
/// Looks in a row at which nothing is to do: no queue shows an event that is still on its way to a watch.
const QUIET_LOOKS: u32 = 3;

pub(super) struct Session<'a> {
    pub(super) args: &'a Dev,
    shared: Arc<Shared>,
    ui: Ui,
    notices: NoticeReader,
    /// Objects of the script whose kinds a module has yet to define.
    deferred: Vec<Value>,
    /// Objects that are not expected to go with the modules.
    staying: BTreeSet<String>,
    /// The modules that `--once` has disabled.
    disabled: Vec<String>,
    /// Of modules and applications, before that.
    pub(super) states: BTreeMap<String, String>,
    pub(super) runs: usize,
    pub(super) failed_runs: usize,
}

impl<'a> Session<'a> {
    /// Applies what is to be there before the operator leads.
    pub(super) async fn open(args: &'a Dev, shared: Arc<Shared>, ui: Ui, script: &Script) -> Result<Self, Report> {
        let notices = NoticeReader::new(&shared.services.notices);
        let staying = dev::everything(&shared.cluster).await?;
        let (deferred, disabled, states, runs, failed_runs) = Default::default();
        let mut session = Self { args, shared, ui, notices, deferred, staying, disabled, states, runs, failed_runs };
        session.apply(&script.objects).await?;
        Ok(session)
    }

    /// With `--once` it ends with what was left in the cluster; otherwise only with an error.
    pub(super) async fn live(&mut self, script: &Script) -> Result<Leftovers, Report> {
        self.converge("converging").await?;
        self.ui.heading("converged");
        while !self.args.once {
            self.show_until_next_look().await;
        }
        if !script.change.objects.is_empty() {
            self.ui.heading("changing");
            self.apply(&script.change.objects).await?;
            self.converge("changing").await?;
        }
        self.run_schedules().await?;
        let sets = dev::stateful_sets(&self.shared.cluster).await?;
        self.ui.heading("disabling");
        self.disable_all().await?;
        let by_itself = dev::leftovers::listed(&self.shared.cluster).await?.into_iter().filter(stays);
        self.staying.extend(by_itself.map(|object| object.to_string()));
        dev::leftovers(&self.rediscovered(), &self.staying, &sets).await
    }

    /// After the operator has ended: the next session on a kept cluster is not to find everything disabled.
    pub(super) async fn close(&self) -> Result<(), Report> {
        self.ui.finish();
        self.switch(&json!({})).await
    }

    pub(super) fn allowed_failures(&self) -> usize {
        self.notices.allowed_failures
    }

    /// The cluster without its memory of which kinds are not served: modules have defined some since.
    fn rediscovered(&self) -> Cluster {
        Cluster::new(self.shared.cluster.client().clone())
    }

    async fn apply(&mut self, objects: &[Value]) -> Result<(), Report> {
        let cluster = self.rediscovered();
        for object in objects {
            match cluster.apply_object(MANAGER, &self.args.namespace, object).await {
                Ok(made) => self.staying.extend(ObjectRef::of(&made).map(|it| it.to_string())),
                Err(Error::KindNotServed { .. }) => self.deferred.push(object.clone()),
                // In a kept cluster: the webhook of a module that does not run yet.
                Err(error) if error.code() == Some(500) && !self.shared.is_leader() => {
                    self.deferred.push(object.clone())
                }
                Err(error) => return Err(Report::from(error).at("dev.yaml")),
            }
        }
        Ok(())
    }

    async fn converge(&mut self, what: &str) -> Result<(), Report> {
        self.settle(what).await?;
        let deferred = std::mem::take(&mut self.deferred);
        self.apply(&deferred).await?;
        for object in std::mem::take(&mut self.deferred) {
            let kind = text_of(&object["kind"]);
            self.ui.heading(&format!("warning: dev.yaml: no enabled module defines {kind}, so the object is skipped"));
        }
        self.settle(what).await
    }

    /// A short life sees few schedules, so each is made due once.
    async fn run_schedules(&mut self) -> Result<(), Report> {
        for handle in loops(&self.shared) {
            for hook in handle.state().loaded().iter().flat_map(|loaded| &loaded.hooks) {
                for schedule in hook.schedules() {
                    handle.send(Event::ScheduleDue { hook: hook.name.clone(), schedule: schedule.name.clone() }).await;
                }
            }
        }
        self.settle("running schedules").await
    }

    async fn disable_all(&mut self) -> Result<(), Report> {
        let modules = self.shared.modules().into_iter().flat_map(|modules| modules.ids());
        self.disabled = modules.filter(|id| !id.is_global()).map(ToString::to_string).collect();
        for (id, _) in self.shared.fleet.handles() {
            // The check for leftovers needs the complete deletion.
            self.shared.cluster.patch_application(&id, &json!({"deletionPolicy": "Delete"})).await?;
            self.shared.cluster.delete_application(&id).await?;
        }
        self.settle("deleting applications").await?;
        self.switch(&json!({"enabled": false})).await?;
        self.settle("disabling").await
    }

    /// As a manager of its own, so that settings stay.
    async fn switch(&self, spec: &Value) -> Result<(), Report> {
        let api_version = crd::gvk(MODULE_CONFIG).api_version();
        for name in self.disabled.iter().rev() {
            let config =
                json!({"apiVersion": api_version, "kind": MODULE_CONFIG, "metadata": {"name": name}, "spec": spec});
            self.shared.cluster.apply_object("barbless-dev-once", "", &config).await?;
        }
        Ok(())
    }

    /// Shows what happens until nothing is to do. With `--once`, a blocking failure ends it.
    async fn settle(&mut self, what: &str) -> Result<(), Report> {
        let (begun, mut quiet) = (Instant::now(), 0);
        while quiet < QUIET_LOOKS {
            self.show_until_next_look().await;
            for app in loops(&self.shared).iter().map(Handle::state).filter(|_| self.disabled.is_empty()) {
                self.states.insert(app.id().to_string(), app.status().summary.state);
            }
            if self.args.once
                && let Some(report) = self.first_failure()
            {
                self.show_pending();
                return Err(report);
            }
            quiet = match Box::pin(self.unread()).await?.or_else(|| self.at_work()) {
                None => quiet + 1,
                Some(summary) if self.args.once && begun.elapsed() > self.args.timeout => {
                    let summary = dev::compiling(&self.shared.services).unwrap_or(summary);
                    return Err(dev::timed_out(what, self.args.timeout, summary));
                }
                Some(_) => 0,
            };
        }
        self.show_pending();
        Ok(())
    }

    async fn show_until_next_look(&mut self) {
        let until = tokio::time::Instant::now() + LOOK;
        while let Ok(Some((subject, notice))) = tokio::time::timeout_at(until, self.notices.next()).await {
            self.show(&subject, &notice);
        }
    }

    fn show_pending(&mut self) {
        for (subject, notice) in self.notices.take_pending() {
            self.show(&subject, &notice);
        }
    }

    fn show(&mut self, subject: &str, notice: &Notice) {
        let state = || loops(&self.shared).iter().map(Handle::state).find(|app| app.id().to_string() == subject);
        let severity = self.notices.classify(subject, notice, state);
        self.ui.show_of(subject, notice, severity);
        let Notice::Ran(record) = notice else { return };
        self.runs += 1;
        self.failed_runs += usize::from(record.end.is_failure());
        if record.application == ApplicationId::GLOBAL && self.args.once {
            self.staying.extend(record.operations.iter().map(|(operation, _)| operation.target.to_string()));
        }
    }

    /// The first failure that blocks a module or an application.
    fn first_failure(&self) -> Option<Report> {
        let report = |app: &App| Some(Report::from(blocking_failure(app)?.clone()).at(app.id().to_string()));
        loops(&self.shared).iter().find_map(|handle| handle.read(report))
    }

    /// A wish that the operator has not answered yet. A ModuleConfig that it refuses ends `--once`.
    async fn unread(&self) -> Result<Option<Summary>, Report> {
        for kind in [MODULE_CONFIG, "Application"] {
            for object in self.shared.cluster.list(&crd::gvk(kind), None, "").await? {
                let (metadata, status) = (&object["metadata"], &object["status"]);
                let state = format!("{kind} {}", text_of(&metadata["name"]));
                if status["observedGeneration"] != metadata["generation"] || metadata["deletionTimestamp"].is_string() {
                    let message = "the operator has not finished reconciling it".to_owned();
                    return Ok(self.at_work().or(Some(Summary { state, message, tip: String::new() })));
                }
                let accepted = &status["conditions"][0];
                if self.args.once && kind == MODULE_CONFIG && accepted["status"] == "False" {
                    return Err(Report::new(text_of(&accepted["reason"]), text_of(&accepted["message"])).at(state));
                }
            }
        }
        Ok(None)
    }

    /// What is in the way, if anything is: the task that has failed most often, else the first loop that is not done.
    fn at_work(&self) -> Option<Summary> {
        let said = |state: String, message: String| Summary { state, message, tip: String::new() };
        let Some(queues) = self.shared.modules()?.scheduler(|it| it.queue_views(reconciler::now())) else {
            return Some(said("the modules have not started".to_owned(), String::new()));
        };
        let task = queues.iter().filter_map(|queue| queue.tasks.first()).max_by_key(|task| task.failures);
        if let Some(task) = task {
            let why = task.error.as_ref().map(|failure| failure.message.clone());
            return Some(said(format!("{} {}", task.name, task.detail), why.unwrap_or_default()));
        }
        loops(&self.shared).iter().map(Handle::state).find_map(|app| {
            let summary = app.status().summary;
            let is_done = summary.state == "Disabled" || (summary.state == "Ready" && app.is_idle());
            (!is_done).then(|| Summary { state: format!("{} is {}", app.id(), summary.state), ..summary })
        })
    }
}

fn loops(shared: &Shared) -> Vec<Handle> {
    let modules = shared.modules().into_iter().flat_map(|all| all.ids().filter_map(|id| all.get(id.name())));
    modules.chain(shared.fleet.handles().into_iter().map(|(_, handle)| handle)).collect()
}

/// What the operator keeps for itself, what it never deletes, and what each namespace gets.
fn stays(object: &ObjectRef) -> bool {
    // A disabled module keeps its generated values.
    if object.name.starts_with("sh.helm.release.v1.") && object.name.ends_with(".suspended") {
        return true;
    }
    object.namespace == NAMESPACE
        || matches!(
            (object.gvk.kind.as_str(), object.name.as_str()),
            (
                MODULE
                    | MODULE_CONFIG
                    | "CustomResourceDefinition"
                    | "ApplicationPackage"
                    | "ApplicationPackageVersion",
                _
            ) | ("ServiceAccount", "default")
                | ("ConfigMap", "kube-root-ca.crt")
        )
}
