//! The writer that changes the cluster. The order is fixed: pass the data check, store the run as unfinished, apply the
//! operations in order, and commit the values.

use barbless_lifecycle::event::{Answer, Failure};
use barbless_package::hook::action::ActionProgress;
use barbless_package::patch_collector::{AfterFailure, Operation, OperationResult};
use barbless_package::reason::Code;
use barbless_package::values::digest;
use barbless_package::values::unfinished::UnfinishedRun;
use futures::future::BoxFuture;
use serde_json::json;

use super::data_loss::{self, OperationRules};
use super::execution::{OperationExecutor, carry_out};
use crate::reconciler::environment::into_failure;
use crate::reconciler::gate::policy;
use crate::reconciler::hook_run::{
    Accepted, Callee, Destination, Output, Refusal, Results, Settled, Unsettled, Until, Writer,
};
use crate::reconciler::package::unrecorded;

/// Where the values of a run are kept.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ValueStorage {
    /// Only in this process, because the release is being removed.
    Memory,
    /// In the Secret of unrecorded values too.
    Secret,
    /// That Secret has the run already: it was interrupted.
    StoredRun,
}

/// When the values of a run are stored.
#[derive(Clone, Copy, PartialEq, Eq)]
enum StoredValues {
    /// With the whole run, before its first operation.
    Ahead,
    /// At the commit, which is undone if that fails. The run has no operations.
    AtCommit,
    /// There are none, or the caller stores them.
    NotHere,
}

/// Applies operations, and stores values.
pub(crate) struct LiveWriter<'a> {
    pub(crate) rules: &'a OperationRules,
    pub(crate) storage: ValueStorage,
    /// The ID of the run's request, if that is stored.
    pub(crate) action: Option<&'a str>,
}

/// See [`UnfinishedRun::input_digest`].
pub(crate) fn input_digest(Callee { runner, package, hook }: Callee<'_>) -> String {
    let code = package.components.get(hook).map(|it| &it.digest);
    digest(&json!([code, runner.packages.documents().settings_digest]))
}

impl Writer for LiveWriter<'_> {
    fn destination(&self) -> Destination {
        Destination::Cluster
    }

    fn write<'a>(&'a mut self, output: &'a Output<'a>, accepted: Accepted<'a>) -> BoxFuture<'a, Settled> {
        Box::pin(async move {
            self.apply(output, accepted).await.unwrap_or_else(|(results, refusal)| (results, Err(refusal)))
        })
    }
}

impl LiveWriter<'_> {
    async fn apply(&self, output: &Output<'_>, accepted: Accepted<'_>) -> Result<Settled, Unsettled> {
        let Callee { runner, package, hook } = output.callee;
        let Accepted { operations, jq, changes_values, turn, .. } = accepted;
        let _turn = match turn {
            None if self.ends_action(output) => Some(output.take_turn().await?),
            turn => turn,
        };
        let until = Until::from_now(output.stop);
        let writer = policy::hook_writer(&runner.gate, package.origin(), runner.packages.hook_managers(hook));
        let admitted = output.in_time(&until, data_loss::admit(output, &writer, self.rules, &operations)).await?;
        let admitted = admitted.map_err(|answer| match answer {
            Answer::NeedsApproval(pending) => output.refused(Refusal::NeedsApproval(pending)),
            answer => output.refused(Refusal::Operation(into_failure(&answer))),
        })?;
        let stored = self.store(output, &operations, changes_values, &until).await?;
        let waits_on = package.follows_addon_operator(hook).then_some(&runner.env.cluster);
        let executor = OperationExecutor { runner, hook, writer, admitted, jq, waits_on };
        let after_failure = || AfterFailure::of(&package.package.source, hook);
        let (results, interruption) =
            carry_out(operations, after_failure, &Until::from_now(output.stop), &executor).await;
        let verdict = match interruption {
            None => self.commit(output, stored, &results).await,
            Some(why) => {
                if stored == StoredValues::Ahead {
                    unrecorded::postpone_run(&runner.packages, hook, &results);
                }
                Err(Refusal::unsettled(hook, &why, &results))
            }
        };
        Ok((results, verdict))
    }

    fn ends_action(&self, output: &Output<'_>) -> bool {
        self.action.is_some() && output.outcome.end.is_ok()
    }

    fn set_progress(&self, output: &Output<'_>, progress: ActionProgress) {
        if let Some(id) = self.action {
            unrecorded::actions::set_progress(&output.callee.runner.packages, id, progress);
        }
    }

    async fn store(
        &self,
        output: &Output<'_>,
        operations: &[Operation],
        changes_values: bool,
        until: &Until<'_>,
    ) -> Result<StoredValues, Unsettled> {
        let Callee { runner, hook, .. } = output.callee;
        let is_ahead = self.ends_action(output) || (changes_values && !operations.is_empty());
        let stored = match self.storage {
            ValueStorage::Secret if is_ahead => StoredValues::Ahead,
            ValueStorage::Secret if changes_values => StoredValues::AtCommit,
            ValueStorage::Secret | ValueStorage::Memory | ValueStorage::StoredRun => StoredValues::NotHere,
        };
        if output.not_yet.is_some() {
            self.set_progress(output, ActionProgress::Waiting);
        }
        if stored == StoredValues::Ahead {
            let run = UnfinishedRun {
                hook: hook.to_owned(),
                input_digest: input_digest(output.callee),
                operations: operations.to_vec(),
                values: output.effects.values.to_vec(),
                derived: output.derived.cloned(),
                action: self.action.map(str::to_owned),
            };
            unrecorded::begin_run(&runner.packages, run);
            self.set_progress(output, ActionProgress::Finishing);
        }
        // Also without values of its own: the operations may copy those of another hook.
        if self.storage == ValueStorage::Memory || operations.is_empty() {
            return Ok(stored);
        }
        let refusal = match output.in_time(until, unrecorded::require_saved(&runner.packages, hook)).await {
            Ok(Ok(())) => return Ok(stored),
            Ok(Err(failure)) => Refusal::Operation(failure),
            Err((_, refusal)) => refusal,
        };
        self.end_stored_run(output, stored, Some(&refusal), &[]);
        Err(output.refused(refusal))
    }

    async fn commit(&self, output: &Output<'_>, stored: StoredValues, results: &Results) -> Result<bool, Refusal> {
        let (packages, hook) = (&output.callee.runner.packages, output.callee.hook);
        let refused = results.iter().find_map(|(operation, result)| match result {
            OperationResult::Failed { reason, message } => {
                let place = format!("{operation}: ");
                let message = message.strip_prefix(&place).unwrap_or(message);
                Some(Refusal::Operation(Failure::new(reason, format!("hook '{hook}': {place}{message}"))))
            }
            _ => None,
        });
        let earlier = (stored == StoredValues::AtCommit).then(|| unrecorded::checkpoint(packages));
        // A run that has failed keeps its own error.
        let verdict = refused.filter(|_| output.effects.failure.is_none()).map_or_else(|| output.commit(), Err);
        // In this order, no write of the Secret lacks both the run and its values.
        if self.storage != ValueStorage::Memory && matches!(verdict, Ok(true)) {
            unrecorded::note_changed(packages);
        }
        if let Some(earlier) = earlier
            && let Err(failure) = Box::pin(unrecorded::require_saved(packages, hook)).await
        {
            earlier.restore(packages);
            return Err(Refusal::Operation(failure));
        }
        self.end_stored_run(output, stored, verdict.as_ref().err(), results);
        verdict
    }

    fn end_stored_run(
        &self,
        output: &Output<'_>,
        stored: StoredValues,
        refusal: Option<&Refusal>,
        results: &[(Operation, OperationResult)],
    ) {
        let (packages, hook) = (&output.callee.runner.packages, output.callee.hook);
        if stored != StoredValues::Ahead {
            return;
        }
        if self.ends_action(output) && refusal.is_some_and(Refusal::is_outage) {
            return unrecorded::postpone_run(packages, hook, results);
        }
        if refusal.is_some() {
            // The message is not redacted yet, so the caller stores the whole failure.
            let failure = Code::HookOperationRefused.failure(format!("hook '{hook}' has failed"));
            self.set_progress(output, ActionProgress::Failed(failure));
        }
        unrecorded::end_run(packages, hook);
    }
}
