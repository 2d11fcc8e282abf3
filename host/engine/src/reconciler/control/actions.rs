//! Serves the requests for the actions of a running application. The caller has authorized the user.

use std::time::Duration;

use barbless_cluster::EventType;
use barbless_domain::action::{self, Action, ActionState};
use barbless_domain::application::ApplicationInput;
use barbless_domain::budget::Resource;
use barbless_domain::event::{Event, Failure};
use barbless_domain::hook::Trigger;
use barbless_domain::pipeline::App;
use barbless_domain::reason::Code;
use barbless_domain::release::scope::ReleaseOwner;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::dry_run::DryRunLoop;
use super::handle::Handle;
use super::prediction::action::{predict, prepared};
use crate::documents::{ActionInfo, ActionParameter, ActionPhase, ActionRequest, ActionStatus, List};
use crate::format::{list, text_of};
use crate::reconciler::environment::Environment;
use crate::run_store::shown;

/// How long a start waits for news before it responds.
const POLL: Duration = Duration::from_secs(2);

fn unknown(id: &str) -> Failure {
    Code::ActionOutcomeUnknown
        .failure(format!("request {id} is not known any more; it may have run, and is not repeated"))
        .hint("check `barbless runs` and the cluster before you run the action again")
}

impl Handle {
    /// Internal. The redacted response to a request of this user.
    #[doc(hidden)]
    pub async fn serve_action(&self, user: &str, request: &ActionRequest) -> Result<Value, Failure> {
        let parts = self.parts.upgrade().ok_or_else(|| match request {
            ActionRequest::Start { id } => unknown(id),
            _ => Code::ActionUnavailable.failure("the application is not running"),
        })?;
        Box::pin(self.respond(&parts.env, user, request)).await.map_err(|mut failure| {
            parts.env.instance.redactor.redact_failure(&mut failure);
            failure
        })
    }

    async fn respond(&self, env: &Environment, user: &str, request: &ActionRequest) -> Result<Value, Failure> {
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
            ActionRequest::Prepare(input) => {
                let random = getrandom::u64().map_err(|error| Code::NoRandomness.failure(error.to_string()))?;
                let id = format!("{:012x}", random >> 16);
                self.send(prepared(&app, input, user, &id)?).await;
                self.wait_for(|app| app.action(&id).is_some()).await;
                json!(ActionStatus { id, user: user.to_owned(), ..ActionStatus::default() })
            }
            ActionRequest::Start { id } => json!(self.start_action(env, &app, user, id).await?),
        })
    }

    async fn start_action(
        &self,
        env: &Environment,
        before: &App,
        user: &str,
        id: &str,
    ) -> Result<ActionStatus, Failure> {
        let (call, known) = before.action(id).filter(|(call, _)| call.user == user).ok_or_else(|| unknown(id))?;
        if *known == ActionState::Prepared {
            let message = format!("{user} has requested the action '{}' ({id})", call.name);
            tracing::info!(application = %env.id, user, "{message}");
            if let Some(uid) = &env.instance.uid {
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
        let (_, state) = app.as_ref().and_then(|it| it.action(id)).ok_or_else(|| unknown(id))?;
        let mut status = status(env, user, id, state.clone());
        let mut exceeded = app.iter().flat_map(|it| it.exceeded_budget());
        let delay = exceeded.find(|(resource, _)| matches!(resource, Resource::Runs | Resource::Operations));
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
