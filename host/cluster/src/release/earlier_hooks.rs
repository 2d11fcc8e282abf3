//! Waits for the Helm hooks that an earlier attempt has left running, and skips those that have succeeded.

use std::time::Duration;

use barbless_domain::identity::ObjectRef;
use barbless_domain::operation::Propagation;
use barbless_domain::queue::Time;
use barbless_domain::release::earlier_run::{Decision, Obstacle, Relation, RetryBudget, RunState, Sighting};
use barbless_domain::release::hook_journal::JournalEntry;
use barbless_domain::release::{DeletePolicy, HelmHook, HookEvent};
use futures::StreamExt as _;
use jiff::Timestamp;
use serde_json::Value;
use tokio::time::Instant;

use super::deploy::Moment;
use super::pods::runs_container;
use super::pods::troubles;
use super::waiter::{Verdict, outcome};
use super::{Ended, Progress, ReleaseError, Run, foreign_owner};
use crate::ChangeAttempt;
use crate::request::metadata;

/// How long the Pods of a Job may be refused, as when its ServiceAccount is missing or a quota is used up.
const REFUSED_MAX: Duration = Duration::from_secs(10);

fn now() -> Time {
    Time(Timestamp::now().as_millisecond().unsigned_abs())
}

fn relation(attempt: &ChangeAttempt, run: &JournalEntry) -> Relation {
    let is_same_change = run.change == attempt.change;
    if run.work == attempt.work {
        if is_same_change && attempt.is_first_try { Relation::Resumed } else { Relation::SameWork }
    } else if attempt.is_follow_up || (is_same_change && !run.change.is_empty()) {
        Relation::FollowUp
    } else {
        Relation::NewerChange
    }
}

impl Run<'_> {
    /// Waits for the end of a run. Only a newer change goes on without it, at the deadline of the run.
    pub(super) async fn await_earlier_hook(
        &self,
        attempt: &ChangeAttempt,
        run: &JournalEntry,
    ) -> Result<(), ReleaseError> {
        let target = &run.target;
        let relation = relation(attempt, run);
        let (state, sighting) = match relation.at_first_look(self.state_of(run, Duration::ZERO).await?) {
            RunState::Running => (self.last_state_of(attempt, run, relation).await?, Sighting::Running),
            state if run.is_overtaken => (state, Sighting::Overtaken),
            state => (state, Sighting::Stopped),
        };
        attempt.progress.send_modify(|it| it.earlier_hook = None);

        if let RunState::Failed { uid, .. } | RunState::CannotStart { uid, .. } = &state
            && relation.is_same_work()
            && attempt.retry_limit.covers(&run.change)
        {
            self.count_failure(target, uid);
        }
        let is_exceeded = attempt.retry_limit.is_exceeded(&self.chronicle.journal());
        let retries = if is_exceeded { RetryBudget::UsedUp } else { RetryBudget::Available };
        let failure = |why| ReleaseError::HookFailed { target: Box::new(target.clone()), event: run.event, why };
        match relation.decide(state, sighting, retries) {
            Decision::TimeOut => return Err(self.timed_out(vec![(target.clone(), "it has not finished".to_owned())])),
            Decision::ReportFailure { uid, why } => {
                if let Some((_, hook)) = self.plan.running_hooks().find(|(_, it)| it.target == *target) {
                    self.log_output_of(&hook.object, target, &uid).await;
                }
                return Err(failure(why));
            }
            Decision::ReportObstacle => return Err(failure("its Pods crash or cannot start".to_owned())),
            Decision::Overtake => {
                self.chronicle.journal().set_overtaken(target, true);
                return Ok(());
            }
            Decision::AcceptSuccess => {
                self.chronicle.journal().succeed(target);
            }
            Decision::Replace { uid } => {
                self.tell(Progress::Deleting { target: target.clone() });
                self.delete_applied(target, Some(uid), Propagation::Background).await?;
            }
            Decision::Forget => {}
        }
        self.chronicle.journal().forget(target);
        Ok(())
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
        let (deadline, until) = if relation == Relation::NewerChange {
            (run.deadline, begun + Duration::from_millis(run.deadline.0.saturating_sub(now().0)))
        } else {
            (attempt.deadline, self.until)
        };
        if begun < until {
            let is_own = relation.is_same_work();
            let whose = if is_own { "attempt" } else { "change" };
            self.tell(Progress::Waiting { target: target.clone(), why: format!("an earlier {whose} has started it") });
            attempt.progress.send_modify(|it| it.earlier_hook = (!is_own).then(|| (target.clone(), deadline)));
            if is_own {
                self.chronicle.journal().set_overtaken(target, false);
            }
        }
        let mut state = RunState::Running;
        let mut changes = self.cluster.hook_changes(target);
        while state == RunState::Running && Instant::now() < until {
            // Only an Event shows that the Pods of a Job are refused. The time between two looks for one doubles.
            let next_look = Instant::now() + begun.elapsed().max(REFUSED_MAX);
            let _ = tokio::time::timeout_at(until.min(next_look), changes.next()).await;
            state = relation.while_waiting(self.state_of(run, begun.elapsed()).await?);
        }
        Ok(state)
    }

    async fn state_of(&self, run: &JournalEntry, waited: Duration) -> Result<RunState, ReleaseError> {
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
            _ => match self.obstacle(&run.target, &live, &uid, waited).await {
                Some(obstacle) => RunState::CannotStart { uid, obstacle },
                None => RunState::Running,
            },
        })
    }

    /// Returns `None` unless the cluster reports that no container of an unfinished hook runs.
    async fn obstacle(&self, target: &ObjectRef, hook: &Value, uid: &str, waited: Duration) -> Option<Obstacle> {
        let pods = self.cluster.pods_of(target, uid).await.ok()?;
        if !pods.is_empty() {
            let all_fail = pods.iter().all(|pod| !runs_container(pod) && !troubles(target, pod).is_empty());
            return all_fail.then_some(Obstacle::FailingPods);
        }
        let has_had_pods = ["active", "succeeded", "failed"].iter().any(|it| hook["status"][it].as_u64() > Some(0));
        if has_had_pods || waited < REFUSED_MAX {
            return None;
        }
        let warnings = self.cluster.warnings_of(&target.namespace, uid).await.unwrap_or_default();
        warnings.iter().any(|it| it["reason"] == "FailedCreate").then_some(Obstacle::RefusedPods)
    }

    pub(super) fn count_failure(&self, target: &ObjectRef, uid: &str) {
        if let Some(attempt) = &self.cluster.attempt {
            self.chronicle.journal().count_failure(&attempt.retry_limit, target, uid, now());
        }
    }

    pub(super) fn add_to_journal(&self, attempt: &ChangeAttempt, event: HookEvent, hook: &HelmHook) {
        let deadline = now().after(self.until.saturating_duration_since(Instant::now()));
        let mut journal = self.chronicle.journal();
        journal.forget(&hook.target);
        journal.runs.push(JournalEntry {
            change: attempt.change.clone(),
            ..JournalEntry::new(&attempt.work, event, hook, deadline)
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
