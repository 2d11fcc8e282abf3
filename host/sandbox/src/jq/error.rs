//! Why a jq program is refused, or gives no answer.

use barbless_package::reason::Code;
use barbless_package::run::Clock;

/// Why a jq program is refused, or gives no answer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JqError {
    /// It is no program, or uses what does not exist here.
    #[error("the jq program is invalid at line {line}, column {column}: {message}")]
    BadProgram {
        /// What is wrong.
        message: String,
        /// Where, in bytes.
        offset: usize,
        /// Line, from 1.
        line: usize,
        /// Column in characters, from 1.
        column: usize,
        /// What to do about it.
        hint: String,
    },
    /// The program ended with an error of its own, for example by indexing a number.
    #[error("the jq program failed: {message}")]
    Failed {
        /// Its text.
        message: String,
    },
    /// The input is no JSON.
    #[error("the input of the jq program is not JSON: {message}")]
    BadInput {
        /// What is wrong.
        message: String,
    },
    /// It did not end in time.
    #[error("the jq program used more than {limit_ms} ms of {} time", match clock { Clock::Cpu => "CPU", Clock::Wall => "wall-clock" })]
    TimedOut {
        /// Which clock.
        clock: Clock,
        /// The limit in milliseconds.
        limit_ms: u64,
    },
    /// Program, input or output exceed a bound.
    #[error("the jq program has more than {limit} {what}")]
    TooLarge {
        /// What: `bytes of the program`, `bytes of the input`, `levels of the input`, `bytes of output`, `outputs`,
        /// `bytes of parsed output`.
        what: &'static str,
        /// The bound.
        limit: u64,
    },
    /// It used up its memory.
    #[error("the jq program used more than {limit} bytes of {what}")]
    OutOfMemory {
        /// `memory`, or `stack`: of recursion.
        what: &'static str,
        /// The limit in bytes.
        limit: u64,
    },
    /// The evaluator broke off. A defect of it that this program meets; the next object is evaluated as if nothing had
    /// been.
    #[error("the jq program crashed its evaluator: {message}")]
    Crashed {
        /// What is known.
        message: String,
    },
    /// There is no evaluator. Not the fault of the program; to be repeated.
    #[error("the jq program cannot be evaluated now: {what}")]
    Unavailable {
        /// Why.
        what: String,
    },
}

impl JqError {
    /// Stable reason in PascalCase.
    #[must_use]
    pub fn reason(&self) -> &'static str {
        match self {
            Self::BadProgram { .. } => Code::JqBadProgram.as_str(),
            Self::Failed { .. } => Code::JqFailed.as_str(),
            Self::BadInput { .. } => Code::JqBadInput.as_str(),
            Self::TimedOut { .. } => Code::JqTimedOut.as_str(),
            Self::TooLarge { .. } => Code::JqTooLarge.as_str(),
            Self::OutOfMemory { .. } => Code::JqOutOfMemory.as_str(),
            Self::Crashed { .. } => Code::JqCrashed.as_str(),
            Self::Unavailable { .. } => Code::JqUnavailable.as_str(),
        }
    }

    /// What a user can do.
    #[must_use]
    pub fn hint(&self) -> &str {
        match self {
            Self::BadProgram { hint, .. } => hint,
            Self::Failed { .. } => "use `?` or `//` for fields that some objects do not have",
            Self::BadInput { .. } => "the object is corrupt; fetch it again",
            Self::TimedOut { .. } => "a filter is for selecting fields: move slow work into the hook",
            Self::TooLarge { .. } => "select fewer fields, or move the work into the hook",
            Self::OutOfMemory { .. } => "limit recursion and ranges, or move the work into the hook",
            Self::Crashed { .. } => "rewrite the filter, and report this as a bug",
            Self::Unavailable { .. } => "it is retried when the object next changes",
        }
    }

    /// A refusal with the place and a hint. `missing` is what the program uses and does not exist.
    pub(super) fn bad_program(program: &str, offset: usize, message: String, missing: &str) -> Self {
        let before = program.get(..offset).unwrap_or(program);
        let line = before.matches('\n').count() + 1;
        let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
        Self::BadProgram { message, offset: before.len(), line, column, hint: hint(missing).to_owned() }
    }
}

fn hint(missing: &str) -> &'static str {
    match missing.split('/').next().unwrap_or_default() {
        "env" | "$ENV" => "a filter sees nothing but its object; take settings from the values in the hook",
        "input" | "inputs" | "input_filename" | "input_line_number" => "a filter is applied to one object at a time",
        "now" | "localtime" => "a filter must return the same result for the same object; compare times in the hook",
        "halt" | "halt_error" => "use `empty` for no output and `error` for a failure",
        "debug" | "stderr" => "a filter has no output beside its result; log in the hook",
        "import" | "include" => "define the functions in the program itself",
        "" => "see the jq manual; the supported features are those of gojq",
        _ => "check the spelling and the number of arguments, separated by `;`",
    }
}
