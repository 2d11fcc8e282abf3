//! Bounds what a plan keeps of its hook runs.

use serde_json::Value;

use crate::failure::Failure;
use crate::json::memory_of;
use crate::limits::Limit;
use crate::patch_collector::{Action, Operation};
use crate::reason::Code;

/// How many times the output of one run a plan can keep.
const OUTPUTS_PER_PLAN: u64 = 8;

/// A real run drops each object after its operation. A plan keeps the state before and after each of them, for all runs.
#[derive(Debug, Clone, Default)]
pub struct PreviewMemory {
    bytes: u64,
}

impl PreviewMemory {
    /// Counts an operation with the states of its object. `output_limit` is the [`Limit::OutputMemory`] of the hook.
    ///
    /// # Errors
    /// If the plan now keeps too much.
    pub fn keep_operation<'a>(
        &mut self,
        hook: &str,
        operation: &Operation,
        states: impl IntoIterator<Item = &'a Value>,
        output_limit: u64,
    ) -> Result<(), Failure> {
        let own = match &operation.action {
            Action::Create { object }
            | Action::CreateIfNotExists { object }
            | Action::CreateOrUpdate { object }
            | Action::Update { object }
            | Action::ApplyWith { object, .. }
            | Action::Apply { object } => memory_of(object),
            Action::MergePatch { patch } | Action::JsonPatch { patch } => memory_of(patch),
            Action::JqPatch { program } => program.len(),
            Action::Delete { .. } => 0,
        };
        self.keep(hook, own + states.into_iter().map(memory_of).sum::<usize>(), output_limit)
    }

    /// Counts the values after a run that has changed them.
    ///
    /// # Errors
    /// If the plan now keeps too much.
    pub fn keep_values(&mut self, hook: &str, values: &Value, output_limit: u64) -> Result<(), Failure> {
        self.keep(hook, memory_of(values), output_limit)
    }

    fn keep(&mut self, hook: &str, bytes: usize, output_limit: u64) -> Result<(), Failure> {
        self.bytes = self.bytes.saturating_add(bytes as u64);
        let limit = output_limit.saturating_mul(OUTPUTS_PER_PLAN);
        if self.bytes <= limit {
            return Ok(());
        }
        let message = format!(
            "hook '{hook}': the changes of the hooks in this plan need more memory than {}, which is {OUTPUTS_PER_PLAN} times {}",
            Limit::OutputMemory.format(limit),
            Limit::OutputMemory,
        );
        let hint = "each operation counts with its whole object, so combine those on one object, or raise the limit";
        Err(Code::HookMemoryExceeded.failure(message).hint(hint))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::identity::ObjectRef;

    #[test]
    fn all_runs_share_the_bound_and_each_operation_counts_with_its_object() {
        const LIMIT: u64 = 1 << 20;
        let large = json!("x".repeat(1_000_000));
        let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}});
        let operation = Operation {
            target: ObjectRef::of(&object).unwrap(),
            action: Action::MergePatch { patch: large.clone() },
            subresource: None,
            ignore_missing_object: false,
            on_failure: false,
        };
        let mut memory = PreviewMemory::default();
        memory.keep_operation("a", &operation, [&large, &large], LIMIT).unwrap();
        memory.keep_operation("b", &operation, [&large, &large], LIMIT).unwrap();
        memory.keep_values("b", &large, LIMIT).unwrap();
        memory.keep_values("c", &large, LIMIT).unwrap();
        let failure = memory.clone().keep_values("d", &large, LIMIT).unwrap_err();
        assert_eq!(failure.reason, "HookMemoryExceeded");
        assert!(failure.message.ends_with("8Mi, which is 8 times limits.outputMemory"), "{}", failure.message);
        memory.keep_values("d", &large, 2 * LIMIT).unwrap();
    }
}
