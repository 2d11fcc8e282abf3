//! The form in which runs are stored, and in which Go and Python hooks see them: each fact is a snapshot with a reserved name,
//! each output is a value with a reserved pointer, readiness is a schedule, and the object of a controller is an event. Only this
//! module converts from and to it.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::facts::RunFacts;
use super::{OutputChange, RunInput, RunOutcome, Snapshot, SnapshotItem, SnapshotState, ValuesChange};
use crate::hook::action::ActionCall;
use crate::hook::webhook::Review;
use crate::hook::{Change, HookDeclaration, READINESS, Stage, Trigger, WatchEventType};

#[cfg(test)]
mod tests;

const PREFIX: &str = "barbless:";
/// The snapshot with the rendered objects.
pub const RENDERED: &str = "barbless:rendered";
/// The snapshot whose one item is the change of the release.
pub const RELEASE: &str = "barbless:release";
const PLAN: &str = "barbless:plan";
const FAILURE: &str = "barbless:failure";
const OUTPUT: &str = "/barbless:output:";

/// Whether a stored snapshot holds a fact. No binding can have such a name.
#[must_use]
pub fn is_fact(snapshot: &str) -> bool {
    snapshot.starts_with(PREFIX)
}

fn snapshot_of(fact: Option<&impl Serialize>, application: &str) -> Option<Arc<Snapshot>> {
    let item = SnapshotItem::new(String::new(), application.to_owned(), json!(fact?), None);
    Some(Arc::new(Snapshot::new(vec![Arc::new(item)])))
}

fn fact_of<T: DeserializeOwned>(snapshot: Option<Arc<Snapshot>>) -> Option<T> {
    T::deserialize(&snapshot?.items.first()?.projection).ok()
}

impl RunFacts {
    /// The snapshots that hold them.
    #[must_use]
    pub fn to_stored(&self, application: &str) -> BTreeMap<String, SnapshotState> {
        let Self { release, plan, failure, rendered } = self;
        let all = [
            (RELEASE, snapshot_of(release.as_ref(), application)),
            (PLAN, snapshot_of(plan.as_ref(), application)),
            (FAILURE, snapshot_of(failure.as_ref(), application)),
            (RENDERED, rendered.clone()),
        ];
        all.into_iter().filter_map(|(name, it)| Some((name.to_owned(), SnapshotState::Ready(it?)))).collect()
    }

    /// Takes them out of the snapshots of a stored run. Those of its bindings remain.
    pub fn take_stored(snapshots: &mut BTreeMap<String, SnapshotState>) -> Self {
        let mut take = |name: &str| match snapshots.remove(name)? {
            SnapshotState::Ready(snapshot) => Some(snapshot),
            SnapshotState::NotSynchronised(_) => None,
        };
        Self {
            release: fact_of(take(RELEASE)),
            plan: fact_of(take(PLAN)),
            failure: fact_of(take(FAILURE)),
            rendered: take(RENDERED),
        }
    }
}

impl RunInput {
    /// The snapshots of its bindings, and those that hold its facts.
    #[must_use]
    pub fn stored_snapshots(&self) -> BTreeMap<String, SnapshotState> {
        let mut all = self.facts.to_stored(&self.instance.name);
        all.extend(self.snapshots.clone());
        all
    }
}

impl ValuesChange {
    /// The pointer under which an output is stored.
    #[must_use]
    pub fn output_pointer(name: &str) -> String {
        format!("{OUTPUT}{name}")
    }

    /// The name of the output that a pointer stands for.
    #[must_use]
    pub fn output_name(pointer: &str) -> Option<&str> {
        pointer.strip_prefix(OUTPUT)
    }

    /// Whether it is the stored form of an output.
    #[must_use]
    pub fn is_output(&self) -> bool {
        self.pointer.starts_with(OUTPUT)
    }
}

impl RunOutcome {
    /// The changes of the values, and then those of the outputs.
    #[must_use]
    pub fn stored_changes(&self) -> Cow<'_, [ValuesChange]> {
        let mut all = Cow::Borrowed(self.values.as_slice());
        for OutputChange { name, value } in &self.outputs {
            all.to_mut().push(ValuesChange { pointer: ValuesChange::output_pointer(name), value: value.clone() });
        }
        all
    }

    /// Adds each change to its values or to its outputs.
    pub fn add_stored_changes(&mut self, changes: Vec<ValuesChange>) {
        for change in changes {
            match ValuesChange::output_name(&change.pointer) {
                Some(name) => self.outputs.push(OutputChange { name: name.to_owned(), value: change.value }),
                None => self.values.push(change),
            }
        }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum StoredTrigger {
    Lifecycle(Stage),
    Schedule(String),
    Synchronization(Vec<String>),
    Events(Vec<Change>),
    Review(Arc<Review>),
    Action(Arc<ActionCall>),
}

impl From<Trigger> for StoredTrigger {
    fn from(trigger: Trigger) -> Self {
        match trigger {
            Trigger::Lifecycle(stage) => Self::Lifecycle(stage),
            Trigger::Schedule(name) => Self::Schedule(name),
            Trigger::Readiness => Self::Schedule(READINESS.to_owned()),
            Trigger::Synchronization(names) => Self::Synchronization(names),
            Trigger::Events(changes) => Self::Events(changes),
            Trigger::Object { .. } => Self::Events(trigger.changes().into_owned()),
            Trigger::Review(review) => Self::Review(review),
            Trigger::Action(call) => Self::Action(call),
        }
    }
}

impl From<StoredTrigger> for Trigger {
    fn from(stored: StoredTrigger) -> Self {
        match stored {
            StoredTrigger::Lifecycle(stage) => Self::Lifecycle(stage),
            StoredTrigger::Schedule(name) => Self::Schedule(name),
            StoredTrigger::Synchronization(names) => Self::Synchronization(names),
            StoredTrigger::Events(changes) => Self::Events(changes),
            StoredTrigger::Review(review) => Self::Review(review),
            StoredTrigger::Action(call) => Self::Action(call),
        }
    }
}

impl Trigger {
    /// The changes that a hook is told. The contract has no trigger for an object, so that is one modification.
    #[must_use]
    pub fn changes(&self) -> Cow<'_, [Change]> {
        match self {
            Self::Events(changes) => Cow::Borrowed(changes),
            Self::Object { binding, key } => {
                let (event, (namespace, name)) = (WatchEventType::Modified, key.clone());
                Cow::Owned(vec![Change { binding: binding.clone(), event, namespace, name, last: None }])
            }
            _ => Cow::Borrowed(&[]),
        }
    }

    /// As a record or a test case has it.
    #[must_use]
    pub fn to_stored(&self) -> Self {
        StoredTrigger::from(self.clone()).into()
    }

    /// What a stored trigger means for a hook.
    #[must_use]
    pub fn for_hook(self, hook: &HookDeclaration) -> Self {
        match &self {
            // `hooks/bindings/` can give a hook the binding, so only a declared schedule of that name is not readiness.
            Self::Schedule(name) if name == READINESS => {
                let is_own = hook.readiness().is_none() && hook.schedules().any(|it| it.name == READINESS);
                if is_own { self } else { Self::Readiness }
            }
            Self::Events(changes) => {
                let first = hook.controller().zip(changes.first());
                let object = first.map(|(controller, it)| controller.trigger((it.namespace.clone(), it.name.clone())));
                object.filter(|it| it.to_stored() == self).unwrap_or(self)
            }
            _ => self,
        }
    }
}
