//! Carries out the decisions of [`barbless_lifecycle::update`] for one application.
//!
//! A decision is stored in `status.update` before the application hears of it. The status is read only at the start: this is
//! its one writer, and the watch may be behind.

use std::sync::Arc;
use std::time::Duration;

use barbless_catalog::offers::OfferWatch;
use barbless_cluster::{Error, EventType, SeenApplication};
use barbless_engine::reconciler::{Handle, Services};
use barbless_lifecycle::pipeline::{App, ChangeProgress, Rollout};
use barbless_lifecycle::status::Milestone;
use barbless_lifecycle::update::{self, Decision, Situation, UpdateSpec, UpdateStatus};
use barbless_package::catalogue::LOCAL;
use barbless_package::package::requirement::Platform;
use barbless_release::application::ApplicationInput;
use barbless_release::release::ReleaseStatus;
use futures::future::OptionFuture;
use jiff::Timestamp;
use serde::Deserialize as _;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

use crate::shared::Shared;

const RETRY: Duration = Duration::from_secs(5);
/// The longest wait for a moment of the wall clock, which may jump.
const RECHECK_MAX: Duration = Duration::from_secs(60);

/// How far an application is.
#[derive(PartialEq)]
struct Progress {
    installed: Option<String>,
    rollout: Rollout,
    change: Option<ChangeProgress>,
}

pub(super) struct Updater {
    shared: Arc<Shared>,
    services: Arc<Services>,
    handle: Handle,
    /// Absent for an application that neither asks for updates or rollbacks nor ever had one.
    state: Option<Box<State>>,
}

struct State {
    spec: UpdateSpec,
    status: UpdateStatus,
    offers: Option<OfferWatch>,
    platform: watch::Receiver<Platform>,
    /// What the last decision was made of. Absent if another one is due.
    decided: Option<Progress>,
    recheck_at: Option<Instant>,
    announced: Option<Milestone>,
}

/// `None` until the application has heard what it was told.
fn progress(app: &App, told: &ApplicationInput, status: &UpdateStatus) -> Option<Progress> {
    let heard = app.received_input()?;
    let rollout = || if status.is_paused() { app.rollout_after_pause() } else { app.rollout() };
    let has_heard = heard.observed.generation == told.observed.generation
        && heard.version() == told.version()
        && heard.rollback_to() == told.rollback_to()
        && heard.requests.upgrade == told.requests.upgrade;
    has_heard.then(|| Progress {
        installed: app.installed_version().map(str::to_owned),
        rollout: rollout(),
        change: app.change_progress(),
    })
}

impl Updater {
    pub(super) fn new(shared: Arc<Shared>, services: Arc<Services>, handle: Handle, seen: &SeenApplication) -> Self {
        let mut updater = Self { shared, services, handle, state: None };
        updater.set_spec(seen);
        updater
    }

    pub(super) fn set_spec(&mut self, seen: &SeenApplication) {
        let (spec, status) = (&seen.application.spec, seen.application.status.as_ref());
        let stored = status.and_then(|it| it.update.as_deref());
        if self.state.is_none() && spec.update.is_none() && spec.auto_rollback.is_none() && stored.is_none() {
            return;
        }
        self.track(seen);
    }

    fn track(&mut self, seen: &SeenApplication) {
        let spec = &seen.application.spec;
        let stored = seen.application.status.as_ref().and_then(|it| it.update.as_deref());
        let parsed = UpdateSpec::from(spec);
        let state = self.state.get_or_insert_with(|| {
            Box::new(State {
                spec: parsed.clone(),
                status: stored.and_then(|it| UpdateStatus::deserialize(it).ok()).unwrap_or_default(),
                offers: None,
                platform: self.services.platform.clone(),
                decided: None,
                recheck_at: None,
                announced: None,
            })
        });
        let repository = spec.package_repository_name.as_deref().unwrap_or(LOCAL);
        state.offers = parsed.is_active().then(|| self.shared.catalogue.offers(repository, &spec.package_name));
        (state.spec, state.decided) = (parsed, None);
    }

    /// An Application that was restored without its status must not downgrade its release. Waits until that can be read.
    /// `had_finalizer` tells it from a new one.
    pub(super) async fn resume(&mut self, seen: &SeenApplication, had_finalizer: bool) {
        let is_new = seen.recorded().version.is_none() && !seen.is_deleting();
        if is_new && had_finalizer {
            self.track(seen);
        }
        let Some(state) = self.state.as_mut().filter(|it| is_new && (had_finalizer || it.spec.has_policy())) else {
            return;
        };
        let cluster = self.services.cluster.for_application(&seen.uid);
        loop {
            let resumed = async {
                let history = cluster.release_history(&seen.id).await?;
                let deployed = history.iter().rfind(|it| it.status == ReleaseStatus::Deployed);
                let version = match deployed {
                    Some(record) => Some(record.package.1.clone()),
                    // A deleted Application may have left a PVC with the data of a later version.
                    None => cluster.records().suspended_release(&seen.id).await?.and_then(|it| it.version),
                };
                let version = version.unwrap_or_default();
                let mut status = state.status.clone().resumed(&state.spec, &version);
                if let Some(replaced) =
                    deployed.filter(|_| had_finalizer).and_then(|it| it.identity()?.revision.replaced_version)
                {
                    status = status.restored(&state.spec, &version, &replaced);
                }
                if status != state.status {
                    cluster.write_update_status(&seen.id, &status).await?;
                }
                Ok::<_, Error>(status)
            };
            match resumed.await {
                Ok(status) => return state.status = status,
                // The application fails for the same reason, and reports it.
                Err(error) if error.code() == Some(403) => return,
                Err(error) => {
                    tracing::warn!(application = %seen.id, error = error.chain(), "the application cannot start yet")
                }
            }
            sleep(RETRY).await;
        }
    }

    /// The Application as its loop is to see it.
    pub(super) fn input(&self, seen: &SeenApplication) -> ApplicationInput {
        let mut input = seen.input();
        if let Some(state) = &self.state {
            state.status.select(&state.spec, &mut input);
        }
        input
    }

    /// Waits until [`Self::decide`] is due. Cancel safe.
    pub(super) async fn changed(&mut self, told: &ApplicationInput) {
        let Some(state) = &mut self.state else { return std::future::pending().await };
        let State { status, offers, platform, decided, recheck_at, .. } = &mut **state;
        let moved = |app: &App| progress(app, told, status).is_some_and(|now| Some(&now) != decided.as_ref());
        tokio::select! {
            Some(_) = self.handle.wait_for(moved) => {}
            Some(()) = OptionFuture::from(offers.as_mut().map(OfferWatch::changed)) => {}
            Ok(()) = platform.changed() => {}
            Some(()) = OptionFuture::from(recheck_at.map(sleep_until)) => {}
            else => std::future::pending().await,
        }
    }

    pub(super) async fn decide(&mut self, seen: &SeenApplication, told: &ApplicationInput) {
        let Some(state) = &mut self.state else { return };
        (state.decided, state.recheck_at) = (self.handle.read(|app| progress(app, told, &state.status)), None);
        let Some(Progress { installed, rollout, change }) =
            state.decided.as_ref().filter(|_| !told.observed.is_deleting)
        else {
            return;
        };
        let offers = state.offers.as_mut().and_then(OfferWatch::current);
        let platform = state.platform.borrow_and_update().clone().seen_by(&told.spec.package_name);
        let situation = Situation {
            spec: &state.spec.with_upgrade_request(told.requests.upgrade.clone()),
            generation: told.observed.generation,
            installed: installed.as_deref(),
            rollout,
            offers: offers.as_ref(),
            platform: &platform,
            now: Timestamp::now(),
        };
        let Decision { mut status, event, recheck, .. } =
            update::decide_for_change(&state.status, &situation, change.as_ref());
        let (cluster, id) = (self.services.cluster.for_application(&seen.uid), &seen.id);
        let stored = async {
            if status.needs_revision() {
                let history = cluster.release_history(id).await?;
                status.choose_revision(&Vec::from_iter(
                    history.iter().map(|it| (it.revision, it.status, &*it.package.1)),
                ));
            }
            if status == state.status { Ok(()) } else { cluster.write_update_status(id, &status).await }
        };
        if let Err(error) = stored.await {
            tracing::warn!(application = %id, error = error.chain(), "status.update is not written yet");
            state.recheck_at = Some(Instant::now() + RETRY);
            return;
        }
        if status != std::mem::replace(&mut state.status, status.clone()) {
            state.decided = None;
        }
        state.recheck_at = recheck.map(|wait| Instant::now() + wait.min(RECHECK_MAX));
        if let Some(event) = event.filter(|it| Some(it) != state.announced.as_ref()) {
            let Milestone { warning, reason, message } = state.announced.insert(event);
            tracing::info!(application = %id, reason, "{message}");
            let kind = if *warning { EventType::Warning } else { EventType::Normal };
            cluster.event(id, &seen.uid, kind, reason, message, Timestamp::now()).await;
        }
    }
}
