//! One run of a hook: input, sandbox, validation, operations, values, record.
//!
//! The order after a hook has returned is fixed: validate *all* of it, store it as unfinished, apply operations in order,
//! commit values, then metrics.
//! Any validation error means that nothing is applied. A run that fails applies only what it had marked
//! `on_failure`, and that passes the same checks.

use barbless_domain::action::ActionProgress;
use barbless_domain::application::{Intent, Undertaking};
use barbless_domain::approval::PendingDecision;
use barbless_domain::controller::ObjectRun;
use barbless_domain::event::{Answer, Event, Failure};
use barbless_domain::external::Exchange;
use barbless_domain::grant::needs::MissingPermission;
use barbless_domain::grant::{self, Request, Scope};
use barbless_domain::hook::{Stage, Trigger};
use barbless_domain::limits::SETTLING;
use barbless_domain::operation::{AfterFailure, Operation, OperationResult, PartialResult};
use barbless_domain::outage;
use barbless_domain::reason::Code;
use barbless_domain::run::facts::{RunState, RunTask};
use barbless_domain::run::{InputOutline, RunEnd, RunInput, RunOutcome, RunRecord, Usage};
use barbless_domain::values::Computed;
use barbless_sandbox::EndedRun;
use serde_json::json;
use std::borrow::{Borrow, Cow};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::time::Instant;

use self::data_loss::OperationRules;
use self::derived::RunValues;
use self::execution::{Interruption, Results, Until};
use self::external::Granted;
use self::run_inputs::RunInputs;
use self::settlement::{ReturnedRun, settle};
use super::bindings::Bindings;
use super::environment::stop::Stop;
use super::environment::{Environment, denied, locked};
use super::gate::{Gate, permissions};
use super::package::jq::JqPatches;
use super::package::values::{note_run, visible_to};
use super::package::{LinkedComponent, LoadedPackage, Packages, provisional, unrecorded};
use crate::progress::Notice;
use crate::reconciler::package::subcharts;
use crate::redaction::hook_values::{ProvisionalRun, mentioned};
use crate::redaction::secrets::Secrets;
use crate::redaction::secrets::output::{RunOutput, told, told_of_responses};
use crate::run_store::{Circumstances, Inputs, shown};

mod actions;
pub(crate) mod after_render;
pub(crate) mod controller;
pub(crate) mod data_loss;
pub(crate) mod denial;
mod derived;
mod execution;
pub(crate) mod external;
mod facts;
mod foreground;
mod generated;
mod interrupted;
pub(crate) mod placeholders;
pub(crate) mod preview;
mod run_inputs;
mod settlement;

/// Objects that are remembered as written by lifecycle hooks.
const WRITTEN_OBJECTS_MAX: usize = 10_000;

/// What the runs of one application's hooks read and change.
pub(crate) struct HookRunner {
    pub(crate) env: Arc<Environment>,
    pub(crate) gate: Arc<Gate>,
    pub(crate) packages: Arc<Packages>,
    pub(crate) bindings: Arc<Bindings>,
}

impl HookRunner {
    /// The package that has a hook, and the runner with that package's environment.
    pub(crate) fn of_hook(&self, hook: &str) -> Result<(Self, Arc<LoadedPackage>), Failure> {
        let package = self.packages.current()?.owner_of(hook);
        Ok((self.of_package(&package), package))
    }

    /// Notes a failed run, and returns its answer.
    pub(crate) fn failed(&self, hook: &str, trigger: &Trigger, failure: Failure) -> Answer {
        if let Trigger::Synchronization(bindings) = trigger {
            self.packages.data().failed_synchronizations.insert(hook, bindings);
        }
        match self.packages.current() {
            Ok(package) => {
                let after_failure = AfterFailure::of(&package.owner_of(hook).package.source, hook);
                Answer::of_failed_run(trigger, after_failure, failure)
            }
            Err(_) => Answer::Failed(failure),
        }
    }

    fn of_package(&self, package: &LoadedPackage) -> Self {
        let (env, gate) = package.attached.as_ref().map_or((&self.env, &self.gate), |it| (&it.env, &it.gate));
        Self { env: env.clone(), gate: gate.clone(), packages: self.packages.clone(), bindings: self.bindings.clone() }
    }
}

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

/// What a run is checked against, and what is stored of it.
pub(crate) struct RunOptions {
    pub(crate) rules: OperationRules,
    pub(crate) storage: ValueStorage,
    pub(crate) task: Option<RunTask>,
    pub(crate) is_application_deleting: bool,
    pub(crate) object: Option<ObjectRun>,
}

impl RunOptions {
    /// `env` is that of the application, also for a hook of an attachment.
    pub(crate) fn new(env: &Environment, intent: &Intent, hook: &str, trigger: &Trigger) -> Self {
        let deletes = matches!(trigger, Trigger::Lifecycle(Stage::BeforeDeleteHelm | Stage::AfterDeleteHelm));
        let is_disabling = matches!(intent.undertaking, Undertaking::Disabling);
        Self {
            rules: OperationRules::new(env, intent, hook, trigger),
            storage: if deletes || intent.is_uninstalling() { ValueStorage::Memory } else { ValueStorage::Secret },
            task: intent.task.clone(),
            is_application_deleting: intent.input.observed.is_deleting || is_disabling,
            object: None,
        }
    }
}

/// Runs a hook and carries out what it asked for.
pub(crate) async fn run(
    runner: &HookRunner,
    hook: &str,
    trigger: Trigger,
    attempt: u32,
    options: RunOptions,
    stop: &Stop,
) -> Result<Answer, Failure> {
    let RunOptions { ref rules, storage, task, is_application_deleting, object } = options;
    let (runner, package) = runner.of_hook(hook)?;
    let (runner, component) = (&runner, package.component(hook)?);
    let action = match &trigger {
        Trigger::Action(call) => unrecorded::actions::progress(&runner.packages, &call.id).map(|_| call.id.clone()),
        _ => None,
    };
    let after_failure = |failure, is_outage: bool| match &action {
        Some(id) if is_outage => actions::wait_out_outage(runner, id, failure),
        _ => failure,
    };
    let mut finished_values = false;
    if let Some(run) = unrecorded::interrupted_run(&runner.packages, hook).filter(|_| storage == ValueStorage::Secret) {
        match Box::pin(interrupted::finish(runner, &package, &run, rules, stop)).await {
            Ok(values_changed) => finished_values = values_changed,
            Err(refusal) => {
                let is_outage = refusal.is_outage();
                return refusal
                    .into_answer(&runner.env.instance.redactor.secrets())
                    .map_err(|it| after_failure(it, is_outage));
            }
        }
    }
    if let Some(id) = &action
        && !Box::pin(actions::needs_run(runner, &package, hook, id)).await?
    {
        return Ok(Answer::HookRan { values_changed: finished_values });
    }
    controller::select(runner, &package, hook, &trigger);
    if matches!(trigger, Trigger::Events(_) | Trigger::Synchronization(_))
        && runner.bindings.with_own_writes(hook, |it| it.begin_run(runner.env.instance.now())) == Some(true)
    {
        let _ = runner.env.events.send(Event::HookTriggersItself(hook.to_owned())).await;
    }
    let values = RunValues::new(runner, &package, hook, &trigger).await?;
    let (input, outline) = input_with(runner, &package, hook, (trigger, attempt), values.documents());
    if let Some(object) = &object
        && controller::is_outdated(&package, &input, object)?
    {
        // The values of an interrupted run have to be reconciled.
        return Ok(if finished_values { Answer::HookRan { values_changed: true } } else { Answer::ObjectOutdated });
    }
    let kept = (&*package, &**component);
    let input = Arc::new(input);
    let begun = Instant::now();
    let responder = Granted::new(&runner.env, &package);
    let state =
        RunState { is_application_deleting, last_failure: object.as_ref().and_then(|it| it.last_failure.clone()) };
    let inputs = RunInputs::new(&runner.packages, &package, task, &responder).with_state(state);
    let EndedRun { outcome, exchanges, memory: _memory } = tokio::select! {
        ran = component.prepared.run_reserved(&input, &inputs) => ran,
        // The store goes with the future; nothing of the run is kept but that it was.
        () = stop.token.cancelled() => {
            let wall_us = u64::try_from(begun.elapsed().as_micros()).unwrap_or(u64::MAX);
            let end = RunEnd::Cancelled { why: stop.why().to_owned() };
            let outcome = RunOutcome::new(end.clone(), Usage { wall_us, ..Usage::default() });
            let record = record(runner, kept, (&input, Vec::new()), outline, end, outcome, Results::new());
            runner.env.notice(Notice::Ran(record));
            return Ok(Answer::Cancelled);
        }
    };
    let reads = exchanges.iter().filter(|it| it.request.reads_cluster()).count();
    locked(&runner.env.meter).of_hook(hook).reads += reads as u64;
    // From here on the run is finished rather than stopped: operations are never left half-way by a newer wish.
    let mut checked = Cow::Borrowed(&outcome);
    let derived = Box::pin(values.finish(&input, &exchanges, &mut checked)).await;
    let adjusted = Box::pin(generated::with_kept_values(runner, component, &input, &exchanges, &checked)).await;
    let effective = adjusted.as_ref().unwrap_or(&checked);
    let (results, verdict) = match derived {
        Ok(derived) => {
            let returned =
                ReturnedRun { hook, outcome: effective, derived: derived.as_ref(), action: action.as_deref() };
            settle(runner, &package, returned, rules, storage, stop).await
        }
        Err(failure) => (skipped(&outcome.operations), Err(Refusal::Output(failure))),
    };
    if verdict.is_ok() {
        note_run(&runner.packages, &input, effective);
    }
    if matches!(input.trigger, Trigger::Lifecycle(_)) {
        let written = &mut runner.packages.data().written_by_hooks;
        let room = WRITTEN_OBJECTS_MAX.saturating_sub(written.len());
        written.extend(results.iter().map(|(operation, _)| operation.target.clone()).take(room));
    }
    let denied_reads = std::mem::take(&mut *locked(&responder.denied_reads));
    let verdict = match verdict {
        Err(refusal) => Err(Box::pin(refusal.completed(runner, &package, hook, &outcome, denied_reads, stop)).await),
        verdict => verdict,
    };
    let end = match &verdict {
        Err(Refusal::Output(what)) => RunEnd::BadOutput { what: what.message.clone() },
        Err(Refusal::Denied(what)) => RunEnd::Denied { what: what.message.clone() },
        Err(Refusal::NeedsApproval(pending)) => RunEnd::Denied { what: pending.failure.message.clone() },
        Err(Refusal::Operation(what)) => RunEnd::OperationRefused { what: what.message.clone() },
        Err(Refusal::Late(what)) => RunEnd::Unsettled { what: what.message.clone() },
        Err(Refusal::Stopped(what)) => RunEnd::Unsettled { what: what.clone() },
        _ => outcome.end.clone(),
    };
    let is_outage = match &verdict {
        // A hook with operations for its failure has given up.
        Err(Refusal::Run(_)) => !end.is_not_yet() && results.is_empty() && responder.has_met_outage(&end),
        verdict => verdict.as_ref().is_err_and(Refusal::is_outage),
    };
    let record = record(runner, kept, (&input, exchanges), outline, end, outcome, results);
    let secrets = shown::secrets_of(&record, false);
    runner.env.notice(Notice::Ran(Arc::clone(&record)));
    let result = match verdict {
        Ok(values_changed) => Ok(Answer::HookRan { values_changed: values_changed || finished_values }),
        Err(refusal) => {
            refusal.into_answer(&secrets).map_err(|it| after_failure(it, is_outage)).inspect_err(|failure| {
                if let Some(id) = action.as_ref().filter(|_| failure.reason != Code::HookNotYet) {
                    unrecorded::actions::set_progress(&runner.packages, id, ActionProgress::Failed(failure.clone()));
                }
            })
        }
    };
    if object.is_some() { controller::with_refused_operation(result, &record) } else { result }
}

/// Everything that goes into a run, and the outline of it.
pub(crate) fn input(
    runner: &HookRunner,
    package: &LoadedPackage,
    hook: &str,
    trigger: Trigger,
    attempt: u32,
) -> (RunInput, InputOutline) {
    input_with(runner, package, hook, (trigger, attempt), runner.packages.documents())
}

/// The same with these values and settings.
fn input_with(
    runner: &HookRunner,
    package: &LoadedPackage,
    hook: &str,
    (trigger, attempt): (Trigger, u32),
    computed: Computed,
) -> (RunInput, InputOutline) {
    // An attachment is told the package that it is attached to.
    let host = runner.packages.current().ok().filter(|_| package.attached.is_some());
    let host = host.as_ref().map_or(&package.package, |it| &it.package);
    let mut snapshots = runner.bindings.snapshots_for(package, hook, &trigger);
    if let Trigger::Lifecycle(stage) = trigger
        && !runner.env.id.is_module()
    {
        snapshots.extend(facts::of_stage(runner, package, stage, host, &computed));
    }
    let computed = visible_to(&runner.packages, package, subcharts::with_defaults(&runner.packages, computed));
    let mut seed = [0u8; 32];
    // The system's generator has no failure that a program could do anything about; a seed of zeros would be worse
    // than a panic, which ends this run only.
    getrandom::fill(&mut seed).expect("the system's random number generator answers");
    let input = RunInput {
        hook: hook.to_owned(),
        trigger,
        attempt,
        dry_run: false,
        instance: runner.env.instance.identity(host),
        values: computed.values,
        settings: computed.settings,
        snapshots,
        now_unix_ms: runner.env.instance.now().0,
        seed,
    };
    let outline = InputOutline::of(&input, computed.digest, computed.settings_digest);
    (input, outline)
}

/// Why a run comes to nothing.
enum Refusal {
    /// The hook itself failed.
    Run(Failure),
    /// What it gave back is not valid.
    Output(Failure),
    /// It asked for something that is not granted.
    Denied(Failure),
    /// Its operations would delete data.
    NeedsApproval(Box<PendingDecision>),
    /// The API server refused an operation.
    Operation(Failure),
    /// It took too long to carry out what it asked for.
    Late(Failure),
    /// Nobody wants any more what it asked for; why, and how far it came.
    Stopped(String),
}

impl Refusal {
    /// Whether the operations have failed only because the API server is unavailable.
    fn is_outage(&self) -> bool {
        match self {
            Self::Late(_) => true,
            Self::Denied(failure) | Self::Operation(failure) => outage::is_outage(&failure.reason),
            Self::Run(_) | Self::Output(_) | Self::NeedsApproval(_) | Self::Stopped(_) => false,
        }
    }

    /// From here on it is shown: in the status, in Events and in messages.
    fn into_answer(self, secrets: &Secrets) -> Result<Answer, Failure> {
        match self {
            Self::Stopped(_) => Ok(Answer::Cancelled),
            Self::NeedsApproval(pending) => Ok(Answer::NeedsApproval(pending)),
            Self::Run(failure)
            | Self::Output(failure)
            | Self::Denied(failure)
            | Self::Operation(failure)
            | Self::Late(failure) => Err(Failure {
                message: secrets.mask_text(&failure.message),
                hint: failure.hint.map(|hint| secrets.mask_text(&hint)),
                ..failure
            }),
        }
    }

    /// Adds all permissions that the run lacks. The check of its operations ends at the first.
    async fn completed(
        self,
        runner: &HookRunner,
        package: &LoadedPackage,
        hook: &str,
        outcome: &RunOutcome,
        denied_reads: Vec<MissingPermission>,
        stop: &Stop,
    ) -> Self {
        let is_denied = matches!(&self, Self::Denied(failure) if failure.reason == Code::NotGranted);
        if !is_denied && !matches!(self, Self::Run(_)) {
            return self;
        }
        let operations = Vec::from_iter(outcome.effects(hook).operations.into_iter().cloned());
        let until = Until::from_now(stop);
        let all = tokio::select! {
            all = denial::of_run(&runner.env, package, hook, &operations, denied_reads) => all,
            _ = until.reached() => None,
        };
        match (self, all) {
            (Self::Denied(_), Some(all)) => Self::Denied(all),
            (Self::Run(failure), Some(all)) => {
                let denied = format!("the run lacks permissions: {}", all.hint.unwrap_or_default());
                let hint = Vec::from_iter(failure.hint.iter().cloned().chain([denied])).join("; ");
                Self::Run(failure.hint(hint))
            }
            (refusal, _) => refusal,
        }
    }

    /// Of a run whose operations were not all carried out.
    fn unsettled(hook: &str, why: &Interruption, results: &[(Operation, OperationResult)]) -> Self {
        match why {
            Interruption::Late => {
                let message = format!(
                    "hook '{hook}': its operations were not applied within {} s: {}",
                    SETTLING.as_secs(),
                    PartialResult(results)
                );
                let hint = "check that the API server responds, or request fewer operations per run";
                Self::Late(Code::HookNotSettled.failure(message).hint(hint))
            }
            Interruption::Stopped(cause) => Self::Stopped(format!("{cause}: {}", PartialResult(results))),
        }
    }
}

fn skipped(operations: &[impl Borrow<Operation>]) -> Results {
    operations.iter().map(|operation| (operation.borrow().clone(), OperationResult::Skipped)).collect()
}

/// Checks the operations that a failed run discards. The error is the run's own, and means that nothing is applied.
pub(crate) async fn check_discarded(
    env: &Environment,
    package: &LoadedPackage,
    hook: &str,
    outcome: &RunOutcome,
    jq: &JqPatches<'_>,
) -> Result<(), Failure> {
    for operation in outcome.discarded_operations() {
        let granted = check(env, package, operation).await;
        if let Err(refusal) = jq.check(operation).await.and(granted)
            && let Some(failure) = outcome.withheld_by(hook, &refusal)
        {
            return Err(failure);
        }
    }
    Ok(())
}

/// Asks the grant, and puts the namespace of the application where the guest left it out.
pub(crate) async fn check(
    env: &Environment,
    package: &LoadedPackage,
    operation: &Operation,
) -> Result<Operation, Failure> {
    let scope = match denial::scope_of(env, package, operation).await {
        Ok(scope) => scope,
        // A kind that the cluster does not serve is refused by its name, after the grant had its say.
        Err(error) => {
            let request = Request::Operate { operation, scope: Scope::Namespaced };
            if env.purpose().is_none() {
                grant::allows(&env.id, &package.grant, request).into_result().map_err(denied)?;
            }
            return Err(Failure::new(error.reason(), format!("{operation}: {}", error.chain())));
        }
    };
    permissions::check_operation(env, &package.grant, &package.requested, operation, scope)?;
    Ok(match scope {
        Scope::Namespaced => operation.clone().in_namespace(env.id.namespace()),
        Scope::Cluster => operation.clone(),
    })
}

/// Keeps the record of a run, and what a replay of it needs.
pub(crate) fn record(
    runner: &HookRunner,
    (package, component): (&LoadedPackage, &LinkedComponent),
    (input, exchanges): (&Arc<RunInput>, Vec<Exchange>),
    outline: InputOutline,
    end: RunEnd,
    outcome: RunOutcome,
    operations: Results,
) -> Arc<RunRecord> {
    let env = &runner.env;
    let search = || secrets_told(env, package, (input, &exchanges), (&outcome, &end), &operations);
    let (told, search_time) = env.services.sandbox.share().charged(search);
    let cpu_us = outcome.usage.cpu_us.saturating_add(search_time.as_micros().try_into().unwrap_or(u64::MAX));
    let mut record = RunRecord {
        id: 0,
        application: env.id.to_string(),
        hook: input.hook.clone(),
        trigger: match &input.trigger {
            Trigger::Review(review) => Trigger::Review(Arc::new(review.outline())),
            trigger => trigger.clone(),
        },
        attempt: input.attempt,
        component: component.digest.clone(),
        input_digest: outline.digest(&input.hook, &input.trigger, input.attempt, input.now_unix_ms),
        input: outline,
        started_unix_ms: input.now_unix_ms,
        returned: (end != outcome.end).then_some(outcome.end),
        end,
        log: outcome.log,
        operations,
        values: outcome.values,
        metrics: outcome.metrics,
        told,
        usage: Usage { cpu_us, ..outcome.usage },
    };
    // A webhook sees the objects of others, and a render registers the edits of an `afterRender` hook itself.
    if !matches!(input.trigger, Trigger::Review(_) | Trigger::Lifecycle(Stage::AfterRender)) {
        env.instance.redactor.add_found(&shown::secrets_of(&record, false));
    }
    let mut new_texts = provisional::of_changes(&runner.packages, &record.values);
    let withheld = withhold(runner, &mut record, &new_texts);
    if !record.end.is_ok() {
        new_texts.clear();
    }
    let inputs =
        Inputs { input: Arc::clone(input), package: Arc::clone(&package.package), component: component.path.clone() };
    env.services.metrics.ran(&record);
    let limits = env.services.sandbox.overrides().clone();
    let circumstances = Circumstances { limits, exchanges, process_options: component.prepared.process_options() };
    let (record, kept) = env.services.runs.add_with(record, Some(inputs), circumstances);
    if let Err(error) = kept {
        tracing::warn!(application = %env.id, error = crate::report::chain(&error), "a run record is lost");
    }
    env.instance.redactor.add_provisional_run(ProvisionalRun { id: record.id, committed: new_texts, withheld });
    record
}

/// The secrets that occur in what came out of a run.
fn secrets_told(
    env: &Environment,
    package: &LoadedPackage,
    (input, exchanges): (&RunInput, &[Exchange]),
    (outcome, end): (&RunOutcome, &RunEnd),
    operations: &Results,
) -> Vec<String> {
    let mut said = RunOutput::of(outcome);
    if let Trigger::Action(call) = &input.trigger {
        said.add(&json!(call.parameters).to_string());
    }
    if *end != outcome.end {
        said.end(end);
    }
    for (_, result) in operations {
        if let OperationResult::Failed { message, .. } = result {
            said.add(message);
        }
    }
    let mut told = told(input, package.declaration(&input.hook), &said);
    told.extend(told_of_responses(exchanges, &said));
    told.extend(said.matches(&env.instance.redactor.secrets()));
    told.sort_unstable();
    told.dedup();
    told
}

/// Lists as secret what the log or the error of a run has of the provisionally secret values, and returns those texts.
fn withhold(runner: &HookRunner, record: &mut RunRecord, new_texts: &BTreeSet<String>) -> Vec<String> {
    let end = record.returned.as_ref().unwrap_or(&record.end);
    if record.log.is_empty() && end.is_ok() {
        return Vec::new();
    }
    let mut withheld = mentioned(&provisional::of_values(&runner.packages) | new_texts, &record.log, end);
    withheld.retain(|it| !record.told.contains(it));
    record.told.extend_from_slice(&withheld);
    record.told.sort_unstable();
    withheld
}
