//! `barbless runs` and `barbless logs`: what has run, from the records of a data folder or of the operator.
//!
//! Guests, packages and the cluster have a say in nearly every text, so control characters are escaped; what is secret is
//! masked unless it is asked for.

use std::collections::BTreeSet;
use std::path::Path;

use barbless_domain::hook::{Change, Trigger};
use barbless_domain::run::{RunEnd, RunRecord};
use serde_json::{Value, json};

use crate::app;
use crate::cli::{Listing, Logs, Runs, Selection};
use crate::debug::{self, Options, list, text_of};
use crate::driver;
use crate::report::{Exit, Report, printable};
use crate::runs::{Archive, RunsError, shown};

/// Applications that a hint names.
const NAMES_MAX: usize = 20;

/// Which records are wanted.
struct Wanted<'a> {
    namespace: Option<&'a str>,
    application: Option<&'a str>,
}

impl Wanted<'_> {
    /// An application that was named has records, whatever else is wanted of them.
    fn is_there(&self, records: &[RunRecord]) -> Result<(), Report> {
        let Some(application) = self.application else { return Ok(()) };
        if records.iter().any(|record| self.has(record)) {
            return Ok(());
        }
        let names: BTreeSet<&str> = records.iter().map(|record| record.application.as_str()).collect();
        let hint = match names.is_empty() {
            true => "no run is kept yet".to_owned(),
            false => format!("there are runs of {}", some_of(names)),
        };
        Err(Report::new("RunsNotFound", format!("there is no record of a run of '{application}'"))
            .hint(hint)
            .exit(Exit::NotFound))
    }

    fn has(&self, record: &RunRecord) -> bool {
        let (namespace, name) = record.application.split_once('.').unwrap_or(("", &record.application));
        if let Some((debug::MODULE, wanted)) = self.application.and_then(|wanted| wanted.split_once('/')) {
            return namespace.is_empty() && (wanted.is_empty() || wanted == name);
        }
        self.namespace.is_none_or(|wanted| wanted == namespace)
            && self.application.is_none_or(|wanted| wanted.replace('/', ".") == record.application || wanted == name)
    }
}

/// Names for a hint.
pub(crate) fn some_of(names: BTreeSet<&str>) -> String {
    if names.is_empty() { "none".to_owned() } else { Vec::from_iter(names.into_iter().take(NAMES_MAX)).join(", ") }
}

/// The number of a run, if that is what was typed: names of applications never are whole numbers in our words, because
/// the number is what the other commands take.
fn number(what: Option<&str>) -> Option<u64> {
    what.and_then(|what| what.parse().ok())
}

/// Opens the records of a data folder.
///
/// # Errors
/// A report that says what to do.
pub(crate) fn open(data_dir: &Path) -> Result<Archive, Report> {
    Archive::open(data_dir).map_err(|error| report(&error))
}

/// An error of the records, for the user.
pub(crate) fn report(error: &RunsError) -> Report {
    match error {
        RunsError::Missing { .. } => Report::of("RunsNotFound", error)
            .hint("give the folder that barbless dev keeps its records in: barbless dev PACKAGE --data-dir DIR")
            .exit(Exit::NotFound),
        RunsError::Damaged { .. } => Report::of("RunsDamaged", error)
            .hint("barbless dev puts a damaged file aside and begins a new one; copies of it may still be read"),
        RunsError::Open { .. } => Report::of("DataDirUnusable", error)
            .hint("may this user read the folder, and is no other program than barbless using the file?"),
        _ => Report::of("DataDirUnusable", error),
    }
}

/// A run by its number.
///
/// # Errors
/// If it is not kept, or the records cannot be read.
pub(crate) fn find(archive: &Archive, run: u64) -> Result<RunRecord, Report> {
    let records = archive.records().map_err(|error| report(&error))?;
    let range = match (records.first(), records.last()) {
        (Some(first), Some(last)) => format!("the records that are kept are those of runs {} to {}", first.id, last.id),
        _ => "no run is kept yet".to_owned(),
    };
    records.into_iter().find(|record| record.id == run).ok_or_else(|| {
        Report::new("RunNotFound", format!("there is no record of run {run}"))
            .hint(format!("{range}; barbless runs lists them"))
            .exit(Exit::NotFound)
    })
}

/// `barbless runs`
///
/// # Errors
/// A report for the user.
pub(crate) fn runs(args: &Runs) -> Result<Exit, Report> {
    let (application, options) = selected(args.what.as_deref(), &args.selection);
    let options = Options { show_secrets: args.show_secrets, failed: args.failed, ..options };
    let is_one = options.run.is_some();
    let mut rows = documents(&args.selection, application, options, false)?;
    let document = if is_one { rows.pop().unwrap_or_default() } else { json!({ "items": rows }) };
    match args.output {
        Listing::Json => print_json(&document)?,
        Listing::Yaml => app::print(&app::yaml(&document)?)?,
        _ if is_one => app::print(&description(&document))?,
        _ if rows.is_empty() => tell("no runs found"),
        output => app::print(&table(&rows, output == Listing::Wide, !args.no_headers))?,
    }
    Ok(Exit::Ok)
}

/// The application that was named, and which of its runs.
fn selected<'a>(what: Option<&'a str>, selection: &Selection) -> (Option<&'a str>, Options) {
    let options = Options { run: number(what).or(selection.run), hook: selection.hook.clone(), ..Options::default() };
    (what.filter(|_| number(what).is_none()), options)
}

/// Whether a record is among those that are asked for. A number says it all.
pub(crate) fn is_selected(record: &RunRecord, options: &Options) -> bool {
    match options.run {
        Some(run) => run == record.id,
        None => {
            options.hook.as_ref().is_none_or(|hook| *hook == record.hook)
                && (!options.failed || record.end.is_failure())
        }
    }
}

/// One document for each run, or for each log line; the operator makes the same of its records.
fn documents(
    selection: &Selection,
    application: Option<&str>,
    options: Options,
    logs: bool,
) -> Result<Vec<Value>, Report> {
    let Some(data_dir) = selection.data_dir.as_ref().filter(|_| !selection.connection.is_given()) else {
        return app::runtime()?.block_on(debug::records(selection, application, options, logs));
    };
    let archive = open(data_dir)?;
    let records = match options.run {
        Some(run) => vec![find(&archive, run)?],
        None => {
            let wanted = Wanted { namespace: selection.namespace.as_deref(), application };
            let mut records = archive.records().map_err(|error| report(&error))?;
            wanted.is_there(&records)?;
            // Records cannot tell a hook that is not there from one that has not run.
            let hooks: BTreeSet<&str> = records.iter().filter(|it| wanted.has(it)).map(|it| it.hook.as_str()).collect();
            if let Some(hook) = options.hook.as_deref().filter(|hook| !hooks.contains(hook)) {
                tell(&printable(&format!("no hook '{hook}' has run; those that have: {}", some_of(hooks)), false));
            }
            records.retain(|record| wanted.has(record) && is_selected(record, &options));
            records
        }
    };
    let mut documents = Vec::new();
    for record in &records {
        if logs {
            documents.extend(log_entries(record, options.show_secrets));
        } else {
            let has_input = archive.has_input(record).map_err(|error| report(&error))?;
            documents.push(run_document(record, Some(has_input), &options));
        }
    }
    keep_tail(&mut documents, options.tail);
    Ok(documents)
}

/// Keeps the last so many.
pub(crate) fn keep_tail(documents: &mut Vec<Value>, tail: Option<usize>) {
    documents.drain(..tail.map_or(0, |tail| documents.len().saturating_sub(tail)));
}

/// One line for people, on standard error.
pub(crate) fn tell(text: &str) {
    // Standard error may be closed; nothing depends on it.
    let _ = std::io::Write::write_fmt(&mut std::io::stderr(), format_args!("{text}\n"));
}

fn print_json(document: &Value) -> Result<(), Report> {
    app::print(&format!("{document:#}\n"))
}

/// `2026-01-31T12:00:00Z`
pub(crate) fn moment(unix_ms: u64) -> String {
    let ms = i64::try_from(unix_ms).unwrap_or(i64::MAX);
    jiff::Timestamp::from_millisecond(ms).map_or_else(|_| unix_ms.to_string(), |moment| moment.to_string())
}

/// A record without its contents.
fn summary(record: &RunRecord, has_input: Option<bool>, show_secrets: bool) -> Value {
    let secrets = shown::secrets_of(record, show_secrets);
    let mut document = json!({
        "run": record.id,
        "application": record.application,
        "hook": record.hook,
        "trigger": trigger_of(&record.trigger),
        "binding": record.trigger.as_str(),
        "attempt": record.attempt,
        "started": moment(record.started_unix_ms),
        "result": record.end.reason(),
        "operations": record.operations.len(),
        "valuesChanges": record.values.len(),
        "logLines": record.log.len(),
        "component": record.component,
        "inputDigest": record.input_digest,
        "replayable": has_input,
        "usage": record.usage,
    });
    if !record.end.is_ok() {
        document["message"] = json!(secrets.mask_text(&record.end.to_string()));
    }
    document
}

/// Why a run took place. What was known of objects that are gone is left out: it may be secret.
fn trigger_of(trigger: &Trigger) -> Value {
    match trigger {
        Trigger::Events(changes) => {
            let bare = changes.iter().map(|change| Change { last: None, ..change.clone() });
            json!(Trigger::Events(bare.collect()))
        }
        trigger => json!(trigger),
    }
}

fn table(rows: &[Value], wide: bool, headers: bool) -> String {
    let mut table = plain_table();
    if headers {
        let mut names = vec!["RUN", "STARTED", "APPLICATION", "HOOK", "TRIGGER", "RESULT", "DURATION"];
        if wide {
            names.extend(["ATTEMPT", "OPERATIONS", "VALUES", "CPU", "MEMORY", "REPLAY", "COMPONENT"]);
        }
        table.set_header(names);
    }
    for row in rows {
        let usage = &row["usage"];
        let mut cells =
            Vec::from(["run", "started", "application", "hook", "binding", "result"].map(|it| word(&row[it])));
        cells.push(milliseconds(&usage["wallUs"]));
        if wide {
            cells.extend(["attempt", "operations", "valuesChanges"].map(|it| word(&row[it])));
            cells.extend([
                milliseconds(&usage["cpuUs"]),
                kibibytes(&usage["memoryBytes"]),
                row["replayable"].as_bool().map_or("-", |yes| if yes { "yes" } else { "no" }).to_owned(),
                text_of(&row["component"]).chars().take(19).collect(),
            ]);
        }
        table.add_row(cells.iter().map(|cell| printable(cell, false)));
    }
    lines(&table)
}

pub(crate) fn plain_table() -> comfy_table::Table {
    let mut table = comfy_table::Table::new();
    table.load_style(comfy_table::presets::NOTHING);
    table
}

/// A table without the spaces around its lines.
fn lines(table: &comfy_table::Table) -> String {
    table.to_string().lines().map(|line| format!("{}\n", line.trim())).collect()
}

fn milliseconds(us: &Value) -> String {
    let us = us.as_u64().unwrap_or_default();
    format!("{}.{:03} ms", us / 1000, us % 1000)
}

fn kibibytes(bytes: &Value) -> String {
    format!("{} KiB", bytes.as_u64().unwrap_or_default() / 1024)
}

/// A text without its quotes, or a number.
fn word(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// A record: whole if it was asked for by its number, else its summary.
pub(crate) fn run_document(record: &RunRecord, has_input: Option<bool>, options: &Options) -> Value {
    let mut document = summary(record, has_input, options.show_secrets);
    if options.run.is_none() {
        return document;
    }
    let secrets = shown::secrets_of(record, options.show_secrets);
    if let Some(hint) = driver::hint_of(&record.end) {
        document["hint"] = json!(secrets.mask_text(&hint));
    }
    document["instance"] = json!(record.input.instance);
    document["snapshots"] = json!(record.input.snapshots);
    if let Some(error) = shown::error(&record.end) {
        let (_, error) = secrets.mask_documents(None, Some(&error));
        document["error"] = error.unwrap_or_default();
    }
    if let RunEnd::Trap { backtrace, .. } = &record.end {
        document["backtrace"] = backtrace.iter().map(|frame| json!(secrets.mask_text(frame))).collect();
    }
    let operations = record.operations.iter().map(|(operation, result)| {
        let summary = secrets.mask_text(&format!("{operation}: {result}"));
        let of_secret = operation.target.gvk.kind == "Secret";
        let (_, operation) = shown::masked_operations(&secrets, None, Some(&shown::operation(operation)));
        let mut operation = operation.unwrap_or_default();
        operation["summary"] = json!(summary);
        if let Some(program) = operation.get_mut("program") {
            *program = if of_secret { secrets.mask_all(program) } else { json!(secrets.mask_text(text_of(program))) };
        }
        if let (Value::Object(operation), Ok(Value::Object(result))) = (&mut operation, serde_json::to_value(result)) {
            operation.extend(result.into_iter().map(|(key, value)| match value {
                Value::String(text) => (key, Value::String(secrets.mask_text(&text))),
                value => (key, value),
            }));
        }
        operation
    });
    document["operations"] = operations.collect();
    let changes = record.values.iter().filter_map(|change| shown::masked_changes(&secrets, None, Some(change)).1);
    document["values"] = changes.collect();
    document["metrics"] = record.metrics.iter().map(|one| shown::measurement(one, &secrets)).collect();
    document["log"] = record.log.iter().map(|line| json!(secrets.mask_text(&line.to_string()))).collect();
    document
}

fn description(run: &Value) -> String {
    let mut text = String::new();
    let mut line = |name: &str, value: &str| {
        text.push_str(&printable(format!("{name:<14}{value}").trim_end(), false));
        text.push('\n');
    };
    let field = |name: &str| word(&run[name]);
    let (instance, usage) = (&run["instance"], &run["usage"]);
    line("run", &field("run"));
    line("application", &field("application"));
    line("package", &format!("{} {}", word(&instance["packageName"]), word(&instance["packageVersion"])));
    line("hook", &field("hook"));
    let changes = run["trigger"]["events"].as_array().map(|it| format!(" ({} changes)", it.len())).unwrap_or_default();
    line("trigger", &format!("{}{changes}, attempt {}", field("binding"), field("attempt")));
    line("started", &field("started"));
    let message = run["message"].as_str().map(|message| format!(": {message}")).unwrap_or_default();
    line("result", &format!("{}{message}", field("result")));
    if let Some(hint) = run["hint"].as_str() {
        line("help", hint);
    }
    for frame in list(&run["backtrace"]) {
        line("", text_of(frame));
    }
    line("took", &format!("{}, {} of CPU time", milliseconds(&usage["wallUs"]), milliseconds(&usage["cpuUs"])));
    line("memory", &format!("{}, {} host calls", kibibytes(&usage["memoryBytes"]), usage["hostCalls"]));
    line("component", &field("component"));
    let replay = match run["replayable"].as_bool() {
        Some(true) => " (kept: barbless replay can run it again)",
        Some(false) => " (not kept: too large, or made room)",
        None => "",
    };
    line("input", &format!("{}{replay}", field("inputDigest")));
    for (binding, snapshot) in run["snapshots"].as_object().into_iter().flatten() {
        let what = match snapshot["notSynchronised"].as_str() {
            None => format!("{} objects, {} bytes", snapshot["objects"], snapshot["bytes"]),
            Some(why) => format!("not synchronised: {why}"),
        };
        line("snapshot", &format!("{binding}: {what}"));
    }
    for operation in list(&run["operations"]) {
        line("operation", text_of(&operation["summary"]));
    }
    for change in list(&run["values"]) {
        // The value is in -o yaml, masked unless it is asked for.
        let verb = if change["set"].is_string() { "set" } else { "remove" };
        line("values", &format!("{verb} {}", text_of(&change[verb])));
    }
    for one in list(&run["metrics"]) {
        line("metric", &format!("{} = {}", text_of(&one["name"]), one["value"]));
    }
    for one in list(&run["log"]) {
        line("log", text_of(one));
    }
    text
}

/// The log lines of a run.
pub(crate) fn log_entries(record: &RunRecord, show_secrets: bool) -> Vec<Value> {
    let secrets = shown::secrets_of(record, show_secrets);
    let entry = |level: &str, message: &str, fields: Value, source: &str| {
        json!({
            "run": record.id, "application": record.application, "hook": record.hook,
            "started": moment(record.started_unix_ms), "source": source, "level": level,
            "message": secrets.mask_text(message), "fields": fields,
        })
    };
    let mut entries = Vec::new();
    for line in &record.log {
        let fields = line.fields.iter().map(|(name, value)| (secrets.mask_text(name), secrets.mask_text(value)));
        entries.push(entry(line.level.as_str(), &line.message, fields.collect(), "hook"));
    }
    if record.end.is_failure() {
        // What the hook could not log any more.
        let message = format!("[{}] {}", record.end.reason(), record.end);
        entries.push(entry("error", &message, json!({}), "host"));
    }
    entries
}

/// `barbless logs`
///
/// # Errors
/// A report for the user.
pub(crate) fn logs(args: &Logs) -> Result<Exit, Report> {
    let (application, options) = selected(args.what.as_deref(), &args.selection);
    let options = Options { show_secrets: args.show_secrets, tail: args.tail, ..options };
    let entries = documents(&args.selection, application, options, true)?;
    let mut text = String::new();
    for entry in &entries {
        match args.output {
            Listing::Json => text.push_str(&format!("{entry}\n")),
            Listing::Yaml => text.push_str(&format!("---\n{}", app::yaml(entry)?)),
            Listing::Table | Listing::Wide => {
                text.push_str(&log_line(entry, args.output == Listing::Wide));
                text.push('\n');
            }
        }
    }
    app::print(&text)?;
    Ok(Exit::Ok)
}

/// `12 feeds info: the list of feeds changed count=2`, with the time and the application first if there is room.
fn log_line(entry: &Value, wide: bool) -> String {
    let part = |name: &str| entry[name].as_str().unwrap_or_default();
    let mut line = String::new();
    if wide {
        line.push_str(&format!("{} {} ", part("started"), part("application")));
    }
    line.push_str(&format!("{} {} {}: {}", entry["run"], part("hook"), part("level"), part("message")));
    for (name, value) in entry["fields"].as_object().into_iter().flatten() {
        line.push_str(&format!(" {name}={}", value.as_str().unwrap_or_default()));
    }
    printable(&line, false)
}
