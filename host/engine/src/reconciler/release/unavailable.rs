//! Tells the pipeline whether a deletion has a reason to wait for a package that cannot be fetched or loaded.

use barbless_cluster::Record;
use barbless_lifecycle::event::{Answer, Event};
use barbless_release::application::{Intent, ReconcileMode};
use barbless_release::release::uninstall_work::UninstallWork;
use barbless_release::release::{HookEvent, ReleaseStatus};

use super::terminating;
use crate::reconciler::environment::Environment;
use crate::reconciler::records;

/// Completes the answer to fetching or loading this version.
pub(crate) async fn report(env: &Environment, intent: &Intent, version: &str, answer: Answer) -> Answer {
    // A command has decided from the same records that it needs no package.
    let is_decided = intent.mode == ReconcileMode::Once && intent.input.observed.recorded.version.is_none();
    if answer.failure().is_some()
        && !is_decided
        && intent.input.observed.is_deleting
        && !env.id.is_module()
        && let Some(work) = Box::pin(recorded_work(env, intent, version)).await
    {
        let _ = env.events.send(Event::UninstallWork(work)).await;
    }
    terminating::mark_unavailable_package(env, intent, answer).await
}

/// `None` if the records cannot be read, cannot be trusted, or do not say.
async fn recorded_work(env: &Environment, intent: &Intent, version: &str) -> Option<UninstallWork> {
    let history = env.cluster.release_history(&env.id).await.ok()?;
    if history.is_empty() {
        return records::suspended(env, intent, &history).await.ok()??.identity.hooks.uninstall_work;
    }
    let deployed = history.iter().rposition(|it| it.status == ReleaseStatus::Deployed).unwrap_or(0);
    UninstallWork::of_all(history.iter().skip(deployed).map(|record| work_of(record, version)))
}

fn work_of(record: &Record, version: &str) -> Option<UninstallWork> {
    // In maintenance, another version comes into use without a revision.
    if !record.is_authentic() || (record.maintenance && record.package.1 != version) {
        return None;
    }
    let mut events = record.hooks.iter().flat_map(|it| &it.hook.events);
    if events.any(|event| matches!(event, HookEvent::PreDelete | HookEvent::PostDelete)) {
        return Some(UninstallWork::DeleteHooks);
    }
    record.identity()?.hooks.uninstall_work
}
