//! Reads the history that an application continues, and notes what its hooks may write.
//!
//! With `take-over`, that can be the history of a deleted Application of another name. Nothing is written here.

use barbless_cluster::{Record, ReleaseStore};
use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use barbless_package::values::Patches;
use barbless_release::application::{Intent, ReconcileMode};
use barbless_release::release::access::ReleaseAccess;
use barbless_release::release::rename::{KeptRevision, Obstacle};

use crate::reconciler::environment::{Environment, cluster_failure};

/// The revisions that the next one follows, oldest first.
pub(crate) async fn continued_history(
    store: ReleaseStore<'_>,
    env: &Environment,
    intent: &Intent,
) -> Result<Vec<Record>, Failure> {
    // A removal has its own check, and its last hooks run without records.
    if env.id.is_module() || intent.is_uninstalling() {
        return super::history_on(store, env, intent).await;
    }
    let take_over = intent.input.requests.take_over;
    let result = if take_over && intent.mode == ReconcileMode::Continuous {
        Box::pin(with_kept_records(store, env, intent)).await
    } else {
        super::history_on(store, env, intent).await
    };
    let access = match &result {
        Ok(history) => Box::pin(access(store, env, intent, history)).await,
        Err(failure) => Err(failure.clone()),
    };
    let refusals = [Code::ReleaseNotAdopted, Code::ReleaseOfApplication, Code::TakeOverForbidden];
    match access {
        Ok(access) => {
            env.set_release_access(access);
            result
        }
        Err(failure) => {
            if refusals.iter().any(|code| failure.reason == code.as_str()) {
                env.set_release_access(ReleaseAccess::NotAdopted);
            }
            Err(failure)
        }
    }
}

/// What the application may write of the release that has this history.
async fn access(
    store: ReleaseStore<'_>,
    env: &Environment,
    intent: &Intent,
    history: &[Record],
) -> Result<ReleaseAccess, Failure> {
    let take_over = super::consent::check_take_over(store, env, intent, history).await?;
    let former = Record::former_applications(&env.id, history);
    Ok(if former.is_empty() {
        ReleaseAccess::of(!history.is_empty(), take_over)
    } else {
        ReleaseAccess::Renaming(former)
    })
}

/// The application's own records, and those that it takes over from a deleted Application.
async fn with_kept_records(
    store: ReleaseStore<'_>,
    env: &Environment,
    intent: &Intent,
) -> Result<Vec<Record>, Failure> {
    let mut history = super::labelled_history(store, env, intent).await?;
    let mut claimant = None;
    if Record::former_applications(&env.id, &history).is_empty() {
        if history.iter().all(|it| it.written_by_helm) {
            claimant = Box::pin(store.release_claimant(&env.id)).await.map_err(cluster_failure)?;
        }
        if claimant.is_none() {
            return Ok(history);
        }
    }
    history.extend(store.records_of_others(&env.id).await.map_err(cluster_failure)?);
    history.sort_by_key(|it| it.revision);
    history.iter_mut().for_each(Record::disown_if_standalone);

    let release = env.id.release_name();
    let former = Record::former_applications(&env.id, &history);
    for other in &former {
        if env.cluster.application_exists(other).await.map_err(cluster_failure)? {
            return Err(Obstacle::Exists.failure(release, other.name()));
        }
    }
    let (Some(other), Some(last)) = (former.first(), history.last()) else {
        return Err(Obstacle::Uninstalled.failure(release, &claimant.unwrap_or_default()));
    };
    let kept = KeptRevision {
        package: &last.package.0,
        status: last.status,
        is_of_operator: !last.written_by_helm && last.identity().is_some(),
    };
    let forged = history.iter().any(Record::is_forged).then_some(Obstacle::NotAuthentic);
    if let Some(obstacle) = forged.or_else(|| kept.obstacle(&intent.input.spec.package_name)) {
        return Err(obstacle.failure(release, other.name()));
    }
    Ok(history)
}

/// The failure of an application that has not asked for the release name that `other` has.
pub(super) async fn refusal(env: &Environment, other: &str) -> Failure {
    let obstacle = match Box::pin(env.records().records_of_others(&env.id)).await {
        Ok(records) if records.is_empty() => Obstacle::Uninstalled,
        _ => Obstacle::NotRequested,
    };
    obstacle.failure(env.id.release_name(), other)
}

/// The values that the hooks of a former Application set after its last revision. `None` if the history is the application's own.
pub(crate) async fn unrecorded_of_former(env: &Environment, history: &[Record]) -> Result<Option<Patches>, Failure> {
    let Some(last) = history.last().filter(|it| it.application != env.id) else { return Ok(None) };
    let found = env.cluster.unrecorded_values(&last.application).await.map_err(cluster_failure)?;
    let found = found.filter(|it| it.continue_release && !it.is_forged && it.package_name == last.package.0);
    Ok(found.map(|mut it| {
        it.values.mark_generated(last.objects.iter().map(|it| &it.object));
        it.values
    }))
}
