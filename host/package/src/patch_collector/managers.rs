//! The field managers under which hooks apply objects.
//!
//! Each hook has its own, so that its apply leaves the fields of the others. A *predecessor* is a manager that no hook has any
//! more: the one that all hooks shared up to 0.1.5, or that of a hook that was renamed. Only an apply under its name can remove
//! its fields, so the hook that applies them now takes them over. It inherits the others too, unless they may be another hook's.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::{Action, Operation, Subresource};
use crate::grant::INSTANCE_LABEL;

/// A name that a hook chooses has no colon.
const PREFIX: &str = "hook:";
/// With the name of the application, a manager stays within the 128 bytes that Kubernetes allows.
const NAME_BYTES_MAX: usize = 40;
const DIGEST_BYTES: usize = 12;

/// The field manager of one hook, among those of its application. Each method takes the `shared` manager, which all extend.
#[derive(Debug, Clone)]
pub struct HookManagers {
    own: String,
    current: BTreeSet<String>,
}

impl HookManagers {
    /// For `hook`, in an application that has the hooks `all`.
    #[must_use]
    pub fn new<'a>(hook: &'a str, all: impl IntoIterator<Item = &'a str>) -> Self {
        Self { own: suffix(hook), current: all.into_iter().chain([hook]).map(suffix).collect() }
    }

    /// The manager under which the hook applies to the `live` object.
    #[must_use]
    pub fn manager(&self, shared: &str, operation: &Operation, live: Option<&Value>) -> String {
        if has_named_manager(operation) {
            return operation.field_manager(shared);
        }
        let inherited = live
            .and_then(|live| self.predecessor(shared, operation, live).filter(|it| self.inherits(shared, it, live)));
        inherited.map_or_else(|| format!("{shared}/{}", self.own), str::to_owned)
    }

    /// Whether all fields of a predecessor are the hook's. The shared one may have those of any hook that has not applied the
    /// `live` object under its own manager yet.
    #[must_use]
    pub fn inherits(&self, shared: &str, predecessor: &str, live: &Value) -> bool {
        let has_applied = |hook: &String| entries(live).any(|it| it["manager"] == format!("{shared}/{hook}"));
        predecessor != shared || self.current.iter().filter(|it| **it != self.own).all(has_applied)
    }

    /// What a predecessor has to apply in order to keep only those of its fields that the hook does not have too.
    #[must_use]
    pub fn remainder(
        &self,
        shared: &str,
        predecessor: &str,
        operation: &Operation,
        live: &Value,
    ) -> Map<String, Value> {
        let fields_of = |manager: &str| {
            let entry = entries(live).find(|it| it["manager"] == manager && is_apply_of(operation, it));
            entry.map_or(&Value::Null, |it| &it["fieldsV1"])
        };
        match extracted(live, fields_of(predecessor), fields_of(&format!("{shared}/{}", self.own))) {
            Some(Value::Object(fields)) => fields,
            _ => Map::new(),
        }
    }

    /// The same apply under the hook's own manager, whatever predecessor the object has.
    #[must_use]
    pub fn own_apply(&self, object: Value) -> Action {
        Action::ApplyWith { object, force: false, manager: Some(self.own.clone()) }
    }

    /// The predecessor that has applied a field which this operation applies too. Any other may belong to another hook.
    #[must_use]
    pub fn predecessor<'a>(&self, shared: &str, operation: &Operation, live: &'a Value) -> Option<&'a str> {
        // A scale has one field, so nothing can be left behind.
        if !operation.action.is_apply()
            || has_named_manager(operation)
            || operation.subresource == Some(Subresource::Scale)
        {
            return None;
        }
        let object = operation.action.object()?;
        entries(live).find_map(|entry| {
            let manager = entry["manager"].as_str()?;
            let is_unused =
                manager == shared || suffix_of(shared, manager).is_some_and(|it| !self.current.contains(it));
            (is_apply_of(operation, entry) && is_unused && sets_any(object, &entry["fieldsV1"])).then_some(manager)
        })
    }
}

/// Whether the hooks use this manager unless they name another. Between two such managers, the later apply gets a field.
#[must_use]
pub fn is_default(shared: &str, manager: &str) -> bool {
    manager == shared || suffix_of(shared, manager).is_some()
}

fn entries(live: &Value) -> impl Iterator<Item = &Value> {
    live["metadata"]["managedFields"].as_array().into_iter().flatten()
}

/// Whether an entry of `managedFields` is from an apply to the same part of the object.
fn is_apply_of(operation: &Operation, entry: &Value) -> bool {
    let part = operation.subresource.map_or("", Subresource::as_str);
    entry["operation"] == "Apply" && entry["subresource"].as_str().unwrap_or_default() == part
}

fn has_named_manager(operation: &Operation) -> bool {
    matches!(operation.action, Action::ApplyWith { manager: Some(_), .. })
}

fn suffix(hook: &str) -> String {
    let is_plain = |c: &char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | ':' | '/');
    let plain: String = hook.chars().filter(is_plain).take(NAME_BYTES_MAX).collect();
    if plain == hook {
        return format!("{PREFIX}{hook}");
    }
    let digest = crate::values::digest(&hook.into());
    let start = &plain[..plain.len().min(NAME_BYTES_MAX - DIGEST_BYTES - 1)];
    format!("{PREFIX}{start}~{}", &digest[digest.len() - DIGEST_BYTES..])
}

fn suffix_of<'a>(shared: &str, manager: &'a str) -> Option<&'a str> {
    manager.strip_prefix(shared)?.strip_prefix('/').filter(|it| it.starts_with(PREFIX))
}

/// Whether a manifest sets one of the fields of a `fieldsV1`. The label of the application is in the applies of all its hooks.
fn sets_any(manifest: &Value, fields: &Value) -> bool {
    let items = || manifest.as_array().into_iter().flatten();
    let parsed = |text: &str| serde_json::from_str::<Value>(text).unwrap_or_default();
    fields.as_object().into_iter().flatten().any(|(key, below)| match key.split_once(':') {
        Some(("f", name)) if name != INSTANCE_LABEL => manifest
            .get(name)
            .is_some_and(|value| below.as_object().is_none_or(serde_json::Map::is_empty) || sets_any(value, below)),
        Some(("v", value)) => items().any(|it| *it == parsed(value)),
        // The API server may have added a default to the key, such as the protocol of a port.
        Some(("k", keys)) => parsed(keys).as_object().is_some_and(|keys| {
            items().any(|item| keys.iter().all(|(name, value)| item.get(name).is_none_or(|it| it == value)))
        }),
        _ => false,
    })
}

/// The part of a live value that the `fieldsV1` of `fields` has, and that of `taken` lacks. `None` if there is none.
fn extracted(live: &Value, fields: &Value, taken: &Value) -> Option<Value> {
    let parsed = |text: &str| serde_json::from_str::<Value>(text).unwrap_or_default();
    let (mut members, mut items) = (Map::new(), Vec::new());
    for (key, below) in fields.as_object()? {
        let is_taken = taken.get(key).is_some();
        match key.split_once(':') {
            Some(("f", name)) => {
                let Some(value) = live.get(name) else { continue };
                let is_leaf = below.as_object().is_none_or(Map::is_empty);
                let rest =
                    if is_leaf { (!is_taken).then(|| value.clone()) } else { extracted(value, below, &taken[key]) };
                members.extend(rest.map(|it| (name.to_owned(), it)));
            }
            Some(("v", value)) if !is_taken => items.push(parsed(value)),
            Some(("k", keys)) => {
                let Value::Object(mut item) = parsed(keys) else { continue };
                let has_keys = |it: &&Value| item.iter().all(|(name, value)| it.get(name).is_none_or(|it| it == value));
                let Some(value) = live.as_array().and_then(|it| it.iter().find(has_keys)) else { continue };
                match extracted(value, below, &taken[key]) {
                    Some(Value::Object(rest)) => item.extend(rest),
                    _ if is_taken => continue,
                    _ => {}
                }
                items.push(item.into());
            }
            _ => {}
        }
    }
    if items.is_empty() { (!members.is_empty()).then(|| members.into()) } else { Some(items.into()) }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::identity::ObjectRef;

    fn apply(manager: Option<&str>) -> Operation {
        let metadata = json!({"name": "a", "labels": {INSTANCE_LABEL: "web"}, "finalizers": ["x"]});
        let object =
            json!({"apiVersion": "v1", "kind": "A", "metadata": metadata, "data": {"a": 1}, "ports": [{"port": 80}]});
        Operation {
            target: ObjectRef::of(&object).unwrap(),
            action: Action::apply_with(object, false, manager.map(str::to_owned)).unwrap(),
            subresource: None,
            ignore_missing_object: false,
            on_failure: false,
        }
    }

    #[test]
    fn a_hook_succeeds_a_manager_that_no_hook_has_and_that_has_one_of_its_fields() {
        let managers = HookManagers::new("first", ["second"]);
        let own = json!({"f:data": {"f:a": {}, "f:stale": {}}});
        for (manager, kind, fields, is_predecessor) in [
            ("web", "Apply", &own, true),
            ("web/hook:renamed", "Apply", &own, true),
            ("web", "Apply", &json!({"f:ports": {r#"k:{"port":80,"protocol":"TCP"}"#: {}}}), true),
            ("web", "Apply", &json!({"f:metadata": {"f:finalizers": {r#"v:"x""#: {}}}}), true),
            ("web", "Apply", &json!({"f:ports": {r#"k:{"port":81}"#: {}}}), false),
            ("web", "Apply", &json!({"f:data": {".": {}, "f:b": {}}}), false),
            ("web", "Apply", &json!({"f:metadata": {"f:labels": {format!("f:{INSTANCE_LABEL}"): {}}}}), false),
            ("web", "Update", &own, false),
            ("web/hook:second", "Apply", &own, false),
            ("web/named", "Apply", &own, false),
            ("web2", "Apply", &own, false),
        ] {
            let entry = json!({"manager": manager, "operation": kind, "fieldsV1": fields});
            let live = json!({"metadata": {"managedFields": [entry, {"manager": "web/hook:second"}]}});
            let expected = if is_predecessor { manager } else { "web/hook:first" };
            assert_eq!(managers.manager("web", &apply(None), Some(&live)), expected, "{live}");
            assert_eq!(managers.manager("web", &apply(Some("mine")), Some(&live)), "web/mine");
        }
    }

    #[test]
    fn the_shared_manager_keeps_the_fields_that_may_be_those_of_another_hook() {
        let entry =
            |manager: &str, fields: Value| json!({"manager": manager, "operation": "Apply", "fieldsV1": fields});
        let port = |fields: Value| json!({r#"k:{"port":80}"#: fields});
        let own =
            json!({"f:data": {"f:a": {}}, "f:set": {r#"v:"x""#: {}}, "f:ports": port(json!({".": {}, "f:port": {}}))});
        let mut more = own.clone();
        more["f:data"]["f:b"] = json!({});
        more["f:set"][r#"v:"y""#] = json!({});
        more["f:ports"] = port(json!({".": {}, "f:port": {}, "f:name": {}}));
        more["f:ports"][r#"k:{"port":81}"#] = json!({".": {}, "f:port": {}});
        more["f:atomic"] = json!({});
        let rest = json!({"data": {"b": 2}, "set": ["y"], "ports": [{"port": 80, "name": "http"}, {"port": 81}], "atomic": [1, 2]});
        for (shared, expected) in [(own.clone(), json!({})), (more, rest)] {
            let live = json!({
                "metadata": {"managedFields": [entry("web", shared), entry("web/hook:first", own.clone())]},
                "data": {"a": 1, "b": 2, "c": 3}, "set": ["x", "y", "z"], "atomic": [1, 2],
                "ports": [{"port": 80, "name": "http", "targetPort": 80}, {"port": 81, "targetPort": 81}],
            });
            let managers = HookManagers::new("first", ["second"]);
            assert_eq!(managers.manager("web", &apply(None), Some(&live)), "web/hook:first");
            assert_eq!(Value::from(managers.remainder("web", "web", &apply(None), &live)), expected);
            assert_eq!(HookManagers::new("first", []).manager("web", &apply(None), Some(&live)), "web");
        }
    }

    #[test]
    fn only_the_managers_that_no_hook_has_named_are_default() {
        let managers = ["web", "web/hook:a", "web/named", "web2/hook:a", "kubectl"];
        assert_eq!(managers.map(|it| is_default("web", it)), [true, true, false, false, false]);
    }

    #[test]
    fn long_and_unusual_names_stay_short_and_distinct() {
        let long = "a".repeat(100);
        let suffixes = BTreeSet::from([&long, &long[1..], "a\"b", "ab", "ä"].map(suffix));
        assert_eq!(suffixes.len(), 5);
        assert!(suffixes.iter().all(|it| it.len() <= PREFIX.len() + NAME_BYTES_MAX && !it.contains('"')));
    }
}
