//! `barbless why`: from the summary of an application to the cause, and to the command that comes next.
//!
//! `diagnose` is pure. `explain` adds what the object at the end of the chain has to say: its Events and its log.

use barbless_cluster::Cluster;
use barbless_cluster::crd::{Condition, RecentRun};
use barbless_engine::documents::{CauseLink, Diagnosis, Status, Suggestion};
use barbless_engine::format::text_of;
use barbless_health::Verdict;
use barbless_package::attachment;
use barbless_package::attachment::draft::edits_of;
use barbless_package::reason::Code;
use jiff::Timestamp;

use super::status::{Credentials, Operator, Reader, deletion_message};
use super::tree::{Node, Tree};

#[cfg(test)]
mod tests;

/// Warning Events that are shown, the newest.
const EVENTS: usize = 3;

fn link(subject: impl Into<String>, message: impl Into<String>) -> CauseLink {
    CauseLink { subject: subject.into(), message: message.into() }
}

/// One word for a shell: suggestions are pasted, and packages choose the names in them.
pub fn quoted(word: &str) -> String {
    let is_plain = word.chars().all(|c| c.is_ascii_alphanumeric() || "-_./:@".contains(c));
    if is_plain && !word.is_empty() { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}

/// `cluster` reads on behalf of the release.
pub(super) async fn explain(reader: &Reader<'_>, cluster: &Cluster, status: &Status, tree: &Tree) -> Diagnosis {
    let operator = reader.operator_of(status).await;
    let (mut diagnosis, origin) = diagnose(status, &operator, reader.operator_namespace, &tree.roots);
    diagnosis.causes.extend(tree.next_hook.as_ref().and_then(|it| it.held_back(status)).map(|it| vec![it]));
    diagnosis.notes.extend(tree.notes.iter().filter(|it| *it != crate::tree::ONLY_WORKLOADS).cloned());
    diagnosis.notes.extend(
        tree.history.last().and_then(|it| it.identity()).into_iter().flat_map(|it| it.authority.permission_warnings),
    );
    for Node { object, .. } in worst_path(&tree.roots) {
        let (kind, name) = (&object.gvk.kind, &object.name);
        diagnosis.notes.extend(edits_of(&tree.changes, kind, name).map(|it| format!("{kind}/{name}: {it}")));
    }
    for Suggestion { command, .. } in &mut diagnosis.next {
        if command.starts_with("barbless") && reader.operator_namespace != crate::endpoint::DEFAULT_NAMESPACE {
            command.push_str(&format!(" --operator-namespace {}", quoted(reader.operator_namespace)));
        }
        command.push_str(reader.flags);
    }
    let Some(Node { object, uid, container, .. }) =
        origin.filter(|it| !it.uid.is_empty() && !it.object.namespace.is_empty())
    else {
        return diagnosis;
    };
    match cluster.warnings_of(&object.namespace, uid).await {
        Ok(events) => {
            let newest = events.iter().rev().take(EVENTS).rev();
            diagnosis.events =
                newest.map(|it| format!("{}: {}", text_of(&it["reason"]), text_of(&it["message"]))).collect();
        }
        Err(error) => diagnosis.notes.push(error.chain()),
    }
    if let Some(container) =
        container.as_ref().filter(|it| it.has_log && matches!(reader.credentials, Credentials::User))
    {
        match cluster.container_log(&object.namespace, &object.name, &container.name, container.previous).await {
            Ok(log) => diagnosis.log = log.lines().map(str::to_owned).collect(),
            Err(error) => diagnosis.notes.push(error.chain()),
        }
    }
    diagnosis
}

/// The diagnosis, and the object at the end of its chain.
fn diagnose<'a>(
    status: &Status,
    operator: &Operator,
    operator_namespace: &str,
    roots: &'a [Node],
) -> (Diagnosis, Option<&'a Node>) {
    let application = status.summary.subject();
    let mut it = Findings { application: application.clone(), ..Findings::default() };
    let has_operator = status.summary.standalone_release.is_none();
    if has_operator {
        it.operator(status, operator, operator_namespace);
    }
    if let Some(module) = status.blocked_by.as_ref().and_then(|it| it.module.as_ref()) {
        it.suggest(format!("barbless why {}", quoted(&format!("module/{module}"))), "the module that blocks it");
    }
    it.dependencies(status);
    if let Some(pending) = &status.pending_deletion {
        it.causes.push(vec![link("approval", deletion_message(status, pending))]);
        it.suggest(
            format!("barbless approve {application} --id {}", quoted(&pending.id)),
            "accept the loss of this data",
        );
    }
    it.hook(status);
    let path = worst_path(roots);
    it.objects(status, &path);
    it.conditions(status);
    if status.conditions.iter().flatten().any(|it| it.kind == "Ready" && it.reason == Code::RolledBack) {
        it.notes
            .push("the condition Ready is False while a rollback holds, because the spec is not what runs".to_owned());
    }
    for hook in status.running_helm_hooks.iter().flatten() {
        it.notes.push(format!(
            "the Helm hook {hook} still runs; deleting it kills its migration, and so can a change of the spec or a rollback"
        ));
    }
    for action in status.actions.iter().flatten().filter(|it| it.phase == "Running") {
        let state = if action.message.is_empty() { "it is queued or running" } else { &action.message };
        it.causes.push(vec![link("action", format!("{} ({}): {state}", action.name, action.id))]);
        it.suggest(format!("barbless run {application} --cancel {}", quoted(&action.id)), "end the action where it is");
    }
    match (status.summary.state.as_str(), status.summary.namespace.is_none()) {
        _ if !it.next.is_empty() => {}
        ("Ready", true) => {
            it.suggest(format!("barbless runs {application} --failed"), "failures of webhooks, which no status shows");
        }
        ("Ready", false) => {}
        (_, false) => it.suggest(format!("barbless debug queue dump {application}"), "what the operator is doing"),
        ("Disabled", true) => it.suggest("barbless debug scheduler module/".to_owned(), "which modules are enabled"),
        (_, true) => {
            it.suggest(format!("barbless debug scheduler {application}"), "the modules that it waits for");
            it.suggest("barbless debug queue dump module/".to_owned(), "what the operator is doing");
        }
    }
    it.next.retain(|it| has_operator || !it.command.starts_with("barbless"));
    let diagnosis = Diagnosis {
        application,
        state: status.summary.state.clone(),
        message: status.summary.message.clone().unwrap_or_default(),
        tip: status.tip.clone().filter(|it| it != barbless_lifecycle::health::INSPECT_TIP).unwrap_or_default(),
        causes: it.causes,
        next: it.next,
        notes: it.notes,
        ..Diagnosis::default()
    };
    (diagnosis, path.last().copied())
}

/// The newest failed run that is the last of its hook. A failure can also be ignored or skipped, so the status must say that
/// a hook fails, or be that of a removal, whose conditions have no such reasons.
fn failed_run(status: &Status) -> Option<&RecentRun> {
    let of_hooks = |it: &Condition| it.reason.starts_with("Hook") || it.reason == Code::ReadinessProbeFailed;
    let is_removal = matches!(status.summary.state.as_str(), "Deleting" | "Disabling" | "Suspended");
    let skips_all = status.summary.deleted.is_some() && status.skip_delete_hooks;
    if skips_all || (!is_removal && !status.conditions.iter().flatten().any(of_hooks)) {
        return None;
    }
    let mut seen = std::collections::BTreeSet::new();
    let mut last_runs = own_runs(status).rev().filter(|run| seen.insert(run.hook.as_str()));
    last_runs.find(|run| is_failure(run) && !status.skipped_hooks.contains(&run.hook))
}

/// Runs are kept by name, so the oldest can be those of a deleted application.
fn own_runs(status: &Status) -> impl DoubleEndedIterator<Item = &RecentRun> {
    let created = status.summary.created.parse::<Timestamp>().unwrap_or(Timestamp::MIN);
    status
        .recent_runs
        .iter()
        .flatten()
        .filter(move |run| !run.start_time.parse().is_ok_and(|it: Timestamp| it < created))
}

/// Why to edit an attachment that holds up its release.
fn purpose_of_edit(status: &Status) -> &'static str {
    match own_runs(status).next_back() {
        Some(run) if run.result == Code::HookNotYet.as_str() => {
            "only if it should not wait: change or remove the attachment"
        }
        _ => "correct or remove the attachment",
    }
}

fn is_failure(run: &RecentRun) -> bool {
    !matches!(run.result.as_str(), "Succeeded" | "HookCancelled" | "HookNotYet")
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

/// A status has the cause of a failed load or render only as text.
fn names_own_attachment(message: &str) -> bool {
    let named = |subject: &str| Some(message.split_once(subject)?.1.split_once("': ")?.0);
    let name = named("attachment '").or_else(|| attachment::owner(named("hook '")?));
    name.is_some_and(|it| !attachment::is_required(it))
}

fn edit_command(status: &Status) -> String {
    let name = &status.summary.name;
    match &status.summary.namespace {
        Some(namespace) => format!("kubectl edit bapp {name} -n {namespace}"),
        None => format!("kubectl edit moduleconfigs.deckhouse.io {name}"),
    }
}

/// The parts of a diagnosis that its checks add to.
#[derive(Default)]
struct Findings {
    application: String,
    causes: Vec<Vec<CauseLink>>,
    next: Vec<Suggestion>,
    notes: Vec<String>,
}

impl Findings {
    fn suggest(&mut self, command: String, purpose: &str) {
        self.next.push(Suggestion { command, purpose: purpose.to_owned() });
    }

    fn operator(&mut self, status: &Status, operator: &Operator, namespace: &str) {
        let is_behind = status.observed_generation < Some(status.generation);
        let behind = format!("has not reported on generation {} yet", status.generation);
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

    fn dependencies(&mut self, status: &Status) {
        let is_unready = |it: &&Condition| it.kind == Code::DependenciesReady && it.status == "False";
        let Some(Condition { reason, message, .. }) = status.conditions.iter().flatten().find(is_unready) else {
            return;
        };
        let Some(dependency) = status.blocked_by.as_ref().and_then(|it| it.dependency.as_ref()) else {
            return self.notes.push(format!("the next upgrade would wait: {message}"));
        };
        self.causes.push(vec![link("spec.dependsOn", format!("{reason}: {message}"))]);
        if reason == Code::DependencyNotReady {
            self.suggest(format!("barbless why {}", quoted(dependency)), "the dependency that it waits for");
        } else {
            self.suggest(edit_command(status), "fix spec.dependsOn");
        }
    }

    fn hook(&mut self, status: &Status) {
        let blocked = status.blocked_by.clone().unwrap_or_default();
        let Some(hook) = blocked.hook.as_ref().or_else(|| failed_run(status).map(|run| &run.hook)) else { return };
        let (application, name, subject) = (self.application.clone(), quoted(hook), format!("hook '{hook}'"));
        // The subject is not repeated.
        let message = status.summary.message.as_deref().unwrap_or_default();
        let said = message.rsplit_once(&format!("{subject}: ")).map_or("", |(_, said)| said);
        let mut chain = vec![link(subject, said)];
        let last = own_runs(status).rfind(|run| run.hook == *hook);
        if blocked.binding.is_some() {
            self.suggest(format!("barbless debug snapshots {application} --hook {name}"), "the state of its watches");
        } else if let Some(RecentRun { id, result, binding, start_time, .. }) = last.filter(|run| is_failure(run)) {
            chain.push(link(format!("run {id}"), format!("{result} ({binding}, {start_time})")));
            self.suggest(format!("barbless runs {application} --run {id}"), "its log, operations and backtrace");
        } else {
            self.suggest(format!("barbless logs {application} --hook {name}"), "what the hook logged");
        }
        self.causes.push(chain);
        self.suggest(format!("barbless retry {application}"), "retry now");
        match attachment::owner(hook) {
            None => self.suggest(format!("barbless skip {application} {name}"), "skip the hook"),
            Some(_) if status.summary.deleted.is_some() => {
                self.suggest(format!("barbless skip {application} --delete-hooks"), "skip all delete hooks")
            }
            Some(owner) if attachment::is_required(owner) => {
                self.notes.push(format!("only an administrator can change '{owner}', in the operator's configuration"))
            }
            Some(_) => self.suggest(edit_command(status), purpose_of_edit(status)),
        }
    }

    fn objects(&mut self, status: &Status, path: &[&Node]) {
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
            return self.suggest_repair(status);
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

    fn suggest_repair(&mut self, status: &Status) {
        let has_reason = |code: Code| status.conditions.iter().flatten().any(|it| it.reason == code);
        if has_reason(Code::NoResourceReconciliation) {
            self.suggest(edit_command(status), "remove spec.maintenance, which brings missing objects back");
        } else if !has_reason(Code::Paused) {
            self.suggest(format!("barbless retry {}", self.application), "apply what is missing now");
        }
    }

    fn conditions(&mut self, status: &Status) {
        let application = self.application.clone();
        let edit = edit_command(status);
        let mut reasons = std::collections::BTreeSet::new();
        for condition in status.conditions.iter().flatten() {
            let [kind, reason, message] = [&condition.kind, &condition.reason, &condition.message].map(String::as_str);
            let (command, purpose) = match (kind, Code::parse(reason)) {
                _ if !reasons.insert(reason) => continue,
                (_, Some(Code::DependencyNotGranted)) => continue,
                (_, Some(Code::Paused)) => (edit.clone(), "remove spec.paused"),
                ("HooksSkipped", Some(Code::SkippedByOperator)) => {
                    self.notes.push(format!("{message}; to run them again, use barbless skip {application} --undo"));
                    continue;
                }
                ("ControllersHeld" | "HooksSkipped" | "RequestsAccepted" | "Throttled", _)
                | (_, Some(Code::NoResourceReconciliation | Code::RolledBack)) => {
                    self.notes.push(message.to_owned());
                    continue;
                }
                (_, Some(Code::RequirementsUnmet | Code::RequirementsUnknown)) => {
                    (format!("barbless debug scheduler {application}"), "required and available versions")
                }
                (_, Some(Code::ObjectsFailing)) => {
                    (format!("barbless runs {application}"), "the runs for these objects, with their operations")
                }
                (_, Some(Code::AwaitingApproval)) => (
                    format!("barbless approve {application}"),
                    "for an administrator: review the permissions and the plan",
                ),
                _ if names_own_attachment(message) && self.next.iter().any(|it| it.command == edit) => continue,
                _ if names_own_attachment(message) && status.summary.deleted.is_none() => {
                    (edit.clone(), purpose_of_edit(status))
                }
                (_, Some(Code::DownloadFailed)) => {
                    ("kubectl get packagerepositories,applicationpackageversions".to_owned(), "the available versions")
                }
                (_, Some(Code::LoadFromFilesystemFailed)) => {
                    (format!("barbless debug queue dump {application} -o yaml"), "the full error")
                }
                _ if barbless_lifecycle::status::is_denial(reason) => {
                    (format!("barbless debug queue dump {application} -o yaml"), "the full error")
                }
                (_, Some(Code::BindingNotSynchronised)) if self.causes.is_empty() => {
                    (format!("barbless debug snapshots {application}"), "the state of its watches")
                }
                (_, Some(Code::SettingsInvalid)) => (edit.clone(), "fix spec.settings"),
                (_, Some(Code::ManifestsApplyFailed)) if self.causes.is_empty() => {
                    (format!("barbless render {application}"), "the objects that are to be applied")
                }
                _ => continue,
            };
            let message = message.strip_prefix(&format!("{reason}: ")).unwrap_or(message);
            self.causes.push(vec![link(format!("condition {kind}"), format!("{reason}: {message}"))]);
            self.suggest(command, purpose);
        }
        let finalizers: Vec<&str> = status.finalizers.iter().flatten().map(String::as_str).collect();
        if status.summary.deleted.is_some() && !finalizers.contains(&barbless_cluster::FINALIZER) {
            self.causes.push(vec![link(
                "finalizers",
                format!("the operator is done; the deletion waits for {}", finalizers.join(", ")),
            )]);
            self.suggest(edit, "remove a finalizer whose controller is gone");
        }
    }
}
