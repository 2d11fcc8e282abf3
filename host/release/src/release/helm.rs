//! Helm's hooks, and objects that nelm deploys at the same moments.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{DeletePolicy, HOOK_ANNOTATION, HookEvent, install_rank};
use barbless_package::identity::ObjectRef;
use barbless_package::manifest::directives::Directives;

const WEIGHT_ANNOTATION: &str = "helm.sh/hook-weight";
const DELETE_POLICY_ANNOTATION: &str = "helm.sh/hook-delete-policy";

/// A Helm hook of a chart.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HelmHook {
    /// The object.
    pub target: ObjectRef,
    /// What to apply.
    pub object: Value,
    /// Template that rendered it.
    pub source: String,
    /// When it runs.
    pub events: BTreeSet<HookEvent>,
    /// Lower runs first.
    pub weight: i32,
    /// When its object is deleted.
    pub delete_policies: BTreeSet<DeletePolicy>,
}

/// Order inside one event: weight, then kind in install order, then name; then as rendered.
pub fn sort_hooks(hooks: &mut [HelmHook]) {
    hooks.sort_by(|a, b| {
        let rank = |hook: &HelmHook| (hook.weight, install_rank(&hook.target.gvk.kind));
        rank(a)
            .cmp(&rank(b))
            .then_with(|| a.target.gvk.kind.cmp(&b.target.gvk.kind))
            .then_with(|| a.target.name.cmp(&b.target.name))
    });
}

impl HelmHook {
    /// What tells hooks apart. Several can have one name if they run at different times.
    pub(super) fn key(&self) -> (&ObjectRef, &BTreeSet<HookEvent>, i32) {
        (&self.target, &self.events, self.weight)
    }

    /// Whether the cleanup of this hook deletes a release object of the same name after it was applied.
    #[must_use]
    pub fn deletes_after_apply(&self, object: &ObjectRef) -> bool {
        let later = [HookEvent::PostInstall, HookEvent::PostUpgrade, HookEvent::PostRollback];
        self.target == *object
            && self.delete_policies.contains(&DeletePolicy::HookSucceeded)
            && later.iter().any(|event| self.events.contains(event))
    }

    /// Whether the hook ends only when what it runs has ended: a Job or a Pod. Everything else is done once it is applied.
    #[must_use]
    pub fn runs_once(&self) -> bool {
        matches!((self.target.gvk.group.as_str(), self.target.gvk.kind.as_str()), ("batch", "Job") | ("", "Pod"))
    }

    /// Whether an object that an earlier run left is deleted first. A Job or Pod always is, unless its author only wants
    /// that when it cannot be changed: its status is that of the earlier run. The definition of a kind never is: all
    /// objects of the kind would go too.
    #[must_use]
    pub fn is_made_anew(&self) -> bool {
        let asked = self.delete_policies.contains(&DeletePolicy::BeforeHookCreation);
        let changed_only = self.delete_policies.contains(&DeletePolicy::BeforeCreationIfImmutable);
        (asked || (self.runs_once() && !changed_only)) && !self.is_definition()
    }

    /// Whether it defines a kind; such a hook is never deleted by a policy.
    #[must_use]
    pub fn is_definition(&self) -> bool {
        self.target.gvk.kind == "CustomResourceDefinition"
    }

    /// Whether its object is deleted by a policy.
    #[must_use]
    pub fn is_deleted_by(&self, policy: DeletePolicy) -> bool {
        self.delete_policies.contains(&policy) && !self.is_definition()
    }
}

/// What the hook annotation of an object says.
pub(super) enum HookMark {
    /// There is none: the object belongs to the release.
    None,
    /// It is a hook.
    Hook {
        events: BTreeSet<HookEvent>,
        weight: i32,
        delete_policies: BTreeSet<DeletePolicy>,
        /// Words that nobody knows.
        unknown: Vec<String>,
    },
    /// A word that is no event: the object is neither hook nor part of the release.
    Unknown(String),
}

fn annotation<'a>(object: &'a Value, name: &str) -> Option<&'a str> {
    object.get("metadata")?.get("annotations")?.get(name)?.as_str()
}

fn words(text: &str) -> impl Iterator<Item = String> + '_ {
    text.split(',').map(|word| word.trim().to_lowercase()).filter(|word| !word.is_empty())
}

/// The moments before and after that `werf.io/deploy-on` names, as events of hooks.
fn occasions(directives: &Directives) -> BTreeSet<HookEvent> {
    directives.deploy_on.iter().filter_map(|(action, phase)| HookEvent::of(*action, *phase)).collect()
}

/// Reads the hook annotations of an object. `werf.io/deploy-on` beats `helm.sh/hook`.
pub(super) fn hook_mark(object: &Value, directives: &Directives) -> HookMark {
    let occasions = occasions(directives);
    if !directives.deploy_on.is_empty() {
        if occasions.is_empty() {
            return HookMark::None;
        }
        let mut delete_policies = directives.delete_policies.clone();
        if delete_policies.is_empty() {
            delete_policies.insert(DeletePolicy::BeforeCreationIfImmutable);
        }
        let weight = directives.weight.unwrap_or(0);
        return HookMark::Hook { events: occasions, weight, delete_policies, unknown: Vec::new() };
    }
    let Some(text) = annotation(object, HOOK_ANNOTATION) else { return HookMark::None };
    let mut events = BTreeSet::new();
    for word in words(text) {
        match HookEvent::parse(&word) {
            Some(event) => events.insert(event),
            None => return HookMark::Unknown(word),
        };
    }
    if events.is_empty() {
        return HookMark::Unknown(text.to_owned());
    }
    let helm = || annotation(object, WEIGHT_ANNOTATION).and_then(|text| text.trim().parse().ok());
    let weight = directives.weight.or_else(helm).unwrap_or(0);
    let mut delete_policies = directives.delete_policies.clone();
    let mut unknown = Vec::new();
    for word in annotation(object, DELETE_POLICY_ANNOTATION).into_iter().flat_map(words) {
        match DeletePolicy::parse(&word) {
            Some(policy) => {
                delete_policies.insert(policy);
            }
            None => unknown.push(word),
        }
    }
    if delete_policies.is_empty() {
        delete_policies.insert(DeletePolicy::BeforeHookCreation);
    }
    HookMark::Hook { events, weight, delete_policies, unknown }
}

/// Whether an object asks to stay when its release drops it or goes: `helm.sh/resource-policy: keep` in any spelling that
/// Helm reads anywhere, nelm's `skip-delete`, or `werf.io/ownership: anyone`.
#[must_use]
pub fn is_kept(object: &Value) -> bool {
    Directives::of(object).is_kept()
}

/// Whether an uninstall leaves the object of this manifest. Helm does for any value of its resource policy.
#[must_use]
pub fn outlives_uninstall(object: &Value) -> bool {
    is_kept(object) || object["metadata"]["annotations"].get("helm.sh/resource-policy").is_some()
}
