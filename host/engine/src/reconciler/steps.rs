//! The last steps of an application other than hook runs: loading, rendering, applying and so on.

use std::collections::VecDeque;

use serde_json::{Value, json};

use crate::format::moment;

const STEPS: usize = 32;
const OUTCOME_BYTES: usize = 300;

#[derive(Debug)]
struct Step {
    what: Box<str>,
    outcome: Box<str>,
    started_unix_ms: u64,
    ms: u64,
    failed: bool,
}

/// Oldest first.
#[derive(Debug, Default)]
pub(super) struct Steps(VecDeque<Step>);

impl Steps {
    /// Adds a step that has just ended. `outcome` must be redacted: a truncated secret is not recognized later.
    pub(super) fn push(&mut self, what: &str, ms: u64, outcome: &str, failed: bool) {
        if self.0.len() == STEPS {
            self.0.pop_front();
        }
        self.0.reserve_exact(1);
        let outcome = outcome[..outcome.floor_char_boundary(OUTCOME_BYTES)].into();
        let started_unix_ms = super::now().0.saturating_sub(ms);
        self.0.push_back(Step { what: what.into(), outcome, started_unix_ms, ms, failed });
    }

    pub(super) fn document(&self) -> Value {
        let steps = self.0.iter().map(|Step { what, outcome, started_unix_ms, ms, failed }| {
            json!({"what": what, "started": moment(*started_unix_ms), "ms": ms, "outcome": outcome, "failed": failed})
        });
        steps.collect()
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn steps_and_their_outcomes_are_bounded() {
        let mut steps = super::Steps::default();
        (0..40).for_each(|number| steps.push(&number.to_string(), 5, &"€".repeat(200), false));
        let document = steps.document();
        assert_eq!((&document[0]["what"], &document[31]["what"]), (&"8".into(), &"39".into()));
        assert_eq!(document[0]["outcome"], "€".repeat(100));
    }
}
