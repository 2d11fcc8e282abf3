//! What a language of custom checks has to provide, and the limits that its programs run under.

use std::time::Duration;

use serde_json::Value;

use crate::verdict::{Health, Verdict};

/// Bytes of the message of a custom check; the rest is cut off.
const MESSAGE_BYTES: usize = 4096;

/// Compiles custom checks.
pub trait Engine {
    /// Compiles one check.
    ///
    /// # Errors
    /// What is wrong with the source, with the line if that is known.
    fn compile(&self, source: &str, libraries: Libraries) -> Result<Box<dyn Program>, String>;
}

/// A compiled check. Nothing that one evaluation does is visible to another.
pub trait Program: Send + Sync {
    /// Judges an object at the time `now`, in seconds since 1970. Blocks until the check ends or is stopped.
    fn evaluate(&self, object: &Value, now: i64, limits: Limits) -> Evaluation;
}

/// The standard libraries that a script sees: Argo CD's `useOpenLibs`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Libraries {
    /// The base functions, `table`, and `require("os")`.
    #[default]
    Closed,
    /// Also `string`, `math`, `coroutine` and `os`.
    Open,
}

/// What one evaluation may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Wall-clock time.
    pub deadline: Duration,
    /// Memory, beyond that of the object.
    pub memory_bytes: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { deadline: Duration::from_secs(1), memory_bytes: 16 << 20 }
    }
}

/// Why a check gave no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScriptError {
    /// It was stopped at its deadline.
    #[error("the health check exceeded its deadline")]
    Deadline,
    /// It was stopped at its memory limit.
    #[error("the health check exceeded its memory limit")]
    Memory,
    /// It raised an error, or returned something that is no verdict.
    #[error("{0}")]
    Failed(String),
}

/// What came of one evaluation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evaluation {
    /// The answer. None is Argo CD's empty status: the object does not count, and no other check is asked.
    pub answer: Result<Option<Health>, ScriptError>,
    /// The check asked for the time.
    pub read_clock: bool,
}

impl Evaluation {
    /// Whether the same object may get another answer later, so that this one must not be cached for good.
    pub fn is_transient(&self) -> bool {
        self.read_clock || self.answer == Err(ScriptError::Deadline)
    }

    /// The health of the object, with a message of at most 4 KiB. A check that failed is Unknown, with the reason.
    pub fn into_health(self) -> Option<Health> {
        let health = self.answer.unwrap_or_else(|error| Some(Health::new(Verdict::Unknown, error.to_string())));
        health.map(|health| health.truncated(MESSAGE_BYTES))
    }
}
