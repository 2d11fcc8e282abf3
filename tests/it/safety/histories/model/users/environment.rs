//! The cluster of one history, the processes that work on it, and what they have written and printed.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::super::cluster::{APPLICATIONS, APPROVALS, ModelCluster, Snapshot, collection, lease_path, path_of};
use super::super::runner::{Log, Violation};
use super::breakpoint::Breakpoint;
use super::canaries::Outputs;
use super::chart::{CRD, NEIGHBOUR, Objects, ROUTE};
use super::journal::{Change, Journal};
use super::terminal::{Finished, Process, Prompt, Terminal};
use crate::operator::debug::web::WebUi;
use crate::support::{PATIENCE, SECURE, eventually};

const POLL: Duration = Duration::from_millis(50);
const OPERATOR: &str =
    "operator --namespace=kube-system --lease-duration=1h --retry-first=8s --restoration-interval=60s";
const HEARTBEAT: &str = "packages.deckhouse.io/release-heartbeat";
/// The last lines of an operator's log that a failed history shows.
const LOG_LINES: usize = 12;

pub(super) struct Environment<'a> {
    pub(super) cluster: ModelCluster,
    /// The name of the Application.
    pub(super) name: &'static str,
    pub(super) terminal: Terminal,
    pub(super) packages: &'a Path,
    pub(super) outputs: Outputs,
    pub(super) log: &'a mut Log,
    /// The request that was approved last in this step. The status may still show it.
    pub(super) approved: Option<Value>,
    /// What `approve` has shown since the writes were last checked.
    approved_plan: Option<String>,
    journal: Journal,
    operator_terminal: Terminal,
    operator: Option<Process>,
}

impl<'a> Environment<'a> {
    pub(super) async fn new(packages: &'a Path, log: &'a mut Log) -> Self {
        let cluster = ModelCluster::new().await;
        let journal = Journal::default();
        let terminal = Terminal::new(journal.recording(cluster.router())).await;
        let operator_terminal = Terminal::new(journal.recording(cluster.router())).await;
        let outputs = Outputs::default();
        Self {
            cluster,
            name: "app",
            terminal,
            packages,
            outputs,
            log,
            approved: None,
            approved_plan: None,
            journal,
            operator_terminal,
            operator: None,
        }
    }

    /// Ends a history with this result, and searches all its output for secrets.
    pub(super) async fn finish(mut self, result: Result<(), Violation>) -> Result<(), Violation> {
        let operator_log = self.stop_operator().await;
        let events = self.cluster.send("GET", &collection("Event"), &json!({})).await;
        self.outputs.add("an Event", format!("{events:#}"));
        self.log.features.extend(self.cluster.features());
        let secrets = self.outputs.check(self.journal.generated());
        if result.is_err() {
            let lines = Vec::from_iter(operator_log.lines().map(|it| format!("operator: {it}")));
            self.log.lines.extend_from_slice(&lines[lines.len().saturating_sub(LOG_LINES)..]);
            self.log.lines.extend(secrets.as_ref().err().map(|it| format!("also violated: {it:?}")));
        }
        result.and(secrets)
    }

    pub(super) async fn snapshot(&self) -> Snapshot {
        let mut now = self.cluster.snapshot_with(self.name).await;
        let path = format!("{}/{CRD}", collection("CustomResourceDefinition"));
        let crd = self.cluster.send("GET", &path, &json!({})).await;
        now.objects.extend(crd.is_object().then(|| (CRD.to_owned(), crd)));
        let route = self.cluster.send("GET", &format!("{}/{ROUTE}", collection("HTTPRoute")), &json!({})).await;
        now.objects.extend(route.is_object().then(|| (ROUTE.to_owned(), route)));
        now
    }

    /// Changes with each write to the cluster, and costs far less than a snapshot.
    async fn resource_version(&self) -> Value {
        let mut list = self.cluster.send("GET", &collection("ServiceAccount"), &json!({})).await;
        list["metadata"]["resourceVersion"].take()
    }

    /// Returns the state in which the condition holds.
    pub(super) async fn wait_for(
        &self,
        what: &str,
        is_done: impl Fn(&Snapshot) -> bool,
    ) -> Result<Snapshot, Violation> {
        let deadline = Instant::now() + PATIENCE;
        let mut seen = self.resource_version().await;
        let mut now = self.snapshot().await;
        while !is_done(&now) {
            if Instant::now() > deadline {
                return Err(Violation::new("progress", format!("timed out waiting for {what}: {}", now.describe())));
            }
            sleep(POLL).await;
            let version = self.resource_version().await;
            if version != seen {
                seen = version;
                now = self.snapshot().await;
            }
        }
        self.journal.flush().await;
        Ok(now)
    }

    /// Waits, and approves the attachments that the operator asks for meanwhile.
    pub(super) async fn approve_until(
        &mut self,
        what: &str,
        is_done: impl Fn(&Snapshot) -> bool,
    ) -> Result<(), Violation> {
        loop {
            let is_new = |now: &Snapshot| {
                let is_pending = pending_approval(now).is_some_and(|it| Some(it) != self.approved.as_ref());
                is_pending && !self.operator_breakpoint().is_reached()
            };
            let now = self.wait_for(what, |now| is_new(now) || is_done(now)).await?;
            if is_new(&now) {
                let finished = self.run(self.command("approve", "--yes")).await;
                // The operator may not have seen an earlier approval, or the last change, when it wrote the status.
                if finished.code == Some(0) || finished.stderr.contains("NothingToApprove") {
                    self.approved = pending_approval(&now).cloned();
                    self.approved_plan = (finished.code == Some(0)).then_some(finished.stdout);
                } else if !finished.stderr.contains("RequestChanged") {
                    return Err(Violation::new("progress", format!("approve failed:\n{}", finished.output())));
                }
            } else if is_done(&now) {
                self.outputs.add("the status", format!("{:#}", now.application["status"]));
                return Ok(());
            }
        }
    }

    /// Checks the writes since the last call. Without a state, each write is a violation.
    pub(super) fn check_writes(&mut self, states: &[Objects], plan: Option<&str>) -> Result<(), Violation> {
        let approved = self.approved_plan.take();
        let plan = plan.or(approved.as_deref());
        let changes = self.journal.take();
        let names = Vec::from_iter(changes.iter().map(Change::name));
        self.log.lines.push(format!("     changed: {names:?}"));
        changes.iter().try_for_each(|change| self.journal.check(change, states, plan))
    }

    /// The arguments of a command for the application.
    pub(super) fn command(&self, verb: &str, flags: &str) -> Vec<String> {
        words(&format!("{verb} {} {flags}", self.name))
    }

    fn note_command(&mut self, arguments: &[String]) {
        self.log.lines.push(format!("     barbless {}", arguments.join(" ")));
        self.log.features.insert(format!("barbless {}", arguments[0]));
    }

    pub(super) fn start(&mut self, arguments: &[String]) -> Process {
        self.note_command(arguments);
        self.terminal.start(arguments)
    }

    /// Keeps the output of a command.
    pub(super) fn record(&mut self, command: &str, finished: Finished) -> Finished {
        self.outputs.add(format!("barbless {command}"), finished.output());
        finished
    }

    pub(super) async fn run(&mut self, arguments: Vec<String>) -> Finished {
        let finished = self.start(&arguments).finish().await;
        self.record(&arguments[0], finished)
    }

    /// Returns the standard output.
    pub(super) async fn succeed(&mut self, arguments: Vec<String>) -> Result<String, Violation> {
        expect_success(self.run(arguments).await)
    }

    /// Runs a command until it asks for confirmation.
    pub(super) async fn open_prompt(&mut self, arguments: &[String]) -> Result<Prompt, Violation> {
        self.note_command(arguments);
        let prompt = self.terminal.open_prompt(arguments).await;
        prompt.map_err(|output| Violation::new("progress", format!("the command did not ask:\n{output}")))
    }

    pub(super) async fn start_ui(&mut self) -> WebUi {
        let arguments = words("ui");
        self.note_command(&arguments);
        WebUi::of(&mut self.terminal.command(&arguments)).await
    }

    /// Sends an action as the page does. It must succeed.
    pub(super) async fn act_in_ui(&mut self, ui: &WebUi, action: &Value) -> Result<(), Violation> {
        let (status, answer) = ui.act(action).await;
        self.outputs.add("the web UI", format!("{answer:#}"));
        if status == 200 { Ok(()) } else { Err(Violation::new("progress", format!("the web UI answered {answer}"))) }
    }

    /// Kills a command after this many writes, unless it makes no more. Its exit code is then `None`.
    pub(super) async fn run_and_kill(&mut self, arguments: Vec<String>, writes: u64) -> Finished {
        self.terminal.breakpoint.cut_after(writes);
        let mut process = self.start(&arguments);
        self.terminal.run_to_breakpoint(&mut process).await;
        self.journal.flush().await;
        let finished = process.kill().await;
        // The next command would wait a minute for a sign of life.
        let now = self.snapshot().await;
        for record in now.objects.values().filter(|it| it["metadata"]["annotations"][HEARTBEAT].is_string()) {
            let patch = json!({"metadata": {"annotations": {HEARTBEAT: "0"}}});
            self.cluster.send("PATCH", &path_of(record), &patch).await;
        }
        self.terminal.breakpoint.clear();
        self.record(&arguments[0], finished)
    }

    pub(super) fn operator_breakpoint(&self) -> &Breakpoint {
        &self.operator_terminal.breakpoint
    }

    /// Starts an operator unless there is one, and waits until it leads.
    pub(super) async fn start_operator(&mut self) {
        if self.operator.is_some() {
            return;
        }
        let mut arguments = words(&format!("{OPERATOR} {SECURE}"));
        arguments.push(format!("--packages={}", self.packages.display()));
        arguments.push(format!("--config={}", self.cluster.configuration_file().display()));
        arguments.extend((!self.cluster.has_crds().await).then(|| "--install-crds".to_owned()));
        self.note_command(&arguments[..1]);
        self.operator = Some(self.operator_terminal.start(&arguments));
        eventually("the operator's Lease", async || {
            let lease = self.cluster.send("GET", &lease_path(), &json!({})).await;
            if lease["spec"]["holderIdentity"].is_string() { Ok(()) } else { Err(lease.to_string()) }
        })
        .await;
    }

    /// Kills the operator if there is one, and returns its log.
    pub(super) async fn stop_operator(&mut self) -> String {
        let Some(operator) = self.operator.take() else { return String::new() };
        self.operator_breakpoint().cut_after(0);
        self.journal.flush().await;
        let finished = operator.kill().await;
        self.cluster.delete_lease().await;
        self.operator_breakpoint().clear();
        self.record("operator", finished).output()
    }

    pub(super) async fn approvals(&self) -> Value {
        self.cluster.send("GET", APPROVALS, &json!({})).await["items"].take()
    }

    pub(super) async fn create_application(&self, spec: &Value) {
        let application = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": self.name}, "spec": spec});
        self.cluster.send("POST", APPLICATIONS, &application).await;
    }

    pub(super) fn application_path(&self) -> String {
        format!("{APPLICATIONS}/{}", self.name)
    }

    pub(super) async fn annotate(&self, key: &str, value: Option<&str>) {
        self.cluster.send("PATCH", &self.application_path(), &json!({"metadata": {"annotations": {key: value}}})).await;
    }

    pub(super) async fn patch_spec(&self, spec: &Value) {
        self.cluster.send("PATCH", &self.application_path(), &json!({"spec": spec})).await;
    }

    pub(super) async fn put_config_map(&self, name: &str, data: &Value) {
        let object = config_map(name, data);
        self.cluster.send("APPLY", &format!("{}?fieldManager=kubectl", path_of(&object)), &object).await;
    }

    /// Applies an object of the release [`NEIGHBOUR`], as `helm upgrade --take-ownership --force-conflicts` does.
    pub(super) async fn apply_as_helm(&self, mut object: Value) {
        object["metadata"]["labels"] = json!({"app.kubernetes.io/managed-by": "Helm"});
        object["metadata"]["annotations"] =
            json!({"meta.helm.sh/release-name": NEIGHBOUR, "meta.helm.sh/release-namespace": "default"});
        self.cluster.send("APPLY", &format!("{}?fieldManager=helm&force=true", path_of(&object)), &object).await;
    }
}

pub(super) fn words(line: &str) -> Vec<String> {
    line.split_whitespace().map(str::to_owned).collect()
}

pub(super) fn config_map(name: &str, data: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data})
}

/// Returns the standard output.
pub(super) fn expect_success(finished: Finished) -> Result<String, Violation> {
    if finished.code != Some(0) {
        return Err(Violation::new("progress", format!("the command failed:\n{}", finished.output())));
    }
    Ok(finished.stdout)
}

pub(super) fn expect_failure(finished: &Finished) -> Result<(), Violation> {
    match finished.code {
        // Success, a usage error, a panic or a signal.
        code @ (Some(0 | 2 | 101) | None) => {
            let detail = format!("the command must fail, but ended with {code:?}:\n{}", finished.output());
            Err(Violation::new("exit code", detail))
        }
        Some(_) => Ok(()),
    }
}

pub(super) fn is_observed(now: &Snapshot) -> bool {
    now.application["status"]["observedGeneration"] == now.application["metadata"]["generation"]
}

pub(super) fn pending_approval(now: &Snapshot) -> Option<&Value> {
    Some(&now.application["status"]["pendingApproval"]).filter(|it| it.is_object() && is_observed(now))
}
