//! The error that lists missing RBAC permissions.

use std::collections::{BTreeMap, BTreeSet};

use super::Permission;
use barbless_package::failure::Failure;
use barbless_package::reason::Code;

/// The verbs in the order in which roles usually list them.
const VERBS: [&str; 8] = ["get", "list", "watch", "create", "patch", "delete", "bind", "escalate"];

/// Whose credentials apply a release. This decides the reason code and the tip.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Installer {
    /// The operator's own ServiceAccount, whose roles come from its chart.
    Operator,
    /// The ServiceAccount that the grant names.
    ServiceAccount,
    /// The user who runs a command.
    User,
}

/// The resources that lack the same verbs, by a key such as their namespace.
fn grouped<'a>(
    missing: impl Iterator<Item = (&'a str, String, &'static str)>,
) -> impl Iterator<Item = (&'a str, String, String)> {
    let mut verbs = BTreeMap::<_, BTreeSet<_>>::new();
    for (key, resource, verb) in missing {
        verbs.entry((key, resource)).or_default().insert(verb);
    }
    let mut resources = BTreeMap::<_, Vec<String>>::new();
    for ((key, resource), verbs) in verbs {
        let verbs = Vec::from_iter(VERBS.into_iter().filter(|it| verbs.contains(it))).join(", ");
        resources.entry((key, verbs)).or_default().push(resource);
    }
    resources.into_iter().map(|((key, verbs), resources)| (key, verbs, resources.join(", ")))
}

/// One error for all missing permissions. `username` is the installer's, if it is known.
#[must_use]
pub fn report(missing: &[Permission], installer: Installer, username: Option<&str>) -> Failure {
    let qualified = |it: &Permission| format!("{}.{}", it.resource, it.group).trim_end_matches('.').to_owned();
    let lines = grouped(missing.iter().map(|it| (it.namespace.as_str(), qualified(it), it.verb)));
    let lines = lines.map(|(namespace, verbs, resources)| match namespace {
        "" => format!("{verbs} on {resources} at the cluster scope"),
        _ => format!("{verbs} on {resources} in namespace {namespace}"),
    });
    let who = username.map_or("the installer".to_owned(), |name| format!("user {name:?}"));
    let message = format!("{who} lacks RBAC permissions for this release: {}", Vec::from_iter(lines).join("; "));

    let rules = grouped(missing.iter().map(|it| (it.group.as_str(), it.resource.clone(), it.verb)));
    let rules = rules.map(|(group, verbs, resources)| {
        format!("{{apiGroups: [{group:?}], resources: [{resources}], verbs: [{verbs}]}}")
    });
    let rules = format!("[{}]", Vec::from_iter(rules).join(", "));
    match installer {
        Installer::Operator => Code::OperatorRbacMissing.failure(message).hint(format!(
            "in the operator's chart, set rbac.clusterAddons=true, which makes it a cluster administrator in effect, or add \
             these to rbac.workloads.extraRules (they apply only where rbac.workloads is bound): {rules}"
        )),
        Installer::ServiceAccount => Code::RbacMissing
            .failure(message)
            .hint(format!("bind a role with these rules to the ServiceAccount that the grant names: {rules}")),
        Installer::User => Code::RbacMissing
            .failure(message)
            .hint(format!("use other credentials, or ask an administrator for a role with these rules: {rules}")),
    }
}
