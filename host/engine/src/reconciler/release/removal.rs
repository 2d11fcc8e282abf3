//! Uninstalls a release, and keeps what a later one needs.

use std::sync::Arc;

use barbless_cluster::{ApplyPolicy, ClaimLists, Record, ReleaseWriter, SelectivePurge};
use barbless_lifecycle::event::{Answer, Failure};
use barbless_lifecycle::gate as rules;
use barbless_lifecycle::gate::{AdmittedPurge, DataAtRisk, DeletionRule, PlanFindings};
use barbless_package::grant::Grant;
use barbless_package::identity::ObjectRef;
use barbless_package::limits;
use barbless_release::application::{Intent, ReconcileMode, Retention, Undertaking};
use barbless_release::approval::DELETION_CHECK_FAILED;
use barbless_release::release::cause::RevisionCause;
use barbless_release::release::kept_data::KeptData;
use barbless_release::release::prune_protection::PruneProtection;
use barbless_release::release::request::ReleaseRequest;
use barbless_release::release::scope;
use barbless_release::release::{Plan, ReleaseAction, RemovalInput, plan_removal, plan_removal_without_waiting};
use tokio_util::sync::CancellationToken;

use super::apply::deploy_failure;
use super::progress::reporting_options;
use super::{Release, delete_hooks, executor, remaining, terminating};
use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::gate::{self, PlanOrigin, Proposal, policy};
use crate::reconciler::package::LoadedPackage;
use crate::reconciler::records;

pub(super) mod data;
pub(crate) mod preview;

fn unknown_loss(failure: &Failure) -> Failure {
    let message = format!("cannot tell what the removal would delete: {}: {}", failure.reason, failure.message);
    Failure::new(DELETION_CHECK_FAILED, message)
        .hint("the check is retried; if it keeps failing, check the RBAC permissions and the API server")
}

async fn removal_plan(
    claims: &ClaimLists,
    env: &Environment,
    intent: &Intent,
    history: &[Record],
    last: &Record,
    skip_hooks: bool,
) -> Result<Plan, Failure> {
    let input = RemovalInput {
        application: &env.id,
        package: &last.package.0,
        inventory: &env.cluster.inventory_for_removal(history).await.map_err(cluster_failure)?,
        defined: &last.defined(),
        hooks: &Record::installed(history).unwrap_or(last).hooks(),
        skip_hooks,
    };
    data::plan_keeping(&env.cluster, claims, gate::data_policy(env, intent), &input, plan_removal)
        .await
        .map_err(cluster_failure)
}

/// Whether the release has another owner, so that a removal must leave it alone. It warns if so.
pub(crate) async fn has_other_owner(env: &Environment, intent: &Intent) -> Result<bool, Failure> {
    if !checks_owner(env, intent) {
        return Ok(false);
    }
    let found = async {
        let history = env.records().history(&env.id).await?;
        env.records().other_release_owner(&env.id, &history).await
    };
    let owner = Box::pin(found).await.map_err(|it| unknown_loss(&cluster_failure(it)))?;
    let Some(owner) = owner else { return Ok(false) };
    env.warn(owner.warning()).await;
    Ok(true)
}

/// `uninstall` without an operator removes the release that its user has named and seen.
fn checks_owner(env: &Environment, intent: &Intent) -> bool {
    intent.mode == ReconcileMode::Continuous && !env.id.is_module()
}

/// Stops a suspension before its first hook if its uninstall would wait for approval.
pub(crate) async fn check_data_loss(env: &Environment, intent: &Intent, skip_hooks: bool) -> Result<(), Answer> {
    if gate::deletion_rule(env, intent, ReleaseAction::Uninstall) == DeletionRule::Allowed {
        return Ok(());
    }
    let found = async {
        let history = env.records().history(&env.id).await.map_err(cluster_failure)?;
        let Some(last) = history.last() else { return Ok(None) };
        let plan = removal_plan(&ClaimLists::default(), env, intent, &history, last, skip_hooks).await?;
        let data = gate::data_at_risk(env, intent, &plan, &[], DataAtRisk::default()).await?;
        Ok::<_, Failure>(Some((plan, data)))
    };
    let Some((plan, (rule, at_risk))) = Box::pin(found).await.map_err(|it| unknown_loss(&it))? else { return Ok(()) };
    gate::record_deletion(env, &rules::check_deletion(&plan, rule, at_risk)?).await
}

/// The origin of a removal that runs no hook, and so needs no permission.
fn without_authority(plan: Plan) -> Proposal {
    let origin = PlanOrigin {
        package: plan.package.clone(),
        version: String::new(),
        requested: Vec::new(),
        grant: Grant::none(),
        is_loaded: false,
        attachments: Arc::default(),
    };
    Proposal { plan: Arc::new(plan), origin, findings: PlanFindings::default() }
}

/// Deletes the objects of the release and waits until they are gone, unless [`remaining::wait`] does that later.
pub(crate) async fn uninstall(
    release: &Release,
    intent: &Intent,
    skip_hooks: bool,
    token: &CancellationToken,
) -> Result<(), Answer> {
    if terminating::applies(&release.env, intent).await {
        return Box::pin(terminating::uninstall(release, intent, token)).await;
    }
    let (cluster, id) = (&release.env.cluster, &release.env.id);
    let history = records::history(&release.env, intent).await?;
    // The removal began with the same check, but its hooks may have taken long.
    if let Some(owner) = Record::unadopted_owner(&history).filter(|_| checks_owner(&release.env, intent)) {
        release.env.warn(owner.warning()).await;
        return Ok(());
    }
    let Some(last) = history.last() else {
        // A suspension has saved the state. From now on, only the PVCs keep it.
        if intent.input.observed.is_deleting
            && let Some(mut saved) = records::suspended(&release.env, intent, &history).await?
        {
            if let Some(plan) = data::plan_after_suspension(&release.env, intent, &saved) {
                Box::pin(remove_without_record(release, intent, plan, token)).await?;
                saved.kept_data.objects.clear();
            }
            report_kept(&release.env, &saved.kept_data).await;
            let is_needed = Box::pin(records::save_state(&ClaimLists::default(), &release.env, &saved)).await?;
            if !is_needed {
                cluster.delete_suspended_release(id).await.map_err(cluster_failure)?;
            }
        }
        return Ok(());
    };
    let mut record = last.clone();
    let installed = Record::installed(&history).unwrap_or(last);
    let mut hooks = installed.hooks();
    let verified = if skip_hooks {
        Vec::new()
    } else {
        Box::pin(delete_hooks::verify(release, intent, installed, &mut hooks)).await?
    };
    let is_deferred = !skip_hooks && remaining::is_deferred(release);
    let make_plan = if is_deferred { plan_removal_without_waiting } else { plan_removal };
    let input = RemovalInput {
        application: id,
        package: &record.package.0,
        inventory: &cluster.inventory_for_removal(&history).await.map_err(cluster_failure)?,
        defined: &record.defined(),
        hooks: &hooks,
        skip_hooks,
    };
    let before_removal = ClaimLists::default();
    let plan = data::plan_keeping(cluster, &before_removal, gate::data_policy(&release.env, intent), &input, make_plan)
        .await
        .map_err(|it| unknown_loss(&cluster_failure(it)))?;
    let data =
        Box::pin(gate::data_at_risk_on(&before_removal, &release.env, intent, &plan, &[], DataAtRisk::default()))
            .await
            .map_err(|it| unknown_loss(&it))?;
    let admitted = async { with_hooks(release, installed, plan).await?.admit(&release.gate, intent, data).await };
    let admitted = Box::pin(admitted).await.map_err(delete_hooks::with_skip_hint)?;
    let hook_values = release.packages.read_valid_values(|values| values.patches().clone());
    let kept_data = &admitted.plan().kept_data;
    let is_saved =
        Box::pin(records::save_for_resume(&before_removal, &release.env, &history, hook_values, kept_data)).await?;
    let deadline = intent.input.release().timeout.unwrap_or(limits::UNINSTALL_DEADLINE);
    let (options, reported) = reporting_options(release, deadline, token);
    release.health.stop();
    release.cache().lasting = None;
    release.packages.revisions.note_uninstalled();
    release.cache().remaining = if is_deferred { admitted.plan().prune.clone() } else { Vec::new() };
    let (attempt, forwarded) =
        super::attempt::begin(release, intent, ReleaseRequest::to_uninstall(intent), RevisionCause::Request, deadline);
    let policy = ApplyPolicy { protection: PruneProtection::On, ..ApplyPolicy::OWN_OBJECTS };
    let writer = ReleaseWriter::new(cluster, &policy);
    // Skipping the hooks is the way out of a deletion that hangs, so it waits for none either.
    let attempt = (!skip_hooks).then_some(attempt);
    let record = (&mut record, release.env.services.owner.as_str());
    let result = Box::pin(executor::remove(writer, &admitted, record, &verified, attempt.as_ref(), options)).await;
    drop(attempt);
    forwarded.await;
    reported.await;
    result.map_err(deploy_failure)?;
    report_kept(&release.env, kept_data).await;
    // The garbage collector would do this too, but later.
    if is_saved
        && intent.input.observed.is_deleting
        && cluster.records().suspended_release(id).await.is_ok_and(|it| it.is_none())
    {
        cluster.delete_suspended_release(id).await.map_err(cluster_failure)?;
    }
    Ok(())
}

async fn report_kept(env: &Environment, kept: &KeptData) {
    if let Some(warning) = kept.warning() {
        Box::pin(env.warn_user(warning)).await;
    }
}

/// Carries out a removal that runs no hook, and leaves the release records alone.
pub(super) async fn remove_without_record(
    release: &Release,
    intent: &Intent,
    plan: Plan,
    token: &CancellationToken,
) -> Result<(), Answer> {
    let data = Box::pin(gate::data_at_risk(&release.env, intent, &plan, &[], DataAtRisk::default())).await?;
    let admitted = Box::pin(without_authority(plan).admit(&release.gate, intent, data)).await?;
    let deadline = intent.input.release().timeout.unwrap_or(limits::UNINSTALL_DEADLINE);
    let (options, reported) = reporting_options(release, deadline, token);
    let result = Box::pin(executor::remove_objects(&release.env.cluster, &admitted, options)).await;
    reported.await;
    result.map_err(|error| Failure::new(error.reason(), error.chain()))?;
    report_kept(&release.env, &admitted.plan().kept_data).await;
    Ok(())
}

/// Delete hooks run with the authority of the loaded package, or else with that of the recorded version.
async fn with_hooks(release: &Release, record: &Record, plan: Plan) -> Result<Proposal, Failure> {
    if !rules::needs_authority(&plan) {
        return Ok(without_authority(plan));
    }
    let loaded = release.packages.current().ok();
    let origin = loaded.as_deref().map_or_else(
        || {
            let requested = record.identity().and_then(|it| it.authority.requested_permissions).unwrap_or_default();
            let (package, version) = record.package.clone();
            PlanOrigin {
                package,
                version,
                grant: release.env.instance.grant_for(&requested),
                requested,
                is_loaded: false,
                attachments: Arc::default(),
            }
        },
        LoadedPackage::origin,
    );
    // The hooks are those of the record, as its attachments left them.
    let attachments = record.identity().map(|it| it.attachments.all).unwrap_or_default().into();
    let origin = PlanOrigin { attachments, ..origin };
    let mut findings = PlanFindings::default();
    // Without the package, the release's exemptions are unknown. The hooks passed the policy when the record was written.
    if loaded.is_some() {
        let hooks = Vec::from_iter(plan.written().map(|(target, object, _)| (target, object)));
        let owned = Vec::from_iter(record.objects.iter().map(|it| (&it.target, &it.object)));
        findings.violations = policy::violations_of(&release.env, &origin.grant, &hooks, &owned).await?;
    }
    Ok(Proposal { plan: Arc::new(plan), origin, findings })
}

/// Lets the `Application` go.
pub(crate) async fn remove_finalizer(env: &Environment, intent: &Intent) -> Result<(), Failure> {
    let (cluster, id) = (&env.cluster, &env.id);
    if matches!(intent.undertaking, Undertaking::Retention(_)) {
        match Box::pin(cluster.detach_release_state(id)).await {
            // The Secret goes with the namespace in any case.
            Err(_) if terminating::applies(env, intent).await => {}
            detached => detached.map_err(cluster_failure)?,
        }
    }
    // The step `Finalize` is stored by now, so the marker has served its purpose.
    if let (Undertaking::Retention(Retention::Cascade), Some(uid)) = (intent.undertaking, &env.instance.uid)
        && let Err(error) = Box::pin(cluster.delete_marker(id, uid)).await
    {
        tracing::warn!(application = %id, error = error.chain(), "cannot delete the deletion marker");
    }
    cluster.remove_finalizer(id).await.map(drop).map_err(cluster_failure)
}

/// The purge that the values of the package ask for, if there is one.
async fn admitted_purge(release: &Release, intent: &Intent) -> Result<Option<AdmittedPurge>, Failure> {
    let are_settings_valid = release.packages.has_valid_values();
    let documents = release.packages.documents();
    let admitted = match rules::admit_purge(intent, &documents.settings, &documents.values, are_settings_valid) {
        Ok(Some(admitted)) if !terminating::applies(&release.env, intent).await => admitted,
        Ok(_) => return Ok(None),
        Err(failure) => {
            release.env.progress(failure.message.clone());
            release.env.warn(failure).await;
            return Ok(None);
        }
    };
    // The objects of a release without an operator have the same label as the application's.
    if !admitted.kinds().is_empty() && Box::pin(has_other_owner(&release.env, intent)).await? {
        return Ok(None);
    }
    Ok(Some(admitted))
}

/// Deletes the orphans that the values of the package list.
pub(crate) async fn purge(release: &Release, intent: &Intent) -> Result<(), Failure> {
    let Some(admitted) = Box::pin(admitted_purge(release, intent)).await? else { return Ok(()) };
    let env = &release.env;
    let confirmed = gate::confirmed_plan(env, intent, ReleaseAction::Uninstall).map(|it| &**it);
    let spared = Box::pin(data::SparedOrphans::find(env, intent, &admitted, None)).await.map_err(cluster_failure)?;
    // With a confirmed plan, only the orphans that it has shown are deleted.
    let is_selected = |it: &ObjectRef| !spared.contains(it) && confirmed.is_none_or(|plan| plan.shows_deletion(it));
    let SelectivePurge { report, mut unselected } =
        executor::purge(&env.cluster, &env.id, &admitted, &is_selected).await;
    unselected.retain(|it| !spared.contains(it));
    for line in report.lines() {
        env.progress(line);
    }
    report.failure().map_or(Ok(()), Err)?;
    report_kept(env, &spared.data).await;
    if unselected.is_empty() {
        return Ok(());
    }
    let differences = Vec::from_iter(unselected.iter().map(|it| format!("it would also delete the orphan {it}")));
    Err(scope::outdated(&differences)
        .hint("the release is uninstalled, and these objects stay; delete them with kubectl"))
}
