//! `patch-collector`: operations are parsed as they arrive, within the run's time and its budget for output.

use barbless_package::identity::{BadName, Gvk, ObjectRef};
use barbless_package::json::{DocumentBudget, text_length};
use barbless_package::limits::Limit;
use barbless_package::package::document::Document;
use barbless_package::patch_collector::{Action, Operation, Propagation, Subresource};
use barbless_package::run::{LogLevel, RunEnd, RunOutcome};
use serde_json::Value;
use wasmtime::Result;
use wasmtime::component::{HasSelf, Resource};

use super::Capability;
use crate::contract::barbless::hooks::patch_collector as wit;
use crate::contract::controllers::barbless::hooks::server_side_apply;
use crate::contract::full_kind;
use crate::contract::handles::PatchCollector;
use crate::outcome::Stop;
use crate::state::State;
use crate::text::shown;

pub(super) const CAPABILITY: Capability = Capability {
    link: |linker| {
        wit::add_to_linker::<State, HasSelf<State>>(linker, |state| state)?;
        server_side_apply::add_to_linker::<State, HasSelf<State>>(linker, |state| state)
    },
    record,
};

/// A malformed operation spoils all others, however the run has ended.
fn record(state: &mut State, outcome: &mut RunOutcome) {
    let Patches { operations, malformed, .. } = std::mem::take(&mut state.patches);
    match malformed {
        None => outcome.operations = operations,
        Some(what) if outcome.end.is_failure() => {
            state.log.write(LogLevel::Warn, &format!("no operation is applied: {what}"), &[]);
        }
        Some(what) => outcome.end = RunEnd::BadOutput { what },
    }
}

/// What was collected.
#[derive(Debug, Default)]
pub(crate) struct Patches {
    operations: Vec<Operation>,
    /// What is wrong with the first operation that is not well-formed. Later ones are only counted.
    malformed: Option<String>,
    count: u32,
    bytes: u64,
    /// Whether the `resourceVersion` of an object is a precondition.
    pub(crate) honours_resource_versions: bool,
}

/// One operation as the guest wrote it.
#[derive(Debug)]
struct Asked {
    target: Option<wit::ObjectRef>,
    act: Act,
    options: wit::Options,
}

#[derive(Debug)]
enum Act {
    Create(String),
    CreateIfNotExists(String),
    CreateOrUpdate(String),
    Apply(String),
    ApplyWith(String, server_side_apply::Ownership),
    MergePatch(String),
    JsonPatch(String),
    JqPatch(String),
    Delete(wit::Propagation),
}

impl Act {
    fn verb(&self) -> &'static str {
        match self {
            Self::Create(_) => "create",
            Self::CreateIfNotExists(_) => "create-if-not-exists",
            Self::CreateOrUpdate(_) => "create-or-update",
            Self::Apply(_) | Self::ApplyWith(..) => "apply",
            Self::MergePatch(_) => "merge-patch",
            Self::JsonPatch(_) => "json-patch",
            Self::JqPatch(_) => "jq-patch",
            Self::Delete(_) => "delete",
        }
    }

    /// The object or the patch.
    fn document_mut(&mut self) -> Option<&mut String> {
        match self {
            Self::Create(text)
            | Self::CreateIfNotExists(text)
            | Self::CreateOrUpdate(text)
            | Self::Apply(text)
            | Self::ApplyWith(text, _)
            | Self::MergePatch(text)
            | Self::JsonPatch(text) => Some(text),
            Self::JqPatch(_) | Self::Delete(_) => None,
        }
    }

    fn text(&self) -> &str {
        match self {
            Self::Create(text)
            | Self::CreateIfNotExists(text)
            | Self::CreateOrUpdate(text)
            | Self::Apply(text)
            | Self::ApplyWith(text, _)
            | Self::MergePatch(text)
            | Self::JsonPatch(text)
            | Self::JqPatch(text) => text,
            Self::Delete(_) => "",
        }
    }
}

impl State {
    fn ask(&mut self, target: Option<wit::ObjectRef>, act: Act, options: wit::Options) -> Result<()> {
        self.run("patch-collector")?;
        let names = target.as_ref().map_or(0, |target| {
            target.api_version.len() + target.kind.len() + target.namespace.len() + target.name.len()
        });
        let bytes = (act.text().len() + names) as u64;
        let (limits, patches) = (&self.limits, &mut self.patches);
        let refuse = |what: String, limit: Limit| Err(Stop::BadOutput(format!("{what} ({limit})")).into());
        if patches.count >= limits.operations {
            return refuse(format!("more than {} operations", limits.operations), Limit::Operations);
        }
        if bytes > limits.operation_bytes {
            return Err(self.operation_too_large(act.verb(), bytes).into());
        }
        if patches.bytes.saturating_add(bytes) > limits.operations_bytes {
            let what = format!("all operations together have more than {} bytes", limits.operations_bytes);
            return refuse(what, Limit::TotalOperationSize);
        }
        patches.bytes += bytes;
        if patches.malformed.is_none() {
            let verb = act.verb();
            match self.read_operation(Asked { target, act, options })? {
                Ok(operation) => self.patches.operations.push(operation),
                Err(what) => {
                    self.patches.malformed = Some(format!("operation {} ({verb}): {what}", self.patches.count + 1))
                }
            }
        }
        self.patches.count += 1;
        Ok(())
    }

    /// The outer error ends the run. The inner one says why the operation is malformed.
    fn read_operation(&mut self, mut asked: Asked) -> Result<Result<Operation, String>, Stop> {
        if let Some(target) = &mut asked.target {
            match full_kind(&target.api_version, &target.kind) {
                Ok(full) => (target.api_version, target.kind) = full,
                Err(why) => return Ok(Err(why)),
            }
        }
        let verb = asked.act.verb();
        if let Some(text) = asked.act.document_mut().filter(|it| it.starts_with('"'))
            && let Ok(yaml) = serde_json::from_str::<String>(text)
        {
            *text = self.yaml_as_json(verb, &yaml)?;
        }
        let operation = asked.read(&mut self.memory.output);
        self.memory.output.check()?;
        Ok(if self.patches.honours_resource_versions { operation.map(Operation::with_precondition) } else { operation })
    }

    /// The document of the next operation, which was given as YAML. It is `null` if that is malformed.
    pub(crate) fn yaml_as_json(&self, verb: &str, yaml: &str) -> Result<String, Stop> {
        let mut budget = self.memory.output.clone();
        let value = Document::lenient_value("", yaml, &mut budget).unwrap_or_default();
        budget.check()?;
        self.operation_text(verb, &value)
    }

    /// The document of the next operation as text. Its size is checked first, because escapes can make it six times as long.
    pub(crate) fn operation_text(&self, verb: &str, document: &Value) -> Result<String, Stop> {
        match text_length(document) as u64 {
            bytes if bytes > self.limits.operation_bytes => Err(self.operation_too_large(verb, bytes)),
            _ => Ok(document.to_string()),
        }
    }

    fn operation_too_large(&self, verb: &str, bytes: u64) -> Stop {
        let number = self.patches.count + 1;
        let max = self.limits.operation_bytes;
        let limit = Limit::OperationSize;
        Stop::BadOutput(format!("operation {number} ({verb}) has {bytes} bytes, more than {max} ({limit})"))
    }
}

impl wit::Host for State {}

impl server_side_apply::Host for State {
    fn apply(
        &mut self,
        _patches: Resource<PatchCollector>,
        object: String,
        options: wit::Options,
        ownership: server_side_apply::Ownership,
    ) -> Result<()> {
        self.ask(None, Act::ApplyWith(object, ownership), options)
    }
}

impl wit::HostPatchCollector for State {
    fn create(&mut self, _this: Resource<PatchCollector>, object: String, options: wit::Options) -> Result<()> {
        self.ask(None, Act::Create(object), options)
    }

    fn create_if_not_exists(
        &mut self,
        _this: Resource<PatchCollector>,
        object: String,
        options: wit::Options,
    ) -> Result<()> {
        self.ask(None, Act::CreateIfNotExists(object), options)
    }

    fn create_or_update(
        &mut self,
        _this: Resource<PatchCollector>,
        object: String,
        options: wit::Options,
    ) -> Result<()> {
        self.ask(None, Act::CreateOrUpdate(object), options)
    }

    fn apply(&mut self, _this: Resource<PatchCollector>, object: String, options: wit::Options) -> Result<()> {
        self.ask(None, Act::Apply(object), options)
    }

    fn merge_patch(
        &mut self,
        _this: Resource<PatchCollector>,
        target: wit::ObjectRef,
        patch: String,
        options: wit::Options,
    ) -> Result<()> {
        self.ask(Some(target), Act::MergePatch(patch), options)
    }

    fn json_patch(
        &mut self,
        _this: Resource<PatchCollector>,
        target: wit::ObjectRef,
        patch: String,
        options: wit::Options,
    ) -> Result<()> {
        self.ask(Some(target), Act::JsonPatch(patch), options)
    }

    fn jq_patch(
        &mut self,
        _this: Resource<PatchCollector>,
        target: wit::ObjectRef,
        program: String,
        options: wit::Options,
    ) -> Result<()> {
        self.ask(Some(target), Act::JqPatch(program), options)
    }

    fn delete(
        &mut self,
        _this: Resource<PatchCollector>,
        target: wit::ObjectRef,
        propagation: wit::Propagation,
        options: wit::Options,
    ) -> Result<()> {
        self.ask(Some(target), Act::Delete(propagation), options)
    }

    fn drop(&mut self, _this: Resource<PatchCollector>) -> Result<()> {
        Ok(())
    }
}

impl Asked {
    fn read(self, budget: &mut DocumentBudget) -> std::result::Result<Operation, String> {
        let (target, action) = match self.act {
            Act::Create(text) => object(&text, budget).map(|(target, object)| (target, Action::Create { object }))?,
            Act::CreateIfNotExists(text) => {
                object(&text, budget).map(|(target, object)| (target, Action::CreateIfNotExists { object }))?
            }
            Act::CreateOrUpdate(text) => {
                object(&text, budget).map(|(target, object)| (target, Action::CreateOrUpdate { object }))?
            }
            Act::Apply(text) => object(&text, budget).map(|(target, object)| (target, Action::Apply { object }))?,
            Act::ApplyWith(text, server_side_apply::Ownership { force, field_manager }) => {
                let (target, object) = object(&text, budget)?;
                (target, Action::apply_with(object, force, field_manager)?)
            }
            Act::MergePatch(text) => {
                let patch = json("patch", &text, budget)?;
                if !patch.is_object() {
                    return Err("the patch is not a JSON object".to_owned());
                }
                (reference(self.target)?, Action::MergePatch { patch })
            }
            Act::JsonPatch(text) => {
                let patch = json("patch", &text, budget)?;
                if !patch.as_array().is_some_and(|steps| steps.iter().all(Value::is_object)) {
                    return Err("the patch is not a JSON array of objects".to_owned());
                }
                (reference(self.target)?, Action::JsonPatch { patch })
            }
            Act::JqPatch(program) => {
                if program.trim().is_empty() {
                    return Err("the jq program is empty".to_owned());
                }
                (reference(self.target)?, Action::JqPatch { program })
            }
            Act::Delete(propagation) => {
                let propagation = match propagation {
                    wit::Propagation::Foreground => Propagation::Foreground,
                    wit::Propagation::Background => Propagation::Background,
                    wit::Propagation::Orphan => Propagation::Orphan,
                };
                (reference(self.target)?, Action::Delete { propagation })
            }
        };
        let operation = Operation {
            target,
            action,
            subresource: self.options.subresource.map(|subresource| match subresource {
                wit::Subresource::Status => Subresource::Status,
                wit::Subresource::Scale => Subresource::Scale,
            }),
            ignore_missing_object: self.options.ignore_missing_object,
            on_failure: self.options.on_failure,
        };
        Ok(operation.resolve_eviction()?)
    }
}

fn json(what: &str, text: &str, budget: &mut DocumentBudget) -> std::result::Result<Value, String> {
    budget.parse_json(text).map_err(|error| format!("the {what} is not valid JSON: {error}"))
}

fn object(text: &str, budget: &mut DocumentBudget) -> std::result::Result<(ObjectRef, Value), String> {
    let value = json("object", text, budget)?;
    if !value.is_object() {
        return Err("the object is not a JSON object".to_owned());
    }
    let target = ObjectRef::of(&value).map_err(|error| bad_name(&error))?;
    Ok((target, value))
}

fn reference(target: Option<wit::ObjectRef>) -> std::result::Result<ObjectRef, String> {
    let target = target.ok_or_else(|| "it has no target".to_owned())?;
    let gvk = Gvk::parse(&target.api_version, &target.kind).map_err(|error| bad_name(&error))?;
    if target.name.is_empty() {
        return Err("the name of the target is empty".to_owned());
    }
    Ok(ObjectRef { gvk, namespace: target.namespace, name: target.name })
}

fn bad_name(error: &BadName) -> String {
    format!("{} {:?} is not valid: {}", error.kind, shown(&error.value, 128), error.reason)
}
