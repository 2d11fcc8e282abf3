//! `barbless why`: from the summary of an application to the cause, and to the command that comes next.
//!
//! `diagnose` is pure. `explain` adds what the object at the end of the chain has to say: its Events and its log.

use barbless_domain::grant::approval::AWAITING_APPROVAL;
use barbless_domain::status::HELD_UP_BY;
use barbless_engine::format::{list, text_of};
use barbless_health::Verdict;
use serde::Serialize;
use serde_json::Value;

use super::status::{Operator, Reader};
use super::tree::{Node, Tree};

#[cfg(test)]
mod tests;

/// Warning Events that are shown, the newest.
const EVENTS: usize = 3;

#[derive(Debug, Default, Serialize)]
pub(super) struct Diagnosis {
    application: String,
    state: String,
    message: String,
    tip: String,
    /// Independent causes, each a chain from an effect down to its origin.
    causes: Vec<Vec<Link>>,
    events: Vec<String>,
    log: Vec<String>,
    /// The most useful first.
    next: Vec<Suggestion>,
    notes: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Link {
    subject: String,
    message: String,
}

#[derive(Debug, Serialize)]
struct Suggestion {
    command: String,
    purpose: &'static str,
}

fn link(subject: impl Into<String>, message: impl Into<String>) -> Link {
    Link { subject: subject.into(), message: message.into() }
}

/// One word for a shell: suggestions are pasted, and packages choose the names in them.
pub fn quoted(word: &str) -> String {
    let is_plain = word.chars().all(|c| c.is_ascii_alphanumeric() || "-_./:@".contains(c));
    if is_plain && !word.is_empty() { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}

pub(super) async fn explain(reader: &Reader<'_>, status: &Value, tree: &Tree) -> Diagnosis {
    let (mut diagnosis, origin) =
        diagnose(status, &reader.operator(status["namespace"].as_str()).await, reader.operator_namespace, &tree.roots);
    diagnosis.notes.extend_from_slice(&tree.notes);
    for Suggestion { command, .. } in &mut diagnosis.next {
        if command.starts_with("barbless") && reader.operator_namespace != crate::shared::DEFAULT_NAMESPACE {
            command.push_str(&format!(" --operator-namespace {}", quoted(reader.operator_namespace)));
        }
        command.push_str(reader.flags);
    }
    let Some(Node { object, uid, container, .. }) =
        origin.filter(|it| !it.uid.is_empty() && !it.object.namespace.is_empty())
    else {
        return diagnosis;
    };
    match reader.cluster.warnings_of(&object.namespace, uid).await {
        Ok(events) => {
            let newest = events.iter().rev().take(EVENTS).rev();
            diagnosis.events =
                newest.map(|it| format!("{}: {}", text_of(&it["reason"]), text_of(&it["message"]))).collect();
        }
        Err(error) => diagnosis.notes.push(error.chain()),
    }
    if let Some(container) = container.as_ref().filter(|it| it.has_log && reader.as_user) {
        match reader.cluster.container_log(&object.namespace, &object.name, &container.name, container.previous).await {
            Ok(log) => diagnosis.log = log.lines().map(str::to_owned).collect(),
            Err(error) => diagnosis.notes.push(error.chain()),
        }
    }
    diagnosis
}

/// The diagnosis, and the object at the end of its chain.
fn diagnose<'a>(
    status: &Value,
    operator: &Operator,
    operator_namespace: &str,
    roots: &'a [Node],
) -> (Diagnosis, Option<&'a Node>) {
    let field = |name: &str| text_of(&status[name]).to_owned();
    let mut it = Diagnosis {
        application: super::status::subject(status),
        state: field("state"),
        message: field("message"),
        tip: field("tip"),
        ..Diagnosis::default()
    };
    it.operator(status, operator, operator_namespace);
    if let Some((_, other)) = field("message").rsplit_once(HELD_UP_BY).filter(|(_, it)| it.starts_with("module/")) {
        it.suggest(format!("barbless why {}", quoted(other)), "the module that blocks it");
    }
    if let Some((id, message)) = super::status::pending_approval(status) {
        it.causes.push(vec![link("approval", message)]);
        it.suggest(format!("barbless approve {} --id {id}", it.application), "delete these objects and their data");
    }
    it.hook(status);
    let path = worst_path(roots);
    it.objects(&path);
    it.conditions(status);
    match (it.state.as_str(), status["namespace"].is_null()) {
        _ if !it.next.is_empty() => {}
        ("Ready", true) => it.suggest(
            format!("barbless runs {} --failed", it.application),
            "failures of webhooks, which no status shows",
        ),
        ("Ready", false) => {}
        (_, false) => it.suggest(format!("barbless queue dump {}", it.application), "what the operator is doing"),
        ("Disabled", true) => it.suggest("barbless scheduler module/".to_owned(), "which modules are enabled"),
        (_, true) => {
            it.suggest(format!("barbless scheduler {}", it.application), "the modules that it waits for");
            it.suggest("barbless queue dump module/".to_owned(), "what the operator is doing");
        }
    }
    (it, path.last().copied())
}

/// From a root down to the object that explains most. What is healthy is not entered: a Job that has succeeded may have
/// Pods that failed.
fn worst_path(nodes: &[Node]) -> Vec<&Node> {
    let weight = |node: &Node| match node.health.as_ref().map(|it| (it.status, it.message.is_empty())) {
        // Missing for no reason: an apply has not come to it yet, or a removal has.
        None | Some((Verdict::Healthy, _) | (Verdict::Missing, true)) => None,
        Some((verdict, _)) => Some((node.container.as_ref().map(|it| it.previous || !it.has_log), verdict)),
    };
    let unwell = nodes.iter().filter(|node| node.health.as_ref().is_none_or(|it| it.status != Verdict::Healthy));
    let paths = unwell.filter_map(|node| {
        let path: Vec<&Node> = std::iter::once(node).chain(worst_path(&node.children)).collect();
        Some((weight(path.last()?)?, path))
    });
    paths.min_by_key(|(weight, _)| std::cmp::Reverse(*weight)).map(|(_, path)| path).unwrap_or_default()
}

impl Diagnosis {
    fn suggest(&mut self, command: String, purpose: &'static str) {
        self.next.push(Suggestion { command, purpose });
    }

    fn operator(&mut self, status: &Value, operator: &Operator, namespace: &str) {
        let is_behind = status["observedGeneration"].as_i64() < status["generation"].as_i64();
        let behind = format!("has not reported on generation {} yet", status["generation"]);
        let message = match operator {
            Operator::Down(why) => format!("is down, so the status may be out of date: {why}"),
            Operator::Unknown(why) if is_behind => format!("{behind}: {why}"),
            Operator::Running(who) if is_behind => {
                format!("{behind}; {who}. Does it watch this namespace? If it has modules, is module/global ready?")
            }
            Operator::Unknown(why) => return self.notes.push(format!("whether the operator runs is not known: {why}")),
            Operator::Running(_) => return,
        };
        self.causes.push(vec![link("operator", message)]);
        self.suggest(format!("kubectl get pods -n {}", quoted(namespace)), "whether the operator runs");
    }

    /// The status has no field for the hook that is in the way, but every message about one names it in the same form.
    fn hook(&mut self, status: &Value) {
        let message = text_of(&status["message"]);
        let Some((hook, rest)) = message.split_once("hook '").and_then(|(_, rest)| rest.split_once("': ")) else {
            return;
        };
        // Of a package that is refused as a whole: no hook has run.
        if hook.contains('\'') {
            return;
        }
        let said = rest.rsplit(&format!("hook '{hook}': ")).next().unwrap_or(rest);
        let (application, name) = (self.application.clone(), quoted(hook));
        let mut chain = vec![link(format!("hook '{hook}'"), said)];
        let last = list(&status["recentRuns"]).iter().rfind(|run| run["hook"] == hook);
        if said.starts_with("binding '") {
            self.suggest(format!("barbless snapshots {application} --hook {name}"), "the state of its watches");
        } else if let Some(run) = last.filter(|run| run["result"] != "Succeeded") {
            let [result, binding, time] = ["result", "binding", "startTime"].map(|field| text_of(&run[field]));
            chain.push(link(format!("run {}", run["id"]), format!("{result} ({binding}, {time})")));
            self.suggest(
                format!("barbless runs {application} --run {}", run["id"]),
                "its log, operations and backtrace",
            );
        } else {
            self.suggest(format!("barbless logs {application} --hook {name}"), "what the hook logged");
        }
        self.causes.push(chain);
        self.suggest(format!("barbless retry {application}"), "retry now");
        self.suggest(format!("barbless skip {application} {name}"), "skip the hook");
    }

    fn objects(&mut self, path: &[&Node]) {
        let Some(Node { object, uid, container, .. }) = path.last() else { return };
        let links = path.iter().map(|node| {
            let message = match &node.health {
                Some(health) if health.message.is_empty() || node.container.is_some() => health.status.to_string(),
                Some(health) => format!("{}: {}", health.status, health.message),
                None => String::new(),
            };
            link(format!("{}/{}", node.object.gvk.kind, node.object.name), message)
        });
        let last = container.iter().map(|it| {
            let subject = format!("container \"{}\"", it.name);
            link(&subject, it.problem.split_once(&subject).map_or(it.problem.as_str(), |(_, rest)| rest.trim_start()))
        });
        self.causes.push(links.chain(last).collect());
        if uid.is_empty() {
            return self.suggest(format!("barbless retry {}", self.application), "apply what is missing now");
        }
        let mut name = quoted(&object.name);
        if !object.namespace.is_empty() {
            name.push_str(&format!(" -n {}", object.namespace));
        }
        if let Some(container) = container.as_ref().filter(|it| it.has_log) {
            let previous = if container.previous { " --previous" } else { "" };
            self.suggest(
                format!("kubectl logs {name} -c {}{previous}", quoted(&container.name)),
                "the full container log",
            );
        }
        let kind = format!("{}.{}", object.gvk.kind.to_lowercase(), object.gvk.group);
        self.suggest(format!("kubectl describe {} {name}", kind.trim_end_matches('.')), "its spec and Events");
    }

    fn conditions(&mut self, status: &Value) {
        let application = self.application.clone();
        let name = text_of(&status["name"]);
        let edit = match status["namespace"].as_str() {
            Some(namespace) => format!("kubectl edit applications.deckhouse.io {name} -n {namespace}"),
            None => format!("kubectl edit moduleconfigs.deckhouse.io {name}"),
        };
        let mut reasons = std::collections::BTreeSet::new();
        for condition in list(&status["conditions"]) {
            let [kind, reason, message] = ["type", "reason", "message"].map(|field| text_of(&condition[field]));
            let (command, purpose) = match (kind, reason) {
                _ if !reasons.insert(reason) => continue,
                ("HooksSkipped" | "RequestsAccepted", _) | (_, "NoResourceReconciliation" | "RolledBack") => {
                    self.notes.push(message.to_owned());
                    continue;
                }
                (_, "RequirementsUnmet" | "RequirementsUnknown") => {
                    (format!("barbless scheduler {application}"), "required and available versions")
                }
                (_, AWAITING_APPROVAL) => {
                    (format!("barbless approve {application}"), "review the permissions and the plan")
                }
                (_, "DownloadFailed") => {
                    ("kubectl get packagerepositories,applicationpackageversions".to_owned(), "the available versions")
                }
                (_, "LoadFromFilesystemFailed") => {
                    (format!("barbless queue dump {application} -o yaml"), "the full error")
                }
                _ if barbless_domain::status::is_denial(reason) => {
                    (format!("barbless queue dump {application} -o yaml"), "the full error")
                }
                (_, "SettingsInvalid") => (edit.clone(), "fix spec.settings"),
                (_, "ManifestsApplyFailed") if self.causes.is_empty() => {
                    (format!("barbless render {application}"), "the objects that are to be applied")
                }
                _ => continue,
            };
            let message = message.strip_prefix(&format!("{reason}: ")).unwrap_or(message);
            self.causes.push(vec![link(format!("condition {kind}"), format!("{reason}: {message}"))]);
            self.suggest(command, purpose);
        }
        let finalizers: Vec<&str> = list(&status["finalizers"]).iter().map(text_of).collect();
        if status["deleted"].is_string() && !finalizers.contains(&barbless_cluster::FINALIZER) {
            self.causes.push(vec![link(
                "finalizers",
                format!("the operator is done; the deletion waits for {}", finalizers.join(", ")),
            )]);
            self.suggest(edit, "remove a finalizer whose controller is gone");
        }
    }
}
