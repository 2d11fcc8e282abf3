//! Writing to the `Application`: its status, its Events, and how far a deletion has come.

use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::{ApplicationStatus, EventType};
use barbless_lifecycle::event::{Answer, Failure};
use barbless_lifecycle::pipeline::DeletionStep;
use barbless_lifecycle::status::{Activity, Milestone, Status, StatusCondition};
use barbless_package::catalogue::signature::VERIFIED;
use barbless_package::limits::{RECENT_RUNS, TRACKING_INTERVAL};
use barbless_package::reason::Code;
use barbless_release::application::status::StatusHistory;
use jiff::Timestamp;
use tokio::sync::watch;

use super::Parts;
use super::action_results;
use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::package::unrecorded;
use crate::state::State;

/// First and longest pause after a status could not be written.
const PAUSE: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(30));

/// Refusals in a row after which an Event says so.
const REFUSALS_REPORTED: u32 = 3;

/// Writes the newest status, again and again until the API server has it. Ends with the application.
pub(super) async fn write_statuses(parts: Arc<Parts>, state: State, mut statuses: watch::Receiver<Option<Status>>) {
    let mut pause = PAUSE.0;
    let mut refusals = 0;
    let mut announced = None;
    let interval = || TRACKING_INTERVAL.max(parts.env.cluster.batching_delay());
    // The last status, and until when mere progress from it is not written.
    let mut written: Option<(Status, tokio::time::Instant)> = None;
    while statuses.changed().await.is_ok() {
        if written.is_none() {
            let first = statuses.borrow().clone();
            let first = first.filter(|it| is_start_of_new_application(&parts.env, &state, it));
            written = first.map(|status| (status, tokio::time::Instant::now() + parts.env.cluster.batching_delay()));
        }
        // The first progress after a long wait is usually followed by the result, which then takes it along.
        if let Some((last, until)) = &mut written
            && statuses.borrow().as_ref().is_some_and(|it| it.tracking != last.tracking)
        {
            *until = (*until).max(tokio::time::Instant::now() + interval());
        }
        loop {
            let last = written.as_ref().map(|(status, until)| (status, *until));
            let Some(status) = newest(&mut statuses, last).await else { break };
            // A step that was written down is never taken back by an older status.
            let step = parts.deletion_step.lock().await;
            let stored = unrecorded::actions::all(&parts.packages);
            let ended = state.read(|app| action_results::ended(stored, app));
            let shown = whole_status(&parts, &state, &status, *step);
            match Box::pin(parts.env.cluster.write_status(&parts.env.id, shown, Timestamp::now())).await {
                Ok(_) => {
                    drop(step);
                    Box::pin(announce(&parts.env, &status, &mut announced)).await;
                    Box::pin(action_results::report(&parts, ended)).await;
                    pause = PAUSE.0;
                    refusals = 0;
                    written = Some((status, tokio::time::Instant::now() + interval()));
                    break;
                }
                // The loop has ended, and the API may be gone with it: whoever goes on with the application writes its own.
                Err(error) if statuses.has_changed().is_err() => {
                    tracing::debug!(application = %parts.env.id, error = error.chain(), "the last status is not written");
                    return;
                }
                Err(error) => {
                    drop(step);
                    tracing::warn!(application = %parts.env.id, error = error.chain(), "the status is not written yet");
                    // During an outage, the Event would be lost too.
                    refusals += u32::from(error.code().is_some());
                    if refusals == REFUSALS_REPORTED && error.code().is_some() {
                        let message =
                            format!("the status is outdated, because it cannot be written: {}", error.chain());
                        parts.env.warn(Code::StatusNotWritten.failure(message)).await;
                    }
                    tokio::time::sleep(pause).await;
                    pause = (pause * 2).min(PAUSE.1);
                }
            }
        }
    }
}

/// Whether a status only says that work on an Application without a status has begun. The default status of the CRD already
/// tells clients that it is not ready.
fn is_start_of_new_application(env: &Environment, state: &State, status: &Status) -> bool {
    matches!(status.activity, Activity::Reconciling(_))
        && status.milestone().is_none()
        && !env.id.is_module()
        && state.read(|app| app.input().is_some_and(|it| it.observed.recorded.generation == 0))
}

/// The newest status. One in which nothing but progress is new since the last that was written waits until the given
/// moment for a newer one; anything else is there at once.
async fn newest(
    statuses: &mut watch::Receiver<Option<Status>>,
    last: Option<(&Status, tokio::time::Instant)>,
) -> Option<Status> {
    loop {
        let status = statuses.borrow_and_update().clone()?;
        let Some((_, until)) = last.filter(|(last, _)| status.is_progress_from(last)) else { return Some(status) };
        tokio::select! {
            changed = statuses.changed() => if changed.is_err() {
                // The loop of the application has ended; this is its last word.
                return Some(status);
            },
            () = tokio::time::sleep_until(until) => return Some(status),
        }
    }
}

/// The conditions that describe the package.
pub(super) fn package_conditions(parts: &Parts) -> Vec<StatusCondition> {
    let current = parts.packages.current();
    let mut conditions = Vec::from_iter(
        current.iter().filter_map(|it| barbless_package::package::deckhouse::ignored::condition(&it.package)),
    );
    conditions.extend(parts.env.instance.bundles.verification().map(|outcome| {
        let (status, reason, message) = match outcome {
            Ok(signer) => ("True", "Succeeded".to_owned(), signer),
            Err(failure) => ("False", failure.reason, failure.message),
        };
        StatusCondition { kind: VERIFIED.to_owned(), status: status.to_owned(), reason, message }
    }));
    conditions
}

/// The whole status for these conditions, redacted.
fn whole_status(
    parts: &Parts,
    state: &State,
    conditions: &Status,
    deletion_step: Option<DeletionStep>,
) -> ApplicationStatus {
    let runs = parts.env.services.runs.summaries(&parts.env.id.to_string(), RECENT_RUNS, |it| !it.is_of_webhook());
    let history = StatusHistory {
        recent_runs: runs.iter().map(|run| barbless_release::application::status::recent_run(run)).collect(),
        deletion_step,
    };
    let mut status = state.read(|app| app.application_status(conditions, history));
    parts.env.instance.redactor.redact_status(&mut status);
    status
}

/// Writes the Event of a status, unless it is the one that was written last.
async fn announce(env: &Environment, status: &Status, last: &mut Option<Milestone>) {
    let Some(uid) = &env.instance.uid else { return };
    let Some(milestone) = status.milestone().filter(|it| Some(it) != last.as_ref()) else { return };
    let Milestone { warning, reason, message } = last.insert(milestone);
    let kind = if *warning { EventType::Warning } else { EventType::Normal };
    env.cluster.event(&env.id, uid, kind, reason, message, Timestamp::now()).await;
}

/// Writes down the step of a suspension that is about to begin.
pub(super) async fn persist_suspension(parts: &Parts, step: Option<DeletionStep>) -> Answer {
    // The two writers of the status take turns rather than race.
    let _turn = parts.deletion_step.lock().await;
    match parts.env.cluster.persist_suspension_step(&parts.env.id, step).await {
        Ok(()) => Answer::Persisted(step),
        Err(error) => Answer::Failed(cluster_failure(error)),
    }
}

/// Writes down the step that is about to begin.
pub(super) async fn persist_deletion(parts: &Parts, step: DeletionStep) -> Result<(), Failure> {
    let mut written = parts.deletion_step.lock().await;
    // An application that is gone already needs no note.
    parts.env.cluster.persist_deletion_step(&parts.env.id, step).await.map_err(cluster_failure)?;
    *written = Some(step);
    Ok(())
}

#[cfg(test)]
mod tests {
    use barbless_lifecycle::pipeline::App;
    use barbless_package::identity::ApplicationId;
    use barbless_release::release::tracking::Tracking;
    use tokio::time::Instant;

    use super::*;

    fn status(summary: &str, completed: u32) -> Status {
        let id = ApplicationId::new("demo", "web").unwrap();
        let mut status = App::new(id).status();
        summary.clone_into(&mut status.summary.message);
        if summary == "failed" {
            status.activity = Activity::Stalled("ManifestsApplyFailed".to_owned());
        }
        status.tracking = Some(Arc::new(Tracking { completed, remaining: 9, operations: Vec::new() }));
        status
    }

    #[tokio::test(start_paused = true)]
    async fn progress_is_gathered_and_everything_else_is_told_at_once() {
        let wait = Duration::from_millis(300);
        let (tell, mut statuses) = watch::channel(Some(status("applying", 1)));
        let first = newest(&mut statuses, None).await.unwrap();
        assert_eq!(first, status("applying", 1), "the first is written at once");
        // Much progress is one write, of what was true last.
        let begun = Instant::now();
        let teller = tokio::spawn(async move {
            for completed in 2..=20 {
                tell.send_replace(Some(status("applying", completed)));
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
            tell
        });
        let second = newest(&mut statuses, Some((&first, begun + wait))).await.unwrap();
        assert_eq!(second, status("applying", 20));
        assert_eq!(begun.elapsed(), wait);
        let tell = teller.await.unwrap();
        // Other news does not wait, and takes the progress along.
        let begun = Instant::now();
        let far = begun + Duration::from_secs(3600);
        tell.send_replace(Some(status("applying", 21)));
        let teller = tokio::spawn(async move {
            tokio::time::sleep(Duration::from_millis(20)).await;
            tell.send_replace(Some(status("failed", 21)));
            tell
        });
        assert_eq!(newest(&mut statuses, Some((&second, far))).await, Some(status("failed", 21)));
        assert_eq!(begun.elapsed(), Duration::from_millis(20));
        // The last word is not lost with its speaker.
        let tell = teller.await.unwrap();
        tell.send_replace(Some(status("failed", 22)));
        drop(tell);
        assert_eq!(newest(&mut statuses, Some((&status("failed", 21), far))).await, Some(status("failed", 22)));
    }
}
