//! Internal. Finds hooks that erase each other's fields. They share a field manager, so an `apply` drops what another has set.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{Operation, Subresource};
use crate::failure::Failure;
use crate::identity::ObjectRef;
use crate::reason::Code;

const OBJECTS_MAX: usize = 2_000;
const FIELDS_NAMED: usize = 5;

/// Which hook has last applied each part of an object, by field manager.
#[derive(Debug, Default)]
pub struct Appliers {
    last: BTreeMap<(ObjectRef, &'static str, String), String>,
    /// Each pair of hooks causes one warning.
    reported: BTreeSet<(String, String)>,
}

impl Appliers {
    /// Notes a successful `apply`, which has made its manager give up the `dropped` fields. Returns a warning if those were of
    /// another hook.
    pub fn note(&mut self, hook: &str, operation: &Operation, dropped: &[String]) -> Option<Failure> {
        let key = (operation.target.clone(), part_of(operation), operation.field_manager(""));
        if self.last.len() >= OBJECTS_MAX && !self.last.contains_key(&key) {
            self.last.pop_first();
        }
        let other = self.last.insert(key, hook.to_owned()).filter(|it| it != hook && !dropped.is_empty())?;
        let message = format!(
            "the apply of hook '{hook}' has removed {} from {}, which hook '{other}' has applied; they share a field manager, \
             so give each its own, or use a merge patch",
            dropped.join(", "),
            operation.target
        );
        self.reported.insert((hook.to_owned(), other)).then(|| Code::HookErasesFields.failure(message))
    }
}

fn part_of(operation: &Operation) -> &'static str {
    operation.subresource.map_or("", Subresource::as_str)
}

/// The first few fields that a manager had applied before an operation, and no longer has.
#[must_use]
pub fn dropped_fields(manager: &str, operation: &Operation, before: &Value, after: &Value) -> Vec<String> {
    let is_own = |entry: &&Value| {
        entry["manager"] == manager
            && entry["operation"] == "Apply"
            && entry["subresource"].as_str().unwrap_or_default() == part_of(operation)
    };
    let [before, after] = [before, after].map(|object| {
        let mut entries = object["metadata"]["managedFields"].as_array().into_iter().flatten();
        entries.find(is_own).map_or(&Value::Null, |it| &it["fieldsV1"])
    });
    let mut dropped = Vec::new();
    find_dropped(before, after, "", &mut dropped);
    dropped
}

fn find_dropped(before: &Value, after: &Value, path: &str, dropped: &mut Vec<String>) {
    for (key, below) in before.as_object().into_iter().flatten().filter(|(key, _)| *key != ".") {
        if dropped.len() == FIELDS_NAMED {
            return;
        }
        // The key of a list item can have a secret.
        let path = key.strip_prefix("f:").map_or_else(|| format!("{path}[]"), |name| format!("{path}.{name}"));
        match after.get(key) {
            Some(kept) => find_dropped(below, kept, &path, dropped),
            None => dropped.push(path),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::operation::Action;

    fn apply() -> Operation {
        let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "shared"}});
        Operation {
            target: ObjectRef::of(&object).unwrap(),
            action: Action::Apply { object },
            subresource: None,
            ignore_missing_object: false,
            on_failure: false,
        }
    }

    fn stored(fields: &Value) -> Value {
        let other = json!({"manager": "kubectl", "operation": "Apply", "fieldsV1": {"f:other": {}}});
        json!({"metadata": {"managedFields": [other, {"manager": "hooks", "operation": "Apply", "fieldsV1": fields}]}})
    }

    #[test]
    fn only_fields_that_the_manager_has_given_up_are_dropped() {
        let before = stored(&json!({"f:data": {".": {}, "f:a": {}, "f:b": {}}, "f:ports": {r#"k:{"port":80}"#: {}}}));
        let after = stored(&json!({"f:data": {"f:b": {}, "f:c": {}}, "f:ports": {}}));
        assert_eq!(dropped_fields("hooks", &apply(), &before, &after), [".data.a", ".ports[]"]);
        assert_eq!(dropped_fields("hooks", &apply(), &before, &before), [""; 0]);
        assert_eq!(dropped_fields("kubectl", &apply(), &before, &after), [""; 0]);
    }

    #[test]
    fn a_hook_may_drop_its_own_fields_and_each_pair_is_reported_once() {
        let mut appliers = Appliers::default();
        let fields = [".data.a".to_owned()];
        let steps = [("a", true), ("a", true), ("b", false), ("a", true), ("b", true), ("a", true)];
        let warned = steps.map(|(hook, drops)| appliers.note(hook, &apply(), &fields[..usize::from(drops)]).is_some());
        assert_eq!(warned, [false, false, false, true, true, false]);
    }
}
