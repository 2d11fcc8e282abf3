//! What a user sees when something fails: what, where, why, what to do, and a code that never changes.

use std::fmt;
use std::process::ExitCode;

use barbless_package::failure::Failure;
use barbless_package::package::Problem;
use barbless_package::reason::{Code, ExitClass};

pub use barbless_package::error::chain;

/// The hint for a 401 of the API server.
pub const LOG_IN_HINT: &str = "the credentials are missing, wrong or expired: log in again, or check the context";

/// How the program ends. The numbers are documented in `docs/reference/errors.md` and never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    /// Done.
    Ok,
    /// Failed.
    Failed,
    /// The arguments make no sense.
    Usage,
    /// A difference was found.
    Difference,
    /// Time ran out.
    TimedOut,
    /// Something was not found.
    NotFound,
    /// Denied by a grant.
    Denied,
    /// Tests or checks failed.
    ChecksFailed,
    /// Stopped by the user.
    Interrupted,
}

impl Exit {
    /// The exit code of the process.
    #[must_use]
    pub fn code(self) -> u8 {
        match self {
            Self::Ok => 0,
            Self::Failed => 1,
            Self::Usage => 2,
            Self::Difference => 3,
            Self::TimedOut => 4,
            Self::NotFound => 5,
            Self::Denied => 6,
            Self::ChecksFailed => 7,
            Self::Interrupted => 130,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.code())
    }
}

impl From<ExitClass> for Exit {
    fn from(class: ExitClass) -> Self {
        match class {
            ExitClass::Failed => Self::Failed,
            ExitClass::Usage => Self::Usage,
            ExitClass::TimedOut => Self::TimedOut,
            ExitClass::NotFound => Self::NotFound,
            ExitClass::Denied => Self::Denied,
            ExitClass::Interrupted => Self::Interrupted,
        }
    }
}

/// An error for a person.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// Stable code in PascalCase.
    pub code: String,
    /// What failed, with names, and why.
    pub message: String,
    /// File, line and column, or an object.
    pub place: Option<String>,
    /// What to do.
    pub hint: Option<String>,
    /// How the program ends.
    pub exit: Exit,
}

impl Report {
    /// A failure with a code and a message. The table of reason codes gives its exit code.
    pub fn new(code: &str, message: impl Into<String>) -> Self {
        Self {
            code: code.to_owned(),
            message: message.into(),
            place: None,
            hint: None,
            exit: ExitClass::of(code).into(),
        }
    }

    /// At this place.
    #[must_use]
    pub fn at(mut self, place: impl Into<String>) -> Self {
        self.place = Some(place.into());
        self
    }

    /// With a hint.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Overrides the exit code; the row of the reason code must name the exception.
    #[must_use]
    pub fn exit(mut self, exit: Exit) -> Self {
        self.exit = exit;
        self
    }

    /// From an error with sources, each told once.
    pub fn of(code: &str, error: &dyn std::error::Error) -> Self {
        Self::new(code, chain(error))
    }
}

/// A failure can carry any code that a hook chose, such as `TimedOut`, so only denials keep their exit class.
impl From<Failure> for Report {
    fn from(failure: Failure) -> Self {
        let exit = if ExitClass::of(&failure.reason) == ExitClass::Denied { Exit::Denied } else { Exit::Failed };
        Self { code: failure.reason, message: failure.message, place: None, hint: failure.hint, exit }
    }
}

impl From<barbless_cluster::Error> for Report {
    fn from(error: barbless_cluster::Error) -> Self {
        let hint = (error.code() == Some(401)).then(|| LOG_IN_HINT.to_owned());
        Self { hint, ..Self::new(error.reason(), error.chain()) }
    }
}

impl From<Report> for Failure {
    fn from(report: Report) -> Self {
        let message = match report.place {
            Some(place) => format!("{place}: {}", report.message),
            None => report.message,
        };
        Self { reason: report.code, message, hint: report.hint, retry_after_ms: None }
    }
}

/// For a terminal. Packages, guests and clusters have a say in the texts, so control characters are escaped.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "error[{}]: ", printable(&self.code, false))?;
        if let Some(place) = &self.place {
            write!(f, "{}: ", printable(place, false))?;
        }
        // The message of a hook's error repeats its code, for the places that show only the message.
        f.write_str(&printable(&self.message.replacen(&format!("': {}: ", self.code), "': ", 1), true))?;
        if let Some(hint) = &self.hint {
            write!(f, "\n  help: {}", printable(hint, true))?;
        }
        Ok(())
    }
}

/// Text that may come from anywhere, for a terminal: control characters, and those that change the direction of text, are
/// escaped; line breaks and tabs stay where lines are expected.
pub fn printable(text: &str, lines: bool) -> String {
    let moves = |c: char| matches!(c, '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        if (c.is_control() && !(lines && matches!(c, '\n' | '\t'))) || moves(c) {
            shown.extend(c.escape_default());
        } else {
            shown.push(c);
        }
    }
    shown
}

impl std::error::Error for Report {}

/// Problems of documents as one failure: all of them, one a line. A hint that all share is that of the failure;
/// otherwise each stands behind its own problem.
pub fn failure_of(problems: &[Problem]) -> Failure {
    let first = problems.first();
    let reason = first.map_or(Code::InternalError.as_str(), |problem| problem.reason.as_str());
    let common = first.and_then(|problem| problem.hint.clone());
    let shared = problems.iter().all(|problem| problem.hint == common);
    let lines: Vec<String> =
        problems.iter().map(|problem| if shared { problem.to_string() } else { with_hint(problem) }).collect();
    let hint = common.filter(|_| shared);
    Failure { reason: reason.to_owned(), message: lines.join("\n"), hint, retry_after_ms: None }
}

/// A problem, with its hint on a line below.
pub fn with_hint(problem: &Problem) -> String {
    match &problem.hint {
        Some(hint) => format!("{problem}\n  help: {hint}"),
        None => problem.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_says_what_where_why_and_what_to_do() {
        let report =
            Report::new("BadManifest", "unknown key 'nmae'").at("package.yaml:3:1").hint("did you mean 'name'?");
        assert_eq!(
            report.to_string(),
            "error[BadManifest]: package.yaml:3:1: unknown key 'nmae'\n  help: did you mean 'name'?"
        );
    }

    #[test]
    fn the_code_of_a_hook_is_printed_once() {
        let report = Report::new("Busy", "hook 'a': Busy: try later");
        assert_eq!(report.to_string(), "error[Busy]: hook 'a': try later");
    }

    #[test]
    fn nobody_drives_the_terminal_through_an_error() {
        let mut report = Report::new("Bad\u{1b}[31m", "a\u{1b}]52;c;ZXZpbA==\u{7}\nb\r\u{202e}").hint("\u{9b}2J");
        report = report.at("x\ny");
        let text = report.to_string();
        assert_eq!(
            text,
            "error[Bad\\u{1b}[31m]: x\\ny: a\\u{1b}]52;c;ZXZpbA==\\u{7}\nb\\r\\u{202e}\n  help: \\u{9b}2J"
        );
        assert_eq!(printable("a\u{1b}[31mb\nc", false), "a\\u{1b}[31mb\\nc");
    }

    fn problem(message: &str, hint: Option<&str>) -> Problem {
        Problem {
            reason: "BadKey".into(),
            file: "a.yaml".into(),
            line: Some(1),
            column: Some(2),
            path: String::new(),
            message: message.into(),
            hint: hint.map(str::to_owned),
        }
    }

    #[test]
    fn each_problem_has_its_own_hint_and_a_common_one_is_told_once() {
        let told = |problems: &[Problem]| {
            let failure = failure_of(problems);
            (failure.message, failure.hint)
        };
        assert_eq!(told(&[problem("x", Some("h"))]), ("a.yaml:1:2: x".to_owned(), Some("h".to_owned())));
        let same = [problem("x", Some("h")), problem("y", Some("h"))];
        assert_eq!(told(&same), ("a.yaml:1:2: x\na.yaml:1:2: y".to_owned(), Some("h".to_owned())));
        let others = [problem("x", Some("h")), problem("y", None), problem("z", Some("i"))];
        assert_eq!(
            told(&others),
            ("a.yaml:1:2: x\n  help: h\na.yaml:1:2: y\na.yaml:1:2: z\n  help: i".to_owned(), None)
        );
    }
}
