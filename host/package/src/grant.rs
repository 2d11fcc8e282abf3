//! What an administrator allows a package to do. Access to the cluster is denied until it is granted.
//!
//! [`allows`] is the one choke point: every import that is linked, every operation and every watch passes it. Nothing
//! here knows the cluster; where a decision needs the live object, [`allows_object`] is asked with it, and
//! [`check_result`] with what a patch makes of it.
//!
//! **Whose objects.** What was granted is granted for objects of the application, for objects without an instance label
//! (users make ConfigMaps and Secrets that hooks read and mark) and for objects that do not exist yet. An object whose
//! label names another instance is never touched, nor is an object of the host or a release record, whatever is granted.
//! A hook may put its own instance label on an object without one: the object then belongs to the application, and goes
//! with it if the package lists its kind among its orphan resources. The label is never taken off again.
//!
//! **What `*` does not cover.** A permission for rbac.authorization.k8s.io, certificates.k8s.io,
//! admissionregistration.k8s.io and apiregistration.k8s.io has to name the group and the kind: who may write these may
//! give rights to others. So does one for Leases and ServiceAccount tokens, which only templates can have. Workload kinds are ordinary kinds; [`policy`] bounds what their Pods may be.
//!
//! **Modules** reach the namespaces that a permission lists. No pattern with `*` stands for the namespace of the operator,
//! nor for the Namespace objects of that and of the one that modules share. What a wide watch or list brings all the same
//! passes [`sees`], which also hides release records.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::hook::KubernetesBinding;
use crate::identity::{ApplicationId, Gvk, ObjectRef};
use crate::limits;
use crate::patch_collector::{Action, Operation, Subresource};
use crate::reason::Code;

pub mod approval;
pub mod difference;
pub mod ineffective;
mod kinds;
pub mod needs;
mod object;
mod patch;
pub mod policy;
mod reach;
#[cfg(test)]
mod tests;
mod token;
mod webhook;

#[doc(inline)]
pub use barbless_api::permission::{Permission, Verb};
pub use kinds::{is_built_in, is_host_kind, is_host_plural};
pub use object::allows_claim;
pub use object::{allows_object, check_result, other_owner};
pub use object::{has_host_label, passes_for_record};
pub use patch::check_patch;
pub use reach::sees;
use reach::{Place, Wanted};
pub use webhook::Interception;
pub(crate) use webhook::tampered;

/// Label that says to which application an object belongs.
pub const INSTANCE_LABEL: &str = "packages.deckhouse.io/instance";
/// Label that says to which package an object belongs.
pub const PACKAGE_LABEL: &str = "packages.deckhouse.io/package";

/// A host interface of the contract.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Interface {
    /// Asking for operations. Always linked: asking is free.
    PatchCollector,
    /// Reading snapshots of the hook's own bindings.
    Snapshots,
    /// Reading and changing values.
    Values,
    /// Reading settings.
    Settings,
    /// The identity of the application.
    Instance,
    /// Log lines.
    Log,
    /// Measurements.
    Metrics,
    /// The time of the run.
    Clock,
    /// Seeded random numbers.
    Random,
    /// Reading and answering a request to a webhook binding.
    Review,
    /// `wasi:*`, with nothing behind it.
    Wasi,
    /// Reading objects during a run.
    Cluster,
    /// Sending HTTP requests.
    Http,
}

impl Interface {
    /// All of them.
    pub const ALL: [Self; 13] = [
        Self::PatchCollector,
        Self::Snapshots,
        Self::Values,
        Self::Settings,
        Self::Instance,
        Self::Log,
        Self::Metrics,
        Self::Clock,
        Self::Random,
        Self::Cluster,
        Self::Http,
        Self::Review,
        Self::Wasi,
    ];

    /// Whether a grant that lists no interfaces includes it. Only the interfaces of WIT 0.1.0 are included: none of them
    /// reaches outside the run. Never extend this list, so that a new capability is denied until a grant names it.
    #[must_use]
    pub fn is_default(self) -> bool {
        use Interface::*;
        matches!(
            self,
            PatchCollector | Snapshots | Values | Settings | Instance | Log | Metrics | Clock | Random | Review | Wasi
        )
    }

    /// Name in the contract, for example `patch-collector`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::PatchCollector => "patch-collector",
            Self::Snapshots => "snapshots",
            Self::Values => "values",
            Self::Settings => "settings",
            Self::Instance => "instance",
            Self::Log => "log",
            Self::Metrics => "metrics",
            Self::Clock => "clock",
            Self::Random => "random",
            Self::Review => "review",
            Self::Wasi => "wasi",
            Self::Cluster => "cluster",
            Self::Http => "http",
        }
    }

    /// The interface of a name.
    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|interface| interface.as_str() == name)
    }
}

/// Matches a name against a pattern in which `*` stands for any text.
pub fn matches_glob(pattern: &str, name: &str) -> bool {
    let mut parts = pattern.split('*');
    let Some(rest) = parts.next().and_then(|first| name.strip_prefix(first)) else { return false };
    let parts: Vec<&str> = parts.collect();
    let Some((last, middle)) = parts.split_last() else { return rest.is_empty() };
    let mut rest = rest;
    for part in middle {
        match rest.find(part) {
            Some(at) => rest = rest.get(at + part.len()..).unwrap_or_default(),
            None => return false,
        }
    }
    rest.ends_with(last)
}

/// What an application's hooks may do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Grant {
    /// Host interfaces that are linked.
    pub interfaces: BTreeSet<Interface>,
    /// What may be done to which objects.
    pub permissions: Vec<Permission>,
    /// The namespace of the operator, which no wildcard stands for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operator_namespace: Option<String>,
}

impl Grant {
    /// Nothing at all, apart from asking.
    #[must_use]
    pub fn none() -> Self {
        Self {
            interfaces: BTreeSet::from([Interface::PatchCollector]),
            permissions: Vec::new(),
            operator_namespace: None,
        }
    }

    /// The [default](Interface::is_default) interfaces and the given permissions.
    #[must_use]
    pub fn with(permissions: Vec<Permission>) -> Self {
        let interfaces = Interface::ALL.into_iter().filter(|interface| interface.is_default()).collect();
        Self { interfaces, permissions, operator_namespace: None }
    }

    /// Grants exactly these interfaces, and `patch-collector`, which is always linked.
    pub(crate) fn set_interfaces(&mut self, interfaces: &BTreeSet<Interface>) {
        self.interfaces = interfaces.iter().copied().chain([Interface::PatchCollector]).collect();
    }
}

/// Where objects of a kind live.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    /// In a namespace.
    Namespaced,
    /// In the cluster.
    Cluster,
}

/// Something that a hook or its component wants.
#[derive(Debug, Clone, Copy)]
pub enum Request<'a> {
    /// An import of its component.
    Link(Interface),
    /// A kubernetes binding.
    Watch {
        /// Kind of the objects.
        gvk: &'a Gvk,
        /// The names it selects; empty for all.
        names: &'a [String],
        /// The namespaces it names; empty for that of an application, and for all of a module.
        namespaces: &'a [String],
        /// Where they live.
        scope: Scope,
    },
    /// A read by a template: the function `lookup`, or an object of somebody else that is waited for. It needs the
    /// permission that a hook needs to see the object.
    Read {
        /// Kind of the objects.
        gvk: &'a Gvk,
        /// The namespace; empty for all, and for cluster-scoped kinds.
        namespace: &'a str,
        /// The name; nothing for all.
        name: Option<&'a str>,
        /// Where they live.
        scope: Scope,
    },
    /// An operation.
    Operate {
        /// The operation, as the guest wrote it.
        operation: &'a Operation,
        /// Where objects of its kind live.
        scope: Scope,
    },
}

/// Yes, or no with a reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// It may.
    Allow,
    /// It may not.
    Deny(Denial),
}

/// Why something may not be done.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{what}: {why}")]
pub struct Denial {
    /// Stable reason in PascalCase.
    pub reason: String,
    /// What was asked for.
    pub what: String,
    /// Why not.
    pub why: String,
    /// What a user can do.
    pub hint: String,
}

impl Decision {
    /// The denial, if it is one.
    ///
    /// # Errors
    /// The denial.
    pub fn into_result(self) -> Result<(), Denial> {
        match self {
            Self::Allow => Ok(()),
            Self::Deny(denial) => Err(denial),
        }
    }
}

fn deny(reason: &str, what: &impl fmt::Display, why: impl Into<String>, hint: impl Into<String>) -> Decision {
    Decision::Deny(Denial { reason: reason.to_owned(), what: what.to_string(), why: why.into(), hint: hint.into() })
}

/// The one choke point: may the hooks of this application have what they ask for?
#[must_use]
pub fn allows(application: &ApplicationId, grant: &Grant, request: Request<'_>) -> Decision {
    match request {
        Request::Link(interface) => {
            if grant.interfaces.contains(&interface) {
                Decision::Allow
            } else {
                deny(
                    Code::InterfaceNotGranted.as_str(),
                    &format_args!("import of interface '{}'", interface.as_str()),
                    "the interface is not granted",
                    format!(
                        "add `extraInterfaces: [{}]` to the package's grant in the operator's configuration, or to the \
                         file of --grants",
                        interface.as_str()
                    ),
                )
            }
        }
        Request::Watch { gvk, names, namespaces, scope } => {
            let what = format!("watch of {gvk}");
            if let Some(why) = kinds::malformed(gvk) {
                return deny(Code::BadBinding.as_str(), &what, why, "spell apiVersion and kind as the API server does");
            }
            if let Some(own) = kinds::unreadable(application, gvk, names.first().map(String::as_str)) {
                return deny(Code::HostObject.as_str(), &what, own, "hooks cannot see the objects of the host itself");
            }
            if names.len() > limits::NAMES_PER_BINDING {
                let why = format!("it selects {} names; the limit is {}", names.len(), limits::NAMES_PER_BINDING);
                return deny(Code::BadBinding.as_str(), &what, why, "select by label");
            }
            // A name becomes part of a field selector, where `,` and `=` would select something else.
            if let Some(why) = names.iter().find_map(|name| {
                bad_name(gvk, name)
                    .or(name.contains([',', '=', '\\']).then_some("a field selector cannot have this name"))
            }) {
                return deny(Code::BadBinding.as_str(), &what, why, "use valid object names");
            }
            if let Some(namespace) = namespaces.iter().find(|it| !application.may_enter(it)) {
                return out_of_reach(application, &what, namespace);
            }
            let places = match namespaces {
                _ if scope == Scope::Cluster || kinds::is_cluster_scoped(gvk) => vec![Place::Cluster],
                [] if application.is_module() => vec![Place::AllNamespaces],
                [] => vec![Place::Namespace(application.namespace())],
                named => named.iter().map(|it| Place::Namespace(it)).collect(),
            };
            let names = || names.iter().map(|name| Some(name.as_str())).chain(names.is_empty().then_some(None));
            let mut wanted = places
                .into_iter()
                .flat_map(|place| names().map(move |name| Wanted { application, verb: Verb::Watch, gvk, name, place }));
            wanted.find(|it| !it.is_in(grant)).map_or(Decision::Allow, |it| it.not_granted(grant, &what))
        }
        Request::Read { gvk, namespace, name, scope } => {
            let place = Place::of_request(gvk, scope, namespace);
            allows_read(grant, &Wanted { application, verb: Verb::Watch, gvk, name, place })
        }
        Request::Operate { operation, scope } => allows_operation(application, grant, operation, scope),
    }
}

/// Checks a read through the `cluster` interface. Unlike a template, a hook of an application stays in its namespace.
#[must_use]
pub fn allows_hook_read(application: &ApplicationId, grant: &Grant, request: Request<'_>) -> Decision {
    match request {
        Request::Read { gvk, namespace, .. } if !namespace.is_empty() && !application.may_enter(namespace) => {
            out_of_reach(application, &format_args!("read of {gvk}"), namespace)
        }
        Request::Read { gvk, namespace, scope, .. }
            if !application.is_module() && Place::of_request(gvk, scope, namespace) == Place::AllNamespaces =>
        {
            out_of_reach(application, &format_args!("read of {gvk}"), namespace)
        }
        _ => allows(application, grant, request),
    }
}

/// Unlike hooks, templates can be granted named other namespaces, and a list across all of them.
fn allows_read(grant: &Grant, wanted: &Wanted<'_>) -> Decision {
    let Wanted { application, gvk, name, place, .. } = *wanted;
    let what = name.map_or_else(|| format!("list of {gvk}"), |name| format!("read of {gvk} {name:?}"));
    if let Some(why) = kinds::malformed(gvk).or_else(|| bad_name(gvk, name?)) {
        return deny(Code::BadBinding.as_str(), &what, why, "spell apiVersion, kind and name as the API server does");
    }
    if let Some(why) = kinds::unreadable(application, gvk, name) {
        return deny(Code::HostObject.as_str(), &what, why, "packages cannot read the objects of the host itself");
    }
    if wanted.is_in(grant) {
        return Decision::Allow;
    }
    match (place, wanted.not_granted(grant, &what)) {
        (Place::AllNamespaces, _) if !application.is_module() && name.is_some() => {
            let why = "the kind is namespaced";
            deny(Code::ForeignNamespace.as_str(), &what, why, "name the namespace, for example .Release.Namespace")
        }
        (Place::AllNamespaces, Decision::Deny(denial)) if !application.is_module() => {
            Decision::Deny(Denial { reason: Code::ForeignNamespace.as_str().to_owned(), ..denial })
        }
        (Place::Namespace(other), Decision::Deny(denial)) if !application.may_enter(other) => {
            match application.is_module() {
                true => out_of_reach(application, &what, other),
                false => Decision::Deny(Denial { reason: Code::ForeignNamespace.as_str().to_owned(), ..denial }),
            }
        }
        (_, denied) => denied,
    }
}

/// May a hook have this binding of objects of this kind?
#[must_use]
pub fn allows_binding(
    application: &ApplicationId,
    grant: &Grant,
    binding: &KubernetesBinding,
    gvk: &Gvk,
    scope: Scope,
) -> Decision {
    let what = format!("watch of {gvk}");
    let (namespaces, by_label) = (&binding.namespace_names, binding.namespace_labels.is_some());
    if by_label && !application.is_module() {
        let why = "hooks of an application see its own namespace only";
        return deny(Code::ForeignNamespace.as_str(), &what, why, "remove the namespace selector");
    }
    if application.is_module() && scope == Scope::Cluster && (by_label || !namespaces.is_empty()) {
        return deny(
            Code::BadBinding.as_str(),
            &what,
            "the kind is cluster-scoped and has no namespace",
            "remove the namespace selector",
        );
    }
    // Labels can come to any namespace, so they narrow nothing that a grant could count on.
    allows(application, grant, Request::Watch { gvk, names: &binding.name_selector, namespaces, scope })
}

/// May the templates of a package have this object? The host applies what they render with its own rights, so they may
/// not hand these on: kinds that give rights, Leases and ServiceAccount tokens need a permission that names them; the
/// objects and credentials of the host are refused. Outside of the own namespace every kind needs `apply`.
#[must_use]
pub fn allows_rendered(
    application: &ApplicationId,
    grant: &Grant,
    target: &ObjectRef,
    object: &serde_json::Value,
) -> Decision {
    let gvk = &target.gvk;
    let what = format!("rendered {target}");
    if let Some(why) = kinds::unrenderable(application, target) {
        return deny(Code::HostObject.as_str(), &what, why, "remove the object from the templates");
    }
    if let Some(token) = token::TokenSecret::of(target, object) {
        if let Some(why) = token.forbidden() {
            let hint = "name a ServiceAccount of the package in the annotation kubernetes.io/service-account.name";
            return deny("Credentials", &what, why, hint);
        }
        let wanted = token.wanted(application);
        if !wanted.is_in(grant) {
            return wanted.not_granted(grant, &what);
        }
    }
    if application.is_module() && object["type"] == "bootstrap.kubernetes.io/token" {
        return deny("Credentials", &what, "the Secret would be a cluster credential", "remove it from the templates");
    }
    if object::refers_to_record(application, object) {
        return deny(
            Code::HostObject.as_str(),
            &what,
            "the object refers to a release record",
            "use a Secret of the module",
        );
    }
    let wanted = Wanted::apply(application, target);
    if (kinds::must_be_named(gvk) || target.namespace != application.namespace()) && !wanted.is_in(grant) {
        return wanted.not_granted(grant, &what);
    }
    Decision::Allow
}

/// The answer about a namespace that no grant opens.
fn out_of_reach(application: &ApplicationId, what: &impl fmt::Display, namespace: &str) -> Decision {
    if application.is_module() {
        let why = format!("{namespace:?} is not a valid namespace name");
        return deny(Code::BadNamespace.as_str(), what, why, "use at most 63 lower-case letters, digits and '-'");
    }
    let why = format!("the hooks of this application may only name namespace '{}'", application.namespace());
    let hint = "leave the namespace empty for that one. No hook of an application watches or writes another, but an \
                attachment can get its objects on a schedule, if an administrator lists them in `attachmentGrants[].reads`";
    deny(Code::ForeignNamespace.as_str(), what, why, hint)
}

fn allows_operation(application: &ApplicationId, grant: &Grant, operation: &Operation, scope: Scope) -> Decision {
    let target = &operation.target;
    if let Some(why) = kinds::malformed(&target.gvk) {
        return deny(Code::BadOperation.as_str(), operation, why, "spell apiVersion and kind as the API server does");
    }
    if let Some(own) = kinds::forbidden(application, &target.gvk) {
        return deny(Code::HostObject.as_str(), operation, own, "hooks cannot change the objects of the host itself");
    }
    let cluster = scope == Scope::Cluster || kinds::is_cluster_scoped(&target.gvk);
    if cluster && !target.namespace.is_empty() {
        return deny(
            Code::BadOperation.as_str(),
            operation,
            "the kind is cluster-scoped and has no namespace",
            "leave the namespace empty",
        );
    }
    let place = match target.namespace.as_str() {
        _ if cluster => Place::Cluster,
        "" => Place::Namespace(application.namespace()),
        named if application.may_enter(named) => Place::Namespace(named),
        named => return out_of_reach(application, operation, named),
    };
    if let Some(why) = bad_name(&target.gvk, &target.name) {
        return deny(Code::BadOperation.as_str(), operation, why, "use a valid object name");
    }
    let takes_none =
        matches!(operation.action, Action::Create { .. } | Action::CreateIfNotExists { .. } | Action::Delete { .. });
    if operation.subresource.is_some_and(|it| takes_none || it == Subresource::Eviction) && !operation.is_eviction() {
        return deny(
            Code::BadOperation.as_str(),
            operation,
            "a subresource can only be patched or applied",
            "omit the subresource",
        );
    }
    for &verb in verbs_of(&operation.action) {
        let wanted = Wanted { application, verb, gvk: &target.gvk, name: Some(&target.name), place };
        if !wanted.is_in(grant) {
            return wanted.not_granted(grant, operation);
        }
    }
    match &operation.action {
        Action::Create { object }
        | Action::CreateIfNotExists { object }
        | Action::CreateOrUpdate { object }
        | Action::Update { object }
        | Action::ApplyWith { object, .. }
        | Action::Apply { object } => object::check_given(application, operation, object, cluster),
        Action::MergePatch { patch } => match check_patch(operation) {
            Decision::Allow => object::check_merge(application, operation, patch),
            denied @ Decision::Deny(_) => denied,
        },
        Action::JsonPatch { .. } | Action::JqPatch { .. } => check_patch(operation),
        Action::Delete { .. } => Decision::Allow,
    }
}

fn verbs_of(action: &Action) -> &'static [Verb] {
    match action {
        Action::Create { .. } | Action::CreateIfNotExists { .. } => &[Verb::Create],
        Action::CreateOrUpdate { .. } | Action::Update { .. } => &[Verb::Create, Verb::Patch],
        // It changes the fields of others, as a patch does.
        Action::ApplyWith { force: true, .. } => &[Verb::Apply, Verb::Patch],
        Action::Apply { .. } | Action::ApplyWith { .. } => &[Verb::Apply],
        Action::MergePatch { .. } | Action::JsonPatch { .. } | Action::JqPatch { .. } => &[Verb::Patch],
        Action::Delete { .. } => &[Verb::Delete],
    }
}

/// Whether the API server takes any path segment as a name of this kind.
pub fn has_free_names(gvk: &Gvk) -> bool {
    matches!(gvk.group.as_str(), "rbac.authorization.k8s.io" | "certificates.k8s.io" | "policy")
        || gvk.kind == "IPAddress"
}

/// Why no object of this kind can have this name.
#[must_use]
pub fn bad_name(gvk: &Gvk, name: &str) -> Option<&'static str> {
    let is_free_form = has_free_names(gvk);
    let plain = |c: char| match is_free_form {
        true => !matches!(c, '/' | '%'),
        false => c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_' | ':'),
    };
    if name.is_empty() {
        Some("the name is empty")
    } else if name.len() > 253 {
        Some("the name is longer than 253 characters")
    } else if name == "." || name == ".." || !name.chars().all(plain) {
        Some("the name contains invalid characters")
    } else {
        None
    }
}
