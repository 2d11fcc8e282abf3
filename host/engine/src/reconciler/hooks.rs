//! The callers of `hook_run`. This file has the run that is applied, with what belongs to an action, an interrupted run and a
//! controller.

use std::sync::Arc;

use barbless_lifecycle::event::{Answer, Event, Failure};
use barbless_package::hook::action::ActionProgress;
use barbless_package::hook::controller::ObjectRun;
use barbless_package::hook::{Stage, Trigger};
use barbless_package::reason::Code;
use barbless_package::run::RunEnd;
use barbless_package::run::facts::{RunState, RunTask};
use barbless_release::application::{Intent, Undertaking};

use super::environment::stop::Stop;
use super::environment::{Environment, locked};
use super::hook_run::{self, Call, Callee, HookRunner};
use super::package::unrecorded;
use super::patch_collector::data_loss::OperationRules;
use super::patch_collector::live::{LiveWriter, ValueStorage};
use crate::progress::Notice;
use crate::run_store::shown;

mod actions;
pub(crate) mod after_render;
pub(crate) mod controller;
mod interrupted;
pub(crate) mod preview;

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
    let (runner, package) = (&runner, &*package);
    let callee = Callee { runner, package, hook };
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
        match Box::pin(interrupted::finish(callee, &run, rules, stop)).await {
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
        && !Box::pin(actions::needs_run(runner, package, hook, id)).await?
    {
        return Ok(Answer::HookRan { values_changed: finished_values });
    }
    controller::select(runner, package, hook, &trigger);
    if matches!(trigger, Trigger::Events(_) | Trigger::Object { .. } | Trigger::Synchronization(_))
        && runner.bindings.with_own_writes(hook, |it| it.begin_run(runner.env.instance.now())) == Some(true)
    {
        let _ = runner.env.events.send(Event::HookTriggersItself(hook.to_owned())).await;
    }
    let mut call = Call::new(callee, trigger, attempt).await?;
    if let Some(object) = &object
        && controller::is_outdated(package, &call.input, object)?
    {
        // The values of an interrupted run have to be reconciled.
        return Ok(if finished_values { Answer::HookRan { values_changed: true } } else { Answer::ObjectOutdated });
    }
    call.task = task;
    call.state =
        RunState { is_application_deleting, last_failure: object.as_ref().and_then(|it| it.last_failure.clone()) };
    let mut writer = LiveWriter { rules, storage, action: action.as_deref() };
    let ran = Box::pin(hook_run::run(call, &mut writer, stop)).await;
    let reads = ran.guest.exchanges.iter().filter(|it| it.request.reads_cluster()).count();
    locked(&runner.env.meter).of_hook(hook).reads += reads as u64;
    if matches!(ran.input.trigger, Trigger::Lifecycle(_)) {
        runner.packages.revisions.note_written(ran.results.iter().map(|(operation, _)| operation));
    }
    let is_outage = ran.is_outage;
    let (record, verdict) = ran.record();
    runner.env.notice(Notice::Ran(Arc::clone(&record)));
    if matches!(record.end, RunEnd::Cancelled { .. }) {
        return Ok(Answer::Cancelled);
    }
    let secrets = shown::secrets_of(&record, false);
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
