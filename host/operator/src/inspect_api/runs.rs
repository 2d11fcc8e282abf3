//! The JSON documents of `barbless runs` and `barbless logs`.

use std::collections::BTreeSet;

use barbless_domain::hook::{Change, Trigger};
use barbless_domain::run::{RunEnd, RunRecord};
use barbless_engine::format::{moment, text_of};
use barbless_engine::run_store::shown;
use serde_json::{Value, json};

use super::query::Options;

/// Applications that a hint names.
const NAMES_MAX: usize = 20;

/// Names for a hint.
pub fn some_of(names: BTreeSet<&str>) -> String {
    if names.is_empty() { "none".to_owned() } else { Vec::from_iter(names.into_iter().take(NAMES_MAX)).join(", ") }
}

/// Whether a record is among those that are asked for. A number says it all.
pub fn is_selected(record: &RunRecord, options: &Options) -> bool {
    match options.run {
        Some(run) => run == record.id,
        None => {
            options.hook.as_ref().is_none_or(|hook| *hook == record.hook)
                && (!options.failed || record.end.is_failure())
        }
    }
}

/// Keeps the last so many.
pub fn keep_tail(documents: &mut Vec<Value>, tail: Option<usize>) {
    documents.drain(..tail.map_or(0, |tail| documents.len().saturating_sub(tail)));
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

/// A record: whole if it was asked for by its number, else its summary.
pub fn run_document(record: &RunRecord, has_input: Option<bool>, options: &Options) -> Value {
    let mut document = summary(record, has_input, options.show_secrets);
    if options.run.is_none() {
        return document;
    }
    let secrets = shown::secrets_of(record, options.show_secrets);
    if let Some(hint) = record.end.hint() {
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

/// The log lines of a run.
pub fn log_entries(record: &RunRecord, show_secrets: bool) -> Vec<Value> {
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
