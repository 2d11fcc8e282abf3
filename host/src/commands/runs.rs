//! `barbless runs` and `barbless logs`: what has run, from the records of a data folder or of the operator.
//!
//! Guests, packages and the cluster have a say in nearly every text, so control characters are escaped; what is secret is
//! masked unless it is asked for.

use std::collections::BTreeSet;
use std::path::Path;

use barbless_engine::documents::{List, LogEntry, Redacted, Run, RunSummary, parse};
use barbless_engine::report::{Exit, Report, printable};
use barbless_engine::run_store::{Archive, RunsError, shown};
use barbless_engine::{format, process};
use barbless_inspect::query::Options;
use barbless_inspect::runs::{details, is_selected, keep_tail, log_entries, some_of, summary};
use barbless_package::reason::Code;
use barbless_package::run::RunRecord;
use serde_json::{Value, json};

use crate::cli::{Listing, Logs, Runs, Selection};
use crate::commands::debug;
use crate::output::{self, plain_table, tell};

/// Between two polls of `logs --follow`, and the newest lines that each reads.
const FOLLOW_INTERVAL: std::time::Duration = std::time::Duration::from_secs(2);
const FOLLOW_LINES: usize = 2_000;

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
            true => "no runs are recorded yet".to_owned(),
            false => format!("there are runs of {}", some_of(names)),
        };
        Err(Report::new(Code::RunsNotFound.as_str(), format!("there is no record of a run of '{application}'"))
            .hint(hint))
    }

    fn has(&self, record: &RunRecord) -> bool {
        let (namespace, name) = record.application.split_once('.').unwrap_or(("", &record.application));
        if let Some((format::MODULE, wanted)) = self.application.and_then(|wanted| wanted.split_once('/')) {
            return namespace.is_empty() && (wanted.is_empty() || wanted == name);
        }
        self.namespace.is_none_or(|wanted| wanted == namespace)
            && self.application.is_none_or(|wanted| wanted.replace('/', ".") == record.application || wanted == name)
    }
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
        RunsError::Missing { .. } => Report::of(Code::RunsNotFound.as_str(), error)
            .hint("pass the folder in which barbless dev stores its records: barbless dev PACKAGE --data-dir DIR"),
        RunsError::Damaged { .. } => Report::of(Code::RunsDamaged.as_str(), error)
            .hint("barbless dev moves a corrupt file aside and starts a new one; copies of it may still be read"),
        RunsError::Open { .. } => Report::of(Code::DataDirUnusable.as_str(), error)
            .hint("check that this user can read the folder, and that no other program is using the file"),
        _ => Report::of(Code::DataDirUnusable.as_str(), error),
    }
}

/// A run by its number.
///
/// # Errors
/// If it is not kept, or the records cannot be read.
pub(crate) fn find(archive: &Archive, run: u64) -> Result<RunRecord, Report> {
    let records = archive.records().map_err(|error| report(&error))?;
    let range = match (records.first(), records.last()) {
        (Some(first), Some(last)) => format!("records exist for runs {} to {}", first.id, last.id),
        _ => "no runs are recorded yet".to_owned(),
    };
    records.into_iter().find(|record| record.id == run).ok_or_else(|| {
        Report::new(Code::RunNotFound.as_str(), format!("there is no record of run {run}"))
            .hint(format!("{range}; barbless runs lists them"))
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
    let document = if is_one { rows.pop().unwrap_or_default() } else { json!(List { items: rows }) };
    match args.output {
        Listing::Json => print_json(&document)?,
        Listing::Yaml => output::print(&output::yaml(&document)?)?,
        _ if is_one => output::print(&description(&parse(&document)?))?,
        output => match parse::<List<RunSummary>>(&document)?.items.as_slice() {
            [] => tell("no runs found"),
            rows => output::print(&table(rows, output == Listing::Wide, !args.no_headers))?,
        },
    }
    Ok(Exit::Ok)
}

/// The application that was named, and which of its runs.
fn selected<'a>(what: Option<&'a str>, selection: &Selection) -> (Option<&'a str>, Options) {
    let options = Options { run: number(what).or(selection.run), hook: selection.hook.clone(), ..Options::default() };
    (what.filter(|_| number(what).is_none()), options)
}

/// One document for each run, or for each log line; the operator makes the same of its records.
fn documents(
    selection: &Selection,
    application: Option<&str>,
    options: Options,
    logs: bool,
) -> Result<Vec<Value>, Report> {
    let Some(data_dir) = selection.data_dir.as_ref().filter(|_| !selection.connection.is_given()) else {
        return process::runtime()?.block_on(debug::records(selection, application, options, logs));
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
        let (show, secrets) = (options.show_secrets, shown::secrets_of(record, options.show_secrets));
        if logs {
            documents.extend(log_entries(record, show).iter().map(|it| Redacted::new(it, &secrets)));
            continue;
        }
        let has_input = Some(archive.has_input(record).map_err(|error| report(&error))?);
        documents.push(match options.run {
            Some(_) => Redacted::new(&details(record, has_input, show), &secrets),
            None => Redacted::new(&summary(record, has_input, show), &secrets),
        });
    }
    keep_tail(&mut documents, options.tail);
    Ok(documents.into_iter().map(Redacted::into_json).collect())
}

fn print_json(document: &Value) -> Result<(), Report> {
    output::print(&format!("{document:#}\n"))
}

fn table(rows: &[RunSummary], wide: bool, headers: bool) -> String {
    let mut table = plain_table();
    if headers {
        let mut names = vec!["RUN", "STARTED", "APPLICATION", "HOOK", "TRIGGER", "RESULT", "DURATION"];
        if wide {
            names.extend(["ATTEMPT", "OPERATIONS", "VALUES", "CPU", "MEMORY", "REPLAY", "COMPONENT"]);
        }
        table.set_header(names);
    }
    for RunSummary { header: run, operations } in rows {
        let mut cells = vec![run.run.to_string()];
        cells.extend([&run.started, &run.application, &run.hook, &run.binding, &run.result].map(String::clone));
        cells.push(milliseconds(run.usage.wall_us));
        if wide {
            cells.extend([
                run.attempt.to_string(),
                operations.to_string(),
                run.values_changes.to_string(),
                milliseconds(run.usage.cpu_us),
                kibibytes(run.usage.memory_bytes),
                run.replayable.map_or("-", |yes| if yes { "yes" } else { "no" }).to_owned(),
                run.component.chars().take(19).collect(),
            ]);
        }
        table.add_row(cells.iter().map(|cell| printable(cell, false)));
    }
    lines(&table)
}

/// A table without the spaces around its lines.
fn lines(table: &comfy_table::Table) -> String {
    table.to_string().lines().map(|line| format!("{}\n", line.trim())).collect()
}

fn milliseconds(us: u64) -> String {
    format!("{}.{:03} ms", us / 1000, us % 1000)
}

fn kibibytes(bytes: u64) -> String {
    format!("{} KiB", bytes / 1024)
}

fn description(run: &Run) -> String {
    let mut text = String::new();
    let mut line = |name: &str, value: &str| {
        text.push_str(&printable(format!("{name:<14}{value}").trim_end(), false));
        text.push('\n');
    };
    let (header, instance, usage) = (&run.header, &run.instance, &run.header.usage);
    line("run", &header.run.to_string());
    line("application", &header.application);
    line("package", &format!("{} {}", instance.package_name, instance.package_version));
    line("hook", &header.hook);
    let changes = header.trigger.events.as_ref().map(|it| format!(" ({} changes)", it.len())).unwrap_or_default();
    line("trigger", &format!("{}{changes}, attempt {}", header.binding, header.attempt));
    if let Some(action) = &header.trigger.action {
        line("action", &format!("{} {}", action.name, action.parameters));
        line("request", &format!("{} by {}", action.id, action.user));
    }
    line("started", &header.started);
    let message = header.message.as_ref().map(|message| format!(": {message}")).unwrap_or_default();
    line("result", &format!("{}{message}", header.result));
    if let Some(hint) = &run.hint {
        line("help", hint);
    }
    for frame in run.backtrace.iter().flatten() {
        line("", frame);
    }
    line("took", &format!("{}, {} of CPU time", milliseconds(usage.wall_us), milliseconds(usage.cpu_us)));
    line("memory", &format!("{}, {} host calls", kibibytes(usage.memory_bytes), usage.host_calls));
    line("component", &header.component);
    let replay = match header.replayable {
        Some(true) => " (kept: barbless replay can run it again)",
        Some(false) => " (not kept: too large, or evicted)",
        None => "",
    };
    line("input", &format!("{}{replay}", header.input_digest));
    for (binding, snapshot) in run.snapshots.iter().filter(|(name, _)| !barbless_package::run::stored::is_fact(name)) {
        let what = match &snapshot.not_synchronised {
            None => format!("{} objects, {} bytes", snapshot.objects.unwrap_or(0), snapshot.bytes.unwrap_or(0)),
            Some(why) => format!("not synchronised: {why}"),
        };
        line("snapshot", &format!("{binding}: {what}"));
    }
    for operation in &run.operations {
        line("operation", &operation.summary);
    }
    for change in &run.values {
        // The value is in -o yaml, masked unless it is asked for.
        let (verb, pointer) = if change.set.is_some() { ("set", &change.set) } else { ("remove", &change.remove) };
        let pointer = pointer.as_deref().unwrap_or_default();
        match barbless_package::run::ValuesChange::output_name(pointer) {
            Some(name) => line("output", &format!("{verb} {name}")),
            None => line("values", &format!("{verb} {pointer}")),
        }
    }
    for one in &run.metrics {
        match &one.expire {
            Some(group) => line("metric", &format!("expire {group}")),
            None => line("metric", &format!("{} = {}", one.name.as_deref().unwrap_or_default(), json!(one.value))),
        }
    }
    for one in &run.log {
        line("log", one);
    }
    text
}

/// `barbless logs`
///
/// # Errors
/// A report for the user.
pub(crate) fn logs(args: &Logs) -> Result<Exit, Report> {
    let (application, options) = selected(args.what.as_deref(), &args.selection);
    let options = Options { show_secrets: args.show_secrets, tail: args.tail, ..options };
    if args.follow {
        return follow(args, application, options);
    }
    print_logs(args, &documents(&args.selection, application, options, true)?).map(|()| Exit::Ok)
}

/// Polls until it is interrupted. It outlasts a restart of the operator, whose run IDs start again.
fn follow(args: &Logs, application: Option<&str>, options: Options) -> Result<Exit, Report> {
    let run_of = |entry: &Value| parse::<LogEntry>(entry).ok().map(|it| (it.application, it.run, it.started));
    let mut entries = documents(&args.selection, application, Options { tail: None, ..options.clone() }, true)?;
    let mut seen: BTreeSet<_> = entries.iter().map(run_of).collect();
    keep_tail(&mut entries, args.tail);
    print_logs(args, &entries)?;
    let (options, mut is_interrupted) = (Options { tail: Some(FOLLOW_LINES), ..options }, false);
    // One run has nothing more to say.
    while options.run.is_none() {
        std::thread::sleep(FOLLOW_INTERVAL);
        match documents(&args.selection, application, options.clone(), true) {
            Ok(mut entries) => {
                entries.retain(|entry| !seen.contains(&run_of(entry)));
                if entries.len() == FOLLOW_LINES {
                    tell("lines may be missing here: hooks log faster than this command reads");
                }
                seen.extend(entries.iter().map(run_of));
                print_logs(args, &entries)?;
                is_interrupted = false;
            }
            Err(report) if report.exit == Exit::Denied => return Err(report),
            Err(_) if std::mem::replace(&mut is_interrupted, true) => {}
            Err(report) => tell(&printable(&format!("retrying: {}: {}", report.code, report.message), false)),
        }
    }
    Ok(Exit::Ok)
}

fn print_logs(args: &Logs, entries: &[Value]) -> Result<(), Report> {
    let mut text = String::new();
    for entry in entries {
        match args.output {
            Listing::Json => text.push_str(&format!("{entry}\n")),
            Listing::Yaml => text.push_str(&format!("---\n{}", output::yaml(entry)?)),
            Listing::Table | Listing::Wide => {
                text.push_str(&log_line(&parse(entry)?, args.output == Listing::Wide));
                text.push('\n');
            }
        }
    }
    output::print(&text)
}

/// `12 feeds info: the list of feeds changed count=2`, with the time and the application first if there is room.
fn log_line(entry: &LogEntry, wide: bool) -> String {
    let mut line = String::new();
    if wide {
        line.push_str(&format!("{} {} ", entry.started, entry.application));
    }
    line.push_str(&format!("{} {} {}: {}", entry.run, entry.hook, entry.level, entry.message));
    for (name, value) in &entry.fields {
        line.push_str(&format!(" {name}={value}"));
    }
    printable(&line, false)
}
