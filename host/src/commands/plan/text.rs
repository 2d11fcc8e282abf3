//! A plan for people.
//!
//! Packages, guests and the cluster have a say in nearly every text: control characters are escaped, so that nothing
//! drives the terminal or looks like a line of its own.

use std::fmt::Write as _;

use barbless_engine::difference::Difference;
use barbless_engine::report::printable;
use barbless_engine::review::{
    Change, Document, FieldPart, HookPart, ObjectPart, OperationPart, PlanSource, ProblemPart, Review, Stage, counted,
    short,
};

use crate::output::{BOLD, CYAN, GREEN, RED, RESET, YELLOW, coloured};

const LOCAL_FALLBACK: &str = "WARNING: this plan was made locally, without the operator's required extensions, grant, \
     platform values and pinned archive";

/// Names in one line of a stage; a list of hundreds is in the JSON.
const NAMES_MAX: usize = 20;
/// Conditions of one stage.
const CONDITIONS_MAX: usize = 5;

/// The plan as text, with colours if the reader is a terminal.
#[must_use]
pub(crate) fn print(review: &Review, colour: bool) -> String {
    let document = &review.document;
    let mut page = Page::new(if colour { Style::Terminal } else { Style::Plain });
    page.head(review);
    page.settings(document);
    page.hooks(document);
    page.steps(document);
    page.objects(document);
    page.access(review);
    page.section("attachments that change", &review.attachment_changes);
    page.losses(review);
    page.section("notes", &document.notes);
    page.problems(document.problems.iter().filter(|it| !is_shown_with_hook(document, it)));
    page.summary(review);
    page.text
}

/// The plan for a comment: its problems, its notes and what changes, as a diff, and everything else.
#[must_use]
pub(super) fn print_in_parts(review: &Review) -> [String; 2] {
    let document = &review.document;
    let mut changes = Page::new(Style::Diff);
    changes.problems(document.problems.iter());
    let permissions = Vec::from_iter(review.new_permissions.iter().map(|it| format!("+ {it}")));
    changes.section("new permissions", &permissions);
    changes.section("attachments that change", &review.attachment_changes);
    changes.losses(review);
    changes.section("notes", &document.notes);
    changes.settings(document);
    changes.objects(document);
    let mut details = Page::new(Style::Plain);
    details.head(review);
    details.hooks(document);
    details.steps(document);
    details.access(review);
    details.summary(review);
    [changes.text.trim_start().to_owned(), details.text]
}

/// The plan of a command that writes. Only `--dry-run` shows the steps, and the content of new objects.
#[must_use]
pub(crate) fn print_for(review: &Review, is_dry_run: bool) -> String {
    if is_dry_run {
        return print(review, coloured());
    }
    let mut review = review.clone();
    review.document.stages.clear();
    for object in review.document.objects.iter_mut().filter(|it| it.change == Change::Create || !it.events.is_empty()) {
        object.difference = Difference::default();
    }
    print(&review, coloured())
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Style {
    Plain,
    Terminal,
    /// For a Markdown block of the language `diff`, which colours a line by its first character.
    Diff,
}

struct Page {
    text: String,
    style: Style,
}

impl Page {
    fn new(style: Style) -> Self {
        Self { text: String::new(), style }
    }

    /// One line, in a colour.
    fn line(&mut self, colour: &str, text: &str) {
        let text = printable(text, false);
        // Writing to a String cannot fail.
        let _ = match self.style == Style::Terminal && !colour.is_empty() {
            true => writeln!(self.text, "{colour}{text}{RESET}"),
            false => writeln!(self.text, "{text}"),
        };
    }

    fn heading(&mut self, text: &str) {
        self.text.push('\n');
        self.line(BOLD, text);
    }

    fn section(&mut self, title: &str, lines: &[String]) {
        if !lines.is_empty() {
            self.heading(title);
        }
        let indent = if self.style == Style::Diff { "" } else { "  " };
        for line in lines {
            self.line("", &format!("{indent}{line}"));
        }
    }

    fn access(&mut self, review: &Review) {
        if !review.bookkeeping.is_empty() {
            self.text.push('\n');
            self.line("", &format!("temporary bookkeeping of the release: {}", review.bookkeeping.join(", ")));
        }
        self.section("permissions", &review.permissions);
        self.section("attachments", &review.attachments);
    }

    fn losses(&mut self, review: &Review) {
        let pruned = Vec::from_iter(review.pruned_revisions.iter().map(|it| format!("revision {it}")));
        self.section("deleted from the history", &pruned);
        self.section("Secret keys that change", &review.changed_secret_keys);
        self.section("DATA IS DELETED", &review.deleted_data);
    }

    fn head(&mut self, review: &Review) {
        let Document { application, package, version, cluster, action, revision, reason, .. } = &review.document;
        // Only the name of an application has its namespace.
        let subject = match application.split_once('.') {
            Some((namespace, name)) => format!("release {namespace}/{name}"),
            None => format!("module {application}"),
        };
        self.line(BOLD, &format!("{subject}: package {package} {version}"));
        self.line("", &format!("cluster: {cluster}"));
        let revision = match (revision.from, revision.to) {
            (Some(from), Some(to)) => format!("revision {from} → {to}"),
            (None, Some(to)) => format!("revision {to}"),
            (Some(from), None) if action == "uninstall" => format!("revision {from}"),
            (Some(from), None) => format!("revision {from} is unchanged"),
            (None, None) => "no revision".to_owned(),
        };
        match reason {
            Some(reason) => self.line("", &format!("{action}, {revision}: {reason}")),
            None if action == "none" => self.line("", &format!("nothing to apply, {revision}")),
            None => self.line("", &format!("{action}, {revision}")),
        }
        if let Some(PlanSource::LocalFallback { .. }) = review.source {
            self.line(YELLOW, LOCAL_FALLBACK);
        }
    }

    fn settings(&mut self, document: &Document) {
        if !document.settings.is_empty() {
            self.heading("settings");
            self.difference("  ", &document.settings);
        }
    }

    fn hooks(&mut self, document: &Document) {
        if document.hooks.is_empty() && document.hooks_later.is_empty() {
            return;
        }
        self.heading("hooks");
        for hook in &document.hooks {
            self.hook(hook);
        }
        for later in &document.hooks_later {
            self.line(
                "",
                &format!("  {} ({}): runs when the plan is applied, and is not previewed", later.hook, later.trigger),
            );
        }
    }

    fn hook(&mut self, hook: &HookPart) {
        let HookPart { hook, trigger, failure, log, values, operations } = hook;
        let quiet = failure.is_none() && values.is_empty() && operations.is_empty();
        let says = if quiet { ": changes nothing" } else { "" };
        self.line("", &format!("  {hook} ({trigger}){says}"));
        for line in log {
            self.line("", &format!("    log {line}"));
        }
        if let Some(failure) = failure {
            self.problem("    ", failure);
        }
        if !values.is_empty() {
            self.line("", "    values");
            self.difference("      ", values);
        }
        for operation in operations {
            self.operation(operation);
        }
    }

    fn operation(&mut self, operation: &OperationPart) {
        let OperationPart { operation, denied, object } = operation;
        match denied {
            Some(problem) => {
                self.line(RED, &format!("    ! {operation}: denied"));
                self.problem("      ", problem);
            }
            None => {
                let says = match object.change {
                    Change::Unchanged => ": changes nothing",
                    Change::Refused => ": refused",
                    _ => "",
                };
                self.line(colour_of(object.change), &format!("    {} {operation}{says}", object.change.sign()));
            }
        }
        self.details("      ", object);
    }

    fn steps(&mut self, document: &Document) {
        if document.stages.is_empty() {
            return;
        }
        let steps = counted(document.stages.iter().flat_map(|it| &it.acts).map(|(_, it)| it.len()).sum(), "step");
        self.heading(&format!("{steps} in {}", counted(document.stages.len(), "stage")));
        for (index, Stage { acts, after }) in document.stages.iter().enumerate() {
            for (place, (act, objects)) in acts.iter().enumerate() {
                let number = if place == 0 { format!("{:>3}.", index + 1) } else { "    ".to_owned() };
                self.line("", &format!("{number} {act} {}", some(objects, NAMES_MAX)));
            }
            if !after.is_empty() {
                self.line("", &format!("     after: {}", some(after, CONDITIONS_MAX)));
            }
        }
    }

    fn objects(&mut self, document: &Document) {
        let shown = |object: &&ObjectPart| {
            !matches!(object.change, Change::Unchanged) || !object.notes.is_empty() || !object.fields.is_empty()
        };
        let objects: Vec<&ObjectPart> = document.objects.iter().filter(shown).collect();
        if objects.is_empty() {
            return;
        }
        self.heading("objects");
        for object in objects {
            let events: Vec<&str> = object.events.iter().map(|event| event.as_str()).collect();
            let events = if events.is_empty() { String::new() } else { format!(" ({} hook)", events.join(", ")) };
            let source = if object.source.is_empty() { String::new() } else { format!("  # {}", object.source) };
            let (sign, word) = (object.change.sign(), object.change.as_str());
            self.line(colour_of(object.change), &format!("  {sign} {word} {}{events}{source}", short(&object.target)));
            self.details("      ", object);
        }
    }

    fn details(&mut self, indent: &str, object: &ObjectPart) {
        for FieldPart { field, manager, settlement } in &object.fields {
            let says = match *settlement {
                "taken" => "overwritten",
                "left" => "left to that manager",
                _ => "unresolved conflict; add a field-conflicts rule",
            };
            self.line("", &format!("{indent}field {field} of manager {manager:?}: {says}"));
        }
        for note in &object.notes {
            self.line("", &format!("{indent}{note}"));
        }
        self.difference(indent, &object.difference);
    }

    fn problems<'a>(&mut self, problems: impl Iterator<Item = &'a ProblemPart>) {
        for (index, problem) in problems.enumerate() {
            if index == 0 {
                self.heading("problems");
            }
            self.problem("  ", problem);
        }
    }

    fn summary(&mut self, review: &Review) {
        self.text.push('\n');
        self.line(BOLD, &review.summary());
    }

    fn problem(&mut self, indent: &str, problem: &ProblemPart) {
        let mut lines = problem.message.lines();
        self.line(RED, &format!("{indent}[{}] {}", problem.reason, lines.next().unwrap_or_default()));
        for line in lines {
            self.line(RED, &format!("{indent}  {line}"));
        }
        for (index, line) in problem.hint.iter().flat_map(|it| it.lines()).enumerate() {
            self.line("", &format!("{indent}  {}{line}", if index == 0 { "help: " } else { "      " }));
        }
    }

    fn difference(&mut self, indent: &str, difference: &Difference) {
        let indent = if self.style == Style::Diff { "" } else { indent };
        for line in &difference.lines {
            let colour = match line.as_bytes().first() {
                Some(b'+') => GREEN,
                Some(b'-') => RED,
                Some(b'@') => CYAN,
                _ => "",
            };
            self.line(colour, &format!("{indent}{line}"));
        }
        if difference.lines_cut > 0 {
            self.line(CYAN, &format!("{indent}… {} more", counted(difference.lines_cut, "line")));
        }
    }
}

/// Whether it is a denied operation, whose remedy stands with its hook.
fn is_shown_with_hook(document: &Document, problem: &ProblemPart) -> bool {
    document.hooks.iter().any(|hook| {
        let mut denials = hook.operations.iter().filter_map(|it| it.denied.as_ref());
        denials.any(|it| problem.message == format!("hook '{}': {}", hook.hook, it.message))
    })
}

fn colour_of(change: Change) -> &'static str {
    match change {
        Change::Create => GREEN,
        Change::Change | Change::Recreate | Change::Unknown => YELLOW,
        Change::Delete | Change::Conflict | Change::Refused => RED,
        Change::Unchanged | Change::Left | Change::Keep => "",
    }
}

fn some(names: &[String], most: usize) -> String {
    let shown: Vec<&str> = names.iter().take(most).map(String::as_str).collect();
    match names.len().saturating_sub(most) {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

#[cfg(test)]
mod tests;
