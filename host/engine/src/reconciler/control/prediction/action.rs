//! The plan of an action.

use std::sync::Arc;

use barbless_lifecycle::event::{Event, Failure};
use barbless_lifecycle::pipeline::App;
use barbless_package::hook::action::{self, ActionCall, ActionState};
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;
use barbless_release::release::scope::ReleaseOwner;

use super::PlanSubject;
use super::recorded::RecordedPlan;
use crate::documents::{ActionInput, ScopedReview};
use crate::reconciler::control::dry_run::DryRunLoop;
use crate::reconciler::environment::instance::Instance;
use crate::reconciler::environment::services::Services;
use crate::reconciler::hooks::preview::PLAN_ID;
use crate::review::Review;

/// Checks a request against the active package, and returns the event that prepares it.
pub(crate) fn prepared(app: &App, input: &ActionInput, user: &str, id: &str) -> Result<Event, Failure> {
    let loaded = app.loaded().ok_or_else(|| Code::ActionUnavailable.failure("the package is not loaded"))?;
    let action = action::find(&loaded.hooks, &input.action)?;
    let parameters = action.binding.read(&input.parameters)?;
    let call = ActionCall {
        name: action.binding.name,
        id: id.to_owned(),
        user: user.to_owned(),
        parameters,
        allows_data_loss: input.allow_data_loss,
        is_forced: input.force,
    };
    Ok(Event::ActionPrepared(action.hook, Arc::new(call)))
}

/// Makes a dry run of an action without an operator. The cluster of `services` must not be writable.
///
/// # Errors
/// If the package cannot be loaded, the request is not valid, or the hook fails.
pub async fn plan_action(
    services: &Services,
    instance: Instance,
    application: ApplicationInput,
    input: &ActionInput,
    user: &str,
) -> Result<ScopedReview, Failure> {
    let redactor = Arc::clone(&instance.redactor);
    let run = DryRunLoop::for_hooks(services, instance, application);
    Box::pin(predict(run, input, user, ReleaseOwner::CommandLine)).await.map_err(|mut failure| {
        redactor.redact_failure(&mut failure);
        failure
    })
}

/// The failure is not redacted.
pub(in crate::reconciler::control) async fn predict(
    mut run: DryRunLoop,
    input: &ActionInput,
    user: &str,
    applied_by: ReleaseOwner,
) -> Result<ScopedReview, Failure> {
    let parts = Arc::clone(&run.performer.parts);
    run.reconcile().await?;
    let event = run.state.read(|app| prepared(app, input, user, PLAN_ID))?;
    run.feed(event).await?;
    let ran = run.feed(Event::ActionStarted(PLAN_ID.to_owned())).await;
    let state = run.state.read(|app| app.action(PLAN_ID).map(|(_, state)| state.clone()));
    let package = parts.packages.current()?;
    let subject = PlanSubject {
        package: package.package.manifest.name.clone(),
        ..PlanSubject::new(&parts.env.id, &run.state.read(App::intent).input, String::new())
    };
    let runs = run.into_runs();
    // The plan reports the failure of a hook that has run.
    if runs.runs.is_empty() {
        ran?;
        if let Some(ActionState::Ended(result)) = state {
            result?;
        }
    }
    let writes = runs.guarded_writes.clone();
    let secrets = parts.env.instance.redactor.secrets();
    let recorded = RecordedPlan { plan: None, foreseen: &[], last: None, secrets: &secrets };
    let mut document = recorded.document(&subject, runs);
    document.action = format!("run {}", input.action);
    let mut review = Review::new(document, &writes);
    review.attachments = package.attachments.resolved.iter().map(|it| it.summary(&parts.env.id)).collect();
    let scope = recorded.scope(&parts.env.id, applied_by, &review);
    Ok(ScopedReview::new(review, scope))
}
