//! Decides whether the API server's rejection of a dry run also holds after the earlier steps of a plan.
//!
//! A dry run sees the cluster as it is now. If an earlier step may remove the cause, the object is untried, and not refused.

use serde_json::Value;

use super::forecast::{Foreseen, PlannedChange, Role};
use super::{Plan, Work};
use barbless_package::identity::ObjectRef;

#[cfg(test)]
mod tests;

/// What the admission plugins of the API server read, beside Namespaces.
const READ_BY_PLUGINS: [&str; 10] = [
    "ClusterRole",
    "ClusterRoleBinding",
    "LimitRange",
    "PriorityClass",
    "ResourceQuota",
    "Role",
    "RoleBinding",
    "RuntimeClass",
    "ServiceAccount",
    "StorageClass",
];
const POLICY_KINDS: [&str; 2] = ["ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"];

/// What a rejection depends on, beside the object itself and its CRD.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause {
    /// Nothing else.
    Content,
    /// The live object, so that its deletion removes the cause.
    LiveObject,
    /// Another manager has one of its fields.
    FieldManager,
    /// Namespaces, and objects of these kinds.
    Kinds(Vec<String>),
    /// A check that can read any object.
    AnyObject,
    /// A webhook has not judged the object.
    NoVerdict,
}

impl Cause {
    /// The API server tells its admission checks apart only in the message.
    #[must_use]
    pub fn of(code: u16, message: &str) -> Self {
        let says = |texts: &[&str]| texts.iter().any(|it| message.contains(it));
        match code {
            _ if says(&["failed calling webhook", "does not support dry run"]) => Self::NoVerdict,
            _ if says(&["admission webhook", "ValidatingAdmissionPolicy '", "exceeded quota"]) => Self::AnyObject,
            _ if says(&["already allocated"]) => Self::Kinds(vec!["Service".to_owned()]),
            403 | 404 => Self::Kinds(READ_BY_PLUGINS.map(str::to_owned).into()),
            _ if says(&["immutable", "Forbidden", "may not", "Duplicate value", "cannot change"]) => Self::LiveObject,
            _ => Self::Content,
        }
    }

    /// The cause of a denial by this ValidatingAdmissionPolicy.
    #[must_use]
    pub fn of_policy(policy: &Value) -> Self {
        let parameters = policy["spec"]["paramKind"]["kind"].as_str();
        Self::Kinds(POLICY_KINDS.into_iter().chain(parameters).map(str::to_owned).collect())
    }
}

/// The ValidatingAdmissionPolicy that a denial names.
#[must_use]
pub fn policy_name(message: &str) -> Option<&str> {
    Some(message.split_once("ValidatingAdmissionPolicy '")?.1.split_once('\'')?.0)
}

/// A dry run that the API server has rejected.
#[derive(Debug, Clone)]
pub struct Rejection {
    /// The object.
    pub target: ObjectRef,
    /// The plural name of its resource.
    pub resource: String,
    /// What the rejection depends on.
    pub cause: Cause,
}

impl Rejection {
    /// Marks the object as untried if the rejection may not hold when its step begins.
    pub fn reconsider(&self, plan: &Plan, forecast: &mut [Foreseen]) {
        let Some(why) = self.doubt(plan, forecast) else { return };
        for seen in forecast.iter_mut().filter(|it| it.target == self.target) {
            match seen.outlook {
                PlannedChange::Conflict => seen.outlook = PlannedChange::Untried(why.clone()),
                _ => postpone(seen, &why),
            }
        }
    }

    fn doubt(&self, plan: &Plan, forecast: &[Foreseen]) -> Option<String> {
        if self.cause == Cause::NoVerdict {
            return Some("an admission webhook has not judged it".to_owned());
        }
        let writes = plan
            .steps
            .iter()
            .filter(|it| matches!(it.work, Work::Define { .. } | Work::Apply { .. } | Work::Hook { .. }));
        let written = Vec::from_iter(writes.filter_map(|it| plan.target_of(it)));
        let earlier = written.get(..written.iter().rposition(|it| **it == self.target)?)?;
        let exists = forecast.iter().any(|it| it.target == self.target && it.before.is_some());
        let mut steps = forecast.iter().filter(|it| is_effective(it) && earlier.contains(&&it.target));
        let step = steps.find(|it| self.depends_on(it) || self.is_in_reach_of_hook(it, exists, forecast))?;
        Some(format!("it may depend on {}, which comes first", step.target))
    }

    fn depends_on(&self, earlier: &Foreseen) -> bool {
        let ObjectRef { gvk, name, .. } = &earlier.target;
        let is_definition = gvk.is_definition() && *name == format!("{}.{}", self.resource, self.target.gvk.group);
        match &self.cause {
            Cause::FieldManager => false,
            _ if is_definition || earlier.target == self.target => true,
            Cause::Content | Cause::LiveObject => false,
            Cause::Kinds(kinds) => gvk.is_core("Namespace") || kinds.contains(&gvk.kind),
            Cause::AnyObject | Cause::NoVerdict => pod_of_hook(earlier).is_none(),
        }
    }

    /// Charts use Jobs to update CRDs and to delete immutable objects. A migration has no such rights.
    fn is_in_reach_of_hook(&self, hook: &Foreseen, exists: bool, forecast: &[Foreseen]) -> bool {
        let Some(pod) = pod_of_hook(hook) else { return false };
        let group = &self.target.gvk.group;
        let rules = rules_of(pod, forecast);
        let may = |verbs: &[&str], resource: Option<&str>| {
            let allows = |rule: &&Value| {
                items(&rule["verbs"]).any(|it| it == "*" || verbs.iter().any(|verb| it == verb))
                    && items(&rule["resources"]).any(|it| it == "*" || resource.is_none_or(|name| it == name))
            };
            rules.as_ref().is_none_or(|rules| rules.iter().any(allows))
        };
        let may_redefine = group.contains('.') && may(&["patch", "update"], Some("customresourcedefinitions"));
        let may_delete = exists && may(&["delete", "deletecollection"], Some(&self.resource));
        match self.cause {
            Cause::Content => may_redefine,
            Cause::LiveObject => may_redefine || may_delete,
            Cause::FieldManager => may_delete,
            Cause::Kinds(_) | Cause::AnyObject | Cause::NoVerdict => {
                may(&["create", "patch", "update", "delete"], None)
            }
        }
    }
}

/// Turns a refusal into an untried write.
pub fn postpone(seen: &mut Foreseen, why: &str) {
    if let PlannedChange::Refused { message, .. } = &seen.outlook {
        seen.outlook = PlannedChange::Untried(format!("{why}; at present: {message}"));
    }
}

/// Whether a step changes what a check can read. Most charts change the labels of all objects with each version.
fn is_effective(seen: &Foreseen) -> bool {
    match (&seen.outlook, &seen.before, &seen.after) {
        (PlannedChange::Applied, Some(before), Some(after)) if seen.target.gvk.is_core("Namespace") => {
            before["metadata"]["labels"] != after["metadata"]["labels"]
        }
        (PlannedChange::Applied, Some(Value::Object(before)), Some(Value::Object(after))) => {
            let mut fields = before.keys().chain(after.keys()).filter(|it| *it != "metadata" && *it != "status");
            fields.any(|it| before.get(it) != after.get(it))
        }
        (outlook, ..) => {
            matches!(outlook, PlannedChange::Created | PlannedChange::Recreated(_) | PlannedChange::Untried(_))
        }
    }
}

fn pod_of_hook(seen: &Foreseen) -> Option<&Value> {
    let object = seen.after.as_ref().filter(|_| matches!(seen.role, Role::Hook(_)))?;
    match seen.target.gvk.kind.as_str() {
        "Job" => object.pointer("/spec/template/spec"),
        "Pod" => object.get("spec"),
        _ => None,
    }
}

/// The RBAC rules of a Pod. `None` if its ServiceAccount or one of its roles is not part of the release.
fn rules_of<'a>(pod: &Value, forecast: &'a [Foreseen]) -> Option<Vec<&'a Value>> {
    let objects = || forecast.iter().filter_map(|it| it.after.as_ref());
    let find = |kind: &str, name: &str| objects().find(|it| it["kind"] == kind && it["metadata"]["name"] == name);
    let account = pod["serviceAccountName"].as_str().or(pod["serviceAccount"].as_str());
    let account = account.filter(|it| !it.is_empty()).unwrap_or("default");
    if account != "default" {
        find("ServiceAccount", account)?;
    }
    let mut rules = Vec::new();
    for binding in objects().filter(|it| items(&it["subjects"]).any(|subject| subject["name"] == account)) {
        let role = find(binding["roleRef"]["kind"].as_str()?, binding["roleRef"]["name"].as_str()?)?;
        rules.extend(items(&role["rules"]));
    }
    Some(rules)
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
