//! Fills a document with the defaults of its schema.

use std::collections::BTreeMap;

use jsonschema::Validator;
use serde_json::{Value, json};

use super::footprint;

/// The compiled keys of every `patternProperties` that defaults can be below.
pub(super) struct KeyPatterns(BTreeMap<String, Validator>);

impl KeyPatterns {
    /// `build` is the compiler of the whole schema, so that keys match here exactly as they do in validation.
    pub(super) fn compile(schema: &Value, build: impl Fn(&Value) -> Option<Validator>) -> Self {
        let mut patterns = BTreeMap::new();
        let mut open = vec![schema];
        while let Some(schema) = open.pop() {
            for (pattern, member) in named(schema, "patternProperties") {
                patterns.extend(
                    build(&json!({"pattern": super::pattern::to_ecmascript(pattern)})).map(|it| (pattern.clone(), it)),
                );
                open.push(member);
            }
            open.extend(named(schema, "properties").map(|(_, member)| member));
            open.extend(["items", "additionalProperties"].iter().filter_map(|keyword| schema.get(keyword)));
            open.extend(schema["allOf"].as_array().into_iter().flatten());
        }
        Self(patterns)
    }

    fn matches(&self, pattern: &str, key: &str) -> bool {
        self.0.get(pattern).is_some_and(|it| it.is_valid(&key.into()))
    }
}

fn named<'a>(schema: &'a Value, keyword: &str) -> impl Iterator<Item = (&'a String, &'a Value)> {
    schema[keyword].as_object().into_iter().flatten()
}

/// As in Deckhouse, `default: null` means no default where the type does not allow null.
fn default_of(schema: &Value) -> Option<&Value> {
    let forbids_null = schema["type"].as_str().is_some_and(|it| it != "null") && schema["nullable"] != true;
    schema.get("default").filter(|default| !(default.is_null() && forbids_null))
}

/// Returns `None` once the budget is spent. A step counts as a byte, which bounds the time as well.
pub(super) fn fill(schema: &Value, patterns: &KeyPatterns, value: &mut Value, budget: &mut usize) -> Option<()> {
    *budget = budget.checked_sub(1)?;
    match value {
        Value::Object(object) => {
            for (name, schema) in named(schema, "properties") {
                *budget = budget.checked_sub(1)?;
                if let (None, Some(default)) = (object.get(name), default_of(schema)) {
                    *budget = budget.checked_sub(name.len() + footprint(default))?;
                    object.insert(name.clone(), default.clone());
                }
            }
            for (name, member) in object {
                *budget = budget.checked_sub(1)?;
                let mut schemas = Vec::from_iter(schema["properties"].get(name));
                for (pattern, schema) in named(schema, "patternProperties") {
                    *budget = budget.checked_sub(name.len() + 1)?;
                    schemas.extend(patterns.matches(pattern, name).then_some(schema));
                }
                if schemas.is_empty() {
                    schemas.extend(schema.get("additionalProperties").filter(|it| it.is_object()));
                }
                schemas.into_iter().try_for_each(|schema| fill(schema, patterns, member, budget))?;
            }
        }
        Value::Array(items) => {
            if let Some(schema) = schema.get("items") {
                items.iter_mut().try_for_each(|item| fill(schema, patterns, item, budget))?;
            }
        }
        _ => {}
    }
    schema["allOf"].as_array().into_iter().flatten().try_for_each(|part| fill(part, patterns, value, budget))
}
