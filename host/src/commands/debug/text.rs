//! The documents for a terminal. Every text goes through [`cell`]: packages and workloads have a say in most of them.

use barbless_engine::difference;
use barbless_engine::documents::{
    AnnotationChange, ApplicationRow, Diagnosis, Dump, List, ObjectChange, Queue, RenderedObject, Revision,
    RevisionChanges, RollbackPlan, Scheduling, Snapshot, Status, Task, Tree, TreeObject,
};
use barbless_engine::format::spelled;
use barbless_engine::report::{Report, printable};
use jiff::Timestamp;
use serde::Serialize;
use serde_json::{Value, json};

use crate::output;

/// Characters of a cell, unless the table is wide.
const CELL: usize = 100;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Style {
    pub(super) wide: bool,
    pub(super) headers: bool,
}

/// The cells of a row.
macro_rules! cells {
    ($($value:expr),* $(,)?) => { [$(cell(&$value)),*] };
}

fn cell<T: Serialize>(value: &T) -> String {
    match json!(value) {
        Value::Null => String::new(),
        Value::String(text) => printable(&text, false),
        Value::Array(items) if items.iter().all(Value::is_string) => {
            Vec::from_iter(items.iter().map(cell::<Value>)).join(", ")
        }
        other => printable(&other.to_string(), false),
    }
}

/// `subject: message`, or the subject alone. Further lines are marked, so that none can pass for one of ours.
fn said(subject: &str, message: &str, indent: usize) -> String {
    let subject = printable(subject, false);
    let lines: Vec<String> = message.lines().map(|line| printable(line, false)).collect();
    if lines.is_empty() { subject } else { format!("{subject}: {}", lines.join(&format!("\n{:indent$}│ ", ""))) }
}

fn age(since: &str) -> Option<String> {
    Some(match Timestamp::now().duration_since(since.parse().ok()?).as_secs().max(0) {
        seconds @ ..120 => format!("{seconds}s"),
        seconds @ 120..7_200 => format!("{}m", seconds / 60),
        seconds @ 7_200..172_800 => format!("{}h", seconds / 3_600),
        seconds => format!("{}d", seconds / 86_400),
    })
}

/// Empty without rows. Only a wide table has the last `wide_only` columns.
fn table<const N: usize>(
    headings: [&str; N],
    wide_only: usize,
    rows: impl IntoIterator<Item = [String; N]>,
    style: Style,
) -> String {
    let mut rows = rows.into_iter().peekable();
    if rows.peek().is_none() {
        return String::new();
    }
    let columns = if style.wide { N } else { N - wide_only };
    let mut table = output::plain_table();
    if style.headers {
        table.set_header(headings.into_iter().take(columns));
    }
    for row in rows {
        table.add_row(row.into_iter().take(columns).map(|text| match text.chars().count() {
            0 => "-".to_owned(),
            length if length > CELL && !style.wide => text.chars().take(CELL).chain(['…']).collect(),
            _ => text,
        }));
    }
    // Only the padding goes: a tree is indented.
    table.lines().map(|line| format!("{}\n", line.strip_prefix(' ').unwrap_or(&line).trim_end())).collect()
}

fn sections<const N: usize>(parts: [String; N]) -> String {
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n")
}

fn block(heading: &str, entries: impl IntoIterator<Item: AsRef<str>>) -> String {
    let entry = |text: &str| Vec::from_iter(text.lines().map(|line| printable(line, false))).join("\n  │ ");
    let lines: String = entries.into_iter().map(|text| format!("  {}\n", entry(text.as_ref()))).collect();
    if lines.is_empty() { lines } else { format!("{heading}:\n{lines}") }
}

pub(super) fn applications(list: &List<ApplicationRow>, style: Style) -> String {
    let rows = list.items.iter().map(|ApplicationRow { summary: it, health }| {
        cells![
            it.namespace,
            it.standalone_release.as_ref().unwrap_or(&it.name).clone(),
            it.package,
            it.current_version.clone().or_else(|| it.version.clone()),
            it.state,
            health,
            age(&it.created),
            it.current_version,
            it.version,
            it.repository,
            it.maintenance,
            it.message
        ]
    });
    let headings = [
        "NAMESPACE",
        "NAME",
        "PACKAGE",
        "VERSION",
        "STATE",
        "HEALTH",
        "AGE",
        "INSTALLED",
        "REQUESTED",
        "REPOSITORY",
        "MAINTENANCE",
        "MESSAGE",
    ];
    table(headings, 5, rows, style)
}

fn revisions<'a>(revisions: impl Iterator<Item = &'a Revision>, style: Style) -> String {
    let rows = revisions.map(|it| {
        let age = it.updated.as_deref().and_then(age);
        cells![
            it.revision,
            age,
            it.status,
            it.version,
            it.rollback_of,
            it.description,
            it.cause,
            it.requested_by,
            it.objects
        ]
    });
    table(
        ["REVISION", "AGE", "STATUS", "VERSION", "ROLLBACK-OF", "DESCRIPTION", "CAUSE", "REQUESTED-BY", "OBJECTS"],
        2,
        rows,
        style,
    )
}

pub(super) fn history(list: &List<Revision>, style: Style) -> String {
    revisions(list.items.iter(), style)
}

pub(super) fn revision(list: &List<RevisionChanges>, style: Style) -> String {
    let mut text = revisions(list.items.iter().map(|it| &it.revision), style);
    if list.items.iter().any(|it| it.compared_with.is_none() && it.revision.revision > 1) {
        text += "The history has no earlier revision, so every object is shown as new.\n";
    }
    text + &changes(list.items.iter().flat_map(|it| &it.changes))
}

pub(crate) fn rollback_plan(plan: &RollbackPlan, is_dry_run: bool) -> String {
    let approval = match plan.needs_approval.as_slice() {
        [] => String::new(),
        objects => format!("It would wait for approval to delete {}.\n", cell(&objects.join(", "))),
    };
    if let Some(review) = &plan.review {
        return crate::commands::plan::text::print_for(&review.to_review(), is_dry_run) + &approval;
    }
    format!("A rollback from revision {} to revision {} would not be applied.\n", plan.from, plan.revision)
}

fn changes<'a>(changes: impl Iterator<Item = &'a ObjectChange>) -> String {
    let (mut text, mut budget) = (String::new(), difference::Budget::default());
    for change in changes {
        text += &format!("\n{}\n", cell(&change.object));
        text.extend(change.edits.iter().map(|it| format!("  # {}\n", cell(it))));
        let lines = difference::of(change.before.as_ref(), change.after.as_ref(), &mut budget);
        crate::difference::difference(&mut text, &lines, false);
    }
    text
}

pub(super) fn status(it: &Status, style: Style) -> String {
    let summary = &it.summary;
    let progress = it.tracking.as_ref().filter(|it| it.remaining > 0);
    let update = it.update.clone().unwrap_or_default();
    let subject = match (&summary.standalone_release, &summary.namespace) {
        (Some(name), namespace) => ("release", cell(&spelled(namespace.as_deref(), name))),
        (None, Some(_)) => ("application", cell(&summary.subject())),
        (None, None) => ("module", cell(&summary.subject())),
    };
    let generation = match summary.standalone_release {
        Some(_) => String::new(),
        None => format!("{}, observed {}", it.generation, it.observed_generation.unwrap_or(0)),
    };
    let facts = [
        subject,
        ("package", format!("{} {}", cell(&summary.package), cell(&summary.version))),
        ("installed", cell(&summary.current_version)),
        ("state", said(&summary.state, summary.message.as_deref().unwrap_or_default(), 14)),
        ("health", it.health.as_ref().map(|it| said(&it.status, &it.message, 14)).unwrap_or_default()),
        ("update", said(&update.reason.unwrap_or_default(), &update.message.unwrap_or_default(), 14)),
        ("help", cell(&it.tip)),
        ("generation", generation),
        (
            "progress",
            progress.map(|it| format!("{} steps done, {} left", it.completed, it.remaining)).unwrap_or_default(),
        ),
        ("maintenance", cell(&summary.maintenance)),
        ("deletion", cell(&it.deletion_step)),
        ("suspension", cell(&it.suspension_step)),
        ("operator", said(&it.operator.state, &it.operator.message, 14)),
    ];
    let facts = facts.into_iter().chain(it.urls.iter().flatten().map(|it| ("url", cell(&it.url))));
    let facts =
        facts.chain(it.outputs.iter().flatten().map(|(name, text)| ("output", cell(&format!("{name}={text}")))));
    let facts = facts.chain(it.running_helm_hooks.iter().flatten().map(|it| ("still running", cell(it))));
    let conditions = it.conditions.iter().flatten();
    let conditions =
        conditions.map(|it| cells![it.kind, it.status, it.reason, it.message, age(&it.last_transition_time)]);
    let runs =
        it.recent_runs.iter().flatten().map(|it| cells![it.id, it.hook, it.binding, it.result, age(&it.start_time)]);
    let actions = it
        .actions
        .iter()
        .flatten()
        .map(|it| cells![it.id, it.name, it.user, it.phase, it.message, age(&it.start_time)]);
    sections([
        facts.filter(|(_, value)| !value.is_empty()).map(|(name, value)| format!("{name:<14}{value}\n")).collect(),
        table(["CONDITION", "STATUS", "REASON", "MESSAGE", "AGE"], 1, conditions, style),
        table(["REQUEST", "ACTION", "USER", "PHASE", "MESSAGE", "AGE"], 0, actions, style),
        table(["RUN", "HOOK", "TRIGGER", "RESULT", "AGE"], 0, runs, style),
    ])
}

pub(super) fn why(it: &Diagnosis, _: Style) -> String {
    let mut chains = format!("{} is {}\n", cell(&it.application), said(&it.state, &it.message, 0));
    for (depth, link) in it.causes.iter().flat_map(|chain| chain.iter().enumerate()) {
        chains.push_str(&format!(
            "{}└─ {}\n",
            "   ".repeat(depth),
            said(&link.subject, &link.message, 3 * (depth + 1))
        ));
    }
    sections([
        chains,
        block("Events", &it.events),
        block("Last lines of the container", &it.log),
        block("Help", it.tip.lines()),
        block("Notes", &it.notes),
        block("Next", it.next.iter().flat_map(|next| [format!("# {}", next.purpose), next.command.clone()])),
    ])
}

pub(super) fn tree(tree: &Tree, style: Style) -> String {
    fn add(nodes: &[TreeObject], indent: &str, rows: &mut Vec<[String; 5]>) {
        for (index, node) in nodes.iter().enumerate() {
            let (branch, stem) = if index + 1 == nodes.len() { ("└─ ", "   ") } else { ("├─ ", "│  ") };
            let (name, health) = (format!("{indent}{branch}{}/{}", node.kind, node.name), node.health.as_ref());
            let message = node.container.as_ref().map(|it| &it.problem).or(health.map(|it| &it.message));
            let age = node.created.as_deref().and_then(age);
            rows.push(cells![name, health.map(|it| &it.status), age, message, node.namespace]);
            add(&node.children, &format!("{indent}{stem}"), rows);
        }
    }
    let root = &tree.application.summary;
    let name = match (&root.standalone_release, &root.namespace) {
        (Some(name), _) => format!("Release/{name}"),
        (None, Some(_)) => format!("Application/{}", root.name),
        (None, None) => format!("Module/{}", root.name),
    };
    // The state of a standalone release says nothing about its health.
    let state = tree.application.health.as_ref().filter(|_| root.standalone_release.is_some()).unwrap_or(&root.state);
    let mut rows = vec![cells![name, state, age(&root.created), root.message, root.namespace]];
    add(&tree.objects, "", &mut rows);
    sections([table(["OBJECT", "HEALTH", "AGE", "MESSAGE", "NAMESPACE"], 1, rows, style), block("Notes", &tree.notes)])
}

pub(super) fn queues(list: &List<Queue>, style: Style) -> String {
    let shown = list.items.iter().filter(|it| style.wide || it.length != 0 || !it.name.starts_with("parallel_queue_"));
    let rows = shown.map(|queue| {
        let [task, detail, hook, state, failures, retry, error] =
            queue.tasks.first().map(task_cells).unwrap_or_default();
        let [system, name, length] = cells![queue.system, queue.name, queue.length];
        [system, name, length, task, detail, hook, state, failures, retry, error]
    });
    let headings = ["SYSTEM", "QUEUE", "LENGTH", "TASK", "DETAIL", "HOOK", "STATE", "FAILURES", "RETRY(S)", "ERROR"];
    table(headings, 0, rows, style)
}

pub(super) fn tasks(list: &List<Queue>, style: Style) -> String {
    let rows = list.items.iter().flat_map(|queue| queue.tasks.iter().map(move |it| (queue, it))).map(|(queue, it)| {
        let [task, detail, hook, state, failures, retry, error] = task_cells(it);
        let [system, name, help] = cells![queue.system, queue.name, it.error.as_ref().map(|it| &it.hint)];
        [system, name, task, detail, hook, state, failures, retry, error, help]
    });
    let headings = ["SYSTEM", "QUEUE", "TASK", "DETAIL", "HOOK", "STATE", "FAILURES", "RETRY(S)", "ERROR", "HELP"];
    table(headings, 1, rows, style)
}

fn task_cells(it: &Task) -> [String; 7] {
    cells![
        it.name,
        it.detail,
        it.hook,
        it.state,
        it.failures,
        it.retry_in_seconds,
        it.error.as_ref().map(|it| &it.message)
    ]
}

pub(super) fn snapshots(list: &List<Snapshot>, style: Style) -> String {
    let bindings =
        list.items.iter().map(|it| cells![it.hook, it.binding, it.kind, it.count, it.bytes, it.not_synchronised]);
    let objects = list.items.iter().filter(|_| style.wide).flat_map(|snapshot| {
        snapshot.objects.iter().flatten().map(|it| cells![snapshot.hook, snapshot.binding, it.name, it.projection])
    });
    sections([
        table(["HOOK", "BINDING", "KIND", "OBJECTS", "BYTES", "PROBLEM"], 0, bindings, style),
        table(["HOOK", "BINDING", "OBJECT", "PROJECTION"], 0, objects, style),
    ])
}

pub(super) fn scheduler(list: &List<Scheduling>, style: Style) -> String {
    let items = list.items.iter();
    let states = if list.items.first().is_some_and(|it| it.namespace.is_none()) {
        let rows = items.clone().map(|it| {
            cells![
                it.name,
                it.weight,
                it.critical,
                it.state,
                it.waits_for,
                it.reasons,
                it.last_cause,
                it.next_drift_check
            ]
        });
        table(
            ["MODULE", "WEIGHT", "CRITICAL", "STATE", "WAITS-FOR", "REASONS", "LAST-CAUSE", "DRIFT-CHECK"],
            2,
            rows,
            style,
        )
    } else {
        let rows = items.clone().map(|it| {
            cells![it.namespace, it.name, it.package, it.version, it.state, it.last_cause, it.next_drift_check]
        });
        table(["NAMESPACE", "NAME", "PACKAGE", "VERSION", "STATE", "LAST-CAUSE", "DRIFT-CHECK"], 2, rows, style)
    };
    let unmet = items.clone().flat_map(|item| {
        item.unmet.iter().map(|it| cells![item.namespace, item.name, it.subject, it.required, it.actual, it.reason])
    });
    let schedules = items.flat_map(|item| {
        item.schedules.iter().map(|it| cells![item.namespace, item.name, it.hook, it.crontab, it.next, it.name])
    });
    sections([
        states,
        table(["NAMESPACE", "NAME", "UNMET", "REQUIRED", "ACTUAL", "REASON"], 1, unmet, style),
        table(["NAMESPACE", "NAME", "HOOK", "SCHEDULE", "NEXT", "BINDING"], 1, schedules, style),
    ])
}

pub(super) fn dump(list: &List<Dump>, style: Style) -> String {
    let rows = list.items.iter().flat_map(|dump| {
        dump.internal_conditions
            .iter()
            .map(|it| cells![dump.namespace, dump.name, it.kind, it.status, it.reason, it.message])
    });
    table(["NAMESPACE", "NAME", "CONDITION", "STATUS", "REASON", "MESSAGE"], 0, rows, style)
}

pub(super) fn objects(list: &List<RenderedObject>, style: Style) -> String {
    let rows = list.items.iter().map(|RenderedObject { source, object }| {
        cells![object["kind"], object["metadata"]["name"], source, object["apiVersion"]]
    });
    table(["KIND", "NAME", "SOURCE", "APIVERSION"], 1, rows, style)
}

/// A YAML stream, as `helm template` prints one.
pub(super) fn manifests(list: &List<RenderedObject>) -> Result<String, Report> {
    let one = |it: &RenderedObject| Ok(format!("---\n# Source: {}\n{}", cell(&it.source), output::yaml(&it.object)?));
    list.items.iter().map(one).collect()
}

pub(super) fn annotated(it: &AnnotationChange, _: Style) -> String {
    let subject = spelled(it.namespace.as_deref(), &it.name);
    if it.annotations.is_empty() {
        return format!("{subject}: nothing to undo\n");
    }
    let lines = it.annotations.iter().map(|(name, value)| match value {
        Some(value) => format!("{subject}: set {name}={}\n", cell(value)),
        None => format!("{subject}: removed {name}\n"),
    });
    lines.collect()
}

#[cfg(test)]
mod tests {
    use barbless_engine::documents::convert;

    use super::*;

    #[test]
    fn why_draws_a_chain_of_causes_and_the_next_commands() {
        let document = json!({
            "application": "a/b", "state": "Degraded", "message": "down",
            "causes": [[{"subject": "Database/root", "message": ""}, {"subject": "Pod/b", "message": "Degraded"}]],
            "next": [{"purpose": "its Events", "command": "kubectl describe pod b"}],
        });
        let expected = "a/b is Degraded: down\n└─ Database/root\n   └─ Pod/b: Degraded\n\nNext:\n  # its Events\n  kubectl describe pod b\n";
        assert_eq!(why(&convert(&document), Style { wide: false, headers: true }), expected);
    }

    #[test]
    fn why_breaks_lines_and_marks_them() {
        let document = json!({"application": "a/b", "state": "Failed", "message": "x\nNext:\u{1b}"});
        assert_eq!(
            why(&convert(&document), Style { wide: false, headers: true }),
            "a/b is Failed: x\n│ Next:\\u{1b}\n"
        );
    }
}
