//! Whose a finalizer is. Controllers can declare the same name, so each one applies it under a field manager of its own, which is
//! its *share*. The finalizer goes with the last share.

use barbless_api::crd::ControllerFinalizer;
use serde_json::{Value, json};

use crate::grant::policy::hook_manager;
use crate::identity::{ApplicationId, ObjectRef};
use crate::values::digest;

/// A name that a hook chooses for a field manager has no colon.
const MARK: &str = "/finalizer:";
/// The manager of what an object had before the API server recorded any.
const UNTRACKED: &str = "before-first-apply";
const DIGEST_BYTES: usize = 12;

/// What the host does about the finalizers of controllers.
#[derive(Debug, Clone, PartialEq)]
pub enum FinalizerWork {
    /// Name it in the status of the Application.
    Record(ControllerFinalizer),
    /// Give a controller its share in the finalizer of an object. That needs the permission of its hook.
    Add(FinalizerChange),
    /// Take that share away. It needs no permission.
    Remove(FinalizerChange),
    /// Remove these from the objects that no controller serves. The answer is `FinalizersSwept`.
    Sweep(Vec<Sweep>),
}

/// The finalizer of one controller on one object.
#[derive(Debug, Clone, PartialEq)]
pub struct FinalizerChange {
    /// The object.
    pub target: ObjectRef,
    /// Another object of that name is left alone.
    pub uid: String,
    /// The name of the finalizer.
    pub finalizer: String,
    /// The controller.
    pub hook: String,
    /// The other hooks of the application that declare the same finalizer.
    pub siblings: Vec<String>,
}

/// A finalizer that objects may have.
#[derive(Debug, Clone, PartialEq)]
pub struct Sweep {
    /// Its name, and where the objects are.
    pub finalizer: ControllerFinalizer,
    /// The hooks that declare this name for this kind. The objects that they select keep it.
    pub hooks: Vec<String>,
    /// Whether it leaves the status afterwards.
    pub is_retired: bool,
}

/// The shares that the hooks of one application should have in the finalizer of an object. Any other share of it is stale.
#[derive(Debug, Clone, Copy)]
pub struct WantedShares<'a> {
    application: &'a ApplicationId,
    finalizer: &'a str,
    /// These hooks get one.
    holders: &'a [String],
    /// These keep one if they have it.
    others: &'a [String],
}

/// One request towards [`WantedShares`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FinalizerWrite {
    /// Apply the finalizer as this field manager.
    Hold(String),
    /// Apply nothing as this field manager.
    Leave(String),
    /// Replace the finalizers with these. That also works if no share is left, but another field manager has the entry.
    Replace(Vec<Value>),
}

impl FinalizerChange {
    /// For [`FinalizerWork::Add`].
    #[must_use]
    pub fn held<'a>(&'a self, application: &'a ApplicationId) -> WantedShares<'a> {
        WantedShares { holders: std::slice::from_ref(&self.hook), ..self.released(application) }
    }

    /// For [`FinalizerWork::Remove`].
    #[must_use]
    pub fn released<'a>(&'a self, application: &'a ApplicationId) -> WantedShares<'a> {
        WantedShares { application, finalizer: &self.finalizer, holders: &[], others: &self.siblings }
    }
}

impl Sweep {
    /// The finalizers that leave the status after these sweeps.
    #[must_use]
    pub fn retired(sweeps: &[Self]) -> Vec<ControllerFinalizer> {
        sweeps.iter().filter(|it| it.is_retired).map(|it| it.finalizer.clone()).collect()
    }

    /// What an object should have that these hooks select. `None` unless the application has put the finalizer there for
    /// another hook. The status is no proof of that: whoever can write it must not choose what the operator removes.
    #[must_use]
    pub fn wanted<'a>(
        &'a self,
        application: &'a ApplicationId,
        selecting: &'a [String],
        live: &Value,
    ) -> Option<WantedShares<'a>> {
        let wanted = WantedShares { application, finalizer: &self.finalizer.name, holders: selecting, others: &[] };
        // Up to 0.1.5, the host patched it in as the manager that all hooks shared. An object that was created empty records no
        // managers until its first apply.
        let is_untracked = live["metadata"]["managedFields"][0].is_null() && wanted.is_on(live);
        let is_patched = wanted.managers(live).any(|it| it == hook_manager(application) || it == UNTRACKED);
        let is_unserved = selecting.is_empty() && (is_patched || is_untracked);
        (is_unserved || wanted.managers(live).any(|it| wanted.is_stale(it))).then_some(wanted)
    }
}

impl WantedShares<'_> {
    /// The name of the finalizer.
    #[must_use]
    pub fn finalizer(&self) -> &str {
        self.finalizer
    }

    /// `None` if the object is as it should be.
    #[must_use]
    pub fn next_write(&self, live: &Value) -> Option<FinalizerWrite> {
        let has_finalizer = self.is_on(live);
        if !has_finalizer && !live["metadata"]["deletionTimestamp"].is_null() {
            return None;
        }
        let shares = Vec::from_iter(self.managers(live).filter(|it| it.contains(MARK)));
        let mut wanted = self.holders.iter().map(|hook| self.suffix_of(hook));
        if let Some(suffix) = wanted.find(|suffix| !shares.iter().any(|it| it.ends_with(suffix))) {
            return Some(FinalizerWrite::Hold(hook_manager(self.application) + &suffix));
        }
        if has_finalizer && shares.iter().all(|it| self.is_stale(it)) {
            let rest = finalizers_of(live).filter(|it| *it != self.finalizer);
            return Some(FinalizerWrite::Replace(rest.cloned().collect()));
        }
        shares.into_iter().find(|it| self.is_stale(it)).map(|it| FinalizerWrite::Leave(it.to_owned()))
    }

    fn is_on(&self, live: &Value) -> bool {
        finalizers_of(live).any(|it| it == self.finalizer)
    }

    /// The field managers that have the finalizer.
    fn managers<'a>(&self, live: &'a Value) -> impl Iterator<Item = &'a str> + use<'a> {
        let key = format!("v:{}", json!(self.finalizer));
        let entries = live["metadata"]["managedFields"].as_array().into_iter().flatten();
        let owners = entries.filter(move |it| it["fieldsV1"]["f:metadata"]["f:finalizers"].get(&key).is_some());
        owners.filter_map(|it| it["manager"].as_str())
    }

    /// What all shares of the application have. It names the release, which outlasts a new name of its Application.
    fn mark(&self) -> String {
        let release =
            json!([self.application.is_module(), self.application.namespace(), self.application.release_name()]);
        format!("{MARK}{}:", &digest(&release)[..DIGEST_BYTES])
    }

    fn suffix_of(&self, hook: &str) -> String {
        self.mark() + &digest(&json!([hook, self.finalizer]))[..DIGEST_BYTES]
    }

    fn is_stale(&self, manager: &str) -> bool {
        let mut hooks = self.holders.iter().chain(self.others);
        manager.contains(&self.mark()) && !hooks.any(|hook| manager.ends_with(&self.suffix_of(hook)))
    }
}

fn finalizers_of(live: &Value) -> impl Iterator<Item = &Value> {
    live["metadata"]["finalizers"].as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const NAME: &str = "example.com/cleanup";

    /// An object as the API server keeps it. It has the finalizer for as long as a manager does.
    #[derive(Default)]
    struct Stored {
        managers: BTreeSet<String>,
        is_terminating: bool,
    }

    impl Stored {
        fn live(&self) -> Value {
            let fields = json!({"f:metadata": {"f:finalizers": {format!("v:\"{NAME}\""): {}}}});
            let entries = Vec::from_iter(self.managers.iter().map(|it| json!({"manager": it, "fieldsV1": fields})));
            let finalizers = if self.has_finalizer() { json!(["a/other", NAME]) } else { json!(["a/other"]) };
            let deleted = self.is_terminating.then_some("2030-01-01T00:00:00Z");
            json!({"metadata": {"finalizers": finalizers, "managedFields": entries, "deletionTimestamp": deleted}})
        }

        fn has_finalizer(&self) -> bool {
            !self.managers.is_empty()
        }

        /// Returns the number of requests.
        fn reach(&mut self, wanted: WantedShares<'_>) -> usize {
            for count in 0..10 {
                match wanted.next_write(&self.live()) {
                    None => return count,
                    Some(FinalizerWrite::Hold(manager)) => {
                        assert!(manager.len() <= 128 && self.managers.insert(manager))
                    }
                    Some(FinalizerWrite::Leave(manager)) => assert!(self.managers.remove(&manager)),
                    Some(FinalizerWrite::Replace(rest)) => {
                        assert_eq!(rest, ["a/other"]);
                        self.managers.clear();
                    }
                }
            }
            panic!("it does not end: {:?}", self.managers);
        }

        fn sweep(&mut self, application: &ApplicationId, selecting: &[&str]) {
            let finalizer = ControllerFinalizer { name: NAME.to_owned(), ..ControllerFinalizer::default() };
            let (sweep, selecting) = (Sweep { finalizer, hooks: Vec::new(), is_retired: true }, names(selecting));
            if let Some(wanted) = sweep.wanted(application, &selecting, &self.live()) {
                self.reach(wanted);
            }
        }
    }

    fn names(hooks: &[&str]) -> Vec<String> {
        hooks.iter().map(|it| (*it).to_owned()).collect()
    }

    fn change(hook: &str, siblings: &[&str]) -> FinalizerChange {
        let target = ObjectRef::of(&json!({"apiVersion": "v1", "kind": "A", "metadata": {"name": "a"}})).unwrap();
        let (finalizer, hook) = (NAME.to_owned(), hook.to_owned());
        FinalizerChange { target, uid: String::new(), finalizer, hook, siblings: names(siblings) }
    }

    fn id(namespace: &str, name: &str) -> ApplicationId {
        ApplicationId::new(namespace, name).unwrap()
    }

    #[test]
    fn the_finalizer_stays_until_each_controller_has_released_it() {
        let web = id("shop", "web");
        let long = ApplicationId::module("shop", &"a".repeat(ApplicationId::MODULE_NAME_MAX)).unwrap();
        for (first, other, second) in [
            (change("dns", &["database"]), &web, change("database", &["dns"])),
            (change("dns", &[]), &id("shop", "blog"), change("dns", &[])),
            (change("dns", &[]), &id("other", "web"), change("dns", &[])),
            (change("dns", &[]), &long, change("dns", &[])),
        ] {
            let mut object = Stored::default();
            assert_eq!([object.reach(first.held(&web)), object.reach(second.held(other))], [1, 1]);
            assert_eq!(object.reach(first.held(&web)), 0);
            object.is_terminating = true;
            assert_eq!([(); 2].map(|()| object.reach(first.released(&web))), [1, 0]);
            assert!(object.has_finalizer(), "{other}");
            assert_eq!(object.reach(second.released(other)), 1);
            assert_eq!(object.reach(first.held(&web)), 0);
            assert!(!object.has_finalizer(), "{other}");
        }
    }

    #[test]
    fn a_new_name_of_the_hook_or_the_application_leaves_no_share_behind() {
        let web = id("shop", "web");
        let renamed = id("shop", "new").with_release(Some("web")).unwrap();
        for (application, hook) in [(&web, "new"), (&renamed, "old")] {
            let mut object = Stored::default();
            object.reach(change("old", &[]).held(&web));
            object.sweep(application, &[hook]);
            assert_eq!((object.managers.len(), object.reach(change(hook, &[]).held(application))), (1, 0));
            object.reach(change(hook, &[]).released(application));
            assert!(!object.has_finalizer());
        }
    }

    #[test]
    fn a_controller_releases_a_finalizer_without_shares() {
        for manager in ["barbless-hooks-web", "velero"] {
            let mut object = Stored { managers: [manager.to_owned()].into(), is_terminating: true };
            object.reach(change("dns", &[]).released(&id("shop", "web")));
            assert!(!object.has_finalizer(), "{manager}");
        }
    }

    #[test]
    fn a_sweep_takes_a_finalizer_without_a_manager_only_from_an_object_without_any() {
        let finalizer = ControllerFinalizer { name: NAME.to_owned(), ..ControllerFinalizer::default() };
        let (sweep, web) = (Sweep { finalizer, hooks: Vec::new(), is_retired: true }, id("shop", "web"));
        for (finalizers, managers, is_removed) in [
            (json!([NAME]), Value::Null, true),
            (json!(["a/other"]), Value::Null, false),
            // An admission controller has added it.
            (json!([NAME]), json!([{"manager": "kubectl", "fieldsV1": {"f:spec": {}}}]), false),
        ] {
            let live = json!({"metadata": {"finalizers": finalizers, "managedFields": managers}});
            assert_eq!(sweep.wanted(&web, &[], &live).is_some(), is_removed, "{live}");
        }
    }

    #[test]
    fn a_sweep_removes_only_what_the_application_has_put_on_an_object_that_no_hook_selects() {
        let (web, blog) = (id("shop", "web"), id("shop", "blog"));
        for (manager, holders, selecting, stays) in [
            (None, &[&web][..], &[][..], false),
            (Some("barbless-hooks-web"), &[], &[], false),
            (Some("barbless-hooks-web"), &[&web], &[], false),
            (Some(UNTRACKED), &[], &[], false),
            (None, &[&web], &["dns"], true),
            (Some("barbless-hooks-web"), &[], &["dns"], true),
            (None, &[&web, &blog], &[], true),
            (Some("barbless-hooks-web"), &[&blog], &[], true),
            (Some("barbless-hooks-blog"), &[], &[], true),
            (Some("kube-controller-manager"), &[], &[], true),
        ] {
            let mut object = Stored { managers: manager.map(str::to_owned).into_iter().collect(), ..Stored::default() };
            holders.iter().for_each(|it| _ = object.reach(change("dns", &[]).held(it)));
            object.sweep(&web, selecting);
            assert_eq!(object.has_finalizer(), stays, "{manager:?} {holders:?} {selecting:?}");
        }
    }
}
