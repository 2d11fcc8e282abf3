//! Finds the earlier attempt whose render the next one continues.

use barbless_cluster::Record;
use barbless_health::{Readiness, readiness};
use barbless_package::failure::Failure;
use barbless_release::application::{Intent, ReconcileMode};
use barbless_release::release::rendering::RenderContext;

use super::stored;
use crate::reconciler::environment::{Environment, cluster_failure};

/// The context of the last revision, if a new revision number or time would replace Jobs or Pods that have not failed.
pub(super) async fn context(
    env: &Environment,
    intent: &Intent,
    history: &[Record],
) -> Result<Option<RenderContext>, Failure> {
    let Some(last) = history.last().filter(|it| it.rollback_of.is_none() && it.is_authentic()) else { return Ok(None) };
    let is_retry = last.has_failed() && intent.mode == ReconcileMode::Continuous;
    let continues = last.is_interrupted() || (is_retry && has_sound_jobs(env, last, stored::deployed(history)).await?);
    Ok(continues.then(|| last.identity()?.render).flatten())
}

/// Whether an attempt has started Jobs that are no hooks, and none of them has failed.
async fn has_sound_jobs(env: &Environment, attempt: &Record, deployed: Option<&Record>) -> Result<bool, Failure> {
    let earlier = deployed.map_or(&[][..], |it| &it.objects);
    let jobs = attempt.objects.iter().map(|it| &it.target).filter(|it| it.gvk.group == "batch" && it.gvk.kind == "Job");
    let mut has_started = false;
    for job in jobs.filter(|job| earlier.iter().all(|it| it.target != **job)) {
        let Some(live) = env.cluster.get(job).await.map_err(cluster_failure)? else { continue };
        if matches!(readiness(&live), Readiness::Failed { .. }) {
            return Ok(false);
        }
        has_started = true;
    }
    Ok(has_started)
}

/// The first of the interrupted attempts with which the history ends, if they belong to the current change. Its record has the
/// values of hooks that they were rendered with.
pub(super) fn first_interrupted<'a>(intent: &Intent, history: &'a [Record]) -> Option<&'a Record> {
    let is_of_change = |it: &Record| {
        it.identity()
            .and_then(|it| it.revision.change)
            .is_some_and(|it| it.id == intent.change_id() && it.inputs == intent.input.inputs_digest())
    };
    let last = history.last().filter(|it| it.is_interrupted() && intent.change.is_some())?;
    // The next process marks the attempt of a killed one as failed.
    let is_attempt = |it: &&Record| {
        (it.is_interrupted() || (it.has_failed() && it.digest == last.digest))
            && it.rollback_of.is_none()
            && is_of_change(it)
    };
    history.iter().rev().take_while(is_attempt).last()
}
