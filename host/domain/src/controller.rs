//! A hook that runs for one object at a time. See decision 37.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::hook::{Change, HookDeclaration, Projection, Trigger, WatchEventType};
use crate::identity::{Gvk, ObjectRef};
use crate::operation::{Action, Operation};

mod objects;
mod queue;
#[cfg(test)]
mod tests;

pub use objects::ControlledObjects;
pub(crate) use queue::{ObjectQueue, Occasion, RunResult};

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

/// What happens when an object is due.
#[derive(Debug, Clone, PartialEq)]
pub enum ObjectStep {
    /// The hook runs.
    Reconcile,
    /// The finalizer is stored before the hook does anything that needs a cleanup. That change makes the object due again.
    AddFinalizer(Operation),
    /// The hook runs. If it succeeds, this removes the finalizer.
    CleanUp(Operation),
    /// It is being deleted, and waits for others.
    Ignore,
    /// It is gone, or no longer selected. In that case it may still have the finalizer, which this removes.
    Forget(Option<Operation>),
}

impl ObjectStep {
    /// The step once the application is being deleted. The loaded version or its settings may never have passed their upgrade.
    #[must_use]
    pub fn during_uninstall(self) -> Self {
        match self {
            Self::Reconcile | Self::AddFinalizer(_) => Self::Ignore,
            Self::CleanUp(_) | Self::Ignore | Self::Forget(_) => self,
        }
    }
}

fn is_terminating(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}

/// It runs on the current object, so it keeps the finalizers of others and has no conflict.
fn jq_patch(target: ObjectRef, program: String) -> Operation {
    let action = Action::JqPatch { program };
    Operation { target, action, subresource: None, ignore_missing_object: true, on_failure: false }
}

fn removal_of(finalizer: &str) -> String {
    format!("del(.metadata.finalizers[]? | select(. == {}))", json!(finalizer))
}

impl ControllerBinding {
    /// The trigger of a run for an object.
    #[must_use]
    pub fn trigger(&self, key: ObjectKey) -> Trigger {
        Trigger::Events(vec![self.change(key)])
    }

    fn change(&self, (namespace, name): ObjectKey) -> Change {
        Change { binding: self.binding.clone(), event: WatchEventType::Modified, namespace, name, last: None }
    }

    /// The object that a run is for, unless another binding has triggered it.
    #[must_use]
    pub fn object_of(&self, trigger: &Trigger) -> Option<ObjectKey> {
        let Trigger::Events(changes) = trigger else { return None };
        changes.first().filter(|it| it.binding == self.binding).map(|it| (it.namespace.clone(), it.name.clone()))
    }

    /// The reference of one of its objects. `hook` is the one that has this controller.
    #[must_use]
    pub fn target(&self, hook: &HookDeclaration, (namespace, name): ObjectKey) -> Option<ObjectRef> {
        let binding = hook.kubernetes().find(|it| it.name == self.binding)?;
        Some(ObjectRef { gvk: Gvk::parse(&binding.api_version, &binding.kind).ok()?, namespace, name })
    }

    /// Its finalizer, if an object has that.
    #[must_use]
    pub fn finalizer_of(&self, object: &Value) -> Option<&str> {
        let finalizers = object["metadata"]["finalizers"].as_array()?;
        self.finalizer.as_deref().filter(|own| finalizers.iter().any(|it| it == own))
    }

    /// `object` is `None` if the snapshot lacks it.
    #[must_use]
    pub fn step(&self, target: ObjectRef, object: Option<&Value>) -> ObjectStep {
        let Some(object) = object else { return ObjectStep::Forget(self.release(target)) };
        match (self.finalizer_of(object), &self.finalizer, is_terminating(object)) {
            (Some(finalizer), _, true) => {
                // Another object may have taken its name since.
                let program = format!("if .metadata.deletionTimestamp then {} else . end", removal_of(finalizer));
                ObjectStep::CleanUp(jq_patch(target, program))
            }
            (None, _, true) => ObjectStep::Ignore,
            (None, Some(finalizer), false) => {
                let name = json!(finalizer);
                let is_needless = format!(".metadata.deletionTimestamp or any(.metadata.finalizers[]?; . == {name})");
                let program = format!("if {is_needless} then . else .metadata.finalizers += [{name}] end");
                ObjectStep::AddFinalizer(jq_patch(target, program))
            }
            (_, _, false) => ObjectStep::Reconcile,
        }
    }

    /// The operation that removes the finalizer without a cleanup.
    #[must_use]
    pub fn release(&self, target: ObjectRef) -> Option<Operation> {
        Some(jq_patch(target, removal_of(self.finalizer.as_ref()?)))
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
