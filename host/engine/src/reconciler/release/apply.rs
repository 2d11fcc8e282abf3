//! Applies a plan as a new revision.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_cluster::{Applied, Change, DeployError, ExpectedHistory, NewRevision, ReleaseWriter};
use barbless_lifecycle::effect::RenderedPlan;
use barbless_lifecycle::event::{Answer, Failure};
use barbless_lifecycle::gate::AdmittedPlan;
use barbless_package::identity::ObjectRef;
use barbless_package::limits;
use barbless_package::reason::Code;
use barbless_package::values::Patches;
use barbless_release::application::Intent;
use barbless_release::release::access::ReleaseAccess;
use barbless_release::release::cause::RevisionCause;
use barbless_release::release::data_loss::holds_data;
use barbless_release::release::hook_journal::RetryLimit;
use barbless_release::release::prune_protection::PruneProtection;
use barbless_release::release::request::ReleaseRequest;
use barbless_release::release::rules::Actor;
use barbless_release::release::spec::ReleaseSpec;
use barbless_release::release::{Plan, ReleaseAction, ReleaseIdentity, conflict, history, scope};
use jiff::Timestamp;
use serde_json::Value;
use tokio_util::sync::CancellationToken;

use super::planning::Planned;
use super::preflight::Preflight;
use super::progress::{MANAGER, reporting_options};
use super::{Release, attempt, comparison, executor, lasting, origin, repair, revision_hooks};
use crate::reconciler::package::{transition, unrecorded};
use crate::reconciler::records::edited_secrets;
use crate::reconciler::{gate, health, records};
use crate::redaction::sources::copied_secrets;

/// What a new revision stores beside its objects, and how they are applied. See [`NewRevision`] for the fields.
pub(super) struct RevisionContent<'a> {
    pub(super) action: history::Action,
    pub(super) cause: RevisionCause,
    pub(super) request: ReleaseRequest,
    pub(super) retry_limit: RetryLimit,
    pub(super) package_version: &'a str,
    pub(super) settings: &'a Value,
    pub(super) notes: &'a str,
    pub(super) last_revision: Option<u32>,
    pub(super) rollback_of: Option<u32>,
    pub(super) set_aside: Option<&'a str>,
    pub(super) seed: Option<&'a str>,
    pub(super) patches: &'a Patches,
    pub(super) take_over: bool,
    /// What the status shows once it is applied.
    pub(super) outputs: BTreeMap<String, String>,
    pub(super) identity: Option<ReleaseIdentity>,
    pub(super) rules: Vec<conflict::Rule>,
    /// See [`barbless_cluster::ChangeAttempt::repaired_first`].
    pub(super) repaired_first: &'a [ObjectRef],
}

/// Passes the plan of a render through the gate.
async fn pass_gate(
    release: &Release,
    intent: &Intent,
    plan: RenderedPlan,
    token: &CancellationToken,
) -> Result<(Arc<Planned>, ReleaseIdentity, AdmittedPlan), Answer> {
    let planned = plan.open::<Planned>().ok_or_else(|| Code::InternalError.failure("the plan is that of a dry run"))?;
    if let Some(confirmed) = gate::confirmed_plan(&release.env, intent, planned.plan.action) {
        confirmed.allows_package(&planned.package_digest)?;
    }
    planned.missing_request.clone().map_or(Ok(()), Err)?;
    planned.retries.check()?;
    // Before the gate, whose reads would fail on the first kind that is forbidden.
    check_rbac(release, &planned.plan, token).await?;
    let assessment = Box::pin(planned.assess(release, intent)).await?;
    let admitted = Box::pin(planned.admit(release, intent, assessment.rule, assessment.at_risk)).await?;
    Ok((planned, assessment.identity, admitted))
}

/// Makes the checks of [`apply`] before the `beforeApply` hooks. It repeats them, because hooks can wait for long.
pub(crate) async fn admit(
    release: &Release,
    intent: &Intent,
    plan: RenderedPlan,
    token: &CancellationToken,
) -> Result<Answer, Answer> {
    let (planned, ..) = Box::pin(pass_gate(release, intent, plan, token)).await?;
    let rules = planned.conflict_rules(intent)?;
    let preflight =
        Preflight { release, intent, plan: &planned.plan, rules: &rules, take_over: intent.input.requests.take_over };
    Box::pin(preflight.check_recreations()).await?;
    Ok(Box::pin(revision_hooks::keep_rendered(release, intent, &planned)).await?)
}

/// Applies the plan of a render.
pub(crate) async fn apply(
    release: &Release,
    intent: &Intent,
    plan: RenderedPlan,
    token: &CancellationToken,
) -> Result<(), Answer> {
    let package = release.packages.current()?;
    let (planned, identity, admitted) = Box::pin(pass_gate(release, intent, plan, token)).await?;
    if planned.is_repair()
        && Box::pin(repair::recreate_without_revision(release, intent, &admitted, &planned.missing)).await?
    {
        comparison::count_as_applied(release, intent, &planned, planned.computed.clone()).await;

        return Ok(());
    }
    let settings = release.packages.documents().settings;
    let patches = release.packages.patches();
    let repaired_first = repair::needed_by_own_hooks(release, &planned);
    let content = RevisionContent {
        action: match planned.plan.action {
            ReleaseAction::Install => history::Action::Install,
            _ => history::Action::Upgrade,
        },
        cause: planned.cause,
        retry_limit: planned.retries.limit,
        package_version: &package.package.manifest.version.to_string(),
        settings: &settings,
        notes: &planned.notes,
        request: planned.retries.request.clone(),
        last_revision: planned.released.as_ref().map(|it| it.revision),
        rollback_of: None,
        set_aside: identity.revision.hold.as_ref().map(|_| planned.plan.digest.as_str()),
        seed: planned.identity.generated.seed.as_deref(),
        patches: &patches,
        take_over: intent.input.requests.take_over,
        outputs: patches.outputs(),
        identity: Some(identity),
        rules: planned.conflict_rules(intent)?,
        repaired_first: &repaired_first,
    };
    let expected = release.cache().lasting.clone().filter(|_| planned.follows_success).unwrap_or_default();
    let applied = deploy(release, intent, &admitted, content, token).await?;
    if planned.resumes
        && let Err(error) = release.env.cluster.delete_suspended_release(&release.env.id).await
    {
        // Release records take precedence over it, and it is garbage collected with the Application.
        tracing::warn!(application = %release.env.id, error = error.chain(), "cannot delete the Secret of the suspension");
    }
    for (target, change) in &applied.objects {
        // A hook may delete an object in order to replace it. The loss of a PVC is reported even then.
        let is_intended = !holds_data(&target.gvk)
            && (repair::is_written_by_hook(release, target)
                || planned.plan.hooks.values().flatten().any(|it| it.target == *target));
        let is_created = *change == Change::Created || repaired_first.contains(target);
        if is_created && !is_intended && expected.iter().any(|it| it.target == *target) {
            release.env.warn(barbless_release::drift::recreated(target)).await;
        }
    }
    release.packages.set_applied(planned.computed.clone());
    if planned.has_earlier_values {
        let _ = release.env.events.send(barbless_lifecycle::event::Event::HookValuesPending).await;
    }
    Ok(())
}

/// Fails with all missing RBAC permissions if the API server would refuse the plan.
pub(super) async fn check_rbac(release: &Release, plan: &Plan, token: &CancellationToken) -> Result<(), Answer> {
    let check = Box::pin(release.env.cluster.check_rbac(plan, release.env.instance.installer(), MANAGER));
    Ok(token.run_until_cancelled(check).await.ok_or(Answer::Cancelled)??)
}

/// Applies a plan as a new revision.
pub(super) async fn deploy(
    release: &Release,
    intent: &Intent,
    admitted: &AdmittedPlan,
    content: RevisionContent<'_>,
    token: &CancellationToken,
) -> Result<Applied, Answer> {
    let plan = admitted.plan();
    release.packages.revisions.note_begun();
    let preflight = Preflight { release, intent, plan, rules: &content.rules, take_over: content.take_over };
    token.run_until_cancelled(Box::pin(preflight.check(content.last_revision))).await.ok_or(Answer::Cancelled)??;
    if content.repaired_first.is_empty() {
        let repair = Box::pin(repair::before_hooks(release, intent, admitted));
        token.run_until_cancelled(repair).await.ok_or(Answer::Cancelled)??;
    }
    // Without `..`, so that a new field of `spec.release` does not compile until it is applied or ignored here.
    let ReleaseSpec {
        timeout,
        kept_revisions,
        name: _,
        skips_waiting: _,
        crds: _,
        skips_schema_validation: _,
        helm_hooks: _,
    } = intent.input.release();
    let revision = NewRevision {
        plan,
        action: content.action,
        package_version: content.package_version,
        settings: content.settings,
        notes: content.notes,
        owner: &release.env.services.owner,
        now: Timestamp::now(),
        rollback_of: content.rollback_of,
        set_aside: content.set_aside,
        seed: content.seed,
        patches: content.patches,
        take_over: content.take_over,
        kept_revisions,
    };
    let mut identity = content.identity;
    let redactor = &release.env.instance.redactor;
    // A rollback applies objects and settings that this process has not rendered.
    if let Some(identity) = &mut identity {
        redactor.add_paths(&identity.settings.secrets);
        identity.settings.secrets = redactor.paths();
        identity.authority.exemptions = Some(release.gate.exemptions());
        identity.settings.later = None;
        identity.revision.origin = Some(Box::pin(origin::find(&release.env, intent, content.cause)).await);
    }
    redactor.add_settings(revision.settings, None);
    redactor.add_revision(revision.settings, plan.objects().map(|it| &it.object));
    redactor.add_hook_paths(revision.patches);
    if let Some(identity) = &mut identity {
        identity.copied_secrets = copied_secrets(&revision, &redactor.secrets());
    }
    let identity = identity.as_ref();
    let settings = release.packages.public_settings(intent, revision.settings, identity);
    let (is_rollback, holds) = (revision.rollback_of.is_some(), revision.set_aside.is_some());
    let state = transition::applied(redactor, revision.package_version, revision.settings);
    release.cache().lasting = None;
    let deadline = intent.time_left.or(timeout).unwrap_or(limits::APPLY_DEADLINE);
    let (mut options, reported) = reporting_options(release, deadline, token);
    options.rules = content.rules;
    let found_no_records = std::mem::take(&mut release.cache().expects_first_revision);
    let is_first = found_no_records && revision.action == history::Action::Install && !revision.take_over;
    let expected = if is_first { ExpectedHistory::Empty } else { ExpectedHistory::Any };
    let guards = release.gate.guards(intent, plan.action, expected);
    let policy = records::apply_policy(&release.env, intent, PruneProtection::On);
    let writer = ReleaseWriter::new(&release.env.cluster, &policy);
    unrecorded::begin_release(&release.packages).await;
    Box::pin(executor::rename(&release.env.cluster, admitted, content.patches)).await?;
    Box::pin(origin::announce(&release.env, plan, content.cause)).await;
    let (mut attempt, forwarded) = attempt::begin(release, intent, content.request, content.cause, deadline);
    attempt.retry_limit = content.retry_limit;
    attempt.repaired_first = content.repaired_first.to_vec();
    attempt.expected_claims = admitted.expected_claims().clone();
    attempt.fails_early =
        Actor::of(intent).rules().fails_early || identity.is_none_or(|it| !it.conventions.has_helm_marks);
    attempt.generated_keys = identity.map(edited_secrets::generated_keys).unwrap_or_default();
    edited_secrets::watch(&release.env, intent, identity);
    let progress = attempt.progress.subscribe();
    let work = Box::pin(executor::deploy(writer, admitted, revision, identity, guards, &attempt, options));
    let result = Box::pin(repair::during_hooks(release, intent, plan, progress, work)).await;
    // It has the sender of the progress.
    drop(attempt);
    forwarded.await;
    reported.await;
    if release.gate.fence.as_ref().is_some_and(|it| it.is_overtaken()) {
        return Err(scope::overtaken().into());
    }
    if result.as_ref().is_err_and(|it| !it.is_cancelled()) {
        Box::pin(edited_secrets::record_after_failure(&release.env, intent, identity)).await;
    }
    let applied = result.map_err(deploy_failure)?;
    release.env.set_release_access(ReleaseAccess::Own);
    Box::pin(unrecorded::note_recorded(&release.packages, content.patches)).await;
    release.cache().lasting = Some(lasting(plan.inventory()));
    release.packages.revisions.note_applied(state, is_rollback, holds);
    release.publish(&plan.objects, settings, content.outputs).await;
    health::watch_applied(&release.health, intent, &plan.digest, &plan.objects).await;
    release.objects.store(plan.objects.len(), std::sync::atomic::Ordering::Relaxed);
    Ok(applied)
}

#[expect(clippy::needless_pass_by_value, reason = "passed to map_err")]
pub(crate) fn deploy_failure(error: DeployError) -> Answer {
    if error.is_cancelled() {
        return Answer::Cancelled;
    }
    Answer::Failed(Failure { hint: error.hint().map(str::to_owned), ..Failure::new(error.reason(), error.chain()) })
}
