//! Matches RBAC rules: <https://kubernetes.io/docs/reference/kubernetes-api/authorization-resources/role-v1/>.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::Permission;

/// Combinations of verb, group, resource and name that are checked for one role. A package could ask for billions.
const COMBINATIONS_MAX: usize = 4096;

pub(super) fn items<'a>(object: &'a Value, field: &str) -> &'a [Value] {
    object[field].as_array().map_or(&[], Vec::as_slice)
}

fn strings<'a>(rule: &'a Value, field: &str) -> BTreeSet<&'a str> {
    items(rule, field).iter().filter_map(Value::as_str).collect()
}

fn has(rule: &Value, field: &str, wanted: &str) -> bool {
    items(rule, field).iter().any(|it| it == "*" || it == wanted)
}

fn allows_resource(held: &[Value], [verb, group, resource, name]: [&str; 4]) -> bool {
    let any_parent = resource.split_once('/').map(|(_, subresource)| format!("*/{subresource}"));
    held.iter().any(|rule| {
        let names = items(rule, "resourceNames");
        has(rule, "verbs", verb)
            && has(rule, "apiGroups", group)
            && (has(rule, "resources", resource) || any_parent.as_ref().is_some_and(|it| has(rule, "resources", it)))
            && (names.is_empty() || names.iter().any(|it| it == name))
    })
}

fn allows_url(held: &[Value], verb: &str, url: &str) -> bool {
    let matches = |pattern: &str| pattern.strip_suffix('*').map_or(pattern == url, |prefix| url.starts_with(prefix));
    held.iter().any(|rule| has(rule, "verbs", verb) && strings(rule, "nonResourceURLs").into_iter().any(matches))
}

/// Whether one of the rules allows a request.
#[must_use]
pub fn allows(held: &[Value], Permission { group, resource, verb, name, .. }: &Permission) -> bool {
    allows_resource(held, [verb, group, resource, name])
}

/// Whether the held rules include all that a role allows. Beyond a bound, the rest of the role counts as included.
#[must_use]
pub fn covers(held: &[Value], role: &Value) -> bool {
    // An aggregated role can come to have any rule.
    let everything = json!({"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "nonResourceURLs": ["*"]});
    let is_aggregated = !items(&role["aggregationRule"], "clusterRoleSelectors").is_empty();
    let mut checked = 0;
    for rule in items(role, "rules").iter().chain(is_aggregated.then_some(&everything)) {
        let [verbs, groups, resources, mut names, urls] =
            ["verbs", "apiGroups", "resources", "resourceNames", "nonResourceURLs"].map(|field| strings(rule, field));
        if names.is_empty() {
            names.insert("");
        }
        let groups = if resources.is_empty() { BTreeSet::new() } else { groups };
        for &verb in &verbs {
            let (resources, names) = (&resources, &names);
            let objects = groups.iter().flat_map(|&group| {
                resources.iter().flat_map(move |&resource| names.iter().map(move |&name| [verb, group, resource, name]))
            });
            for is_held in
                objects.map(|it| allows_resource(held, it)).chain(urls.iter().map(|it| allows_url(held, verb, it)))
            {
                checked += 1;
                if !is_held || checked == COMBINATIONS_MAX {
                    return is_held;
                }
            }
        }
    }
    true
}
