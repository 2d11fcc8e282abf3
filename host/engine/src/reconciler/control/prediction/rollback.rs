//! The plan of a rollback.

use std::sync::Arc;

use barbless_cluster::Record;
use barbless_lifecycle::pipeline::App;
use barbless_package::failure::Failure;
use barbless_package::grant::{Permission, needs};
use barbless_release::application::{ApplicationInput, Intent, ReconcileMode};
use barbless_release::approval::PendingDeletion;
use barbless_release::release::Plan;
use barbless_release::release::request::ReleaseRequest;
use barbless_release::release::scope::ObjectChanges;
use barbless_release::release::scope::ReleaseOwner;

use super::PlanSubject;
use super::recorded::RecordedPlan;
use crate::difference::{self, Budget};
use crate::documents::ScopedReview;
use crate::reconciler::control::Parts;
use crate::reconciler::control::dry_run::{DryRun, DryRunLoop, hooks_only};
use crate::reconciler::environment::instance::Instance;
use crate::reconciler::environment::into_failure;
use crate::reconciler::environment::services::Services;
use crate::reconciler::release::revision_hooks;
use crate::reconciler::release::rollback::preview::{self, RollbackPreview};
use crate::redaction::revisions::RevisionMask;
use crate::review::{Review, resizes};

/// The rollback that a plan is wanted of.
pub struct RollbackRequest<'a> {
    pub history: &'a [Record],
    /// The revision to go back to.
    pub target: &'a Record,
    pub mask: &'a RevisionMask,
    pub show_secrets: bool,
}

/// What a rollback would do now.
pub struct RollbackPrediction {
    pub review: ScopedReview,
    /// It is not redacted.
    pub plan: Arc<Plan>,
    /// The deletion that it would wait for.
    pub pending_deletion: Option<PendingDeletion>,
}

pub(in crate::reconciler::control) async fn predict(
    parts: &Parts,
    app: &App,
    request: &RollbackRequest<'_>,
    forces_conflicts: bool,
) -> Result<RollbackPrediction, Failure> {
    let RollbackRequest { history, target, .. } = *request;
    let mut intent = app.intent();
    // A request that is in the Application now is replaced by this one.
    let mut input = intent.input.requested().clone().for_preview();
    input.requests.rollback_to = Some(target.revision);
    input.requests.undo = None;
    input.requests.forces_conflicts = forces_conflicts;
    intent.input = Arc::new(input);
    let preview = Box::pin(preview::foresee(&parts.release, &intent, history, target.revision)).await;
    let preview = preview.map_err(|answer| into_failure(&answer))?;
    let hooks = Box::pin(hooks_only::of_rollback(&parts.env, app, target, history.last())).await?;
    Ok(describe(request, &intent, preview, hooks))
}

/// A rollback without an operator, and the permissions that its objects need beyond the approved ones.
pub struct StandaloneRollbackPlan {
    pub prediction: RollbackPrediction,
    pub granted: Vec<Permission>,
    /// Masks what the records and the dry run have shown to be secret.
    pub mask: RevisionMask,
}

/// Makes a dry run of the rollback to `target` without an operator. The cluster of `services` must not be writable.
///
/// # Errors
/// If the rollback would be refused.
pub async fn plan_rollback(
    services: &Services,
    instance: Instance,
    input: ApplicationInput,
    history: &[Record],
    target: &Record,
) -> Result<StandaloneRollbackPlan, Failure> {
    let redactor = Arc::clone(&instance.redactor);
    history.iter().for_each(|record| redactor.add_record(record, None));
    let redacted = |mut failure| {
        redactor.redact_failure(&mut failure);
        failure
    };
    let intent = Intent::of_command(input.clone());
    let run = DryRunLoop::for_hooks(services, instance, input);
    let parts = Arc::clone(&run.performer.parts);
    let hooks = match revision_hooks::package_to_load(&parts.release, &intent, history) {
        Some(_) => Box::pin(run.run_rollback_hooks(target, history.last())).await,
        None => DryRun::default(),
    };
    let preview = Box::pin(preview::foresee(&parts.release, &intent, history, target.revision)).await;
    let preview = preview.map_err(|answer| redacted(into_failure(&answer)))?;
    // The user can read the records, so only what is known to be secret is masked.
    let mask = RevisionMask::of_known(history, &redactor.secrets());
    let request = RollbackRequest { history, target, mask: &mask, show_secrets: false };
    let granted = parts.env.instance.auto_grant.as_ref().map(|it| needs::consolidate(&it.findings().granted));
    Ok(StandaloneRollbackPlan {
        prediction: describe(&request, &intent, preview, hooks),
        granted: granted.unwrap_or_default(),
        mask,
    })
}

fn describe(
    request: &RollbackRequest<'_>,
    intent: &Intent,
    preview: RollbackPreview,
    hooks: DryRun,
) -> RollbackPrediction {
    let RollbackRequest { history, target, mask, show_secrets } = *request;
    let id = &target.application;
    let journal = history.last().map(Record::hook_journal).unwrap_or_default();
    let rollback = ReleaseRequest::to_roll_back(intent, target.revision);
    let subject = PlanSubject {
        notes: [journal.notes(&rollback, &preview.plan), preview.notes].concat(),
        package: target.package.0.clone(),
        version: target.package.1.clone(),
        show_secrets,
        ..PlanSubject::new(id, &intent.input, String::new())
    };
    let recorded = RecordedPlan {
        plan: Some(&preview.plan),
        foreseen: &preview.foreseen,
        last: history.last(),
        secrets: mask.secrets(),
    };
    let writes = &preview.writes | &hooks.guarded_writes;
    let mut document = recorded.document(&subject, hooks);
    document.revision.to = document.revision.from.filter(|_| preview.is_needed).map(|it| it.saturating_add(1));
    document.reason = Some(format!("restores revision {}", target.revision));
    // An old revision can have a secret that nothing knows any more, which only this mask finds.
    let mut budget = Budget::default();
    for object in document.objects.iter_mut().filter(|it| !it.difference.is_empty()) {
        let foreseen = preview.foreseen.iter().find(|it| it.target == object.target);
        let before = foreseen.and_then(|it| it.before.as_ref()).map(difference::without_traces);
        let after = foreseen.and_then(|it| it.after.as_ref()).map(difference::without_traces);
        let (before, after) = mask.mask_objects(before.as_ref(), after.as_ref());
        object.difference = difference::of(before.as_ref(), after.as_ref(), &mut budget);
    }
    let mut review = Review::new(document, &writes);
    if let Some(last) = history.last() {
        review.compare_with(last, &target.identity().map(|it| it.attachments.all).unwrap_or_default());
    }
    review.bookkeeping = resizes::state_secrets(&preview.plan, &preview.foreseen);
    review.changes = Some(ObjectChanges::of(&preview.foreseen));
    let applied_by = match intent.mode {
        ReconcileMode::Continuous => ReleaseOwner::Operator,
        ReconcileMode::Once => ReleaseOwner::CommandLine,
    };
    let scope = recorded.scope(id, applied_by, &review);
    RollbackPrediction {
        review: ScopedReview::new(review, scope),
        plan: preview.plan,
        pending_deletion: preview.pending_deletion,
    }
}
