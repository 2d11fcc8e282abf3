//! The writer of a dry run: it keeps the values, and tries the operations without applying them.

use barbless_cluster::ForeseenOperation;
use barbless_package::failure::Failure;
use barbless_package::patch_collector::{Operation, OperationResult};
use barbless_package::reason::Code;
use barbless_package::run::PreviewMemory;
use futures::future::BoxFuture;

use super::data_loss::{self, PreviewCheck};
use crate::reconciler::gate::policy;
use crate::reconciler::hook_run::{Accepted, Callee, Destination, Output, Refusal, Results, Settled, Writer};

/// What would come of an operation.
#[derive(Debug)]
pub enum PredictedResult {
    /// It is carried out.
    Foreseen(Box<ForeseenOperation>),
    /// It is not allowed.
    Denied(Failure),
}

impl PredictedResult {
    fn of_refusal(failure: Failure) -> Self {
        if failure.reason != Code::JqBadProgram {
            return Self::Denied(failure);
        }
        let result = OperationResult::Failed { reason: failure.reason, message: failure.message };
        Self::Foreseen(Box::new(ForeseenOperation { result, before: None, after: None }))
    }

    /// Why it would not be carried out.
    pub(crate) fn message(&self) -> Option<&String> {
        match self {
            Self::Denied(failure) => Some(&failure.message),
            Self::Foreseen(foreseen) => match &foreseen.result {
                OperationResult::Failed { message, .. } => Some(message),
                _ => None,
            },
        }
    }

    /// Whether it is allowed, and fails.
    pub(crate) fn is_failure(&self) -> bool {
        matches!(self, Self::Foreseen(_)) && self.message().is_some()
    }
}

/// Goes on after an operation that is refused or fails, so that a plan shows all of them.
pub(crate) struct PredictingWriter<'a> {
    data_check: &'a mut PreviewCheck,
    memory: &'a mut PreviewMemory,
    /// What the plan may keep is a multiple of this.
    output_limit: u64,
    /// Whether an operation with this result costs the run its values.
    drops_values: fn(&PredictedResult) -> bool,
    /// The operations that are checked and not predicted yet, each with its refusal.
    checked: Vec<(Operation, Option<Failure>)>,
    /// An error if the plan would keep too much.
    predicted: Result<Vec<(Operation, PredictedResult)>, Failure>,
}

impl<'a> PredictingWriter<'a> {
    pub(crate) fn new(
        data_check: &'a mut PreviewCheck,
        memory: &'a mut PreviewMemory,
        output_limit: u64,
        drops_values: fn(&PredictedResult) -> bool,
    ) -> Self {
        Self { data_check, memory, output_limit, drops_values, checked: Vec::new(), predicted: Ok(Vec::new()) }
    }

    /// The operations in order. Of an output that was refused as a whole, those that are refused by themselves.
    pub(crate) fn into_operations(self) -> Result<Vec<(Operation, PredictedResult)>, Failure> {
        let refused = self.checked.into_iter().filter_map(|(it, why)| Some((it, PredictedResult::of_refusal(why?))));
        Ok(self.predicted?.into_iter().chain(refused).collect())
    }

    async fn predict(
        &mut self,
        output: &Output<'_>,
        Accepted { operations, jq, .. }: &Accepted<'_>,
    ) -> Result<Vec<(Operation, PredictedResult)>, Failure> {
        let Callee { runner, package, hook } = output.callee;
        let writer = policy::hook_writer(&runner.gate, package.origin(), runner.packages.hook_managers(hook));
        let at_risk = Box::pin(data_loss::assess(output, &writer, operations, jq)).await?;
        Box::pin(self.data_check.examine(&runner.env, hook, at_risk)).await;
        let mut predicted = Vec::new();
        for (operation, refusal) in std::mem::take(&mut self.checked) {
            let result = match refusal {
                Some(failure) => PredictedResult::of_refusal(failure),
                None => PredictedResult::Foreseen(Box::new(Box::pin(writer.foresee(&operation, jq)).await)),
            };
            let states = match &result {
                PredictedResult::Foreseen(it) => [it.before.as_ref(), it.after.as_ref()],
                PredictedResult::Denied(_) => [None, None],
            };
            self.memory.keep_operation(hook, &operation, states.into_iter().flatten(), self.output_limit)?;
            predicted.push((operation, result));
        }
        Ok(predicted)
    }
}

impl Writer for PredictingWriter<'_> {
    fn destination(&self) -> Destination {
        Destination::Cluster
    }

    fn goes_on_after(&mut self, operation: &Operation, refusal: Option<&Failure>) -> bool {
        self.checked.push((operation.clone(), refusal.cloned()));
        true
    }

    fn write<'a>(&'a mut self, output: &'a Output<'a>, accepted: Accepted<'a>) -> BoxFuture<'a, Settled> {
        Box::pin(async move {
            self.predicted = self.predict(output, &accepted).await;
            let verdict = match &self.predicted {
                Err(failure) => Err(Refusal::Output(failure.clone())),
                Ok(all) if all.iter().any(|(_, it)| (self.drops_values)(it)) => output.failure().map_or(Ok(false), Err),
                Ok(_) => output.commit(),
            };
            (Results::new(), verdict)
        })
    }
}
