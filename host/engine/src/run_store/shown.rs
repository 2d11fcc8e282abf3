//! What came of a run, as documents: for people, for comparisons, and as test cases expect it.

use std::borrow::Cow;

use barbless_package::identity::ObjectRef;
use barbless_package::patch_collector::{Action, Operation};
use barbless_package::run::{Measurement, RunEnd, RunRecord, ValuesChange};
use serde_json::{Map, Value, json};

use crate::redaction::secrets::Secrets;
use crate::redaction::sources::nested;

/// What was asked for, and where in it things stand that may be secret.
pub fn operation(operation: &Operation) -> Value {
    let mut document = Map::new();
    document.insert("operation".to_owned(), json!(operation.verb()));
    if operation.action.object().is_none() {
        document.insert("target".to_owned(), target(&operation.target));
    }
    if let Some(subresource) = operation.subresource {
        document.insert("subresource".to_owned(), json!(subresource));
    }
    match &operation.action {
        Action::Create { object }
        | Action::CreateIfNotExists { object }
        | Action::CreateOrUpdate { object }
        | Action::Update { object }
        | Action::ApplyWith { object, .. }
        | Action::Apply { object } => document.insert("object".to_owned(), object.clone()),
        Action::MergePatch { patch } | Action::JsonPatch { patch } => {
            document.insert("patch".to_owned(), patch.clone())
        }
        Action::JqPatch { program } => document.insert("program".to_owned(), json!(program)),
        Action::Delete { propagation } => document.insert("propagation".to_owned(), json!(propagation)),
    };
    if operation.action.is_forced() {
        document.insert("force".to_owned(), json!(true));
    }
    if let Action::ApplyWith { manager: Some(manager), .. } = &operation.action {
        document.insert("fieldManager".to_owned(), json!(manager));
    }
    if operation.ignore_missing_object {
        document.insert("ignoreMissingObject".to_owned(), json!(true));
    }
    if operation.on_failure {
        document.insert("onFailure".to_owned(), json!(true));
    }
    Value::Object(document)
}

fn target(target: &ObjectRef) -> Value {
    let mut document = json!({"apiVersion": target.gvk.api_version(), "kind": target.gvk.kind, "name": target.name});
    if !target.namespace.is_empty() {
        document["namespace"] = json!(target.namespace);
    }
    document
}

/// Two versions of a document of [`operation`], ready to be shown.
pub fn masked_operations(
    secrets: &Secrets,
    before: Option<&Value>,
    after: Option<&Value>,
) -> (Option<Value>, Option<Value>) {
    let (mut old, mut new) = (before.cloned(), after.cloned());
    let part = |document: Option<&Value>, field: &str| document.and_then(|document| document.get(field)).cloned();
    for field in ["object", "patch"] {
        let (was, is) = (part(before, field), part(after, field));
        let of_secret = |document: Option<&Value>| {
            document.and_then(|document| document.pointer("/target/kind")).and_then(Value::as_str) == Some("Secret")
        };
        let (was, is) = if field == "patch" && (of_secret(before) || of_secret(after)) {
            // As if the whole patch were the contents of the Secret.
            let whole = |patch: Option<Value>| patch.map(|patch| json!({"kind": "Secret", "data": {"patch": patch}}));
            let (was, is) = secrets.mask_objects(whole(was).as_ref(), whole(is).as_ref());
            let patch = |masked: Option<Value>| masked.and_then(|masked| masked.pointer("/data/patch").cloned());
            (patch(was), patch(is))
        } else if field == "patch" {
            secrets.mask_documents(was.as_ref(), is.as_ref())
        } else {
            secrets.mask_objects(was.as_ref(), is.as_ref())
        };
        for (document, masked) in [(&mut old, was), (&mut new, is)] {
            if let (Some(Value::Object(document)), Some(masked)) = (document, masked) {
                document.insert(field.to_owned(), masked);
            }
        }
    }
    (old, new)
}

/// A change of the values: its pointer with what is set there, or that it is removed.
pub(crate) fn change(change: &ValuesChange) -> Value {
    match &change.value {
        Some(value) => json!({"set": change.pointer, "value": value}),
        None => json!({"remove": change.pointer}),
    }
}

/// Two versions of a change, ready to be shown.
pub fn masked_changes(
    secrets: &Secrets,
    before: Option<&ValuesChange>,
    after: Option<&ValuesChange>,
) -> (Option<Value>, Option<Value>) {
    let (was, is) = secrets.mask_documents(before.map(nested).as_ref(), after.map(nested).as_ref());
    let shown = |original: Option<&ValuesChange>, masked: Option<Value>| {
        original.map(|original| {
            let mut document = change(original);
            if original.value.is_some() {
                // A whole branch may be masked above the place of the change.
                let value = inner(masked.unwrap_or_default(), original.pointer.split('/').skip(1).count());
                document["value"] = value;
            }
            document
        })
    };
    (shown(before, was), shown(after, is))
}

fn inner(mut document: Value, depth: usize) -> Value {
    for _ in 0..depth {
        match document {
            Value::Object(map) if map.len() == 1 => {
                document = map.into_iter().next().map(|(_, it)| it).unwrap_or_default()
            }
            other => return other,
        }
    }
    document
}

/// Learns what is secret in what came of runs, and in the documents that went in.
pub fn secrets<'a>(
    show: bool,
    operations: impl IntoIterator<Item = &'a Operation>,
    values: impl IntoIterator<Item = &'a ValuesChange>,
    documents: &[&Value],
) -> Secrets {
    if show {
        return Secrets::shown();
    }
    let mut objects = Vec::new();
    for operation in operations {
        match operation.action.object() {
            Some(object) => objects.push(Cow::Borrowed(object)),
            None if operation.target.gvk.kind == "Secret" => {
                let patch = match &operation.action {
                    Action::MergePatch { patch } | Action::JsonPatch { patch } => patch.clone(),
                    Action::JqPatch { program } => json!(assigned_literals(program)),
                    _ => continue,
                };
                objects.push(Cow::Owned(json!({"kind": "Secret", "data": {"patch": patch}})));
            }
            None => {}
        }
    }
    let changes = values.into_iter().map(|change| Cow::Owned(nested(change)));
    Secrets::of_each(objects, changes.chain(documents.iter().copied().map(Cow::Borrowed)))
}

/// The strings of a jq program that follow `=` or `:`. Others are keys or conditions.
fn assigned_literals(program: &str) -> Vec<&str> {
    let parts = Vec::from_iter(program.split('"'));
    let is_assignment = |before: &str| before.trim_end_matches([' ', '(']).ends_with(['=', ':']);
    parts.windows(2).step_by(2).filter(|it| is_assignment(it[0])).map(|it| it[1]).collect()
}

/// Learns what is secret in a record.
pub fn secrets_of(record: &RunRecord, show: bool) -> Secrets {
    let operations = record.operations.iter().map(|(operation, _)| operation);
    secrets(show, operations, &record.values, &[]).with(&record.told)
}

/// A measurement.
pub fn measurement(measurement: &Measurement, secrets: &Secrets) -> Value {
    let group = measurement.group().map(|group| Value::String(secrets.mask_text(group)));
    if measurement.is_expiry() {
        return json!({"expire": group});
    }
    let Measurement { name, kind, value, .. } = measurement;
    let mut document = Map::from_iter([
        ("name".to_owned(), json!(name)),
        ("kind".to_owned(), json!(kind)),
        ("value".to_owned(), number(*value)),
    ]);
    document.extend(group.map(|group| ("group".to_owned(), group)));
    let labels = measurement.exported_labels().map(|(name, value)| (name.clone(), json!(secrets.mask_text(value))));
    let labels = Map::from_iter(labels);
    if !labels.is_empty() {
        document.insert("labels".to_owned(), Value::Object(labels));
    }
    Value::Object(document)
}

/// Measurements of a test case, which is the author's own: nothing is masked.
pub fn measurements(measurements: &[Measurement]) -> Vec<Value> {
    let secrets = Secrets::shown();
    measurements.iter().map(|it| measurement(it, &secrets)).collect()
}

/// A number as people write it: a whole one without a point.
fn number(value: f64) -> Value {
    const WHOLE: f64 = 9_007_199_254_740_992.0;
    #[expect(clippy::cast_possible_truncation, reason = "a whole number of at most 53 bits")]
    if value.fract() == 0.0 && value.abs() < WHOLE { json!(value as i64) } else { json!(value) }
}

/// The error of a run, as documents show it; nothing if there is none.
pub fn error(end: &RunEnd) -> Option<Value> {
    match end {
        RunEnd::Ok => None,
        RunEnd::HookError(error) => {
            let mut document =
                Map::from_iter([("code".to_owned(), json!(error.code)), ("message".to_owned(), json!(error.message))]);
            if let Some(hint) = &error.hint {
                document.insert("hint".to_owned(), json!(hint));
            }
            if let Some(ms) = error.retry_after_ms {
                document.insert("retryAfterMs".to_owned(), json!(ms));
            }
            Some(Value::Object(document))
        }
        end => Some(json!({"code": end.reason(), "message": end.to_string()})),
    }
}
