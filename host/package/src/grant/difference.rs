//! Compares sets of permissions, and describes the difference to an administrator.

use super::needs::consolidate;
use super::reach::{Place, Wanted, lists_all_namespaces};
use super::{Permission, Verb, kinds, matches_glob};
use crate::identity::{ApplicationId, Gvk};

/// Bounds of permissions that are compared: as JSON, and as combinations of group, kind and verb.
pub(super) const BYTES_MAX: usize = 32 * 1024;
pub(super) const COMBINATIONS_MAX: usize = 4096;

/// Whether there are few enough permissions to compare and show them.
#[must_use]
pub(crate) fn is_reviewable(permissions: &[Permission]) -> bool {
    serde_json::to_vec(permissions).is_ok_and(|it| it.len() <= BYTES_MAX)
        && permissions.iter().map(|it| it.api_groups.len() * it.kinds.len() * it.verbs.len()).sum::<usize>()
            <= COMBINATIONS_MAX
}

/// What `new` allows and `old` does not. In doubt, a permission counts as added.
#[must_use]
pub fn added(application: &ApplicationId, new: &[Permission], old: &[Permission]) -> Vec<Permission> {
    if !is_reviewable(new) {
        return if new == old { Vec::new() } else { new.to_vec() };
    }
    let mut added = Vec::new();
    for line in new {
        for (group, kind) in line.api_groups.iter().flat_map(|group| line.kinds.iter().map(move |kind| (group, kind))) {
            let gvk = &Gvk { group: group.clone(), version: String::new(), kind: kind.clone() };
            for &verb in &line.verbs {
                let wanted = Wanted { application, verb, gvk, name: None, place: Place::Cluster };
                let candidates = Vec::from_iter(old.iter().filter(|it| wanted.has_kind(it) && has_names(it, line)));
                let mut places = namespaces(application, line);
                places.retain(|place| !candidates.iter().any(|it| namespaces(application, it).contains(place)));
                places.retain(|place| *place != "*" || application.is_module() || verb == Verb::Watch);
                let adds_list = !application.is_module() && places.contains(&"*");
                let cluster = adds_list || (line.cluster && !candidates.iter().any(|it| it.cluster));
                if cluster || !places.is_empty() {
                    added.push(Permission {
                        api_groups: vec![group.clone()],
                        kinds: vec![kind.clone()],
                        verbs: vec![verb],
                        names: line.names.clone(),
                        namespaces: Some(places.into_iter().map(str::to_owned).collect()),
                        cluster,
                    });
                }
            }
        }
    }
    consolidate(&added)
}

/// A `*` in a name of `line` can only be matched by a `*`, so matching patterns as names is sound.
fn has_names(old: &Permission, line: &Permission) -> bool {
    let has = |name: &str| old.names.as_ref().is_none_or(|all| all.iter().any(|pattern| matches_glob(pattern, name)));
    line.names.as_ref().map_or_else(|| has("*"), |names| names.iter().all(|name| has(name)))
}

/// The namespaces that a permission reaches. For an application, a wildcard stands at most for its own, and `*` is
/// the list across all namespaces.
fn namespaces<'a>(application: &'a ApplicationId, line: &'a Permission) -> Vec<&'a str> {
    let own = application.namespace();
    let Some(patterns) = &line.namespaces else { return vec![own] };
    let reached = patterns.iter().filter_map(|it| match it.contains('*') && !application.is_module() {
        true => matches_glob(it, own).then_some(own),
        false => Some(it.as_str()),
    });
    let all = lists_all_namespaces(line).then_some("*");
    std::collections::BTreeSet::from_iter(reached.chain(all)).into_iter().collect()
}

/// One permission in plain words, such as "read Secrets in shop".
#[must_use]
pub fn describe(application: &ApplicationId, line: &Permission) -> String {
    let verbs = line.verbs.iter().map(|verb| match verb {
        Verb::Watch => "read",
        Verb::Create => "create",
        Verb::Apply => "create or overwrite",
        Verb::Patch => "change",
        Verb::Delete => "delete",
        Verb::Validate => "see and reject requests for",
        Verb::Mutate => "see and change requests for",
        Verb::Use => "use",
    });
    let mut text = format!("{} {}", enumerate(verbs), enumerate(line.kinds.iter().map(|it| plural(it))));
    if line.api_groups != [""] {
        let groups = line.api_groups.iter().map(|it| match it.as_str() {
            "" => "the core group",
            "*" => "any API group",
            group => group,
        });
        text += &format!(" of {}", enumerate(groups));
    }
    if let Some(names) = &line.names {
        text += &format!(" named {}", names.join(" or "));
    }
    let is_cluster_scoped = line.api_groups.iter().all(|group| {
        let gvk = |kind: &String| Gvk { group: group.clone(), version: String::new(), kind: kind.clone() };
        line.kinds.iter().all(|kind| kinds::is_cluster_scoped(&gvk(kind)))
    });
    let text = match namespaces(application, line) {
        _ if !application.is_module() && lists_all_namespaces(line) => format!("{text} in all namespaces"),
        places if line.cluster && (is_cluster_scoped || places.is_empty()) => format!("{text} in the whole cluster"),
        places if line.cluster => format!("{text} in {}, or in the whole cluster if not namespaced", enumerate(places)),
        places => format!("{text} in {}", enumerate(places)),
    };
    if can_escalate(line) { text + " (can escalate privileges)" } else { text }
}

fn can_escalate(line: &Permission) -> bool {
    let gvk = |group: &String| Gvk { group: group.clone(), version: String::new(), kind: String::new() };
    line.verbs.iter().any(|verb| *verb != Verb::Watch) && line.api_groups.iter().any(|it| kinds::gives_rights(&gvk(it)))
}

pub(super) fn plural(kind: &str) -> String {
    match kind.strip_suffix('y').filter(|stem| !stem.ends_with(['a', 'e', 'o', 'u'])) {
        _ if kind == "*" => "all objects".to_owned(),
        Some(stem) => format!("{stem}ies"),
        None if kind.ends_with("ss") => format!("{kind}es"),
        None if kind.ends_with('s') => kind.to_owned(),
        None => format!("{kind}s"),
    }
}

fn enumerate(words: impl IntoIterator<Item = impl Into<String>>) -> String {
    let words: Vec<String> = words.into_iter().map(Into::into).collect();
    match words.split_last() {
        Some((last, others @ [_, ..])) => format!("{} and {last}", others.join(", ")),
        _ => words.concat(),
    }
}
