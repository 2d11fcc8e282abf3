//! Requests of an operator about the release: rollbacks.

use std::sync::Arc;

use barbless_cluster::Record;
use barbless_domain::event::{Answer, Failure};
use barbless_domain::input::Intent;
use barbless_domain::release::revisions::{self, RollbackVerdict};
use barbless_domain::request::ROLLBACK_TO;
use tokio_util::sync::CancellationToken;

use super::Context;
use super::release::{self, cluster_failure};

/// Finds out which revision "the one before the last" is and writes its number into the request. A process that goes on
/// after this one would otherwise count from the revision that the rollback makes.
pub(super) async fn pin_rollback(context: &Context) -> Result<Answer, Failure> {
    let id = &context.instance.id;
    let history = context.services.cluster.release_history(id).await.map_err(cluster_failure)?;
    let revision = match revisions::rollback_target(&Vec::from_iter(history.iter().map(Record::stored)), 0) {
        Ok(revision) => revision,
        Err(failure) => return Ok(Answer::Refused(failure)),
    };
    let written = context.services.cluster.replace_annotation(id, ROLLBACK_TO, "0", Some(&revision.to_string())).await;
    // If the request is another one by now, the application is told of that one.
    written.map_err(cluster_failure)?;
    Ok(Answer::Revision(revision))
}

/// Makes the objects those of an earlier revision again.
pub(super) async fn roll_back(
    context: &Arc<Context>,
    intent: &Intent,
    revision: u32,
    token: &CancellationToken,
) -> Answer {
    let history = match super::records::history(context).await {
        Ok(history) => history,
        Err(failure) => return Answer::Failed(failure),
    };
    let rotated = super::generated::rotated_since(&history, revision);
    let (stored, rotated) =
        (Vec::from_iter(history.iter().map(Record::stored)), Vec::from_iter(rotated.iter().map(String::as_str)));
    match revisions::check_rollback(&stored, revision, &rotated) {
        Ok(RollbackVerdict::Proceed) => {}
        Ok(RollbackVerdict::AlreadyDone) => return Answer::Done,
        Ok(RollbackVerdict::NotAuthentic) => {
            return Answer::Refused(super::records::not_authentic(context, &format!("v{revision}")));
        }
        Err(failure) => return Answer::Refused(failure),
    }
    Box::pin(release::roll_back(context, intent, &history, revision, token)).await.err().unwrap_or(Answer::Done)
}

/// Takes the request off, unless it is another one by now.
pub(super) async fn settle_rollback(context: &Context, revision: u32) -> Result<(), Failure> {
    let id = &context.instance.id;
    let settled = context.services.cluster.replace_annotation(id, ROLLBACK_TO, &revision.to_string(), None).await;
    settled.map(drop).map_err(cluster_failure)
}
