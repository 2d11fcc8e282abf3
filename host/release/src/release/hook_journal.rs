//! The Jobs and Pods that the attempts of a change have started as Helm hooks.
//!
//! Each revision stores the journal, and one that does not succeed passes it on. Helm's own `last_run` cannot serve: it has one
//! entry for a hook that runs at several events, and does not say which change it belongs to.

use serde::{Deserialize, Serialize};

use super::Plan;
use super::earlier_run::RunState;
use super::request::ReleaseRequest;
use super::{HelmHook, HookEvent};
use barbless_package::failure::Failure;
use barbless_package::identity::ObjectRef;
use barbless_package::queue::Time;
use barbless_package::reason::Code;

/// The hook runs that the next attempt has to know of.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookJournal {
    /// Oldest first.
    pub runs: Vec<JournalEntry>,
    /// How often they have failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failures: Option<HookFailures>,
    /// How far the attempt of this revision is with its objects.
    #[serde(default, skip_serializing_if = "ObjectStage::is_unknown")]
    pub objects: ObjectStage,
}

/// What is known of the objects of an attempt that has not succeeded.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ObjectStage {
    /// It may have applied any of them.
    #[default]
    Unknown,
    /// It applies none before a Job or Pod has succeeded.
    BehindHook,
    /// It has applied all.
    Applied,
}

impl ObjectStage {
    /// The stage with which an attempt at a plan starts.
    #[must_use]
    pub fn at_start(plan: &Plan) -> Self {
        let has_hook = plan.running_hooks().any(|(event, hook)| is_early(event) && hook.runs_once());
        if has_hook { Self::BehindHook } else { Self::Unknown }
    }

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "called by serde")]
    fn is_unknown(&self) -> bool {
        *self == Self::Unknown
    }
}

fn is_early(event: HookEvent) -> bool {
    matches!(event, HookEvent::PreUpgrade | HookEvent::PreRollback)
}

/// The failures of hooks since the last request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookFailures {
    /// Changes with the inputs, and with `barbless retry`.
    pub request: String,
    /// The ID of the change that they count against.
    #[serde(default)]
    pub change: String,
    /// How many.
    pub count: u32,
    /// The Job or Pod that failed last.
    pub target: ObjectRef,
    /// Its UID, so that it counts once.
    pub uid: String,
    /// When that was seen.
    pub time: Time,
    /// Whether it had begun its work.
    #[serde(default)]
    pub start: HookStart,
}

/// Whether a failed hook can have changed anything.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum HookStart {
    /// One of its containers has run, or nobody knows.
    #[default]
    Started,
    /// None has, as when its image is missing.
    NeverStarted,
}

/// How often the attempts of one request may run a failed hook again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RetryLimit {
    /// Until it succeeds.
    Unlimited,
    /// Until one of its containers has run.
    UntilStarted,
    /// This often.
    Count(u32),
}

impl RetryLimit {
    /// Whether no hook may run again after these failures.
    #[must_use]
    pub fn is_exceeded_by(self, failures: &HookFailures) -> bool {
        match self {
            Self::Unlimited => false,
            Self::UntilStarted => failures.start == HookStart::Started,
            Self::Count(retries) => failures.count > retries,
        }
    }

    /// Refuses another attempt once the retries are used up. `description` is that of the last one.
    ///
    /// # Errors
    /// `RetriesExceeded`.
    pub fn check(self, failures: &HookFailures, description: &str) -> Result<(), Failure> {
        if !self.is_exceeded_by(failures) {
            return Ok(());
        }
        let times = if failures.count == 1 { "once".to_owned() } else { format!("{} times", failures.count) };
        Err(Code::RetriesExceeded
            .failure(format!(
                "a Helm hook has failed {times} since the last request or retry, and is not retried: {description}"
            ))
            .hint("correct the cause and run `barbless retry`, or change the spec, or roll back"))
    }
}

/// One run of a hook. It is stored after the object of an earlier run is gone, and before its own is created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct JournalEntry {
    /// The same for all attempts at the same inputs.
    pub work: String,
    /// The ID of the change that started it, or last waited for it with the same inputs. Empty if that is unknown.
    pub change: String,
    /// Its event.
    pub event: HookEvent,
    /// Its weight.
    pub weight: i32,
    /// Its Job or Pod.
    pub target: ObjectRef,
    /// The UID of that object once it exists, so that its absence shows a deletion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uid: Option<String>,
    /// Until when another change waits for its first container to start.
    pub deadline: Time,
    /// If not, only its object tells how far it is.
    pub has_succeeded: bool,
    /// Whether a change of 0.1.5 or earlier has gone on without it. Its result then counts only for an attempt that has waited for it.
    pub is_overtaken: bool,
    /// For a run of 0.1.3 or earlier, which was stored first: an object from before this second belongs to another run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_unix_s: Option<i64>,
    /// The `ttlSecondsAfterFinished` that its Job gets once the result is stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_seconds: Option<u64>,
}

/// The `ttlSecondsAfterFinished` of a hook Job. It could remove the only evidence of the result while no process looks.
#[must_use]
pub fn ttl_of(hook: &HelmHook) -> Option<u64> {
    hook.object["spec"]["ttlSecondsAfterFinished"].as_u64().filter(|_| hook.target.gvk.kind == "Job")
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
            uid: None,
            deadline,
            has_succeeded: false,
            is_overtaken: false,
            change: String::new(),
            started_unix_s: None,
            ttl_seconds: ttl_of(hook),
        }
    }
}

impl HookJournal {
    /// The journal that an attempt starts with. While it waits for a hook of other work, that work can still be taken up again.
    #[must_use]
    pub fn continued(mut self, request: &ReleaseRequest, deadline: Time) -> Self {
        if self.unfinished().next().is_none() {
            self.proceed_with(request);
        }
        for run in self.runs.iter_mut().filter(|it| request.shares_work_with(it)) {
            request.work().clone_into(&mut run.work);
            run.deadline = deadline;
        }
        self
    }

    /// An attempt begins to write. Of other work, only what may still be running matters from now on.
    pub fn proceed_with(&mut self, request: &ReleaseRequest) {
        self.runs.retain(|it| request.shares_work_with(it) || !it.has_succeeded);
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

    /// Notes the UID of the unfinished run with this object. `None` precedes a deletion that is not its failure.
    pub fn identify(&mut self, target: &ObjectRef, uid: Option<&str>) {
        for run in self.runs.iter_mut().filter(|it| it.target == *target && !it.has_succeeded) {
            run.uid = uid.map(str::to_owned);
        }
    }

    /// The state of a run whose object does not exist.
    #[must_use]
    pub fn state_without_object(&self, run: &JournalEntry) -> RunState {
        match &run.uid {
            Some(uid) if !self.has_result(run, uid) => RunState::Deleted { uid: uid.clone() },
            _ => RunState::Gone,
        }
    }

    /// The failures that count against a request.
    #[must_use]
    pub fn failures_of(&self, request: &ReleaseRequest) -> Option<&HookFailures> {
        self.failures.as_ref().filter(|it| request.has_caused(it))
    }

    /// Counts the failure of a Job or Pod. The one that was counted last counts once, but may have started since.
    pub fn count_failure(
        &mut self,
        request: &ReleaseRequest,
        target: &ObjectRef,
        uid: &str,
        start: HookStart,
        time: Time,
    ) {
        match self.failures.as_mut().filter(|it| it.uid == uid) {
            Some(counted) if start == HookStart::Started => counted.start = start,
            Some(_) => {}
            None => {
                self.failures = Some(HookFailures {
                    request: request.counter(),
                    change: request.change().to_owned(),
                    count: self.failures_of(request).map_or(0, |it| it.count).saturating_add(1),
                    target: target.clone(),
                    uid: uid.to_owned(),
                    time,
                    start,
                });
            }
        }
    }

    /// A request waits for the unfinished run with this object instead of starting its own, so it gets that result.
    pub fn claim(&mut self, request: &ReleaseRequest, target: &ObjectRef) {
        for run in self.runs.iter_mut().filter(|it| it.target == *target && !it.has_succeeded) {
            request.change().clone_into(&mut run.change);
            run.is_overtaken = false;
        }
    }

    /// Whether the journal has the result of a run, whose Job has this UID now. The Job may then expire.
    #[must_use]
    pub fn has_result(&self, run: &JournalEntry, uid: &str) -> bool {
        let is_counted = self.failures.as_ref().is_some_and(|it| it.uid == uid);
        is_counted || self.unfinished().all(|it| it.target != run.target)
    }

    /// The run at which the attempt has stopped.
    #[must_use]
    pub fn awaited(&self) -> Option<&JournalEntry> {
        self.unfinished().find(|it| !it.is_overtaken)
    }

    /// Whether a missing object may be recreated after this attempt has failed. `source` is the journal of the earlier revision
    /// that the object is from. The attempt must not have reached the objects. A hook that does not run again may have deleted a
    /// workload on purpose.
    #[must_use]
    pub fn allows_repair(&self, source: &Self, target: &ObjectRef) -> bool {
        let precedes_objects = |run: &JournalEntry| {
            is_early(run.event) || source.unfinished().any(|it| it.work == run.work && it.target == run.target)
        };
        if self.objects == ObjectStage::Applied {
            return false;
        }
        if self.runs.iter().any(|it| it.has_succeeded) {
            return target.gvk.is_core("Secret") && self.awaited().is_some_and(precedes_objects);
        }
        self.objects == ObjectStage::BehindHook || self.awaited().is_some_and(precedes_objects)
    }

    /// How this journal changes an attempt at a plan, in words.
    #[must_use]
    pub fn notes(self, request: &ReleaseRequest, plan: &Plan) -> Vec<String> {
        let mut journal = self;
        journal.proceed_with(request);
        let mut notes = Vec::new();
        for run in journal.unfinished() {
            let success = if request.shares_work_with(run) { "; if it succeeds, it does not run again" } else { "" };
            let outlook = "is waited for if it still runs, and deleted if its Pods cannot start and a retry is left";
            notes.push(format!("the earlier hook {} {outlook}{success}", run.target));
        }
        for (event, hooks) in &plan.hooks {
            let has_outputs = !journal.possible_outputs(*event, hooks).is_empty();
            let unless = if has_outputs { ", unless a hook object before it is gone" } else { "" };
            let skipped =
                hooks.iter().enumerate().filter(|(index, _)| journal.success_of(*event, hooks, *index).is_some());
            notes.extend(skipped.map(|(_, it)| {
                format!(
                    "the {} hook {} is skipped{unless}: it has succeeded with the same inputs",
                    event.as_str(),
                    it.target
                )
            }));
        }
        notes
    }

    /// Forgets the unfinished run with this object, so that the hook runs again.
    pub fn forget(&mut self, target: &ObjectRef) {
        self.runs.retain(|it| it.target != *target || it.has_succeeded);
    }

    /// The indices of the hook objects in which a skipped Job may have left something for one that still has to run.
    #[must_use]
    pub fn possible_outputs(&self, event: HookEvent, hooks: &[HelmHook]) -> Vec<usize> {
        let is_skipped = |index: &usize| self.success_of(event, hooks, *index).is_some();
        let jobs = || (0..hooks.len()).filter(|it| hooks[*it].runs_once());
        let last_skipped = jobs().rfind(is_skipped).filter(|_| !jobs().all(|it| is_skipped(&it)));
        let holds_output = |index: &usize| {
            ["ConfigMap", "PersistentVolumeClaim", "Secret"].iter().any(|kind| hooks[*index].target.gvk.is_core(kind))
        };
        (0..last_skipped.unwrap_or(0)).filter(holds_output).collect()
    }

    /// The hook object at this index is gone, so the Jobs after it run again.
    pub fn forget_successes_after(&mut self, event: HookEvent, hooks: &[HelmHook], index: usize) {
        let lost = Vec::from_iter((index..hooks.len()).filter_map(|it| self.success_of(event, hooks, it).cloned()));
        self.runs.retain(|it| !lost.contains(it));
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
    use crate::application::Intent;

    fn job(name: &str) -> HelmHook {
        let object = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}});
        let target = ObjectRef::of(&object).unwrap();
        HelmHook { target, object, source: String::new(), events: [].into(), weight: 0, delete_policies: [].into() }
    }

    fn request(revision: u32) -> ReleaseRequest {
        ReleaseRequest::to_roll_back(&Intent::default(), revision)
    }

    #[test]
    fn each_failed_job_counts_once_against_the_limit_of_its_request() {
        use HookStart::{NeverStarted, Started};
        use RetryLimit::{Count, Unlimited, UntilStarted};
        let mut journal = HookJournal::default();
        for (revision, uid, start, exceeded) in [
            (1, "1", NeverStarted, [false, false, true, false]),
            (1, "1", Started, [false, true, true, false]),
            (1, "1", NeverStarted, [false, true, true, false]),
            (1, "2", Started, [false, true, true, true]),
            (2, "2", Started, [false; 4]),
            (2, "3", Started, [false, true, true, false]),
        ] {
            journal.count_failure(&request(revision), &job("migrate").target, uid, start, Time(1));
            let failures = journal.failures_of(&request(revision));
            let is_exceeded = |limit: RetryLimit| failures.is_some_and(|it| limit.check(it, "it failed").is_err());
            assert_eq!([Unlimited, UntilStarted, Count(0), Count(1)].map(is_exceeded), exceeded, "{revision} {uid}");
        }
    }

    #[test]
    fn a_job_may_expire_only_once_its_own_result_is_stored() {
        let target = job("migrate").target;
        let run = |event| JournalEntry::new("a", event, &job("migrate"), Time(1));
        let mut journal = HookJournal { runs: vec![run(HookEvent::PreUpgrade)], ..HookJournal::default() };
        assert!(!journal.has_result(&journal.runs[0], "1"));
        journal.succeed(&target);
        assert!(journal.has_result(&journal.runs[0], "1"));
        journal.runs.push(run(HookEvent::PostUpgrade));
        assert!(!journal.has_result(&journal.runs[0], "2"));
        journal.count_failure(&request(1), &target, "2", HookStart::Started, Time(1));
        assert_eq!(["2", "3"].map(|uid| journal.has_result(&journal.runs[1], uid)), [true, false]);
    }

    #[test]
    fn a_missing_job_was_deleted_only_if_it_had_been_created_and_has_no_result() {
        let target = job("migrate").target;
        let run = JournalEntry::new("a", HookEvent::PreUpgrade, &job("migrate"), Time(1));
        let mut journal = HookJournal { runs: vec![run], ..HookJournal::default() };
        let state = |journal: &HookJournal| journal.state_without_object(&journal.runs[0]);
        assert_eq!(state(&journal), RunState::Gone);
        journal.identify(&target, Some("1"));
        assert_eq!(state(&journal), RunState::Deleted { uid: "1".into() });
        journal.count_failure(&request(1), &target, "1", HookStart::NeverStarted, Time(1));
        assert_eq!(state(&journal), RunState::Gone);
    }

    #[test]
    fn a_lost_volume_repeats_its_jobs_only_while_a_later_one_has_to_read_it() {
        let mut volume = job("scratch");
        volume.target =
            ObjectRef::of(&json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "a"}}))
                .unwrap();
        let event = HookEvent::PreUpgrade;
        let hooks = [job("check"), volume, job("dump"), job("load")];
        let after = |names: &[&str]| {
            let run = |name: &&str| JournalEntry {
                has_succeeded: true,
                ..JournalEntry::new("a", event, &job(name), Time(1))
            };
            HookJournal { runs: names.iter().map(run).collect(), ..HookJournal::default() }
        };
        assert!(after(&["check"]).possible_outputs(event, &hooks).is_empty());
        assert!(after(&["check", "dump", "load"]).possible_outputs(event, &hooks).is_empty());
        let mut journal = after(&["check", "dump"]);
        assert_eq!(journal.possible_outputs(event, &hooks), [1]);
        journal.forget_successes_after(event, &hooks, 1);
        assert_eq!(journal, after(&["check"]));
    }

    #[test]
    fn objects_are_repaired_only_behind_an_attempt_that_has_not_reached_them() {
        use HookEvent::{PostUpgrade, PreRollback, PreUpgrade};
        let at = |work, event| HookJournal {
            runs: vec![JournalEntry::new(work, event, &job("migrate"), Time(1))],
            ..HookJournal::default()
        };
        let source = HookJournal { objects: ObjectStage::Applied, ..at("a", PostUpgrade) };
        for (attempt, is_allowed) in [
            (at("b", PreUpgrade), true),
            (at("b", PreRollback), true),
            (at("a", PostUpgrade), true),
            (HookJournal { objects: ObjectStage::BehindHook, ..HookJournal::default() }, true),
            (at("b", PostUpgrade), false),
            (source.clone(), false),
            (HookJournal::default(), false),
        ] {
            assert_eq!(attempt.allows_repair(&source, &job("web").target), is_allowed, "{attempt:?}");
        }
    }

    #[test]
    fn a_success_counts_for_one_hook_of_the_same_work_and_event() {
        let [a, b, reverted] = &[1, 2, 3].map(request);
        let runs =
            ["step1-7", "step2-7"].map(|name| JournalEntry::new(a.work(), HookEvent::PreUpgrade, &job(name), Time(1)));
        let mut journal = HookJournal { runs: runs.into(), ..HookJournal::default() };
        assert!(journal.succeed(&job("step1-7").target));
        let skipped = |work, event, names: [&str; 2]| {
            let mut journal = journal.clone().continued(reverted, Time(2)).continued(work, Time(2));
            journal.proceed_with(work);
            [0, 1].map(|index| journal.success_of(event, &names.map(job), index).is_some())
        };

        assert_eq!(skipped(a, HookEvent::PreUpgrade, ["step0-7", "step1-7"]), [false, true]);
        assert_eq!(skipped(a, HookEvent::PreUpgrade, ["step1-8", "step2-8"]), [true, false]);
        assert_eq!(skipped(a, HookEvent::PostUpgrade, ["step1-7", "step2-7"]), [false, false]);
        assert_eq!(skipped(b, HookEvent::PreUpgrade, ["step1-7", "step2-7"]), [false, false]);
        let deadline = |work| journal.clone().continued(work, Time(2)).unfinished().next().unwrap().deadline;
        assert_eq!([a, b].map(deadline), [Time(2), Time(1)]);
    }
}
