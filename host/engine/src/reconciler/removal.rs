//! Uninstalls a release, and keeps what a later one needs.

use std::sync::Arc;

use barbless_cluster::Record;
use barbless_domain::approval::DELETION_CHECK_FAILED;
use barbless_domain::event::{Answer, Failure};
use barbless_domain::gate::{self as rules, DataAtRisk, DeletionRule, PlanFindings};
use barbless_domain::grant::Grant;
use barbless_domain::input::{Intent, Retention};
use barbless_domain::limits;
use barbless_domain::release::{Plan, ReleaseAction, RemovalInput, plan_removal};
use tokio_util::sync::CancellationToken;

use super::gate::{self, PlanOrigin, Proposal};
use super::release::{deploy_failure, listened_to};
use super::{Context, cluster_failure, delete_hooks, executor, health, policy, records, terminating};

fn unknown_loss(failure: &Failure) -> Failure {
    let message = format!("cannot tell what the removal would delete: {}: {}", failure.reason, failure.message);
    Failure::new(DELETION_CHECK_FAILED, message)
        .hint("the check is retried; if it keeps failing, check the RBAC permissions and the API server")
}

async fn planned(context: &Context, history: &[Record], last: &Record, skip_hooks: bool) -> Result<Plan, Failure> {
    Ok(plan_removal(&RemovalInput {
        application: &context.instance.id,
        package: &last.package.0,
        inventory: &context.services.cluster.inventory_of(history).await.map_err(cluster_failure)?,
        defined: &last.defined(),
        hooks: &last.hooks(),
        skip_hooks,
    }))
}

/// Stops a suspension before its first hook if its uninstall would wait for approval.
pub(super) async fn check_data_loss(context: &Context, intent: &Intent, skip_hooks: bool) -> Result<(), Answer> {
    if gate::deletion_rule(context, intent, ReleaseAction::Uninstall) == DeletionRule::Allowed {
        return Ok(());
    }
    let found = async {
        let history = context.services.cluster.release_history(&context.instance.id).await.map_err(cluster_failure)?;
        let Some(last) = history.last() else { return Ok(None) };
        let plan = planned(context, &history, last, skip_hooks).await?;
        let data = gate::data_at_risk(context, intent, &plan, &[], DataAtRisk::default()).await?;
        Ok::<_, Failure>(Some((plan, data)))
    };
    let Some((plan, (rule, at_risk))) = Box::pin(found).await.map_err(|it| unknown_loss(&it))? else { return Ok(()) };
    gate::record_deletion(context, &rules::check_deletion(&plan, rule, at_risk)?).await
}

/// The origin of a removal that runs no hook, and so needs no permission.
pub(super) fn without_authority(plan: Plan) -> Proposal {
    let origin = PlanOrigin {
        package: plan.package.clone(),
        version: String::new(),
        requested: Vec::new(),
        grant: Grant::none(),
    };
    Proposal { plan: Arc::new(plan), origin, findings: PlanFindings::default() }
}

/// Deletes the objects of the release and waits until they are observed gone.
pub(super) async fn uninstall(
    context: &Arc<Context>,
    intent: &Intent,
    skip_hooks: bool,
    token: &CancellationToken,
) -> Result<(), Answer> {
    if terminating::applies(context).await {
        return Box::pin(terminating::uninstall(context, intent, token)).await;
    }
    let (cluster, id) = (&context.services.cluster, &context.instance.id);
    let history = records::history(context).await?;
    let Some(mut record) = history.last().cloned() else {
        // A suspension has saved the state. From now on, only the PVCs keep it.
        if intent.desired.deleting
            && let Some(saved) = records::suspended(context, &history).await?
        {
            let is_needed = Box::pin(cluster.save_release_state(id, &saved)).await.map_err(cluster_failure)?;
            if !is_needed {
                cluster.delete_suspended_release(id).await.map_err(cluster_failure)?;
            }
        }
        return Ok(());
    };
    let mut hooks = record.hooks();
    let verified =
        if skip_hooks { Vec::new() } else { Box::pin(delete_hooks::verify(context, &record, &mut hooks)).await? };
    let plan = plan_removal(&RemovalInput {
        application: id,
        package: &record.package.0,
        inventory: &cluster.inventory_of(&history).await.map_err(cluster_failure)?,
        defined: &record.defined(),
        hooks: &hooks,
        skip_hooks,
    });
    let data = Box::pin(gate::data_at_risk(context, intent, &plan, &[], DataAtRisk::default()))
        .await
        .map_err(|it| unknown_loss(&it))?;
    let admitted = async { with_hooks(context, &record, plan).await?.admit(context, data).await };
    let admitted = Box::pin(admitted).await.map_err(delete_hooks::with_skip_hint)?;
    let is_saved = Box::pin(records::save_for_resume(context, &history)).await?;
    let (options, told) = listened_to(context, limits::UNINSTALL_DEADLINE, token);
    health::stop(context);
    context.instance.data().lasting = None;
    let remover = cluster.with_verified_hooks(verified);
    let result =
        Box::pin(executor::remove(&remover, &admitted, (&mut record, &context.services.owner), &options)).await;
    drop(options);
    told.await;
    result.map_err(deploy_failure)?;
    // The garbage collector would do this too, but later.
    if is_saved && intent.desired.deleting && cluster.suspended_release(id).await.is_ok_and(|it| it.is_none()) {
        cluster.delete_suspended_release(id).await.map_err(cluster_failure)?;
    }
    Ok(())
}

/// Delete hooks run with the authority of the loaded package, or else with that of the recorded version.
async fn with_hooks(context: &Context, record: &Record, plan: Plan) -> Result<Proposal, Failure> {
    if !rules::needs_authority(&plan) {
        return Ok(without_authority(plan));
    }
    let loaded = context.instance.current().ok();
    let origin = loaded.as_deref().map_or_else(
        || {
            let requested = record.identity().and_then(|it| it.requested_permissions).unwrap_or_default();
            let (package, version) = record.package.clone();
            PlanOrigin { package, version, grant: context.instance.grant_for(&requested), requested }
        },
        PlanOrigin::of,
    );
    let mut findings = PlanFindings::default();
    // Without the package, the release's exemptions are unknown. The hooks passed the policy when the record was written.
    if loaded.is_some() {
        let hooks = Vec::from_iter(rules::written(&plan).map(|(target, object, _)| (target, object)));
        let owned = Vec::from_iter(record.objects.iter().map(|it| (&it.target, &it.object)));
        findings.violations = policy::violations_of(context, &origin.grant, &hooks, &owned).await?;
    }
    Ok(Proposal { plan: Arc::new(plan), origin, findings })
}

/// Lets the `Application` go.
pub(super) async fn remove_finalizer(context: &Context, intent: &Intent) -> Result<(), Failure> {
    let (cluster, id) = (&context.services.cluster, &context.instance.id);
    if intent.retention.is_some() {
        match Box::pin(cluster.detach_release_state(id)).await {
            // The Secret goes with the namespace in any case.
            Err(_) if terminating::applies(context).await => {}
            detached => detached.map_err(cluster_failure)?,
        }
    }
    // The step `Finalize` is stored by now, so the marker has served its purpose.
    if let (Some(Retention::Cascade), Some(uid)) = (intent.retention, &context.instance.uid)
        && let Err(error) = Box::pin(cluster.delete_marker(id, uid)).await
    {
        tracing::warn!(application = %id, error = error.chain(), "cannot delete the deletion marker");
    }
    cluster.remove_finalizer(id).await.map(drop).map_err(cluster_failure)
}
