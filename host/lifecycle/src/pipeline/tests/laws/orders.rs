//! The objects of the package's controller. Each version declares another finalizer.

use std::collections::{BTreeMap, BTreeSet};

use barbless_api::crd::ControllerFinalizer;

use super::release::Inputs;
use crate::event::{Answer, Event};
use crate::fixtures::{hook, objects};
use barbless_package::hook::controller::{ControllerBinding, FinalizerWork, ObjectKey, ObjectRun, ObjectState};
use barbless_package::hook::{Binding, HookDeclaration};

const HOOK: &str = "serve";

fn finalizer_of(version: u8) -> String {
    format!("example.com/v{version}")
}

pub(super) fn controller(version: u8) -> HookDeclaration {
    let (binding, finalizer) = ("orders".to_owned(), Some(finalizer_of(version)));
    let controller = ControllerBinding { binding, owns: Vec::new(), finalizer };
    hook(HOOK, vec![Binding::Kubernetes(objects("orders")), Binding::Controller(controller)])
}

#[derive(Debug)]
struct Order {
    uid: String,
    finalizers: BTreeSet<String>,
    is_terminating: bool,
    /// What its last run had, until a cleanup has undone that.
    served_with: Option<Inputs>,
}

#[derive(Debug, Default)]
pub(super) struct Orders {
    live: BTreeMap<ObjectKey, Order>,
    created: u32,
    /// Those that the watch has yet to report.
    changed: BTreeSet<ObjectKey>,
}

impl Orders {
    /// Creates an order, or deletes it if it exists.
    pub(super) fn toggle(&mut self, number: u8) {
        let key = ("demo".to_owned(), number.to_string());
        if self.live.contains_key(&key) {
            return self.edit(&key, |it| it.is_terminating = true);
        }
        self.created += 1;
        let uid = self.created.to_string();
        self.live
            .insert(key.clone(), Order { uid, finalizers: BTreeSet::new(), is_terminating: false, served_with: None });
        self.changed.insert(key);
    }

    fn edit(&mut self, key: &ObjectKey, edit: impl FnOnce(&mut Order)) {
        let Some(order) = self.live.get_mut(key) else { return };
        let before = (order.finalizers.len(), order.is_terminating);
        edit(order);
        if before != (order.finalizers.len(), order.is_terminating) {
            self.changed.insert(key.clone());
        }
        self.live.retain(|_, it| !it.is_terminating || !it.finalizers.is_empty());
    }

    fn state(&self, key: &ObjectKey, version: u8) -> Option<ObjectState> {
        let Order { uid, finalizers, is_terminating, .. } = self.live.get(key)?;
        let has_finalizer = finalizers.contains(&finalizer_of(version));
        Some(ObjectState { uid: uid.clone(), has_finalizer, is_terminating: *is_terminating })
    }

    /// A watch starts.
    pub(super) fn list(&mut self) {
        self.changed = self.live.keys().cloned().collect();
    }

    /// What the watch of this version reports next.
    pub(super) fn take_event(&mut self, version: u8) -> Option<Event> {
        let changed = std::mem::take(&mut self.changed);
        let objects = Vec::from_iter(changed.iter().map(|key| (key.clone(), self.state(key, version))));
        (!objects.is_empty()).then(|| Event::ControlledObjectsChanged { hook: HOOK.to_owned(), objects })
    }

    /// The error names a broken rule.
    pub(super) fn run(&mut self, key: &ObjectKey, run: &ObjectRun, inputs: Inputs) -> Result<Answer, &'static str> {
        if self.state(key, inputs.version).as_ref() != Some(&run.state) {
            return Ok(Answer::ObjectOutdated);
        }
        if !run.state.has_finalizer {
            return Err("the hook runs for an object without its finalizer");
        }
        self.edit(key, |it| it.served_with = (!it.is_terminating).then_some(inputs));
        Ok(Answer::HookRan { values_changed: false })
    }

    /// `recorded` is in the status of the Application. The error names a broken rule.
    pub(super) fn keep_finalizers(
        &mut self,
        work: &FinalizerWork,
        recorded: &mut Vec<ControllerFinalizer>,
    ) -> Result<Answer, &'static str> {
        match work {
            FinalizerWork::Record(finalizer) => {
                recorded.extend(Some(finalizer.clone()).filter(|it| !recorded.contains(it)))
            }
            FinalizerWork::Add(change) | FinalizerWork::Remove(change) => {
                let key = (change.target.namespace.clone(), change.target.name.clone());
                let Some(order) = self.live.get(&key).filter(|it| it.uid == change.uid) else {
                    return Ok(Answer::of_finalizers(work));
                };
                match work {
                    FinalizerWork::Remove(_) if order.served_with.is_some() => {
                        return Err("it goes before the cleanup");
                    }
                    FinalizerWork::Remove(_) => self.edit(&key, |it| _ = it.finalizers.remove(&change.finalizer)),
                    _ if !recorded.iter().any(|it| it.name == change.finalizer) => return Err("the status lacks it"),
                    _ if order.is_terminating => {}
                    _ => self.edit(&key, |it| _ = it.finalizers.insert(change.finalizer.clone())),
                }
            }
            FinalizerWork::Sweep(sweeps) => {
                for sweep in sweeps {
                    for key in Vec::from_iter(self.live.keys().filter(|_| sweep.hooks.is_empty()).cloned()) {
                        self.edit(&key, |it| _ = it.finalizers.remove(&sweep.finalizer.name));
                    }
                    recorded.retain(|it| !sweep.is_retired || *it != sweep.finalizer);
                }
            }
        }
        Ok(Answer::of_finalizers(work))
    }

    /// Whether each has had its run with these inputs, and has only the finalizer of their version.
    pub(super) fn are_served(&self, inputs: Inputs) -> bool {
        let finalizers = BTreeSet::from([finalizer_of(inputs.version)]);
        self.live.values().all(|it| !it.is_terminating && it.served_with == Some(inputs) && it.finalizers == finalizers)
    }

    pub(super) fn are_released(&self) -> bool {
        self.live.values().all(|it| it.finalizers.is_empty())
    }
}
