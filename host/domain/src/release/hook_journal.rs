//! Internal. The Jobs and Pods that the attempts of a change have started as Helm hooks.
//!
//! Each revision stores the journal, and one that does not succeed passes it on. Helm's own `last_run` cannot serve: it has one
//! entry for a hook that runs at several events, and does not say which change it belongs to.

use serde::{Deserialize, Serialize};

use super::Plan;
use super::{HelmHook, HookEvent};
use crate::identity::ObjectRef;
use crate::queue::Time;

/// The hook runs that the next attempt has to know of.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookJournal {
    /// Oldest first.
    pub runs: Vec<JournalEntry>,
}

/// One run of a hook. It is stored after the object of an earlier run is gone, and before its own is created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct JournalEntry {
    /// The same for all attempts at the same inputs.
    pub work: String,
    /// The ID of the change that started it. Empty if that is unknown.
    pub change: String,
    /// Its event.
    pub event: HookEvent,
    /// Its weight.
    pub weight: i32,
    /// Its Job or Pod.
    pub target: ObjectRef,
    /// Until when another change waits for it.
    pub deadline: Time,
    /// If not, only its object tells how far it is.
    pub has_succeeded: bool,
    /// Whether another change has gone on without it. Its result then counts only for an attempt that has waited for it.
    pub is_overtaken: bool,
    /// For a run of 0.1.3 or earlier, which was stored first: an object from before this second belongs to another run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_unix_s: Option<i64>,
}

impl JournalEntry {
    /// The entry of a hook that is about to start.
    #[must_use]
    pub fn new(work: &str, event: HookEvent, hook: &HelmHook, deadline: Time) -> Self {
        Self {
            work: work.to_owned(),
            event,
            weight: hook.weight,
            target: hook.target.clone(),
            deadline,
            has_succeeded: false,
            is_overtaken: false,
            change: String::new(),
            started_unix_s: None,
        }
    }
}

impl HookJournal {
    /// The journal that an attempt starts with. While it waits for a hook of other work, that work can still be taken up again.
    #[must_use]
    pub fn continued(mut self, work: &str, deadline: Time) -> Self {
        if self.unfinished().next().is_none() {
            self.proceed_with(work);
        }
        self.runs.iter_mut().filter(|it| it.work == work).for_each(|it| it.deadline = deadline);
        self
    }

    /// An attempt begins to write. Of other work, only what may still be running matters from now on.
    pub fn proceed_with(&mut self, work: &str) {
        self.runs.retain(|it| it.work == work || !it.has_succeeded);
    }

    /// The runs that are not known to have ended.
    pub fn unfinished(&self) -> impl Iterator<Item = &JournalEntry> {
        self.runs.iter().filter(|it| !it.has_succeeded)
    }

    /// Notes the success of the unfinished run with this object. Returns whether there was one.
    pub fn succeed(&mut self, target: &ObjectRef) -> bool {
        let run = self.runs.iter_mut().find(|it| it.target == *target && !it.has_succeeded);
        run.map(|it| it.has_succeeded = true).is_some()
    }

    /// Notes whether a change goes on without the unfinished run with this object.
    pub fn set_overtaken(&mut self, target: &ObjectRef, is_overtaken: bool) {
        self.runs
            .iter_mut()
            .filter(|it| it.target == *target && !it.has_succeeded)
            .for_each(|it| it.is_overtaken = is_overtaken);
    }

    /// The run at which the attempt has stopped.
    #[must_use]
    pub fn awaited(&self) -> Option<&JournalEntry> {
        self.unfinished().find(|it| !it.is_overtaken)
    }

    /// What a revision that has succeeded still has to pass on.
    #[must_use]
    pub fn after_success(mut self) -> Self {
        self.runs.retain(|it| it.is_overtaken && !it.has_succeeded);
        self
    }

    /// Whether a missing object of the deployed revision may be recreated after this attempt has failed. The attempt must not have
    /// reached the objects. A hook that does not run again may have deleted a workload on purpose.
    #[must_use]
    pub fn allows_repair(&self, target: &ObjectRef) -> bool {
        self.awaited().is_some_and(|it| it.event == HookEvent::PreUpgrade)
            && (target.gvk.is_core("Secret") || self.runs.iter().all(|it| !it.has_succeeded))
    }

    /// How this journal changes an attempt at a plan, in words.
    #[must_use]
    pub fn notes(self, work: &str, plan: &Plan) -> Vec<String> {
        let mut journal = self;
        journal.proceed_with(work);
        let mut notes = Vec::new();
        for JournalEntry { target, work: of_run, .. } in journal.unfinished() {
            let success = if of_run == work { "; if it succeeds, it does not run again" } else { "" };
            let outlook = "is waited for if it still runs, and deleted if its Pods cannot start";
            notes.push(format!("the earlier hook {target} {outlook}{success}"));
        }
        for (event, hooks) in &plan.hooks {
            let skipped =
                hooks.iter().enumerate().filter(|(index, _)| journal.success_of(*event, hooks, *index).is_some());
            notes.extend(skipped.map(|(_, it)| {
                format!("the {} hook {} is skipped: it has succeeded with the same inputs", event.as_str(), it.target)
            }));
        }
        notes
    }

    /// Forgets the unfinished run with this object, so that the hook runs again.
    pub fn forget(&mut self, target: &ObjectRef) {
        self.runs.retain(|it| it.target != *target || it.has_succeeded);
    }

    /// The successful run of the hook at this index of an event.
    ///
    /// Charts put the revision or the time into the names of Jobs, and each attempt is a revision. Runs and hooks whose names the
    /// other side lacks are therefore paired in order, if the names differ only in digits.
    #[must_use]
    pub fn success_of(&self, event: HookEvent, hooks: &[HelmHook], index: usize) -> Option<&JournalEntry> {
        let hook = hooks.get(index)?;
        let letters =
            |it: &ObjectRef| ObjectRef { name: it.name.replace(|c: char| c.is_ascii_digit(), ""), ..it.clone() };
        let is_similar = |weight, target: &ObjectRef| weight == hook.weight && letters(target) == letters(&hook.target);
        let runs =
            self.runs.iter().filter(|it| it.has_succeeded && it.event == event && is_similar(it.weight, &it.target));
        let run_of = |hook: &HelmHook| runs.clone().find(|it| it.target == hook.target);
        run_of(hook).or_else(|| {
            let earlier =
                hooks.iter().take(index).filter(|it| is_similar(it.weight, &it.target) && run_of(it).is_none());
            runs.clone().filter(|run| hooks.iter().all(|it| it.target != run.target)).nth(earlier.count())
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn job(name: &str) -> HelmHook {
        let object = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}});
        let target = ObjectRef::of(&object).unwrap();
        HelmHook { target, object, source: String::new(), events: [].into(), weight: 0, delete_policies: [].into() }
    }

    #[test]
    fn a_success_counts_for_one_hook_of_the_same_work_and_event() {
        let runs =
            ["step1-7", "step2-7"].map(|name| JournalEntry::new("a", HookEvent::PreUpgrade, &job(name), Time(1)));
        let mut journal = HookJournal { runs: runs.into() };
        assert!(journal.succeed(&job("step1-7").target));
        let skipped = |work, event, names: [&str; 2]| {
            let mut journal = journal.clone().continued("reverted while it waited", Time(2)).continued(work, Time(2));
            journal.proceed_with(work);
            [0, 1].map(|index| journal.success_of(event, &names.map(job), index).is_some())
        };

        assert_eq!(skipped("a", HookEvent::PreUpgrade, ["step0-7", "step1-7"]), [false, true]);
        assert_eq!(skipped("a", HookEvent::PreUpgrade, ["step1-8", "step2-8"]), [true, false]);
        assert_eq!(skipped("a", HookEvent::PostUpgrade, ["step1-7", "step2-7"]), [false, false]);
        assert_eq!(skipped("b", HookEvent::PreUpgrade, ["step1-7", "step2-7"]), [false, false]);
        let deadline = |work| journal.clone().continued(work, Time(2)).unfinished().next().unwrap().deadline;
        assert_eq!(["a", "b"].map(deadline), [Time(2), Time(1)]);
    }
}
