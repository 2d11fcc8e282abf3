//! Actions: hooks that run when a user requests it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::attachment::{owner, qualified};
use crate::failure::Failure;
use crate::hook::HookDeclaration;
use crate::package::Problem;
use crate::queue::Time;
use crate::reason::Code;
use crate::schema::{Schema, SchemaDocument};

#[cfg(test)]
mod tests;

const PARAMETERS: &str = "parameters";

/// An action, as a hook declares it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionBinding {
    /// Unique in its package.
    pub name: String,
    /// One line for users.
    pub description: String,
    /// The OpenAPI schema of the parameters, as JSON or YAML.
    pub parameters: Option<String>,
}

/// One request for an action.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ActionCall {
    /// The name that the hook has declared.
    pub name: String,
    /// Unique to the request.
    pub id: String,
    /// The Kubernetes user who made it.
    pub user: String,
    /// With the defaults of the schema.
    pub parameters: Map<String, Value>,
    /// Whether the user has agreed to the deletion of data.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub allows_data_loss: bool,
    /// Whether it starts even during an apply or a Helm hook.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_forced: bool,
}

/// How far a request is.
#[derive(Debug, Clone, PartialEq)]
pub enum ActionState {
    /// It has an ID, and has not been started.
    Prepared,
    /// It is queued or running.
    Running,
    /// The hook has answered "not yet", with this message.
    Waiting(String),
    /// It has ended, and never runs again.
    Ended(Result<(), Failure>),
}

/// A request that has started, as it is stored for the next process. Its parameters can be secret.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StoredAction {
    /// The UID of the Application. A copy or a restored one does not continue the request.
    pub application_uid: String,
    /// The hook.
    pub hook: String,
    /// The request.
    pub call: ActionCall,
    /// When it started.
    pub start: Time,
    /// How far its runs have come.
    pub progress: ActionProgress,
}

/// Each step is stored before the effects that it stands for.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ActionProgress {
    /// No run has had an effect.
    Queued,
    /// Its first run may be sending HTTP requests, so it cannot be repeated.
    Sending,
    /// The hook has answered "not yet", and expects to run again.
    Waiting,
    /// The hook has returned for the last time. What is left of that run is stored as unfinished.
    Finishing,
    /// It has failed.
    Failed(Failure),
}

/// The failure of a request that was interrupted and cannot be continued.
#[must_use]
pub fn outcome_unknown(id: &str) -> Failure {
    Code::ActionOutcomeUnknown
        .failure(format!("the result of request {id} is not known; it may have run, and is not repeated"))
        .hint("check `barbless runs` and the cluster before you run the action again")
}

/// An action of an application.
#[derive(Debug, Clone)]
pub struct Action {
    /// `ACTION`, or `ATTACHMENT:ACTION`.
    pub name: String,
    /// The hook that it runs.
    pub hook: String,
    /// Its declaration.
    pub binding: ActionBinding,
}

/// The name by which users request an action. That of an attachment's hook begins with the attachment.
pub fn full_name(hook: &str, action: &str) -> String {
    owner(hook).map_or_else(|| action.to_owned(), |it| qualified(it, action))
}

/// The actions of these hooks.
pub fn all(hooks: &[HookDeclaration]) -> impl Iterator<Item = Action> {
    hooks.iter().flat_map(|hook| {
        hook.actions().map(|binding| Action {
            name: full_name(&hook.name, &binding.name),
            hook: hook.name.clone(),
            binding: binding.clone(),
        })
    })
}

/// The action of this name. The name of its attachment can be left out if only one has such an action.
///
/// # Errors
/// `NoSuchAction`.
pub fn find(hooks: &[HookDeclaration], name: &str) -> Result<Action, Failure> {
    if let Some(exact) = all(hooks).find(|it| it.name == name) {
        return Ok(exact);
    }
    let message = match Vec::from_iter(all(hooks).filter(|it| it.binding.name == name)).as_slice() {
        [only] => return Ok(only.clone()),
        [] => format!("there is no action '{name}'"),
        _ => format!("several attachments have an action '{name}'"),
    };
    Err(Code::NoSuchAction.failure(message).hint(listed("actions", all(hooks).map(|it| it.name))))
}

fn listed(what: &str, names: impl Iterator<Item = String>) -> String {
    match Vec::from_iter(names).join(", ").as_str() {
        "" => format!("it has no {what}"),
        names => format!("the {what} are: {names}"),
    }
}

impl ActionBinding {
    /// The schema of its parameters.
    ///
    /// # Errors
    /// If the schema is not valid.
    pub fn schema(&self) -> Result<Schema, Vec<Problem>> {
        Schema::compile(&SchemaDocument::parse(PARAMETERS, self.parameters.as_deref().unwrap_or("type: object"))?)
    }

    /// Reads `--param`. A value is JSON if the schema gives it a type other than `string`.
    ///
    /// # Errors
    /// `BadParameters`.
    pub fn read(&self, given: &BTreeMap<String, String>) -> Result<Map<String, Value>, Failure> {
        let schema = self.schema().map_err(|it| invalid(&it))?;
        let typed = given.iter().map(|(name, text)| {
            let is_json = schema.document()["properties"][name]["type"].as_str().is_some_and(|it| it != "string");
            let parsed = serde_json::from_str(text).ok().filter(|_| is_json);
            (name.clone(), parsed.unwrap_or_else(|| Value::from(text.as_str())))
        });
        self.complete(typed.collect())
    }

    /// Validates parameters, and adds the defaults.
    ///
    /// # Errors
    /// `BadParameters`.
    pub fn complete(&self, parameters: Map<String, Value>) -> Result<Map<String, Value>, Failure> {
        let schema = self.schema().map_err(|it| invalid(&it))?;
        let known = || listed(PARAMETERS, schema.properties().iter().cloned());
        if let Some(unknown) = parameters.keys().find(|it| !schema.properties().contains(*it)) {
            return Err(Code::BadParameters
                .failure(format!("action '{}' has no parameter '{unknown}'", self.name))
                .hint(known()));
        }
        let mut document = Value::Object(parameters);
        let checked =
            schema.fill_defaults(PARAMETERS, &mut document).and_then(|()| schema.validate(PARAMETERS, &document, None));
        checked.map_err(|it| invalid(&it).hint(known()))?;
        Ok(document.as_object().cloned().unwrap_or_default())
    }
}

fn invalid(problems: &[Problem]) -> Failure {
    Code::BadParameters.failure(Vec::from_iter(problems.iter().map(ToString::to_string)).join("; "))
}
