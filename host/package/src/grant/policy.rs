//! The policy for the content of every write. Templates, Helm hooks, rollbacks and the results of hook operations all pass it.
//!
//! The table in `classes` says what is checked for each kind. [`needs_of`] lists what an object uses, and a `Review` adds
//! the live objects that its selectors and claim templates reach. [`Policy::violation`] compares one need with the grant and
//! with the live object that it refers to. [`Policy::decide`] denies or reports the violations.

use std::collections::BTreeSet;
use std::fmt;

use serde::Deserialize;
use serde_json::Value;

use self::classes::Class;
use self::references::{CLAIM, References, v1};
use super::needs::{MissingPermission, Requester, consolidate};
use super::reach::{Place, Wanted};
use super::token::TokenSecret;
use super::{Grant, INSTANCE_LABEL, Permission, Verb, kinds, matches_glob, other_owner};
use crate::failure::Failure;
use crate::identity::{ApplicationId, Gvk, ObjectRef};
use crate::manifest::directives::{Directives, Ownership};
use crate::manifest::marks::CREATOR_ANNOTATION;
use crate::reason::Code;

mod classes;
mod exemptions;
mod neighbours;
pub mod pod_security;
mod references;
mod review;
mod selector;
#[cfg(test)]
mod tests;

pub use exemptions::Exemptions;
pub use neighbours::{Answer, Query};
pub use pod_security::PodSecurity;
pub use review::{ProvidedObjects, Review};

/// On an object that others refer to: the applications that may use it, comma-separated.
pub const USABLE_BY: &str = "packages.deckhouse.io/usable-by";
/// The Secret with the key that signs release records, in the operator's namespace.
pub const RECORD_KEY_SECRET: &str = "barbless-record-key";
/// Violations that one message describes.
const DESCRIBED_MAX: usize = 10;
const NOT_OWNED: &str = "the application does not own";

/// Which violations are denied. The others are reported.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Enforcement {
    /// All of them.
    #[default]
    Enforce,
    /// Only references to release records.
    Audit,
}

/// Something that a write uses or does.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    /// A Pod setting that the given Pod Security level forbids.
    Pod(PodSecurity, String),
    /// Anything else that the policy asks a grant for.
    Other(Requirement),
    /// A reference to another object, such as a Secret or the target of an autoscaler.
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

/// A need whose form is not part of the stable API.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Requirement(Rule);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Rule {
    /// A [`Need::Pod`] of one workload, so that its exemption covers no other.
    Pod { level: PodSecurity, setting: String, workload: String },
    /// An object of a built-in kind that needs a permission.
    Kind(ObjectRef),
    /// A priority class whose Pods preempt all others.
    SystemPriority(String),
    /// A PodDisruptionBudget for all Pods of this namespace.
    AllPods(String),
    /// A search reaches this object of somebody else. If that `came_later` than the reference, the write changes nothing
    /// for it, and a denial would let a neighbour stop the application's upgrades.
    Affects { key: String, effect: &'static str, target: ObjectRef, came_later: bool, takes_it: bool },
    /// A new ServiceAccount would get the roles of this binding of somebody else.
    Bound { key: String, account: ObjectRef, binding: ObjectRef },
    /// A search cannot read the objects of this kind.
    Unchecked { key: String, gvk: Gvk, namespace: String, risks_data: bool },
}

impl From<Rule> for Need {
    fn from(rule: Rule) -> Self {
        Self::Other(Requirement(rule))
    }
}

/// How the rules of 0.1.1 treated a need.
#[derive(Debug, Clone, PartialEq, Eq)]
enum FirstEdition {
    Same,
    Unchecked,
    /// Its exemption had this key.
    Key(String),
}

impl Need {
    /// The live object that [`Policy::violation`] has to see.
    #[must_use]
    pub fn subject(&self) -> Option<&ObjectRef> {
        match self {
            Self::Use(target) | Self::Overwrite(target) | Self::Other(Requirement(Rule::Affects { target, .. })) => {
                Some(target)
            }
            _ => None,
        }
    }

    /// Whether it leaves its subject to the owner. A controller changes and deletes the Pods and PVCs that it adopts.
    fn is_reference(&self) -> bool {
        matches!(self, Self::Use(_) | Self::Other(Requirement(Rule::Affects { takes_it: false, .. })))
    }

    /// The line of a plan, if this refers to a live object of another application.
    #[must_use]
    pub fn neighbour(&self, application: &ApplicationId, source: &ObjectRef, live: &Value) -> Option<String> {
        let target = self.subject().filter(|it| self.is_reference() && !is_own(application, it, live))?;
        Some(format!("{source} refers to {target}, which belongs to the release '{}'", instance_of(live)?))
    }

    /// Its name in stored [`Exemptions`]. Never change these strings.
    fn key(&self) -> String {
        let name = |it: &ObjectRef| format!("{}/{}/{}/{}", it.gvk.group, it.gvk.kind, it.namespace, it.name);
        let kind = |it: &ObjectRef| format!("kind:{}/{}", it.gvk.group, it.gvk.kind);
        match self {
            Self::Pod(_, setting) => format!("pod:{setting}"),
            Self::Use(target) => format!("use:{}", name(target)),
            Self::HostSecret(name) => format!("host:{name}"),
            Self::Overwrite(target) => format!("overwrite:{}", name(target)),
            Self::CustomResource(target) => kind(target),
            Self::ExternalIp(address) => format!("externalIP:{address}"),
            Self::Other(Requirement(rule)) => match rule {
                Rule::Pod { setting, workload, .. } => format!("workload:{workload}:{setting}"),
                Rule::Kind(target) => kind(target),
                Rule::SystemPriority(class) => format!("priority:{class}"),
                Rule::AllPods(namespace) => format!("allPods:{namespace}"),
                Rule::Affects { key, .. } | Rule::Bound { key, .. } | Rule::Unchecked { key, .. } => key.clone(),
            },
        }
    }

    fn in_first_edition(&self) -> FirstEdition {
        let was_usable = |gvk: &Gvk| ["ServiceAccount", "Secret", CLAIM].into_iter().any(|kind| gvk.is_core(kind));
        match self {
            Self::Other(Requirement(Rule::Pod { level, setting, .. })) => {
                FirstEdition::Key(Self::Pod(*level, setting.clone()).key())
            }
            Self::Other(_) => FirstEdition::Unchecked,
            Self::Use(target) if !was_usable(&target.gvk) => FirstEdition::Unchecked,
            _ => FirstEdition::Same,
        }
    }
}

/// What a rendered object needs.
#[must_use]
pub fn needs_of(target: &ObjectRef, object: &Value) -> BTreeSet<Need> {
    let mut needs = References::of(target, object).needs;
    needs.extend(match classes::of(&target.gvk) {
        Some(Class::Harmless | Class::Checked(_)) => None,
        None if !kinds::is_built_in(&target.gvk) => Some(Need::CustomResource(target.clone())),
        // The grant checks these itself, whatever the enforcement.
        Some(Class::Forbidden) => None,
        _ if target.namespace.is_empty() || kinds::must_be_named(&target.gvk) => None,
        Some(Class::Permission) | None => Some(Rule::Kind(target.clone()).into()),
    });
    needs.extend(TokenSecret::of(target, object).map(|it| Need::Use(it.account)));
    if Directives::of(object).ownership == Ownership::Anyone {
        needs.insert(Need::Overwrite(target.clone()));
    }
    needs
}

/// What the result of a hook's operation needs. The permission for the operation already covers the kind and what the object
/// had before. A Pod spec that changes is checked as a whole, because a new image runs with the old privileges.
#[must_use]
pub(crate) fn needs_of_change(target: &ObjectRef, before: Option<&Value>, after: &Value) -> BTreeSet<Need> {
    let mut needs = References::of(target, after).needs;
    if let Some(before) = before {
        let old = References::of(target, before).needs;
        let spec = |object| classes::pod_template(&target.gvk, object).map(|it| &it["spec"]);
        let is_pod_changed = spec(before) != spec(after);
        needs.retain(|need| !old.contains(need) || (is_pod_changed && matches!(need, Need::Pod(..))));
    }
    needs
}

/// Whether a part of this object can pass although the whole does not.
#[must_use]
pub fn is_checked_as_whole(target: &ObjectRef) -> bool {
    matches!(classes::of(&target.gvk), Some(Class::Checked(_)))
}

/// Whether the table of built-in namespaced kinds has this one.
#[must_use]
pub fn is_classified(gvk: &Gvk) -> bool {
    classes::of(gvk).is_some()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Where a write comes from.
#[derive(Debug, Clone, Copy)]
pub enum Origin<'a> {
    /// A release record, or the templates with inputs that a record has.
    Manifests,
    /// The templates with another version, other settings or other attachments. No exemption covers it.
    Change,
    /// A hook of this version of the package.
    Hook(&'a str),
}

/// The least strict [`Enforcement`] that denies a violation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DeniedBy {
    /// It is only reported, and becomes no exemption.
    None,
    Enforce,
    /// Whatever the enforcement and the exemptions.
    All,
}

/// A need that the grant does not cover.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    reason: &'static str,
    denied_by: DeniedBy,
    key: String,
    first_edition: FirstEdition,
    message: String,
    remedy: String,
    permission: Option<Permission>,
    requester: Requester,
    /// The name of the object that it refers to.
    subject: Option<String>,
}

impl Violation {
    /// The permission that would cover it, if one does.
    #[must_use]
    pub fn missing_permission(&self) -> Option<MissingPermission> {
        self.permission
            .clone()
            .map(|permission| MissingPermission::new(self.message.clone(), permission, self.subject.clone()))
    }

    /// The same violation by an operation of an attachment, which has another remedy.
    #[must_use]
    pub fn of_attachment(self) -> Self {
        Self { requester: Requester::Attachment, ..self }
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
pub struct Policy {
    /// Which violations are denied.
    pub enforcement: Enforcement,
    /// The level that Pods must meet.
    pub pod_security: PodSecurity,
    /// Whether Services may have `externalIPs`.
    pub external_ips: bool,
    /// Whether `allowedPackages` keeps the package out of the application's namespace.
    pub is_excluded: bool,
    /// Whether a permission is enough to refer to an object of another application.
    pub permits_neighbours: bool,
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
        let failure = if self.is_excluded {
            let failure = Code::PackageNotAllowed.failure(format!("this namespace may not install '{package}'"));
            failure
                .hint("an administrator can list the package and its repository in `allowedPackages` of the operator")
        } else if in_operator_namespace {
            let failure = Code::NamespaceOfOperator.failure("this namespace has the operator and its credentials");
            failure.hint("install the application in another namespace")
        } else {
            return Ok(None);
        };
        if self.denies(DeniedBy::Enforce) && !is_installed { Err(failure) } else { Ok(Some(failure)) }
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
            first_edition: need.in_first_edition(),
            message: format!("{source}: {what}"),
            remedy: remedy.to_owned(),
            permission: None,
            requester: Requester::Package,
            subject: need.subject().map(|it| it.name.clone()),
        };
        let permission_by_name = |verb, target: &ObjectRef| {
            let wanted = Wanted { verb, ..Wanted::apply(application, target) };
            // The same permission has to serve every instance of the package.
            let name = wanted.name.unwrap_or_default();
            let release = application.release_name();
            let instance = if name.contains(release) { release } else { application.name() };
            let pattern = if application.is_module() { name.to_owned() } else { name.replacen(instance, "*", 1) };
            Permission { names: Some(vec![pattern]), ..wanted.permission(grant) }
        };
        let unless_granted = |wanted: Wanted<'_>, denied_by, what: String, remedy: &str| {
            let violation = violation(Code::NotGranted.as_str(), denied_by, what, remedy);
            (!wanted.is_in(grant)).then(|| violation.needing(wanted.permission(grant)))
        };
        let use_of = |target: &ObjectRef, denied_by, does: &str, unread: &str| {
            let ObjectRef { gvk, name, .. } = target;
            let what = |why: &str| format!("{does} {} '{name}', which {why}", gvk.kind);
            let consent = format!(
                "its owner can annotate the {} with {USABLE_BY}={}",
                gvk.kind,
                consent_name(application, target)
            );
            match live {
                Some(live) if is_own(application, target, live) || consents(application, target, live) => return None,
                Some(live) if instance_of(live).is_some() && !(self.permits_neighbours && need.is_reference()) => {
                    let what = what("belongs to another application or module");
                    return Some(violation(Code::ForeignObject.as_str(), denied_by, what, &consent));
                }
                _ => {}
            }
            // A hook that can write the object can also label it as its own, and one that can read a Secret can copy it.
            let reads = gvk.is_core("Secret").then_some(Verb::Watch);
            let mut verbs = [Verb::Use, Verb::Apply, Verb::Patch].into_iter().chain(reads);
            if verbs.any(|verb| Wanted { verb, ..Wanted::apply(application, target) }.is_in(grant)) {
                return None;
            }
            let violation = match live {
                Some(_) => violation(Code::NotGranted.as_str(), denied_by, what(NOT_OWNED), &consent),
                None => violation(Code::NotGranted.as_str(), denied_by, what(unread), ""),
            };
            Some(violation.needing(permission_by_name(Verb::Use, target)))
        };
        match need {
            Need::Pod(level, setting) | Need::Other(Requirement(Rule::Pod { level, setting, .. })) => {
                (*level <= self.pod_security).then(|| {
                    let what = format!("{setting} violates the Pod Security level {}", self.pod_security.as_str());
                    let enough = if *level == PodSecurity::Baseline { "privileged" } else { "baseline" };
                    let remedy = format!("an administrator can set `podSecurity: {enough}` in the grant");
                    violation(Code::PodSecurityNotGranted.as_str(), DeniedBy::Enforce, what, &remedy)
                })
            }
            Need::HostSecret(name) => {
                let what = format!("refers to '{name}', which is a release record or a key of the operator");
                Some(violation(Code::HostObject.as_str(), DeniedBy::All, what, "use a Secret of the application"))
            }
            Need::ExternalIp(address) => (!self.external_ips).then(|| {
                let what = format!("the external IP {address} is not granted");
                violation(
                    Code::NotGranted.as_str(),
                    DeniedBy::Enforce,
                    what,
                    "an administrator can set `externalIPs: true` in the grant",
                )
            }),
            Need::CustomResource(target) => {
                let wanted = Wanted::apply(application, target);
                unless_granted(wanted, DeniedBy::Enforce, format!("the custom resource needs {wanted}"), "")
            }
            Need::Overwrite(target) => {
                let live = live?;
                let is_offered = live["metadata"]["annotations"][CREATOR_ANNOTATION].is_string()
                    && Directives::of(live).ownership == Ownership::Anyone;
                // The apply refuses an object of another application, whatever is granted.
                if is_offered || instance_of(live).is_some() || Wanted::apply(application, target).is_in(grant) {
                    return None;
                }
                let what = "would change an object that somebody else created".to_owned();
                let violation = violation(Code::NotGranted.as_str(), DeniedBy::Enforce, what, "");
                Some(violation.needing(permission_by_name(Verb::Apply, target)))
            }
            Need::Use(target) => use_of(target, DeniedBy::Enforce, "uses", "does not exist or cannot be read"),
            Need::Other(Requirement(Rule::Affects { effect, target, came_later, .. })) => {
                use_of(target, if *came_later { DeniedBy::None } else { DeniedBy::Enforce }, effect, NOT_OWNED)
            }
            Need::Other(Requirement(Rule::Bound { account, binding, .. })) => {
                let wanted = Wanted { verb: Verb::Use, ..Wanted::apply(application, account) };
                let what = format!("it would get the roles of {binding}, which {NOT_OWNED}");
                unless_granted(wanted, DeniedBy::Enforce, what, "delete that binding if it is left over")
                    .map(|it| it.needing(permission_by_name(Verb::Use, account)))
            }
            Need::Other(Requirement(Rule::Kind(target))) => {
                let wanted = Wanted::apply(application, target);
                unless_granted(wanted, DeniedBy::Enforce, format!("the kind can affect others, and needs {wanted}"), "")
            }
            Need::Other(Requirement(Rule::SystemPriority(class))) => {
                let gvk = &v1("scheduling.k8s.io", "PriorityClass");
                let wanted = Wanted { application, verb: Verb::Use, gvk, name: Some(class), place: Place::Cluster };
                let what = format!("the priority class '{class}' is reserved for the system");
                let permission = Permission { names: Some(vec![class.clone()]), ..wanted.permission(grant) };
                unless_granted(wanted, DeniedBy::Enforce, what, "").map(|it| it.needing(permission))
            }
            Need::Other(Requirement(Rule::AllPods(namespace))) => {
                let (gvk, what) = (&v1("", "Pod"), "its selector matches Pods of any application".to_owned());
                let wanted = use_of_all(application, gvk, namespace);
                unless_granted(wanted, DeniedBy::Enforce, what, "select the application's own labels")
                    .filter(|_| namespace == application.namespace())
            }
            Need::Other(Requirement(Rule::Unchecked { gvk, namespace, risks_data, .. })) => {
                let kinds = super::difference::plural(&gvk.kind);
                let what = format!("cannot check that it leaves the {kinds} of others alone");
                let remedy = format!("let the operator or the grant's ServiceAccount get and list {kinds}");
                let denied_by = if *risks_data { DeniedBy::Enforce } else { DeniedBy::None };
                unless_granted(use_of_all(application, gvk, namespace), denied_by, what, &remedy)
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
        let is_denied = |it: &&Violation| self.denies(it.denied_by) && !exemptions.covers(it, origin);
        let denied = Vec::from_iter(violations.iter().filter(is_denied));
        if let Some(denial) = describe(&denied) {
            return Err(denial);
        }
        exemptions.add(violations);
        Ok(describe(&Vec::from_iter(violations)))
    }

    fn denies(&self, denied_by: DeniedBy) -> bool {
        match denied_by {
            DeniedBy::None => false,
            DeniedBy::Enforce => self.enforcement == Enforcement::Enforce,
            DeniedBy::All => true,
        }
    }
}

fn use_of_all<'a>(application: &'a ApplicationId, gvk: &'a Gvk, namespace: &'a str) -> Wanted<'a> {
    Wanted { application, verb: Verb::Use, gvk, name: None, place: Place::Namespace(namespace) }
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
    if let Some(first) = covered.first() {
        let permissions = consolidate(covered.iter().filter_map(|it| it.permission.as_ref()));
        let grant = first.requester.remedy(&permissions);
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
            let owner = &live["metadata"]["annotations"][crate::manifest::marks::APPLICATION_ANNOTATION];
            label == application.label() && *owner == application.to_string()
        }
        Some(label) => label == application.label() && other_owner(application, live).is_none(),
        None => items(&live["metadata"]["managedFields"])
            .any(|it| is_hook_manager(application, it["manager"].as_str().unwrap_or_default())),
    }
}

/// The field manager of the operations of an application's hooks.
#[must_use]
pub fn hook_manager(application: &ApplicationId) -> String {
    format!("barbless-hooks-{}", application.label())
}

/// Whether a field manager is [`hook_manager`], or one that a hook of the application has named.
#[must_use]
pub fn is_hook_manager(application: &ApplicationId, manager: &str) -> bool {
    manager.strip_prefix(&hook_manager(application)).is_some_and(|own| own.is_empty() || own.starts_with('/'))
}

/// Whether an object belongs to the application, or its owner has allowed the application to use it.
pub(crate) fn is_usable_by(application: &ApplicationId, target: &ObjectRef, live: &Value) -> bool {
    is_own(application, target, live) || consents(application, target, live)
}

/// How [`USABLE_BY`] on this object names the application.
fn consent_name(application: &ApplicationId, target: &ObjectRef) -> String {
    match Wanted::apply(application, target).place {
        _ if application.is_module() => format!("module/{}", application.name()),
        Place::Namespace(name) if name == application.namespace() => application.name().to_owned(),
        _ => format!("{}/{}", application.namespace(), application.name()),
    }
}

/// Whether [`USABLE_BY`] on the object names the application.
pub fn consents(application: &ApplicationId, target: &ObjectRef, live: &Value) -> bool {
    let name = consent_name(application, target);
    // `*` alone does not reach beyond the applications of the object's namespace.
    let matches = |pattern: &str| pattern.contains('/') == name.contains('/') && matches_glob(pattern, &name);
    text(&live["metadata"]["annotations"][USABLE_BY]).split(',').map(str::trim).any(matches)
}
