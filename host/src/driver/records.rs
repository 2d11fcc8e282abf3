//! Reads the history of a release, and the identity that follows from it.

use barbless_cluster::{Record, RecordError};
use barbless_domain::event::Failure;
use barbless_domain::release::ReleaseIdentity;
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

/// The identity of an installed or suspended release; nothing before the first installation.
pub(super) async fn identity(context: &Context, history: &[Record]) -> Result<Option<ReleaseIdentity>, Failure> {
    if history.is_empty() && !context.instance.id.is_module() {
        return context.services.cluster.suspended_identity(&context.instance.id).await.map_err(cluster_failure);
    }
    Ok(Record::identity_of(history))
}

/// The values that the release has from Helm.
pub(super) async fn helm_values(context: &Context, history: &[Record]) -> Result<Map<String, Value>, Failure> {
    Ok(identity(context, history).await?.map(|identity| identity.helm_values).unwrap_or_default())
}
