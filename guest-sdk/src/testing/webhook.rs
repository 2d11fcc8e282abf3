//! Tests of webhook runs; [`crate::webhook`] has examples.

use serde_json::{Value, json};

use super::{Outcome, State, TestContext, panic_with};
use crate::optional::Verdict;
use crate::webhook::{Admission, Allowed, Answer};
use crate::{Cause, Error, Result};

impl TestContext {
    /// The API server calls the validating binding of this name.
    #[must_use]
    pub fn validating(mut self, binding: impl Into<String>, request: &Admission) -> Self {
        self.state.request = json!(request);
        self.cause(Cause::Validating(binding.into()))
    }

    /// The API server calls the mutating binding of this name.
    #[must_use]
    pub fn mutating(mut self, binding: impl Into<String>, request: &Admission) -> Self {
        self.state.request = json!(request);
        self.cause(Cause::Mutating(binding.into()))
    }

    /// The API server calls the conversion binding of this name for these objects in `<group>/<version>`.
    #[must_use]
    pub fn conversion(mut self, binding: impl Into<String>, objects: &[Value], api_version: &str) -> Self {
        self.state.request = json!({"desiredAPIVersion": api_version, "objects": objects});
        self.cause(Cause::Conversion(binding.into()))
    }
}

impl Outcome {
    /// What a validating or mutating hook decided.
    ///
    /// # Panics
    /// If the run failed or was of another kind.
    #[track_caller]
    pub fn verdict(&self) -> Verdict {
        match self.answer() {
            Answer::Allow(allowed) => Verdict::Allow(allowed.warnings.clone()),
            Answer::Deny(reason) => Verdict::reject(reason),
            Answer::Converted(_) => panic_with("a conversion has no verdict"),
        }
    }

    /// The objects as the hook left them: all of a conversion, the one of a request that it allowed, none otherwise.
    ///
    /// # Panics
    /// If the run failed or was not a webhook run.
    #[track_caller]
    pub fn objects(&self) -> Vec<Value> {
        let parse = |text: &String| serde_json::from_str(text).expect("this crate wrote it");
        match self.answer() {
            Answer::Allow(Allowed { object, .. }) => {
                vec![object.as_ref().map_or_else(|| self.request["object"].clone(), parse)]
            }
            Answer::Deny(_) => Vec::new(),
            Answer::Converted(objects) => objects.iter().map(parse).collect(),
        }
    }

    #[track_caller]
    fn answer(&self) -> &Answer {
        match (&self.result, &self.answer) {
            (Ok(()), Some(answer)) => answer,
            (result, _) => panic_with(&format!("the hook did not respond; it returned {result:?}")),
        }
    }
}

/// Fails a webhook run as the host would.
pub(super) fn check(state: &State, values_before: &Value) -> Result<()> {
    let pure = state.operations.is_empty() && state.values == *values_before;
    if state.request.is_null() || (pure && state.answers.len() == 1) {
        return Ok(());
    }
    Err(Error::new("HookBadOutput", "a webhook run must respond once and cannot request operations or change values"))
}
