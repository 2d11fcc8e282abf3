//! Serves the requests for the actions of a running application. The caller has authorized the user.

use std::time::Duration;

use barbless_cluster::EventType;
use barbless_lifecycle::event::{Event, Failure};
use barbless_lifecycle::pipeline::App;
use barbless_package::hook::Trigger;
use barbless_package::hook::action::{self, Action, ActionState};
use barbless_package::hook::action::{ActionProgress, StoredAction, outcome_unknown};
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;
use barbless_release::release::scope::ReleaseOwner;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::Parts;
use super::dry_run::DryRunLoop;
use super::handle::Handle;
use super::prediction::action::{predict, prepared};
use crate::documents::{ActionInfo, ActionParameter, ActionPhase, ActionRequest, ActionStatus, List};
use crate::format::{list, text_of};
use crate::reconciler::environment::Environment;
use crate::reconciler::package::unrecorded;
use crate::reconciler::release::surviving_hooks;
use crate::run_store::shown;

/// How long a start waits for news before it responds.
const POLL: Duration = Duration::from_secs(2);

/// A client asks again after it.
fn not_running() -> Failure {
    Code::ActionUnavailable.failure("the application is not running")
}

impl Handle {
    /// The redacted response to a request of this user.
    pub async fn serve_action(&self, user: &str, request: &ActionRequest) -> Result<Value, Failure> {
        let parts = self.parts.upgrade().ok_or_else(not_running)?;
        Box::pin(self.respond(&parts, user, request)).await.map_err(|mut failure| {
            parts.env.instance.redactor.redact_failure(&mut failure);
            failure
        })
    }

    async fn respond(&self, parts: &Parts, user: &str, request: &ActionRequest) -> Result<Value, Failure> {
        let env = &parts.env;
        let app = self.state();
        Ok(match request {
            ActionRequest::List => {
                let loaded =
                    app.loaded().ok_or_else(|| Code::ActionUnavailable.failure("the package is not loaded"))?;
                json!(List { items: Vec::from_iter(action::all(&loaded.hooks).map(describe)) })
            }
            ActionRequest::Plan(input) => {
                let mut application = ApplicationInput::clone(&app.intent().input).for_preview();
                application.observed.is_for_action = true;
                json!(
                    Box::pin(predict(DryRunLoop::beside(env, &app, application)?, input, user, ReleaseOwner::Operator))
                        .await?
                )
            }
            // A request that starts is stored, and a pause writes nothing.
            ActionRequest::Prepare(_) if app.intent().input.spec.paused => {
                return Err(Code::Paused.failure("the application is paused").hint("remove spec.paused first"));
            }
            ActionRequest::Prepare(input) => {
                let random = getrandom::u64().map_err(|error| Code::NoRandomness.failure(error.to_string()))?;
                let id = format!("{:012x}", random >> 16);
                self.send(prepared(&app, input, user, &id)?).await;
                self.wait_for(|app| app.action(&id).is_some()).await;
                json!(ActionStatus { id, user: user.to_owned(), ..ActionStatus::default() })
            }
            ActionRequest::Start { id } => json!(self.start_action(parts, &app, user, id).await?),
            ActionRequest::Cancel { id } => json!(self.cancel_action(parts, &app, user, id).await?),
        })
    }

    /// Responds when the result is stored, so that no other process continues the request.
    async fn cancel_action(&self, parts: &Parts, app: &App, user: &str, id: &str) -> Result<ActionStatus, Failure> {
        if !app.are_actions_resumed() {
            return Err(not_running());
        }
        let (call, _) = app.action(id).filter(|(_, state)| **state != ActionState::Prepared).ok_or_else(|| {
            Code::NoSuchAction.failure(format!("there is no request {id}")).hint("`barbless status` lists the requests")
        })?;
        self.send(Event::ActionCancelled { id: id.to_owned(), user: user.to_owned() }).await;
        let has_ended = |app: &App| app.action(id).is_none_or(|(_, it)| matches!(it, ActionState::Ended(_)));
        let app = self.wait_for(has_ended).await.ok_or_else(not_running)?;
        let (_, state) = app.action(id).ok_or_else(|| outcome_unknown(id))?;
        if let ActionState::Ended(Err(failure)) = state {
            unrecorded::actions::set_progress(&parts.packages, id, ActionProgress::Failed(failure.clone()));
            Box::pin(unrecorded::require_saved(&parts.packages, &call.name)).await?;
        }
        Ok(ActionStatus { output: Vec::new(), ..status(&parts.env, &call.user, id, state.clone()) })
    }

    async fn start_action(
        &self,
        Parts { env, packages, release, .. }: &Parts,
        before: &App,
        user: &str,
        id: &str,
    ) -> Result<ActionStatus, Failure> {
        if !before.are_actions_resumed() {
            return Err(not_running());
        }
        let (call, known) =
            before.action(id).filter(|(call, _)| call.user == user).ok_or_else(|| outcome_unknown(id))?;
        if let Some(hook) = before.unstarted_action(id) {
            if !call.is_forced {
                Box::pin(surviving_hooks::follow_recorded(release)).await?;
            }
            let message = format!("{user} has requested the action '{}' ({id})", call.name);
            tracing::info!(application = %env.id, user, "{message}");
            if let Some(uid) = &env.instance.uid {
                let stored = StoredAction {
                    application_uid: uid.clone(),
                    hook: hook.to_owned(),
                    call: call.clone(),
                    start: env.instance.now(),
                    progress: ActionProgress::Queued,
                };
                unrecorded::actions::add(packages, stored);
                if let Err(failure) = Box::pin(unrecorded::require_saved(packages, hook)).await {
                    unrecorded::actions::remove(packages, id);
                    return Err(failure);
                }
                let reason = Code::ActionStarted.as_str();
                Box::pin(env.cluster.event(&env.id, uid, EventType::Normal, reason, &message, Timestamp::now())).await;
            }
            self.send(Event::ActionStarted(id.to_owned())).await;
        }
        let has_news = |app: &App| {
            app.action(id).is_none_or(|(_, state)| match state {
                ActionState::Prepared | ActionState::Running => false,
                ActionState::Waiting(_) => state != known,
                ActionState::Ended(_) => true,
            })
        };
        let app = tokio::time::timeout(POLL, self.wait_for(has_news)).await.unwrap_or_else(|_| Some(self.state()));
        let (_, state) = app.as_ref().ok_or_else(not_running)?.action(id).ok_or_else(|| outcome_unknown(id))?;
        let mut status = status(env, user, id, state.clone());
        let mut exceeded = app.iter().flat_map(|it| it.exceeded_budget());
        let delay = exceeded.find(|(resource, _)| resource.delays_runs());
        if let (ActionState::Running, Some((resource, hook))) = (state, delay) {
            status.message = format!("runs are delayed, because hook '{hook}' has exceeded {}", resource.limit());
        }
        Ok(status)
    }
}

fn status(env: &Environment, user: &str, id: &str, state: ActionState) -> ActionStatus {
    let running = ActionStatus {
        id: id.to_owned(),
        user: user.to_owned(),
        phase: ActionPhase::Running,
        ..ActionStatus::default()
    };
    let mut status = match state {
        ActionState::Prepared | ActionState::Running => running,
        ActionState::Waiting(message) => ActionStatus { message, ..running },
        ActionState::Ended(Ok(())) => ActionStatus { phase: ActionPhase::Succeeded, ..running },
        ActionState::Ended(Err(Failure { reason, message, hint, .. })) => {
            ActionStatus { phase: ActionPhase::Failed, reason, message, hint, ..running }
        }
    };
    let runs = env.services.runs.of(&env.id.to_string());
    let own = runs.iter().filter(|it| matches!(&it.trigger, Trigger::Action(call) if call.id == id));
    if let Some(run) = own.max_by_key(|it| it.id) {
        let secrets = shown::secrets_of(run, false);
        let operations = run.operations.iter().map(|(operation, result)| format!("{operation}: {result}"));
        status.output =
            run.log.iter().map(ToString::to_string).chain(operations).map(|it| secrets.mask_text(&it)).collect();
        status.output.iter_mut().for_each(|line| env.instance.redactor.redact(line));
        status.run = Some(run.id);
        status.sets_values = !run.values.is_empty();
    }
    status
}

fn describe(Action { name, hook, binding }: Action) -> ActionInfo {
    let schema = binding.schema().map(|it| it.document().clone()).unwrap_or_default();
    let parameters = schema["properties"].as_object().into_iter().flatten().map(|(name, property)| ActionParameter {
        name: name.clone(),
        description: text_of(&property["description"]).to_owned(),
        required: list(&schema["required"]).iter().any(|it| it == name),
        default: property["default"].clone(),
    });
    ActionInfo { name, hook, description: binding.description, parameters: parameters.collect() }
}

/// Hands the stored requests to the loop, after the Helm hooks that they have to wait for.
pub(super) async fn resume_actions(Parts { env, packages, release, .. }: &Parts) -> Result<(), Failure> {
    let stored = unrecorded::actions::all(packages);
    if !stored.is_empty() {
        surviving_hooks::follow_recorded(release).await?;
    }
    let _ = env.events.send(Event::ActionsFound(stored)).await;
    Ok(())
}
