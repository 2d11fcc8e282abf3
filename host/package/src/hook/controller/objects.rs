//! What the host keeps beside the snapshots of a controller: who owns what, and which writes are its own.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{ControllerBinding, ObjectKey, ObjectState};
use crate::hook::Change;
use crate::hook::own_writes::{ObjectVersion, OwnWrites};
use crate::hook::snapshot::SnapshotStore;
use crate::run::{Snapshot, SnapshotItem, SnapshotState};

/// An estimate of what is kept for one object beyond its snapshot entry, here and in the queue.
const OBJECT_BYTES: u64 = 4096;
/// The same for an owned object.
const OWNED_BYTES: u64 = 1024;

/// The snapshots of a hook, by binding.
type Stores = BTreeMap<String, SnapshotStore>;
/// An owned object, with its binding.
type Child = (String, ObjectKey);

/// An entry of `metadata.ownerReferences`.
#[derive(Debug)]
struct Owner {
    name: String,
    uid: String,
}

/// The objects of one controller.
#[derive(Debug)]
pub struct ControlledObjects {
    controller: ControllerBinding,
    owners: BTreeMap<Child, Vec<Owner>>,
    /// By the UID of their owner.
    children: BTreeMap<String, BTreeSet<Child>>,
    own_writes: BTreeMap<ObjectKey, OwnWrites>,
    /// The object of the last run that began. A hook has one run at a time.
    current: Option<ObjectKey>,
}

fn uid_of(item: &SnapshotItem) -> &str {
    item.projection["metadata"]["uid"].as_str().unwrap_or_default()
}

fn owners_of(item: &SnapshotItem) -> Vec<Owner> {
    let references = item.projection["metadata"]["ownerReferences"].as_array().into_iter().flatten();
    let owner = |it: &serde_json::Value| {
        Some(Owner { name: it["name"].as_str()?.to_owned(), uid: it["uid"].as_str()?.to_owned() })
    };
    references.filter_map(owner).collect()
}

impl ControllerBinding {
    /// What each object of a binding adds to the memory of its snapshot.
    #[must_use]
    pub fn state_bytes(&self, binding: &str) -> u64 {
        match binding {
            _ if binding == self.binding => OBJECT_BYTES,
            _ if self.owns.iter().any(|it| it == binding) => OWNED_BYTES,
            _ => 0,
        }
    }
}

impl ControlledObjects {
    /// Starts with what the snapshots have now.
    #[must_use]
    pub fn new(controller: &ControllerBinding, stores: &Stores) -> Self {
        let mut objects = Self {
            controller: controller.clone(),
            owners: BTreeMap::new(),
            children: BTreeMap::new(),
            own_writes: BTreeMap::new(),
            current: None,
        };
        for binding in stores.keys() {
            objects.follow_first_list(stores, binding);
        }
        objects
    }

    /// Takes the first list of a binding, and returns the objects that are due.
    pub fn follow_first_list(&mut self, stores: &Stores, binding: &str) -> Vec<Change> {
        let store = stores.get(binding).filter(|_| self.controller.state_bytes(binding) > 0);
        let change = |key: &ObjectKey| Change { binding: binding.to_owned(), ..self.controller.change(key.clone()) };
        let changes = store.into_iter().flat_map(SnapshotStore::keys).map(change).collect();
        self.follow(stores, changes, None)
    }

    /// Takes changes that the snapshots have already. That of an owned object becomes one of its owners, old and new.
    pub fn follow(&mut self, stores: &Stores, changes: Vec<Change>, version: Option<ObjectVersion>) -> Vec<Change> {
        let mut due = BTreeSet::new();
        let mut others = Vec::new();
        for change in changes {
            let key = (change.namespace.clone(), change.name.clone());
            if change.binding == self.controller.binding {
                self.follow_object(stores, &key);
                due.insert(key);
            } else if self.controller.owns.contains(&change.binding) {
                due.extend(self.follow_child(stores, (change.binding, key)));
            } else {
                others.push(change);
            }
        }
        for key in &due {
            if let Some((own_writes, version)) = self.own_writes.get_mut(key).zip(version) {
                own_writes.note_change(version);
            }
        }
        due.into_iter().map(|key| self.controller.change(key)).chain(others).collect()
    }

    fn find<'a>(&self, stores: &'a Stores, key: &ObjectKey) -> Option<&'a Arc<SnapshotItem>> {
        stores.get(&self.controller.binding)?.item(key)
    }

    fn follow_object(&mut self, stores: &Stores, key: &ObjectKey) {
        if self.find(stores, key).is_some() {
            self.own_writes.entry(key.clone()).or_insert_with(OwnWrites::of_one_object);
        } else {
            self.own_writes.remove(key);
        }
    }

    fn follow_child(&mut self, stores: &Stores, child: Child) -> Vec<ObjectKey> {
        let earlier = self.owners.remove(&child).unwrap_or_default();
        for Owner { uid, .. } in &earlier {
            if self.children.get_mut(uid).is_some_and(|it| it.remove(&child) && it.is_empty()) {
                self.children.remove(uid);
            }
        }
        let (binding, key) = &child;
        let owners = stores.get(binding).and_then(|it| it.item(key)).map(|it| owners_of(it)).unwrap_or_default();
        // An owner is in the namespace of its object, or in none.
        let known = |owner: &Owner| {
            let keys = [key.0.clone(), String::new()].map(|namespace| (namespace, owner.name.clone()));
            keys.into_iter().find(|it| self.find(stores, it).is_some_and(|item| uid_of(item) == owner.uid))
        };
        let due = earlier.iter().chain(&owners).filter_map(known).collect();
        for Owner { uid, .. } in &owners {
            self.children.entry(uid.clone()).or_default().insert(child.clone());
        }
        if !owners.is_empty() {
            self.owners.insert(child, owners);
        }
        due
    }

    /// The snapshots of a run for one object. Its cost does not depend on the number of other objects.
    pub fn snapshots(&self, stores: &mut Stores, key: &ObjectKey) -> BTreeMap<String, SnapshotState> {
        let object = self.find(stores, key).cloned();
        let children = object.as_ref().and_then(|it| self.children.get(uid_of(it)));
        let snapshot = |(binding, store): (&String, &mut SnapshotStore)| {
            let items = if !store.is_synced() || self.controller.state_bytes(binding) == 0 {
                return (binding.clone(), store.view());
            } else if *binding == self.controller.binding {
                Vec::from_iter(object.clone())
            } else {
                let owned = children.into_iter().flatten();
                let owned =
                    owned.filter(|(of, (namespace, _))| of == binding && (key.0.is_empty() || *namespace == key.0));
                owned.filter_map(|(_, child)| store.item(child).cloned()).collect()
            };
            (binding.clone(), SnapshotState::Ready(Arc::new(Snapshot::new(items))))
        };
        stores.iter_mut().map(snapshot).collect()
    }

    /// `None` if the snapshot lacks the object.
    #[must_use]
    pub fn state(&self, stores: &Stores, key: &ObjectKey) -> Option<ObjectState> {
        self.find(stores, key).map(|it| self.controller.state_of(&it.projection))
    }

    /// Whether the controller runs for an object. `None` if its snapshot cannot be trusted.
    #[must_use]
    pub fn selects(&self, stores: &Stores, key: &ObjectKey) -> Option<bool> {
        stores.get(&self.controller.binding).filter(|it| it.is_synced()).map(|it| it.item(key).is_some())
    }

    /// The state of each of these objects. Nothing unless `binding` is that of the objects:
    /// only its watch reports states, so they arrive in order.
    #[must_use]
    pub fn states(
        &self,
        stores: &Stores,
        binding: &str,
        changes: &[Change],
    ) -> Option<Vec<(ObjectKey, Option<ObjectState>)>> {
        let with_state = |change: &Change| {
            let key = (change.namespace.clone(), change.name.clone());
            let state = self.state(stores, &key);
            (key, state)
        };
        (binding == self.controller.binding).then(|| changes.iter().map(with_state).collect())
    }

    /// Makes an object the one of [`Self::own_writes`].
    pub fn select(&mut self, key: ObjectKey) {
        self.current = Some(key);
    }

    /// Those for the selected object.
    pub fn own_writes(&mut self) -> Option<&mut OwnWrites> {
        self.own_writes.get_mut(self.current.as_ref()?)
    }
}
