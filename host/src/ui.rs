//! What happens, on standard error: a tree with a moving last line on a terminal, one line an event elsewhere.

use std::io::{IsTerminal as _, Write as _};
use std::sync::Arc;
use std::time::Duration;

use barbless_engine::progress::Notice;
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::printable;
use barbless_engine::run_store::shown;
use barbless_package::patch_collector::OperationResult;
use barbless_package::run::{RunEnd, RunRecord};
use indicatif::{ProgressBar, ProgressStyle};

/// How the failure in a notice is printed, if it has one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Severity {
    Error,
    /// The failure is allowed. Its message is printed with the [`Notice::Failed`], and not with the run before it.
    Warning,
}

/// Prints notices.
#[derive(Debug)]
pub struct Ui {
    spinner: Option<ProgressBar>,
    last_summary: String,
    /// Whose lines are being printed, where there are several.
    subject: String,
    /// Secrets that the reconciler may not have found yet.
    known: Arc<Secrets>,
}

impl Ui {
    /// A tree if standard error is a terminal and nobody asked for plain output.
    #[must_use]
    pub fn new(plain: bool) -> Self {
        let live = !plain && std::io::stderr().is_terminal() && std::env::var_os("CI").is_none();
        let spinner = live.then(|| {
            let spinner = ProgressBar::new_spinner();
            if let Ok(style) = ProgressStyle::with_template("{spinner} {msg} {elapsed:.dim}") {
                spinner.set_style(style);
            }
            spinner.enable_steady_tick(Duration::from_millis(100));
            spinner
        });
        Self { spinner, last_summary: String::new(), subject: String::new(), known: Arc::default() }
    }

    /// Also redacts these secrets, except in a [`Notice::Failed`].
    pub(crate) fn redacting(self, known: Arc<Secrets>) -> Self {
        Self { known, ..self }
    }

    /// A heading.
    pub fn heading(&self, text: &str) {
        self.line(text);
    }

    /// Prints one line. Much of it comes from guests, packages and the cluster: nothing of it may drive the terminal or
    /// look like a line of its own.
    fn line(&self, text: &str) {
        let text = format!("{}{}", self.subject, printable(text, false));
        match &self.spinner {
            Some(spinner) => spinner.println(text),
            // Standard error may be closed; nothing depends on it.
            None => {
                let _ = writeln!(std::io::stderr(), "{text}");
            }
        }
    }

    /// Prints a notice.
    pub fn notice(&mut self, notice: &Notice) {
        self.show(notice, Severity::Error);
    }

    /// Prints a notice of one of several modules and applications, with the given severity.
    pub(crate) fn show_of(&mut self, subject: &str, notice: &Notice, severity: Severity) {
        self.subject = format!("{subject:<20} ");
        self.show(notice, severity);
        self.subject.clear();
    }

    /// Prints a notice with the given severity.
    pub(crate) fn show(&mut self, notice: &Notice, severity: Severity) {
        match notice {
            Notice::Began { what } => {
                if let Some(spinner) = &self.spinner {
                    spinner.set_message(printable(&format!("{what} …"), false));
                    spinner.reset_elapsed();
                }
            }
            Notice::Ended { what, ms, outcome } => {
                let outcome = if outcome == "done" { String::new() } else { format!(": {outcome}") };
                self.line(&format!("├─ {what}{} ({ms} ms)", self.known.mask_text(&outcome)));
            }
            Notice::Failed { what, failure } => {
                let mut lines = failure.message.lines();
                let title = match severity {
                    Severity::Error => format!("✗ {what}"),
                    Severity::Warning => format!("warning: {what} failed, which allowFailure permits"),
                };
                self.line(&format!("├─ {title}: [{}] {}", failure.reason, lines.next().unwrap_or_default()));
                // The mark in front keeps them from looking like lines of their own.
                lines.for_each(|line| self.line(&format!("│    {line}")));
                for (index, line) in failure.hint.iter().flat_map(|hint| hint.lines()).enumerate() {
                    self.line(&format!("│    {:<6}{line}", if index == 0 { "help:" } else { "" }));
                }
            }
            Notice::Ran(record) => self.run(record, severity),
            Notice::Progress { text } => self.line(&format!("│  · {}", self.known.mask_text(text))),
            Notice::Status(status) => {
                let summary = &status.summary;
                let text = if summary.message.is_empty() {
                    summary.state.clone()
                } else {
                    printable(&format!("{}: {}", summary.state, self.known.mask_text(&summary.message)), false)
                };
                if text != self.last_summary {
                    if let Some(spinner) = &self.spinner {
                        spinner.set_message(text.clone());
                    }
                    self.last_summary = text;
                }
            }
        }
    }

    fn run(&self, record: &RunRecord, severity: Severity) {
        let secrets = shown::secrets_of(record, false).union(&self.known);
        let is_allowed = severity == Severity::Warning;
        let mark = if record.end.is_failure() && !is_allowed { "✗ " } else { "" };
        let mut text = format!("├─ {mark}{} hook {}", record.trigger.as_str(), record.hook);
        if record.attempt > 1 {
            text.push_str(&format!(" (attempt {})", record.attempt));
        }
        if is_allowed {
            text.push_str(": failed");
        } else if !record.end.is_ok() {
            text.push_str(&format!(": [{}] {}", record.end.reason(), secrets.mask_text(&record.end.to_string())));
        }
        let micros = record.usage.wall_us;
        text.push_str(&format!(" ({}.{:03} ms)", micros / 1000, micros % 1000));
        self.line(&text);
        for line in &record.log {
            self.line(&format!("│  {}", secrets.mask_text(&line.to_string())));
        }
        // The warning that follows has the message of the operation that failed the run.
        let is_explained_later =
            is_allowed && matches!(record.end, RunEnd::Denied { .. } | RunEnd::OperationRefused { .. });
        let first_failed = record.operations.iter().position(|(_, it)| matches!(it, OperationResult::Failed { .. }));
        for (index, (operation, result)) in record.operations.iter().enumerate() {
            if is_explained_later && first_failed == Some(index) {
                self.line(&format!("│  {operation}: failed"));
            } else {
                self.line(&format!("│  {operation}: {}", secrets.mask_text(&result.to_string())));
            }
        }
        for change in &record.values {
            // The value may be a secret: only where, never what.
            let verb = if change.value.is_some() { "set" } else { "remove" };
            self.line(&match barbless_package::run::ValuesChange::output_name(&change.pointer) {
                Some(name) => format!("│  {verb} output {name}"),
                None => format!("│  {verb} values {}", change.pointer),
            });
        }
    }

    /// Takes the moving line away.
    pub fn finish(&self) {
        if let Some(spinner) = &self.spinner {
            spinner.finish_and_clear();
        }
    }
}
