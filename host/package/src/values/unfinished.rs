//! A run of a hook that is stored before its operations, so that another process can finish it.
//!
//! Its values alone would not do: a hook that finds them set does not repeat the operations that were never applied.

use serde::{Deserialize, Serialize};

use super::Patches;
use crate::patch_collector::{Action, Operation, OperationResult};
use crate::run::{RunEnd, RunOutcome, Usage, ValuesChange};

/// A successful run whose values are not committed yet, and whose operations may be partly applied.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UnfinishedRun {
    /// The hook.
    pub hook: String,
    /// The digest of the hook's code and of the settings.
    pub input_digest: String,
    /// The operations that are not known to be applied.
    pub operations: Vec<Operation>,
    /// Its changes to the values.
    pub values: Vec<ValuesChange>,
    /// Which of them are derived, if the run can derive values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub derived: Option<super::derived::Derived>,
    /// The ID of the request that it ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub action: Option<String>,
}

impl UnfinishedRun {
    /// What is left to do. An object that the run creates may exist already.
    #[must_use]
    pub fn outcome(&self) -> RunOutcome {
        let repeatable = |operation: &Operation| match &operation.action {
            Action::Create { object } => {
                Operation { action: Action::CreateIfNotExists { object: object.clone() }, ..operation.clone() }
            }
            _ => operation.clone(),
        };
        let mut outcome = RunOutcome::new(RunEnd::Ok, Usage::default());
        outcome.operations = self.operations.iter().map(repeatable).collect();
        outcome.add_stored_changes(self.values.clone());
        outcome
    }

    /// Drops the first operations as far as these results say that they are applied.
    pub fn advance(&mut self, results: &[(Operation, OperationResult)]) {
        let is_applied =
            |result: &OperationResult| matches!(result, OperationResult::Done | OperationResult::Unchanged);
        let applied = results.iter().take_while(|(_, result)| is_applied(result)).count();
        self.operations.drain(..applied.min(self.operations.len()));
    }
}

impl Patches {
    /// Adds the values of a run whose hook is gone. [`Self::for_hooks`] keeps those that it wrote to a Secret.
    pub fn add_abandoned(&mut self, run: &UnfinishedRun) {
        for change in &run.values {
            self.store(&run.hook, change);
        }
        self.mark_written(&run.operations);
    }
}
