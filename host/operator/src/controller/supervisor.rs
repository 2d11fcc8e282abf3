//! The task beside the loop of one application: it puts the finalizer on, starts the loop, tells it what the object says,
//! and ends it when the object is gone, is another one of the same name, or is trusted with something else.

use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::{Cluster, Error, SeenApplication};
use barbless_engine::bundle::Bundles;
use barbless_engine::reconciler::{self, Handle, Services, SpecObserver};
use barbless_lifecycle::event::{Event, Failure};
use barbless_lifecycle::pipeline::App;
use barbless_package::configuration::Trust;
use barbless_package::package::requirement::{AbsentModules, Platform};
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;
use barbless_release::depends_on::DependencyStatus;
use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio_util::sync::CancellationToken;

use super::applications::Assignment;
use super::revocation::Revocation;
use super::start_queue::StartQueue;
use super::updates::Updater;
use crate::fleet::{ObservedApplication, trust};
use crate::instance::{launch, uses_approvals};
use crate::shared::Shared;

/// How long an application counts as starting without making a step: one that waits or hangs gives way. One that is only slow
/// does not, so an API server that is overloaded is not given more to do.
const STANDSTILL: Duration = Duration::from_secs(2);
/// How long it counts at most, whatever its hooks keep doing.
const STARTING_MAX: Duration = Duration::from_secs(20);
/// Pause before what failed here is tried again.
const PAUSE: Duration = Duration::from_secs(5);

pub(super) struct Supervisor {
    pub(super) shared: Arc<Shared>,
    pub(super) assignment: Arc<Assignment>,
    pub(super) sightings: watch::Receiver<ObservedApplication>,
    pub(super) platform: watch::Receiver<Platform>,
    pub(super) absent_modules: watch::Receiver<AbsentModules>,
    pub(super) starting: StartQueue,
    pub(super) stop: CancellationToken,
    pub(super) revocation: Revocation,
}

impl Supervisor {
    /// Does what the last sighting calls for; returns when there is something else to do.
    pub(super) async fn attend(&mut self) {
        let stop = self.stop.clone();
        let had_finalizer = matches!(&*self.sightings.borrow(), ObservedApplication::Valid(it) if it.has_finalizer());
        let Some(Some((seen, turn))) = stop.run_until_cancelled(Box::pin(self.admit())).await else { return };
        self.revocation.follow(&seen);
        let trust = trust(&self.shared.fleet.configuration().borrow(), &seen);
        let spec = &seen.application.spec;
        let bundles = self.shared.catalogue.bundles(spec.package_repository_name.as_deref(), &spec.package_name);
        let services = self.assignment.services.of(seen.id.namespace(), &trust, self.platform.clone());
        let (id, handle) =
            (seen.id.clone(), self.start(Arc::clone(&services), &seen, trust.clone(), Arc::clone(&bundles), turn));
        let mut updater = Updater::new(Arc::clone(&self.shared), Arc::clone(&services), handle.clone(), &seen);
        self.shared.fleet.set_handle(&id, Some(handle.clone()));
        stop.run_until_cancelled(Box::pin(updater.resume(&seen, had_finalizer))).await;
        stop.run_until_cancelled(Box::pin(self.inform(&handle, seen, updater, &trust, &*bundles, &services.cluster)))
            .await;
        if stop.is_cancelled() {
            handle.drain();
        } else {
            handle.stop();
        }
        handle.ended().await;
        self.shared.fleet.set_handle(&id, None);
    }

    /// The Application, with the finalizer on it and its turn to start. If there is none to run, nothing, once another look
    /// is due.
    async fn admit(&mut self) -> Option<(SeenApplication, Turn)> {
        let sighting = self.sightings.borrow_and_update().clone();
        let settled = match sighting {
            ObservedApplication::Gone => return None,
            ObservedApplication::Malformed(bad) => {
                self.refuse((&bad.namespace, &bad.name), bad.generation, &bad.failure()).await
            }
            // One that was there before the modules can still be deleted.
            ObservedApplication::Valid(seen)
                if self.shared.modules().is_some_and(|it| it.namespace() == seen.id.namespace())
                    && !seen.is_deleting() =>
            {
                let why = Code::NamespaceOfModules
                    .failure("this namespace has the releases and Secrets of the modules")
                    .hint("install the application in another namespace");
                self.refuse((seen.id.namespace(), seen.id.name()), seen.generation(), &why).await
            }
            ObservedApplication::Valid(seen) => {
                super::record_key::wait(&self.assignment.being_signed, |ids| ids.contains(&seen.id)).await;
                let turn = Turn::of(self.starting.enter(seen.id.namespace()).await?);
                match Box::pin(self.claim(&seen)).await {
                    Ok(Some(seen)) => return Some((seen, turn)),
                    Ok(None) => true,
                    Err(error) => {
                        tracing::warn!(application = %seen.id, error = error.chain(), "the application cannot start yet");
                        false
                    }
                }
            }
        };
        tokio::select! {
            _ = self.sightings.changed() => {}
            () = tokio::time::sleep(PAUSE), if !settled => {}
        }
        None
    }

    /// Returns the current object, with its finalizer and marker. The watch may be behind the last step that an earlier leader
    /// wrote down, so its copy counts only if the API server accepts it as the precondition of adding the finalizer.
    async fn claim(&self, watched: &SeenApplication) -> Result<Option<SeenApplication>, Error> {
        let cluster = &self.assignment.services.cluster;
        let id = &watched.id;
        if !watched.has_finalizer()
            && !watched.is_deleting()
            && let Some(claimed) = cluster.add_finalizer_if_current(watched).await?
        {
            self.mark(watched).await?;
            return Ok(Some(claimed));
        }
        // Without our finalizer, a deleted one only waits for the finalizers of others.
        let Some(seen) = cluster.application(id).await?.filter(|it| it.has_finalizer() || !it.is_deleting()) else {
            return Ok(None);
        };
        if !seen.has_finalizer() {
            cluster.for_application(&seen.uid).ensure_finalizer(id).await?;
        }
        if !seen.is_deleting() {
            self.mark(&seen).await?;
        }
        Ok(Some(seen))
    }

    async fn mark(&self, seen: &SeenApplication) -> Result<(), Error> {
        match Box::pin(self.assignment.services.cluster.ensure_marker(seen)).await {
            Err(error) if matches!(error.code(), Some(400 | 403 | 422)) => {
                tracing::warn!(application = %seen.id, error = error.chain(), "--cascade=orphan cannot be recognized; set spec.deletionPolicy");
                Ok(())
            }
            marked => marked,
        }
    }

    async fn refuse(&self, (namespace, name): (&str, &str), generation: i64, why: &Failure) -> bool {
        let status = barbless_lifecycle::status::refused(generation, why);
        let written =
            self.assignment.services.cluster.write_refusal((namespace, name), &status, jiff::Timestamp::now()).await;
        tracing::warn!(namespace, name, why = why.message, told = written.is_ok(), "an Application is not managed");
        written.is_ok()
    }

    fn start(
        &self,
        services: Arc<Services>,
        seen: &SeenApplication,
        trust: Trust,
        bundles: Arc<dyn Bundles>,
        turn: Turn,
    ) -> Handle {
        let instance = launch(&self.shared, seen, trust, bundles, self.absent_modules.clone())
            .with_pruned_approvals(self.revocation.pruned.subscribe());
        let handle = reconciler::start(services, instance);
        let starting = handle.clone();
        tokio::spawn(async move {
            let rests = |app: &App| {
                let has_ended = app.lifecycle().head().is_none_or(|head| head.failure.is_some());
                app.input().is_some() && (has_ended || app.is_waiting_for_dependencies())
            };
            starting
                .wait_for(|app| {
                    turn.steps.send_replace(());
                    rests(app)
                })
                .await;
        });
        handle
    }

    /// False if it has to be tried again.
    async fn check_revocation(
        &mut self,
        cluster: &Cluster,
        handle: &Handle,
        seen: &SeenApplication,
        trust: &Trust,
    ) -> bool {
        if !uses_approvals(trust) {
            return true;
        }
        if seen.is_deleting() {
            let _ = tokio::time::timeout(PAUSE, self.shared.approvals.subscribe().wait_for(Option::is_some)).await;
        }
        let Some(own) = super::approvals::of_application(&self.shared.approvals.borrow(), seen) else { return true };
        let pruned = self.shared.pruned_approvals.borrow().recent(jiff::Timestamp::now());
        match Box::pin(self.revocation.check(cluster, seen, trust, own, pruned)).await {
            Ok(true) => handle.send(Event::CatalogueChanged).await,
            Ok(false) => {}
            // The loop reads the same records, and reports the error.
            Err(error) => return error.code() == Some(403),
        }
        true
    }

    /// Tells the loop what happens, for as long as it is the right loop.
    async fn inform(
        &mut self,
        handle: &Handle,
        mut known: SeenApplication,
        mut updater: Updater,
        trusted: &Trust,
        bundles: &dyn Bundles,
        cluster: &Cluster,
    ) {
        let (mut configuration, mut catalogue) = (self.shared.fleet.configuration(), self.shared.catalogue.changes());
        let (mut approvals, mut own_approvals) = (self.shared.approvals.subscribe(), None);
        let mut registry = bundles.registry(known.id.namespace());
        let mut paused = self.shared.modules().map_or_else(|| watch::channel(None).1, |modules| modules.paused());
        let pause = |paused: &mut watch::Receiver<_>| Event::Paused(*paused.borrow_and_update() == Some(true));
        handle.send(pause(&mut paused)).await;
        let mut observer = SpecObserver::new(handle.clone());

        let mut told = updater.input(&known);
        let shared = Arc::clone(&self.shared);
        let mut dependency_changes = shared.fleet.dependency_changes.subscribe();
        let dependencies =
            |seen: &SeenApplication| shared.fleet.dependencies(seen, shared.config.watch_namespace.as_deref());
        observer.set_dependencies(dependencies(&known));
        if told.requests.command.is_some() && told.observed.recorded.generation == 0 && uses_approvals(trusted) {
            Box::pin(super::approvals::catch_up(&shared, &known)).await;
        }
        let mut is_checked = self.check_revocation(cluster, handle, &known, trusted).await;
        observer.observe(&known, told.clone()).await;
        let assignment = Arc::clone(&self.assignment);
        let id = known.id.clone();
        let mut recovery =
            std::pin::pin!(super::recovery::undo_failed_upgrades(&assignment.services.cluster, &id, handle));
        // Another grant means another loop, so that no watch and no hook goes on with the old one.
        while trust(&configuration.borrow_and_update(), &known) == *trusted {
            tokio::select! {
                Ok(()) = self.sightings.changed() => {}
                Ok(()) = configuration.changed() => continue,
                () = tokio::time::sleep(PAUSE), if !is_checked => {}
                () = &mut recovery, if told.requests.command.as_ref().is_some_and(|it| it.to_undo().is_some()) => {}
                () = observer.changed() => {
                    observer.set_dependencies(dependencies(&known));
                    observer.refresh().await;
                    continue;
                }
                Ok(()) = dependency_changes.changed(), if !known.application.spec.depends_on.is_empty() => {
                    if observer.set_dependencies(dependencies(&known)) {
                        observer.refresh().await;
                    }
                    continue;
                }
                () = updater.changed(&told) => {
                    Box::pin(updater.decide(&known, &told)).await;
                    tell(&mut observer, &known, &mut told, updater.input(&known), dependencies(&known)).await;
                    continue;
                }
                Ok(()) = paused.changed() => {
                    handle.send(pause(&mut paused)).await;
                    continue;
                }
                Ok(()) = approvals.changed(), if uses_approvals(trusted) => {
                    let own = super::approvals::of_application(&approvals.borrow_and_update(), &known);
                    if own != std::mem::replace(&mut own_approvals, own.clone()) {
                        if !known.is_deleting() && handle.is_approval_revoked() {
                            return;
                        }
                        is_checked = self.check_revocation(cluster, handle, &known, trusted).await;
                        if self.revocation.pruned.borrow().is_empty() && handle.is_approval_revoked() {
                            return;
                        }
                        handle.send(Event::CatalogueChanged).await;
                    }
                    continue;
                }
                Ok(()) = catalogue.changed() => {
                    if bundles.is_verification_outdated() || handle.is_extension_unverified() {
                        return;
                    }
                    handle.send(Event::CatalogueChanged).await;
                    // New credentials must reach the pull secrets that templates make of them.
                    let before = std::mem::replace(&mut registry, bundles.registry(known.id.namespace()));
                    if before.is_some() && before != registry {
                        handle.send(Event::PlatformChanged).await;
                    }
                    continue;
                }
                () = handle.ended() => {
                    if !handle.state().is_finished() {
                        // The end of the process drops the loop too, and then this task during the pause.
                        tokio::time::sleep(PAUSE).await;
                        tracing::error!(application = %known.id, "the reconcile loop panicked and is restarting: this is a bug in Barbless");
                    }
                    return;
                }
            }
            let sighting = self.sightings.borrow_and_update().clone();
            let seen = match sighting {
                ObservedApplication::Valid(seen) if seen.uid == known.uid => seen,
                _ => return self.shared.services.runs.retire(&known.id.to_string()),
            };
            // The watch is still behind what was read at the start.
            if seen.is_older_than(&known) {
                continue;
            }
            // `kubectl replace` takes it off.
            if !seen.has_finalizer() && !seen.is_deleting() && Box::pin(self.claim(&seen)).await.is_err() {
                return;
            }
            let has_new_spec = seen.generation() != known.generation();
            if has_new_spec {
                updater.set_spec(&seen);
            }
            // Somebody else has written the object, and a new status follows.
            if has_new_spec || seen.application.metadata.annotations != known.application.metadata.annotations {
                self.assignment.services.cluster.remember_application(&seen);
            }
            known = Arc::unwrap_or_clone(seen);
            is_checked = self.check_revocation(cluster, handle, &known, trusted).await;
            let input = updater.input(&known);
            if input.requests.command != told.requests.command && uses_approvals(trusted) {
                Box::pin(super::approvals::catch_up(&shared, &known)).await;
            }
            tell(&mut observer, &known, &mut told, input, dependencies(&known)).await;
        }
    }
}

/// A new spec and the current state of its dependencies are one input, so that an upgrade never starts on an older state.
async fn tell(
    observer: &mut SpecObserver,
    seen: &SeenApplication,
    told: &mut ApplicationInput,
    new: ApplicationInput,
    dependencies: Vec<DependencyStatus>,
) {
    if observer.set_dependencies(dependencies) || new != *told {
        observer.observe(seen, new.clone()).await;
    }
    *told = new;
}

/// A place among the applications that are starting. It is given up when this is dropped, or when no more steps are told.
struct Turn {
    steps: watch::Sender<()>,
}

impl Turn {
    fn of(permit: OwnedSemaphorePermit) -> Self {
        let (steps, mut told) = watch::channel(());
        tokio::spawn(tokio::time::timeout(STARTING_MAX, async move {
            while let Ok(Ok(())) = tokio::time::timeout(STANDSTILL, told.changed()).await {}
            drop(permit);
        }));
        Self { steps }
    }
}
