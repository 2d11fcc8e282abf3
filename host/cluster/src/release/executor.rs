//! Carries a plan out: begins steps as they become free, waits for objects, and ends in good order.

use std::collections::{BTreeMap, BTreeSet};

use barbless_package::error::outage::is_outage;
use barbless_package::identity::ObjectRef;
use barbless_package::limits::{TIMEOUT_NAMES, TRACKING_INTERVAL};
use barbless_release::release::conflict::{own_rules, take_object};
use barbless_release::release::earlier_run::Relation;
use barbless_release::release::hook_journal::HookStart;
use barbless_release::release::hook_journal::ObjectStage;
use barbless_release::release::secret_edits::unchanged_keys;
use barbless_release::release::tracking::Tracking;
use barbless_release::release::{
    DeleteCause, Directives, Execution, HelmHook, HookEvent, Outcome, Plan, Readiness, ReleaseAction, Step, StepId,
    StepState, Work,
};
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use serde_json::Value;
use tokio::sync::{OnceCell, mpsc, oneshot};
use tokio::time::Instant;

use super::deploy::{Moment, ReleaseRecorder};
use super::waiter::{Ask, Goal, Verdict, Waiter, Waiting, Wanted, established, finalizers, still_runs};
use super::{Change, Ended, Progress, ReleaseError, ReleaseOperation, ReleaseOptions, ReleaseWriter, Remaining, Run};
use crate::error::Error;
use crate::limits::{CLEAN_UP, DRAIN, LATE_FINISH, PARALLEL};
use crate::record::HookPhase;
use crate::request::metadata;

/// What an apply did.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Applied {
    /// Every object of the release that was applied, in order, with what was done to it.
    pub objects: Vec<(ObjectRef, Change)>,
    /// What was deleted because the release dropped it.
    pub pruned: Vec<ObjectRef>,
    /// What was left alone, with the reason.
    pub left: Vec<(ObjectRef, String)>,
    /// What failed although the release went on, with the reason.
    pub tolerated: Vec<(ObjectRef, String)>,
}

/// What a removal did.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Removed {
    /// What was deleted and is observed gone.
    pub deleted: Vec<ObjectRef>,
    /// What was left, with the reason.
    pub left: Vec<(ObjectRef, String)>,
}

impl ReleaseWriter<'_> {
    /// Carries out a plan that applies, without a release record.
    ///
    /// # Guarantees
    /// Nothing is written if an object exists that is somebody else's. Fields of other managers are not taken.
    ///
    /// # Errors
    /// See [`ReleaseError`]. What was applied before the error stays.
    pub async fn apply_release(self, plan: &Plan, options: &ReleaseOptions) -> Result<Applied, ReleaseError> {
        let operation = self.operation(None, &[]);
        let prepared = Box::pin(operation.prepare(plan, options, false)).await?;
        operation.carry_out_prepared(plan, options, prepared, ReleaseRecorder::default()).await
    }

    /// Carries out the plan of a removal. Objects that are somebody else's, or that the resource policy keeps, are left.
    ///
    /// # Errors
    /// [`ReleaseError::Remaining`] if objects are still there when the time is up, with the finalizers that hold them;
    /// otherwise see [`ReleaseError`].
    pub async fn uninstall(self, plan: &Plan, options: &ReleaseOptions) -> Result<Removed, ReleaseError> {
        let applied = self.apply_release(plan, options).await?;
        Ok(Removed { deleted: applied.pruned, left: applied.left })
    }
}

impl ReleaseOperation<'_> {
    /// Looks at what is there. Nothing is written. With `take_over`, objects of Helm's release of the same name are ours.
    pub(super) async fn prepare(
        &self,
        plan: &Plan,
        options: &ReleaseOptions,
        take_over: bool,
    ) -> Result<Prepared, ReleaseError> {
        let started = Instant::now();
        let mut prepared = Prepared { started, live: BTreeMap::new(), unchanged_keys: BTreeMap::new() };
        if plan.action != ReleaseAction::Uninstall {
            let (asks, _asked) = mpsc::channel(1);
            let run = Run::new(*self, plan, options, prepared.clone(), asks, ReleaseRecorder::default());
            prepared.live = run.in_time(run.owned_objects(take_over)).await?;
            for it in &plan.objects {
                if let Some((keys, live)) = self.generated_keys(&it.target).zip(prepared.live.get(&it.target)) {
                    prepared.unchanged_keys.insert(it.target.clone(), unchanged_keys(&it.object, keys, live));
                }
                super::resize::needs_replacement(plan, &it.target, &it.object, prepared.live.get(&it.target))?;
            }
        }
        Ok(prepared)
    }

    /// Waits for the hooks that earlier attempts have left running, and then looks again at what is there.
    pub(super) async fn after_earlier_hooks(
        &self,
        plan: &Plan,
        options: &ReleaseOptions,
        prepared: Prepared,
        recorder: &ReleaseRecorder,
        take_over: bool,
    ) -> Result<Prepared, ReleaseError> {
        let unfinished = Vec::from_iter(recorder.journal().unfinished().cloned());
        let Some(attempt) = self.attempt.filter(|_| !unfinished.is_empty()) else { return Ok(prepared) };
        let mut started = prepared.started;
        let unchanged_keys = prepared.unchanged_keys.clone();
        let run = Run::new(*self, plan, options, prepared, mpsc::channel(1).0, recorder.clone());
        for entry in &unfinished {
            options
                .cancel
                .run_until_cancelled(run.await_earlier_hook(attempt, entry))
                .await
                .ok_or(ReleaseError::Cancelled)??;
            // Only the time that a hook takes within the timeout of its own request counts against this attempt.
            let is_outside_timeout = match attempt.request.relation_to(entry) {
                Relation::Resumed => false,
                Relation::SameWork => attempt.is_patient,
                Relation::OtherWork => true,
            };
            if is_outside_timeout {
                started = Instant::now();
            }
        }
        recorder.journal().proceed_with(&attempt.request);
        recorder.write(Moment::JournalChanged).await;
        Ok(Prepared { started, unchanged_keys, ..Box::pin(self.prepare(plan, options, take_over)).await? })
    }

    /// Carries out a plan over what was there.
    pub(super) async fn carry_out_prepared(
        &self,
        plan: &Plan,
        options: &ReleaseOptions,
        prepared: Prepared,
        chronicle: ReleaseRecorder,
    ) -> Result<Applied, ReleaseError> {
        // A step asks once at a time, and so many work at once.
        let (asks, asked) = mpsc::channel(PARALLEL);
        let run = Run::new(*self, plan, options, prepared, asks, chronicle);
        Box::pin(run.repeat_hooks_without_output()).await?;
        let mut performance = PlanExecutor::new(&run, asked);
        Box::pin(performance.perform()).await?;
        Ok(summary(&performance.execution))
    }
}

/// What was there before anything was written.
#[derive(Clone)]
pub(super) struct Prepared {
    started: Instant,
    /// The objects of the plan, by reference.
    live: BTreeMap<ObjectRef, Value>,
    /// See [`unchanged_keys`]. They are from before the wait for the hooks of earlier attempts.
    unchanged_keys: BTreeMap<ObjectRef, BTreeSet<String>>,
}

impl<'a> Run<'a> {
    fn new(
        operation: ReleaseOperation<'a>,
        plan: &'a Plan,
        options: &'a ReleaseOptions,
        prepared: Prepared,
        asks: mpsc::Sender<Ask>,
        chronicle: ReleaseRecorder,
    ) -> Self {
        let mut rules = options.rules.clone();
        rules.extend(own_rules(&plan.objects));
        let Prepared { started, live, unchanged_keys } = prepared;
        let imported = live
            .iter()
            .filter(|(target, object)| operation.policy.unowned_objects.imports(&plan.application, target, object));
        rules.extend(imported.map(|(target, _)| take_object(target)));
        let until = started + options.deadline;
        Self {
            cluster: operation.cluster,
            operation,
            plan,
            options,
            started,
            until,
            live,
            unchanged_keys,
            asks,
            rules,
            chronicle,
            removal: OnceCell::new(),
        }
    }

    /// The first object is about to be removed.
    async fn removal_begins(&self) {
        self.removal.get_or_init(|| self.chronicle.write(Moment::RemovalBegins)).await;
    }
}

/// What an operation did.
fn summary(execution: &Execution<'_>) -> Applied {
    let plan = execution.plan();
    let mut applied = Applied::default();
    for target in &plan.kept {
        applied.left.push((target.clone(), plan.why_kept(target).to_owned()));
    }
    let mut objects: BTreeMap<usize, Change> = BTreeMap::new();
    for (step, state) in execution.states() {
        let StepState::Completed(outcome) = state else { continue };
        let Some(target) = plan.target_of(step) else { continue };
        match (&step.work, outcome) {
            (_, Outcome::Tolerated(why)) => applied.tolerated.push((target.clone(), why.clone())),
            (
                Work::Apply { .. } | Work::Hook { .. } | Work::Delete { .. } | Work::Define { .. },
                Outcome::Left(why),
            ) => {
                applied.left.push((target.clone(), why.clone()));
            }
            (Work::Apply { object }, outcome) => {
                if let Some(change) = change_of(outcome) {
                    objects.insert(*object, change);
                }
            }
            (Work::Delete { cause: DeleteCause::Dropped | DeleteCause::Removed, .. }, Outcome::Deleted) => {
                applied.pruned.push(target.clone());
            }
            _ => {}
        }
    }
    let named =
        objects.into_iter().filter_map(|(index, change)| Some((plan.objects.get(index)?.target.clone(), change)));
    applied.objects = named.collect();
    applied
}

fn change_of(outcome: &Outcome) -> Option<Change> {
    match outcome {
        Outcome::Created => Some(Change::Created),
        Outcome::Configured => Some(Change::Configured),
        Outcome::Unchanged => Some(Change::Unchanged),
        Outcome::Recreated => Some(Change::Recreated),
        Outcome::Deleted | Outcome::Done | Outcome::Left(_) | Outcome::Tolerated(_) => None,
    }
}

impl Run<'_> {
    /// Work before the first step, bounded as all of it is.
    async fn in_time<T>(&self, work: impl Future<Output = Result<T, ReleaseError>>) -> Result<T, ReleaseError> {
        let work = Box::pin(work);
        tokio::select! {
            biased;
            () = self.options.cancel.cancelled() => Err(ReleaseError::Cancelled),
            outcome = tokio::time::timeout_at(self.until, work) => {
                outcome.unwrap_or_else(|_| Err(self.timed_out(Vec::new())))
            }
        }
    }

    /// The error of a time that is up, naming the first few of those waited for.
    pub(super) fn timed_out(&self, mut pending: Vec<(ObjectRef, String)>) -> ReleaseError {
        let more = pending.len().saturating_sub(TIMEOUT_NAMES);
        pending.truncate(TIMEOUT_NAMES);
        ReleaseError::TimedOut { after: self.started.elapsed(), pending, more }
    }
}

/// Why no more steps begin.
enum Stop {
    Failed,
    Cancelled,
    TimeUp,
}

/// A step, and how its work ends.
type StepWork<'r> = BoxFuture<'r, (StepId, Result<Ended, ReleaseError>)>;
/// What is waited for, and the object as it is.
type Look<'r> = BoxFuture<'r, (Waiting, Result<Option<Value>, Error>)>;
/// Told that what was asked for has come about, or why it will not.
type Answer = oneshot::Sender<Result<(), String>>;

/// A plan that is being carried out.
struct PlanExecutor<'r> {
    run: &'r Run<'r>,
    execution: Execution<'r>,
    waiter: Waiter<'r>,
    /// Steps that make requests.
    work: FuturesUnordered<StepWork<'r>>,
    /// Steps that wait for objects of others: they may take long, and take no place from the rest.
    awaits: FuturesUnordered<StepWork<'r>>,
    /// Looks at what is doubtful.
    looks: FuturesUnordered<Look<'r>>,
    asked: mpsc::Receiver<Ask>,
    /// Who waits in the middle of a step.
    answers: BTreeMap<u64, (StepId, Answer)>,
    asks: u64,
    /// What was applied, as it was then.
    applied: BTreeMap<ObjectRef, Value>,
    /// What was deleted, with its UID unless it went at once.
    deleted: BTreeMap<ObjectRef, Option<String>>,
    errors: Vec<ReleaseError>,
    /// When it may be told again how far it is.
    tell_at: Option<Instant>,
}

impl<'r> PlanExecutor<'r> {
    fn new(run: &'r Run<'r>, asked: mpsc::Receiver<Ask>) -> Self {
        Self {
            run,
            execution: Execution::new(run.plan),
            waiter: Waiter::new(run),
            work: FuturesUnordered::new(),
            awaits: FuturesUnordered::new(),
            looks: FuturesUnordered::new(),
            asked,
            answers: BTreeMap::new(),
            asks: 0,
            applied: BTreeMap::new(),
            deleted: BTreeMap::new(),
            errors: Vec::new(),
            tell_at: None,
        }
    }

    async fn perform(&mut self) -> Result<(), ReleaseError> {
        let result = self.carry_out().await;
        self.tell_how_far();
        result
    }

    async fn carry_out(&mut self) -> Result<(), ReleaseError> {
        let run = self.run;
        let mut until = run.until;
        let mut last_begun = Instant::now();
        let stop = loop {
            let under_way = self.work.len();
            self.begin();
            if self.work.len() > under_way {
                last_begun = Instant::now();
            }
            if self.execution.is_complete() {
                return Ok(());
            }
            if !self.errors.is_empty() {
                break Stop::Failed;
            }
            if self.tell_at.is_none_or(|at| at <= Instant::now()) {
                self.tell_how_far();
            }
            let idle_at = self.waiter.idle_at();
            tokio::select! {
                biased;
                () = run.options.cancel.cancelled() => break Stop::Cancelled,
                () = tokio::time::sleep_until(until) => {
                    let waited = last_begun.elapsed();
                    let is_stalled = self.awaits_only_responses() && waited >= DRAIN;
                    let have_waits_ended = Box::pin(self.read_again(self.waiter.all())).await?;
                    if have_waits_ended || (is_stalled && until == run.until) {
                        until = Instant::now() + LATE_FINISH;
                    } else if is_stalled {
                        // The connection is late, and the release may be healthy.
                        let object = run.application().to_string();
                        return Err(Error::TimedOut { action: "apply", object, waited }.into());
                    } else {
                        break Stop::TimeUp;
                    }
                }
                Some((step, ended)) = self.work.next() => self.ended(step, ended),
                Some((step, ended)) = self.awaits.next() => self.ended(step, ended),
                Some((who, found)) = self.looks.next() => self.looked(who, found),
                Some(ask) = self.asked.recv() => self.ask(ask),
                (source, event) = self.waiter.next() => {
                    for (who, verdict) in self.waiter.take(&source, event) {
                        self.judge(who, verdict);
                    }
                }
                // What has changed since it was told is told.
                () = tokio::time::sleep_until(self.tell_at.unwrap_or(run.until)) => {}
                () = tokio::time::sleep_until(idle_at.unwrap_or(run.until)), if idle_at.is_some() => {
                    let idle = self.waiter.idle(Instant::now());
                    Box::pin(self.read_again(idle.iter().map(|(who, _)| *who).collect())).await?;
                    for (who, why) in idle {
                        self.judge(who, Verdict::Failed(why));
                    }
                }
            }
        };
        Err(self.stop(&stop).await)
    }

    /// Whether nothing but the responses to requests is waited for.
    fn awaits_only_responses(&self) -> bool {
        !self.work.is_empty() && self.awaits.is_empty() && self.waiter.all().is_empty()
    }

    /// Reads the objects of these waits, because their watch may be silent. Returns whether that has ended all of them.
    ///
    /// Fails if no read gets a response. The objects may be healthy, so nothing counts as failed, and nothing is cleaned up.
    async fn read_again(&mut self, waits: Vec<Waiting>) -> Result<bool, Error> {
        let mut unread =
            BTreeMap::from_iter(waits.iter().filter_map(|who| Some((*who, self.waiter.target(*who)?.clone()))));
        let cluster = self.run.cluster;
        let begun = Instant::now();
        // The first attempt may get the dead connection.
        for patience in [DRAIN, 3 * DRAIN] {
            let looks = unread
                .clone()
                .into_iter()
                .map(|(who, target)| async move { (who, cluster.get(&target).await) }.boxed());
            let looks: Vec<Look<'r>> = looks.collect();
            let mut looks = futures::stream::iter(looks).buffer_unordered(PARALLEL);
            let deadline = Instant::now() + patience;
            while let Ok(Some((who, found))) = tokio::time::timeout_at(deadline, looks.next()).await {
                if found.as_ref().is_err_and(|it| is_outage(it.reason())) {
                    continue;
                }
                unread.remove(&who);
                let verdict = found.ok().and_then(|it| self.waiter.confirmed(who, it.as_ref()));
                // The reason of a wait stays, because it may say what is wrong with the watch.
                if let Some(verdict @ (Verdict::Done | Verdict::Failed(_))) = verdict {
                    self.judge(who, verdict);
                }
            }
        }
        if let Some(target) = unread.values().next().filter(|_| unread.len() == waits.len()) {
            return Err(Error::TimedOut { action: "read", object: target.to_string(), waited: begun.elapsed() });
        }
        for who in unread.into_keys() {
            self.judge(who, Verdict::Pending("its state is unknown: the API server does not respond".to_owned()));
        }
        Ok(!waits.is_empty() && waits.iter().all(|who| self.waiter.target(*who).is_none()))
    }

    /// Tells how far it is, to whoever wants to know.
    fn tell_how_far(&mut self) {
        let run = self.run;
        self.tell_at = Some(Instant::now() + TRACKING_INTERVAL);
        let is_left = |(step, state): (&Step, &StepState)| {
            matches!(step.work, Work::Apply { .. }) && !matches!(state, StepState::Completed(_))
        };
        let steps = Vec::from_iter(self.execution.states());
        let last_object = steps.iter().rposition(|(step, _)| matches!(step.work, Work::Apply { .. })).unwrap_or(0);
        let is_passed = |(step, state): &(&Step, &StepState)| {
            !matches!(step.work, Work::Hook { .. } | Work::HookEnd { .. }) || matches!(state, StepState::Completed(_))
        };
        if let Some(attempt) = run.operation.attempt.filter(|_| steps[..last_object].iter().all(is_passed)) {
            attempt.progress.send_if_modified(|it| !std::mem::replace(&mut it.has_passed_early_hooks, true));
        }
        if let Some(attempt) = run.operation.attempt
            && !self.execution.states().any(is_left)
        {
            attempt.progress.send_if_modified(|it| !std::mem::replace(&mut it.has_applied_objects, true));
            if run.plan.action.applies() {
                run.chronicle.journal().objects = ObjectStage::Applied;
            }
        }
        if run.options.tracking.is_closed() {
            return;
        }
        let is_absent = |target: &ObjectRef| run.plan.action.applies() && !run.live.contains_key(target);
        let now = Tracking::of_execution(&self.execution, is_absent);
        run.options.tracking.send_if_modified(|told| {
            let is_news = *told != now;
            *told = now;
            is_news
        });
    }

    /// Begins what may begin.
    fn begin(&mut self) {
        loop {
            let room = PARALLEL.saturating_sub(self.work.len());
            let steps = self.execution.start(room);
            if steps.is_empty() {
                return;
            }
            for step in steps {
                self.begin_step(step);
            }
        }
    }

    fn begin_step(&mut self, step: &'r Step) {
        let (run, id) = (self.run, step.id);
        match &step.work {
            Work::Stage { .. } => self.execution.complete(id, Outcome::Done),
            Work::Define { definition } => match run.plan.definitions.get(*definition) {
                Some(it) => {
                    let defined = run.define(id, &it.target, &it.object, run.live.get(&it.target));
                    self.work.push(async move { (id, defined.await) }.boxed());
                }
                None => self.execution.complete(id, Outcome::Done),
            },
            Work::Apply { object } => match run.plan.objects.get(*object) {
                Some(object) => self.work.push(async move { (id, run.apply(id, object).await) }.boxed()),
                None => self.execution.complete(id, Outcome::Done),
            },
            Work::Hook { event, hook: index } => match run.plan.hook(*event, *index) {
                Some(hook) => {
                    let work = match run.earlier_success(*event, *index) {
                        Some(earlier) => run.skip_hook(hook, earlier).boxed(),
                        None => {
                            run.tell(Progress::HookStarted { target: hook.target.clone(), event: *event });
                            run.hook(id, *event, hook).boxed()
                        }
                    };
                    self.work.push(async move { (id, work.await) }.boxed());
                }
                None => self.execution.complete(id, Outcome::Done),
            },
            Work::Delete { target, propagation, cause } => {
                let uid = match cause {
                    DeleteCause::Succeeded => (self.applied.get(target))
                        .filter(|it| super::other_release(run.application(), it).is_none())
                        .and_then(|it| metadata(it, "uid")),
                    DeleteCause::Dropped | DeleteCause::Removed => None,
                };
                let uid = uid.map(str::to_owned);
                let work = async move {
                    let ended = match cause {
                        DeleteCause::Succeeded => run.delete_finished(target, uid, *propagation).await,
                        DeleteCause::Dropped => match run.await_dropped_job(id, target).await {
                            Ok(()) => run.delete(target, *propagation).await,
                            Err(error) => Err(error),
                        },
                        DeleteCause::Removed => {
                            run.removal_begins().await;
                            run.delete(target, *propagation).await
                        }
                    };
                    (id, ended)
                };
                self.work.push(work.boxed());
            }
            Work::Await { external } => {
                self.awaits.push(async move { (id, run.await_external(id, external).await) }.boxed());
            }
            Work::Defined { .. } => match run.plan.target_of(step) {
                // A watch would list all CRDs of the cluster.
                Some(target) if matches!(self.applied.get(target).map(established), Some(Verdict::Done)) => {
                    self.reached(id, target)
                }
                Some(target) => self.add(id, target, Goal::Established),
                None => self.execution.complete(id, Outcome::Done),
            },
            Work::Ready { object } => self.begin_ready(id, *object),
            Work::HookEnd { event, hook } => self.begin_hook_end(id, *event, *hook),
            Work::Gone { target } => match self.deleted.get(target).cloned() {
                Some(Some(uid)) => self.add(id, target, Goal::Gone { uid }),
                Some(None) => self.reached(id, target),
                None => self.execution.complete(id, Outcome::Done),
            },
        }
    }

    fn begin_ready(&mut self, id: StepId, object: usize) {
        let Some(target) = self.run.plan.objects.get(object).map(|object| &object.target) else { return };
        let state = self.applied.get(target).map(|applied| (self.run.options.ready)(applied));
        match state {
            // It was left alone.
            None => self.execution.complete(id, Outcome::Done),
            Some(Readiness::Ready) => self.ready(id, target),
            Some(Readiness::Waiting(why)) => {
                self.run.tell(Progress::Waiting { target: target.clone(), why });
                self.add(id, target, Goal::Ready);
            }
            // The state may be of an earlier apply; the watch tells whether it stays.
            Some(Readiness::Failed(_)) => self.add(id, target, Goal::Ready),
        }
    }

    fn begin_hook_end(&mut self, id: StepId, event: HookEvent, hook: usize) {
        let Some(hook) = self.run.plan.hook(event, hook) else { return };
        let target = &hook.target;
        match self.applied.get(target).and_then(|applied| metadata(applied, "uid")).map(str::to_owned) {
            Some(uid) if hook.runs_once() => self.add(id, target, Goal::Ended { uid }),
            Some(_) => self.hook_ended(id, event, hook),
            // It was left alone.
            None => self.execution.complete(id, Outcome::Done),
        }
    }

    /// Lets a step wait for an object.
    fn add(&mut self, id: StepId, target: &ObjectRef, goal: Goal) {
        let seen = self.applied.get(target).filter(|_| !matches!(goal, Goal::Gone { .. })).cloned();
        let why = match (&goal, seen.as_ref()) {
            (Goal::Ready, Some(seen)) => match (self.run.options.ready)(seen) {
                Readiness::Ready => "it is ready".to_owned(),
                Readiness::Waiting(why) | Readiness::Failed(why) => why,
            },
            (Goal::Ready | Goal::Present, _) => "it is not ready".to_owned(),
            (Goal::Ended { .. } | Goal::Stopped { .. }, _) => "it has not finished".to_owned(),
            (Goal::Gone { .. }, _) => "it still exists".to_owned(),
            (Goal::Established, _) => "it is not established".to_owned(),
        };
        let no_activity = match goal {
            Goal::Ready => seen.as_ref().and_then(|seen| Directives::of(seen).no_activity),
            _ => None,
        };
        self.execution.waiting(id, &why);
        let is_created = !self.run.live.contains_key(target);
        let wanted = Wanted { target: target.clone(), goal, seen, why, no_activity, is_created };
        if let Some(verdict) = self.waiter.add(Waiting::Step(id), wanted) {
            self.judge(Waiting::Step(id), verdict);
        }
    }

    fn ask(&mut self, Ask { step, target, goal, done }: Ask) {
        self.asks += 1;
        let who = Waiting::Asked(self.asks);
        self.answers.insert(self.asks, (step, done));
        let why = match goal {
            Goal::Gone { .. } => format!("{target} still exists"),
            Goal::Stopped { .. } => still_runs(&target),
            _ => format!("{target} is not ready"),
        };
        self.execution.waiting(step, &why);
        let wanted = Wanted { target, goal, seen: None, why, no_activity: None, is_created: false };
        if let Some(verdict) = self.waiter.add(who, wanted) {
            self.judge(who, verdict);
        }
    }

    /// The work of a step ended.
    fn ended(&mut self, id: StepId, ended: Result<Ended, ReleaseError>) {
        let Some(step) = self.run.plan.steps.get(id.index()) else { return };
        let Ended { outcome, object, deleted } = match ended {
            Ok(ended) => ended,
            // It was given up in the middle.
            Err(ReleaseError::Cancelled) => return,
            Err(error) => return self.fail(id, error),
        };
        if let Some(target) = self.run.plan.target_of(step) {
            if let Some(object) = object {
                self.applied.insert(target.clone(), without_managed_fields(object));
            }
            if outcome == Outcome::Deleted {
                self.deleted.insert(target.clone(), deleted);
            }
            let target = target.clone();
            match (&step.work, &outcome) {
                (_, Outcome::Left(why)) => self.run.tell(Progress::Left { target, why: why.clone() }),
                (Work::Apply { .. } | Work::Define { .. }, outcome) => {
                    if let Some(change) = change_of(outcome) {
                        self.run.tell(Progress::Applied { target, change });
                    }
                }
                (Work::Delete { .. }, Outcome::Deleted) => self.run.tell(Progress::Deleting { target }),
                _ => {}
            }
        }
        self.execution.complete(id, outcome);
    }

    /// What an observation means for one who waits.
    fn judge(&mut self, who: Waiting, verdict: Verdict) {
        let Some(target) = self.waiter.target(who).cloned() else { return };
        match (verdict, who) {
            (Verdict::Doubtful, _) => {
                let cluster = self.run.cluster;
                self.looks.push(async move { (who, cluster.get(&target).await) }.boxed());
            }
            (Verdict::Pending(why), _) => {
                self.waiter.pending(who, &why);
                let step = match who {
                    Waiting::Step(step) => Some(step),
                    Waiting::Asked(number) => self.answers.get(&number).map(|(step, _)| *step),
                };
                if step.is_some_and(|step| self.execution.waiting(step, &why)) {
                    self.run.tell(Progress::Waiting { target, why });
                }
            }
            (Verdict::Done, Waiting::Step(id)) => {
                self.waiter.remove(who);
                self.reached(id, &target);
            }
            (Verdict::Failed(why), Waiting::Step(id)) => {
                self.waiter.remove(who);
                self.failed(id, target, why);
            }
            (verdict, Waiting::Asked(number)) => {
                self.waiter.remove(who);
                if let Some((_, done)) = self.answers.remove(&number) {
                    let answer = match verdict {
                        Verdict::Failed(why) => Err(why),
                        _ => Ok(()),
                    };
                    let _ = done.send(answer);
                }
            }
        }
    }

    fn looked(&mut self, who: Waiting, found: Result<Option<Value>, Error>) {
        let found = match found {
            Ok(found) => found,
            // With its definition all objects of a kind are gone.
            Err(Error::KindNotServed { .. }) => None,
            Err(error) => {
                return self.judge(who, Verdict::Pending(format!("it cannot be observed: {}", error.chain())));
            }
        };
        if let Some(verdict) = self.waiter.confirmed(who, found.as_ref()) {
            self.judge(who, verdict);
        }
    }

    /// What a step waited for has come about.
    fn reached(&mut self, id: StepId, target: &ObjectRef) {
        match self.run.plan.steps.get(id.index()).map(|step| &step.work) {
            Some(Work::HookEnd { event, hook }) => {
                if let Some(hook) = self.run.plan.hook(*event, *hook) {
                    self.hook_ended(id, *event, hook);
                }
            }
            Some(Work::Gone { .. }) => {
                self.run.tell(Progress::Gone { target: target.clone() });
                self.execution.complete(id, Outcome::Done);
            }
            _ => self.ready(id, target),
        }
    }

    fn ready(&mut self, id: StepId, target: &ObjectRef) {
        if target.gvk.kind == "CustomResourceDefinition" {
            self.run.cluster.forget_kinds();
        }
        self.run.tell(Progress::Ready { target: target.clone() });
        self.execution.complete(id, Outcome::Done);
    }

    fn hook_ended(&mut self, id: StepId, event: HookEvent, hook: &HelmHook) {
        if hook.is_definition() {
            self.run.cluster.forget_kinds();
        }
        self.run.chronicle.hook_ended(&hook.target, HookPhase::Succeeded);
        self.run.tell(Progress::HookSucceeded { target: hook.target.clone(), event });
        self.execution.complete(id, Outcome::Done);
    }

    /// What a step waited for has failed. The containers of a hook are asked first what they said.
    fn failed(&mut self, id: StepId, target: ObjectRef, why: String) {
        let run = self.run;
        let hook = match run.plan.steps.get(id.index()).map(|step| &step.work) {
            Some(Work::HookEnd { event, hook }) => run.plan.hook(*event, *hook),
            _ => None,
        };
        let uid = self.applied.get(&target).and_then(|applied| metadata(applied, "uid")).map(str::to_owned);
        let (Some(hook), Some(uid)) = (hook, uid) else {
            return self.fail(id, ReleaseError::ObjectFailed { target: Box::new(target), why });
        };
        run.count_failure(&target, &uid, HookStart::Started);
        // The watch of the Pods may be behind that of the hook.
        let knows_trouble = self.waiter.knows_trouble(&target);
        let work = async move {
            let trouble = if knows_trouble { String::new() } else { run.trouble_of(&target, &uid).await };
            run.log_output_of(&hook.object, &target, &uid).await;
            (id, Err(ReleaseError::ObjectFailed { target: Box::new(target), why: format!("{why}{trouble}") }))
        };
        self.work.push(work.boxed());
    }

    fn fail(&mut self, id: StepId, error: ReleaseError) {
        let plan = self.run.plan;
        let step = plan.steps.get(id.index());
        let error = match (step.map(|step| &step.work), error) {
            (Some(Work::Hook { event, .. } | Work::HookEnd { event, .. }), error) => {
                let error = match error {
                    ReleaseError::ObjectFailed { target, why } => {
                        ReleaseError::HookFailed { target, event: *event, why }
                    }
                    other => other,
                };
                if let Some(target) = step.and_then(|step| plan.target_of(step)) {
                    self.run.chronicle.hook_ended(target, HookPhase::Failed);
                    let (target, event) = (target.clone(), *event);
                    self.run.tell(Progress::HookFailed { target, event, why: error.chain() });
                }
                error
            }
            (_, error) => error,
        };
        let why = error.chain();
        if self.execution.fail(id, &why) {
            self.errors.push(error);
        } else if let Some(target) = step.and_then(|step| plan.target_of(step)) {
            self.run.tell(Progress::Tolerated { target: target.clone(), why });
        }
    }

    /// Ends in good order: what is being written is written, nothing else begins, and policies of failures are heeded.
    async fn stop(&mut self, stop: &Stop) -> ReleaseError {
        let timed_out = match stop {
            Stop::TimeUp => Some(self.timed_out().await),
            Stop::Failed | Stop::Cancelled => None,
        };
        self.asked.close();
        self.answers.clear();
        let drained = tokio::time::timeout(DRAIN, async {
            while let Some((step, ended)) = self.work.next().await {
                self.ended(step, ended);
            }
        });
        if drained.await.is_err() {
            tracing::warn!(application = %self.run.application(), "abandoning requests that got no response");
        }
        // The next attempt waits for such a hook, which needs its Job and the hooks before it.
        let is_hook_running = !matches!(stop, Stop::Failed) && self.run.chronicle.journal().awaited().is_some();
        if timed_out.is_some() {
            // Whoever has not ended in time has failed.
            let waiting: Vec<(StepId, String)> = self
                .execution
                .unfinished()
                .filter(|(step, _)| matches!(step.work, Work::HookEnd { .. } | Work::Ready { .. }))
                .map(|(step, why)| (step.id, why.to_owned()))
                .collect();
            for (step, why) in waiting {
                self.fail(
                    step,
                    ReleaseError::ObjectFailed {
                        target: match self
                            .run
                            .plan
                            .steps
                            .get(step.index())
                            .and_then(|step| self.run.plan.target_of(step))
                        {
                            Some(target) => Box::new(target.clone()),
                            None => continue,
                        },
                        why: format!("timed out: {why}"),
                    },
                );
            }
        }
        self.execution.give_up();
        if !is_hook_running {
            self.clean_up().await;
        }
        match stop {
            Stop::TimeUp => timed_out.unwrap_or(ReleaseError::Cancelled),
            Stop::Cancelled => ReleaseError::Cancelled,
            Stop::Failed => self.first_error(),
        }
    }

    /// The first error; of conflicts all that were found.
    fn first_error(&mut self) -> ReleaseError {
        let mut errors = std::mem::take(&mut self.errors).into_iter();
        match errors.next() {
            Some(ReleaseError::FieldConflict { mut conflicts }) => {
                for error in errors {
                    if let ReleaseError::FieldConflict { conflicts: more } = error {
                        conflicts.extend(more);
                    }
                }
                conflicts.sort_by(|a, b| a.object.cmp(&b.object));
                ReleaseError::FieldConflict { conflicts }
            }
            Some(error) => error,
            None => ReleaseError::Cancelled,
        }
    }

    /// The error of a time that is up: what is waited for and why it is not done.
    async fn timed_out(&mut self) -> ReleaseError {
        let plan = self.run.plan;
        let mut pending: Vec<(ObjectRef, String)> = Vec::new();
        let mut only_going = true;
        for (step, why) in self.execution.unfinished() {
            let why = self.waiter.reason(Waiting::Step(step.id)).unwrap_or_else(|| why.to_owned());
            let target = match &step.work {
                Work::Await { external } => Some(external.reference(self.run.application())),
                _ => plan.target_of(step).cloned(),
            };
            only_going &= matches!(step.work, Work::Gone { .. });
            pending.extend(target.map(|target| (target, why)));
        }
        if pending.is_empty() || !only_going {
            return self.run.timed_out(pending);
        }
        let after = self.run.started.elapsed();
        let more = pending.len().saturating_sub(TIMEOUT_NAMES);
        let mut remaining = Vec::new();
        for (target, _) in pending.into_iter().take(TIMEOUT_NAMES) {
            let look = tokio::time::timeout(DRAIN, self.run.cluster.get(&target)).await;
            let live = look.ok().and_then(Result::ok).flatten();
            let finalizers = live.as_ref().map(finalizers).unwrap_or_default();
            remaining.push(Remaining { target, finalizers });
        }
        ReleaseError::Remaining { after, remaining, more }
    }

    /// Deletes what the policies of failed hooks and objects want deleted. A failure is only logged: the operation has
    /// failed already.
    async fn clean_up(&mut self) {
        let run = self.run;
        let deletions = async {
            run.chronicle.write(Moment::JournalChanged).await;
            for todo in self.execution.clean_up() {
                let target = &todo.target;
                let is_object = run.plan.objects.iter().any(|it| it.target == *target);
                if is_object && !matches!(run.running_job(target).await, Ok(None)) {
                    continue;
                }
                let uid = self.applied.get(target).and_then(|it| metadata(it, "uid")).map(str::to_owned);
                match run.delete_applied(target, uid, todo.propagation).await {
                    Ok(Ended { outcome: Outcome::Deleted, .. }) => {
                        run.tell(Progress::Deleting { target: target.clone() })
                    }
                    Ok(_) => {}
                    Err(error) => tracing::warn!(%target, error = error.chain(), "cannot delete a failed object"),
                }
            }
        };
        if tokio::time::timeout(CLEAN_UP, deletions).await.is_err() {
            tracing::warn!(application = %run.application(), "not all failed objects could be deleted in time");
        }
    }
}

/// They are the largest part of a workload, and a watch does not show them either.
fn without_managed_fields(mut object: Value) -> Value {
    if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
        metadata.remove("managedFields");
    }
    object
}
