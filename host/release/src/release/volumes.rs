//! Decides when the apply of a StatefulSet first grows its PVCs and replaces it, and what the new one keeps.
//!
//! The API server refuses every change of `volumeClaimTemplates`. So the StatefulSet is deleted without its Pods and PVCs, and
//! its successor adopts them: <https://kubernetes.io/docs/tasks/administer-cluster/use-cascading-deletion/#set-orphan-deletion-policy>.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::conflict::{self, Rule, Settled};
use super::data_loss::{claim_ordinal, is_scaled_by_other};
use super::live_difference::quantity;
use super::{BadAnnotation, DeletePolicy, Directives, Ownership, Plan, ReleaseAction, ResourcePolicy};
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};

#[cfg(test)]
mod tests;

/// On a rendered StatefulSet: the claim templates whose PVCs follow their size, separated by commas.
pub(crate) const RESIZE_ANNOTATION: &str = "packages.deckhouse.io/resize-volumes";
/// The controller puts it on each Pod of a StatefulSet.
pub const POD_NAME_LABEL: &str = "statefulset.kubernetes.io/pod-name";
/// On a new StatefulSet: the fields that come from its predecessor, until another field manager holds them.
const KEPT_ANNOTATION: &str = "packages.deckhouse.io/kept-fields";
const KEPT_REPLICAS: &str = "replicas";
/// Set in the Pod template by `kubectl rollout restart`. Dropping it would restart the Pods again.
const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";
/// The size in a PVC or a claim template.
const STORAGE: &str = "/spec/resources/requests/storage";

/// A request for smaller volumes.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "the volumes of its claim template {template} have {current} and cannot shrink to {wanted}; ask for {current} or more"
)]
pub struct CannotShrink {
    template: String,
    current: String,
    wanted: String,
}

/// Whether it is the StatefulSet of Kubernetes itself.
#[must_use]
pub fn is_stateful_set(gvk: &Gvk) -> bool {
    gvk.group == "apps" && gvk.kind == "StatefulSet"
}

/// The name of the Secret that has the [`ReplacedSet`] while a StatefulSet is replaced.
#[must_use]
pub fn state_secret_name(application: &ApplicationId, set: &ObjectRef) -> String {
    format!("barbless.resize.{}.{}.{}", application.label(), set.namespace, set.name)
}

/// Whether a manifest asks for its PVCs to grow.
#[must_use]
pub fn asks_for_resize(set: &Value) -> bool {
    listed(set, RESIZE_ANNOTATION).next().is_some()
}

/// Whether an object of a plan may need a resize, or the rest of an interrupted one. Other objects cause no request.
#[must_use]
pub fn may_be_resized(plan: &Plan, target: &ObjectRef, wanted: &Value, live: Option<&Value>) -> bool {
    let is_affected = |live: &Value| {
        plan.action == ReleaseAction::Rollback
            || asks_for_resize(live)
            || listed(live, KEPT_ANNOTATION).next().is_some()
    };
    is_stateful_set(&target.gvk)
        && (asks_for_resize(wanted) || live.map_or_else(|| plan.previous.contains(target), is_affected))
}

/// Whether the live StatefulSet is replaced because the size of a claim template changes. A template gets smaller only in a
/// rollback, or when the request for its resize is removed. Its PVCs keep their size then.
///
/// # Errors
/// If the manifest asks for smaller volumes.
pub fn needs_replacement(action: ReleaseAction, wanted: &Value, live: &Value) -> Result<bool, CannotShrink> {
    let directives = Directives::of(wanted);
    let has_own_policy = directives.delete_policies.contains(&DeletePolicy::BeforeCreationIfImmutable);
    if conflicting_annotation(&directives).is_some() || (has_own_policy && !asks_for_resize(wanted)) {
        return Ok(false);
    }
    let mut differs = false;
    for template in templates(wanted) {
        let name = name_of(template);
        let Some(current) = templates(live).find(|it| name_of(it) == name) else { return Ok(false) };
        let Some((new, old)) = bytes(template).zip(bytes(current)) else { return Ok(false) };
        let is_allowed = match new.cmp(&old) {
            std::cmp::Ordering::Equal => continue,
            std::cmp::Ordering::Greater => resizes(wanted, name),
            std::cmp::Ordering::Less if action == ReleaseAction::Rollback => true,
            std::cmp::Ordering::Less if resizes(wanted, name) => {
                return Err(CannotShrink {
                    template: name.to_owned(),
                    current: size_of(current),
                    wanted: size_of(template),
                });
            }
            std::cmp::Ordering::Less => resizes(live, name),
        };
        if !is_allowed {
            return Ok(false);
        }
        differs = true;
    }
    Ok(differs)
}

/// The manifest with the sizes of the live StatefulSet. If the API server accepts that, nothing else needs the replacement.
#[must_use]
pub fn with_live_sizes(wanted: &Value, live: &Value) -> Value {
    let mut result = wanted.clone();
    for template in result.pointer_mut("/spec/volumeClaimTemplates").and_then(Value::as_array_mut).into_iter().flatten()
    {
        let current = templates(live).find(|it| name_of(it) == name_of(template)).and_then(|it| it.pointer(STORAGE));
        if let Some((size, current)) = template.pointer_mut(STORAGE).zip(current) {
            size.clone_from(current);
        }
    }
    result
}

/// The size that a PVC has to grow to, if its name is that of a resized claim template. It says nothing about ownership.
#[must_use]
pub fn larger_size<'a>(wanted: &'a Value, claim: &Value) -> Option<&'a Value> {
    let name = name_of(claim);
    claim_ordinal(wanted, name)?;
    let template = name.rsplit_once('-')?.0.strip_suffix(name_of(wanted))?.strip_suffix('-')?;
    let template = templates(wanted).find(|it| name_of(it) == template && resizes(wanted, template))?;
    let grows = bytes(claim)? < bytes(template)? && claim["metadata"]["deletionTimestamp"].is_null();
    template.pointer(STORAGE).filter(|_| grows)
}

/// What is stored of a StatefulSet before it is deleted, so that another process can create its successor. Others can write
/// the place where it is stored, so it has nothing that the policy checks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReplacedSet {
    /// Its UID.
    pub uid: String,
    replicas: u64,
    first_ordinal: u64,
    is_scaled_by_other: bool,
    restarted_at: Option<String>,
}

impl ReplacedSet {
    /// `manager` is the field manager of the release.
    #[must_use]
    pub fn of(live: &Value, manager: &str) -> Self {
        Self {
            uid: live["metadata"]["uid"].as_str().unwrap_or_default().to_owned(),
            replicas: live["spec"]["replicas"].as_u64().unwrap_or(1),
            first_ordinal: live["spec"]["ordinals"]["start"].as_u64().unwrap_or(0),
            is_scaled_by_other: is_scaled_by_other(live, manager),
            restarted_at: restarted_at(live).map(str::to_owned),
        }
    }

    /// The manifest that creates the successor. It has the former replicas, unless an apply would have set them.
    #[must_use]
    pub fn successor(&self, target: &ObjectRef, wanted: &Value, rules: &[Rule]) -> Value {
        let sets_replicas =
            !wanted["spec"]["replicas"].is_null() && Directives::of(wanted).replicas_on_creation.is_none();
        let settled = conflict::settle(target, wanted, &[".spec.replicas"], rules);
        let keeps_replicas = match sets_replicas {
            true => self.is_scaled_by_other && matches!(settled, Settled::Retry { force: false, .. }),
            // Nobody has to hold the default.
            false => self.is_scaled_by_other || self.replicas != 1 || !wanted["spec"]["replicas"].is_null(),
        };
        let mut result = wanted.clone();
        let mut kept = Vec::new();
        if keeps_replicas {
            json_patch::merge(&mut result, &replicas_patch(self.replicas));
            kept.push(KEPT_REPLICAS);
        }
        if let Some(time) = self.restarted_at.as_deref().filter(|_| restarted_at(wanted).is_none()) {
            json_patch::merge(&mut result, &restart_patch(time));
            kept.push(RESTARTED_AT);
        }
        if !kept.is_empty() {
            json_patch::merge(&mut result, &annotation_patch(KEPT_ANNOTATION, &kept.join(",")));
        }
        result
    }

    /// Whether a Pod is one that it has left, and that nobody has adopted.
    #[must_use]
    pub fn has_left(&self, set: &ObjectRef, pod: &Value) -> bool {
        let name = name_of(pod);
        let is_named =
            name.rsplit_once('-').is_some_and(|(prefix, it)| prefix == set.name && it.parse::<u64>().is_ok());
        let mut owners = pod["metadata"]["ownerReferences"].as_array().into_iter().flatten();
        is_named && pod["metadata"]["labels"][POD_NAME_LABEL] == name && owners.all(|it| it["uid"] == *self.uid)
    }

    /// Stands in for the deleted StatefulSet when the data check asks which ordinals the manifest drops.
    #[must_use]
    pub fn stand_in(&self, wanted: &Value) -> Value {
        let mut result = wanted.clone();
        let scale = json!({"replicas": self.replicas, "ordinals": {"start": self.first_ordinal}});
        json_patch::merge(&mut result, &json!({"metadata": {"uid": self.uid}, "spec": scale}));
        json_patch::merge(&mut result, &annotation_patch(KEPT_ANNOTATION, KEPT_REPLICAS));
        result
    }
}

/// The managers whose fields of the Pod template a replacement loses, which restarts the Pods. `own` are those of the release.
#[must_use]
pub fn other_template_managers<'a>(live: &'a Value, own: &[&str]) -> Vec<&'a str> {
    let loses_fields = |entry: &&Value| {
        let template = &entry["fieldsV1"]["f:spec"]["f:template"];
        let metadata =
            ["f:labels", "f:annotations"].into_iter().filter_map(|it| template["f:metadata"][it].as_object());
        let mut keys = metadata.flatten().filter_map(|(key, _)| key.strip_prefix("f:"));
        !template["f:spec"].is_null() || keys.any(|it| it != RESTARTED_AT)
    };
    let entries = live["metadata"]["managedFields"].as_array().into_iter().flatten();
    entries.filter(loses_fields).filter_map(|it| it["manager"].as_str()).filter(|it| !own.contains(it)).collect()
}

/// The apply with which another field manager holds what a successor has kept, so that the release does not reset it.
#[must_use]
pub fn kept_fields(live: &Value) -> Option<Value> {
    listed(live, KEPT_ANNOTATION).next()?;
    let metadata = json!({"name": live["metadata"]["name"], "namespace": live["metadata"]["namespace"]});
    let mut held = json!({"apiVersion": live["apiVersion"], "kind": live["kind"], "metadata": metadata});
    if let Some(replicas) = live["spec"]["replicas"].as_u64().filter(|_| has_kept_replicas(live)) {
        json_patch::merge(&mut held, &replicas_patch(replicas));
    }
    if let Some(time) = restarted_at(live).filter(|_| listed(live, KEPT_ANNOTATION).any(|it| it == RESTARTED_AT)) {
        json_patch::merge(&mut held, &restart_patch(time));
    }
    Some(held)
}

/// Whether the replicas of a successor go to another field manager before the next apply.
pub(super) fn has_kept_replicas(live: &Value) -> bool {
    listed(live, KEPT_ANNOTATION).any(|it| it == KEPT_REPLICAS)
}

/// Reads the annotations of a rendered object, including the [`RESIZE_ANNOTATION`].
///
/// # Errors
/// Every annotation whose value is wrong.
pub(super) fn read_directives(object: &Value) -> Result<Directives, Vec<BadAnnotation>> {
    let (directives, mut bad) = Directives::parse(object);
    bad.extend(bad_annotation(object, &directives));
    if bad.is_empty() { Ok(directives) } else { Err(bad) }
}

/// What is wrong with the [`RESIZE_ANNOTATION`] of a rendered object.
fn bad_annotation(object: &Value, directives: &Directives) -> Option<BadAnnotation> {
    let bad =
        |why: String, hint: &str| BadAnnotation { name: RESIZE_ANNOTATION.to_owned(), why, hint: hint.to_owned() };
    if !asks_for_resize(object) {
        return None;
    }
    if object["apiVersion"] != "apps/v1" || object["kind"] != "StatefulSet" {
        return Some(bad("only a StatefulSet of apps/v1 can have it".to_owned(), "remove it"));
    }
    if let Some(other) = conflicting_annotation(directives) {
        return Some(bad(format!("it cannot be combined with {other}"), "remove one of them"));
    }
    let is_template = |name: &str| templates(object).any(|it| name_of(it) == name && bytes(it).is_some());
    let unknown = listed(object, RESIZE_ANNOTATION).find(|it| !is_template(it))?;
    let hint = "list names of volumeClaimTemplates that have spec.resources.requests.storage";
    Some(bad(format!("{unknown:?} is not a claim template with a size"), hint))
}

fn conflicting_annotation(directives: &Directives) -> Option<&'static str> {
    if directives.ownership == Ownership::Anyone {
        Some("werf.io/ownership: anyone")
    } else if directives.delete_policies.contains(&DeletePolicy::BeforeHookCreation) {
        Some("werf.io/delete-policy: before-creation")
    } else if directives.resource_policies.iter().any(|it| *it != ResourcePolicy::SkipDelete) {
        Some("skip-create, skip-update or skip-recreate in werf.io/resource-policy")
    } else {
        None
    }
}

fn listed<'a>(object: &'a Value, annotation: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let text = object["metadata"]["annotations"][annotation].as_str().unwrap_or_default();
    text.split(',').map(str::trim).filter(|it| !it.is_empty())
}

fn resizes(set: &Value, template: &str) -> bool {
    listed(set, RESIZE_ANNOTATION).any(|it| it == template)
}

fn templates(set: &Value) -> impl Iterator<Item = &Value> {
    set["spec"]["volumeClaimTemplates"].as_array().into_iter().flatten()
}

fn name_of(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

/// Rounded, because the API server rewrites `0.1Gi` in thousandths of a byte.
fn bytes(claim: &Value) -> Option<u64> {
    quantity(claim.pointer(STORAGE)?).filter(|it| *it >= 1.0).map(|it| it.round() as u64)
}

fn size_of(claim: &Value) -> String {
    let size = claim.pointer(STORAGE).unwrap_or(&Value::Null);
    size.as_str().map_or_else(|| size.to_string(), str::to_owned)
}

fn restarted_at(set: &Value) -> Option<&str> {
    set["spec"]["template"]["metadata"]["annotations"][RESTARTED_AT].as_str()
}

fn replicas_patch(replicas: u64) -> Value {
    json!({"spec": {"replicas": replicas}})
}

fn restart_patch(time: &str) -> Value {
    json!({"spec": {"template": annotation_patch(RESTARTED_AT, time)}})
}

fn annotation_patch(name: &str, value: &str) -> Value {
    json!({"metadata": {"annotations": {name: value}}})
}
