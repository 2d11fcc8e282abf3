//! Reason codes: the stable PascalCase names in errors, conditions, Events and run records.
//!
//! Exit codes and `docs/reference/errors.md` derive from [`AREAS`]. Codes that come from outside, such as a hook's own
//! error code or the reason in an API server's `Status`, are not listed.

mod table;

pub use table::AREAS;
pub use table::Code;

use crate::failure::Failure;

impl Code {
    /// The code as users see it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        Self::NAMES[self as usize]
    }

    /// `None` for a code that comes from outside.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| code.as_str() == text)
    }

    /// A failure with this reason.
    #[must_use]
    pub fn failure(self, message: impl Into<String>) -> Failure {
        Failure::new(self.as_str(), message)
    }
}

/// A reason is stored as text, because hooks and API servers have codes of their own.
macro_rules! compare_with_code {
    ($($text:ty),*) => {$(
        impl PartialEq<Code> for $text {
            fn eq(&self, code: &Code) -> bool {
                self[..] == *code.as_str()
            }
        }
    )*};
}

compare_with_code!(&str, String, &String);

/// How a command exits when it fails with a reason code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExitClass {
    /// Any failure without a class of its own.
    Failed,
    /// An argument, or a file given as one, is invalid.
    Usage,
    /// The command ran out of time.
    TimedOut,
    /// What the user named does not exist.
    NotFound,
    /// A grant denied something that a package asked for.
    Denied,
    /// The user interrupted the command.
    Interrupted,
}

impl ExitClass {
    /// The class of a code; [`Self::Failed`] for a code that is not listed.
    #[must_use]
    pub fn of(code: &str) -> Self {
        Reason::find(code).map_or(Self::Failed, |reason| reason.exit)
    }
}

/// A reason code and its documentation. The texts are Markdown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reason {
    /// The code, in PascalCase.
    pub code: &'static str,
    /// How a command exits with it.
    pub exit: ExitClass,
    /// Where a command exits differently, and with which exit code.
    pub exit_exception: Option<&'static str>,
    /// What happened.
    pub meaning: &'static str,
    /// What the user can do.
    pub remedy: Option<&'static str>,
}

/// The reason codes of one part of Barbless.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Area {
    /// The heading in the error reference.
    pub title: &'static str,
    /// Its codes.
    pub reasons: &'static [Reason],
}

impl Reason {
    /// The codes of all areas.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        AREAS.iter().flat_map(|area| area.reasons)
    }

    /// Looks up a code.
    #[must_use]
    pub fn find(code: &str) -> Option<&'static Self> {
        Self::all().find(|reason| reason.code == code)
    }

    const fn fix(self, remedy: &'static str) -> Self {
        Self { remedy: Some(remedy), ..self }
    }

    const fn except(self, exception: &'static str) -> Self {
        Self { exit_exception: Some(exception), ..self }
    }
}

const fn row(code: &'static str, exit: ExitClass, meaning: &'static str) -> Reason {
    Reason { code, exit, exit_exception: None, meaning, remedy: None }
}
