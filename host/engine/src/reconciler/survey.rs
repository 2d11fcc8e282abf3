//! Finds the permissions that a package needs: loads it, dry-runs its lifecycle and synchronization hooks, and renders it.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_domain::event::Failure;
use barbless_domain::grant::needs::MissingPermission;
use barbless_domain::grant::{Permission, Verb};
use barbless_domain::hook::{Stage, Trigger};
use barbless_domain::webhook::WebhookKind;
use serde_json::Value;

use super::{Context, Instance, Services, cluster_failure, crds, dry_run, package, permissions, release};
use crate::progress::Notice;

/// Returns what the instance's `auto_grant` had to grant, and why the survey ended early, if it did.
///
/// The package's CRDs are installed, so the cluster must be a temporary one.
pub async fn survey(
    services: Arc<Services>,
    instance: Instance,
    version: &str,
    settings: Value,
) -> (Vec<Permission>, Result<(), Failure>) {
    let (events, _inbox) = super::inbox::channel(1);
    instance.set_settings(version, settings.clone());
    let context = Arc::new(Context { services, instance, events, objects: Arc::default() });
    let result = Box::pin(exercise(&context, version, settings)).await;
    (context.instance.auto_grant.as_ref().map(|it| it.granted().clone()).unwrap_or_default(), result)
}

async fn exercise(context: &Arc<Context>, version: &str, settings: Value) -> Result<(), Failure> {
    package::load_now(context, version).await?;
    package::adopt(context)?;
    if context.instance.id.is_module() {
        // The scope of the module's own kinds is known only with its CRDs, so its bindings are checked again.
        context.instance.auto_grant.iter().for_each(|it| it.granted().clear());
        Box::pin(crds::ensure(context)).await.map_err(|it| super::into_failure(&it))?;
        package::load_now(context, version).await?;
        package::adopt(context)?;
        webhooks(context).await?;
    }
    package::configure(context, settings).await?;
    if let Err(problem) = barbless_domain::values::orphan_kinds(&context.instance.documents().0) {
        context.notice(Notice::Progress { text: format!("warning: a deletion would purge no orphans: {problem}") });
    }
    if let Err(failure) = dry_run::snapshots(context).await {
        warn(context, &failure.message);
    }
    run_hooks(context, &[Stage::OnStartup]).await?;
    for hook in &context.instance.current()?.hooks {
        let bindings = hook.declaration.kubernetes().filter(|it| it.execute_on_synchronization);
        let names = Vec::from_iter(bindings.map(|it| it.name.clone()));
        if !names.is_empty() {
            run_hook(context, hook.name(), Trigger::Synchronization(names)).await?;
        }
    }
    run_hooks(context, &[Stage::BeforeAll, Stage::BeforeHelm]).await?;
    Box::pin(release::planned(context, false, false)).await?;
    run_hooks(context, &[Stage::AfterHelm, Stage::AfterAll, Stage::BeforeDeleteHelm, Stage::AfterDeleteHelm]).await
}

async fn run_hooks(context: &Arc<Context>, stages: &[Stage]) -> Result<(), Failure> {
    let package = context.instance.current()?;
    for &stage in stages {
        let mut hooks: Vec<_> =
            package.hooks.iter().filter_map(|it| Some((it.declaration.order_at(stage)?, it.name()))).collect();
        hooks.sort_unstable();
        for (_, hook) in hooks {
            run_hook(context, hook, Trigger::Lifecycle(stage)).await?;
        }
    }
    Ok(())
}

async fn run_hook(context: &Arc<Context>, hook: &str, trigger: Trigger) -> Result<(), Failure> {
    if let Some(failure) = Box::pin(dry_run::run(context, hook, trigger, 1, &mut BTreeMap::new())).await?.failure {
        warn(context, &format!("hook '{hook}' failed with {}", failure.reason));
    }
    Ok(())
}

async fn webhooks(context: &Context) -> Result<(), Failure> {
    let (id, package) = (&context.instance.id, context.instance.current()?);
    let mut missing = Vec::new();
    for (kind, binding) in package.hooks.iter().flat_map(|hook| hook.declaration.admissions()) {
        let verb = if kind == WebhookKind::Mutating { Verb::Mutate } else { Verb::Validate };
        for (group, plural) in binding.resources() {
            match Box::pin(context.services.cluster.kind_of(group, plural)).await.map_err(cluster_failure)? {
                Some((gvk, scope)) => {
                    missing.extend(MissingPermission::of_webhook(id, &package.grant, verb, &gvk, scope))
                }
                None => warn(context, &format!("the kind of {plural}.{group} is unknown")),
            }
        }
    }
    permissions::require(context, &missing)
}

fn warn(context: &Context, why: &str) {
    context.notice(Notice::Progress { text: format!("warning: permissions may be incomplete: {why}") });
}
