//! The RBAC permissions that a release needs, and the error that lists the missing ones.
//!
//! A release is stopped only for a request that it is certain to make. The error then lists everything that its kinds lack, so
//! that one change of the roles is enough.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::release::spec::is_create_only;
use crate::release::{
    DeleteCause, Directives, Ownership, Plan, ResourcePolicy, Work, changes_nothing, is_kept, is_permanent,
};
use barbless_package::identity::{Gvk, ObjectRef};

mod report;
mod rules;
#[cfg(test)]
mod tests;

pub use report::{Installer, report};
pub use rules::{allows, covers};

const RBAC_GROUP: &str = "rbac.authorization.k8s.io";

/// The attributes of a request that an authorizer decides on.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Permission {
    /// Empty at the cluster scope.
    pub namespace: String,
    /// The API group.
    pub group: String,
    /// The plural of the kind.
    pub resource: String,
    /// The verb.
    pub verb: &'static str,
    /// Empty for a request to the collection.
    pub name: String,
}

/// When a release makes a request.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Occasion<'a> {
    /// In any case.
    Always,
    /// Before its first write, unless the kind can be listed instead.
    Lookup,
    /// If the object does not exist.
    Absent,
    /// If the object does not exist, or applying this manifest changes it.
    Differs(&'a Value),
    /// If the object exists and is not kept.
    Present,
    /// Perhaps, or in a later operation such as the uninstall.
    Possibly,
}

impl Occasion<'_> {
    /// Whether the request is made, given the live object.
    #[must_use]
    pub fn arises(self, live: Option<&Value>, manager: &str) -> bool {
        match self {
            Self::Always | Self::Lookup => true,
            Self::Absent => live.is_none(),
            Self::Differs(manifest) => live.is_none_or(|live| !changes_nothing(manifest, live, manager)),
            Self::Present => live.is_some_and(|live| !is_kept(live)),
            Self::Possibly => false,
        }
    }
}

/// A permission that a release may need.
#[derive(Debug, Clone, PartialEq)]
pub struct Need<'a> {
    /// The permission.
    pub permission: Permission,
    /// When it is needed.
    pub occasion: Occasion<'a>,
    /// The object that the occasion is about.
    pub target: Option<&'a ObjectRef>,
    /// For `escalate` and `bind`, the role. Whoever holds all of its rules needs neither; see
    /// <https://kubernetes.io/docs/reference/access-authn-authz/rbac/#privilege-escalation-prevention-and-bootstrapping>.
    pub role: Option<ObjectRef>,
}

/// Every object that a plan applies.
fn manifests(plan: &Plan) -> impl Iterator<Item = (&ObjectRef, &Value)> {
    let objects = plan.definitions.iter().chain(&plan.objects).map(|it| (&it.target, &it.object));
    objects.chain(plan.running_hooks().map(|(_, hook)| (&hook.target, &hook.object)))
}

/// The manifest that a plan applies to an object.
#[must_use]
pub fn manifest_of<'a>(plan: &'a Plan, target: &ObjectRef) -> Option<&'a Value> {
    manifests(plan).find(|(it, _)| *it == target).map(|(_, manifest)| manifest)
}

/// The plurals of the kinds that a plan defines, by group and kind.
#[must_use]
pub fn defined_plurals(plan: &Plan) -> BTreeMap<(&str, &str), &str> {
    let specs = manifests(plan).filter(|(target, _)| target.gvk.is_definition()).map(|(_, it)| &it["spec"]);
    let plurals = specs.filter_map(|it| {
        Some(((it["group"].as_str()?, it["names"]["kind"].as_str()?), it["names"]["plural"].as_str()?))
    });
    plurals.collect()
}

/// What a plan and its release record may need. Kinds without an entry in `plurals` are left out.
#[must_use]
pub fn needs<'a>(plan: &'a Plan, plurals: &BTreeMap<&Gvk, String>) -> Vec<Need<'a>> {
    use Occasion::{Absent, Always, Lookup, Possibly, Present};
    let (mut needs, defined) = (record_needs(plan.application.namespace()), defined_plurals(plan));
    for step in &plan.steps {
        let Some(target) = plan.target_of(step) else { continue };
        let Some(resource) = plurals.get(&target.gvk) else { continue };
        let (manifest, patch, delete) = match &step.work {
            Work::Define { definition } => {
                let manifest = plan.definitions.get(*definition).map(|it| &it.object);
                (manifest, manifest.filter(|it| !is_create_only(it)).map_or(Absent, Occasion::Differs), None)
            }
            Work::Apply { object } => {
                let manifest = plan.objects.get(*object).map(|it| &it.object);
                (manifest, manifest.map_or(Possibly, patch_occasion), Some(Possibly))
            }
            Work::Hook { event, hook } => {
                let hook = plan.hook(*event, *hook);
                let delete = if hook.is_some_and(|it| it.is_made_anew()) { Present } else { Possibly };
                (hook.map(|it| &it.object), Always, Some(delete))
            }
            Work::Delete { .. } if is_permanent(&plan.application, target) => continue,
            Work::Delete { cause: DeleteCause::Succeeded, .. } => (None, Possibly, Some(Always)),
            Work::Delete { .. } => (None, Possibly, Some(Present)),
            _ => continue,
        };
        let is_optional = manifest.is_some_and(may_be_skipped);
        let need = |verb: &'static str, name: &str, occasion: Occasion<'a>| Need {
            permission: Permission {
                namespace: target.namespace.clone(),
                group: target.gvk.group.clone(),
                resource: resource.clone(),
                verb,
                name: name.to_owned(),
            },
            occasion: if is_optional && occasion != Lookup { Possibly } else { occasion },
            target: Some(target),
            role: None,
        };
        // A kind that is not served yet is not looked up.
        let is_new_kind = defined.contains_key(&(target.gvk.group.as_str(), target.gvk.kind.as_str()));
        needs.push(need("get", &target.name, if is_new_kind { Possibly } else { Lookup }));
        needs.extend(["list", "watch"].map(|verb| need(verb, "", Possibly)));
        needs.extend(delete.map(|occasion| need("delete", &target.name, occasion)));
        let Some(manifest) = manifest else { continue };
        // A server-side apply that creates the object needs both verbs.
        needs.extend([need("patch", &target.name, patch), need("create", &target.name, Absent)]);
        if let Some((verb, role)) = granted_role(target, manifest) {
            let mut need = need(verb, &role.name, patch);
            need.permission.resource = format!("{}s", role.gvk.kind.to_lowercase());
            needs.push(Need { role: Some(role), ..need });
        }
    }
    needs
}

fn record_needs<'a>(namespace: &str) -> Vec<Need<'a>> {
    let needs = ["get", "list", "create", "patch", "delete"].map(|verb| Need {
        permission: Permission {
            namespace: namespace.to_owned(),
            group: String::new(),
            resource: "secrets".to_owned(),
            verb,
            name: String::new(),
        },
        occasion: if matches!(verb, "create" | "patch") { Occasion::Always } else { Occasion::Possibly },
        target: None,
        role: None,
    });
    needs.into()
}

fn patch_occasion(manifest: &Value) -> Occasion<'_> {
    let directives = Directives::of(manifest);
    // Otherwise the manifest is adjusted to the live object before it is compared.
    let is_applied_as_is = directives.ownership == Ownership::Release && directives.replicas_on_creation.is_none();
    if is_applied_as_is { Occasion::Differs(manifest) } else { Occasion::Absent }
}

/// Whether the release can succeed without writing this object.
fn may_be_skipped(manifest: &Value) -> bool {
    let directives = Directives::of(manifest);
    let skips = [ResourcePolicy::SkipCreate, ResourcePolicy::SkipUpdate];
    directives.tolerate_failure || skips.iter().any(|it| directives.resource_policies.contains(it))
}

/// The role whose rules an object gives to others, and the verb that allows that without holding them.
fn granted_role(target: &ObjectRef, manifest: &Value) -> Option<(&'static str, ObjectRef)> {
    match target.gvk.kind.as_str() {
        _ if target.gvk.group != RBAC_GROUP => None,
        "Role" | "ClusterRole" => Some(("escalate", target.clone())),
        "RoleBinding" | "ClusterRoleBinding" => {
            let kind = manifest["roleRef"]["kind"].as_str().filter(|it| *it == "Role" || *it == "ClusterRole")?;
            let role = ObjectRef {
                gvk: Gvk { kind: kind.to_owned(), ..target.gvk.clone() },
                namespace: if kind == "Role" { target.namespace.clone() } else { String::new() },
                name: manifest["roleRef"]["name"].as_str()?.to_owned(),
            };
            Some(("bind", role))
        }
        _ => None,
    }
}

/// Whether the release itself may give its installer this permission before it is needed: through a role that is bound or
/// aggregated already, a binding to the installer, or a new namespace, in which a controller may create bindings. `user` has
/// the installer's name and groups, if they are known.
#[must_use]
pub fn may_be_gained(plan: &Plan, need: &Need<'_>, user: Option<(&str, &[String])>) -> bool {
    let permission = &need.permission;
    let is_installer = |subject: &Value, binding: &ObjectRef| {
        let Some((username, groups)) = user else { return true };
        let name = subject["name"].as_str().unwrap_or_default();
        let namespace = subject["namespace"].as_str().unwrap_or(&binding.namespace);
        name == username
            || groups.iter().any(|it| it == name)
            || username == format!("system:serviceaccount:{namespace}:{name}")
    };
    let gives = |(target, manifest): (&ObjectRef, &Value)| {
        if target.gvk.is_core("Namespace") {
            return target.name == permission.namespace;
        }
        // Roles and bindings cannot provide what it takes to write them.
        target.gvk.group == RBAC_GROUP
            && permission.group != RBAC_GROUP
            && (allows(rules::items(manifest, "rules"), permission)
                || rules::items(manifest, "subjects").iter().any(|it| is_installer(it, target)))
    };
    need.occasion != Occasion::Lookup && manifests(plan).any(gives)
}
