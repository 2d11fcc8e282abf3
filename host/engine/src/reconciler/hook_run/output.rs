//! Checks the operations and values of a hook, and passes them to a writer.

use std::borrow::Borrow;

use barbless_package::failure::Failure;
use barbless_package::grant::Scope;
use barbless_package::patch_collector::{Operation, OperationResult};
use barbless_package::reason::Code;
use barbless_package::run::{RunEffects, RunOutcome};
use barbless_package::values::derived::Derived;
use futures::future::BoxFuture;
use tokio::sync::MutexGuard;

use super::placeholders::check_placeholders;
use super::{Callee, Interruption, Refusal, Until, denial};
use crate::reconciler::environment::stop::Stop;
use crate::reconciler::package::jq::JqPatches;
use crate::reconciler::package::values::{check_values, commit_values};

/// What became of each operation.
pub(crate) type Results = Vec<(Operation, OperationResult)>;

/// The results, and whether the values have changed.
pub(crate) type Settled = (Results, Result<bool, Refusal>);

/// An output that has not come to its commit.
pub(crate) type Unsettled = (Results, Refusal);

/// What a writer changes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Destination {
    /// The cluster and the values, or a prediction of them.
    Cluster,
    /// The same for a test. Its cluster lacks the CRDs of other packages, so an unknown kind counts as namespaced.
    TestCluster,
    /// The rendered objects. The writer checks the edited ones, because the grant is about those.
    Render,
    /// The response to the API server. The sandbox fails a run that has other output.
    Reply,
}

impl Destination {
    pub(super) fn is_cluster(self) -> bool {
        matches!(self, Self::Cluster | Self::TestCluster)
    }
}

/// Takes the output of a hook that has passed the checks.
pub(crate) trait Writer: Send {
    fn destination(&self) -> Destination;

    /// Gets each operation with the result of its check, and says whether to go on. A writer that only reports can go on after
    /// a refusal, to report all of them. That operation is not among the accepted ones.
    fn goes_on_after(&mut self, _operation: &Operation, refusal: Option<&Failure>) -> bool {
        refusal.is_none()
    }

    fn write<'a>(&'a mut self, output: &'a Output<'a>, accepted: Accepted<'a>) -> BoxFuture<'a, Settled>;
}

/// What a hook has returned.
pub(crate) struct Output<'a> {
    pub(crate) callee: Callee<'a>,
    pub(crate) outcome: &'a RunOutcome,
    /// Without the failure of a hook that answers "not yet": its operations have to succeed like any others.
    pub(crate) effects: RunEffects<'a>,
    pub(crate) not_yet: Option<Failure>,
    /// Set if the run can derive values.
    pub(crate) derived: Option<&'a Derived>,
    pub(crate) stop: &'a Stop,
}

/// An output that has passed the checks.
pub(crate) struct Accepted<'a> {
    /// Each has the namespace that the hook left out, if it is for a cluster.
    pub(crate) operations: Vec<Operation>,
    /// Has their programs.
    pub(crate) jq: JqPatches<'a>,
    pub(crate) changes_values: bool,
    /// Runs that set values commit one at a time, so they stay valid while this is held.
    pub(crate) turn: Option<MutexGuard<'a, ()>>,
    _checked: (),
}

pub(crate) fn skipped(operations: &[impl Borrow<Operation>]) -> Results {
    operations.iter().map(|operation| (operation.borrow().clone(), OperationResult::Skipped)).collect()
}

impl<'a> Output<'a> {
    pub(crate) fn new(
        callee: Callee<'a>,
        outcome: &'a RunOutcome,
        derived: Option<&'a Derived>,
        stop: &'a Stop,
    ) -> Self {
        let mut effects = outcome.effects(callee.hook);
        let not_yet = effects.failure.take_if(|_| outcome.end.is_not_yet());
        Self { callee, outcome, effects, not_yet, derived, stop }
    }

    /// Checks it, and passes it to the writer. An interrupted run begins here, without a guest.
    pub(crate) async fn settle(&self, writer: &mut dyn Writer) -> Settled {
        match Box::pin(self.check(writer)).await {
            Ok(accepted) => writer.write(self, accepted).await,
            Err((results, refusal)) => (results, Err(refusal)),
        }
    }

    async fn check(&self, writer: &mut dyn Writer) -> Result<Accepted<'a>, Unsettled> {
        let Callee { runner, package, hook } = self.callee;
        let (destination, until) = (writer.destination(), Until::from_now(self.stop));
        if destination.is_cluster() {
            check_placeholders(&runner.env, package, hook, self.outcome)
                .map_err(|it| self.refused(Refusal::Denied(it)))?;
        } else if let Some(failure) = self.failure() {
            return Err((skipped(&self.outcome.operations), failure));
        }
        let jq = JqPatches::new(&runner.packages);
        let mut operations = Vec::with_capacity(self.effects.operations.len());
        for (index, wanted) in self.effects.operations.iter().enumerate() {
            let (operation, refusal) = self.in_time(&until, self.check_operation(wanted, destination, &jq)).await?;
            match (writer.goes_on_after(&operation, refusal.as_ref()), refusal) {
                (_, None) => operations.push(operation),
                (true, Some(_)) => {}
                (false, Some(refusal)) => return Err(self.refused_at(index, refusal)),
            }
        }
        if let Some(failed) = &self.effects.failure {
            let checked = self.in_time(&until, self.check_discarded(destination, &jq)).await;
            checked.unwrap_or_else(|_| Err(failed.clone())).map_err(|it| self.withheld(Refusal::Run(it)))?;
        }
        let mut accepted = Accepted { operations, jq, changes_values: false, turn: None, _checked: () };
        if destination.is_cluster() && (!self.effects.values.is_empty() || self.derived.is_some()) {
            accepted.turn = Some(self.take_turn().await?);
            accepted.changes_values = check_values(&runner.packages, hook, &self.effects.values, self.derived)
                .map_err(|failure| self.withheld(Refusal::Output(failure)))?;
        }
        Ok(accepted)
    }

    /// The operation as it would be written, and why it must not be.
    async fn check_operation(
        &self,
        wanted: &Operation,
        destination: Destination,
        jq: &JqPatches<'_>,
    ) -> (Operation, Option<Failure>) {
        match self.check_grant(wanted, destination).await {
            // An invalid program fails a run even if its object is missing.
            Ok(operation) => (operation, jq.check(wanted).await.err()),
            Err(failure) => (wanted.clone(), Some(failure)),
        }
    }

    async fn check_grant(&self, operation: &Operation, destination: Destination) -> Result<Operation, Failure> {
        let (env, package) = (&self.callee.runner.env, self.callee.package);
        match destination {
            Destination::Render | Destination::Reply => Ok(operation.clone()),
            Destination::TestCluster if env.cluster.resolve(&operation.target.gvk).await.is_err() => {
                denial::check_in_scope(env, package, operation, Scope::Namespaced)
            }
            Destination::Cluster | Destination::TestCluster => denial::check(env, package, operation).await,
        }
    }

    /// Checks the operations that a failed run discards. The error is the run's own.
    async fn check_discarded(&self, destination: Destination, jq: &JqPatches<'_>) -> Result<(), Failure> {
        for operation in Vec::from_iter(self.outcome.discarded_operations()) {
            let granted = self.check_grant(operation, destination).await;
            if let Err(refusal) = jq.check(operation).await.and(granted)
                && let Some(failure) = self.outcome.withheld_by(self.callee.hook, &refusal)
            {
                return Err(failure);
            }
        }
        Ok(())
    }

    /// Waits for the turn to commit. Others hold it for as long as their own operations take, which is bounded.
    pub(crate) async fn take_turn(&self) -> Result<MutexGuard<'a, ()>, Unsettled> {
        let Self { callee: Callee { runner, .. }, stop, .. } = *self;
        tokio::select! {
            turn = runner.packages.committing.lock() => Ok(turn),
            () = stop.operations.cancelled() => Err(self.interrupted(Interruption::Stopped(stop.operations_why()))),
        }
    }

    /// The hook's own error, or its answer "not yet".
    pub(crate) fn failure(&self) -> Option<Refusal> {
        self.effects.failure.as_ref().or(self.not_yet.as_ref()).cloned().map(Refusal::Run)
    }

    /// Keeps the values of a hook that has succeeded, and returns whether they have changed.
    pub(crate) fn commit(&self) -> Result<bool, Refusal> {
        let Callee { runner, hook, .. } = self.callee;
        match self.failure() {
            Some(failure) => Err(failure),
            None => commit_values(&runner.packages, hook, &self.effects.values, self.derived).map_err(Refusal::Output),
        }
    }

    /// Checks ask the cluster, which may not answer.
    pub(crate) async fn in_time<T>(&self, until: &Until<'_>, work: impl Future<Output = T>) -> Result<T, Unsettled> {
        tokio::select! {
            biased;
            result = Box::pin(work) => Ok(result),
            why = until.reached() => Err(self.interrupted(why)),
        }
    }

    fn withheld(&self, refusal: Refusal) -> Unsettled {
        (skipped(&self.effects.operations), refusal)
    }

    /// Nothing is applied. A run that has failed keeps its own error.
    pub(crate) fn refused(&self, refusal: Refusal) -> Unsettled {
        self.withheld(self.effects.failure.clone().map_or(refusal, Refusal::Run))
    }

    fn interrupted(&self, why: Interruption) -> Unsettled {
        let results = skipped(&self.effects.operations);
        let refusal = Refusal::unsettled(self.callee.hook, &why, &results);
        (results, refusal)
    }

    /// The operation at this position is denied, or has an invalid program.
    fn refused_at(&self, index: usize, failure: Failure) -> Unsettled {
        let Callee { runner, hook, .. } = self.callee;
        let (number, has_failed) = (index + 1, self.effects.failure.is_some());
        let result = OperationResult::Failed { reason: failure.reason.clone(), message: failure.message.clone() };
        let (mut results, refusal) = if failure.reason == Code::JqBadProgram {
            let message = format!("hook '{hook}': {}: {}", self.effects.operations[index], failure.message);
            let failure = Failure { message, ..failure };
            let own = self.outcome.withheld_by(hook, &failure).filter(|_| has_failed);
            self.withheld(own.map_or(Refusal::Operation(failure), Refusal::Run))
        } else if has_failed {
            let (application, reason) = (&runner.env.id, &failure.reason);
            tracing::warn!(%application, hook, reason, operation = number, "an operation of a failed run is refused");
            return self.refused(Refusal::Denied(failure));
        } else {
            let message = format!("hook '{hook}': operation {number}: {}", failure.message);
            self.withheld(Refusal::Denied(Failure { message, ..failure }))
        };
        results[index].1 = result;
        (results, refusal)
    }
}
