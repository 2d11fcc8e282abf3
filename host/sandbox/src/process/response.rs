//! The output files of a hook. They pass through the same capabilities, and limits, as the calls of any other hook.

use std::time::Duration;

use barbless_package::hook::declaration::v1::printed::target_kind;
use barbless_package::json::JsonError;
use barbless_package::package::document::Document;
use barbless_package::reason::Code;
use barbless_package::run::{MetricKind, RunInput};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use wasmtime::Result;
use wasmtime::component::{ComponentType, Lift, Resource};

use super::ProcessOptions;
use crate::contract::barbless::hooks::patch_collector::{
    HostPatchCollector as _, ObjectRef, Options, Propagation, Subresource,
};
use crate::contract::barbless::hooks::{metrics, review, values};
use crate::contract::exports::barbless::hooks::hooks::HookError;
use crate::outcome::Stop;
use crate::state::State;
use crate::text::shown;

#[derive(ComponentType, Lift)]
#[component(record)]
pub(super) struct Response {
    pub(super) error: Option<String>,
    operations: String,
    values: String,
    #[component(name = "config-values")]
    config_values: String,
    metrics: String,
    review: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Operation {
    operation: String,
    api_version: Option<String>,
    kind: String,
    namespace: Option<String>,
    name: String,
    subresource: Option<String>,
    #[serde(alias = "object", alias = "mergePatch", alias = "jsonPatch", alias = "jqFilter")]
    content: Value,
    // module-sdk writes the plural.
    #[serde(alias = "ignoreMissingObjects")]
    ignore_missing_object: bool,
    ignore_hook_error: bool,
    /// Set for the PatchCollector of module-sdk's application hooks.
    prefix_name: bool,
    /// What a hook with the operation `NotYet` waits for.
    reason: String,
    delay_seconds: Option<f64>,
}

#[derive(Deserialize)]
struct ValuesPatch {
    op: String,
    path: String,
    #[serde(default)]
    value: Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Metric {
    name: String,
    group: Option<String>,
    action: String,
    value: Option<f64>,
    add: Option<f64>,
    set: Option<f64>,
    labels: Option<Map<String, Value>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Review {
    allowed: bool,
    message: String,
    warnings: Vec<String>,
    /// The object after the `patch` of a mutating webhook, which the component applies.
    patched_object: Option<Value>,
    converted_objects: Option<Vec<Value>>,
    failed_message: Option<String>,
}

fn bad<T>(what: impl AsRef<str>) -> Result<T> {
    Err(Stop::BadOutput(shown(what.as_ref(), 1024)).into())
}

/// Calls `each` for every item of a sequence of JSON objects, or of arrays of them.
fn for_each<T: DeserializeOwned>(
    state: &mut State,
    what: &str,
    text: &str,
    mut each: impl FnMut(&mut State, T) -> Result<()>,
) -> Result<()> {
    for raw in serde_json::Deserializer::from_str(text).into_iter::<&RawValue>() {
        // The capabilities spend the budget for what is kept.
        let mut budget = state.memory.output.clone();
        match raw.map_err(JsonError::Invalid).and_then(|raw| budget.parse_json(raw.get())) {
            Ok(document) => for_each_in(state, what, document, &mut each)?,
            Err(JsonError::Exceeded(exceeded)) => return Err(Stop::from(exceeded).into()),
            Err(JsonError::Invalid(error)) => return bad(format!("the {what} are not valid JSON: {error}")),
        }
    }
    Ok(())
}

fn for_each_in<T: DeserializeOwned>(
    state: &mut State,
    what: &str,
    document: Value,
    each: &mut impl FnMut(&mut State, T) -> Result<()>,
) -> Result<()> {
    let items = if let Value::Array(items) = document { items } else { vec![document] };
    for item in items {
        // serde's message would quote the value, which may be secret.
        let Ok(item) = T::deserialize(item) else {
            return bad(format!("one of the {what} has a missing or mistyped field"));
        };
        each(state, item)?;
    }
    Ok(())
}

/// shell-operator reads operations as YAML documents if they are not JSON.
fn for_each_operation(
    state: &mut State,
    text: &str,
    mut each: impl FnMut(&mut State, Operation) -> Result<()>,
) -> Result<()> {
    const WHAT: &str = "operations";
    if serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>().all(|it| it.is_ok()) {
        return for_each(state, WHAT, text, each);
    }
    let mut budget = state.memory.output.clone();
    let parsed = Document::parse_all_within("", text, &mut budget);
    budget.check().map_err(Stop::from)?;
    match parsed {
        Ok(documents) => documents.into_iter().try_for_each(|it| for_each_in(state, WHAT, it, &mut each)),
        Err(problems) => {
            // The parser's message can quote the text, which may be secret.
            let line = problems.first().and_then(|it| it.line).map(|line| format!(" (line {line})"));
            bad(format!("the operations are not valid JSON, nor YAML of at most 5 MiB{}", line.unwrap_or_default()))
        }
    }
}

impl Response {
    /// Returns the hook's "not yet", if it has given one.
    pub(super) fn collect(
        &self,
        state: &mut State,
        input: &RunInput,
        options: ProcessOptions,
    ) -> Result<Option<HookError>> {
        let has_prefix = !input.instance.is_module && !options.keeps_object_names;
        let name_prefix = if has_prefix { format!("d8a-{}-", input.instance.name) } else { String::new() };
        let mut not_yet = None;
        for_each_operation(state, &self.operations, |state, it| {
            if it.operation != "NotYet" {
                return it.prefixed(&name_prefix).collect(state);
            }
            let delay = it.delay_seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
            let retry_after_ms = delay.and_then(|delay| delay.as_millis().try_into().ok());
            let code = Code::HookNotYet.as_str().to_owned();
            not_yet = Some(HookError { code, message: it.reason, hint: None, retry_after_ms });
            Ok(())
        })?;
        if self.error.is_some() || not_yet.is_some() {
            return Ok(not_yet);
        }
        for_each(state, "settings patches", &self.config_values, |_, it: ValuesPatch| {
            bad(format!("it changes the setting {}, but settings belong to the user: set a value instead", it.path))
        })?;
        let prefix = super::values_key(input).map(|key| format!("/{key}")).unwrap_or_default();
        for_each(state, "values patches", &self.values, |state, it: ValuesPatch| {
            it.collect(state, &prefix, options.has_root_values)
        })?;
        for_each(state, "metrics", &self.metrics, |state, it: Metric| it.collect(state))?;
        for_each(state, "webhook responses", &self.review, |state, it: Review| it.collect(state))?;
        Ok(None)
    }
}

impl Operation {
    /// Puts the prefix before the name, unless it is there already. Deckhouse does that for applications.
    fn prefixed(mut self, prefix: &str) -> Self {
        let name = match self.content.pointer_mut("/metadata/name") {
            Some(Value::String(name)) if self.name.is_empty() => name,
            _ => &mut self.name,
        };
        if self.prefix_name && !name.is_empty() && !name.starts_with(prefix) {
            name.insert_str(0, prefix);
        }
        self
    }

    fn collect(self, state: &mut State) -> Result<()> {
        let Self { operation, content, ignore_missing_object, .. } = self;
        let subresource = match self.subresource.unwrap_or_default().trim_start_matches('/') {
            "" => None,
            "status" => Some(Subresource::Status),
            "scale" => Some(Subresource::Scale),
            other => return bad(format!("{operation}: the subresource '{other}' is not supported")),
        };
        let options = Options { subresource, ignore_missing_object, on_failure: self.ignore_hook_error };
        let api_version = self.api_version.unwrap_or_default();
        let target = || match target_kind(&api_version, &self.kind) {
            Some((api_version, kind)) => Ok(ObjectRef {
                api_version: api_version.to_owned(),
                kind: kind.to_owned(),
                namespace: self.namespace.unwrap_or_default(),
                name: self.name,
            }),
            None => bad(format!("{operation}: the kind '{}' needs an apiVersion", self.kind)),
        };
        // An object or a patch can also be a string of YAML.
        let json = match &content {
            _ if operation == "JQPatch" || operation.starts_with("Delete") => String::new(),
            Value::String(text) => state.yaml_as_json(&operation, text)?,
            other => state.operation_text(&operation, other)?,
        };
        let this = Resource::new_borrow(0);
        match operation.as_str() {
            "Create" => state.create(this, json, options),
            "CreateIfNotExists" => state.create_if_not_exists(this, json, options),
            "CreateOrUpdate" => state.create_or_update(this, json, options),
            "Apply" => state.apply(this, json, options),
            "MergePatch" => state.merge_patch(this, target()?, json, options),
            "JSONPatch" => state.json_patch(this, target()?, json, options),
            "JQPatch" => state.jq_patch(this, target()?, content.as_str().unwrap_or_default().to_owned(), options),
            "Delete" => state.delete(this, target()?, Propagation::Foreground, options),
            "DeleteInBackground" => state.delete(this, target()?, Propagation::Background, options),
            "DeleteNonCascading" => state.delete(this, target()?, Propagation::Orphan, options),
            other => bad(format!("'{other}' is not an operation")),
        }
    }
}

impl ValuesPatch {
    fn collect(self, state: &mut State, prefix: &str, has_root_values: bool) -> Result<()> {
        let Self { op, path, mut value } = self;
        let nested = path.strip_prefix(prefix).filter(|it| it.is_empty() || it.starts_with('/'));
        let Some(mut pointer) = nested.or(has_root_values.then_some(path.as_str())) else {
            return bad(format!("it changes the value {path}, but a module can change only those below {prefix}"));
        };
        // `add` inserts into an array, where `set` would replace an element.
        if let ("add", Some((parent, Ok(index)))) = (op.as_str(), pointer.rsplit_once('/').map(|(a, b)| (a, b.parse())))
            && let Some(text) = values::Host::get(state, parent.to_owned())?
            && let Ok(mut items) = serde_json::from_str::<Vec<Value>>(&text)
            && index <= items.len()
        {
            items.insert(index, value);
            (pointer, value) = (parent, Value::Array(items));
        }
        let result = match op.as_str() {
            "add" | "replace" => values::Host::set(state, pointer.to_owned(), value.to_string())?,
            "remove" => values::Host::remove(state, pointer.to_owned())?,
            other => return bad(format!("the values patch '{other}' is not supported")),
        };
        use values::ValuesError::{BadJson, BadPath, BadPointer, ReadOnly, TooLarge};
        match result {
            Ok(()) => Ok(()),
            Err(BadPointer(why) | BadJson(why) | BadPath(why) | ReadOnly(why)) => bad(format!("value {path}: {why}")),
            Err(TooLarge) => bad(format!("value {path}: the values would exceed their size limit")),
        }
    }
}

impl Metric {
    fn collect(self, state: &mut State) -> Result<()> {
        let text = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let labels = self.labels.into_iter().flatten().map(|(name, value)| (name, text(value))).collect();
        let group = self.group.unwrap_or_default();
        let (kind, value) = match (self.action.as_str(), self.value, self.add, self.set) {
            ("add", Some(value), ..) | ("", _, Some(value), _) => (MetricKind::Counter, value),
            ("set", Some(value), ..) | ("", _, _, Some(value)) => (MetricKind::Gauge, value),
            ("observe", Some(value), ..) => (MetricKind::Histogram, value),
            // Each run replaces the gauges outside groups anyway.
            ("expire", ..) if group.is_empty() => return Ok(()),
            ("expire", ..) => return metrics::Host::group_expire(state, group),
            _ => return bad(format!("metric '{}' needs a value and the action add, set or observe", self.name)),
        };
        state.measure(kind, &group, self.name, value, labels)
    }
}

impl Review {
    fn collect(self, state: &mut State) -> Result<()> {
        let answer = match (self.failed_message, self.converted_objects) {
            (Some(message), _) => return bad(format!("the conversion failed: {message}")),
            (None, Some(objects)) => review::Answer::Converted(objects.iter().map(Value::to_string).collect()),
            (None, None) if self.allowed => {
                let object = self.patched_object.as_ref().map(Value::to_string);
                review::Answer::Allow(review::Allowed { warnings: self.warnings, object })
            }
            (None, None) => review::Answer::Deny(self.message),
        };
        review::Host::respond(state, answer)
    }
}
