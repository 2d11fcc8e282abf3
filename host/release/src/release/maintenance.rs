//! How a revision treats manual edits when maintenance mode begins or ends.

use barbless_api::crd::RevisionCause;
use serde_json::{Map, Value, json};

use super::cause::deployed_index;
use super::conflict::{self, Rule, Settlement};
use super::revisions::StoredRevision;
use super::{MAINTENANCE_LABEL, Plan};
use barbless_package::identity::ObjectRef;

/// The field of a rule by which an object gets nothing but the label. No annotation can have it.
const ONLY_LABEL: &str = "*";

/// The conflict rules of a plan. At the end of maintenance mode they undo manual edits, and at its beginning they keep them.
#[must_use]
pub fn rules(history: &[StoredRevision<'_>], plan: &Plan, maintenance: bool, cause: RevisionCause) -> Vec<Rule> {
    let yielding = |field: &'static str| {
        let rule = move |target| Rule {
            field: field.to_owned(),
            settlement: Settlement::Yield,
            ..conflict::take_object(target)
        };
        plan.objects.iter().map(|it| &it.target).map(rule)
    };
    let was_on = history.iter().skip(deployed_index(history).unwrap_or(0)).any(|it| it.maintenance);
    match (maintenance, cause) {
        (true, RevisionCause::Maintenance) => yielding(ONLY_LABEL).chain(yielding(".")).collect(),
        (true, _) => yielding(".").collect(),
        (false, _) if was_on => conflict::restoring(&plan.objects),
        (false, _) => Vec::new(),
    }
}

/// Whether an object stays as it is, except for the label. If it is missing, it is not created.
#[must_use]
pub fn only_labels(rules: &[Rule], target: &ObjectRef) -> bool {
    let object = conflict::take_object(target).object;
    rules.iter().any(|it| it.field == ONLY_LABEL && it.object == object)
}

/// Why a missing object is not created.
pub const STAYS_DELETED: &str = "it stays deleted in maintenance mode";

/// What `manager` applies to add the label and change nothing else: the fields that it owns, with their live values. A field
/// that was removed or scaled by hand has no other owner, so yielding conflicts would not keep that edit. `None` if the
/// manifest has no such label, as that of a shared object.
#[must_use]
pub fn labelled(target: &ObjectRef, manifest: &Value, live: &Value, manager: &str) -> Option<Value> {
    let label = manifest["metadata"]["labels"].get(MAINTENANCE_LABEL)?;
    let mut entries = live["metadata"]["managedFields"].as_array().into_iter().flatten();
    let own = entries.find(|it| it["manager"] == manager && it["operation"] == "Apply" && it["subresource"].is_null());
    let fields = own.and_then(|it| it["fieldsV1"].as_object()).filter(|it| !it.is_empty());
    let mut object = fields.map_or_else(|| json!({}), |it| owned(live, it));
    // The API server has moved these keys.
    let written_as_text = fields.and_then(|it| it.get("f:stringData")?.as_object()).into_iter().flat_map(Map::keys);
    for key in written_as_text.filter_map(|it| it.strip_prefix("f:")) {
        if let Some(value) = live["data"].get(key) {
            object["data"][key] = value.clone();
        }
    }
    object["apiVersion"] = target.gvk.api_version().into();
    object["kind"] = target.gvk.kind.as_str().into();
    object["metadata"]["name"] = target.name.as_str().into();
    if !target.namespace.is_empty() {
        object["metadata"]["namespace"] = target.namespace.as_str().into();
    }
    object["metadata"]["labels"][MAINTENANCE_LABEL] = label.clone();
    Some(object)
}

/// The part of a value that a set in the format `FieldsV1` names. An empty set names the whole value.
fn owned(value: &Value, fields: &Map<String, Value>) -> Value {
    match value {
        Value::Object(map) if !fields.is_empty() => {
            let member = |(key, value): (&String, &Value)| {
                Some((key.clone(), owned(value, fields.get(&format!("f:{key}"))?.as_object()?)))
            };
            Value::Object(map.iter().filter_map(member).collect())
        }
        Value::Array(items) if !fields.is_empty() => {
            let element = |(name, below): (&String, &Value)| {
                let (sort, identity) = name.split_once(':')?;
                Some((sort == "k", serde_json::from_str::<Value>(identity).ok()?, below.as_object()?.clone()))
            };
            let elements = Vec::from_iter(fields.iter().filter_map(element));
            let item = |item: &Value| {
                let has_keys =
                    |keys: &Value| keys.as_object().is_some_and(|it| it.iter().all(|(key, value)| item[key] == *value));
                let (.., below) = elements
                    .iter()
                    .find(|(is_keyed, identity, _)| if *is_keyed { has_keys(identity) } else { identity == item })?;
                Some(owned(item, below))
            };
            items.iter().filter_map(item).collect()
        }
        _ => value.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_fields(mut live: Value, fields: &Value) -> Value {
        live["metadata"]["managedFields"] = json!([
            {"manager": "kubectl-edit", "operation": "Update", "fieldsV1": {"f:spec": {"f:paused": {}}}},
            {"manager": "barbless", "operation": "Apply", "fieldsV1": fields},
        ]);
        let manifest = json!({"metadata": {"labels": {MAINTENANCE_LABEL: ""}}});
        labelled(&ObjectRef::of(&live).unwrap(), &manifest, &live, "barbless").unwrap()
    }

    #[test]
    fn only_the_fields_that_are_still_owned_are_applied() {
        let live = json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "db", "finalizers": ["a", "b"]},
            "spec": {"replicas": 0, "paused": true, "selector": {"matchLabels": {"a": "b"}}, "containers": [
                {"name": "main", "image": "edited", "args": ["serve"]}, {"name": "added", "image": "debug"},
            ]},
        });
        let fields = json!({
            "f:metadata": {"f:finalizers": {"v:\"a\"": {}}},
            "f:spec": {"f:selector": {}, "f:removed": {}, "f:containers": {
                "k:{\"name\":\"main\"}": {".": {}, "f:name": {}, "f:args": {}},
            }},
        });
        let expected = json!({
            "apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": "db", "finalizers": ["a"], "labels": {MAINTENANCE_LABEL: ""}},
            "spec": {"selector": {"matchLabels": {"a": "b"}}, "containers": [{"name": "main", "args": ["serve"]}]},
        });
        assert_eq!(with_fields(live, &fields), expected);
    }

    #[test]
    fn the_keys_of_string_data_stay() {
        let live = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}, "data": {"b": "Yg==", "c": "Yw=="}});
        assert_eq!(
            with_fields(live, &json!({"f:stringData": {"f:b": {}, "f:gone": {}}}))["data"],
            json!({"b": "Yg=="})
        );
    }
}
