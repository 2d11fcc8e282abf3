//! The modules and global hooks of an operator.
//!
//! Each has the same loop as an application. In the leader, `module_controller` runs the [`Scheduler`] that orders them.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use barbless_domain::converge::{Graph, ModuleId, Policy, Scheduler};
use barbless_domain::identity::ApplicationId;
use barbless_domain::package::Package;
use barbless_engine::bundle::platform::Folder;
use barbless_engine::metrics::ModuleQueues;
use barbless_engine::reconciler::Handle;
use barbless_engine::report::Report;
use tokio::sync::watch;

/// The modules of an operator.
#[derive(Debug)]
pub struct Modules {
    pub(crate) namespace: String,
    pub(crate) policy: Policy,
    pub(crate) graph: Arc<Graph>,
    pub(crate) packages: BTreeMap<ModuleId, (ApplicationId, Arc<Package>)>,
    /// See [`Folder::doubtful_defaults`].
    pub(crate) doubtful_defaults: BTreeMap<String, String>,
    /// Held for one step or one look.
    pub(crate) running: Mutex<Option<Running>>,
    /// Whether applications wait; nothing until it is known what the modules provide.
    pub(crate) paused: watch::Sender<Option<bool>>,
}

#[derive(Debug)]
pub struct Running {
    pub(crate) scheduler: Scheduler,
    pub(crate) loops: BTreeMap<ModuleId, Handle>,
}

impl Modules {
    /// The modules that were read from `dir`, with their releases in a namespace.
    ///
    /// # Errors
    /// If they depend on each other in a cycle, or the name of the namespace is not valid.
    pub fn new(dir: &Path, folder: Folder, namespace: &str, policy: Policy) -> Result<Self, Report> {
        let (modules, packages): (Vec<_>, Vec<_>) = folder.modules.into_iter().unzip();
        let graph = Graph::new(modules).map_err(|cycle| {
            Report::of("DependencyCycle", &cycle)
                .at(dir.display().to_string())
                .hint("remove one of these requirements from its manifest")
        })?;
        let mut by_id = BTreeMap::new();
        for package in packages.into_iter().chain([folder.global]) {
            let id = ApplicationId::module(namespace, &package.manifest.name)
                .map_err(|bad| Report::of("BadName", &bad).hint("use another --modules-namespace"))?;
            by_id.extend(graph.id(id.name()).map(|module| (module, (id, package))));
        }
        let (doubtful_defaults, running, paused) = Default::default();
        Ok(Self {
            namespace: namespace.to_owned(),
            policy,
            graph: Arc::new(graph),
            packages: by_id,
            doubtful_defaults,
            running,
            paused,
        })
    }

    /// The namespace that all modules share.
    #[must_use]
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// All modules in their order, and then `global`.
    pub fn ids(&self) -> impl Iterator<Item = &ApplicationId> {
        self.packages.values().map(|(id, _)| id)
    }

    /// The loop of a module, or of `global`; only the leader has any.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<Handle> {
        self.running().as_ref()?.loops.get(&self.graph.id(name)?).cloned()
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
