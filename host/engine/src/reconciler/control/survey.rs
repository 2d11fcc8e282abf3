//! Finds the permissions that a package needs, in a dry run of its installation and deletion.

use std::sync::Arc;

use barbless_lifecycle::event::{Event, Failure};
use barbless_lifecycle::pipeline::Order;
use barbless_package::hook::Stage;
use barbless_package::values::orphan_kinds;
use barbless_release::application::ApplicationInput;

use super::dry_run::{DryRunLoop, Goal, hooks_at};
use crate::reconciler::environment::auto_grant::Findings;
use crate::reconciler::environment::instance::Instance;
use crate::reconciler::environment::services::Services;

/// Returns what the instance's `auto_grant` found, and why the survey ended early, if it did.
///
/// The package's CRDs are installed, so the cluster must be a temporary one.
pub async fn survey(
    services: Arc<Services>,
    instance: Instance,
    input: ApplicationInput,
) -> (Findings, Result<(), Failure>) {
    let mut run = DryRunLoop::new(services, instance, input.clone(), Goal::Survey);
    let result = Box::pin(exercise(&mut run, input)).await;
    let findings = run.performer.parts.env.instance.auto_grant.as_ref().map(|it| std::mem::take(&mut *it.findings()));
    (findings.unwrap_or_default(), result)
}

async fn exercise(run: &mut DryRunLoop, mut input: ApplicationInput) -> Result<(), Failure> {
    let parts = Arc::clone(&run.performer.parts);
    if parts.env.id.is_module() {
        run.proceed(Order::EnsureCrds).await?;
    }
    if parts.env.id.is_global() {
        run_global_hooks(run, Stage::OnStartup).await?;
        run.proceed(Order::Synchronization).await?;
        run_global_hooks(run, Stage::BeforeAll).await?;
        run.reconcile().await?;
        return run_global_hooks(run, Stage::AfterAll).await;
    }
    run.reconcile().await?;
    if let Err(problem) = orphan_kinds(&parts.packages.documents().values) {
        parts.env.caution(format!("a deletion would purge no orphans: {problem}"));
    }
    if parts.env.id.is_module() {
        return run.proceed(Order::Delete).await;
    }
    input.observed.is_deleting = true;
    run.feed(Event::Input(Box::new(input))).await
}

async fn run_global_hooks(run: &mut DryRunLoop, stage: Stage) -> Result<(), Failure> {
    for hook in run.state.read(|app| hooks_at(app, stage)) {
        run.proceed(Order::Hook(stage, hook)).await?;
    }
    Ok(())
}
