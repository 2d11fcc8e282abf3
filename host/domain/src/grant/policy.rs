//! The policy for the content of every write. Templates, Helm hooks, rollbacks and the results of hook operations all pass it.
//!
//! [`needs_of`] lists what an object uses. [`Policy::violation`] compares one need with the grant and with the live object
//! that it refers to. [`Policy::decide`] denies or reports the violations.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::needs::{MissingPermission, consolidate, flow_mapping};
use super::reach::{Place, Wanted};
use super::{Grant, INSTANCE_LABEL, Permission, Verb, kinds, matches_glob, other_owner};
use crate::event::Failure;
use crate::identity::{ApplicationId, ObjectRef};
use crate::release::{CREATOR_ANNOTATION, Directives, Ownership};

pub mod pod_security;
mod references;
#[cfg(test)]
mod tests;

pub use pod_security::PodSecurity;

/// On a ServiceAccount, Secret or PVC: the applications whose Pods may use it, comma-separated.
pub const USABLE_BY: &str = "packages.deckhouse.io/usable-by";
/// The Secret with the key that signs release records, in the operator's namespace.
pub const RECORD_KEY_SECRET: &str = "barbless-record-key";
/// Violations that one message describes.
const DESCRIBED_MAX: usize = 10;
/// Exemptions of one release. They are stored in each of its records.
const EXEMPTIONS_MAX: usize = 1_000;

/// Which violations are denied. The others are reported.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Enforcement {
    /// All of them.
    Enforce,
    /// Pods beyond their Pod Security level, changes to foreign objects, and packages that a rule excludes.
    #[default]
    Compatible,
    /// Only references to release records.
    Audit,
}

/// Something that a write uses or does.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Need {
    /// A Pod setting that the given Pod Security level forbids.
    Pod(PodSecurity, String),
    /// A reference to a ServiceAccount, Secret or PVC.
    Use(ObjectRef),
    /// A reference to a release record or to the operator's keys.
    HostSecret(String),
    /// A shared object is applied, perhaps over one that somebody else created.
    Overwrite(ObjectRef),
    /// A custom resource. Its controller may start Pods.
    CustomResource(ObjectRef),
    /// An entry of a Service's `externalIPs`.
    ExternalIp(String),
}

impl Need {
    /// The live object that [`Policy::violation`] has to see.
    #[must_use]
    pub fn subject(&self) -> Option<&ObjectRef> {
        match self {
            Self::Use(target) | Self::Overwrite(target) => Some(target),
            _ => None,
        }
    }

    /// Its name in stored [`Exemptions`]. Never change these strings.
    fn key(&self) -> String {
        let name = |it: &ObjectRef| format!("{}/{}/{}/{}", it.gvk.group, it.gvk.kind, it.namespace, it.name);
        match self {
            Self::Pod(_, setting) => format!("pod:{setting}"),
            Self::Use(target) => format!("use:{}", name(target)),
            Self::HostSecret(name) => format!("host:{name}"),
            Self::Overwrite(target) => format!("overwrite:{}", name(target)),
            Self::CustomResource(target) => format!("kind:{}/{}", target.gvk.group, target.gvk.kind),
            Self::ExternalIp(address) => format!("externalIP:{address}"),
        }
    }
}

/// What a rendered object needs.
#[must_use]
pub fn needs_of(target: &ObjectRef, object: &Value) -> BTreeSet<Need> {
    let mut needs = needs_of_content(target, object);
    if !kinds::is_built_in(&target.gvk) {
        needs.insert(Need::CustomResource(target.clone()));
    }
    if Directives::of(object).ownership == Ownership::Anyone {
        needs.insert(Need::Overwrite(target.clone()));
    }
    needs
}

/// What the result of a hook's operation needs. The permission for the operation already covers the kind and what the object
/// had before. A Pod spec that changes is checked as a whole, because a new image runs with the old privileges.
#[must_use]
pub fn needs_of_change(target: &ObjectRef, before: Option<&Value>, after: &Value) -> BTreeSet<Need> {
    let mut needs = needs_of_content(target, after);
    if let Some(before) = before {
        let old = needs_of_content(target, before);
        let spec = |object| kinds::pod_template(&target.gvk, object).map(|it| &it["spec"]);
        let is_pod_changed = spec(before) != spec(after);
        needs.retain(|need| !old.contains(need) || (is_pod_changed && matches!(need, Need::Pod(..))));
    }
    needs
}

/// Whether a part of this object can pass although the whole does not.
#[must_use]
pub fn has_pod_template(target: &ObjectRef) -> bool {
    kinds::pod_template_pointer(&target.gvk).is_some()
}

fn needs_of_content(target: &ObjectRef, object: &Value) -> BTreeSet<Need> {
    let mut needs = references::of(target, object);
    if let Some(pod) = kinds::pod_template(&target.gvk, object) {
        needs.extend(pod_security::forbidden(pod).into_iter().map(|(level, setting)| Need::Pod(level, setting)));
    }
    if target.gvk.is_core("Service") {
        needs.extend(items(&object["spec"]["externalIPs"]).map(|it| Need::ExternalIp(text(it).to_owned())));
    }
    needs
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// What an installed release may keep using without a grant: whatever was reported instead of denied, and all that a release
/// of 0.1.0 had.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exemptions {
    package: String,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    needs: BTreeSet<String>,
    /// The version that was installed before there was a policy. What its hooks write is not known in advance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    hooks_of: Option<String>,
}

impl Exemptions {
    /// None, for a release of this package.
    #[must_use]
    pub fn new(package: &str) -> Self {
        Self { package: package.to_owned(), ..Self::default() }
    }

    /// Those of a release that was installed before there was a policy.
    #[must_use]
    pub fn of_legacy<'a>(
        (package, version): (&str, &str),
        objects: impl IntoIterator<Item = (&'a ObjectRef, &'a Value)>,
    ) -> Self {
        let needs = objects.into_iter().flat_map(|(target, object)| needs_of(target, object));
        Self { needs: needs.map(|it| it.key()).collect(), hooks_of: Some(version.to_owned()), ..Self::new(package) }
    }

    /// The package that they apply to.
    #[must_use]
    pub fn package(&self) -> &str {
        &self.package
    }

    /// Adds others, unless they belong to another package.
    pub fn merge(&mut self, other: &Self) {
        if other.package == self.package {
            self.needs.extend(other.needs.iter().cloned());
            self.hooks_of = self.hooks_of.take().or_else(|| other.hooks_of.clone());
        }
    }
}

/// Where a write comes from.
#[derive(Debug, Clone, Copy)]
pub enum Origin<'a> {
    /// The templates, or a release record.
    Manifests,
    /// A hook of this version of the package.
    Hook(&'a str),
}

/// The least strict [`Enforcement`] that denies a violation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DeniedBy {
    Enforce,
    Compatible,
    /// Whatever the enforcement and the exemptions.
    All,
}

/// A need that the grant does not cover.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    reason: &'static str,
    denied_by: DeniedBy,
    key: String,
    message: String,
    remedy: String,
    permission: Option<Permission>,
}

impl Violation {
    /// The permission that would cover it, if one does.
    #[must_use]
    pub fn missing_permission(&self) -> Option<MissingPermission> {
        self.permission.clone().map(|permission| MissingPermission::new(self.message.clone(), permission))
    }

    fn needing(self, permission: Permission) -> Self {
        Self { permission: Some(permission), ..self }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.message, remedies(&[self]))
    }
}

/// The part of an administrator's decision that is not a permission.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Policy {
    /// Which violations are denied.
    pub enforcement: Enforcement,
    /// The level that Pods must meet.
    pub pod_security: PodSecurity,
    /// Whether Services may have `externalIPs`.
    pub external_ips: bool,
    /// Whether `allowedPackages` keeps the package out of the application's namespace.
    pub is_excluded: bool,
}

impl Policy {
    /// The default rules, reported and not denied.
    #[must_use]
    pub fn audit() -> Self {
        Self { enforcement: Enforcement::Audit, ..Self::default() }
    }

    /// Whether the application may exist at all. A package that is already installed is only reported.
    ///
    /// # Errors
    /// The denial.
    pub fn admit(
        &self,
        package: &str,
        in_operator_namespace: bool,
        is_installed: bool,
    ) -> Result<Option<Failure>, Failure> {
        let (denied_by, failure) = if self.is_excluded {
            let failure = Failure::new("PackageNotAllowed", format!("this namespace may not install '{package}'"));
            (DeniedBy::Compatible, failure.hint("add it to `allowedPackages` in the operator's configuration"))
        } else if in_operator_namespace {
            let failure = Failure::new("NamespaceOfOperator", "this namespace has the operator and its credentials");
            (DeniedBy::Enforce, failure.hint("install the application in another namespace"))
        } else {
            return Ok(None);
        };
        if self.denies(denied_by) && !is_installed { Err(failure) } else { Ok(Some(failure)) }
    }

    /// What the grant lacks for a need of `source`. `live` is its [subject](Need::subject), if that exists.
    #[must_use]
    pub fn violation(
        &self,
        (application, grant): (&ApplicationId, &Grant),
        source: &str,
        need: &Need,
        live: Option<&Value>,
    ) -> Option<Violation> {
        let violation = |reason, denied_by, what: String, remedy: &str| Violation {
            reason,
            denied_by,
            key: need.key(),
            message: format!("{source}: {what}"),
            remedy: remedy.to_owned(),
            permission: None,
        };
        let wanted = |verb, target| Wanted { verb, ..Wanted::apply(application, target) };
        let permission_by_name = |verb, target| {
            let wanted: Wanted<'_> = wanted(verb, target);
            // The same permission has to serve every instance of the package.
            let name = wanted.name.unwrap_or_default();
            let pattern =
                if application.is_module() { name.to_owned() } else { name.replacen(application.name(), "*", 1) };
            Permission { names: Some(vec![pattern]), ..wanted.permission(grant) }
        };
        match need {
            Need::Pod(level, setting) => (*level <= self.pod_security).then(|| {
                let what = format!("{setting} violates the Pod Security level {}", self.pod_security.as_str());
                let enough = if *level == PodSecurity::Baseline { "privileged" } else { "baseline" };
                let remedy = format!("set `podSecurity: {enough}` in the grant");
                violation("PodSecurityNotGranted", DeniedBy::Compatible, what, &remedy)
            }),
            Need::HostSecret(name) => {
                let what = format!("refers to '{name}', which is a release record or a key of the operator");
                Some(violation("HostObject", DeniedBy::All, what, "use a Secret of the application"))
            }
            Need::ExternalIp(address) => (!self.external_ips).then(|| {
                let what = format!("the external IP {address} is not granted");
                violation("NotGranted", DeniedBy::Enforce, what, "set `externalIPs: true` in the grant")
            }),
            Need::CustomResource(target) => {
                let wanted = wanted(Verb::Apply, target);
                let what = format!("the custom resource needs {wanted}");
                let violation = violation("NotGranted", DeniedBy::Enforce, what, "");
                (!wanted.is_in(grant)).then(|| violation.needing(wanted.permission(grant)))
            }
            Need::Overwrite(target) => {
                let live = live?;
                let is_offered = live["metadata"]["annotations"][CREATOR_ANNOTATION].is_string()
                    && Directives::of(live).ownership == Ownership::Anyone;
                // The apply refuses an object of another application, whatever is granted.
                if is_offered || instance_of(live).is_some() || wanted(Verb::Apply, target).is_in(grant) {
                    return None;
                }
                let what = "would change an object that somebody else created".to_owned();
                let violation = violation("NotGranted", DeniedBy::Compatible, what, "");
                Some(violation.needing(permission_by_name(Verb::Apply, target)))
            }
            Need::Use(target) => {
                let what = |why: &str| format!("uses {} '{}', which {why}", target.gvk.kind, target.name);
                let consent =
                    format!("annotate the {} with {USABLE_BY}={}", target.gvk.kind, consent_name(application, target));
                match live {
                    Some(live) if is_own(application, target, live) || consents(application, target, live) => {
                        return None;
                    }
                    Some(live) if instance_of(live).is_some() => {
                        let what = what("belongs to another application or module");
                        return Some(violation("ForeignObject", DeniedBy::Enforce, what, &consent));
                    }
                    _ => {}
                }
                // A hook that can write the object can also label it as its own, and one that can read a Secret can copy it.
                let reads = target.gvk.is_core("Secret").then_some(Verb::Watch);
                let mut verbs = [Verb::Use, Verb::Apply, Verb::Patch].into_iter().chain(reads);
                if verbs.any(|verb| wanted(verb, target).is_in(grant)) {
                    return None;
                }
                let violation = match live {
                    Some(_) => {
                        violation("NotGranted", DeniedBy::Enforce, what("the application does not own"), &consent)
                    }
                    None => violation("NotGranted", DeniedBy::Enforce, what("does not exist"), ""),
                };
                Some(violation.needing(permission_by_name(Verb::Use, target)))
            }
        }
    }

    /// Allows a write with these violations, and returns the warning to report. They become exemptions.
    ///
    /// # Errors
    /// One denial for all violations that are enforced and not exempt.
    pub fn decide(
        &self,
        violations: &[Violation],
        origin: Origin<'_>,
        exemptions: &mut Exemptions,
    ) -> Result<Option<Failure>, Failure> {
        let is_legacy_hook = matches!(origin, Origin::Hook(version) if exemptions.hooks_of.as_deref() == Some(version));
        let is_exempt =
            |it: &Violation| it.denied_by != DeniedBy::All && (is_legacy_hook || exemptions.needs.contains(&it.key));
        let denied = Vec::from_iter(violations.iter().filter(|it| self.denies(it.denied_by) && !is_exempt(it)));
        if let Some(denial) = describe(&denied) {
            return Err(denial);
        }
        let room = EXEMPTIONS_MAX.saturating_sub(exemptions.needs.len());
        let new = violations.iter().map(|it| it.key.clone()).filter(|key| !exemptions.needs.contains(key));
        let new = Vec::from_iter(new.take(room));
        exemptions.needs.extend(new);
        Ok(describe(&Vec::from_iter(violations)))
    }

    fn denies(&self, denied_by: DeniedBy) -> bool {
        match denied_by {
            DeniedBy::Enforce => self.enforcement == Enforcement::Enforce,
            DeniedBy::Compatible => self.enforcement != Enforcement::Audit,
            DeniedBy::All => true,
        }
    }
}

fn describe(violations: &[&Violation]) -> Option<Failure> {
    let mut lines = Vec::from_iter(violations.iter().take(DESCRIBED_MAX).map(|it| it.message.clone()));
    if violations.len() > DESCRIBED_MAX {
        lines.push(format!("and {} more", violations.len() - DESCRIBED_MAX));
    }
    Some(Failure::new(violations.first()?.reason, lines.join("\n")).hint(remedies(violations)))
}

fn remedies(violations: &[&Violation]) -> String {
    let (covered, others): (Vec<&Violation>, Vec<_>) =
        violations.iter().copied().partition(|it| it.permission.is_some());
    let distinct = |violations: &[&Violation]| {
        BTreeSet::from_iter(violations.iter().map(|it| it.remedy.clone()).filter(|it| !it.is_empty()))
    };
    let mut remedies = Vec::from_iter(distinct(&others));
    if !covered.is_empty() {
        let permissions = consolidate(covered.iter().filter_map(|it| it.permission.as_ref()));
        let lines = Vec::from_iter(permissions.iter().map(flow_mapping)).join(", ");
        let grant = format!("add to `permissions` in the manifest, and in the grant if it lacks asRequested: {lines}");
        remedies.push(Vec::from_iter(distinct(&covered).into_iter().chain([grant])).join(", or "));
    }
    remedies.join("; ")
}

fn instance_of(object: &Value) -> Option<&str> {
    object["metadata"]["labels"][INSTANCE_LABEL].as_str()
}

fn is_own(application: &ApplicationId, target: &ObjectRef, live: &Value) -> bool {
    match instance_of(live) {
        // Applications of the same name in different namespaces have the same label.
        Some(label) if !application.may_enter(&target.namespace) => {
            let owner = &live["metadata"]["annotations"][crate::release::APPLICATION_ANNOTATION];
            label == application.label() && *owner == application.to_string()
        }
        Some(label) => label == application.label() && other_owner(application, live).is_none(),
        None => items(&live["metadata"]["managedFields"]).any(|it| it["manager"] == hook_manager(application)),
    }
}

/// The field manager of the operations of an application's hooks.
#[must_use]
pub fn hook_manager(application: &ApplicationId) -> String {
    format!("barbless-hooks-{}", application.label())
}

/// How [`USABLE_BY`] on this object names the application.
fn consent_name(application: &ApplicationId, target: &ObjectRef) -> String {
    match Wanted::apply(application, target).place {
        _ if application.is_module() => format!("module/{}", application.name()),
        Place::Namespace(name) if name == application.namespace() => application.name().to_owned(),
        _ => format!("{}/{}", application.namespace(), application.name()),
    }
}

fn consents(application: &ApplicationId, target: &ObjectRef, live: &Value) -> bool {
    let name = consent_name(application, target);
    // `*` alone does not reach beyond the applications of the object's namespace.
    let matches = |pattern: &str| pattern.contains('/') == name.contains('/') && matches_glob(pattern, &name);
    text(&live["metadata"]["annotations"][USABLE_BY]).split(',').map(str::trim).any(matches)
}
