//! What the webhooks of a module may intercept and change.

use std::collections::BTreeMap;

use serde_json::Value;

use super::kinds;

/// The part of an object that a webhook changed although none may: what it is, and the marks by which the host knows whose
/// it is.
pub(crate) fn tampered(before: &Value, after: &Value) -> Option<String> {
    // The type of a Secret can ask for the token of a ServiceAccount.
    let secret_type = (before["kind"] == "Secret").then_some("/type");
    let mut fixed = ["/kind", "/metadata/name", "/metadata/generateName", "/metadata/namespace", "/metadata/uid"]
        .into_iter()
        .chain(secret_type);
    if let Some(pointer) = fixed.find(|pointer| before.pointer(pointer) != after.pointer(pointer)) {
        return Some(pointer.to_owned());
    }
    let field = ["labels", "annotations", "finalizers"].into_iter().find(|it| marks(before, it) != marks(after, it))?;
    Some(format!("the host's {field}"))
}

fn marks<'a>(object: &'a Value, field: &str) -> BTreeMap<&'a str, &'a Value> {
    let field = &object["metadata"][field];
    let members = field.as_object().into_iter().flatten().map(|(key, value)| (key.as_str(), value));
    let items = field.as_array().into_iter().flatten().filter_map(|item| Some((item.as_str()?, item)));
    let of_host = |(domain, _)| domain == "meta.helm.sh" || kinds::is_host_domain(domain);
    members.chain(items).filter(|(key, _)| key.split_once('/').is_some_and(of_host)).collect()
}
