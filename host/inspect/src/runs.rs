//! The JSON documents of `barbless runs` and `barbless logs`.

use std::collections::{BTreeMap, BTreeSet};

use barbless_engine::documents::{LogEntry, Operation, Run, RunHeader, RunSummary, SnapshotSummary, convert};
use barbless_engine::format::{moment, text_of};
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::run_store::shown;
use barbless_package::patch_collector::OperationResult;
use barbless_package::run::{RunEnd, RunRecord};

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
pub fn keep_tail<T>(documents: &mut Vec<T>, tail: Option<usize>) {
    documents.drain(..tail.map_or(0, |tail| documents.len().saturating_sub(tail)));
}

fn header(record: &RunRecord, has_input: Option<bool>, secrets: &Secrets) -> RunHeader {
    RunHeader {
        run: record.id,
        application: record.application.clone(),
        hook: record.hook.clone(),
        trigger: convert(&record.trigger),
        binding: record.trigger.as_str().to_owned(),
        attempt: record.attempt,
        started: moment(record.started_unix_ms),
        result: record.end.reason().to_owned(),
        message: (!record.end.is_ok()).then(|| secrets.mask_text(&record.end.to_string())),
        values_changes: record.values.len(),
        log_lines: record.log.len(),
        component: record.component.clone(),
        input_digest: record.input_digest.clone(),
        replayable: has_input,
        usage: convert(&record.usage),
    }
}

/// A record without its contents.
pub fn summary(record: &RunRecord, has_input: Option<bool>, show_secrets: bool) -> RunSummary {
    let header = header(record, has_input, &shown::secrets_of(record, show_secrets));
    RunSummary { header, operations: record.operations.len() }
}

/// A whole record.
pub fn details(record: &RunRecord, has_input: Option<bool>, show_secrets: bool) -> Run {
    let secrets = shown::secrets_of(record, show_secrets);
    let changes = record.values.iter().map(|change| shown::masked_changes(&secrets, None, Some(change)).1);
    let mut snapshots: BTreeMap<String, SnapshotSummary> = convert(&record.input.snapshots);
    // The digest of a snapshot with a Secret would confirm a guess at its data.
    for digest in snapshots.values_mut().filter_map(|it| it.sha256.as_mut()).filter(|_| !show_secrets) {
        barbless_package::values::sensitive::REDACTED.clone_into(digest);
    }
    Run {
        header: header(record, has_input, &secrets),
        hint: record.end.hint().map(|hint| secrets.mask_text(&hint)),
        error: secrets.mask_documents(None, shown::error(&record.end).as_ref()).1,
        backtrace: match &record.end {
            RunEnd::Trap { backtrace, .. } => Some(backtrace.iter().map(|frame| secrets.mask_text(frame)).collect()),
            _ => None,
        },
        instance: convert(&record.input.instance),
        snapshots,
        operations: operations(record, &secrets),
        values: changes.map(|it| convert(&it)).collect(),
        metrics: record.metrics.iter().map(|one| convert(&shown::measurement(one, &secrets))).collect(),
        log: record.log.iter().map(|line| secrets.mask_text(&line.to_string())).collect(),
        ..Run::default()
    }
}

fn operations(record: &RunRecord, secrets: &Secrets) -> Vec<Operation> {
    let denied = denied_operation(&record.end, record.operations.iter().map(|(_, result)| result));
    let operations = record.operations.iter().enumerate().map(|(index, (operation, result))| {
        let denial = denied.filter(|(at, _)| *at == index).map(|(_, why)| secrets.mask_text(why));
        let result = if denial.is_some() { &OperationResult::Skipped } else { result };
        let (word, failure) = match result {
            OperationResult::Done => ("done", None),
            OperationResult::Unchanged => ("unchanged", None),
            OperationResult::Skipped => ("skipped", None),
            OperationResult::Failed { reason, message } => ("failed", Some((reason, message))),
        };
        let request: Operation =
            convert(&shown::masked_operations(secrets, None, Some(&shown::operation(operation))).1);
        Operation {
            summary: secrets.mask_text(&format!("{operation}: {result}")),
            result: word.to_owned(),
            reason: failure.map(|(reason, _)| secrets.mask_text(reason)),
            message: failure.map(|(_, message)| secrets.mask_text(message)),
            denial,
            program: request.program.as_deref().map(|program| match operation.target.gvk.kind == "Secret" {
                true => text_of(&secrets.mask_all(&program.into())).to_owned(),
                false => secrets.mask_text(program),
            }),
            ..request
        }
    });
    operations.collect()
}

/// The index of the operation for which a run was denied, and why.
fn denied_operation<'a>(
    end: &'a RunEnd,
    results: impl Iterator<Item = &'a OperationResult>,
) -> Option<(usize, &'a str)> {
    let RunEnd::Denied { what } = end else { return None };
    let marked = results.enumerate().find_map(|(index, result)| match result {
        OperationResult::Failed { message, .. } => Some((index, message.as_str())),
        _ => None,
    });
    // Records of 0.1.1 mark no operation.
    marked.or_else(|| {
        let (number, why) = what.split_once("': operation ")?.1.split_once(": ")?;
        Some((number.parse::<usize>().ok()?.checked_sub(1)?, why))
    })
}

/// The log lines of a run.
pub fn log_entries(record: &RunRecord, show_secrets: bool) -> Vec<LogEntry> {
    let secrets = shown::secrets_of(record, show_secrets);
    let entry = |level: &str, message: &str, fields: BTreeMap<String, String>, source: &str| LogEntry {
        run: record.id,
        application: record.application.clone(),
        hook: record.hook.clone(),
        started: moment(record.started_unix_ms),
        source: source.to_owned(),
        level: level.to_owned(),
        message: secrets.mask_text(message),
        fields,
    };
    let mut entries = Vec::new();
    for line in &record.log {
        let fields = line.fields.iter().map(|(name, value)| (secrets.mask_text(name), secrets.mask_text(value)));
        entries.push(entry(line.level.as_str(), &line.message, fields.collect(), "hook"));
    }
    if record.end.is_failure() {
        // What the hook could not log any more.
        let message = format!("[{}] {}", record.end.reason(), record.end);
        entries.push(entry("error", &message, BTreeMap::new(), "host"));
    }
    entries
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_denied_operation_is_found_in_new_and_old_records() {
        let failed = OperationResult::Failed { reason: "Denied".to_owned(), message: "not granted".to_owned() };
        let (marked, unmarked) = ([OperationResult::Skipped, failed], [const { OperationResult::Skipped }; 2]);
        let denied = |what: &str| RunEnd::Denied { what: what.to_owned() };
        assert_eq!(denied_operation(&denied(""), marked.iter()), Some((1, "not granted")));
        let old = denied("hook 'a': operation 2: not granted");
        assert_eq!(denied_operation(&old, unmarked.iter()), Some((1, "not granted")));
        assert_eq!(denied_operation(&denied("an import"), unmarked.iter()), None);
        assert_eq!(denied_operation(&RunEnd::OperationRefused { what: String::new() }, marked.iter()), None);
    }
}
