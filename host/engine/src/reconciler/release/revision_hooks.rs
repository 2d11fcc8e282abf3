//! Prepares what `beforeApply` and `onFailure` hooks read.

use std::sync::Arc;

use barbless_cluster::Record;
use barbless_lifecycle::event::{Answer, Failure};
use barbless_package::reason::Code;
use barbless_package::run::facts::RevisionFailure;
use barbless_release::application::{Intent, ReconcileMode, Undertaking};
use barbless_release::release::ReleaseStatus;
use barbless_release::release::cause::RevisionCause;

use super::Release;
use super::planning::Planned;
use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::gate::Proposal;
use crate::reconciler::records;

/// Keeps the plan of a render for `beforeApply` hooks. A change of the mode is no cause for them.
pub(crate) async fn keep_rendered(release: &Release, intent: &Intent, planned: &Planned) -> Result<Answer, Failure> {
    if planned.cause == RevisionCause::Maintenance {
        return Ok(Answer::Done);
    }
    let history = Box::pin(records::history(&release.env, intent)).await?;
    Ok(keep_plan(release, &planned.proposal, &history))
}

/// Keeps a plan for `beforeApply` hooks.
pub(super) fn keep_plan(release: &Release, proposal: &Proposal, history: &[Record]) -> Answer {
    let since_deployed = history.iter().skip_while(|it| it.status != ReleaseStatus::Deployed);
    let earlier = Vec::from_iter(since_deployed.map(|it| it.objects.as_slice()));
    let revision = history.last().map_or(1, |it| it.revision.saturating_add(1));
    let facts = proposal.plan.summary(revision, &proposal.origin.version, &earlier);
    release.packages.revisions.announce(facts, Arc::clone(&proposal.plan));
    Answer::Revision(revision)
}

/// The version whose hooks a rollback has to load first.
pub(crate) fn package_to_load(release: &Release, intent: &Intent, history: &[Record]) -> Option<String> {
    // A rollback also restores the hooks, unless its objects are frozen.
    let is_selected = |it: &Record| it.identity().and_then(|it| it.revision.hold).is_some_and(|it| !it.is_frozen);
    let has_current_hooks =
        |it: &Record| it.rollback_of.is_none() || is_selected(it) || intent.mode == ReconcileMode::Once;
    let rendered = history.iter().rfind(|it| it.is_authentic() && has_current_hooks(it))?;
    let has_hooks = rendered.identity()?.hooks.revision_hooks.iter().any(|it| intent.input.wants_revision_hook(it));
    ((has_hooks || intent.undertaking == Undertaking::RollbackAfterAction) && release.packages.current().is_err())
        .then(|| rendered.package.1.clone())
}

/// Keeps the last revision for `onFailure` hooks, if it has failed and they have not run for it.
pub(crate) async fn find_failure(
    release: &Release,
    intent: &Intent,
    reason: Option<String>,
) -> Result<Answer, Failure> {
    let env = &release.env;
    let history = Box::pin(records::history(env, intent)).await?;
    let Some(last) = history.last().filter(|it| it.is_authentic() && !it.written_by_helm) else {
        return Ok(Answer::Done);
    };
    let observed = &intent.input.observed;
    let (reason, mut message) = if last.has_failed() {
        (reason.unwrap_or_else(|| Code::ManifestsApplyFailed.as_str().to_owned()), last.description.clone())
    } else if observed.automatic_rollback.is_some()
        && last.status == ReleaseStatus::Deployed
        && last.rollback_of.is_none()
    {
        (Code::RolloutFailed.as_str().to_owned(), observed.rollback_cause.clone())
    } else {
        return Ok(Answer::Done);
    };
    if !env.cluster.is_failure_unreported(&env.id, last.revision).await.map_err(cluster_failure)? {
        return Ok(Answer::Done);
    }
    env.instance.redactor.redact(&mut message);
    let failure = RevisionFailure { revision: last.revision, version: last.package.1.clone(), reason, message };
    release.packages.revisions.note_failure(failure);
    Ok(Answer::Revision(last.revision))
}

pub(crate) async fn mark_failure(env: &Environment, revision: u32) -> Result<(), Failure> {
    env.cluster.mark_failure_reported(&env.id, revision).await.map_err(cluster_failure)
}
