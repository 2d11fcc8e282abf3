//! The runs of a controller, with its finalizer and the deletion of owned objects.

use serde_json::{Value, json};

use super::Scenario;
use crate::WatchEventType;
use crate::clock::Timestamp;
use crate::declaration::Hook;
use crate::testing::{Outcome, panic_with};

fn list<'a>(object: &'a Value, field: &str) -> &'a [Value] {
    object["metadata"][field].as_array().map_or(&[], Vec::as_slice)
}

fn is_owned_by(object: &Value, uid: &Value) -> bool {
    list(object, "ownerReferences").iter().any(|it| it["uid"] == *uid)
}

impl Scenario {
    /// Runs a controller for its object of this name. As in the host, the object gets the finalizer before the run and loses it
    /// after a cleanup, and a run learns the failure of the one before.
    ///
    /// # Panics
    /// As [`Scenario::run`]; if the hook has no binding with `for_each`, or the host would not run it for the object.
    #[must_use = "check the outcome to see whether the hook failed"]
    #[track_caller]
    pub fn reconcile<H: Hook>(&mut self, name: &str) -> Outcome {
        let Some(controller) = H::controller() else { panic_with("the hook has no binding with `for_each`") };
        let bindings = self.context.bindings_of::<H>();
        let kind_of = |binding: &str| bindings.iter().find(|it| it.name == binding).map_or("", |it| &it.kind);
        let kind = kind_of(&controller.binding);
        let object = self.prepare(kind, name, controller.finalizer.as_deref());
        let is_cleanup = !object["metadata"]["deletionTimestamp"].is_null();

        let mut run = self.context.clone().change(&controller.binding, WatchEventType::Modified, name);
        for binding in &controller.owns {
            let owned = self.objects(kind_of(binding)).filter(|it| is_owned_by(it, &object["metadata"]["uid"]));
            run = run.objects(binding, owned.cloned().collect());
        }
        run = run.objects(&controller.binding, vec![object]);
        let key = (H::NAME, name.to_owned());
        if let Some(error) = self.last_failures.remove(&key) {
            run = run.last_failure(error.code(), error.message());
        }
        let outcome = self.run::<H>(|fresh| run.seed(fresh.state.random));

        match outcome.result() {
            Ok(()) if is_cleanup => {
                let object = self.object(kind, name);
                let others =
                    list(object, "finalizers").iter().filter(|it| it.as_str() != controller.finalizer.as_deref());
                object["metadata"]["finalizers"] = others.cloned().collect();
                self.delete(kind, name);
            }
            Err(error) if !outcome.is_waiting() => _ = self.last_failures.insert(key, error.clone()),
            _ => {}
        }
        outcome
    }

    /// Gives an object what the API server and the host would have added.
    #[track_caller]
    fn prepare(&mut self, kind: &str, name: &str, finalizer: Option<&str>) -> Value {
        let object = self.object(kind, name);
        if object["metadata"]["uid"].is_null() {
            object["metadata"]["uid"] = format!("{kind}-{name}").into();
        }
        let has_finalizer = list(object, "finalizers").iter().any(|it| it.as_str() == finalizer);
        if !has_finalizer && !object["metadata"]["deletionTimestamp"].is_null() {
            panic_with(&format!("{kind} {name} is being deleted, and lacks a finalizer of the hook"));
        }
        if let Some(finalizer) = finalizer.filter(|_| !has_finalizer) {
            object["metadata"]["finalizers"] = [list(object, "finalizers"), &[json!(finalizer)]].concat().into();
        }
        object.clone()
    }

    /// Deletes an object as kubectl does. It stays while it has finalizers, and then takes the objects that it owns along.
    ///
    /// # Panics
    /// If it does not exist.
    #[track_caller]
    pub fn delete(&mut self, kind: &str, name: &str) {
        let now = Timestamp::from_unix_ms(self.context.state.now_unix_ms).to_string();
        let object = self.object(kind, name);
        if !list(object, "finalizers").is_empty() {
            object["metadata"]["deletionTimestamp"] = now.into();
            return;
        }
        let object = object.clone();
        self.cluster().retain(|it| *it != object);
        let owned = self.cluster().iter().filter(|it| is_owned_by(it, &object["metadata"]["uid"]));
        for child in Vec::from_iter(owned.cloned()) {
            if self.cluster().contains(&child) {
                let text = |pointer| child.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
                self.delete(text("/kind"), text("/metadata/name"));
            }
        }
    }
}
