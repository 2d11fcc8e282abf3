//! The permissions that a package needs: to list all that a grant lacks, and to write them as a block to paste.

use std::collections::{BTreeMap, BTreeSet};

use super::reach::{Place, Wanted};
use super::token::TokenSecret;
use super::{Grant, Permission, Request, Scope, Verb, kinds, verbs_of};
use crate::attachment::script::permissions as script;
use crate::failure::Failure;
use crate::identity::{ApplicationId, Gvk, ObjectRef};
use crate::reason::Code;

/// Requests that a denial describes. Its permission block is always complete.
const DESCRIBED_MAX: usize = 10;

/// One request that a grant does not cover.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MissingPermission {
    reason: &'static str,
    message: String,
    /// Has one group, kind and verb.
    permission: Permission,
    /// The object's name. `permission` is usually for all names.
    name: Option<String>,
    /// Whether it is for an object that is used or read, and not for one that the package makes.
    is_reference: bool,
    operator_namespace: Option<String>,
}

impl MissingPermission {
    /// `name` is the object that the pattern in `permission` was made from.
    pub(super) fn new(message: String, permission: Permission, name: Option<String>) -> Self {
        let name = name.or_else(|| permission.names.iter().flatten().next().cloned());
        Self {
            reason: Code::NotGranted.as_str(),
            message,
            permission,
            name,
            is_reference: true,
            operator_namespace: None,
        }
    }

    /// What a rendered object lacks.
    #[must_use]
    pub fn of_rendered(application: &ApplicationId, grant: &Grant, target: &ObjectRef, source: &str) -> Option<Self> {
        let is_local = target.namespace == application.namespace();
        let reason = match target.namespace.as_str() {
            _ if is_local && !kinds::must_be_named(&target.gvk) => return None,
            "" => Code::ClusterScopeNotGranted.as_str(),
            _ if is_local || application.is_module() => Code::NotGranted.as_str(),
            _ => Code::ForeignNamespace.as_str(),
        };
        Self::of(&Wanted::apply(application, target), grant, source).map(|it| Self { reason, ..it })
    }

    /// What a rendered Secret lacks for the ServiceAccount token that it requests.
    #[must_use]
    pub fn of_token(
        application: &ApplicationId,
        grant: &Grant,
        target: &ObjectRef,
        object: &serde_json::Value,
        source: &str,
    ) -> Option<Self> {
        Self::of(&TokenSecret::of(target, object)?.wanted(application), grant, &format!("{source}: {target}"))
    }

    /// What a binding, `lookup` or operation lacks. [`super::allows`] may deny it even with these permissions.
    #[must_use]
    pub fn of_request(application: &ApplicationId, grant: &Grant, request: Request<'_>, source: &str) -> Vec<Self> {
        let unnamed = if application.is_module() { "" } else { application.namespace() };
        let (gvk, scope, verbs, names, namespaces): (_, _, &[Verb], Vec<&str>, Vec<&str>) = match request {
            Request::Link(_) => return Vec::new(),
            Request::Watch { gvk, names, namespaces, scope } => {
                let namespaces = namespaces.iter().map(String::as_str).chain(namespaces.is_empty().then_some(unnamed));
                (gvk, scope, &[Verb::Watch], names.iter().map(String::as_str).collect(), namespaces.collect())
            }
            Request::Read { gvk, namespace, name, scope } => {
                (gvk, scope, &[Verb::Watch], Vec::from_iter(name), vec![namespace])
            }
            Request::Operate { operation, scope } => {
                let ObjectRef { gvk, namespace, name } = &operation.target;
                let namespace = if namespace.is_empty() { application.namespace() } else { namespace };
                (gvk, scope, verbs_of(&operation.action), vec![name], vec![namespace])
            }
        };
        let mut missing = Vec::new();
        for place in namespaces.into_iter().map(|namespace| Place::of_request(gvk, scope, namespace)) {
            for name in names.iter().copied().map(Some).chain(names.is_empty().then_some(None)) {
                let wanted = verbs.iter().map(|&verb| Wanted { application, verb, gvk, name, place });
                missing.extend(wanted.filter_map(|it| Self::of(&it, grant, source)));
            }
        }
        missing
    }

    /// What an admission webhook lacks. A permission for any namespaces is enough: it narrows the webhook.
    #[must_use]
    pub fn of_webhook(application: &ApplicationId, grant: &Grant, verb: Verb, gvk: &Gvk, scope: Scope) -> Option<Self> {
        let wanted = Wanted { application, verb, gvk, name: None, place: Place::of_request(gvk, scope, "") };
        let covers = |line: &Permission| wanted.has_kind(line) && (scope == Scope::Namespaced || line.cluster);
        Self::of(&wanted, grant, "webhook").filter(|_| !grant.permissions.iter().any(covers))
    }

    fn of(wanted: &Wanted<'_>, grant: &Grant, source: &str) -> Option<Self> {
        (!wanted.is_in(grant)).then(|| Self {
            reason: Code::NotGranted.as_str(),
            message: match wanted.place {
                Place::Cluster => format!("{source}: {wanted} is not granted (the kind is cluster-scoped)"),
                _ => format!("{source}: {wanted} is not granted"),
            },
            permission: wanted.permission(grant),
            name: wanted.name.map(str::to_owned),
            is_reference: matches!(wanted.verb, Verb::Watch | Verb::Use),
            operator_namespace: grant.operator_namespace.clone(),
        })
    }

    /// The line of a manifest that would cover it, if it were granted.
    fn requested_by<'a>(&self, application: &ApplicationId, requested: &'a [Permission]) -> Option<&'a Permission> {
        let Permission { api_groups, kinds, verbs, namespaces, cluster, .. } = &self.permission;
        let gvk = Gvk { group: api_groups.first()?.clone(), version: String::new(), kind: kinds.first()?.clone() };
        let place = match namespaces.iter().flatten().next().map(String::as_str) {
            Some("*") => Place::AllNamespaces,
            _ if *cluster => Place::Cluster,
            namespace => Place::Namespace(namespace.unwrap_or(application.namespace())),
        };
        let wanted = Wanted { application, verb: *verbs.first()?, gvk: &gvk, name: self.name.as_deref(), place };
        requested.iter().find(|line| {
            let operator_namespace = self.operator_namespace.clone();
            wanted.is_in(&Grant { operator_namespace, ..Grant::with(vec![Permission::clone(line)]) })
        })
    }

    /// The permission for only the object that was used or looked up. [`Self::permission`] is advice for a manifest, which has
    /// to serve every release.
    #[must_use]
    pub fn exact_permission(&self) -> Permission {
        match self.name.clone().filter(|_| self.is_reference) {
            Some(name) => Permission { names: Some(vec![name]), ..self.permission.clone() },
            None => self.permission.clone(),
        }
    }

    /// The permission that would cover it.
    #[must_use]
    pub fn permission(&self) -> &Permission {
        &self.permission
    }
}

impl Grant {
    /// This grant with the missing permissions added. What it still denies, no permission allows.
    #[must_use]
    pub fn extended(&self, missing: &[MissingPermission]) -> Self {
        let mut grant = self.clone();
        grant.permissions.extend(consolidate(missing.iter().map(MissingPermission::permission)));
        grant
    }
}

/// Succeeds if nothing is missing.
///
/// # Errors
/// One denial for all of them, with the permissions to add.
pub fn deny_missing(application: &ApplicationId, missing: &[MissingPermission]) -> Result<(), Failure> {
    deny_missing_of(application, &[], missing)
}

/// The same for a package that requests these permissions. The hint says which of the missing ones only the
/// grant lacks.
///
/// # Errors
/// As [`deny_missing`].
pub fn deny_missing_of(
    application: &ApplicationId,
    requested: &[Permission],
    missing: &[MissingPermission],
) -> Result<(), Failure> {
    let Some(first) = missing.iter().find(|it| it.reason != Code::NotGranted).or(missing.first()) else {
        return Ok(());
    };
    let messages: BTreeSet<&String> = missing.iter().map(|it| &it.message).collect();
    let mut lines: Vec<String> = messages.iter().take(DESCRIBED_MAX).copied().cloned().collect();
    if messages.len() > DESCRIBED_MAX {
        lines.push(format!("and {} more", messages.len() - DESCRIBED_MAX));
    }
    Err(Failure::new(first.reason, lines.join("\n")).hint(remedy(application, requested, missing)))
}

/// The same for an attachment, which has its permissions in the Application.
///
/// # Errors
/// As [`deny_missing`].
pub fn deny_missing_of_attachment(application: &ApplicationId, missing: &[MissingPermission]) -> Result<(), Failure> {
    deny_missing(application, missing).map_err(|failure| {
        let all = consolidate(missing.iter().map(MissingPermission::permission));
        failure.hint(format!(
            "whoever attaches it can add to `permissions` of the attachment:\n{}or, if it is a script, request them there:\n{}",
            permission_list(&all, "  "),
            script::statement(&all).trim_end()
        ))
    })
}

/// Whose request lacks a permission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Requester {
    Package,
    Attachment,
}

const ADD_TO_MANIFEST: &str = "the package's author can add to `permissions` in the manifest, and an administrator to the \
     operator's grant if that has neither asRequested nor asApproved";

impl Requester {
    /// Who can request these permissions and how, in one line.
    pub(super) fn remedy(self, permissions: &[Permission]) -> String {
        match self {
            Self::Package => {
                format!("{ADD_TO_MANIFEST}: {}", Vec::from_iter(permissions.iter().map(flow_mapping)).join(", "))
            }
            Self::Attachment => format!(
                "whoever attaches it can add to `requestPermissions` in the script, or to `permissions` of the attachment: {}",
                Vec::from_iter(permissions.iter().map(script::literal)).join(", ")
            ),
        }
    }
}

fn remedy(application: &ApplicationId, requested: &[Permission], missing: &[MissingPermission]) -> String {
    let (mut undeclared, mut declared) = (Vec::new(), Vec::new());
    for one in missing {
        match one.requested_by(application, requested) {
            Some(line) => declared.push(line),
            None => undeclared.push(one.permission()),
        }
    }
    let advice = [
        (undeclared, ADD_TO_MANIFEST),
        (
            declared,
            "the manifest requests these and only the grant lacks them; an administrator can add them to the operator's grant, \
             or set asRequested",
        ),
    ];
    let parts = advice.into_iter().filter(|(lines, _)| !lines.is_empty()).map(|(lines, advice)| {
        let permissions = consolidate(lines);
        let explicit = match as_requested(&permissions, application.is_module()) == permissions {
            true => "",
            false => " (asRequested does not cover reading CRDs, or other namespaces of an application)",
        };
        format!("{advice}{explicit}:\n{}", permission_list(&permissions, "  ").trim_end())
    });
    Vec::from_iter(parts).join("\n")
}

/// The declared permissions that name no kind and verb of a needed one.
#[must_use]
pub fn unused(declared: &[Permission], needed: &[Permission]) -> Vec<Permission> {
    let shares = |own: &[String], other: &[String]| own.iter().any(|it| it == "*" || other.contains(it));
    let overlaps = |line: &Permission, need: &Permission| {
        shares(&line.api_groups, &need.api_groups)
            && shares(&line.kinds, &need.kinds)
            && line.verbs.iter().any(|verb| need.verbs.contains(verb))
    };
    declared.iter().filter(|line| !needed.iter().any(|need| overlaps(line, need))).cloned().collect()
}

/// The approved permissions of a chart without hooks that reach more objects than it can need. It uses objects only by
/// name, and reads all objects only of the kinds that `lookup` has `listed`.
pub fn unneeded_wildcards<'a>(
    approved: &'a [Permission],
    listed: &BTreeSet<String>,
) -> impl Iterator<Item = &'a Permission> {
    approved.iter().filter(|line| {
        let has_pattern = line.names.iter().flatten().any(|it| it.contains('*'));
        let reads_by_name = line.verbs.contains(&Verb::Watch) && line.kinds.iter().any(|it| !listed.contains(it));
        (has_pattern && line.verbs.contains(&Verb::Use)) || (reads_by_name && (has_pattern || line.names.is_none()))
    })
}

/// The part of a package's permissions that `asRequested` grants: not reading CRDs, and no other namespace for an
/// application.
#[must_use]
pub fn as_requested(requested: &[Permission], is_module: bool) -> Vec<Permission> {
    let mut granted = Vec::new();
    for mut line in requested.iter().filter(|line| is_module || line.namespaces.is_none()).cloned() {
        if line.verbs.contains(&Verb::Watch) && line.api_groups.iter().any(|it| it == kinds::CRD_GROUP) {
            let verbs = line.verbs.iter().copied().filter(|verb| *verb != Verb::Watch).collect();
            granted.push(Permission { api_groups: vec![kinds::CRD_GROUP.to_owned()], verbs, ..line.clone() });
            line.api_groups.retain(|it| it != kinds::CRD_GROUP);
        }
        granted.push(line);
    }
    granted.retain(|line| !line.verbs.is_empty() && !line.api_groups.is_empty());
    granted
}

/// The same permissions in fewer lines, sorted. Kinds share a line only if all else is equal, so nothing is added.
#[must_use]
pub fn consolidate<'a>(permissions: impl IntoIterator<Item = &'a Permission>) -> Vec<Permission> {
    let mut verbs: BTreeMap<_, BTreeSet<Verb>> = BTreeMap::new();
    for line in permissions {
        for kind in &line.kinds {
            let reach = (&line.namespaces, line.cluster, &line.api_groups, &line.names);
            verbs.entry((reach, kind)).or_default().extend(&line.verbs);
        }
    }
    let mut kinds: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for ((reach, kind), verbs) in verbs {
        kinds.entry((reach, verbs)).or_default().push(kind.clone());
    }
    let lines = kinds.into_iter().map(|(((namespaces, cluster, groups, names), verbs), kinds)| Permission {
        api_groups: groups.clone(),
        kinds,
        verbs: verbs.into_iter().collect(),
        names: names.clone(),
        namespaces: namespaces.clone(),
        cluster,
    });
    lines.collect()
}

/// Permissions as the items of a YAML list, one per line.
#[must_use]
pub fn permission_list(permissions: &[Permission], indent: &str) -> String {
    permissions.iter().map(|line| format!("{indent}- {}\n", flow_mapping(line))).collect()
}

/// A permission as a YAML flow mapping.
pub(crate) fn flow_mapping(line: &Permission) -> String {
    let verbs = line.verbs.iter().map(|verb| verb.as_str().to_owned()).collect();
    let lists = [
        ("apiGroups", Some(&line.api_groups)),
        ("kinds", Some(&line.kinds)),
        ("verbs", Some(&verbs)),
        ("names", line.names.as_ref()),
        ("namespaces", line.namespaces.as_ref()),
    ];
    let fields = lists.into_iter().filter_map(|(key, items)| {
        Some(format!("{key}: [{}]", items?.iter().map(|it| scalar(it)).collect::<Vec<_>>().join(", ")))
    });
    format!("{{{}}}", fields.chain(line.cluster.then(|| "cluster: true".to_owned())).collect::<Vec<_>>().join(", "))
}

/// Quotes a string unless YAML 1.1 reads it as that string.
fn scalar(text: &str) -> String {
    const KEYWORDS: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '.')
        && !KEYWORDS.iter().any(|it| it.eq_ignore_ascii_case(text));
    if is_plain { text.to_owned() } else { serde_json::Value::from(text).to_string() }
}

#[cfg(test)]
mod tests;
