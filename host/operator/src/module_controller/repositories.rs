//! Downloads the modules that [`origin::choose`] picks, and makes a new set of modules whenever they change.
//!
//! Every replica does this: it checks ModuleConfigs, and may become the leader.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::crd::ModuleSpec;
use barbless_cluster::{Error, MODULE, SeenModule};
use barbless_engine::process::blocking;
use barbless_engine::report::failure_of;
use barbless_lifecycle::converge::Graph;
use barbless_package::catalogue::VersionId;
use barbless_package::failure::Failure;
use barbless_package::identity::ApplicationId;
use barbless_package::package::Package;
use barbless_package::package::module::Module;
use barbless_package::package::module::folder::Folder;
use barbless_package::package::module::origin::{self, Choice, LastUsed, Origin};
use barbless_package::reason::Code;
use futures::future::join_all;
use serde::Deserialize as _;
use serde_json::Value;
use tokio::time::{sleep, timeout};

use super::objects::Objects;
use crate::modules::{Directory, ModuleSet, Modules};
use crate::shared::Shared;

/// How long the other modules, and with them all applications, wait for one download at startup.
const FIRST_DOWNLOAD: Duration = Duration::from_secs(30);

/// A module with the origin that it has, digest included.
type Loaded = (Origin, (Module, Arc<Package>));

/// What a Module says; `None` if no version of it was ever loaded.
fn last_used(object: &Value) -> Option<LastUsed> {
    let ModuleSpec { version, repository, digest, .. } = ModuleSpec::deserialize(&object["spec"]).ok()?;
    let version = version.parse().ok()?;
    let origin = repository.map(|repository| Origin { repository, version, digest });
    Some(LastUsed { origin, is_installed: SeenModule::of(object).recorded().has_begun() })
}

/// Never ends.
pub(crate) async fn follow_repositories(shared: Arc<Shared>) {
    let Some(modules) = shared.modules() else { return std::future::pending().await };
    let mut objects = Objects::watch(&shared.cluster, MODULE, last_used);
    let (mut configuration, mut catalogue) = (shared.fleet.configuration(), shared.catalogue.changes());
    let (mut resolver, mut resolved, mut failures) = (
        Resolver { shared: &shared, modules, loaded: Vec::new(), installed: None, unverified: BTreeSet::new() },
        None,
        0,
    );
    objects.changed().await;
    loop {
        let listed = configuration.borrow_and_update().modules().clone();
        let used = objects.by_name.iter().filter_map(|(name, it)| Some((name.clone(), it.clone()?))).collect();
        match resolver.choose(&listed, used).await {
            Ok(choices) if resolved.as_ref() == Some(&choices) => {}
            Ok(choices) => {
                failures = if Box::pin(resolver.resolve(&choices)).await { 0 } else { failures + 1 };
                resolved = Some(choices);
                catalogue.mark_unchanged();
            }
            Err(error) => {
                tracing::warn!(error = error.chain(), "cannot list the releases of the modules");
                failures += 1;
            }
        }
        tokio::select! {
            _ = objects.changed() => {}
            _ = configuration.changed() => {}
            _ = catalogue.changed(), if failures > 0 => resolved = None,
            () = sleep(modules.policy.backoff.wait(failures, None)), if failures > 0 => resolved = None,
        }
    }
}

struct Resolver<'a> {
    shared: &'a Shared,
    modules: &'a Modules,
    /// Those of the current set.
    loaded: Vec<Loaded>,
    /// Where the installed modules came from, in case their Modules are deleted. Absent until the first choice.
    installed: Option<BTreeMap<String, Option<Origin>>>,
    /// Those whose origin is known only from a release record. A module can forge one, so it never selects a download.
    unverified: BTreeSet<String>,
}

impl Resolver<'_> {
    async fn choose(
        &mut self,
        listed: &BTreeMap<String, Origin>,
        mut used: BTreeMap<String, LastUsed>,
    ) -> Result<BTreeMap<String, Choice>, Error> {
        let installed = match &self.installed {
            Some(installed) => installed.clone(),
            None => self.recorded_origins(&used).await.inspect(|it| self.unverified.extend(it.keys().cloned()))?,
        };
        self.unverified.retain(|name| !used.contains_key(name));
        for (name, origin) in installed {
            used.entry(name).or_insert(LastUsed { origin, is_installed: false });
        }
        // The status does not show a first installation that ended half-way, and a Module may be gone.
        let has_directory = !self.modules.directory.folder.modules.is_empty();
        let is_at_stake = |name, it: &LastUsed| (it.origin.is_some() || !has_directory) && !listed.contains_key(name);
        if used.iter().any(|(name, it)| !it.is_installed && is_at_stake(name, it)) {
            let releases = self.shared.cluster.module_releases(&self.modules.namespace).await?;
            used.iter_mut().for_each(|(name, it)| it.is_installed |= releases.contains(name));
        }
        let installed = used.iter().filter(|(name, it)| it.is_installed || listed.contains_key(*name));
        self.installed = Some(installed.map(|(name, it)| (name.clone(), it.origin.clone())).collect());
        let in_directory = self.modules.directory.folder.modules.iter();
        let in_directory = in_directory.map(|(it, _)| (it.name.clone(), it.version.clone())).collect();
        let mut choices = origin::choose(listed, &used, &in_directory);
        for (name, choice) in choices.iter_mut().filter(|(name, _)| self.unverified.contains(*name)) {
            choice.origins.retain(|origin| listed.get(name) == Some(origin));
        }
        Ok(choices)
    }

    /// What the release records say about the modules that have no Module.
    async fn recorded_origins(
        &self,
        used: &BTreeMap<String, LastUsed>,
    ) -> Result<BTreeMap<String, Option<Origin>>, Error> {
        let (cluster, namespace, mut origins) = (&self.shared.cluster, &self.modules.namespace, BTreeMap::new());
        for name in cluster.module_releases(namespace).await?.into_iter().filter(|name| !used.contains_key(name)) {
            let Ok(id) = ApplicationId::module(namespace, &name) else { continue };
            let origin = cluster.latest_release(&id).await?.and_then(|record| {
                let repository = record.identity()?.authority.module_repository?;
                Some(Origin { repository, version: record.package.1.parse().ok()?, digest: None })
            });
            origins.insert(name, origin);
        }
        Ok(origins)
    }

    /// Returns whether every module has its first choice.
    async fn resolve(&mut self, choices: &BTreeMap<String, Choice>) -> bool {
        let Modules { directory, namespace, current, .. } = self.modules;
        let attempts = join_all(choices.iter().map(|(name, choice)| self.load_first(name, &choice.origins))).await;
        let (mut folder, mut loaded, mut unavailable) = (directory.folder.clone(), Vec::new(), BTreeSet::new());
        let (mut problems, mut is_complete) = (BTreeMap::new(), true);
        for ((name, choice), (first, mut failure)) in choices.iter().zip(attempts) {
            // A new version that does not fit among the others gives way to the one that runs.
            let running = self.loaded.iter().find(|(_, (it, _))| it.name == *name).cloned();
            let added = first.into_iter().chain(running).find_map(|(origin, module)| {
                let outcome =
                    add(&folder, module.clone()).map_err(|why| _ = failure.get_or_insert(about(&origin, why)));
                Some((outcome.ok()?, (origin, module)))
            });
            match added {
                Some((with_it, module)) => {
                    folder = with_it;
                    loaded.push(module);
                }
                None if choice.may_use_directory => {}
                None => {
                    folder = folder.without_module(name);
                    unavailable.insert(name.clone());
                }
            }
            is_complete &= failure.is_none();
            problems.extend(failure.or_else(|| choice.warning.clone()).map(|it| (name.clone(), it)));
        }
        let origins = loaded.iter().map(|(origin, (module, _))| (module.name.clone(), origin.clone())).collect();
        let is_same =
            current.borrow().as_ref().is_some_and(|it| it.origins == origins && it.unavailable == unavailable);
        if problems != *self.modules.problems.borrow() {
            for (module, Failure { reason, message, .. }) in &problems {
                tracing::warn!(module, error.code = reason, error.message = message, "a module is not as configured");
            }
            self.modules.problems.send_replace(problems);
        }
        if !is_same {
            // Each addition was checked.
            let Ok(set) = ModuleSet::new(folder, directory, namespace) else { return false };
            current.send_replace(Some(Arc::new(ModuleSet { origins, unavailable, ..set })));
        }
        self.loaded = loaded;
        is_complete
    }

    /// The first origin that loads, and the first failure.
    async fn load_first(&self, name: &str, origins: &[Origin]) -> (Option<Loaded>, Option<Failure>) {
        let mut failure = None;
        for origin in origins {
            let patience = if self.modules.current.borrow().is_none() { FIRST_DOWNLOAD } else { Duration::MAX };
            let late = |_| Err(Code::RegistryUnavailable.failure("the download is slow, and continues"));
            match timeout(patience, Box::pin(self.load(name, origin))).await.unwrap_or_else(late) {
                Ok(loaded) => return (Some(loaded), failure),
                Err(why) => _ = failure.get_or_insert(about(origin, why)),
            }
        }
        (None, failure)
    }

    async fn load(&self, name: &str, origin: &Origin) -> Result<Loaded, Failure> {
        if let Some(known) = self.loaded.iter().find(|(it, (module, _))| module.name == name && origin.is_met_by(it)) {
            return Ok(known.clone());
        }
        let id = VersionId::new(Some(&origin.repository), name, &origin.version.to_string())?;
        let (source, digest) = self.shared.catalogue.fetch_module(&id, origin.digest.as_deref()).await?;
        let Directory { switches, bundle, edition, .. } = self.modules.directory.clone();
        let load =
            move || Folder::load_module(id.package(), id.version(), source, &switches, &bundle, edition.as_deref());
        let module = blocking(move || load().map_err(|problems| failure_of(&problems))).await?;
        Ok((Origin { digest: Some(digest), ..origin.clone() }, module))
    }
}

fn add(folder: &Folder, module: (Module, Arc<Package>)) -> Result<Folder, Failure> {
    let folder = folder.with_module(module).map_err(|problems| failure_of(&problems))?;
    let graph = Graph::new(folder.modules.iter().map(|(it, _)| it.clone()).collect());
    graph.map(|_| folder).map_err(|cycle| Code::DependencyCycle.failure(cycle.to_string()))
}

fn about(Origin { repository, version, .. }: &Origin, failure: Failure) -> Failure {
    Failure { message: format!("version {version} of repository '{repository}': {}", failure.message), ..failure }
}

/// For the leader: shows on their Modules why the unavailable modules do not run.
pub(super) async fn report_unavailable(shared: &Shared, modules: &Modules, set: &ModuleSet) -> Infallible {
    let (cluster, mut problems) = (&shared.services.cluster, modules.problems.subscribe());
    loop {
        let known = problems.borrow_and_update().clone();
        let written = async {
            for (name, why) in known.iter().filter(|(name, _)| set.unavailable.contains(*name)) {
                let spec = ModuleSpec { namespace: modules.namespace.clone(), ..ModuleSpec::default() };
                let module = match cluster.modules().await?.into_iter().find(|it| it.name == *name) {
                    Some(module) => module,
                    None => cluster.put_module(name, &spec).await?,
                };
                cluster.refuse_module(&module, why).await?;
            }
            Ok::<_, Error>(())
        };
        match written.await {
            Ok(()) => _ = problems.changed().await,
            Err(error) => {
                tracing::warn!(error = error.chain(), "the status of an unavailable module is not written yet");
                sleep(modules.policy.backoff.first).await;
            }
        }
    }
}
