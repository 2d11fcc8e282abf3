//! The loop of the scheduler: take an input, ask the domain, perform what it says. Nothing here decides.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use barbless_catalog::Catalogue;
use barbless_cluster::{Error, SeenModule};
use barbless_engine::bundle::Bundles;
use barbless_engine::reconciler::{
    self, Grants, Handle, Instance, LoopClock, ModuleRole, Role, ScheduledModule, Services, cluster_failure,
};
use barbless_lifecycle::converge::{Found, Input, ModuleId, ModuleInput, Output, Scheduler};
use barbless_lifecycle::event::{Failure, Recorded};
use barbless_lifecycle::pipeline::Intervals;
use barbless_package::catalogue::VersionId;
use barbless_package::configuration::Configuration;
use barbless_package::identity::ApplicationId;
use barbless_package::package::PackageSource;
use barbless_package::package::requirement::{Platform, parse_version};
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;
use barbless_release::release::ReleaseStatus;
use futures::future::{BoxFuture, join_all, try_join_all};
use futures::stream::{FuturesUnordered, StreamExt as _};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::modules::{ModuleSet, Modules, Running};
use crate::shared::Shared;
use purge::purge;

mod configs;
mod objects;
mod preload;
mod purge;
mod repositories;
mod update;

pub(crate) use configs::check_config;
pub(crate) use objects::stand_by;
pub(crate) use preload::preload_while_standby;
pub(crate) use repositories::follow_repositories;

/// Runs the modules until it is told to stop; ends when they have. A module whose grant changes gets a new loop, so
/// that no watch and no hook goes on with the old grant.
pub(crate) async fn lead(shared: &Shared, modules: &Modules, stop: &CancellationToken) {
    let mut failures = 0;
    while let Some(set) = stop.run_until_cancelled(modules.resolved()).await {
        let Some(found) = stop.run_until_cancelled(Box::pin(take_stock(shared, modules, &set))).await else { return };
        match found {
            Ok((seen, present)) => {
                let (mut conductor, inbox) = Conductor::start(shared, modules, set, &seen, &present);
                let why = stop.run_until_cancelled(Box::pin(conductor.run_with_updates(seen, inbox))).await;
                conductor.loops.values().for_each(Handle::drain);
                join_all(conductor.loops.values().map(Handle::ended)).await;
                let Some(why) = why else { return };
                tracing::info!(why, "restarting the modules");
                failures = 0;
                if !Arc::ptr_eq(&conductor.set, &modules.set()) {
                    continue;
                }
            }
            Err(error) => tracing::warn!(error = error.chain(), "the modules cannot start yet"),
        }
        failures += 1;
        stop.run_until_cancelled(tokio::time::sleep(modules.policy.backoff.wait(failures, None))).await;
    }
}

/// Writes the Modules. Gives them, and those of which something is in the cluster.
async fn take_stock(
    shared: &Shared,
    modules: &Modules,
    set: &ModuleSet,
) -> Result<(BTreeMap<ModuleId, SeenModule>, Found), Error> {
    let cluster = &shared.services.cluster;
    shared.registrar.resume().await?;
    cluster.ensure_namespace(&modules.namespace).await?;
    let mut writes = Vec::new();
    for (module, (id, _)) in &set.packages {
        let spec = set.spec(*module);
        writes.push(async move { cluster.put_module(id.name(), &spec).await.map(|seen| (*module, seen)) });
    }
    let seen = BTreeMap::from_iter(try_join_all(writes).await?);
    let releases = cluster.module_releases(&modules.namespace).await?;
    for module in cluster.modules().await? {
        let name = &module.name;
        if module.namespace != modules.namespace || set.graph.id(name).is_some() || set.unavailable.contains(name) {
            continue;
        }
        // Nothing answers them any more.
        shared.registrar.withdraw(name).await?;
        if releases.contains(name) || module.recorded().has_begun() {
            let missing = Code::ModuleRemoved
                .failure(
                    "the platform no longer has this module: its objects stay, and its hooks and webhooks do not run",
                )
                .hint("restore it, or set spec.enabled to false in its ModuleConfig to uninstall it without its hooks");
            cluster.refuse_module(&module, &missing).await?;
        } else {
            cluster.delete_module(name).await?;
        }
    }
    let mut present = Found::new();
    for (module, object) in &seen {
        let name = &object.name;
        let recorded = object.recorded();
        // A first installation has ended half-way, or none has begun: no loop would answer its webhooks or remove them.
        if *module != ModuleId::GLOBAL && recorded.provides().is_none() && !releases.contains(name) {
            shared.registrar.withdraw(name).await?;
        }
        let version = if recorded.has_begun() {
            recorded.provides().map(str::to_owned)
        } else if releases.contains(name) {
            // Its Module may have been deleted, and its status with it.
            let history = cluster.release_history(&set.packages[module].0).await?;
            history.into_iter().rfind(|it| it.status == ReleaseStatus::Deployed).map(|it| it.package.1)
        } else {
            continue;
        };
        present.insert(*module, version.and_then(|it| parse_version(&it).ok()));
    }
    Ok((seen, present))
}

/// The bundle of a module is read once, with its set.
struct Bundle {
    name: String,
    source: Arc<PackageSource>,
    /// Where it was downloaded, which is where its container images are.
    origin: Option<(Catalogue, String)>,
}

impl Bundles for Bundle {
    fn fetch<'a>(&'a self, _version: &'a str) -> BoxFuture<'a, Result<PackageSource, Failure>> {
        Box::pin(std::future::ready(Ok(PackageSource::clone(&self.source))))
    }

    fn verify<'a>(&'a self, package: &'a str, version: &'a str) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let Some((catalogue, repository)) = &self.origin else { return Ok(()) };
            catalogue.verify_module(&VersionId::new(Some(repository), package, version)?).await
        })
    }

    fn registry(&self, namespace: &str) -> Option<serde_json::Value> {
        let (catalogue, repository) = self.origin.as_ref()?;
        catalogue.bundles(Some(repository), &self.name).registry(namespace)
    }
}

struct Conductor<'a> {
    shared: &'a Shared,
    modules: &'a Modules,
    set: Arc<ModuleSet>,
    /// What new loops start with.
    configuration: Configuration,
    /// The loops that were told to end because their grant or their version changed.
    restarting: BTreeSet<ModuleId>,
    /// What each loop was told last.
    told: BTreeMap<ModuleId, ApplicationInput>,
    loops: BTreeMap<ModuleId, Handle>,
    /// What modules see.
    platform: watch::Sender<Platform>,
    /// Needs no bound of its own: a module says at most two things a turn, and the global hooks one a run.
    inputs: mpsc::UnboundedSender<Input>,
    /// The discovery or the purge that is under way.
    errand: Option<AbortOnDropHandle<()>>,
    clock: LoopClock,
}

impl<'a> Conductor<'a> {
    fn start(
        shared: &'a Shared,
        modules: &'a Modules,
        set: Arc<ModuleSet>,
        seen: &BTreeMap<ModuleId, SeenModule>,
        present: &Found,
    ) -> (Self, mpsc::UnboundedReceiver<Input>) {
        let configuration = shared.fleet.configuration().borrow().clone();
        let mut scheduler =
            Scheduler::new(Arc::clone(&set.graph), modules.policy, configuration.platform.clone(), present);
        scheduler.set_disabled_external_modules(configuration.absent_modules().disabled);
        for (name, why) in &set.doubtful_defaults {
            if let Some(id) = set.graph.id(name) {
                scheduler.distrust_default(id, why.clone());
            }
        }
        let ((inputs, inbox), platform) =
            (mpsc::unbounded_channel(), watch::Sender::new(configuration.platform.clone()));
        let mut conductor = Self {
            shared,
            modules,
            set,
            configuration,
            restarting: BTreeSet::new(),
            told: BTreeMap::new(),
            loops: BTreeMap::new(),
            platform,
            inputs,
            errand: None,
            clock: LoopClock::start(),
        };
        for (&module, seen) in seen {
            conductor.start_loop(module, seen);
        }
        *modules.running() =
            Some(Running { graph: Arc::clone(&conductor.set.graph), scheduler, loops: conductor.loops.clone() });
        (conductor, inbox)
    }

    fn start_loop(&mut self, module: ModuleId, seen: &SeenModule) {
        let (id, package) = &self.set.packages[&module];
        let inputs = self.inputs.clone();
        let scheduled = ScheduledModule {
            uid: seen.uid.clone(),
            scheduler: Box::new(move |signal| drop(inputs.send(Input::Signal(module, signal)))),
        };
        let (services, instance) = self.instance(id, Arc::clone(&package.source), Some(scheduled));
        self.loops.insert(module, reconciler::start(services, instance));
    }

    fn instance(
        &self,
        id: &ApplicationId,
        source: Arc<PackageSource>,
        scheduled: Option<ScheduledModule>,
    ) -> (Arc<Services>, Instance) {
        let trust = self.configuration.trust_in_module(id.name());
        // Any module could run a Pod as an account of the namespace that they share.
        let services = self.shared.services.of(&self.shared.config.namespace, &trust, self.platform.subscribe());
        let origin = self.set.origins.get(id.name());
        let downloaded = origin.map(|it| (self.shared.catalogue.clone(), it.repository.clone()));
        let bundle = Bundle { name: id.name().to_owned(), source, origin: downloaded };
        let backoff = self.modules.policy.backoff;
        let role = Role::Module(ModuleRole {
            scheduled,
            configuration: self.shared.fleet.configuration(),
            operator_namespace: self.shared.config.namespace.clone(),
            repository: origin.map(|it| it.repository.clone()),
            registrar: Arc::clone(&self.shared.registrar),
            intervals: Intervals { lifecycle: backoff, hooks: backoff, ..self.shared.config.intervals },
            auto_grant: self.shared.auto_grant(id.name()),
        });
        let instance = Instance::launch(role, id.clone(), Arc::new(bundle), Grants::Configured(trust));
        (services, instance.in_development(self.shared.config.is_development))
    }

    /// The modules stay loaded until the result is dropped.
    fn preload(&self, wishes: &[(ModuleId, ModuleInput)]) -> AbortOnDropHandle<()> {
        let likely = preload::likely(&self.set, |id| wishes.iter().find(|(module, _)| *module == id)?.1.enabled);
        let loading = preload::load(self.shared, &self.set, &likely);
        AbortOnDropHandle::new(tokio::spawn(async move {
            let _loans = loading.await;
            std::future::pending().await
        }))
    }

    /// Ends the loops whose grant changed.
    fn reconfigure(&mut self, new: Configuration) {
        for (module, (id, _)) in &self.set.packages {
            if new.trust_in_module(id.name()) != self.configuration.trust_in_module(id.name()) {
                tracing::info!(module = id.name(), "restarting the module because its grant changed");
                self.restarting.insert(*module);
                self.loops[module].drain();
            }
        }
        if let Some(running) = self.modules.running().as_mut() {
            running.scheduler.set_disabled_external_modules(new.absent_modules().disabled);
        }
        self.configuration = new;
    }

    /// Waits until the loop of a module has ended, and reads the status that it left.
    fn ended(&self, module: ModuleId) -> BoxFuture<'a, (ModuleId, Recorded)> {
        let (handle, shared, modules) = (self.loops[&module].clone(), self.shared, self.modules);
        let set = Arc::clone(&self.set);
        Box::pin(async move {
            handle.ended().await;
            let name = set.graph.name(module);
            loop {
                match shared.cluster.modules().await {
                    Ok(all) => {
                        let own = all.into_iter().find(|it| it.name == name);
                        return (module, own.map(|it| it.recorded().clone()).unwrap_or_default());
                    }
                    Err(error) => tracing::warn!(module = name, error = error.chain(), "the module cannot restart yet"),
                }
                tokio::time::sleep(modules.policy.backoff.first).await;
            }
        })
    }

    async fn restart(&mut self, module: ModuleId, seen: &SeenModule, recorded: Recorded) {
        self.start_loop(module, seen);
        let mut input = self.told[&module].clone();
        input.observed.recorded = recorded;
        let now = self.clock.now();
        let outputs = self.modules.running().as_mut().map(|running| {
            running.loops.clone_from(&self.loops);
            running.scheduler.loop_restarted(module, input, now)
        });
        self.perform(outputs.unwrap_or_default()).await;
    }

    /// Returns when there is another set of modules, or with the reason for which all modules have to restart. The loops of
    /// the `updated` modules have ended.
    async fn run(
        &mut self,
        seen: &BTreeMap<ModuleId, SeenModule>,
        inbox: &mut mpsc::UnboundedReceiver<Input>,
        updated: &[ModuleId],
    ) -> Result<(), &'static str> {
        const DELETED: &str = "a Module was deleted";
        let (changes, mut wishes) = mpsc::channel(1);
        let (shared, modules, set) = (self.shared, self.modules, &Arc::clone(&self.set));
        let following = Box::pin(configs::follow(shared, (modules, set), seen, changes, self.inputs.clone()));
        let mut sets = modules.current.subscribe();
        sets.mark_changed();
        let mut configuration = self.shared.fleet.configuration();
        configuration.mark_changed();
        let conducting = async {
            let first = wishes.recv().await.ok_or(DELETED)?;
            let mut preloading = Some(self.preload(&first));
            Box::pin(self.start_updated(updated, seen, &first)).await;
            let mut ends: FuturesUnordered<_> = self.loops.keys().map(|module| self.ended(*module)).collect();
            let mut input = Input::Specified(first);
            loop {
                self.receive(input).await;
                preloading.take_if(|_| self.modules.scheduler(Scheduler::is_idle) == Some(true));
                let pause = self.clock.until(self.modules.scheduler(Scheduler::wake).flatten());
                let is_drained = inbox.is_empty();
                input = tokio::select! {
                    Some(input) = inbox.recv() => input,
                    Some(changed) = wishes.recv() => Input::Specified(changed),
                    Ok(()) = configuration.changed() => {
                        let new = configuration.borrow_and_update().clone();
                        self.reconfigure(new);
                        Input::Platform(self.configuration.platform.clone())
                    }
                    // The last signals of the old loop come first.
                    Some((module, recorded)) = ends.next(), if is_drained => {
                        if !self.restarting.remove(&module) {
                            return Err("a reconcile loop panicked: this is a bug in Barbless");
                        }
                        Box::pin(self.restart(module, &seen[&module], recorded)).await;
                        ends.push(self.ended(module));
                        Input::Tick
                    }
                    Ok(()) = sets.changed() => if Arc::ptr_eq(set, &modules.set()) { Input::Tick } else { return Ok(()) },
                    () = tokio::time::sleep(pause) => Input::Tick,
                };
            }
        };
        tokio::select! {
            outcome = conducting => outcome,
            () = following => Err(DELETED),
            never = Box::pin(repositories::report_unavailable(shared, modules, set)) => match never {},
        }
    }

    async fn receive(&mut self, input: Input) {
        if matches!(input, Input::Signal(ModuleId::GLOBAL, _))
            && let Some(values) = self.loops[&ModuleId::GLOBAL].values()
        {
            self.step(Input::GlobalValues(values)).await;
        }
        self.step(input).await;
    }

    async fn step(&mut self, input: Input) {
        if let Input::Specified(wishes) = &input {
            self.told.extend(wishes.iter().map(|(module, wish)| (*module, wish.input.clone())));
        }
        let now = self.clock.now();
        let outputs = self.modules.running().as_mut().map(|it| it.scheduler.step(input, now)).unwrap_or_default();
        self.perform(outputs).await;
    }

    async fn perform(&mut self, outputs: Vec<Output>) {
        for output in outputs {
            match output {
                Output::Tell(module, _) if self.restarting.contains(&module) => {}
                Output::Tell(module, event) => self.loops[&module].send(*event).await,
                Output::Discover(ticket) => {
                    let (namespace, spared) = (self.modules.namespace.clone(), self.set.unavailable.clone());
                    let discovery = discover(Arc::clone(&self.shared.services), namespace, spared);
                    self.send_on_errand(
                        async move { Input::Discovered(ticket, discovery.await.map_err(cluster_failure)) },
                    );
                }
                Output::Purge(ticket, name) => {
                    // What has no name of a module is not ours.
                    let id = ApplicationId::module(&self.modules.namespace, &name).ok();
                    let purging = id
                        .map(|id| self.instance(&id, Arc::default(), None))
                        .map(|(services, instance)| Box::pin(purge(services, instance)));
                    self.send_on_errand(async move { Input::Purged(ticket, try_join_all(purging).await.map(drop)) });
                }
                Output::Decided(platform) => drop(self.platform.send_replace(Platform::clone(&platform))),
                Output::Provide(provided) => {
                    let disabled = self.modules.scheduler(|it| it.disabled_modules().clone());
                    self.shared.fleet.provide(provided, disabled.unwrap_or_default());
                }
                Output::Pause(paused) => drop(self.modules.paused.send_replace(Some(paused))),
                Output::Ended(queue, task, failure) => {
                    let (task, detail) = task.describe(&self.set.graph);
                    self.shared.services.metrics.process().module_task(task, failure.is_none());
                    match failure {
                        None => tracing::info!(%queue, task, detail, "task done"),
                        Some(Failure { reason, message, .. }) => {
                            tracing::warn!(%queue, task, detail, error.code = reason, error.message = message, "task failed");
                        }
                    }
                }
            }
        }
    }

    /// One that the scheduler has abandoned ends here at the latest.
    fn send_on_errand(&mut self, errand: impl Future<Output = Input> + Send + 'static) {
        let inputs = self.inputs.clone();
        self.errand = Some(AbortOnDropHandle::new(tokio::spawn(async move { drop(inputs.send(errand.await)) })));
    }
}

impl Drop for Conductor<'_> {
    fn drop(&mut self) {
        self.loops.values().for_each(Handle::stop);
        *self.modules.running() = None;
        // Applications that have begun go on with the platform that they have.
        self.modules.paused.send_modify(|paused| *paused = paused.and(Some(false)));
    }
}

/// The names of all modules that have a release or a Module, except those that are `spared`.
async fn discover(services: Arc<Services>, namespace: String, spared: BTreeSet<String>) -> Result<Vec<String>, Error> {
    let mut names = BTreeSet::from_iter(services.cluster.module_releases(&namespace).await?);
    names
        .extend(services.cluster.modules().await?.into_iter().filter(|it| it.namespace == namespace).map(|it| it.name));
    Ok(names.difference(&spared).cloned().collect())
}
