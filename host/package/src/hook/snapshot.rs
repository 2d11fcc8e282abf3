//! The objects that a kubernetes binding selects, projected before they are kept, and which of their changes count.
//!
//! An added or modified object whose projection is unchanged is no change; a deletion always is one. Without a filter,
//! `metadata.managedFields` and `metadata.resourceVersion` do not count. A binding whose first list has not come, or
//! whose filter fails, is *not synchronised*: that is a state of its own and never an empty snapshot.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Map, Value};

use crate::hook::{Change, KubernetesBinding, Projection, WatchEventType};
use crate::json::memory_of;
use crate::run::{ItemChange, Snapshot, SnapshotItem, SnapshotState};

#[cfg(test)]
mod tests;

type Key = (String, String);

/// A snapshot is made again from all objects once more than one in so many has changed.
const OBJECTS_PER_CHANGE: usize = 8;
/// The same after so many changes. Each moves a part of the list.
const CHANGES_MAX: usize = 256;

/// An object together with what the filter of the binding made of it.
#[derive(Debug, Clone, PartialEq)]
pub struct Projected {
    /// Namespace of the object; empty for a cluster-scoped one.
    pub namespace: String,
    /// Name of the object.
    pub name: String,
    /// What the filter made of it.
    pub projection: Value,
    /// The whole object, if the binding keeps it.
    pub object: Option<Value>,
}

impl Projected {
    /// An estimate of the memory that it takes in a snapshot.
    #[must_use]
    pub fn memory_bytes(&self) -> u64 {
        entry_bytes(&self.projection, self.object.as_ref())
    }
}

fn entry_bytes(projection: &Value, object: Option<&Value>) -> u64 {
    // The item with its key, and two copies of the names.
    const ENTRY: usize = 512;
    (ENTRY + memory_of(projection) + object.map_or(0, memory_of)) as u64
}

/// The snapshot of one binding.
#[derive(Debug)]
pub struct SnapshotStore {
    binding: String,
    events: Vec<WatchEventType>,
    items: BTreeMap<Key, Arc<SnapshotItem>>,
    memory_bytes: u64,
    state: State,
    /// What the last run was given.
    view: Option<Arc<Snapshot>>,
    /// The objects that have changed since.
    stale: BTreeSet<Key>,
    is_sensitive: fn(&SnapshotItem) -> bool,
}

#[derive(Debug)]
enum State {
    Waiting,
    Synced,
    Failed(String),
}

/// Namespace and name of an object.
#[must_use]
pub fn key_of(object: &Value) -> (String, String) {
    let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_owned();
    (text("/metadata/namespace"), text("/metadata/name"))
}

/// Projects an object without running a program; nothing for projections that need one.
#[must_use]
pub fn project(projection: &Projection, object: &Value) -> Option<Value> {
    match projection {
        Projection::Whole => Some(without_bookkeeping(object, false)),
        Projection::Fields(pointers) => {
            let field = |pointer: &String| (pointer.clone(), object.pointer(pointer).cloned().unwrap_or(Value::Null));
            Some(Value::Object(pointers.iter().map(field).collect::<Map<_, _>>()))
        }
        Projection::Jq(_) | Projection::Component => None,
    }
}

/// A copy of an object without what the API server writes about itself.
fn without_bookkeeping(object: &Value, version_too: bool) -> Value {
    let mut copy = object.clone();
    if let Some(metadata) = copy.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("managedFields");
        if version_too {
            metadata.remove("resourceVersion");
        }
    }
    copy
}

/// Whether two projections say the same.
fn same(old: &Value, new: &Value) -> bool {
    if old == new {
        return true;
    }
    // Only whole objects carry a version of their own; for any other projection a difference is a difference.
    let versioned = |value: &Value| value.pointer("/metadata/resourceVersion").is_some() && value.get("kind").is_some();
    versioned(old) && versioned(new) && without_bookkeeping(old, true) == without_bookkeeping(new, true)
}

impl SnapshotStore {
    /// The snapshot of a binding of which nothing is known yet.
    #[must_use]
    pub fn new(binding: &KubernetesBinding) -> Self {
        Self {
            binding: binding.name.clone(),
            events: binding.execute_on_events.clone(),
            items: BTreeMap::new(),
            memory_bytes: 0,
            state: State::Waiting,
            view: None,
            stale: BTreeSet::new(),
            is_sensitive: |_| true,
        }
    }

    /// Says which objects [`Snapshot::sensitive_items`] has.
    #[must_use]
    pub fn with_sensitive_items(self, is_sensitive: fn(&SnapshotItem) -> bool) -> Self {
        Self { is_sensitive, ..self }
    }

    /// All objects, as of one moment: at the first list, and at each new list after the connection was lost. The
    /// changes are those since the last known state; there are none at the first list.
    pub fn replace(&mut self, objects: Vec<Projected>) -> Vec<Change> {
        let first = matches!(self.state, State::Waiting);
        self.state = State::Synced;
        self.drop_view();
        self.memory_bytes = 0;
        let mut old = std::mem::take(&mut self.items);
        let mut changes = Vec::new();
        for object in objects {
            let key = (object.namespace.clone(), object.name.clone());
            let event = match old.remove(&key) {
                None => Some(WatchEventType::Added),
                Some(known) if same(&known.projection, &object.projection) => None,
                Some(_) => Some(WatchEventType::Modified),
            };
            changes.extend(event.and_then(|event| self.change(event, &key)));
            self.keep(key, object);
        }
        for (key, item) in old {
            changes.extend(self.gone(&key, item));
        }
        if first { Vec::new() } else { changes }
    }

    /// An object appeared or changed.
    pub fn put(&mut self, object: Projected) -> Option<Change> {
        let key = (object.namespace.clone(), object.name.clone());
        let event = match self.items.get(&key) {
            None => Some(WatchEventType::Added),
            Some(known) if same(&known.projection, &object.projection) => None,
            Some(_) => Some(WatchEventType::Modified),
        };
        let change = event.and_then(|event| self.change(event, &key));
        self.keep(key, object);
        change
    }

    /// The entry for an object whose filter failed, so that it does not look deleted: its last good one. An object of the
    /// first list gets a null projection, because the hook may know it from an earlier process. A new object gets none.
    #[must_use]
    pub fn fallback(&self, object: &Value, keep_full_object: bool) -> Option<Projected> {
        let key = key_of(object);
        let projection = match self.items.get(&key) {
            Some(known) => Value::clone(&known.projection),
            None if matches!(self.state, State::Waiting) => Value::Null,
            None => return None,
        };
        Some(Projected { namespace: key.0, name: key.1, projection, object: keep_full_object.then(|| object.clone()) })
    }

    /// An object is gone; filters are not asked.
    pub fn remove(&mut self, namespace: &str, name: &str) -> Option<Change> {
        let key = (namespace.to_owned(), name.to_owned());
        let item = self.items.remove(&key)?;
        self.memory_bytes -= entry_bytes(&item.projection, item.object.as_ref());
        self.outdate(&key);
        self.gone(&key, item)
    }

    /// The filter of the binding failed: until the next complete list the snapshot cannot be trusted.
    pub fn fail(&mut self, reason: String) {
        self.state = State::Failed(reason);
    }

    /// Whether the first list has come and the filter works.
    #[must_use]
    pub fn is_synced(&self) -> bool {
        matches!(self.state, State::Synced)
    }

    /// How many objects are kept.
    #[must_use]
    pub fn len(&self) -> usize {
        self.items.len()
    }

    pub(crate) fn item(&self, key: &Key) -> Option<&Arc<SnapshotItem>> {
        self.items.get(key)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &Key> {
        self.items.keys()
    }

    /// An estimate of the memory that its objects take.
    #[must_use]
    pub fn memory_bytes(&self) -> u64 {
        self.memory_bytes
    }

    /// Whether no object is kept.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// What a run is given. Shared until the next change.
    #[must_use]
    pub fn view(&mut self) -> SnapshotState {
        match &self.state {
            State::Waiting => SnapshotState::NotSynchronised("the initial list has not completed yet".to_owned()),
            State::Failed(reason) => SnapshotState::NotSynchronised(reason.clone()),
            State::Synced => {
                let Self { items, view, stale, is_sensitive, .. } = self;
                let whole = || Arc::new(Snapshot::classified(items.values().cloned().collect(), *is_sensitive));
                let view = view.get_or_insert_with(whole);
                if !stale.is_empty() {
                    let changes = std::mem::take(stale).into_iter();
                    let changes = changes.map(|key| ItemChange { item: items.get(&key).cloned(), key });
                    // The previous run has ended, so this seldom copies.
                    Arc::make_mut(view).update(changes.collect(), *is_sensitive);
                }
                SnapshotState::Ready(Arc::clone(view))
            }
        }
    }

    fn keep(&mut self, key: Key, object: Projected) {
        self.memory_bytes += object.memory_bytes();
        self.outdate(&key);
        let Projected { namespace, name, projection, object } = object;
        if let Some(old) = self.items.insert(key, Arc::new(SnapshotItem::new(namespace, name, projection, object))) {
            self.memory_bytes -= entry_bytes(&old.projection, old.object.as_ref());
        }
    }

    fn outdate(&mut self, key: &Key) {
        if self.view.is_some() {
            self.stale.insert(key.clone());
            if self.stale.len() > (self.items.len() / OBJECTS_PER_CHANGE).min(CHANGES_MAX) {
                self.drop_view();
            }
        }
    }

    fn drop_view(&mut self) {
        self.view = None;
        self.stale.clear();
    }

    fn change(&self, event: WatchEventType, (namespace, name): &Key) -> Option<Change> {
        self.events.contains(&event).then(|| Change {
            binding: self.binding.clone(),
            event,
            namespace: namespace.clone(),
            name: name.clone(),
            last: None,
        })
    }

    fn gone(&self, key: &Key, item: Arc<SnapshotItem>) -> Option<Change> {
        let change = self.change(WatchEventType::Deleted, key)?;
        Some(Change { last: Some(item), ..change })
    }
}
