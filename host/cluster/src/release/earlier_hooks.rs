//! Waits for the Helm hooks that an earlier attempt has left running, and skips those that have succeeded.

use std::time::Duration;

use barbless_package::identity::ObjectRef;
use barbless_package::patch_collector::Propagation;
use barbless_package::queue::Time;
use barbless_release::release::earlier_run::{Decision, Obstacle, Relation, RetryBudget, RunState, Sighting};
use barbless_release::release::hook_journal::{HookStart, JournalEntry};
use barbless_release::release::{DeletePolicy, HelmHook, HookEvent};
use futures::StreamExt as _;
use jiff::Timestamp;
use serde_json::Value;
use tokio::time::Instant;

use super::deploy::Moment;
use super::pods::{has_run_container, runs_container, troubles};
use super::waiter::{Verdict, outcome};
use super::{Ended, Progress, ReleaseError, Run, foreign_owner};
use crate::ChangeAttempt;
use crate::request::metadata;

/// How long the Pods of a Job may be refused, as when its ServiceAccount is missing or a quota is used up.
const REFUSED_MAX: Duration = Duration::from_secs(10);
/// The longest time between two looks at a hook that no watch reports a change of.
const LOOK_INTERVAL_MAX: Duration = Duration::from_secs(60);

fn now() -> Time {
    Time(Timestamp::now().as_millisecond().unsigned_abs())
}

/// How long a run has been watched, and whether its containers should have started by now.
#[derive(Clone, Copy)]
struct Watch {
    waited: Duration,
    is_overdue: bool,
}

impl Run<'_> {
    /// Waits for the end of a run in the journal, and settles it.
    pub(super) async fn await_earlier_hook(
        &self,
        attempt: &ChangeAttempt,
        run: &JournalEntry,
    ) -> Result<(), ReleaseError> {
        let target = &run.target;
        let request = &attempt.request;
        let relation = request.relation_to(run);
        let watch = Watch { waited: Duration::ZERO, is_overdue: self.is_overdue(attempt, run) };
        let (state, sighting) = match relation.at_first_look(self.state_of(run, watch).await?) {
            RunState::Running => {
                if relation.is_same_work() {
                    self.chronicle.journal().claim(request, target);
                    self.chronicle.write(Moment::JournalChanged).await;
                }
                (self.last_state_of(attempt, run, relation).await?, Sighting::Running)
            }
            RunState::Gone => (self.chronicle.journal().state_without_object(run), Sighting::Stopped),
            state if run.is_overtaken => (state, Sighting::Overtaken),
            state => (state, Sighting::Stopped),
        };
        let is_own = request.answers_for(run) || (relation.is_same_work() && sighting == Sighting::Running);
        if let Some((uid, start)) = state.failure().filter(|_| is_own) {
            self.count_failure(target, uid, start);
        }
        let is_exceeded =
            self.chronicle.journal().failures_of(request).is_some_and(|it| attempt.retry_limit.is_exceeded_by(it));
        let retries = if is_exceeded { RetryBudget::UsedUp } else { RetryBudget::Available };
        let failure = |why| ReleaseError::HookFailed { target: Box::new(target.clone()), event: run.event, why };
        match relation.decide(state, sighting, retries) {
            Decision::TimeOut => return Err(self.outlasted_by(target)),
            Decision::ReportFailure { uid, why } => {
                if let Some((_, hook)) = self.plan.running_hooks().find(|(_, it)| it.target == *target) {
                    self.log_output_of(&hook.object, target, &uid).await;
                }
                return Err(failure(why));
            }
            Decision::ReportObstacle => return Err(failure("its Pods crash or cannot start".to_owned())),
            Decision::AcceptSuccess => {
                self.chronicle.journal().succeed(target);
            }
            Decision::Replace { uid } => {
                self.tell(Progress::Deleting { target: target.clone() });
                self.chronicle.journal().identify(target, None);
                self.chronicle.write(Moment::JournalChanged).await;
                self.delete_applied(target, Some(uid), Propagation::Background).await?;
            }
            Decision::Forget => self.cluster.let_expire(run, &self.options.manager, |_| true).await,
        }
        self.chronicle.journal().forget(target);
        Ok(())
    }

    /// Waits for a Job or Pod that a hook is about to replace. The journal lacks one that Helm has started, for example.
    pub(super) async fn await_replaced_hook(
        &self,
        attempt: &ChangeAttempt,
        event: HookEvent,
        hook: &HelmHook,
    ) -> Result<(), ReleaseError> {
        let run = JournalEntry::new("", event, hook, Time::default());
        if self.state_of(&run, Watch { waited: Duration::ZERO, is_overdue: true }).await? != RunState::Running {
            return Ok(());
        }
        let last_state = self.last_state_of(attempt, &run, Relation::OtherWork);
        match self.options.cancel.run_until_cancelled(last_state).await.ok_or(ReleaseError::Cancelled)?? {
            RunState::Running => Err(self.outlasted_by(&hook.target)),
            _ => Ok(()),
        }
    }

    fn outlasted_by(&self, hook: &ObjectRef) -> ReleaseError {
        self.timed_out(vec![(hook.clone(), "it has not finished".to_owned())])
    }

    fn is_overdue(&self, attempt: &ChangeAttempt, run: &JournalEntry) -> bool {
        if attempt.request.shares_work_with(run) {
            attempt.is_patient && Instant::now() >= self.until
        } else {
            now() >= run.deadline
        }
    }

    /// Follows a running hook until it stops, or until this attempt may wait no longer.
    async fn last_state_of(
        &self,
        attempt: &ChangeAttempt,
        run: &JournalEntry,
        relation: Relation,
    ) -> Result<RunState, ReleaseError> {
        let target = &run.target;
        let begun = Instant::now();
        let whose = if relation.is_same_work() { "attempt" } else { "change" };
        self.tell(Progress::Waiting { target: target.clone(), why: format!("an earlier {whose} has started it") });
        // The timeout fails a change once. Failing it again would only add revisions, and could roll back a sound version.
        let outwaits = attempt.is_patient && relation != Relation::Resumed;
        let show_wait = |hook: Option<&ObjectRef>| {
            attempt
                .progress
                .send_if_modified(|it| std::mem::replace(&mut it.earlier_hook, hook.cloned()).as_ref() != hook);
        };
        let mut changes = self.cluster.hook_changes(target);
        let mut seen = RunState::Running;
        while relation.while_waiting(seen.clone()) == RunState::Running {
            let is_late = Instant::now() >= self.until;
            let is_worth_waiting = outwaits && seen == RunState::Running;
            if is_late && !is_worth_waiting {
                break;
            }
            show_wait((is_late || !relation.is_same_work()).then_some(target));
            // Only an Event shows that the Pods of a Job are refused. The time between two looks for one doubles.
            let next_look = Instant::now() + begun.elapsed().clamp(REFUSED_MAX, LOOK_INTERVAL_MAX);
            let _ =
                tokio::time::timeout_at(if is_late { next_look } else { next_look.min(self.until) }, changes.next())
                    .await;
            let watch = Watch { waited: begun.elapsed(), is_overdue: self.is_overdue(attempt, run) };
            seen = self.state_of(run, watch).await?;
        }
        show_wait(None);
        Ok(match relation.while_waiting(seen) {
            // As in the attempt that has started it. Without its UID, the time tells it from other failures.
            RunState::Gone if relation.is_same_work() => {
                let uid = run.uid.clone().unwrap_or_else(|| now().0.to_string());
                RunState::Failed { uid, why: "it was deleted while running".to_owned() }
            }
            state => state,
        })
    }

    async fn state_of(&self, run: &JournalEntry, watch: Watch) -> Result<RunState, ReleaseError> {
        let is_of_run = |live: &Value| {
            let created = metadata(live, "creationTimestamp").and_then(|it| it.parse::<Timestamp>().ok());
            foreign_owner(self.application(), &run.target, live, false).is_none()
                && matches!(run.target.gvk.kind.as_str(), "Job" | "Pod")
                && created.map(Timestamp::as_second) >= run.started_unix_s
        };
        let Some(live) = self.cluster.get(&run.target).await?.filter(is_of_run) else { return Ok(RunState::Gone) };
        let uid = metadata(&live, "uid").unwrap_or_default().to_owned();
        Ok(match outcome(&live) {
            Verdict::Done => RunState::Succeeded,
            Verdict::Failed(why) => RunState::Failed { uid, why },
            _ => match self.obstacle(&run.target, &live, &uid, watch).await {
                Some(obstacle) => RunState::CannotStart { uid, obstacle },
                None => RunState::Running,
            },
        })
    }

    /// Returns `None` unless the cluster reports that no container of an unfinished hook runs.
    async fn obstacle(&self, target: &ObjectRef, hook: &Value, uid: &str, watch: Watch) -> Option<Obstacle> {
        let pods = self.cluster.pods_of(target, uid).await.ok()?;
        let has_counted = |what: &str| hook["status"][what].as_u64() > Some(0);
        let has_started = has_counted("succeeded") || has_counted("failed") || pods.iter().any(has_run_container);
        if !pods.is_empty() && pods.iter().all(|pod| !runs_container(pod) && !troubles(target, pod).is_empty()) {
            return Some(Obstacle::FailingPods(if has_started { HookStart::Started } else { HookStart::NeverStarted }));
        }
        if has_started || (pods.is_empty() && has_counted("active")) {
            return None;
        }
        if watch.is_overdue {
            return Some(Obstacle::Overdue);
        }
        if !pods.is_empty() || watch.waited < REFUSED_MAX {
            return None;
        }
        let warnings = self.cluster.warnings_of(&target.namespace, uid).await.unwrap_or_default();
        warnings.iter().any(|it| it["reason"] == "FailedCreate").then_some(Obstacle::RefusedPods)
    }

    pub(super) fn count_failure(&self, target: &ObjectRef, uid: &str, start: HookStart) {
        if let Some(attempt) = self.operation.attempt {
            self.chronicle.journal().count_failure(&attempt.request, target, uid, start, now());
        }
    }

    pub(super) fn add_to_journal(&self, attempt: &ChangeAttempt, event: HookEvent, hook: &HelmHook) {
        let deadline = now().after(self.until.saturating_duration_since(Instant::now()));
        let mut journal = self.chronicle.journal();
        journal.forget(&hook.target);
        journal.runs.push(JournalEntry {
            change: attempt.request.change().to_owned(),
            ..JournalEntry::new(attempt.request.work(), event, hook, deadline)
        });
    }

    /// Forgets the successes of Jobs whose volume, Secret or ConfigMap is gone, as when its delete policy has removed it.
    pub(super) async fn repeat_hooks_without_output(&self) -> Result<(), ReleaseError> {
        for (&event, hooks) in &self.plan.hooks {
            let outputs = self.chronicle.journal().possible_outputs(event, hooks);
            for index in outputs {
                let live = self.cluster.get(&hooks[index].target).await?;
                if live.is_none_or(|it| metadata(&it, "deletionTimestamp").is_some()) {
                    self.chronicle.journal().forget_successes_after(event, hooks, index);
                    break;
                }
            }
        }
        Ok(())
    }

    /// The object with which a hook of the plan has succeeded in an earlier attempt.
    pub(super) fn earlier_success(&self, event: HookEvent, index: usize) -> Option<ObjectRef> {
        self.chronicle.journal().success_of(event, self.plan.hooks.get(&event)?, index).map(|it| it.target.clone())
    }

    /// Whether a later hook of the same event has succeeded in an earlier attempt.
    pub(super) fn precedes_earlier_success(&self, event: HookEvent, hook: &HelmHook) -> bool {
        let mut later = self.plan.hooks.get(&event).into_iter().flatten().enumerate().skip_while(|(_, it)| *it != hook);
        later.any(|(index, _)| self.earlier_success(event, index).is_some())
    }

    /// The plan applies the delete policy only to the name that the hook has now.
    pub(super) async fn skip_hook(&self, hook: &HelmHook, earlier: ObjectRef) -> Result<Ended, ReleaseError> {
        if earlier != hook.target && hook.is_deleted_by(DeletePolicy::HookSucceeded) {
            self.delete_applied(&earlier, None, Propagation::Background).await?;
        }
        Ok(Ended::left("it has succeeded in an earlier attempt with the same inputs"))
    }

    /// Deletes an object that has succeeded, once the record says that it has.
    pub(super) async fn delete_finished(
        &self,
        target: &ObjectRef,
        uid: Option<String>,
        propagation: Propagation,
    ) -> Result<Ended, ReleaseError> {
        self.chronicle.write(Moment::JournalChanged).await;
        if self.options.cancel.is_cancelled() {
            return Err(ReleaseError::Cancelled);
        }
        self.delete_applied(target, uid, propagation).await
    }
}
