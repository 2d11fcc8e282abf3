//! Runs [`step`], and performs its effects on a simulated cluster.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use jiff::Timestamp;

use super::super::{hooks, id};
use super::application::{StoredApplication, TIMEOUT_SECONDS};
use super::orders::{self, Orders};
use super::player::Law;
use super::release::{BROKEN_WORD, Inputs, Objects, Plan, Release};
use crate::effect::{Effect, Work};
use crate::event::{Answer, Event, Failure, Loaded};
use crate::health::ApplicationHealth;
use crate::pipeline::{App, step};
use barbless_package::grant::approval::AWAITING_APPROVAL;
use barbless_package::hook::controller::FinalizerWork;
use barbless_package::hook::{Stage, Trigger};
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::queue::{Ticket, Time};
use barbless_package::request::ROLLBACK_TO;
use barbless_release::application::status::{StatusHistory, merged};
use barbless_release::application::{AnnotationRequests, AttemptProgress, Intent};
use barbless_release::approval::APPROVE_DELETION;
use barbless_release::drift::{Correction, DriftReport};
use barbless_release::release::ReleaseStatus;

const JOB_DURATION: Duration = Duration::from_secs(10);
/// With its Job.
const REVISION_DURATION: Duration = Duration::from_secs(20);
const EFFECT_DURATION: Duration = Duration::from_millis(10);

/// What outlives a process.
pub(super) struct Cluster {
    pub(super) now: Time,
    /// `None` once its finalizer is removed.
    pub(super) application: Option<StoredApplication>,
    pub(super) release: Release,
    /// The data of the object that the hook watches.
    pub(super) tenant: u8,
    pub(super) unmet: Vec<String>,
    /// The hooks of this stage fail.
    pub(super) failing_stage: Option<Stage>,
    /// This version cannot be loaded until it is approved.
    pub(super) unapproved: Option<&'static str>,
    pub(super) orders: Orders,
    /// The first law that an effect has broken, and how.
    pub(super) broken: Option<(Law, &'static str)>,
}

impl Cluster {
    pub(super) fn application(&mut self) -> &mut StoredApplication {
        self.application.as_mut().unwrap()
    }

    fn require_migration(&mut self, inputs: Inputs, what: &'static str) {
        if !self.release.is_migrated_for(inputs) {
            self.broken.get_or_insert((Law::ControllersFollowTheirMigration, what));
        }
    }

    fn answer_of_orders(&mut self, result: Result<Answer, &'static str>) -> Answer {
        result.unwrap_or_else(|what| {
            self.broken.get_or_insert((Law::FinalizersGuardTheCleanup, what));
            Answer::Done
        })
    }
}

struct Assignment {
    effect: Work,
    intent: Intent,
    state: WorkState,
    due: Time,
}

#[derive(Clone, Copy)]
enum WorkState {
    Queued,
    /// A revision is pending until this time, and has not come past its Job.
    Migrating(Objects, Time),
    /// Its objects are applied.
    Applying(Objects),
}

/// One process.
pub(super) struct Operator {
    pub(super) app: App,
    work: BTreeMap<Ticket, Assignment>,
    inbox: VecDeque<Event>,
    plan: Option<Plan>,
    /// The setting that hooks get.
    word: u8,
}

impl Operator {
    pub(super) fn start(cluster: &mut Cluster) -> Self {
        let mut operator =
            Self { app: App::new(id()), work: BTreeMap::new(), inbox: VecDeque::new(), plan: None, word: 0 };
        operator.observe(cluster);
        operator
    }

    pub(super) fn observe(&mut self, cluster: &mut Cluster) {
        let input = cluster.application().input();
        self.send(cluster, Event::Input(Box::new(input)));
    }

    pub(super) fn send(&mut self, cluster: &mut Cluster, event: Event) {
        let (app, effects) = step(std::mem::replace(&mut self.app, App::new(id())), event, cluster.now);
        self.app = app;
        for effect in effects {
            match effect {
                Effect::WriteStatus(status) => {
                    let status = self.app.application_status(&status, StatusHistory::default());
                    let now = Timestamp::from_millisecond(cluster.now.0.cast_signed()).unwrap();
                    let stored = cluster.application();
                    stored.status = merged(status, &stored.status, stored.is_deleting, now);
                }
                Effect::Cancel(ticket, _) => {
                    if let Some(work) = self.work.remove(&ticket) {
                        if !matches!(work.state, WorkState::Queued) {
                            cluster.release.cancel();
                        }
                        self.inbox.push_back(Event::Answered(ticket, Answer::Cancelled));
                    }
                }
                Effect::Perform { ticket, work: effect, intent } => {
                    let due = cluster.now.after(EFFECT_DURATION);
                    self.work.insert(ticket, Assignment { effect, intent: *intent, state: WorkState::Queued, due });
                }
                _ => {}
            }
        }
    }

    pub(super) fn is_applying(&self) -> bool {
        self.revision_end().is_some()
    }

    /// When the pending revision ends.
    pub(super) fn revision_end(&self) -> Option<Time> {
        self.work.values().find_map(|it| match it.state {
            WorkState::Queued => None,
            WorkState::Migrating(_, end) => Some(end),
            WorkState::Applying(_) => Some(it.due),
        })
    }

    fn inputs(&self) -> Option<Inputs> {
        Some(Inputs { version: self.app.loaded()?.version[..1].parse().unwrap(), word: self.word })
    }

    /// Lets the watch of the controller report what has changed.
    pub(super) fn watch_orders(&mut self, cluster: &mut Cluster) {
        let event = self.inputs().and_then(|it| cluster.orders.take_event(it.version));
        self.inbox.extend(event);
    }

    /// Whether nothing is under way. A retry or a drift check may be waiting for its time.
    pub(super) fn is_quiet(&self) -> bool {
        self.work.is_empty() && self.inbox.is_empty()
    }

    /// Makes the next effect fail. False if none is about to begin.
    pub(super) fn fail_next(&mut self, cluster: &mut Cluster) -> bool {
        // Their performer reports no failure.
        let can_fail =
            |it: &Assignment| matches!(it.state, WorkState::Queued) && !matches!(it.effect, Work::ClearApproval { .. });
        let Some(ticket) = self.work.iter().find(|(_, it)| can_fail(it)).map(|(ticket, _)| *ticket) else {
            return false;
        };
        let is_hook = matches!(self.work.remove(&ticket).unwrap().effect, Work::RunHook { .. });
        let failure = Failure::new(if is_hook { "HookFailed" } else { "ApiUnreachable" }, "it broke");
        self.send(cluster, Event::Answered(ticket, Answer::Failed(failure)));
        true
    }

    /// Handles whatever is next, and advances the clock to it.
    pub(super) fn advance(&mut self, cluster: &mut Cluster) {
        if let Some(event) = self.inbox.pop_front() {
            return self.send(cluster, event);
        }
        let next = self.work.iter().map(|(ticket, it)| (it.due, *ticket)).min();
        let wake = self.app.wake().unwrap_or(Time::NEVER);
        let Some((due, ticket)) = next.filter(|(due, _)| *due <= wake) else {
            assert_ne!(wake, Time::NEVER, "nothing is due: {:?}", self.app.lifecycle());
            cluster.now = cluster.now.max(wake).after(EFFECT_DURATION);
            return self.send(cluster, Event::Tick);
        };
        cluster.now = cluster.now.max(due);
        let work = self.work.remove(&ticket).unwrap();
        let annotations = cluster.application().annotations.clone();
        let answer = match work.state {
            WorkState::Migrating(objects, end) => match cluster.release.end_migration(&work.intent) {
                Ok(()) => {
                    self.work.insert(ticket, Assignment { state: WorkState::Applying(objects), due: end, ..work });
                    let progress = AttemptProgress { has_passed_early_hooks: true, ..progress_of(cluster) };
                    return self.send(cluster, Event::Attempt(Box::new(progress)));
                }
                Err(failure) => Answer::Failed(failure),
            },
            WorkState::Applying(objects) => self.finish_revision(cluster, &work, objects),
            WorkState::Queued => match self.begin_revision(cluster, &work) {
                Ok(objects) => return self.await_revision(cluster, ticket, work, objects),
                Err(answer) => answer,
            },
        };
        self.send(cluster, Event::Answered(ticket, answer));
        self.watch_orders(cluster);
        if cluster.application.as_ref().is_some_and(|it| it.annotations != annotations) {
            self.observe(cluster);
        }
    }

    /// The error is the answer of an effect that makes no revision.
    fn begin_revision(
        &mut self,
        cluster: &mut Cluster,
        Assignment { effect, intent, .. }: &Assignment,
    ) -> Result<Objects, Answer> {
        let approval = cluster.application().annotations.get(APPROVE_DELETION).cloned().unwrap_or_default();
        match effect {
            Work::Apply(_) => cluster.release.begin_apply(intent, self.plan.clone().unwrap(), approval),
            Work::Rollback { revision } => cluster.release.begin_rollback(intent, *revision, approval),
            _ => Err(self.perform(cluster, effect, intent)),
        }
    }

    fn await_revision(&mut self, cluster: &mut Cluster, ticket: Ticket, work: Assignment, objects: Objects) {
        let timeout = work.intent.time_left.unwrap_or(Duration::from_secs(TIMEOUT_SECONDS));
        let end = cluster.now.after(if objects.word == BROKEN_WORD { timeout } else { REVISION_DURATION });
        let due = end.min(cluster.now.after(JOB_DURATION));
        self.work.insert(ticket, Assignment { state: WorkState::Migrating(objects, end), due, ..work });
        let job =
            ObjectRef { gvk: Gvk::parse("batch/v1", "Job").unwrap(), namespace: "demo".into(), name: "migrate".into() };
        let running_hooks = Vec::from_iter(cluster.release.has_job().then_some(job));
        let progress = AttemptProgress { running_hooks, ..progress_of(cluster) };
        self.send(cluster, Event::Attempt(Box::new(progress)));
    }

    fn finish_revision(&mut self, cluster: &mut Cluster, work: &Assignment, objects: Objects) -> Answer {
        if objects.word == BROKEN_WORD {
            cluster.release.end(ReleaseStatus::Failed);
            return Answer::Failed(Failure::new("ObjectNotReady", "the deadline has passed"));
        }
        cluster.release.end(ReleaseStatus::Deployed);
        self.report_health();
        if matches!(work.effect, Work::Rollback { .. }) {
            return cluster.release.rollback_answer(&work.intent);
        }
        if objects.tenant != cluster.release.tenant {
            self.inbox.push_back(Event::HookValuesPending);
        }
        Answer::Done
    }

    fn report_health(&mut self) {
        let health = ApplicationHealth { status: "Healthy".to_owned(), ..ApplicationHealth::default() };
        self.inbox.push_back(Event::Health(health.into()));
    }

    fn perform(&mut self, cluster: &mut Cluster, effect: &Work, intent: &Intent) -> Answer {
        let release = &mut cluster.release;
        match effect {
            Work::Load { version } if cluster.unapproved == Some(version) => {
                Answer::Failed(Failure::new(AWAITING_APPROVAL, "it requests more"))
            }
            Work::Load { version } => {
                let loaded = Loaded {
                    version: version.clone(),
                    hooks: [hooks(), vec![orders::controller(version[..1].parse().unwrap())]].concat(),
                    foreign_hooks: Vec::new(),
                    release: release.last_revision() > 0,
                    installed: release.installed_version(),
                };
                release.restored(intent).filter(|_| intent.looks_for_hold()).unwrap_or(Answer::Loaded(loaded))
            }
            Work::CheckRequirements => Answer::Requirements(cluster.unmet.clone()),
            Work::Configure { settings } => {
                self.word = serde_json::from_value(settings["word"].clone()).unwrap();
                Answer::Done
            }
            Work::StartBindings => {
                cluster.orders.list();
                Answer::Done
            }
            Work::RunHook { trigger, object: Some(run), .. } => {
                let inputs = self.inputs().unwrap();
                if !run.state.is_terminating {
                    cluster.require_migration(inputs, "it runs for an object");
                }
                let key = orders::controller(inputs.version).controller().unwrap().object_of(trigger).unwrap();
                let result = cluster.orders.run(&key, run, inputs);
                cluster.answer_of_orders(result)
            }
            Work::KeepFinalizers { work } => {
                if matches!(**work, FinalizerWork::Add(_) | FinalizerWork::Sweep(_))
                    && !intent.input.observed.is_deleting
                {
                    cluster.require_migration(self.inputs().unwrap(), "it changes finalizers");
                }
                let recorded = &mut cluster.application.as_mut().unwrap().status.controller_finalizers;
                let result = cluster.orders.keep_finalizers(work, recorded);
                cluster.answer_of_orders(result)
            }
            Work::RunHook { trigger: Trigger::Synchronization(_) | Trigger::Events(_), .. } => {
                let before = std::mem::replace(&mut release.tenant, cluster.tenant);
                Answer::HookRan { values_changed: before != cluster.tenant }
            }
            Work::RunHook { trigger: Trigger::Lifecycle(stage), .. } if cluster.failing_stage == Some(*stage) => {
                Answer::Failed(Failure::new("HookFailed", "it always fails"))
            }
            Work::RunHook { .. } => Answer::HookRan { values_changed: false },
            Work::Render { maintenance, .. } => {
                let (plan, rendered) = release.render(intent, *maintenance);
                self.plan = Some(plan);
                if rendered.released.as_ref().is_some_and(|it| it.deployed) {
                    self.report_health();
                }
                Answer::Rendered(Box::new(rendered), Default::default())
            }
            Work::CheckDrift | Work::CheckDeployed => {
                Answer::Drifted(DriftReport { missing: release.lacks_object.into(), ..DriftReport::default() })
            }
            Work::RepairDeployed { .. } => {
                release.lacks_object = false;
                Answer::Corrected(Correction::Applied(Vec::new()))
            }
            Work::Uninstall { .. } => {
                release.uninstall();
                Answer::Done
            }
            _ => write_application(cluster, effect, intent),
        }
    }
}

fn progress_of(cluster: &Cluster) -> AttemptProgress {
    AttemptProgress { revision: Some(cluster.release.last_revision()), ..AttemptProgress::default() }
}

fn write_application(cluster: &mut Cluster, effect: &Work, intent: &Intent) -> Answer {
    let application = cluster.application();
    let remove_rollback = |application: &mut StoredApplication, revision| {
        if let Some(patch) = intent.rollback_removal(&application.annotations, revision) {
            application.patch_annotations(&patch);
        }
    };
    match effect {
        Work::SettleRollback { revision } => remove_rollback(application, *revision),
        Work::ClearApproval { id } => {
            let mut annotations = application.annotations.clone().into_iter();
            match annotations.find(|(name, value)| AnnotationRequests::has_id(name, value, id)) {
                Some((name, value)) if name == ROLLBACK_TO => remove_rollback(application, value.parse().unwrap()),
                Some((name, _)) => drop(application.annotations.remove(&name)),
                None => {}
            }
            return Answer::ApprovalCleared;
        }
        Work::PersistDeletion { step } => application.status.deletion_step = Some(step.as_str().to_owned()),
        Work::PersistSuspension { step } => {
            application.status.suspension_step = step.map(|it| it.as_str().to_owned());
            return Answer::Persisted(*step);
        }
        Work::RemoveFinalizer => cluster.application = None,
        _ => {}
    }
    Answer::Done
}
