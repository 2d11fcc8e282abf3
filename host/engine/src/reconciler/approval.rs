//! Stops an operation before its first step if it would delete data without approval.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64};

use barbless_domain::approval::{APPROVAL_REQUIRED, APPROVE_DELETION, DELETION_CHECK_FAILED, DeletionRequest};
use barbless_domain::configuration::Configuration;
use barbless_domain::effect::Effect;
use barbless_domain::event::{Answer, Failure};
use barbless_domain::identity::ObjectRef;
use barbless_domain::pipeline::{App, DeletionStep};
use barbless_domain::release::{self, Plan, ReleaseAction, RemovalInput, data_loss};
use tokio::sync::watch;

use super::Context;
use super::release::{Planned, cluster_failure};
use crate::progress::Notice;

/// What happens before data is deleted.
#[derive(Default)]
pub enum Policy {
    /// Nothing.
    #[default]
    Unattended,
    /// Local commands say that an operator would wait.
    Warn,
    /// The operation waits, unless the configuration allows unattended deletion.
    Configured(watch::Receiver<Configuration>),
}

/// The policy of an application, and what its effects need to know of its state.
#[derive(Default)]
pub struct Approval {
    pub policy: Policy,
    generation: AtomicI64,
    explicit_removal: AtomicBool,
    skips_delete_hooks: AtomicBool,
    /// The annotation may be set.
    annotated: AtomicBool,
}

impl Approval {
    /// Called before each effect.
    pub(super) fn observe(&self, app: &App) {
        let Some(desired) = app.desired() else { return };
        self.generation.store(desired.generation, Relaxed);
        self.explicit_removal.store(app.is_removal_explicit(), Relaxed);
        self.skips_delete_hooks.store(app.id().is_module() && desired.skip_delete_hooks, Relaxed);
        self.annotated.fetch_or(desired.retry.contains(APPROVE_DELETION), Relaxed);
    }

    fn is_unattended(&self) -> bool {
        match &self.policy {
            Policy::Unattended => true,
            Policy::Warn => false,
            Policy::Configured(configuration) => configuration.borrow().unattended_deletion,
        }
    }
}

/// Does the `work` of an effect unless that needs approval, and removes an approval that has served its purpose.
pub(super) async fn guard(context: &Context, effect: &Effect, work: impl Future<Output = Answer>) -> Answer {
    let checked = match effect {
        // Again before the uninstall: delete hooks may have taken days.
        Effect::PersistSuspension { step: Some(DeletionStep::BeforeHooks), .. } | Effect::Uninstall { .. } => {
            Box::pin(check_removal(context, context.instance.approval.skips_delete_hooks.load(Relaxed))).await
        }
        Effect::Apply { .. } => {
            let planned = context.instance.data().planned.clone();
            match planned {
                Some(planned) => Box::pin(check_apply(context, &planned)).await,
                None => Ok(()),
            }
        }
        _ => Ok(()),
    };
    if let Err(failure) = checked {
        return Answer::Failed(failure);
    }
    let answer = work.await;
    let is_over = match (effect, &answer) {
        (Effect::Apply { .. } | Effect::Rollback { .. } | Effect::Uninstall { .. }, Answer::Done) => true,
        // There is nothing to apply: the change was undone.
        (Effect::Render { maintenance, .. }, Answer::Rendered(new)) => new.released.as_ref().is_some_and(|last| {
            let current = if *maintenance {
                last.maintenance
            } else {
                last.digest == new.digest || (!last.maintenance && last.holds_against(&new.digest))
            };
            last.deployed && current && new.missing == 0
        }),
        _ => false,
    };
    let annotated = &context.instance.approval.annotated;
    if is_over && annotated.load(Relaxed) {
        match Box::pin(context.services.cluster.annotate_application(&context.instance.id, APPROVE_DELETION, None))
            .await
        {
            Ok(()) => annotated.store(false, Relaxed),
            // The next reconciliation retries.
            Err(error) => {
                tracing::warn!(application = %context.instance.id, error = error.chain(), "cannot remove a used approval")
            }
        }
    }
    answer
}

/// Checks an install or upgrade.
pub(super) async fn check_apply(context: &Context, planned: &Planned) -> Result<(), Failure> {
    let package = context.instance.current()?;
    let incomplete = planned
        .last
        .as_ref()
        .map(|last| data_loss::without_template(&planned.plan, &package.package, &last.package.1, &last.objects));
    let incomplete = incomplete.unwrap_or_default();
    check(context, &planned.plan, &incomplete).await.map_err(|mut failure| {
        if failure.reason == APPROVAL_REQUIRED && !incomplete.is_empty() {
            failure.message += "; cause: templates are missing from the package (if its folder is incomplete, repair it and restart the operator)";
        }
        failure
    })
}

/// Checks the removal of the release, unless somebody asked for it by name.
pub(super) async fn check_removal(context: &Context, skip_hooks: bool) -> Result<(), Failure> {
    let (cluster, approval) = (&context.services.cluster, &context.instance.approval);
    if approval.is_unattended() || approval.explicit_removal.load(Relaxed) {
        return Ok(());
    }
    let checked = async {
        let history = cluster.release_history(&context.instance.id).await.map_err(cluster_failure)?;
        let Some(record) = history.last() else { return Ok(()) };
        let inventory = cluster.inventory_of(&history).await.map_err(cluster_failure)?;
        let plan = release::plan_removal(&RemovalInput {
            application: &context.instance.id,
            package: &record.package.0,
            inventory: &inventory,
            defined: &record.defined(),
            hooks: &record.hooks(),
            skip_hooks,
        });
        check(context, &plan, &[]).await
    };
    checked.await.map_err(|failure| match failure.reason.as_str() {
        APPROVAL_REQUIRED => failure,
        reason => Failure::new(
            DELETION_CHECK_FAILED,
            format!("cannot tell what the removal would delete: {reason}: {}", failure.message),
        )
        .hint("the check is retried; if it keeps failing, check the RBAC permissions and the API server"),
    })
}

/// Checks a plan. The objects in `also` need approval whatever their kind.
pub async fn check(context: &Context, plan: &Plan, also: &[&ObjectRef]) -> Result<(), Failure> {
    let (cluster, id, approval) = (&context.services.cluster, &context.instance.id, &context.instance.approval);
    if approval.is_unattended() {
        return Ok(());
    }
    let objects = Box::pin(cluster.endangered_by(plan, also)).await.map_err(cluster_failure)?;
    if objects.is_empty() {
        return Ok(());
    }
    let operation = match plan.action {
        ReleaseAction::Uninstall if id.is_module() => "removal of the module",
        ReleaseAction::Uninstall => "suspension",
        action => action.as_str(),
    };
    let request = DeletionRequest::new(operation, approval.generation.load(Relaxed), objects);
    if matches!(approval.policy, Policy::Warn) {
        let text = format!("warning: {}; an operator waits for `barbless approve` first", request.describe());
        context.notice(Notice::Progress { text });
        return Ok(());
    }
    let given = cluster
        .application_annotations(id)
        .await
        .map_err(cluster_failure)?
        .remove(APPROVE_DELETION)
        .unwrap_or_default();
    let accepted = request.accept(&given).ok_or_else(|| request.failure(id))?;
    approval.annotated.store(true, Relaxed);
    if accepted != given {
        if !cluster.replace_annotation(id, APPROVE_DELETION, &given, Some(&accepted)).await.map_err(cluster_failure)? {
            return Err(request.failure(id));
        }
        tracing::info!(application = %id, approval = given, "approved: {}", request.describe());
    }
    Ok(())
}
