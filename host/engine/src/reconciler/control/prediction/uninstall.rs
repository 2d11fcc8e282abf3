//! The plan of an uninstall.

use std::sync::Arc;

use barbless_cluster::crd::DeletionPolicy;
use barbless_package::catalogue::LOCAL;
use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;
use barbless_release::release::scope::ReleaseOwner;

use super::PlanSubject;
use super::recorded::RecordedPlan;
use crate::difference::Difference;
use crate::documents::ScopedReview;
use crate::reconciler::control::dry_run::dry_run_uninstall;
use crate::reconciler::control::handle::Handle;
use crate::reconciler::environment::instance::{ApprovalSource, Instance};
use crate::reconciler::environment::services::Services;
use crate::redaction::sources::SecretSources;
use crate::review::Review;

/// Makes a dry run of the deletion that `input` asks for, and describes it. The cluster of `services` must not be writable.
///
/// # Errors
/// If the package that the deletion needs cannot be loaded, or the release cannot be read.
pub async fn plan_uninstall(
    services: &Services,
    instance: Instance,
    input: ApplicationInput,
    applied_by: ReleaseOwner,
) -> Result<ScopedReview, Failure> {
    let id = instance.id.clone();
    let redactor = Arc::clone(&instance.redactor);
    let mut subject = PlanSubject::new(&id, &input, String::new());
    let (run, preview) = Box::pin(dry_run_uninstall(services, instance, input)).await?;
    let last = preview.history.last();
    if let Some((package, version)) = last.map(|it| &it.package) {
        subject.package.clone_from(package);
        subject.version.clone_from(version);
    }
    subject.notes.clone_from(&preview.notes);
    let known = redactor.secrets();
    let secrets =
        SecretSources { records: &preview.history, known: Some(&known), ..SecretSources::default() }.secrets();
    let objects = preview.objects();
    let recorded = RecordedPlan { plan: preview.plan.as_ref(), foreseen: &objects, last, secrets: &secrets };
    let writes = run.guarded_writes.union(&preview.writes).cloned().collect();
    let mut document = recorded.document(&subject, run);
    document.hooks_later.clone_from(&preview.hooks_later);
    for object in &mut document.objects {
        // A recorded Helm hook can have a secret that nothing knows any more.
        object.difference = Difference::default();
        if preview.orphans.contains(&object.target) {
            object.notes.push("orphanResources lists its kind".to_owned());
        }
    }
    let review = Review::new(document, &writes);
    let scope = recorded.scope(&id, applied_by, &review);
    Ok(ScopedReview::new(review, scope))
}

impl Handle {
    /// What deleting the Application would do, if its release does not stay. The delete hooks run with their grant, but
    /// write nothing and send no HTTP request.
    pub async fn plan_uninstall(&self, skip_hooks: bool, deletes_data: bool) -> Result<ScopedReview, Failure> {
        let not_loaded = || Code::NotConfigured.failure("the package is not loaded");
        let parts = self.parts.upgrade().ok_or_else(not_loaded)?;
        let app = self.state();
        let version = app.loaded().ok_or_else(not_loaded)?.version.clone();
        let mut input = ApplicationInput::clone(&app.intent().input).for_preview();
        input.requests.skip_delete_hooks |= skip_hooks;
        if deletes_data {
            input.spec.deletion_policy = Some(DeletionPolicy::Delete);
        }
        input.observed.is_deleting = true;
        input.observed.recorded.installed = true;
        input.observed.recorded.version = Some(version);

        let env = &parts.env;
        let approvals =
            env.instance.approval_source.clone().unwrap_or_else(|| ApprovalSource::fixed(LOCAL, Vec::new()));
        let no_grant = || Code::NotConfigured.failure("the application has no configured grant");
        let instance = env.instance.for_trial(approvals, None).ok_or_else(no_grant)?;
        let live = &env.services;
        let temporary =
            Services::temporary(env.cluster.for_dry_runs(), live.sandbox.clone(), "plan", live.platform.clone());
        let services = Services { library: live.library.clone(), ..Services::clone(&temporary) };
        Box::pin(plan_uninstall(&services, instance, input, ReleaseOwner::Operator)).await
    }
}
