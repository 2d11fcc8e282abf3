//! Applies the operations of a run in order, within its time limit.

use barbless_cluster::{Cluster, HookWrite, HookWriter};
use barbless_lifecycle::gate::AdmittedOperations;
use barbless_package::failure::Failure;
use barbless_package::limits::SETTLING_GRACE;
use barbless_package::patch_collector::{AfterFailure, OUTCOME_UNKNOWN, Operation, OperationResult};
use futures::future::BoxFuture;

use super::foreground;
use crate::reconciler::hook_run::{HookRunner, Interruption, Results, Until, skipped};
use crate::reconciler::package::jq::JqPatches;

#[cfg(test)]
mod tests;

/// Carries out the operations of one run.
pub(super) trait Perform: Sync {
    /// See [`HookWriter::precheck`].
    fn precheck<'a>(&'a self, operations: &'a [Operation]) -> BoxFuture<'a, Option<(usize, OperationResult)>>;

    fn perform<'a>(&'a self, operation: &'a Operation) -> BoxFuture<'a, OperationResult>;
}

/// Applies the operations of an application to its cluster.
pub(super) struct OperationExecutor<'a> {
    pub(super) runner: &'a HookRunner,
    pub(super) hook: &'a str,
    pub(super) writer: HookWriter,
    pub(super) admitted: AdmittedOperations,
    pub(super) jq: JqPatches<'a>,
    /// Set if foreground deletions are waited for.
    pub(super) waits_on: Option<&'a Cluster>,
}

impl OperationExecutor<'_> {
    /// Keeps what shows whether the hook triggers itself.
    fn note(&self, write: HookWrite) -> OperationResult {
        let Self { runner, hook, .. } = *self;
        if let Some(version) = write.version {
            runner.bindings.with_own_writes(hook, |it| it.note_write(version));
        }
        write.result
    }
}

impl Perform for OperationExecutor<'_> {
    fn precheck<'a>(&'a self, operations: &'a [Operation]) -> BoxFuture<'a, Option<(usize, OperationResult)>> {
        Box::pin(self.writer.precheck(operations, &self.jq))
    }

    fn perform<'a>(&'a self, operation: &'a Operation) -> BoxFuture<'a, OperationResult> {
        Box::pin(async move {
            let result = match self.writer.apply(operation, &self.jq, &self.admitted).await {
                Ok(write) => self.note(write),
                Err(Failure { reason, message, .. }) => OperationResult::Failed { reason, message },
            };
            if let (Some(cluster), OperationResult::Done) = (self.waits_on, &result) {
                foreground::wait_until_gone(cluster, operation).await;
            }
            result
        })
    }
}

/// Applies nothing if an operation is denied. Otherwise it carries them out in order, until it has to end. The one that is
/// under way then has a moment to end, so that what became of it is known. Gives the results of all, and why it ended if something
/// is left undone by that.
pub(super) async fn carry_out(
    operations: Vec<Operation>,
    after_failure: impl Fn() -> AfterFailure,
    until: &Until<'_>,
    executor: &impl Perform,
) -> (Results, Option<Interruption>) {
    // A hook that continues after a failure wants the other operations applied.
    if operations.len() > 1 && after_failure() == AfterFailure::Stop {
        let denied = tokio::select! {
            biased;
            why = until.reached() => return (skipped(&operations), Some(why)),
            denied = executor.precheck(&operations) => denied,
        };
        if let Some((position, result)) = denied {
            let mut results = skipped(&operations);
            results[position].1 = result;
            return (results, None);
        }
    }
    let mut results = Vec::with_capacity(operations.len());
    let mut interruption = None;
    // Set once something has failed.
    let mut policy: Option<AfterFailure> = None;
    for operation in operations {
        let failed = policy.is_some_and(|it| it.skips(&results, &operation));
        if !failed && interruption.is_none() {
            interruption = until.is_reached();
        }
        if failed || interruption.is_some() {
            results.push((operation, OperationResult::Skipped));
            continue;
        }
        let result = {
            let mut work = executor.perform(&operation);
            tokio::select! {
                biased;
                result = &mut work => result,
                why = until.reached() => match tokio::time::timeout(SETTLING_GRACE, &mut work).await {
                    Ok(result) => result,
                    Err(_elapsed) => {
                        interruption = Some(why);
                        let message = "the API server did not respond before the deadline".to_owned();
                        OperationResult::Failed { reason: OUTCOME_UNKNOWN.to_owned(), message }
                    }
                },
            }
        };
        if matches!(result, OperationResult::Failed { .. }) {
            policy.get_or_insert_with(&after_failure);
        }
        results.push((operation, result));
    }
    (results, interruption)
}
