//! The modules and global hooks of an operator.
//!
//! Each has the same loop as an application. In the leader, `module_controller` runs the [`Scheduler`] that orders them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use barbless_cluster::crd::ModuleSpec;
use barbless_engine::bundle::platform::Folder;
use barbless_engine::metrics::ModuleQueues;
use barbless_engine::reconciler::Handle;
use barbless_engine::report::Report;
use barbless_lifecycle::converge::{Graph, ModuleId, Policy, Scheduler};
use barbless_package::failure::Failure;
use barbless_package::identity::ApplicationId;
use barbless_package::package::module::origin::Origin;
use barbless_package::package::{Package, PackageSource};
use barbless_package::reason::Code;
use tokio::sync::watch;

/// The modules of an operator.
#[derive(Debug)]
pub struct Modules {
    pub(crate) namespace: String,
    pub(crate) policy: Policy,
    pub(crate) directory: Directory,
    /// Those of the directory alone.
    base: Arc<ModuleSet>,
    /// With those of repositories; nothing until they were looked for.
    pub(crate) current: watch::Sender<Option<Arc<ModuleSet>>>,
    /// Why a module does not have the version that the configuration lists.
    pub(crate) problems: watch::Sender<BTreeMap<String, Failure>>,
    /// Held for one step or one look.
    pub(crate) running: Mutex<Option<Running>>,
    /// Whether applications wait; nothing until it is known what the modules provide.
    pub(crate) paused: watch::Sender<Option<bool>>,
}

/// What was read at startup.
#[derive(Debug, Clone)]
pub(crate) struct Directory {
    pub(crate) folder: Folder,
    pub(crate) switches: PackageSource,
    pub(crate) bundle: String,
    pub(crate) edition: Option<String>,
}

/// The modules that run together.
#[derive(Debug)]
pub(crate) struct ModuleSet {
    pub(crate) graph: Arc<Graph>,
    pub(crate) packages: BTreeMap<ModuleId, (ApplicationId, Arc<Package>)>,
    /// See [`Folder::doubtful_defaults`].
    pub(crate) doubtful_defaults: BTreeMap<String, String>,
    /// Of the modules from repositories.
    pub(crate) origins: BTreeMap<String, Origin>,
    /// Modules that could not be loaded. They are neither run nor removed.
    pub(crate) unavailable: BTreeSet<String>,
}

#[derive(Debug)]
pub struct Running {
    pub(crate) graph: Arc<Graph>,
    pub(crate) scheduler: Scheduler,
    pub(crate) loops: BTreeMap<ModuleId, Handle>,
}

impl ModuleSet {
    /// `folder` is that of `directory`, with any changes.
    pub(crate) fn new(folder: Folder, directory: &Directory, namespace: &str) -> Result<Self, Report> {
        let doubtful_defaults = folder.doubtful_defaults(directory.edition.as_deref(), &directory.switches);
        let (modules, packages): (Vec<_>, Vec<_>) = folder.modules.into_iter().unzip();
        let graph = Graph::new(modules).map_err(|cycle| {
            Report::of(Code::DependencyCycle.as_str(), &cycle)
                .hint("remove one of these requirements from its manifest")
        })?;
        let mut by_id = BTreeMap::new();
        for package in packages.into_iter().chain([folder.global]) {
            let id = ApplicationId::module(namespace, &package.manifest.name)
                .map_err(|bad| Report::of(Code::BadName.as_str(), &bad).hint("use another --modules-namespace"))?;
            by_id.extend(graph.id(id.name()).map(|module| (module, (id, package))));
        }
        let (origins, unavailable) = Default::default();
        Ok(Self { graph: Arc::new(graph), packages: by_id, doubtful_defaults, origins, unavailable })
    }

    /// All modules in their order, and then `global`.
    pub(crate) fn ids(&self) -> impl Iterator<Item = &ApplicationId> {
        self.packages.values().map(|(id, _)| id)
    }

    /// What the Module of one of them says.
    pub(crate) fn spec(&self, module: ModuleId) -> ModuleSpec {
        let (id, package) = &self.packages[&module];
        let (weight, critical) = self.graph.get(module).map_or((0, true), |it| (it.weight.into(), it.critical));
        ModuleSpec {
            version: package.manifest.version.to_string(),
            namespace: id.namespace().to_owned(),
            weight,
            critical,
            repository: self.origins.get(id.name()).map(|it| it.repository.clone()),
            digest: self.origins.get(id.name()).and_then(|it| it.digest.clone()),
        }
    }

    /// The modules that have another origin than before. `None` if more than that differs, so that all have to restart.
    pub(crate) fn updated_since(&self, before: &Self) -> Option<Vec<ModuleId>> {
        let is_comparable = self.graph.has_order_of(&before.graph)
            && (&self.unavailable, &self.doubtful_defaults) == (&before.unavailable, &before.doubtful_defaults);
        let updated = self.graph.iter().filter(|(_, it)| self.origins.get(&it.name) != before.origins.get(&it.name));
        is_comparable.then(|| updated.map(|(id, _)| id).collect())
    }

    pub(crate) fn package(&self, name: &str) -> Option<&Arc<Package>> {
        Some(&self.packages.get(&self.graph.id(name)?)?.1)
    }
}

impl Modules {
    /// The modules that were read from `dir`, with their releases in a namespace.
    ///
    /// # Errors
    /// If they depend on each other in a cycle, or the name of the namespace is not valid.
    pub fn new(dir: &Path, folder: Folder, namespace: &str, policy: Policy) -> Result<Self, Report> {
        // An empty file of switches casts no doubt on the defaults.
        let switches = PackageSource::new().with("modules/values.yaml", "");
        Self::of(dir, Directory { folder, switches, bundle: "Default".to_owned(), edition: None }, namespace, policy)
    }

    pub(crate) fn of(dir: &Path, directory: Directory, namespace: &str, policy: Policy) -> Result<Self, Report> {
        let base = ModuleSet::new(directory.folder.clone(), &directory, namespace);
        let base = Arc::new(base.map_err(|report| report.at(dir.display().to_string()))?);
        let (current, problems, running, paused) = Default::default();
        Ok(Self { namespace: namespace.to_owned(), policy, directory, base, current, problems, running, paused })
    }

    /// The modules as they are now.
    pub(crate) fn set(&self) -> Arc<ModuleSet> {
        Arc::clone(self.current.borrow().as_ref().unwrap_or(&self.base))
    }

    /// Waits until the modules of repositories were looked for.
    pub(crate) async fn resolved(&self) -> Arc<ModuleSet> {
        let _ = self.current.subscribe().wait_for(Option::is_some).await;
        self.set()
    }

    /// Whether the platform has a module of this name, or may have it.
    pub(crate) fn may_have(&self, name: &str) -> bool {
        self.current.borrow().as_ref().is_none_or(|it| it.package(name).is_some() || it.unavailable.contains(name))
    }

    /// The namespace that all modules share.
    #[must_use]
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// The modules of the directory in their order, and then `global`.
    pub fn ids(&self) -> impl Iterator<Item = &ApplicationId> {
        self.base.ids()
    }

    /// The same with the modules of repositories.
    #[must_use]
    pub(crate) fn all_ids(&self) -> Vec<ApplicationId> {
        self.set().ids().cloned().collect()
    }

    /// The loop of a module, or of `global`; only the leader has any.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<Handle> {
        let running = self.running();
        let Running { graph, loops, .. } = running.as_ref()?;
        loops.get(&graph.id(name)?).cloned()
    }

    /// What this makes of the scheduler, if it runs. It should take but a moment.
    pub fn scheduler<T>(&self, look: impl FnOnce(&Scheduler) -> T) -> Option<T> {
        self.running().as_ref().map(|running| look(&running.scheduler))
    }

    /// Whether applications wait for modules; nothing until it is known what the modules provide.
    #[must_use]
    pub fn paused(&self) -> watch::Receiver<Option<bool>> {
        self.paused.subscribe()
    }

    pub(crate) fn running(&self) -> MutexGuard<'_, Option<Running>> {
        // A panic in a step ends the process; until then the state may be looked at.
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ModuleQueues for Modules {
    fn read(&self, read: &mut dyn FnMut(&Scheduler, bool)) {
        self.scheduler(|scheduler| read(scheduler, *self.paused.borrow() != Some(false)));
    }
}
