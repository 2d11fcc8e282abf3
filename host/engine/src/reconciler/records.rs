//! Reads the history of a release, and the identity that follows from it.

use barbless_cluster::{Record, RecordError, SuspendedRelease};
use barbless_domain::event::Failure;
use barbless_domain::release::ReleaseStatus;
use barbless_domain::values::Patches;
use serde_json::{Map, Value};

use super::Context;
use super::release::cluster_failure;

/// All revisions, oldest first. With `take_over`, those of Helm's release of the same name are among them.
pub(super) async fn read(context: &Context, take_over: bool) -> Result<Vec<Record>, Failure> {
    let cluster = &context.services.cluster;
    let mut history = cluster.release_history(&context.instance.id).await.map_err(cluster_failure)?;
    if (take_over || history.is_empty())
        && let Some(theirs) = cluster.helm_release(&context.instance.id).await.map_err(cluster_failure)?
    {
        if !take_over {
            let revision = theirs.records.last().map_or(0, |record| record.revision);
            let refusal = RecordError::BelongsToHelm { application: context.instance.id.clone(), revision };
            let failure = Failure::new(refusal.reason(), refusal.to_string());
            return Err(refusal.hint().map_or(failure.clone(), |hint| failure.hint(hint)));
        }
        history.extend(theirs.records);
        history.sort_by_key(|record| record.revision);
    }
    Ok(history)
}

/// What a suspension saved, until a revision of the resumed release succeeds.
pub(super) async fn suspended(context: &Context, history: &[Record]) -> Result<Option<SuspendedRelease>, Failure> {
    if history.iter().any(|record| record.status == ReleaseStatus::Deployed) {
        return Ok(None);
    }
    context.services.cluster.suspended_release(&context.instance.id).await.map_err(cluster_failure)
}

/// The values that the release has from Helm and from its hooks.
pub(super) async fn values(context: &Context, history: &[Record]) -> Result<(Map<String, Value>, Patches), Failure> {
    Ok(match Record::identity_of(history) {
        Some(identity) => (identity.helm_values, Record::patches_of(history)),
        None => {
            suspended(context, history).await?.map(|it| (it.identity.helm_values, it.hook_values)).unwrap_or_default()
        }
    })
}

/// Saves what the release needs to resume after its records are deleted.
pub(super) async fn save_for_resume(context: &Context, history: &[Record]) -> Result<(), Failure> {
    let Some(mut release) = SuspendedRelease::of(history) else { return Ok(()) };
    if let Some(values) = context.instance.data().valid_values() {
        release.hook_values = values.patches().clone();
    }
    context.services.cluster.save_suspended_release(&context.instance.id, &release).await.map_err(cluster_failure)
}
