//! Connects the snapshots of a controller with its [`ControlledObjects`].

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_lifecycle::event::Event;
use barbless_package::hook::controller::ControlledObjects;
use barbless_package::hook::own_writes::ObjectVersion;
use barbless_package::hook::snapshot::SnapshotStore;
use barbless_package::hook::{Change, HookDeclaration, Trigger};
use barbless_package::run::{SnapshotItem, SnapshotState};

use super::Bindings;
use crate::reconciler::environment::locked;
use crate::reconciler::package::LoadedPackage;

type Stores = BTreeMap<String, SnapshotStore>;

impl Bindings {
    /// Starts again from the snapshots, if the hook is a controller.
    pub(super) fn index_objects(&self, hook: &HookDeclaration) {
        let all = locked(&self.snapshots);
        if let Some((controller, stores)) = hook.controller().zip(all.get(&hook.name)) {
            locked(&self.controlled).insert(hook.name.clone(), ControlledObjects::new(controller, stores));
        }
    }

    /// `None` unless the hook is a controller with snapshots.
    pub(crate) fn with_objects<T>(
        &self,
        hook: &str,
        act: impl FnOnce(&mut ControlledObjects, &mut Stores) -> T,
    ) -> Option<T> {
        let mut all = locked(&self.snapshots);
        Some(act(locked(&self.controlled).get_mut(hook)?, all.get_mut(hook)?))
    }

    /// What is due after the first list of a binding. Other hooks get a synchronization run instead.
    pub(super) fn follow_first_list(&self, hook: &str, binding: &str) -> Vec<Change> {
        self.with_objects(hook, |objects, stores| objects.follow_first_list(stores, binding)).unwrap_or_default()
    }

    /// Notes the version that has caused changes, and returns what the application is told of them.
    pub(super) fn follow_changes(
        &self,
        hook: &str,
        mut changes: Vec<Change>,
        version: Option<ObjectVersion>,
    ) -> Vec<Change> {
        if changes.is_empty() {
            return changes;
        }
        let due =
            self.with_objects(hook, |objects, stores| objects.follow(stores, std::mem::take(&mut changes), version));
        due.unwrap_or_else(|| {
            version.and_then(|version| self.with_own_writes(hook, |it| it.note_change(version)));
            changes
        })
    }

    /// The event that tells the application of the changes that the watch of a binding has seen.
    pub(super) fn event_of(&self, hook: &str, binding: &str, changes: Vec<Change>) -> Event {
        match self.with_objects(hook, |objects, stores| objects.states(stores, binding, &changes)).flatten() {
            Some(objects) => Event::ControlledObjectsChanged { hook: hook.to_owned(), objects },
            None => Event::ObjectsChanged { hook: hook.to_owned(), changes },
        }
    }

    /// The snapshots of a run. That of a controller has only its object, and what that owns.
    pub(crate) fn snapshots_for(
        &self,
        package: &LoadedPackage,
        hook: &str,
        trigger: &Trigger,
    ) -> BTreeMap<String, SnapshotState> {
        let key = package.declaration(hook).and_then(|it| it.controller()?.object_of(trigger));
        let of_object = key.and_then(|key| self.with_objects(hook, |objects, stores| objects.snapshots(stores, &key)));
        of_object.unwrap_or_else(|| self.snapshots_of(package, hook))
    }

    /// All objects that a controller runs for.
    pub(crate) fn objects_of(&self, hook: &HookDeclaration) -> Vec<Arc<SnapshotItem>> {
        let view = self.with_objects(&hook.name, |_, stores| Some(stores.get_mut(&hook.controller()?.binding)?.view()));
        match view.flatten() {
            Some(SnapshotState::Ready(snapshot)) => snapshot.items.clone(),
            _ => Vec::new(),
        }
    }
}
