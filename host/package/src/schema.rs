//! Schemas of settings and values: OpenAPI v3 with the extensions that packages use.
//!
//! A [`SchemaDocument`] is a parsed file in which local references are replaced by what they refer to; a [`Schema`] is
//! compiled once and used many times. Everything here is package text and as untrusted as a hook: references cannot
//! leave the file, patterns are matched in linear time, rules are bounded in cost (see `schema/rule.rs`), and size,
//! depth and number of everything are bounded.
//!
//! Messages never contain values of the document that is checked: settings hold passwords.

mod defaults;
mod expand;
mod pattern;
mod rule;

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use jsonschema::error::{TypeKind, ValidationErrorKind};
use jsonschema::{Draft, PatternOptions, Retrieve, Uri};
use serde_json::{Map, Value};

pub use self::rule::Expression;
use self::rule::RuleTree;
use crate::json::DocumentBudget;
use crate::json::budget::memory_of_paths;
use crate::json::pointer::push;
use crate::limits::FILE_MEMORY_BYTES;
use crate::package::document::{Document, join, on_deep_stack};
use crate::package::{Problem, nearest};
use crate::reason::Code;

/// Problems of one document that are reported; whoever has more has the same one many times.
const PROBLEMS_MAX: usize = 100;
/// Compiled bytes of one pattern, and as much again for its lazy automaton.
const PATTERN_BYTES: usize = 256 * 1024;
/// Memory for the defaults of one document. Defaults get defaults of their own, so they can multiply.
const DEFAULTS_BYTES: usize = 16 * 1024 * 1024;
/// Vendor extension with which values include the settings.
const EXTEND: &str = "x-extend";
/// Vendor extension that freezes a node.
const IMMUTABLE: &str = "x-deckhouse-immutable";

/// A schema file, references expanded.
#[derive(Debug, Clone)]
pub struct SchemaDocument {
    document: Document,
    root: Map<String, Value>,
    unknown_keywords: BTreeSet<String>,
}

impl SchemaDocument {
    /// Reads a schema file.
    ///
    /// # Errors
    /// Malformed YAML, duplicate or unknown keys, references that lead out of the file, nowhere or in a circle, and
    /// schemas that grow too large: all of them, as far as they can be told.
    pub fn parse(file: &str, text: &str) -> Result<Self, Vec<Problem>> {
        Self::parse_with(file, text, false)
    }

    /// As [`Self::parse`]. If `lenient`, unknown keywords are dropped and noted.
    pub(crate) fn parse_with(file: &str, text: &str, lenient: bool) -> Result<Self, Vec<Problem>> {
        let document = Document::parse(file, text)?;
        let mut unknown_keywords = BTreeSet::new();
        let root = expand::expand(&document, lenient.then_some(&mut unknown_keywords))?;
        Ok(Self { document, root, unknown_keywords })
    }

    /// The file as it is written.
    pub(crate) fn written(&self) -> &Document {
        &self.document
    }

    /// The schema of values with that of the settings included, whether `x-extend` says so or not: settings stand at
    /// the root of the values, so a schema that knows nothing of them could never hold. Where both say something, the
    /// values say it; rules of both apply.
    ///
    /// # Errors
    /// An `x-extend` that names another file.
    pub fn extended(mut self, settings: Option<&Self>) -> Result<Self, Vec<Problem>> {
        if let Some(extend) = self.root.remove(EXTEND) {
            let named = extend.get("schema").and_then(Value::as_str);
            if !named.is_some_and(|name| matches!(name, "settings.yaml" | "config-values.yaml")) {
                let pointer = join("", EXTEND);
                let problem =
                    self.document.problem(Code::BadExtend.as_str(), &pointer, "must be {schema: settings.yaml}");
                return Err(vec![
                    problem.hint("the values schema can extend only the settings schema of its own package"),
                ]);
            }
        }
        let Some(settings) = settings else { return Ok(self) };
        for (key, theirs) in &settings.root {
            match (self.root.get_mut(key), theirs) {
                (None, theirs) => {
                    // Whether unknown settings are allowed says nothing about unknown values, and the other way round.
                    if key != "additionalProperties" && key != "default" {
                        self.root.insert(key.clone(), theirs.clone());
                    }
                }
                (Some(Value::Object(ours)), Value::Object(theirs))
                    if matches!(key.as_str(), "properties" | "patternProperties") =>
                {
                    for (name, schema) in theirs {
                        ours.entry(name.clone()).or_insert_with(|| schema.clone());
                    }
                }
                (Some(Value::Array(ours)), Value::Array(theirs))
                    if matches!(key.as_str(), "required" | "allOf" | rule::RULES) =>
                {
                    for entry in theirs {
                        if !ours.contains(entry) {
                            ours.push(entry.clone());
                        }
                    }
                }
                (Some(_), _) => {}
            }
        }
        Ok(self)
    }

    /// Top-level properties.
    fn properties(&self) -> BTreeSet<String> {
        let properties = self.root.get("properties").and_then(Value::as_object);
        properties.into_iter().flatten().map(|(name, _)| name.clone()).collect()
    }
}

/// A compiled schema.
#[derive(Clone)]
pub struct Schema(Arc<Compiled>);

struct Compiled {
    file: String,
    /// Expanded and closed, as published.
    document: Value,
    properties: BTreeSet<String>,
    validator: jsonschema::Validator,
    rules: RuleTree,
    unknown_keywords: BTreeSet<String>,
    key_patterns: defaults::KeyPatterns,
}

impl fmt::Debug for Schema {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Schema").field(&self.0.file).finish()
    }
}

/// No reference is ever fetched.
struct Refuse;

impl Retrieve for Refuse {
    fn retrieve(&self, uri: &Uri<String>) -> Result<Value, Box<dyn std::error::Error + Send + Sync>> {
        Err(format!("'{uri}' is outside of the file").into())
    }
}

impl Schema {
    /// Closes and compiles a schema.
    ///
    /// # Errors
    /// Keywords with values that they cannot have, bad patterns, bad rules.
    pub fn compile(schema: &SchemaDocument) -> Result<Self, Vec<Problem>> {
        on_deep_stack(|| Self::compile_here(schema))
    }

    fn compile_here(schema: &SchemaDocument) -> Result<Self, Vec<Problem>> {
        let mut closed = Value::Object(schema.root.clone());
        expand::close(&mut closed);
        // The validator keeps the path of each keyword.
        DocumentBudget::new(FILE_MEMORY_BYTES).spend(memory_of_paths(&closed)).map_err(|exceeded| {
            let message = format!("its names are too long for the number of nodes below them: {exceeded}");
            vec![schema.document.problem(Code::SchemaTooLarge.as_str(), "", message)]
        })?;
        let mut problems = Vec::new();
        let rules = RuleTree::compile(&schema.document, &closed, &mut problems);
        let options = jsonschema::options()
            .with_draft(Draft::Draft7)
            .with_retriever(Refuse)
            .should_validate_formats(true)
            .should_ignore_unknown_formats(true)
            .with_pattern_options(PatternOptions::regex().size_limit(PATTERN_BYTES).dfa_size_limit(PATTERN_BYTES));
        let plain = expand::json_schema(&closed);
        match options.build(&plain) {
            Ok(validator) if problems.is_empty() => Ok(Self(Arc::new(Compiled {
                file: schema.document.file.clone(),
                properties: schema.properties(),
                key_patterns: defaults::KeyPatterns::compile(&closed, |pattern| options.build(pattern).ok()),
                unknown_keywords: schema.unknown_keywords.clone(),
                document: closed,
                validator,
                rules,
            }))),
            Ok(_) => Err(problems),
            Err(error) => {
                // A bad keyword is an error of the schema as an instance of the schema of schemas.
                let pointer = error.instance_path().as_str().to_owned();
                problems.push(schema.document.problem(
                    Code::BadSchema.as_str(),
                    &pointer,
                    one_line(&error.to_string()),
                ));
                Err(problems)
            }
        }
    }

    /// The file and path of each keyword that was dropped.
    pub(crate) fn unknown_keywords(&self) -> impl Iterator<Item = String> {
        self.0.unknown_keywords.iter().map(|path| format!("{}: {path}", self.0.file))
    }

    /// Names of the top-level properties.
    #[must_use]
    pub fn properties(&self) -> &BTreeSet<String> {
        &self.0.properties
    }

    /// The schema as it can be published: references expanded, objects closed.
    #[must_use]
    pub fn document(&self) -> &Value {
        &self.0.document
    }

    /// Fills in defaults, but only into objects that exist.
    ///
    /// # Errors
    /// `DefaultsTooLarge`; the document then has only some of them.
    pub fn fill_defaults(&self, subject: &str, value: &mut Value) -> Result<(), Vec<Problem>> {
        let mut budget = DEFAULTS_BYTES;
        defaults::fill(&self.0.document, &self.0.key_patterns, value, &mut budget).ok_or_else(|| {
            let message = format!("the defaults of {} take more than {} MiB", self.0.file, DEFAULTS_BYTES >> 20);
            vec![
                Problem::new(Code::DefaultsTooLarge.as_str(), subject, "", message)
                    .hint("defaults in nested lists multiply"),
            ]
        })
    }

    /// Checks a document. `subject` is what it is called in problems, for example `spec.settings`; rules that compare
    /// with the past are skipped where `old` has nothing.
    ///
    /// # Errors
    /// All violations, up to a bound, with paths and without values.
    pub fn validate(&self, subject: &str, value: &Value, old: Option<&Value>) -> Result<(), Vec<Problem>> {
        on_deep_stack(|| self.validate_here(subject, value, old))
    }

    fn validate_here(&self, subject: &str, value: &Value, old: Option<&Value>) -> Result<(), Vec<Problem>> {
        let mut problems = Vec::new();
        for error in self.0.validator.iter_errors(value) {
            self.explain(subject, &error, &mut problems);
            if problems.len() >= PROBLEMS_MAX {
                break;
            }
        }
        // Rules may rely on the types that the schema promises.
        if problems.is_empty() {
            self.0.rules.check(subject, value, old, &mut problems);
        }
        problems.truncate(PROBLEMS_MAX);
        problems.sort_by(|a, b| a.path.cmp(&b.path));
        if problems.is_empty() { Ok(()) } else { Err(problems) }
    }

    /// Fields that may only be set once and differ, both documents with their defaults.
    ///
    /// # Errors
    /// A problem for each of them, up to a bound.
    pub fn check_immutable(&self, subject: &str, old: &Value, new: &Value) -> Result<(), Vec<Problem>> {
        let mut problems = Vec::new();
        immutable(&self.0.document, subject, old, Some(new), &mut String::new(), &mut problems);
        if problems.is_empty() { Ok(()) } else { Err(problems) }
    }

    fn explain(&self, subject: &str, error: &jsonschema::ValidationError<'_>, problems: &mut Vec<Problem>) {
        let pointer = error.instance_path().as_str();
        match error.kind() {
            ValidationErrorKind::AdditionalProperties { unexpected } => {
                let known = self.known(pointer);
                let known: Vec<&str> = known.iter().map(String::as_str).collect();
                for key in unexpected.iter().take(PROBLEMS_MAX.saturating_sub(problems.len())) {
                    let message = format!("the key '{key}' is not known to {}", self.0.file);
                    let problem = Problem::new(Code::UnknownKey.as_str(), subject, &join(pointer, key), message);
                    problems.push(match nearest(key, &known) {
                        Some(nearest) => problem.hint(format!("did you mean '{nearest}'?")),
                        None if known.is_empty() => problem,
                        None => problem.hint(format!("known keys: {}", known.join(", "))),
                    });
                }
            }
            ValidationErrorKind::Required { property } => {
                let name = property.as_str().unwrap_or_default();
                let message = format!("the key '{name}' is missing");
                problems.push(Problem::new(Code::MissingKey.as_str(), subject, pointer, message));
            }
            ValidationErrorKind::Type { kind } => {
                let wanted = match kind {
                    TypeKind::Single(wanted) => wanted.to_string(),
                    TypeKind::Multiple(wanted) => {
                        wanted.iter().map(|wanted| wanted.to_string()).collect::<Vec<_>>().join(" or ")
                    }
                };
                let found = crate::package::kind(error.instance());
                let message = format!("must be of type {wanted}, not {found}");
                problems.push(Problem::new(Code::BadType.as_str(), subject, pointer, message));
            }
            // A key whose schema is `false`.
            ValidationErrorKind::FalseSchema => {
                let message = format!("is not allowed by {}", self.0.file);
                problems.push(Problem::new(Code::UnknownKey.as_str(), subject, pointer, message));
            }
            _ => {
                let message = one_line(&error.masked_with("the value").to_string());
                problems.push(Problem::new(Code::SchemaViolated.as_str(), subject, pointer, message));
            }
        }
    }

    /// Properties that the schema knows of at a place of the document.
    fn known(&self, pointer: &str) -> Vec<String> {
        let mut schema = &self.0.document;
        for segment in crate::package::document::segments(pointer).unwrap_or_default() {
            let next = match schema.get("properties").and_then(|properties| properties.get(&segment)) {
                Some(next) => Some(next),
                None if segment.bytes().all(|byte| byte.is_ascii_digit()) && schema.get("items").is_some() => {
                    schema.get("items")
                }
                None => schema.get("additionalProperties"),
            };
            let Some(next) = next else { return Vec::new() };
            schema = next;
        }
        let properties = schema.get("properties").and_then(Value::as_object);
        properties.into_iter().flatten().map(|(name, _)| name.clone()).collect()
    }
}

fn one_line(message: &str) -> String {
    let mut line: String = message.lines().next().unwrap_or_default().chars().take(500).collect();
    while line.ends_with('.') {
        line.pop();
    }
    line
}

/// Roughly the bytes that a value takes in memory. A map allocates room for several members at once.
fn footprint(value: &Value) -> usize {
    32 + match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(footprint).sum(),
        Value::Object(object) => 512 + object.iter().map(|(name, it)| name.len() + footprint(it)).sum::<usize>(),
        _ => 0,
    }
}

fn immutable(
    schema: &Value,
    subject: &str,
    old: &Value,
    new: Option<&Value>,
    pointer: &mut String,
    problems: &mut Vec<Problem>,
) {
    if problems.len() >= PROBLEMS_MAX {
        return;
    }
    if schema.get(IMMUTABLE).and_then(Value::as_bool) == Some(true) {
        if Some(old) != new {
            let path = crate::package::dotted(pointer);
            let message = format!("field \"{path}\" is immutable: it can only be set when the application is created");
            let hint = "set it back, or create another application";
            problems.push(Problem::new(Code::FieldImmutable.as_str(), subject, pointer, message).hint(hint));
        }
        return;
    }
    let length = pointer.len();
    match old {
        Value::Object(object) => {
            let properties = schema.get("properties");
            let additional = schema.get("additionalProperties");
            for (name, old) in object {
                let own = properties.and_then(|properties| properties.get(name));
                let new = new.and_then(|new| new.get(name));
                // What has left a free map was removed as a whole, which its parent may forbid.
                let Some(schema) = own.or_else(|| additional.filter(|_| new.is_some())) else { continue };
                push(pointer, name);
                immutable(schema, subject, old, new, pointer, problems);
                pointer.truncate(length);
            }
        }
        Value::Array(items) => {
            if let Some(schema) = schema.get("items") {
                for (index, old) in items.iter().enumerate() {
                    let Some(new) = new.and_then(|new| new.get(index)) else { break };
                    push(pointer, &index.to_string());
                    immutable(schema, subject, old, Some(new), pointer, problems);
                    pointer.truncate(length);
                }
            }
        }
        _ => {}
    }
    for keyword in ["allOf", "anyOf", "oneOf"] {
        for branch in schema.get(keyword).and_then(Value::as_array).into_iter().flatten() {
            immutable(branch, subject, old, new, pointer, problems);
        }
    }
}

#[cfg(test)]
mod tests;
