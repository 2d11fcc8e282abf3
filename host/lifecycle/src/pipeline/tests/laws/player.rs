//! Plays a history, and checks the laws that need no second one.

use std::fmt;
use std::time::Duration;

use barbless_api::crd::{ChangePhase, DeletionPolicy, HelmHookMode, Maintenance};
use serde_json::json;

use super::application::{StoredApplication, TIMEOUT_SECONDS};
use super::history::{Action, Noise, Step};
use super::operator::{Cluster, Operator};
use super::orders::Orders;
use super::release::{BROKEN_WORD, Objects, Release};
use crate::event::Event;
use barbless_package::hook::{Change, Stage, WatchEventType};
use barbless_package::queue::Time;
use barbless_package::reason::Code;
use barbless_package::request::{RETRY, ROLLBACK_TO, ROTATE_SECRETS, UPGRADE};
use barbless_release::application::CommandRequest;
use barbless_release::approval::APPROVE_DELETION;

mod updates;

/// One attempt that runs into its deadline, and the backoff after one failure. A restart does not extend it.
const CHANGE_MAX: Duration = Duration::from_secs(TIMEOUT_SECONDS + 45);
/// How long the effects of a paused application may take to end.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// What follows a change can wait for a regular drift check, or for several backoffs.
const SETTLING_MAX: Duration = Duration::from_secs(3600);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Law {
    NoiseChangesNothing,
    HistoryLeavesNoTrace,
    EveryChangeEnds,
    SuccessIsTrue,
    NothingRunsUnasked,
    OnlyAnApprovalDeletesData,
    ControllersFollowTheirMigration,
    FinalizersGuardTheCleanup,
}

#[derive(Debug)]
pub(super) struct Violation {
    law: Law,
    details: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.law, self.details)
    }
}

/// What two histories are compared by.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Outcome {
    live: Option<Objects>,
    pub(super) jobs: Vec<String>,
}

/// What users have asked for, as the manual explains it.
#[derive(Clone, Copy)]
enum Expected {
    Spec,
    /// A rollback holds with this version and setting.
    Restored(Objects),
    /// A rollback holds with exactly these objects.
    Frozen(Objects),
    /// The Application goes, and these objects stay.
    Kept(Objects),
}

struct Player {
    cluster: Cluster,
    operator: Operator,
    spec: Objects,
    expected: Expected,
    /// The last command, and the version and setting that its success stands for.
    command: Option<(CommandRequest, Objects)>,
    /// How many Jobs have a cause. One that is not used lapses when the release settles.
    jobs_asked_for: usize,
    /// Whether new values and missing objects are such a cause.
    is_automatic: bool,
}

pub(super) fn play(steps: &[Step], helm_hooks: Option<HelmHookMode>) -> Result<Outcome, Violation> {
    let mut cluster = Cluster {
        now: Time(1_800_000_000_000),
        application: Some(StoredApplication::new(helm_hooks)),
        release: Release::default(),
        tenant: 0,
        unmet: Vec::new(),
        failing_stage: None,
        unapproved: None,
        orders: Orders::default(),
        broken: None,
    };
    cluster.orders.toggle(0);
    let operator = Operator::start(&mut cluster);
    let spec = Objects { version: 1, ..Objects::default() };
    let is_automatic = helm_hooks == Some(HelmHookMode::Automatic);
    let mut player =
        Player { cluster, operator, spec, expected: Expected::Spec, command: None, jobs_asked_for: 1, is_automatic };
    player.wait(Noise::None, false)?;
    for (index, step) in steps.iter().enumerate() {
        if player.cluster.application.is_none() {
            break;
        }
        let is_request = matches!(step.action, Action::Version(_) | Action::Word(_) | Action::Upgrade);
        // Whether an apply brings back an object that is deleted while it runs is a race, also without noise.
        let can_overtake = steps.get(index + 1).is_some_and(|it| it.action != Action::DeleteObject);
        player.take(index, *step)?;
        player.wait(step.noise, step.is_overtaken && is_request && can_overtake)?;
    }
    let release = &player.cluster.release;
    Ok(Outcome { live: release.live, jobs: release.jobs.iter().map(Objects::to_string).collect() })
}

impl Player {
    fn take(&mut self, number: usize, Step { action, noise, .. }: Step) -> Result<(), Violation> {
        let application = self.cluster.application();
        let command =
            CommandRequest { id: number.to_string(), generation: application.generation, ..CommandRequest::default() };
        match action {
            Action::Version(version) => {
                self.spec.version = version;
                if application.edit(|it| it.package_version = format!("{version}.0.0")) {
                    self.expected = Expected::Spec;
                }
            }
            Action::Word(word) => {
                self.spec.word = word;
                if application.edit(|it| it.settings = Some(json!({"word": word}))) {
                    self.expected = Expected::Spec;
                }
            }
            Action::FailMigration(word) => {
                // The Job that fails is that of this change.
                self.wait(Noise::None, false)?;
                self.cluster.release.fails_next_job = true;
                return self.take(number, Step { action: Action::Word(word), noise, is_overtaken: false });
            }
            Action::Order(order) => {
                self.cluster.orders.toggle(order);
                self.operator.watch_orders(&mut self.cluster);
            }
            Action::Tenant(tenant) => self.edit_tenant(tenant),
            Action::Upgrade => {
                application.request(&command, (UPGRADE, command.id.clone()), ROLLBACK_TO);
                (self.expected, self.command) = (Expected::Spec, Some((command, self.spec)));
            }
            Action::Rollback => self.roll_back(command),
            Action::Rotate => {
                self.spec.password += 1;
                let items = Vec::from_iter((0..self.spec.password).map(|it| format!("db@{it}")));
                application.annotations.insert(ROTATE_SECRETS.to_owned(), items.join(","));
            }
            Action::DeleteObject => self.cluster.release.lacks_object = true,
            Action::Suspend => self.suspend(noise)?,
            Action::Maintain => self.maintain(noise)?,
            Action::LateUpdate => self.update_late(number, noise)?,
            Action::Delete => application.is_deleting = true,
            Action::DeleteAndKeep => self.delete_and_keep(noise)?,
        }
        self.jobs_asked_for += usize::from(match action {
            Action::Maintain | Action::DeleteAndKeep | Action::Order(_) => false,
            Action::Tenant(_) | Action::Rotate | Action::DeleteObject => self.is_automatic,
            _ => true,
        });
        self.operator.observe(&mut self.cluster);
        Ok(())
    }

    fn edit_tenant(&mut self, tenant: u8) {
        (self.spec.tenant, self.cluster.tenant) = (tenant, tenant);
        let (binding, namespace, name) = ("objects".to_owned(), "demo".to_owned(), "tenant".to_owned());
        let change = Change { binding, event: WatchEventType::Modified, namespace, name, last: None };
        self.operator.send(&mut self.cluster, Event::ObjectsChanged { hook: "a".to_owned(), changes: vec![change] });
    }

    fn roll_back(&mut self, command: CommandRequest) {
        let Some((revision, target)) = self.cluster.release.first_success() else { return };
        let live = self.cluster.release.live.unwrap();
        // A command refuses these before it writes a request.
        if target.password != self.spec.password || revision == self.cluster.release.last_revision() {
            return;
        }
        let inputs = Objects::inputs;
        self.expected = match self.expected {
            _ if inputs(target) != inputs(self.spec) => Expected::Restored(target),
            Expected::Frozen(_) => Expected::Frozen(target),
            _ if inputs(live) == inputs(target) && live != target => Expected::Frozen(target),
            _ => Expected::Spec,
        };
        // The values of hooks follow in a revision of their own.
        self.jobs_asked_for += usize::from(self.is_automatic && target.tenant != self.spec.tenant);
        let command = CommandRequest { rollback_to: Some(revision), ..command };
        self.cluster.application().request(&command, (ROLLBACK_TO, revision.to_string()), UPGRADE);
        self.command = Some((command, target));
    }

    fn suspend(&mut self, noise: Noise) -> Result<(), Violation> {
        self.jobs_asked_for += 1;
        self.set_unmet(vec!["a module is missing".to_owned()]);
        self.wait(noise, false)?;
        self.expected = Expected::Spec;
        self.set_unmet(Vec::new());
        Ok(())
    }

    fn maintain(&mut self, noise: Noise) -> Result<(), Violation> {
        // A change that is still on its way when the mode begins may or may not get through, also without noise.
        self.wait(Noise::None, false)?;
        self.cluster.application().edit(|it| it.maintenance = Some(Maintenance::NoResourceReconciliation));
        self.operator.observe(&mut self.cluster);
        self.wait(noise, false)?;
        self.cluster.application().edit(|it| it.maintenance = None);
        Ok(())
    }

    fn delete_and_keep(&mut self, mut noise: Noise) -> Result<(), Violation> {
        self.wait(Noise::None, false)?;
        self.expected = Expected::Kept(self.cluster.release.live.unwrap());
        self.cluster.failing_stage = Some(Stage::BeforeDeleteHelm);
        self.cluster.application().is_deleting = true;
        self.operator.observe(&mut self.cluster);
        let end = self.cluster.now.after(CHANGE_MAX);
        while self.cluster.now < end {
            self.disturb(&mut noise)?;
            self.operator.advance(&mut self.cluster);
        }
        self.edit_tenant(self.spec.tenant + 1);
        self.cluster.application().edit(|it| it.deletion_policy = Some(DeletionPolicy::Orphan));
        Ok(())
    }

    fn set_unmet(&mut self, unmet: Vec<String>) {
        self.cluster.unmet.clone_from(&unmet);
        self.operator.send(&mut self.cluster, Event::Requirements(unmet));
    }

    fn expected_objects(&self) -> Option<Objects> {
        let objects = match self.expected {
            Expected::Spec => self.spec,
            Expected::Restored(it) => Objects { version: it.version, word: it.word, ..self.spec },
            Expected::Frozen(it) => it,
            Expected::Kept(it) => return Some(it),
        };
        (self.cluster.application.is_some() && self.cluster.unmet.is_empty()).then_some(objects)
    }

    /// Runs the operator until the release has settled, or until a Job starts if the step is overtaken.
    fn wait(&mut self, mut noise: Noise, is_overtaken: bool) -> Result<(), Violation> {
        let jobs_before = self.cluster.release.jobs.len();
        let begun = self.cluster.now;
        let mut deadline = begun.after(CHANGE_MAX);
        while !self.is_settled() {
            let before_noise = self.cluster.now;
            let is_pause = matches!(noise, Noise::Pause(0));
            self.disturb(&mut noise)?;
            if is_pause {
                // Its attempt begins again.
                deadline = deadline.max(before_noise.after(CHANGE_MAX + PAUSE_MAX));
            }
            if self.is_settled() {
                break;
            }
            if self.has_change_reported() {
                deadline = begun.after(SETTLING_MAX);
            }
            if !self.decide(&mut noise) {
                self.operator.advance(&mut self.cluster);
            }
            self.check_success()?;
            self.check_effects()?;
            if self.cluster.release.jobs.len() > self.jobs_asked_for {
                return Err(self.violation(Law::NothingRunsUnasked));
            }
            if self.cluster.now > deadline {
                return Err(self.violation(Law::EveryChangeEnds));
            }
            if is_overtaken && self.cluster.release.jobs.len() > jobs_before && self.operator.is_applying() {
                return Ok(());
            }
        }
        self.jobs_asked_for = self.cluster.release.jobs.len();
        self.cluster.release.fails_next_job = false;
        let is_uninstalled = self.cluster.application.is_none() && !matches!(self.expected, Expected::Kept(_));
        if self.cluster.release.live != self.expected_objects()
            || (is_uninstalled && !self.cluster.orders.are_released())
        {
            return Err(self.violation(Law::HistoryLeavesNoTrace));
        }
        // A restart that was not due yet meets the settled release.
        if matches!(noise, Noise::Restart(_)) && self.cluster.application.is_some() {
            self.restart()?;
            return self.wait(Noise::None, false);
        }
        Ok(())
    }

    /// Approves or retries what the status asks for, once the operator has come to rest. False if it asks for nothing.
    fn decide(&mut self, noise: &mut Noise) -> bool {
        let Cluster { application, release, .. } = &mut self.cluster;
        let Some(application) = application.as_mut().filter(|it| it.is_observed() && self.operator.is_quiet()) else {
            return false;
        };
        let StoredApplication { annotations, status, .. } = application;
        let unapproved =
            status.pending_deletion.as_ref().filter(|it| annotations.get(APPROVE_DELETION) != Some(&it.id));
        let has_given_up =
            status.change.as_ref().is_some_and(|it| it.reason.as_deref() == Some(Code::RetriesExceeded.as_str()));
        let needs_retry = has_given_up && release.awaits_retry(annotations.get(RETRY).map_or("", String::as_str));
        match (unapproved, &mut *noise) {
            (None, _) if !needs_retry => return false,
            // A restart that is not due yet meets the wait.
            (_, Noise::Restart(left)) => {
                *left = 0;
                return true;
            }
            (Some(pending), _) => {
                release.volume.is_approved = true;
                annotations.insert(APPROVE_DELETION.to_owned(), pending.id.clone());
            }
            (None, _) => {
                self.jobs_asked_for += 1;
                annotations.insert(RETRY.to_owned(), release.jobs.len().to_string());
            }
        }
        self.operator.observe(&mut self.cluster);
        true
    }

    fn check_effects(&self) -> Result<(), Violation> {
        let lost =
            self.cluster.release.volume.is_lost.then_some((Law::OnlyAnApprovalDeletesData, "the PVC is deleted"));
        let Some((law, what)) = self.cluster.broken.or(lost) else { return Ok(()) };
        Err(Violation { law, details: format!("{what}; {}", self.violation(law).details) })
    }

    /// Whether the status has the result of the newest change, the failure of an attempt that made a revision, or a wait.
    fn has_change_reported(&self) -> bool {
        let application = self.cluster.application.as_ref().filter(|it| it.is_observed());
        application.and_then(|it| it.status.change.as_ref()).is_some_and(|it| match it.phase {
            ChangePhase::Progressing => false,
            ChangePhase::Retrying => it.revision.is_some(),
            _ => true,
        })
    }

    /// Makes the noise if it is due, and then clears it.
    fn disturb(&mut self, noise: &mut Noise) -> Result<(), Violation> {
        let (cluster, operator) = (&mut self.cluster, &mut self.operator);
        match noise {
            _ if cluster.application.is_none() => {}
            Noise::Restart(0) => self.restart()?,
            Noise::RestartDuringApply if operator.is_applying() => {
                cluster.now = Time(operator.revision_end().unwrap().0 - 1000).max(cluster.now);
                self.restart()?;
            }
            Noise::Failure(0) if operator.fail_next(cluster) => {}
            Noise::Echo(0) => {
                operator.observe(cluster);
                operator.send(cluster, Event::PlatformChanged);
            }
            Noise::Pause(0) => self.pause()?,
            Noise::Restart(left) | Noise::Failure(left) | Noise::Echo(left) | Noise::Pause(left) => {
                *left = left.saturating_sub(1);
                return Ok(());
            }
            Noise::None | Noise::RestartDuringApply => return Ok(()),
        }
        *noise = Noise::None;
        Ok(())
    }

    fn pause(&mut self) -> Result<(), Violation> {
        self.cluster.application().edit(|it| it.paused = true);
        self.operator.observe(&mut self.cluster);
        let revisions = self.cluster.release.last_revision();
        for is_restarted in [false, true] {
            if is_restarted && self.cluster.application.is_some() {
                self.restart()?;
            }
            while !self.operator.is_quiet() {
                self.operator.advance(&mut self.cluster);
                self.check_success()?;
            }
        }
        if self.cluster.release.last_revision() > revisions {
            return Err(self.violation(Law::NothingRunsUnasked));
        }
        if let Some(application) = &mut self.cluster.application {
            application.edit(|it| it.paused = false);
            self.operator.observe(&mut self.cluster);
        }
        Ok(())
    }

    /// The new process has to continue the change of the old one.
    fn restart(&mut self) -> Result<(), Violation> {
        let change = |it: &Operator| it.app.changes().current.as_ref().map(|it| (it.id.clone(), it.failures));
        let before = change(&self.operator);
        self.operator = Operator::start(&mut self.cluster);
        if change(&self.operator) == before { Ok(()) } else { Err(self.violation(Law::NoiseChangesNothing)) }
    }

    /// Whether the operator has nothing more to do, or has reported that the objects cannot become ready.
    fn is_settled(&self) -> bool {
        let Some(application) = &self.cluster.application else { return true };
        let app = &self.operator.app;
        if !self.operator.is_quiet() || self.cluster.release.lacks_object || !application.is_observed() {
            return false;
        }
        let served = self.expected_objects().filter(|_| !application.is_deleting).map(Objects::inputs);
        if served.is_some_and(|it| !self.cluster.orders.are_served(it)) {
            return false;
        }
        let change = application.status.change.as_ref().unwrap();
        if self.expected_objects().is_some_and(|it| it.word == BROKEN_WORD) && !application.is_deleting {
            let has_failed = app
                .lifecycle()
                .head()
                .and_then(|it| it.failure.as_ref())
                .is_some_and(|it| it.reason == "ObjectNotReady");
            let is_reported = self.has_change_reported() && application.has_condition("Stalled");
            return has_failed && is_reported && self.cluster.release.live == self.expected_objects();
        }
        app.is_idle() && (change.phase.is_result() || (change.phase == ChangePhase::Waiting && change.reason.is_some()))
    }

    fn check_success(&mut self) -> Result<(), Violation> {
        let Some(application) = &self.cluster.application else { return Ok(()) };
        let runs = |wanted: Objects| {
            let live = self.cluster.release.live;
            wanted.word != BROKEN_WORD && live.is_some_and(|it| (it.version, it.word) == (wanted.version, wanted.word))
        };
        let result = self.command.as_ref().and_then(|(command, wanted)| {
            let change = command.change_in(&application.status).filter(|it| it.phase.is_result())?;
            Some(change.phase != ChangePhase::Succeeded || runs(*wanted))
        });
        if result == Some(false) || (application.is_current() && !runs(self.spec)) {
            return Err(self.violation(Law::SuccessIsTrue));
        }
        self.command.take_if(|_| result.is_some());
        Ok(())
    }

    fn violation(&self, law: Law) -> Violation {
        let Release { live, jobs, .. } = &self.cluster.release;
        let status = self.cluster.application.as_ref().map(|it| json!(it.status)).unwrap_or_default();
        let (expected, jobs) = (self.expected_objects(), Vec::from_iter(jobs.iter().map(Objects::to_string)));
        let (queue, orders) = (self.operator.app.lifecycle(), &self.cluster.orders);
        Violation {
            law,
            details: format!(
                "{live:?} runs, {expected:?} is expected; Jobs: {jobs:?}; {orders:?}; {status}; {queue:?}"
            ),
        }
    }
}
