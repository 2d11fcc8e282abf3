//! The last steps of an application other than hook runs: loading, rendering, applying and so on.

use std::collections::VecDeque;

use crate::documents::Step;
use crate::format::moment;
use crate::reconciler::environment::clock::now;

const STEPS: usize = 32;
const OUTCOME_BYTES: usize = 300;

/// Oldest first.
#[derive(Debug, Default)]
pub(super) struct Steps(pub(super) VecDeque<Step>);

impl Steps {
    /// Adds a step that has just ended. `outcome` must be redacted: a truncated secret is not recognized later.
    pub(super) fn push(&mut self, what: &str, ms: u64, outcome: &str, failed: bool) {
        if self.0.len() == STEPS {
            self.0.pop_front();
        }
        self.0.reserve_exact(1);
        let outcome = outcome[..outcome.floor_char_boundary(OUTCOME_BYTES)].into();
        let started = moment(now().0.saturating_sub(ms));
        self.0.push_back(Step { what: what.into(), outcome, started, ms, failed });
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn steps_and_their_outcomes_are_bounded() {
        let mut steps = super::Steps::default();
        (0..40).for_each(|number| steps.push(&number.to_string(), 5, &"€".repeat(200), false));
        assert_eq!([&steps.0[0].what, &steps.0[31].what], ["8", "39"]);
        assert_eq!(steps.0[0].outcome, "€".repeat(100));
    }
}
