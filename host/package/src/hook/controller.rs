//! A hook that runs for one object at a time. See decision 37.

use barbless_api::crd::ControllerFinalizer;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::hook::{Change, HookDeclaration, KubernetesBinding, Projection, Trigger, WatchEventType};
use crate::identity::{Gvk, ObjectRef};

mod finalizers;
mod objects;
mod queue;
mod step;
#[cfg(test)]
mod tests;

pub use finalizers::{FinalizerChange, FinalizerWork, FinalizerWrite, Sweep, WantedShares};
pub use objects::ControlledObjects;
pub use queue::{ObjectQueue, Occasion, StepResult};
pub use step::{Duty, ObjectStep};
pub use step::{ObjectRun, ObjectState};

/// The namespace and name of an object.
pub type ObjectKey = (String, String);

/// What a hook declares to be a controller. It names kubernetes bindings of that hook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControllerBinding {
    /// The binding of the objects that it runs for.
    pub binding: String,
    /// The bindings of objects that those own.
    pub owns: Vec<String>,
    /// The finalizer that the host keeps for it.
    pub finalizer: Option<String>,
}

/// The hooks that declare a finalizer of this name for this kind, in any version of its API.
pub fn declaring<'a>(
    hooks: &'a [HookDeclaration],
    finalizer: &'a ControllerFinalizer,
) -> impl Iterator<Item = &'a String> {
    let group = |api_version: &'a str| api_version.split_once('/').map(|it| it.0);
    let declares = move |hook: &'a HookDeclaration| {
        let controller = hook.controller().filter(|it| it.finalizer.as_ref() == Some(&finalizer.name))?;
        let binding = controller.objects(hook)?;
        (binding.kind == finalizer.kind && group(&binding.api_version) == group(&finalizer.api_version))
            .then_some(&hook.name)
    };
    hooks.iter().filter_map(declares)
}

impl ControllerBinding {
    /// The trigger of a run for an object.
    #[must_use]
    pub fn trigger(&self, key: ObjectKey) -> Trigger {
        Trigger::Object { binding: self.binding.clone(), key }
    }

    fn change(&self, (namespace, name): ObjectKey) -> Change {
        Change { binding: self.binding.clone(), event: WatchEventType::Modified, namespace, name, last: None }
    }

    /// The object that a run is for, unless another binding has triggered it.
    #[must_use]
    pub fn object_of(&self, trigger: &Trigger) -> Option<ObjectKey> {
        let Trigger::Object { binding, key } = trigger else { return None };
        (*binding == self.binding).then(|| key.clone())
    }

    /// `hook` is the one that has this controller.
    fn objects<'a>(&self, hook: &'a HookDeclaration) -> Option<&'a KubernetesBinding> {
        hook.kubernetes().find(|it| it.name == self.binding)
    }

    /// The reference of one of its objects. `hook` is the one that has this controller.
    #[must_use]
    pub fn target(&self, hook: &HookDeclaration, (namespace, name): ObjectKey) -> Option<ObjectRef> {
        let binding = self.objects(hook)?;
        Some(ObjectRef { gvk: Gvk::parse(&binding.api_version, &binding.kind).ok()?, namespace, name })
    }

    /// The state of one of its objects.
    #[must_use]
    pub fn state_of(&self, object: &Value) -> ObjectState {
        ObjectState::of(object, self.finalizer.as_deref())
    }

    /// Its finalizer as the status has it.
    pub fn record(&self, hook: &HookDeclaration) -> Option<ControllerFinalizer> {
        let KubernetesBinding { api_version, kind, namespace_names, .. } = self.objects(hook)?;
        Some(ControllerFinalizer {
            name: self.finalizer.clone()?,
            api_version: api_version.clone(),
            kind: kind.clone(),
            namespace: namespace_names.first().filter(|_| namespace_names.len() == 1).cloned(),
        })
    }

    /// Its finalizer on one object. `hooks` are all those of the application.
    #[must_use]
    pub fn finalizer_on(
        &self,
        hook: &HookDeclaration,
        hooks: &[HookDeclaration],
        key: ObjectKey,
        uid: String,
    ) -> Option<FinalizerChange> {
        let record = self.record(hook)?;
        let siblings = declaring(hooks, &record).filter(|it| **it != hook.name).cloned().collect();
        let target = self.target(hook, key)?;
        Some(FinalizerChange { target, uid, finalizer: record.name, hook: hook.name.clone(), siblings })
    }

    /// What is wrong with it as a binding of this hook.
    pub(crate) fn problem(&self, hook: &HookDeclaration) -> Option<&'static str> {
        use WatchEventType::{Added, Deleted, Modified};
        if self.owns.contains(&self.binding) {
            return Some("the objects of a controller and those that they own need separate bindings");
        }
        for name in self.owns.iter().chain([&self.binding]) {
            let Some(binding) = hook.kubernetes().find(|it| it.name == *name) else {
                return Some("a controller names a kubernetes binding that its hook does not have");
            };
            let has_all_events = [Added, Modified, Deleted].iter().all(|it| binding.execute_on_events.contains(it));
            if binding.filter != Projection::Whole || !has_all_events || binding.group.is_some() {
                return Some(
                    "a binding for each object, or for owned objects, takes no filter, group or list of events",
                );
            }
            if hook.on_failure(&Trigger::Synchronization(vec![name.clone()])) != crate::hook::FailurePolicy::Retry {
                return Some("a controller retries each failed object by itself, so it takes no allowFailure");
            }
        }
        let is_part = |part: &str, max: usize| {
            let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
            (1..=max).contains(&part.len()) && part.chars().all(is_plain)
        };
        let is_valid =
            |it: &String| it.split_once('/').is_some_and(|(domain, name)| is_part(domain, 253) && is_part(name, 63));
        (!self.finalizer.iter().all(is_valid)).then_some("a finalizer has the form example.com/name")
    }
}
