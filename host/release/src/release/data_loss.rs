//! Which steps of a plan can destroy data.

use std::collections::BTreeSet;
use std::ops::Range;

use serde_json::Value;

use super::{
    DeletePolicy, Directives, Ownership, Plan, ReleaseObject, ResourcePolicy, Work, helm_marks, is_kept, is_permanent,
    order,
};
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::package::Package;
use barbless_package::patch_collector::Propagation;

/// Whether objects of this kind are deleted only with approval.
#[must_use]
pub fn holds_data(gvk: &Gvk) -> bool {
    gvk.is_core("PersistentVolumeClaim") || gvk.is_core("Namespace") || gvk.is_definition()
}

/// Whether a PVC has this object among its owners. The PVCs of Pods are ephemeral, and do not count.
#[must_use]
pub fn names_owner(claim: &Value, owner: &ObjectRef) -> bool {
    let mut references = claim["metadata"]["ownerReferences"].as_array().into_iter().flatten();
    !owner.gvk.is_core("Pod") && references.any(|it| it["kind"] == *owner.gvk.kind && it["name"] == *owner.name)
}

/// Whether a controller may make an object of this kind the direct or indirect owner of PVCs.
#[must_use]
pub fn may_own_claims(gvk: &Gvk) -> bool {
    gvk.kind == "StatefulSet" || !(gvk.group.is_empty() || gvk.group.ends_with(".k8s.io") || order::is_known(&gvk.kind))
}

/// An existing object that a plan may delete.
#[derive(Debug, Clone)]
pub struct Candidate<'a> {
    /// The object.
    pub target: &'a ObjectRef,
    /// It is deleted only if the API server refuses to change it into this.
    pub unless_applicable: Option<&'a Value>,
    /// The release drops it, as opposed to recreating it.
    pub dropped: bool,
    cleaned_up: bool,
    propagation: Option<Propagation>,
}

impl Candidate<'_> {
    /// Whether nothing is lost with the live object, or the plan leaves it alone.
    #[must_use]
    pub fn is_exempt(&self, live: &Value) -> bool {
        let directives = Directives::of(live);
        let helm_policy = live["metadata"]["annotations"]["helm.sh/hook-delete-policy"].as_str().unwrap_or_default();
        // It was created as scratch space, and an interrupted run has left it.
        let temporary = directives.delete_policies.contains(&DeletePolicy::HookSucceeded)
            || helm_policy.contains(DeletePolicy::HookSucceeded.as_str());
        let orphans = self.propagation.or(directives.propagation) == Some(Propagation::Orphan);
        !live["metadata"]["deletionTimestamp"].is_null()
            || (orphans && !holds_data(&self.target.gvk))
            || match (self.dropped, self.cleaned_up) {
                (true, _) => is_kept(live),
                (_, true) => temporary,
                _ => is_kept(live) && directives.ownership == Ownership::Release,
            }
    }
}

/// Everything that a plan may delete: dropped objects, and objects and hooks with a delete policy.
#[must_use]
pub fn candidates(plan: &Plan) -> Vec<Candidate<'_>> {
    let candidate = |work| {
        let (target, object, policies, recreates) = match work {
            &Work::Delete { ref target, propagation, cause } if cause != super::DeleteCause::Succeeded => {
                let propagation = Some(propagation);
                return Some(Candidate {
                    target,
                    unless_applicable: None,
                    dropped: true,
                    cleaned_up: false,
                    propagation,
                });
            }
            Work::Apply { object } => {
                let ReleaseObject { target, object, .. } = plan.objects.get(*object)?;
                let Directives { delete_policies, resource_policies, .. } = Directives::of(object);
                let skips = [ResourcePolicy::SkipRecreate, ResourcePolicy::SkipUpdate];
                let recreates = !skips.iter().any(|it| resource_policies.contains(it));
                (target, object, delete_policies, recreates)
            }
            Work::Hook { event, hook } => {
                let hook = plan.hook(*event, *hook)?;
                let mut policies = hook.delete_policies.clone();
                policies.retain(|it| hook.is_deleted_by(*it) || *it == DeletePolicy::BeforeCreationIfImmutable);
                (&hook.target, &hook.object, policies, true)
            }
            _ => return None,
        };
        let has = |policy| policies.contains(&policy);
        let cleaned_up = has(DeletePolicy::HookSucceeded) || has(DeletePolicy::HookFailed);
        let certain = cleaned_up || (recreates && has(DeletePolicy::BeforeHookCreation) && !target.gvk.is_definition());
        let propagation = cleaned_up.then(|| Directives::of(object).propagation.unwrap_or(Propagation::Background));
        (certain || (recreates && has(DeletePolicy::BeforeCreationIfImmutable))).then_some(Candidate {
            target,
            unless_applicable: (!certain).then_some(object),
            dropped: false,
            cleaned_up,
            propagation,
        })
    };
    plan.steps
        .iter()
        .map(|step| &step.work)
        .filter_map(candidate)
        .filter(|it| !is_permanent(&plan.application, it.target))
        .collect()
}

/// Whether a StatefulSet has its PVCs deleted `whenDeleted` or `whenScaled`.
#[must_use]
pub fn deletes_claims(set: &Value, when: &str) -> bool {
    set["spec"]["persistentVolumeClaimRetentionPolicy"][when] == "Delete"
}

/// The ordinal of a PVC of a StatefulSet, which names them `<template>-<set>-<ordinal>`.
#[must_use]
pub fn claim_ordinal(set: &Value, claim: &str) -> Option<u64> {
    let (prefix, ordinal) = claim.rsplit_once('-')?;
    let template = prefix.strip_suffix(set["metadata"]["name"].as_str()?)?.strip_suffix('-')?;
    set["spec"]["volumeClaimTemplates"].as_array()?.iter().find(|it| it["metadata"]["name"] == template)?;
    ordinal.parse().ok()
}

/// `TEMPLATE-STATEFULSET` for each claim template of an object.
pub fn claim_templates(set: &Value) -> impl Iterator<Item = String> {
    let templates = set["spec"]["volumeClaimTemplates"].as_array().into_iter().flatten();
    templates
        .filter_map(|it| Some(format!("{}-{}", it["metadata"]["name"].as_str()?, set["metadata"]["name"].as_str()?)))
}

/// Whether a live PVC holds data of the application with these manifests and earlier [`claim_templates`].
#[must_use]
pub fn is_claim_of(
    application: &ApplicationId,
    manifests: &[Value],
    templates: &BTreeSet<String>,
    claim: &Value,
) -> bool {
    let name = claim["metadata"]["name"].as_str().unwrap_or_default();
    let creates = |it: &Value| {
        (it["kind"] == "PersistentVolumeClaim" && it["metadata"]["name"] == name) || claim_ordinal(it, name).is_some()
    };
    let labels = &claim["metadata"]["labels"];
    // Operators copy this label from a custom resource to the PVCs that they create for it.
    let release = &labels["app.kubernetes.io/instance"];
    labels[INSTANCE_LABEL] == *application.label()
        || helm_marks::of(application).into_iter().all(|(member, key, value)| claim["metadata"][member][key] == value)
        || name
            .rsplit_once('-')
            .is_some_and(|(prefix, ordinal)| templates.contains(prefix) && ordinal.parse::<u64>().is_ok())
        || manifests.iter().any(|it| {
            creates(it) || (release.is_string() && it["metadata"]["labels"]["app.kubernetes.io/instance"] == *release)
        })
}

/// Whether another field manager has the replicas of a workload, or gets them before the next apply.
pub(super) fn is_scaled_by_other(live: &Value, manager: &str) -> bool {
    field_managers(live).any(|it| it["manager"] != manager && has_replicas(it))
        || super::volumes::has_kept_replicas(live)
}

/// Whether a workload keeps its replicas when `manager` leaves them out. They may have no manager at all: the API server does
/// not record who writes the `scale` subresource while nobody has that field.
fn keeps_replicas(live: &Value, manager: &str) -> bool {
    let own = || field_managers(live).filter(|it| it["manager"] == manager);
    is_scaled_by_other(live, manager) || (own().next().is_some() && !own().any(has_replicas))
}

fn field_managers(live: &Value) -> impl Iterator<Item = &Value> {
    live["metadata"]["managedFields"].as_array().into_iter().flatten()
}

fn has_replicas(entry: &Value) -> bool {
    entry["fieldsV1"]["f:spec"]["f:replicas"].is_object()
}

/// The ordinals that a StatefulSet loses when `manager` applies `wanted`.
#[must_use]
pub fn lost_ordinals(live: &Value, wanted: &Value, manager: &str) -> [Range<u64>; 2] {
    let start = |set: &Value| set["spec"]["ordinals"]["start"].as_u64().unwrap_or(0);
    let before = live["spec"]["replicas"].as_u64().unwrap_or(1);
    let given = wanted["spec"]["replicas"].as_u64().filter(|_| Directives::of(wanted).replicas_on_creation.is_none());
    // A field that its only manager leaves out goes back to the default.
    let after = given.unwrap_or(if keeps_replicas(live, manager) { before } else { 1 });
    let end = start(live).saturating_add(before);
    [start(live)..start(wanted).min(end), start(wanted).saturating_add(after).max(start(live))..end]
}

/// The objects of the last revision that a plan drops because the package looks incomplete, as in a half-mounted folder: it
/// has no templates at all, or the same version has lost their file. Modules often change without a new version.
#[must_use]
pub fn without_template<'a>(
    plan: &Plan,
    package: &Package,
    last_version: &str,
    last: &'a [ReleaseObject],
) -> Vec<&'a ObjectRef> {
    let has = |folder: &str| package.source.below(folder).next().is_some();
    let is_empty = !has("templates/") && !has("charts/");
    let same_version = !plan.application.is_module() && package.manifest.version.to_string() == last_version;
    let is_lost = |source: &str| {
        // A source begins with the name of the chart. Subcharts may be archives.
        let path = source.split_once('/').map_or(source, |(_, path)| path);
        if path.starts_with("charts/") {
            !has("charts/")
        } else {
            path.starts_with("templates/") && package.source.get(path).is_none()
        }
    };
    let lost = last.iter().filter(|it| is_empty || (same_version && is_lost(&it.source)));
    lost.map(|it| &it.target).filter(|it| plan.prune.contains(it)).collect()
}
