//! From a schema file to a schema: references, closure, and the dialect of JSON Schema.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::pattern::to_ecmascript;
use crate::json::pointer::push;
use crate::package::document::{Document, segments};
use crate::package::{Problem, kind, nearest};
use crate::reason::Code;

/// Nodes of an expanded schema. The largest known is below 5 000; references can multiply.
const NODES_MAX: usize = 20_000;
/// Memory for the names and values in those nodes; each reference copies them.
const BYTES_MAX: usize = 8 * 1024 * 1024;
/// Nesting of an expanded schema.
const DEPTH_MAX: usize = 64;
/// Patterns of one schema; each may take some hundred kilobytes when compiled.
const PATTERNS_MAX: usize = 200;

/// Keywords with a schema.
const ONE: [&str; 3] = ["items", "additionalProperties", "not"];
/// Keywords with an object of schemas.
const NAMED: [&str; 2] = ["properties", "patternProperties"];
/// Keywords with a list of schemas.
const MANY: [&str; 3] = ["allOf", "anyOf", "oneOf"];
/// Keywords without schemas.
const PLAIN: [&str; 31] = [
    "type",
    "format",
    "enum",
    "const",
    "default",
    "nullable",
    "required",
    "title",
    "description",
    "example",
    "examples",
    "pattern",
    "minimum",
    "maximum",
    "exclusiveMinimum",
    "exclusiveMaximum",
    "multipleOf",
    "minLength",
    "maxLength",
    "minItems",
    "maxItems",
    "uniqueItems",
    "minProperties",
    "maxProperties",
    "readOnly",
    "writeOnly",
    "deprecated",
    "externalDocs",
    "xml",
    "discriminator",
    "$ref",
];
const TYPES: [&str; 7] = ["string", "integer", "number", "boolean", "array", "object", "null"];
/// Keywords that are dropped: the dialect is fixed, and references never leave the file.
const METADATA: [&str; 4] = ["$schema", "$id", "id", "$comment"];
/// Places for definitions, dropped after expansion.
const DEFINITIONS: [&str; 3] = ["definitions", "$defs", "components"];

/// Replaces local references. Unknown keywords are errors, unless `unknown` collects their paths.
pub(super) fn expand(
    document: &Document,
    unknown: Option<&mut BTreeSet<String>>,
) -> Result<Map<String, Value>, Vec<Problem>> {
    let mut expander =
        Expander { document, unknown, problems: Vec::new(), nodes: 0, bytes: 0, patterns: 0, references: Vec::new() };
    let root = match &document.value {
        Value::Null => json!({"type": "object"}),
        value => expander.schema(value, &mut String::new(), 0),
    };
    match root {
        Value::Object(root) if expander.problems.is_empty() => {
            let described = root.get("type").is_none_or(|kind| kind == "object");
            if described {
                Ok(root)
            } else {
                Err(vec![document.problem(Code::BadSchema.as_str(), "/type", "the root must be of type object")])
            }
        }
        _ => Err(expander.problems),
    }
}

/// The value of `type`, or the first item of its list, that names no type.
fn unknown_type(value: &Value) -> Option<&Value> {
    let names = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    names.iter().find(|name| name.as_str().is_none_or(|it| !TYPES.contains(&it)))
}

/// The type that a name from a programming language, or a misspelled one, stands for.
fn intended_type(name: &str) -> Option<&'static str> {
    match name {
        "str" | "text" => Some("string"),
        "int" | "int32" | "int64" => Some("integer"),
        "float" | "float64" | "double" => Some("number"),
        "bool" => Some("boolean"),
        "list" => Some("array"),
        "dict" | "map" => Some("object"),
        other => nearest(other, &TYPES),
    }
}

/// What a copy of a schema takes, without the schemas in it.
fn own_bytes(schema: &Value) -> usize {
    let of = |key: &str, value: &Value| {
        if NAMED.contains(&key) {
            value.as_object().into_iter().flatten().map(|(name, _)| name.len()).sum()
        } else if ONE.contains(&key) || MANY.contains(&key) || DEFINITIONS.contains(&key) {
            0
        } else {
            key.len() + super::footprint(value)
        }
    };
    schema.as_object().into_iter().flatten().map(|(key, value)| of(key, value)).sum()
}

struct Expander<'a> {
    document: &'a Document,
    unknown: Option<&'a mut BTreeSet<String>>,
    problems: Vec<Problem>,
    nodes: usize,
    bytes: usize,
    patterns: usize,
    /// References that are being expanded.
    references: Vec<String>,
}

impl Expander<'_> {
    fn report(&mut self, reason: &str, pointer: &str, message: impl Into<String>, hint: Option<String>) -> Value {
        if self.problems.len() < super::PROBLEMS_MAX {
            let mut problem = self.document.problem(reason, pointer, message);
            problem.hint = hint;
            self.problems.push(problem);
        }
        Value::Object(Map::new())
    }

    /// A schema with its references replaced. `pointer` is where it stands for the reader.
    fn schema(&mut self, value: &Value, pointer: &mut String, depth: usize) -> Value {
        self.nodes += 1;
        if self.bytes <= BYTES_MAX {
            self.bytes += own_bytes(value);
        }
        if self.nodes > NODES_MAX || self.bytes > BYTES_MAX || depth > DEPTH_MAX {
            if self.problems.iter().any(|problem| problem.reason == Code::SchemaTooLarge) {
                return Value::Null;
            }
            let message = format!(
                "with its references expanded it has more than {NODES_MAX} nodes or {DEPTH_MAX} levels, or takes \
                 more than {} MiB",
                BYTES_MAX >> 20
            );
            return self.report(Code::SchemaTooLarge.as_str(), pointer, message, None);
        }
        let Some(object) = value.as_object() else {
            return self.report(
                Code::BadSchema.as_str(),
                pointer,
                format!("must be a schema, not {}", kind(value)),
                None,
            );
        };
        let referred = match object.get("$ref") {
            Some(reference) => self.reference(reference, pointer, depth),
            None => None,
        };
        let mut expanded = referred.unwrap_or_default();
        let length = pointer.len();
        for (key, value) in object {
            push(pointer, key);
            let name = key.as_str();
            // That extension replaces the type.
            let is_type = name == "type" && !object.contains_key("x-kubernetes-int-or-string");
            if name == "$ref" || DEFINITIONS.contains(&name) || (METADATA.contains(&name) && value.is_string()) {
                // Expanded above, or no part of validation.
            } else if name == "additionalProperties" && value.is_boolean() {
                expanded.insert(key.clone(), value.clone());
            } else if ONE.contains(&name) {
                let value = self.schema(value, pointer, depth + 1);
                expanded.insert(key.clone(), value);
            } else if NAMED.contains(&name) {
                if name == "patternProperties" {
                    self.patterns += value.as_object().map_or(0, Map::len);
                }
                let value = self.named(value, pointer, depth);
                expanded.insert(key.clone(), value);
            } else if MANY.contains(&name) {
                let value = self.many(value, pointer, depth);
                expanded.insert(key.clone(), value);
            } else if is_type && let Some(unknown) = unknown_type(value) {
                let message = format!("{unknown} is not a type; use one of {}", TYPES.join(", "));
                let hint = unknown.as_str().and_then(intended_type).map(|it| format!("did you mean '{it}'?"));
                self.report(Code::BadSchema.as_str(), pointer, message, hint);
            } else if name.starts_with("x-") || PLAIN.contains(&name) {
                self.patterns += usize::from(name == "pattern");
                expanded.insert(key.clone(), value.clone());
            } else if let Some(unknown) = &mut self.unknown {
                if unknown.len() < super::PROBLEMS_MAX {
                    unknown.insert(crate::package::dotted(pointer));
                }
            } else {
                let known: Vec<&str> = PLAIN.into_iter().chain(ONE).chain(NAMED).chain(MANY).collect();
                let hint = nearest(key, &known).map(|nearest| format!("did you mean '{nearest}'?"));
                self.report(Code::UnknownKey.as_str(), pointer, format!("the keyword '{key}' is not known"), hint);
            }
            pointer.truncate(length);
        }
        if self.patterns > PATTERNS_MAX && !self.problems.iter().any(|problem| problem.reason == Code::TooManyPatterns)
        {
            return self.report(
                Code::TooManyPatterns.as_str(),
                pointer,
                format!("has more than {PATTERNS_MAX} patterns"),
                None,
            );
        }
        Value::Object(expanded)
    }

    fn named(&mut self, value: &Value, pointer: &mut String, depth: usize) -> Value {
        let Some(object) = value.as_object() else {
            return self.report(
                Code::BadSchema.as_str(),
                pointer,
                format!("must be an object of schemas, not {}", kind(value)),
                None,
            );
        };
        let length = pointer.len();
        let mut expanded = Map::new();
        for (name, schema) in object {
            push(pointer, name);
            expanded.insert(name.clone(), self.schema(schema, pointer, depth + 1));
            pointer.truncate(length);
        }
        Value::Object(expanded)
    }

    fn many(&mut self, value: &Value, pointer: &mut String, depth: usize) -> Value {
        let Some(items) = value.as_array().filter(|items| !items.is_empty()) else {
            return self.report(Code::BadSchema.as_str(), pointer, "must be a list of at least one schema", None);
        };
        let length = pointer.len();
        let mut expanded = Vec::new();
        for (index, schema) in items.iter().enumerate() {
            push(pointer, &index.to_string());
            expanded.push(self.schema(schema, pointer, depth + 1));
            pointer.truncate(length);
        }
        Value::Array(expanded)
    }

    fn reference(&mut self, reference: &Value, pointer: &mut String, depth: usize) -> Option<Map<String, Value>> {
        let hint = "only references inside the file are supported, for example '#/definitions/name'";
        let path = reference.as_str().and_then(|text| text.strip_prefix('#')).filter(|path| segments(path).is_some());
        let Some(path) = path else {
            self.report(
                Code::BadReference.as_str(),
                pointer,
                "the reference points outside the file",
                Some(hint.to_owned()),
            );
            return None;
        };
        if self.references.iter().any(|open| open == path) {
            let message = format!("the reference '#{path}' is circular");
            self.report(
                Code::CircularReference.as_str(),
                pointer,
                message,
                Some("spell out each level instead".to_owned()),
            );
            return None;
        }
        let Some(target) = self.document.value.pointer(path) else {
            let message = format!("the reference '#{path}' cannot be resolved");
            self.report(Code::BadReference.as_str(), pointer, message, None);
            return None;
        };
        self.references.push(path.to_owned());
        let expanded = self.schema(target, pointer, depth + 1);
        self.references.pop();
        match expanded {
            Value::Object(object) => Some(object),
            _ => None,
        }
    }
}

/// Forbids unknown keys in every object that says nothing about them. Branches of `allOf`, `anyOf` and `oneOf` are left
/// alone: they see the keys of the object around them.
pub(super) fn close(schema: &mut Value) {
    let Some(object) = schema.as_object_mut() else { return };
    let is_object = match object.get("type") {
        Some(kind) => kind == "object",
        None => object.contains_key("properties"),
    };
    let open = object.get("x-kubernetes-preserve-unknown-fields").and_then(Value::as_bool) == Some(true);
    if is_object && !object.contains_key("additionalProperties") {
        object.insert("additionalProperties".to_owned(), Value::Bool(open));
    }
    for keyword in NAMED {
        if let Some(Value::Object(schemas)) = object.get_mut(keyword) {
            schemas.values_mut().for_each(close);
        }
    }
    for keyword in ["items", "additionalProperties"] {
        if let Some(schema) = object.get_mut(keyword) {
            close(schema);
        }
    }
}

/// The schema in the dialect of draft 7: `nullable` and boolean exclusive bounds are OpenAPI's own.
pub(super) fn json_schema(schema: &Value) -> Value {
    let Some(object) = schema.as_object() else { return schema.clone() };
    let mut plain = Map::new();
    for (key, value) in object {
        let value = match (key.as_str(), value) {
            ("nullable" | "default" | "example" | "examples" | "title" | "description", _) => continue,
            (key, _) if key.starts_with("x-") => continue,
            ("pattern", Value::String(pattern)) => to_ecmascript(pattern).into(),
            ("patternProperties", Value::Object(schemas)) => {
                schemas.iter().map(|(pattern, schema)| (to_ecmascript(pattern), json_schema(schema))).collect()
            }
            (key, Value::Object(schemas)) if NAMED.contains(&key) => {
                Value::Object(schemas.iter().map(|(name, schema)| (name.clone(), json_schema(schema))).collect())
            }
            (key, Value::Array(schemas)) if MANY.contains(&key) => schemas.iter().map(json_schema).collect(),
            (key, value) if ONE.contains(&key) => json_schema(value),
            (_, value) => value.clone(),
        };
        plain.insert(key.clone(), value);
    }
    for (exclusive, bound) in [("exclusiveMinimum", "minimum"), ("exclusiveMaximum", "maximum")] {
        match plain.get(exclusive) {
            Some(Value::Bool(true)) => {
                plain.remove(exclusive);
                if let Some(limit) = plain.remove(bound) {
                    plain.insert(exclusive.to_owned(), limit);
                }
            }
            Some(Value::Bool(false)) => {
                plain.remove(exclusive);
            }
            _ => {}
        }
    }
    if object.get("x-kubernetes-int-or-string").and_then(Value::as_bool) == Some(true) {
        plain.insert("type".to_owned(), json!(["integer", "string"]));
    }
    if object.get("nullable").and_then(Value::as_bool) == Some(true) {
        return nullable(plain);
    }
    Value::Object(plain)
}

/// Lets a schema hold for `null` too.
fn nullable(mut plain: Map<String, Value>) -> Value {
    if MANY.iter().any(|keyword| plain.contains_key(*keyword)) || plain.contains_key("not") {
        return json!({"anyOf": [{"type": "null"}, plain]});
    }
    match plain.get_mut("type") {
        Some(Value::Array(kinds)) => kinds.push(json!("null")),
        Some(kind) => {
            let both = json!([kind.clone(), "null"]);
            *kind = both;
        }
        None => {}
    }
    if let Some(Value::Array(options)) = plain.get_mut("enum")
        && !options.contains(&Value::Null)
    {
        options.push(Value::Null);
    }
    Value::Object(plain)
}
