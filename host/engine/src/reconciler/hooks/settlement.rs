//! What follows the return of a hook: its output is validated, stored as unfinished, applied and committed.

use barbless_domain::action::ActionProgress;
use barbless_domain::event::{Answer, Failure};
use barbless_domain::operation::{AfterFailure, Operation, OperationResult};
use barbless_domain::reason::Code;
use barbless_domain::run::{RunEffects, RunOutcome};
use barbless_domain::values::derived::Derived;
use barbless_domain::values::unfinished::UnfinishedRun;
use tokio::sync::MutexGuard;

use super::data_loss::{self, OperationRules};
use super::execution::{Interruption, OperationExecutor, Results, Until, carry_out};
use super::placeholders::check_placeholders;
use super::{HookRunner, Refusal, ValueStorage, check, check_discarded, interrupted, skipped};
use crate::reconciler::environment::into_failure;
use crate::reconciler::environment::stop::Stop;
use crate::reconciler::gate::policy;
use crate::reconciler::package::jq::JqPatches;
use crate::reconciler::package::values::{check_values, commit_values};
use crate::reconciler::package::{LoadedPackage, unrecorded};

/// A run whose hook has returned.
pub(super) struct ReturnedRun<'a> {
    pub(super) hook: &'a str,
    pub(super) outcome: &'a RunOutcome,
    /// Set if it can derive values.
    pub(super) derived: Option<&'a Derived>,
    /// The ID of its request, if that is stored.
    pub(super) action: Option<&'a str>,
}

/// A settlement that has ended before its commit, with what became of each operation.
type Unsettled = (Results, Refusal);

struct Settlement<'a> {
    runner: &'a HookRunner,
    package: &'a LoadedPackage,
    run: ReturnedRun<'a>,
    /// Without the failure of a hook that answers "not yet": its operations have to succeed like any others.
    effects: RunEffects<'a>,
    not_yet: Option<Failure>,
    storage: ValueStorage,
    stop: &'a Stop,
}

/// Operations that the grant and the gate allow.
struct Validated<'a> {
    operations: Vec<Operation>,
    executor: OperationExecutor<'a>,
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

/// A run whose first operation can begin.
struct Stored<'a> {
    values: StoredValues,
    /// Runs that change values commit one at a time.
    _turn: Option<MutexGuard<'a, ()>>,
}

/// Returns the results of all operations, and whether values have changed.
pub(super) async fn settle(
    runner: &HookRunner,
    package: &LoadedPackage,
    run: ReturnedRun<'_>,
    rules: &OperationRules,
    storage: ValueStorage,
    stop: &Stop,
) -> (Results, Result<bool, Refusal>) {
    let mut effects = run.outcome.effects(run.hook);
    let not_yet = effects.failure.take_if(|_| run.outcome.end.is_not_yet());
    let settlement = Settlement { runner, package, run, effects, not_yet, storage, stop };
    let steps = async {
        let until = Until::from_now(stop);
        let validated = settlement.validate(rules, &until).await?;
        let stored = settlement.store(&validated.operations, &until).await?;
        let results = settlement.apply(validated, &stored).await?;
        let verdict = settlement.commit(&stored, &results).await;
        Ok::<_, Unsettled>((results, verdict))
    };
    steps.await.unwrap_or_else(|(results, refusal)| (results, Err(refusal)))
}

impl<'a> Settlement<'a> {
    /// Nothing is applied. A run that has failed keeps its own error.
    fn refused(&self, refusal: Refusal) -> Unsettled {
        (skipped(&self.effects.operations), self.effects.failure.clone().map_or(refusal, Refusal::Run))
    }

    fn interrupted(&self, why: Interruption) -> Unsettled {
        let results = skipped(&self.effects.operations);
        let refusal = Refusal::unsettled(self.run.hook, &why, &results);
        (results, refusal)
    }

    /// Checks ask the cluster, which may not answer.
    async fn in_time<T>(&self, until: &Until<'_>, work: impl Future<Output = T>) -> Result<T, Unsettled> {
        tokio::select! {
            biased;
            result = Box::pin(work) => Ok(result),
            why = until.reached() => Err(self.interrupted(why)),
        }
    }

    async fn validate(&self, rules: &OperationRules, until: &Until<'_>) -> Result<Validated<'a>, Unsettled> {
        let Self { runner, package, run: ReturnedRun { hook, outcome, .. }, .. } = *self;
        check_placeholders(&runner.env, package, hook, outcome).map_err(|it| self.refused(Refusal::Denied(it)))?;
        let mut operations = Vec::with_capacity(self.effects.operations.len());
        for (index, operation) in self.effects.operations.iter().enumerate() {
            let checked = self.in_time(until, check(&runner.env, package, operation)).await?;
            operations.push(checked.map_err(|failure| self.denied(index, failure))?);
        }
        let jq = JqPatches::new(&runner.packages);
        if !operations.is_empty() {
            self.validate_programs(&jq, until).await?;
        }
        let writer = policy::hook_writer(&runner.gate, package.origin(), runner.packages.hook_managers(hook));
        let admitted = self.in_time(until, data_loss::admit(runner, &writer, hook, rules, &operations)).await?;
        let admitted = admitted.map_err(|answer| match answer {
            Answer::NeedsApproval(pending) => self.refused(Refusal::NeedsApproval(pending)),
            answer => self.refused(Refusal::Operation(into_failure(&answer))),
        })?;
        let waits_on = package.follows_addon_operator(hook).then_some(&runner.env.cluster);
        Ok(Validated { operations, executor: OperationExecutor { runner, hook, writer, admitted, jq, waits_on } })
    }

    fn denied(&self, index: usize, failure: Failure) -> Unsettled {
        let hook = self.run.hook;
        let number = index + 1;
        let result = OperationResult::Failed { reason: failure.reason.clone(), message: failure.message.clone() };
        if self.effects.failure.is_some() {
            let application = &self.runner.env.id;
            let reason = &failure.reason;
            tracing::warn!(%application, hook, reason, operation = number, "an operation of a failed run is refused");
        }
        let message = format!("hook '{hook}': operation {number}: {}", failure.message);
        let (mut results, refusal) = self.refused(Refusal::Denied(Failure { message, ..failure }));
        if self.effects.failure.is_none() {
            results[index].1 = result;
        }
        (results, refusal)
    }

    /// Checks the jq programs, and the operations that a failed run discards.
    async fn validate_programs(&self, jq: &JqPatches<'_>, until: &Until<'_>) -> Result<(), Unsettled> {
        let Self { runner, package, run: ReturnedRun { hook, outcome, .. }, .. } = *self;
        let RunEffects { operations: wanted, failure: failed, .. } = &self.effects;
        if let Some(failed) = failed {
            let checked = self.in_time(until, check_discarded(&runner.env, package, hook, outcome, jq)).await;
            checked.unwrap_or_else(|_| Err(failed.clone())).map_err(|it| (skipped(wanted), Refusal::Run(it)))?;
        }
        let Some((operation, invalid)) = self.in_time(until, jq.first_invalid(wanted)).await? else { return Ok(()) };
        let Failure { reason, message, hint, .. } = invalid;
        let failure = Failure { hint, ..Failure::new(&reason, format!("hook '{hook}': {operation}: {message}")) };
        let mut results = skipped(wanted);
        if let Some((_, result)) = results.iter_mut().find(|(it, _)| it == operation) {
            *result = OperationResult::Failed { reason, message };
        }
        let withheld = failed.as_ref().and_then(|_| outcome.withheld_by(hook, &failure));
        Err((results, withheld.map_or(Refusal::Operation(failure), Refusal::Run)))
    }

    fn ends_action(&self) -> bool {
        self.run.action.is_some() && self.run.outcome.end.is_ok()
    }

    fn set_progress(&self, progress: ActionProgress) {
        if let Some(id) = self.run.action {
            unrecorded::actions::set_progress(&self.runner.packages, id, progress);
        }
    }

    /// Waits for the turn to commit, and checks the values then.
    async fn take_turn(&self, has_operations: bool) -> Result<Stored<'a>, Unsettled> {
        let Self { runner, stop, run: ReturnedRun { hook, derived, .. }, .. } = *self;
        if self.effects.values.is_empty() && !self.ends_action() && derived.is_none() {
            return Ok(Stored { values: StoredValues::NotHere, _turn: None });
        }
        // Others hold it for as long as their own operations take, which is bounded.
        let turn = tokio::select! {
            turn = runner.packages.committing.lock() => turn,
            () = stop.operations.cancelled() => return Err(self.interrupted(Interruption::Stopped(stop.operations_why()))),
        };
        let changes_values = check_values(&runner.packages, hook, self.effects.values, derived)
            .map_err(|failure| (skipped(&self.effects.operations), Refusal::Output(failure)))?;
        let values = match self.storage {
            ValueStorage::Secret if self.ends_action() || (changes_values && has_operations) => StoredValues::Ahead,
            ValueStorage::Secret if changes_values => StoredValues::AtCommit,
            ValueStorage::Secret | ValueStorage::Memory | ValueStorage::StoredRun => StoredValues::NotHere,
        };
        Ok(Stored { values, _turn: Some(turn) })
    }

    async fn store(&self, operations: &[Operation], until: &Until<'_>) -> Result<Stored<'a>, Unsettled> {
        let Self { runner, package, run: ReturnedRun { hook, derived, action, .. }, .. } = *self;
        let stored = self.take_turn(!operations.is_empty()).await?;
        if self.not_yet.is_some() {
            self.set_progress(ActionProgress::Waiting);
        }
        if stored.values == StoredValues::Ahead {
            let run = UnfinishedRun {
                hook: hook.to_owned(),
                input_digest: interrupted::input_digest(runner, package, hook),
                operations: operations.to_vec(),
                values: self.effects.values.to_vec(),
                derived: derived.cloned(),
                action: action.map(str::to_owned),
            };
            unrecorded::begin_run(&runner.packages, run);
            self.set_progress(ActionProgress::Finishing);
        }
        // Also without values of its own: the operations may copy those of another hook.
        if self.storage == ValueStorage::Memory || operations.is_empty() {
            return Ok(stored);
        }
        let refusal = match self.in_time(until, unrecorded::require_saved(&runner.packages, hook)).await {
            Ok(Ok(())) => return Ok(stored),
            Ok(Err(failure)) => Refusal::Operation(failure),
            Err((_, refusal)) => refusal,
        };
        self.end_stored_run(&stored, Some(&refusal), &[]);
        Err(self.refused(refusal))
    }

    async fn apply(&self, validated: Validated<'_>, stored: &Stored<'_>) -> Result<Results, Unsettled> {
        let hook = self.run.hook;
        let after_failure = || AfterFailure::of(&self.package.package.source, hook);
        let (results, interruption) =
            carry_out(validated.operations, after_failure, &Until::from_now(self.stop), &validated.executor).await;
        let Some(why) = interruption else { return Ok(results) };
        if stored.values == StoredValues::Ahead {
            unrecorded::postpone_run(&self.runner.packages, hook, &results);
        }
        let refusal = Refusal::unsettled(hook, &why, &results);
        Err((results, refusal))
    }

    async fn commit(&self, stored: &Stored<'_>, results: &Results) -> Result<bool, Refusal> {
        let packages = &self.runner.packages;
        let hook = self.run.hook;
        let refused = results.iter().find_map(|(operation, result)| match result {
            OperationResult::Failed { reason, message } => {
                let place = format!("{operation}: ");
                let message = message.strip_prefix(&place).unwrap_or(message);
                Some(Refusal::Operation(Failure::new(reason, format!("hook '{hook}': {place}{message}"))))
            }
            _ => None,
        });
        let earlier = (stored.values == StoredValues::AtCommit).then(|| unrecorded::checkpoint(packages));
        let failed = self.effects.failure.clone().map(Refusal::Run);
        let verdict = match failed.or(refused).or_else(|| self.not_yet.clone().map(Refusal::Run)) {
            Some(refusal) => Err(refusal),
            None => commit_values(packages, hook, self.effects.values, self.run.derived).map_err(Refusal::Output),
        };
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
        self.end_stored_run(stored, verdict.as_ref().err(), results);
        verdict
    }

    fn end_stored_run(&self, stored: &Stored<'_>, refusal: Option<&Refusal>, results: &[(Operation, OperationResult)]) {
        let packages = &self.runner.packages;
        let hook = self.run.hook;
        if stored.values != StoredValues::Ahead {
            return;
        }
        if self.ends_action() && refusal.is_some_and(Refusal::is_outage) {
            return unrecorded::postpone_run(packages, hook, results);
        }
        if refusal.is_some() {
            // The message is not redacted yet, so the caller stores the whole failure.
            let failure = Code::HookOperationRefused.failure(format!("hook '{hook}' has failed"));
            self.set_progress(ActionProgress::Failed(failure));
        }
        unrecorded::end_run(packages, hook);
    }
}
