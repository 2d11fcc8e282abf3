//! Finishes a run that was interrupted between its first operation and the storing of its values, before its hook runs again.
//! It passes the same checks as a new run.

use barbless_package::hook::action::{ActionProgress, outcome_unknown};
use barbless_package::values::unfinished::UnfinishedRun;

use crate::reconciler::environment::stop::Stop;
use crate::reconciler::hook_run::{Callee, HookRunner, Output, Refusal};
use crate::reconciler::package::unrecorded;
use crate::reconciler::package::values::note_written;
use crate::reconciler::patch_collector::data_loss::OperationRules;
use crate::reconciler::patch_collector::live::{LiveWriter, ValueStorage, input_digest};
use crate::run_store::shown;

pub(super) const HINT: &str = "an interrupted run of the hook has to be finished first; to discard it and its values, change the hook or \
                    the settings";

/// Whether a run that cannot be finished is discarded. The user has changed what made it.
pub(super) fn is_outdated(callee: Callee<'_>, run: &UnfinishedRun) -> bool {
    run.input_digest != input_digest(callee)
}

/// Returns whether values have changed.
pub(super) async fn finish(
    callee: Callee<'_>,
    run: &UnfinishedRun,
    rules: &OperationRules,
    stop: &Stop,
) -> Result<bool, Refusal> {
    let Callee { runner: HookRunner { env, packages, .. }, hook, .. } = callee;
    env.instance.redactor.add_found(&shown::secrets(false, &run.operations, &run.values, &[]));
    tracing::info!(application = %env.id, hook, operations = run.operations.len(), "finishing an interrupted run");
    let (outcome, mut writer) = (run.outcome(), LiveWriter { rules, storage: ValueStorage::StoredRun, action: None });
    let (results, verdict) = Output::new(callee, &outcome, run.derived.as_ref(), stop).settle(&mut writer).await;
    for (operation, result) in &results {
        env.progress(format!("interrupted run of hook '{hook}': {operation}: {result}"));
    }
    match verdict {
        Ok(values_changed) => {
            note_written(packages, &run.operations);
            unrecorded::end_run(packages, hook);
            Ok(values_changed)
        }
        Err(Refusal::Output(mut failure) | Refusal::Denied(mut failure) | Refusal::Operation(mut failure))
            if is_outdated(callee, run) =>
        {
            if let Some(id) = &run.action {
                unrecorded::actions::set_progress(packages, id, ActionProgress::Failed(outcome_unknown(id)));
            }
            unrecorded::end_run(packages, hook);
            failure.message = format!("an interrupted run is discarded with its values: {}", failure.message);
            env.warn(failure).await;
            Ok(false)
        }
        Err(mut refusal) => {
            unrecorded::postpone_run(packages, hook, &results);
            if let Refusal::Output(failure) | Refusal::Denied(failure) | Refusal::Operation(failure) = &mut refusal {
                failure.hint =
                    Some(failure.hint.as_ref().map_or_else(|| HINT.to_owned(), |it| format!("{it}; {HINT}")));
            }
            Err(refusal)
        }
    }
}
