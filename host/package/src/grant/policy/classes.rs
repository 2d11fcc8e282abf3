//! Classifies every built-in namespaced kind: what the policy asks of an object of that kind.

use serde_json::Value;

use self::Check::{
    Backends, ClaimSource, ClaimTemplates, DisruptionSelector, ExternalIps, PullSecrets, ScaleTarget, ServiceLabel,
    ServiceName, TemplateSources,
};
use self::Class::{Checked, Forbidden, Harmless, Permission};
use crate::grant::kinds;
use crate::identity::Gvk;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Class {
    /// Acts on no other object.
    Harmless,
    /// Refers to other objects, in these ways.
    Checked(&'static [Check]),
    /// Acts on the whole namespace, or on objects that it does not name. Templates need `apply` for it.
    Permission,
    /// No grant allows it.
    Forbidden,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Check {
    /// The Pod template at this JSON pointer: its Pod Security level, its priority class and all that it refers to.
    Pod(&'static str),
    /// The ownerless objects that the kind's controller would adopt, and could then delete.
    Adopts(Adopted),
    /// The Pods that the selector at this JSON pointer matches.
    Selects(&'static str),
    /// The same for a PodDisruptionBudget, which may not select all Pods.
    DisruptionSelector,
    /// The existing PVCs that a StatefulSet's claim templates would take.
    ClaimTemplates,
    /// The data sources of `spec.volumeClaimTemplates`.
    TemplateSources,
    /// The data source of a PVC.
    ClaimSource,
    /// `scaleTargetRef`.
    ScaleTarget,
    /// The `imagePullSecrets` of a ServiceAccount.
    PullSecrets,
    /// The bindings of others that name a ServiceAccount before it exists.
    Bindings,
    /// `externalIPs`.
    ExternalIps,
    /// The Services that an Ingress publishes.
    Backends,
    /// The Service with the object's name.
    ServiceName,
    /// The Service in the label `kubernetes.io/service-name`.
    ServiceLabel,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Adopted {
    Pods,
    /// Only those named `NAME-ORDINAL`.
    NumberedPods,
    ReplicaSets,
}

const TEMPLATE: Check = Check::Pod("/spec/template");
const ADOPTS_PODS: Check = Check::Adopts(Adopted::Pods);

/// Group, kind and class. `docs/operating/policy.md` has the same table.
pub(super) const KINDS: &[(&str, &str, Class)] = &[
    ("", "Binding", Forbidden),
    ("", "ConfigMap", Harmless),
    ("", "Endpoints", Checked(&[ServiceName])),
    ("", "Event", Harmless),
    ("", "LimitRange", Permission),
    ("", "PersistentVolumeClaim", Checked(&[ClaimSource])),
    ("", "Pod", Checked(&[Check::Pod("")])),
    ("", "PodTemplate", Checked(&[Check::Pod("/template")])),
    ("", "ReplicationController", Checked(&[TEMPLATE, ADOPTS_PODS])),
    ("", "ResourceQuota", Permission),
    // The grant checks the types that are credentials.
    ("", "Secret", Harmless),
    ("", "Service", Checked(&[Check::Selects("/spec/selector"), ExternalIps])),
    ("", "ServiceAccount", Checked(&[PullSecrets, Check::Bindings])),
    // A StatefulSet or DaemonSet adopts it by its labels, and may make Pods from it.
    ("apps", "ControllerRevision", Permission),
    ("apps", "DaemonSet", Checked(&[TEMPLATE, ADOPTS_PODS])),
    ("apps", "Deployment", Checked(&[TEMPLATE, Check::Adopts(Adopted::ReplicaSets)])),
    ("apps", "ReplicaSet", Checked(&[TEMPLATE, ADOPTS_PODS])),
    (
        "apps",
        "StatefulSet",
        Checked(&[TEMPLATE, Check::Adopts(Adopted::NumberedPods), ClaimTemplates, TemplateSources]),
    ),
    ("authorization.k8s.io", "LocalSubjectAccessReview", Forbidden),
    ("autoscaling", "HorizontalPodAutoscaler", Checked(&[ScaleTarget])),
    // The API server rejects a selector in a Job template.
    ("batch", "CronJob", Checked(&[Check::Pod("/spec/jobTemplate/spec/template")])),
    ("batch", "Job", Checked(&[TEMPLATE, ADOPTS_PODS])),
    ("certificates.k8s.io", "PodCertificateRequest", Permission),
    ("coordination.k8s.io", "Lease", Permission),
    ("coordination.k8s.io", "LeaseCandidate", Forbidden),
    ("discovery.k8s.io", "EndpointSlice", Checked(&[ServiceLabel])),
    ("events.k8s.io", "Event", Harmless),
    ("networking.k8s.io", "Ingress", Checked(&[Backends])),
    ("networking.k8s.io", "NetworkPolicy", Checked(&[Check::Selects("/spec/podSelector")])),
    ("policy", "PodDisruptionBudget", Checked(&[DisruptionSelector])),
    ("rbac.authorization.k8s.io", "Role", Permission),
    ("rbac.authorization.k8s.io", "RoleBinding", Permission),
    // Admin access to devices needs a label on the namespace.
    ("resource.k8s.io", "ResourceClaim", Harmless),
    ("resource.k8s.io", "ResourceClaimTemplate", Harmless),
    // The scheduler reads those of all namespaces.
    ("storage.k8s.io", "CSIStorageCapacity", Permission),
];

/// Nothing for a custom resource, a cluster-scoped kind, and a kind of a later Kubernetes.
pub(super) fn of(gvk: &Gvk) -> Option<Class> {
    KINDS.iter().find(|(group, kind, _)| *group == gvk.group && *kind == gvk.kind).map(|(.., class)| *class)
}

pub(super) fn checks(gvk: &Gvk) -> &'static [Check] {
    match of(gvk) {
        Some(Checked(checks)) => checks,
        // Many custom resources copy this field of a StatefulSet.
        None if !kinds::is_built_in(gvk) => &[TemplateSources],
        Some(Harmless | Permission | Forbidden) | None => &[],
    }
}

pub(super) fn pod_template_pointer(gvk: &Gvk) -> Option<&'static str> {
    checks(gvk).iter().find_map(|check| if let Check::Pod(pointer) = check { Some(*pointer) } else { None })
}

pub(super) fn pod_template<'a>(gvk: &Gvk, object: &'a Value) -> Option<&'a Value> {
    object.pointer(pod_template_pointer(gvk)?)
}
