//! Runs a hook for a dry run: its values are kept, and its operations are checked and tried, but not applied.

use std::borrow::Cow;
use std::sync::Arc;

use barbless_cluster::ForeseenOperation;
use barbless_domain::event::Failure;
use barbless_domain::external::{Request, Response};
use barbless_domain::hook::{Stage, Trigger};
use barbless_domain::operation::{AfterFailure, Operation, OperationResult};
use barbless_domain::run::facts::{RunState, RunTask};
use barbless_domain::run::{LogLine, PreviewMemory, RunEnd, RunInput};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::data_loss::PreviewCheck;
use super::external::Granted;
use super::placeholders::check_placeholders;
use super::{HookRunner, check, generated, interrupted};
use super::{RunInputs, RunValues, input_with};
use crate::reconciler::bindings::listing;
use crate::reconciler::gate::policy;
use crate::reconciler::package::jq::JqPatches;
use crate::reconciler::package::values::{commit_values, note_run, note_written};
use crate::reconciler::package::{LoadedPackage, Packages, provisional, unrecorded};
use crate::redaction::hook_values::mentioned;
use crate::redaction::secrets::output::{RunOutput, told, told_of_responses};

/// The ID of the change or request in a dry run.
pub(crate) const PLAN_ID: &str = "plan";

/// One run of a hook.
#[derive(Debug)]
pub struct DryRunHook {
    /// Hook.
    pub hook: String,
    /// Why it ran.
    pub trigger: Trigger,
    /// Why it failed.
    pub failure: Option<Failure>,
    /// What it waits for, if it answered "not yet". The dry run continues as if it had succeeded.
    pub waiting: Option<String>,
    /// What it logged.
    pub log: Vec<LogLine>,
    /// The values before it.
    pub before: Arc<Value>,
    /// The values after it.
    pub after: Arc<Value>,
    /// Whether it changes the values or the outputs.
    pub changes_values: bool,
    /// What it asked for, with what would come of it.
    pub operations: Vec<(Operation, PredictedResult)>,
    /// Secrets that went into it and turn up in what came of it.
    pub told: Vec<String>,
}

/// Lists as secret what the runs of a finished preview say of values that no render has shown to be public.
pub(crate) fn withhold_provisional(packages: &Packages, runs: &mut [DryRunHook]) {
    let texts = provisional::of_values(packages);
    for run in runs.iter_mut().filter(|_| !texts.is_empty()) {
        run.told.extend(mentioned(texts.clone(), &run.log, &RunEnd::Ok));
        let messages = run.failure.iter().map(|it| &it.message).chain(&run.waiting);
        run.told
            .extend(messages.flat_map(|message| texts.iter().filter(move |it| message.contains(it.as_str()))).cloned());
    }
}

/// What would come of an operation.
#[derive(Debug)]
pub enum PredictedResult {
    /// It is carried out.
    Foreseen(Box<ForeseenOperation>),
    /// It is not allowed.
    Denied(Failure),
}

impl PredictedResult {
    fn is_failure(&self) -> bool {
        matches!(self, Self::Foreseen(it) if matches!(it.result, OperationResult::Failed { .. }))
    }
}

/// Runs a hook, keeps its values, and foresees its operations.
pub(crate) async fn run(
    runner: &HookRunner,
    hook: &str,
    trigger: Trigger,
    attempt: u32,
    data_check: &mut PreviewCheck,
    memory: &mut PreviewMemory,
) -> Result<DryRunHook, Failure> {
    let (runner, package) = runner.of_hook(hook)?;
    let (runner, component) = (&runner, package.component(hook)?);
    let before = runner.packages.documents().values;
    let outputs = runner.packages.patches().outputs();
    let mut operations = Box::pin(finish_interrupted(runner, &package, hook, data_check, memory)).await?;
    Box::pin(listing::follow_predicted_writes(&runner.bindings, &package, hook)).await?;
    // Not the seed of the run that follows, but the same in each plan: a plan that is made twice is the same twice.
    let seed = Sha256::digest(format!("plan of {}, hook {hook}, {}", runner.env.id, trigger.as_str())).into();
    let values = RunValues::new(runner, &package, hook, &trigger).await?;
    let input = RunInput {
        dry_run: true,
        seed,
        ..input_with(runner, &package, hook, (trigger.clone(), attempt), values.documents()).0
    };
    let input = Arc::new(input);
    let responder = Granted { dry_run: true, ..Granted::new(&runner.env, &package) };
    let task = RunTask::of(&trigger, PLAN_ID, runner.env.instance.now()).filter(|_| !runner.env.id.is_module());
    // No suspension has a preview.
    let is_application_deleting =
        matches!(trigger, Trigger::Lifecycle(Stage::BeforeDeleteHelm | Stage::AfterDeleteHelm));
    let state = RunState { is_application_deleting, last_failure: None };
    let inputs = RunInputs::new(&runner.packages, &package, task, &responder).with_state(state);
    let (outcome, exchanges) = component.prepared.run_with(&input, &inputs).await;
    let mut outcome = Cow::Owned(outcome);
    let derived = Box::pin(values.finish(&input, &exchanges, &mut outcome)).await;
    let adjusted = Box::pin(generated::with_kept_values(runner, component, &input, &exchanges, &outcome)).await;
    let outcome = adjusted.unwrap_or_else(|| outcome.into_owned());
    let mut said = RunOutput::of(&outcome);
    let mut effects = outcome.effects(hook);
    let jq = JqPatches::new(&runner.packages);
    if let Err(failure) = Box::pin(super::check_discarded(&runner.env, &package, hook, &outcome, &jq)).await {
        effects.operations.clear();
        effects.failure = Some(failure);
    }
    Box::pin(data_check.examine(runner, &package, hook, &effects.operations)).await;
    operations.extend(Box::pin(predict_all(runner, &package, hook, &effects.operations, memory)).await?);
    let is_refused = derived.is_err();
    // The release goes on without the values of this run, so the plan does too.
    if let Trigger::Synchronization(bindings) = &trigger
        && AfterFailure::of(&package.package.source, hook) == AfterFailure::Continue
        && operations.iter().any(|(_, it)| it.is_failure())
    {
        runner.packages.data().failed_synchronizations.insert(hook, bindings);
        effects.values = &[];
    }
    let mut failure = derived.clone().err().or(effects.failure).or_else(|| {
        let checked = check_placeholders(&runner.env, &package, hook, &outcome);
        checked.and_then(|()| commit_values(&runner.packages, hook, effects.values, derived?.as_ref()).map(drop)).err()
    });
    if failure.is_none() {
        note_run(&runner.packages, &input, &outcome);
    }
    // A request that only a real run sends does not end the plan, if the plan does not depend on it or has to be confirmed first.
    let awaits_review = package.attached.as_ref().is_some_and(|it| !it.reviewed_hosts.is_empty());
    let is_late = matches!(trigger, Trigger::Lifecycle(Stage::BeforeApply) | Trigger::Action(_));
    let lacks_request = (is_late || awaits_review)
        && exchanges.iter().any(|it| matches!((&it.request, &it.response), (Request::Http(_), Response::Denied(_))));
    let waiting =
        failure.take_if(|_| !is_refused && (outcome.end.is_not_yet() || lacks_request)).map(|it| match lacks_request {
            true => format!("hook '{hook}' needs the response to an HTTP request that this plan does not send"),
            false => it.message,
        });
    for (_, fate) in &operations {
        match fate {
            PredictedResult::Denied(failure) => said.add(&failure.message),
            PredictedResult::Foreseen(foreseen) => {
                if let OperationResult::Failed { message, .. } = &foreseen.result {
                    said.add(message);
                }
            }
        }
    }
    let told = [told(&input, package.declaration(hook), &said), told_of_responses(&exchanges, &said)].concat();
    let after = runner.packages.documents().values;
    if before != after {
        memory.keep_values(hook, &after, output_limit(runner, &package, hook)?)?;
    }
    let changes_values = before != after || outputs != runner.packages.patches().outputs();
    let hook = hook.to_owned();
    Ok(DryRunHook {
        hook,
        trigger,
        failure,
        waiting,
        log: outcome.log,
        before,
        after,
        changes_values,
        operations,
        told,
    })
}

/// Predicts the operations of an interrupted run of the hook, and keeps its values if they would succeed.
async fn finish_interrupted(
    runner: &HookRunner,
    package: &LoadedPackage,
    hook: &str,
    data_check: &mut PreviewCheck,
    memory: &mut PreviewMemory,
) -> Result<Vec<(Operation, PredictedResult)>, Failure> {
    let Some(run) = unrecorded::interrupted_run(&runner.packages, hook) else { return Ok(Vec::new()) };
    unrecorded::end_run(&runner.packages, hook);
    let outcome = run.outcome();
    let wanted = Vec::from_iter(&outcome.operations);
    data_check.examine(runner, package, hook, &wanted).await;
    let mut operations = predict_all(runner, package, hook, &wanted, memory).await?;
    let succeeds = |it: &PredictedResult| matches!(it, PredictedResult::Foreseen(_)) && !it.is_failure();
    if operations.iter().all(|(_, it)| succeeds(it))
        && commit_values(&runner.packages, hook, &run.values, run.derived.as_ref()).is_ok()
    {
        note_written(&runner.packages, &run.operations);
    } else if interrupted::is_outdated(runner, package, &run) {
        runner.env.progress(format!(
            "an interrupted run of hook '{hook}' cannot be finished, and is discarded with its values"
        ));
        operations.retain(|(_, it)| succeeds(it));
    } else {
        runner.env.progress(format!("hook '{hook}': {}", interrupted::HINT));
    }
    Ok(operations)
}

/// Predicts the operations in order. Fails as soon as the plan would keep too much of them.
async fn predict_all(
    runner: &HookRunner,
    package: &LoadedPackage,
    hook: &str,
    wanted: &[&Operation],
    memory: &mut PreviewMemory,
) -> Result<Vec<(Operation, PredictedResult)>, Failure> {
    let limit = output_limit(runner, package, hook)?;
    let jq = JqPatches::new(&runner.packages);
    let mut operations = Vec::new();
    for operation in wanted {
        let (operation, result) = fate(runner, package, hook, operation, &jq).await;
        let states = match &result {
            PredictedResult::Foreseen(it) => [it.before.as_ref(), it.after.as_ref()],
            PredictedResult::Denied(_) => [None, None],
        };
        memory.keep_operation(hook, &operation, states.into_iter().flatten(), limit)?;
        operations.push((operation, result));
    }
    Ok(operations)
}

fn output_limit(runner: &HookRunner, package: &LoadedPackage, hook: &str) -> Result<u64, Failure> {
    Ok(runner.env.services.sandbox.overrides().output_bytes(package.component(hook)?.prepared.limits()))
}

/// What would come of an operation.
async fn fate(
    runner: &HookRunner,
    package: &LoadedPackage,
    hook: &str,
    operation: &Operation,
    jq: &JqPatches<'_>,
) -> (Operation, PredictedResult) {
    let checked = match check(&runner.env, package, operation).await {
        Ok(checked) => checked,
        Err(failure) => return (operation.clone(), PredictedResult::Denied(failure)),
    };
    // An invalid program fails a real run even if its object is missing.
    let foreseen = match jq.check(&checked).await {
        Ok(()) => {
            policy::hook_writer(&runner.gate, package.origin(), runner.packages.hook_managers(hook))
                .foresee(&checked, jq)
                .await
        }
        Err(Failure { reason, message, .. }) => {
            ForeseenOperation { result: OperationResult::Failed { reason, message }, before: None, after: None }
        }
    };
    (checked, PredictedResult::Foreseen(Box::new(foreseen)))
}
