//! Runs a hook for a dry run: its values are kept, and its operations are checked and tried, but not applied.

use std::sync::Arc;

use barbless_package::failure::Failure;
use barbless_package::hook::{Stage, Trigger};
use barbless_package::patch_collector::{AfterFailure, Operation};
use barbless_package::run::external::{Request, Response};
use barbless_package::run::facts::RunTask;
use barbless_package::run::{LogLine, PreviewMemory, RunEnd};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::interrupted;
use crate::reconciler::bindings::listing;
use crate::reconciler::environment::stop::Stop;
use crate::reconciler::hook_run::{self, Call, Callee, HookRunner, Output, Ran, Refusal};
use crate::reconciler::package::values::note_written;
use crate::reconciler::package::{Packages, provisional, unrecorded};
use crate::reconciler::patch_collector::data_loss::PreviewCheck;
use crate::reconciler::patch_collector::predicting::{PredictedResult, PredictingWriter};
use crate::redaction::hook_values::mentioned;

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
    let runner = &runner;
    let callee = Callee { runner, package: &package, hook };
    let limit = runner.env.services.sandbox.overrides().output_bytes(package.component(hook)?.prepared.limits());
    let (before, outputs) = (runner.packages.documents().values, runner.packages.patches().outputs());
    let writer = PredictingWriter::new(data_check, memory, limit, |it| it.message().is_some());
    let mut operations = Box::pin(finish_interrupted(callee, writer)).await?;
    Box::pin(listing::follow_predicted_writes(&runner.bindings, &package, hook)).await?;
    let mut call = Call::new(callee, trigger.clone(), attempt).await?;
    call.input.dry_run = true;
    // Not the seed of the run that follows, but the same in each plan: a plan that is made twice is the same twice.
    call.input.seed = Sha256::digest(format!("plan of {}, hook {hook}, {}", runner.env.id, trigger.as_str())).into();
    call.task = RunTask::of(&trigger, PLAN_ID, runner.env.instance.now()).filter(|_| !runner.env.id.is_module());
    // No suspension has a preview.
    call.state.is_application_deleting =
        matches!(trigger, Trigger::Lifecycle(Stage::BeforeDeleteHelm | Stage::AfterDeleteHelm));
    // The release goes on without the values of such a run, so the plan does too.
    let continues = matches!(trigger, Trigger::Synchronization(_))
        && AfterFailure::of(&package.package.source, hook) == AfterFailure::Continue;
    let drops_values: fn(&PredictedResult) -> bool = if continues { PredictedResult::is_failure } else { |_| false };
    let mut writer = PredictingWriter::new(data_check, memory, limit, drops_values);
    let ran = Box::pin(hook_run::run(call, &mut writer, &Stop::default())).await;
    operations.extend(writer.into_operations()?);
    if let Trigger::Synchronization(bindings) = &trigger
        && operations.iter().any(|(_, it)| drops_values(it))
    {
        runner.packages.synchronizations.note_failure(hook, bindings);
    }
    let told = ran.told(operations.iter().filter_map(|(_, it)| it.message()));
    let waiting = waiting(callee, &ran);
    let after = runner.packages.documents().values;
    if before != after {
        memory.keep_values(hook, &after, limit)?;
    }
    let Ran { guest, verdict, .. } = *ran;
    Ok(DryRunHook {
        hook: hook.to_owned(),
        trigger,
        failure: verdict.err().filter(|_| waiting.is_none()).map(Refusal::into_failure),
        waiting,
        log: guest.outcome.log,
        changes_values: before != after || outputs != runner.packages.patches().outputs(),
        before,
        after,
        operations,
        told,
    })
}

/// What a hook waits for, if its failure does not end the plan.
fn waiting(Callee { package, hook, .. }: Callee<'_>, ran: &Ran<'_>) -> Option<String> {
    let Err(Refusal::Run(failure)) = &ran.verdict else { return None };
    // A request that only a real run sends does not end the plan, if the plan does not depend on it or has to be confirmed first.
    let awaits_review = package.attached.as_ref().is_some_and(|it| !it.reviewed_hosts.is_empty());
    let is_late = matches!(ran.input.trigger, Trigger::Lifecycle(Stage::BeforeApply) | Trigger::Action(_));
    let mut exchanges = ran.guest.exchanges.iter();
    if (is_late || awaits_review)
        && exchanges.any(|it| matches!((&it.request, &it.response), (Request::Http(_), Response::Denied(_))))
    {
        return Some(format!("hook '{hook}' needs the response to an HTTP request that this plan does not send"));
    }
    ran.guest.outcome.end.is_not_yet().then(|| failure.message.clone())
}

/// Predicts the operations of an interrupted run of the hook, and keeps its values if they would succeed.
async fn finish_interrupted(
    callee: Callee<'_>,
    mut writer: PredictingWriter<'_>,
) -> Result<Vec<(Operation, PredictedResult)>, Failure> {
    let Callee { runner, hook, .. } = callee;
    let Some(run) = unrecorded::interrupted_run(&runner.packages, hook) else { return Ok(Vec::new()) };
    unrecorded::end_run(&runner.packages, hook);
    let (outcome, stop) = (run.outcome(), Stop::default());
    let (_, verdict) = Output::new(callee, &outcome, run.derived.as_ref(), &stop).settle(&mut writer).await;
    let mut operations = writer.into_operations()?;
    if verdict.is_ok() && operations.iter().all(|(_, it)| it.message().is_none()) {
        note_written(&runner.packages, &run.operations);
    } else if interrupted::is_outdated(callee, &run) {
        runner.env.progress(format!(
            "an interrupted run of hook '{hook}' cannot be finished, and is discarded with its values"
        ));
        operations.retain(|(_, it)| it.message().is_none());
    } else {
        runner.env.progress(format!("hook '{hook}': {}", interrupted::HINT));
    }
    Ok(operations)
}
