//! What is known of kinds without asking a cluster: whose they are, what they give, where they live.

use crate::identity::{ApplicationId, Gvk, ObjectRef};
use crate::replicas::election::scope::SCOPE_LEASE;
use crate::replicas::shard::Shard;

pub(super) const CRD_GROUP: &str = "apiextensions.k8s.io";

/// Why the reference to a kind is none that the API server would have written. Such a reference could slip past rules
/// that compare groups, for example a version `coordination.k8s.io/v1` in the core group.
pub(super) fn malformed(gvk: &Gvk) -> Option<&'static str> {
    match Gvk::parse(&gvk.api_version(), &gvk.kind) {
        Ok(parsed) if parsed == *gvk => None,
        Ok(_) => Some("the API version is not <version> or <group>/<version>"),
        Err(error) => Some(error.reason),
    }
}

/// Kinds that no grant lets a hook reach; with the reason.
pub(super) fn forbidden(application: &ApplicationId, gvk: &Gvk) -> Option<&'static str> {
    let is = |kind: &str| gvk.kind.eq_ignore_ascii_case(kind);
    match gvk.group.as_str() {
        "deckhouse.io" if is_host_kind(application, &gvk.kind) => Some("the kind belongs to the host"),
        group if is_host_domain(group) => Some("the kind belongs to the host"),
        "coordination.k8s.io" => Some("Leases are reserved for leader election"),
        "apiextensions.k8s.io" => Some("CRDs are managed by the host"),
        "authentication.k8s.io" => Some("the kind issues or reviews credentials"),
        "authorization.k8s.io" => Some("the kind reviews the host's RBAC permissions"),
        _ if is("List") => Some("a List is not supported: use one operation per object"),
        "" if is("Binding") => Some("the kind bypasses a subresource"),
        "policy" if is("Eviction") => Some("an Eviction can only be created, and only by a hook"),
        _ => None,
    }
}

/// The same for the objects of templates, which may also be CRDs and Leases. The names of the operator's Leases are reserved in
/// every namespace, because operators find each other by them.
pub(super) fn unrenderable(application: &ApplicationId, target: &ObjectRef) -> Option<&'static str> {
    let ObjectRef { gvk, name, .. } = target;
    if is_lease(gvk) {
        let is_reserved = name == "barbless" || name == SCOPE_LEASE || Shard::index_of(name).is_some();
        return is_reserved.then_some("the name is that of a Lease of the operator");
    }
    forbidden(application, gvk).filter(|_| gvk.group != CRD_GROUP)
}

fn is_lease(gvk: &Gvk) -> bool {
    gvk.group == "coordination.k8s.io" && gvk.kind == "Lease"
}

/// The kind in the permission for a ServiceAccount token Secret.
pub(super) fn token_request() -> Gvk {
    Gvk { group: "authentication.k8s.io".to_owned(), version: "v1".to_owned(), kind: "TokenRequest".to_owned() }
}

/// Whether the kind needs a permission that names it, even in the application's own namespace.
pub(super) fn must_be_named(gvk: &Gvk) -> bool {
    gives_rights(gvk) || is_lease(gvk)
}

/// Why no grant allows reading a kind, or its object of this name. A module can read ModuleConfigs, but only by name.
pub(super) fn unreadable(application: &ApplicationId, gvk: &Gvk, name: Option<&str>) -> Option<&'static str> {
    if is_module_config(gvk) && application.is_module() {
        return name.is_none().then_some("ModuleConfigs can be read only by name");
    }
    forbidden(application, gvk).filter(|_| !gvk.is_definition())
}

pub(super) fn is_module_config(gvk: &Gvk) -> bool {
    gvk.group == "deckhouse.io" && gvk.kind == "ModuleConfig"
}

/// Whether a kind of the group deckhouse.io is the host's. Modules share the group with it; to applications all of it is.
pub fn is_host_kind(application: &ApplicationId, kind: &str) -> bool {
    let kind = kind.to_ascii_lowercase();
    !application.is_module()
        || kind.starts_with("application")
        || matches!(kind.as_str(), "packagerepository" | "module" | "moduleconfig")
}

/// The same of the plural in the name of a definition.
pub fn is_host_plural(plural: &str) -> bool {
    plural.starts_with("application") || matches!(plural, "packagerepositories" | "modules" | "moduleconfigs")
}

/// A domain of labels, annotations, finalizers or groups in which only the host writes.
pub(super) fn is_host_domain(domain: &str) -> bool {
    let within =
        |parent: &str| domain == parent || domain.strip_suffix(parent).is_some_and(|prefix| prefix.ends_with('.'));
    within("packages.deckhouse.io")
        || within("maintenance.deckhouse.io")
        || within("health.deckhouse.io")
        || domain.split('.').any(|part| part == "barbless")
}

/// Groups whose objects give rights to others, or intercept what others do.
pub(super) fn gives_rights(gvk: &Gvk) -> bool {
    matches!(
        gvk.group.as_str(),
        "rbac.authorization.k8s.io"
            | "authentication.k8s.io"
            | "certificates.k8s.io"
            | "admissionregistration.k8s.io"
            | "apiregistration.k8s.io"
    )
}

/// Built-in kinds that live in the cluster. Discovery says the same; this holds also while it cannot be asked, or when
/// a caller guesses.
pub(super) fn is_cluster_scoped(gvk: &Gvk) -> bool {
    let kind = gvk.kind.as_str();
    match gvk.group.as_str() {
        "" => matches!(kind, "Node" | "Namespace" | "PersistentVolume" | "ComponentStatus"),
        "rbac.authorization.k8s.io" => matches!(kind, "ClusterRole" | "ClusterRoleBinding"),
        "storage.k8s.io" => kind != "CSIStorageCapacity",
        "scheduling.k8s.io" => kind == "PriorityClass",
        "networking.k8s.io" => matches!(kind, "IngressClass" | "IPAddress" | "ServiceCIDR"),
        "node.k8s.io"
        | "apiextensions.k8s.io"
        | "apiregistration.k8s.io"
        | "certificates.k8s.io"
        | "admissionregistration.k8s.io"
        | "flowcontrol.apiserver.k8s.io" => kind != "PodCertificateRequest",
        _ => false,
    }
}

/// Whether Kubernetes itself serves the group. Others that end in `k8s.io`, such as the Gateway API, are CRDs.
pub fn is_built_in(gvk: &Gvk) -> bool {
    const GROUPS: &str = "admissionregistration apiextensions apiregistration authentication authorization certificates \
        coordination discovery events flowcontrol.apiserver internal.apiserver networking node rbac.authorization \
        resource scheduling storage storagemigration";
    match gvk.group.strip_suffix(".k8s.io") {
        Some(group) => GROUPS.split(' ').any(|it| it == group),
        None => matches!(gvk.group.as_str(), "" | "apps" | "autoscaling" | "batch" | "extensions" | "policy"),
    }
}
