//! The documents for a terminal. Every text goes through [`cell`]: packages and workloads have a say in most of them.

use barbless_engine::format::{list, text_of};
use barbless_engine::report::{Report, printable};
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::{difference, output};
use barbless_operator::inspect_api::status::subject;

/// Characters of a cell, unless the table is wide.
const CELL: usize = 100;

#[derive(Debug, Clone, Copy)]
pub(super) struct Style {
    pub(super) wide: bool,
    pub(super) headers: bool,
}

/// A heading, and the JSON pointer of its cells.
type Column = (&'static str, &'static str);

const APPLICATION: [Column; 2] = [("NAMESPACE", "/parent/namespace"), ("NAME", "/parent/name")];
const CONDITION: [Column; 4] =
    [("CONDITION", "/type"), ("STATUS", "/status"), ("REASON", "/reason"), ("MESSAGE", "/message")];
const TASK: [Column; 7] = [
    ("TASK", "/name"),
    ("DETAIL", "/detail"),
    ("HOOK", "/hook"),
    ("STATE", "/state"),
    ("FAILURES", "/failures"),
    ("RETRY(S)", "/retryInSeconds"),
    ("ERROR", "/error/message"),
];

fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => printable(text, false),
        Value::Array(items) if items.iter().all(Value::is_string) => Vec::from_iter(items.iter().map(cell)).join(", "),
        other => printable(&other.to_string(), false),
    }
}

/// `subject: message`, or the subject alone. Further lines are marked, so that none can pass for one of ours.
fn said(subject: &Value, message: &Value, indent: usize) -> String {
    let lines: Vec<String> = text_of(message).lines().map(|line| printable(line, false)).collect();
    if lines.is_empty() {
        cell(subject)
    } else {
        format!("{}: {}", cell(subject), lines.join(&format!("\n{:indent$}│ ", "")))
    }
}

fn age(since: &Value) -> Option<String> {
    Some(match Timestamp::now().duration_since(since.as_str()?.parse().ok()?).as_secs().max(0) {
        seconds @ ..120 => format!("{seconds}s"),
        seconds @ 120..7_200 => format!("{}m", seconds / 60),
        seconds @ 7_200..172_800 => format!("{}h", seconds / 3_600),
        seconds => format!("{}d", seconds / 86_400),
    })
}

/// Empty without rows.
fn table(rows: &[Value], columns: &[Column], if_wide: &[Column], style: Style) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let columns = || columns.iter().chain(if_wide.iter().filter(|_| style.wide));
    let mut table = output::plain_table();
    if style.headers {
        table.set_header(columns().map(|(heading, _)| heading));
    }
    for row in rows {
        table.add_row(columns().map(|(heading, pointer)| {
            let value = row.pointer(pointer).unwrap_or(&Value::Null);
            let text = if *heading == "AGE" { age(value).unwrap_or_default() } else { cell(value) };
            match text.chars().count() {
                0 => "-".to_owned(),
                length if length > CELL && !style.wide => text.chars().take(CELL).chain(['…']).collect(),
                _ => text,
            }
        }));
    }
    // Only the padding goes: a tree is indented.
    table.lines().map(|line| format!("{}\n", line.strip_prefix(' ').unwrap_or(&line).trim_end())).collect()
}

/// A row with the scalars of what it is part of.
fn below(parent: &Value, row: &Value) -> Value {
    let scalars = parent.as_object().into_iter().flatten().filter(|(_, it)| !it.is_array() && !it.is_object());
    let mut row = row.as_object().cloned().unwrap_or_default();
    row.insert("parent".to_owned(), scalars.map(|(key, value)| (key.clone(), value.clone())).collect());
    row.into()
}

/// The entries of a list of each item.
fn nested(document: &Value, field: &str) -> Vec<Value> {
    list(&document["items"]).iter().flat_map(|item| list(&item[field]).iter().map(|row| below(item, row))).collect()
}

fn sections<const N: usize>(parts: [String; N]) -> String {
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n")
}

fn block(heading: &str, lines: &Value) -> String {
    let entry = |text: &Value| Vec::from_iter(text_of(text).lines().map(|line| printable(line, false))).join("\n  │ ");
    let lines: String = list(lines).iter().map(|text| format!("  {}\n", entry(text))).collect();
    if lines.is_empty() { lines } else { format!("{heading}:\n{lines}") }
}

pub(super) fn applications(document: &Value, style: Style) -> String {
    let columns = [
        ("NAMESPACE", "/namespace"),
        ("NAME", "/name"),
        ("PACKAGE", "/package"),
        ("VERSION", "/version"),
        ("STATE", "/state"),
        ("AGE", "/created"),
    ];
    let wide = [
        ("INSTALLED", "/currentVersion"),
        ("REPOSITORY", "/repository"),
        ("MAINTENANCE", "/maintenance"),
        ("MESSAGE", "/message"),
    ];
    table(list(&document["items"]), &columns, &wide, style)
}

pub(super) fn history(document: &Value, style: Style) -> String {
    let columns = [
        ("REVISION", "/revision"),
        ("AGE", "/updated"),
        ("STATUS", "/status"),
        ("VERSION", "/version"),
        ("ROLLBACK-OF", "/rollbackOf"),
        ("DESCRIPTION", "/description"),
    ];
    table(list(&document["items"]), &columns, &[("OBJECTS", "/objects")], style)
}

pub(super) fn revision(document: &Value, style: Style) -> String {
    let (mut text, mut budget) = (history(document, style), difference::Budget::default());
    for change in list(&document["items"][0]["changes"]) {
        let [before, after] = ["before", "after"].map(|side| Some(&change[side]).filter(|it| !it.is_null()));
        text += &format!("\n{}\n", printable(text_of(&change["object"]), false));
        difference::difference(&mut text, &difference::of(before, after, &mut budget), false);
    }
    text
}

pub(super) fn status(it: &Value, style: Style) -> String {
    let tracking = &it["tracking"];
    let remaining = tracking["remaining"].as_u64().filter(|remaining| *remaining > 0);
    let facts = [
        (if it["namespace"].is_null() { "module" } else { "application" }, printable(&subject(it), false)),
        ("package", format!("{} {}", cell(&it["package"]), cell(&it["version"]))),
        ("installed", cell(&it["currentVersion"])),
        ("state", said(&it["state"], &it["message"], 14)),
        ("health", said(&it["health"]["status"], &it["health"]["message"], 14)),
        ("update", said(&it["update"]["reason"], &it["update"]["message"], 14)),
        ("help", cell(&it["tip"])),
        (
            "generation",
            format!("{}, observed {}", cell(&it["generation"]), it["observedGeneration"].as_i64().unwrap_or(0)),
        ),
        (
            "progress",
            remaining
                .map(|left| format!("{} steps done, {left} left", cell(&tracking["completed"])))
                .unwrap_or_default(),
        ),
        ("maintenance", cell(&it["maintenance"])),
        ("deletion", cell(&it["deletionStep"])),
        ("suspension", cell(&it["suspensionStep"])),
        ("operator", said(&it["operator"]["state"], &it["operator"]["message"], 14)),
    ];
    let facts = facts.into_iter().chain(list(&it["urls"]).iter().map(|url| ("url", cell(&url["url"]))));
    let runs =
        [("RUN", "/id"), ("HOOK", "/hook"), ("TRIGGER", "/binding"), ("RESULT", "/result"), ("AGE", "/startTime")];
    sections([
        facts.filter(|(_, value)| !value.is_empty()).map(|(name, value)| format!("{name:<14}{value}\n")).collect(),
        table(list(&it["conditions"]), &CONDITION, &[("AGE", "/lastTransitionTime")], style),
        table(list(&it["recentRuns"]), &runs, &[], style),
    ])
}

pub(super) fn why(it: &Value, _: Style) -> String {
    let mut chains = format!("{} is {}\n", cell(&it["application"]), said(&it["state"], &it["message"], 0));
    for (depth, link) in list(&it["causes"]).iter().flat_map(|chain| list(chain).iter().enumerate()) {
        chains.push_str(&format!(
            "{}└─ {}\n",
            "   ".repeat(depth),
            said(&link["subject"], &link["message"], 3 * (depth + 1))
        ));
    }
    let next = list(&it["next"])
        .iter()
        .flat_map(|next| [json!(format!("# {}", text_of(&next["purpose"]))), next["command"].clone()]);
    sections([
        chains,
        block("Events", &it["events"]),
        block("Last lines of the container", &it["log"]),
        block("Help", &text_of(&it["tip"]).lines().collect()),
        block("Notes", &it["notes"]),
        block("Next", &next.collect()),
    ])
}

pub(super) fn tree(document: &Value, style: Style) -> String {
    fn add(nodes: &[Value], indent: &str, rows: &mut Vec<Value>) {
        for (index, node) in nodes.iter().enumerate() {
            let (branch, stem) = if index + 1 == nodes.len() { ("└─ ", "   ") } else { ("├─ ", "│  ") };
            rows.push(json!({
                "name": format!("{indent}{branch}{}/{}", text_of(&node["kind"]), text_of(&node["name"])),
                "state": node["health"]["status"], "created": node["created"], "namespace": node["namespace"],
                "message": node.pointer("/container/problem").or(node.pointer("/health/message")),
            }));
            add(list(&node["children"]), &format!("{indent}{stem}"), rows);
        }
    }
    let mut root = document["application"].clone();
    let kind = if root["namespace"].is_null() { "Module" } else { "Application" };
    root["name"] = json!(format!("{kind}/{}", text_of(&root["name"])));
    let mut rows = vec![root];
    add(list(&document["objects"]), "", &mut rows);
    let columns = [("OBJECT", "/name"), ("HEALTH", "/state"), ("AGE", "/created"), ("MESSAGE", "/message")];
    sections([table(&rows, &columns, &[("NAMESPACE", "/namespace")], style), block("Notes", &document["notes"])])
}

pub(super) fn queues(document: &Value, style: Style) -> String {
    let shown =
        |queue: &&Value| style.wide || queue["length"] != 0 || !text_of(&queue["name"]).starts_with("parallel_queue_");
    let heads: Vec<Value> =
        list(&document["items"]).iter().filter(shown).map(|queue| below(queue, &queue["tasks"][0])).collect();
    let columns =
        [&[("SYSTEM", "/parent/system"), ("QUEUE", "/parent/name"), ("LENGTH", "/parent/length")], &TASK[..]].concat();
    table(&heads, &columns, &[], style)
}

pub(super) fn tasks(document: &Value, style: Style) -> String {
    let columns = [&[("SYSTEM", "/parent/system"), ("QUEUE", "/parent/name")], &TASK[..]].concat();
    table(&nested(document, "tasks"), &columns, &[("HELP", "/error/hint")], style)
}

pub(super) fn snapshots(document: &Value, style: Style) -> String {
    let bindings = [
        ("HOOK", "/hook"),
        ("BINDING", "/binding"),
        ("KIND", "/kind"),
        ("OBJECTS", "/count"),
        ("BYTES", "/bytes"),
        ("PROBLEM", "/notSynchronised"),
    ];
    let objects =
        [("HOOK", "/parent/hook"), ("BINDING", "/parent/binding"), ("OBJECT", "/name"), ("PROJECTION", "/projection")];
    let rows = if style.wide { nested(document, "objects") } else { Vec::new() };
    sections([table(list(&document["items"]), &bindings, &[], style), table(&rows, &objects, &[], style)])
}

pub(super) fn scheduler(document: &Value, style: Style) -> String {
    let columns = [
        ("NAMESPACE", "/namespace"),
        ("NAME", "/name"),
        ("PACKAGE", "/package"),
        ("VERSION", "/version"),
        ("STATE", "/state"),
    ];
    let of_modules = [
        ("MODULE", "/name"),
        ("WEIGHT", "/weight"),
        ("CRITICAL", "/critical"),
        ("STATE", "/state"),
        ("WAITS-FOR", "/waitsFor"),
        ("REASONS", "/reasons"),
    ];
    let columns = if document["items"][0]["namespace"].is_null() { &of_modules[..] } else { &columns };
    let unmet = [&APPLICATION[..], &[("UNMET", "/subject"), ("REQUIRED", "/required"), ("ACTUAL", "/actual")]].concat();
    let schedules = [&APPLICATION[..], &[("HOOK", "/hook"), ("SCHEDULE", "/crontab"), ("NEXT", "/next")]].concat();
    sections([
        table(
            list(&document["items"]),
            columns,
            &[("LAST-CAUSE", "/lastCause"), ("DRIFT-CHECK", "/nextDriftCheck")],
            style,
        ),
        table(&nested(document, "unmet"), &unmet, &[("REASON", "/reason")], style),
        table(&nested(document, "schedules"), &schedules, &[("BINDING", "/name")], style),
    ])
}

pub(super) fn dump(document: &Value, style: Style) -> String {
    table(&nested(document, "internalConditions"), &[&APPLICATION[..], &CONDITION].concat(), &[], style)
}

pub(super) fn objects(document: &Value, style: Style) -> String {
    let columns = [("KIND", "/object/kind"), ("NAME", "/object/metadata/name"), ("SOURCE", "/source")];
    table(list(&document["items"]), &columns, &[("APIVERSION", "/object/apiVersion")], style)
}

/// A YAML stream, as `helm template` prints one.
pub(super) fn manifests(document: &Value) -> Result<String, Report> {
    let one =
        |item: &Value| Ok(format!("---\n# Source: {}\n{}", cell(&item["source"]), output::yaml(&item["object"])?));
    list(&document["items"]).iter().map(one).collect()
}

pub(super) fn annotated(it: &Value, _: Style) -> String {
    let line = |(name, value): (&String, &Value)| {
        let change = if value.is_null() { format!("removed {name}") } else { format!("set {name}={}", cell(value)) };
        format!("{}: {change}\n", subject(it))
    };
    it["annotations"].as_object().into_iter().flatten().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn why_draws_a_chain_of_causes_and_the_next_commands() {
        let document = json!({
            "application": "a/b", "state": "Degraded", "message": "down",
            "causes": [[{"subject": "Database/root", "message": ""}, {"subject": "Pod/b", "message": "Degraded"}]],
            "next": [{"purpose": "its Events", "command": "kubectl describe pod b"}],
        });
        let expected = "a/b is Degraded: down\n└─ Database/root\n   └─ Pod/b: Degraded\n\nNext:\n  # its Events\n  kubectl describe pod b\n";
        assert_eq!(why(&document, Style { wide: false, headers: true }), expected);
    }

    #[test]
    fn why_breaks_lines_and_marks_them() {
        let document = json!({"application": "a/b", "state": "Failed", "message": "x\nNext:\u{1b}"});
        assert_eq!(why(&document, Style { wide: false, headers: true }), "a/b is Failed: x\n│ Next:\\u{1b}\n");
    }
}
