//! Fields that server-side apply leaves behind, because the API server wrote them and no manager owns them.

use serde_json::{Value, json};

use barbless_package::identity::Gvk;

/// Keys of a live Secret that one of `managers` applied through `stringData`, that `wanted` no longer has, and that no other
/// manager owns. The API server records `stringData.<key>` as owned, but stores `data.<key>`.
#[must_use]
pub fn secret_keys<'a>(gvk: &Gvk, wanted: &Value, live: &'a Value, managers: &[&str]) -> Vec<&'a str> {
    let Some(data) = live["data"].as_object().filter(|_| gvk.is_core("Secret")) else { return Vec::new() };
    let entries = live["metadata"]["managedFields"].as_array().into_iter().flatten();
    let (ours, others): (Vec<_>, Vec<_>) = entries.partition(|entry| managers.iter().any(|it| entry["manager"] == *it));
    let is_stale = |key: &&str| {
        let owns = |entry: &Value, map: &str| entry["fieldsV1"][map].get(format!("f:{key}")).is_some();
        wanted["data"].get(key).is_none()
            && wanted["stringData"].get(key).is_none()
            && ours.iter().any(|entry| owns(entry, "f:stringData"))
            && !others.iter().any(|entry| owns(entry, "f:stringData") || owns(entry, "f:data"))
    };
    data.keys().map(String::as_str).filter(is_stale).collect()
}

/// The field of `spec` with the update strategy, if `wanted` gives up rolling updates while `live` still has their
/// parameters. The API server defaults these, and rejects them beside `Recreate` or `OnDelete`.
#[must_use]
pub fn strategy(gvk: &Gvk, wanted: &Value, live: &Value) -> Option<&'static str> {
    let (field, other_type) = match (gvk.group.as_str(), gvk.kind.as_str()) {
        ("apps", "Deployment") => ("strategy", "Recreate"),
        ("apps", "StatefulSet" | "DaemonSet") => ("updateStrategy", "OnDelete"),
        _ => return None,
    };
    let (wanted, live) = (&wanted["spec"][field], &live["spec"][field]);
    (wanted["type"] == other_type && wanted["rollingUpdate"].is_null() && live["rollingUpdate"].is_object())
        .then_some(field)
}

/// The merge patch after which an apply of `wanted` by `manager` leaves nothing stale, if one is needed. The API server
/// rejects it if the object has changed since `live` was read.
#[must_use]
pub fn cleanup_patch(gvk: &Gvk, wanted: &Value, live: &Value, manager: &str) -> Option<Value> {
    let version = &live["metadata"]["resourceVersion"];
    if let keys @ [_, ..] = secret_keys(gvk, wanted, live, &[manager]).as_slice() {
        let data: Value = keys.iter().map(|key| (*key, Value::Null)).collect();
        return Some(json!({"metadata": {"resourceVersion": version}, "data": data}));
    }
    // Removing the parameters would only default them again. Once the manager owns them, its apply removes them in the
    // same write that changes the type.
    let field = strategy(gvk, wanted, live)?;
    let parameters = live["spec"][field]["rollingUpdate"].as_object()?.keys().map(|key| format!("f:{key}"));
    let mut entries = live["metadata"]["managedFields"].as_array()?.clone();
    let is_ours = |it: &Value| it["manager"] == manager && it["operation"] == "Apply" && it["subresource"].is_null();
    let mut owned = entries.iter_mut().find(|entry| is_ours(entry))?;
    for key in ["fieldsV1", "f:spec", &format!("f:{field}"), "f:rollingUpdate"] {
        owned = owned.as_object_mut()?.entry(key).or_insert_with(|| json!({}));
    }
    *owned = parameters.chain([".".to_owned()]).map(|key| (key, json!({}))).collect();
    Some(json!({"metadata": {"resourceVersion": version, "managedFields": entries}}))
}
