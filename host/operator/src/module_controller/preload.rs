//! Loads modules before a converge asks for them. That loads one after the other, and a large one compiles for a minute.

use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::MODULE_CONFIG;
use barbless_engine::reconciler::Loan;
use barbless_lifecycle::converge::ModuleId;
use barbless_package::package::PackageSource;
use futures::{FutureExt as _, StreamExt as _};

use super::objects::Objects;
use crate::modules::{ModuleSet, Modules};
use crate::shared::Shared;

/// How long a new replica is not ready for the sake of machine code.
const READINESS_DELAY_MAX: Duration = Duration::from_secs(120);
/// How long a new leader keeps what it loaded as a standby. By then its modules have taken over what they need.
const HANDOVER: Duration = Duration::from_secs(120);

/// The global hooks, and the modules that are likely to be enabled. `switch` is `spec.enabled` of a ModuleConfig.
pub(super) fn likely(set: &ModuleSet, switch: impl Fn(ModuleId) -> Option<bool>) -> Vec<ModuleId> {
    let modules = set.graph.iter().filter(|(id, module)| module.available && switch(*id).unwrap_or(module.in_bundle));
    [ModuleId::GLOBAL].into_iter().chain(modules.map(|(id, _)| id)).collect()
}

/// Loads modules on all CPUs. They stay loaded until the result is dropped. A failure is left to the module to report.
pub(super) fn load(shared: &Shared, set: &ModuleSet, modules: &[ModuleId]) -> impl Future<Output = Vec<Loan>> + use<> {
    let configuration = shared.fleet.configuration().borrow().clone();
    let loads = Vec::from_iter(modules.iter().map(|module| {
        let (id, package) = &set.packages[module];
        let sandbox = shared.services.sandbox_for(&configuration.trust_in_module(id.name()));
        let (library, sandbox) = (shared.services.library.clone(), sandbox.for_namespace(&shared.config.namespace));
        let source = Arc::clone(&package.source);
        async move { library.open(&sandbox, PackageSource::clone(&source)).await.ok().map(|(_, loan)| loan) }.boxed()
    }));
    let at_once = std::thread::available_parallelism().map_or(1, usize::from) + 1;
    futures::stream::iter(loads).buffer_unordered(at_once).filter_map(std::future::ready).collect().boxed()
}

/// Keeps the modules of the leader loaded, so that this replica can take over at once. Never ends.
pub(crate) async fn preload_while_standby(shared: Arc<Shared>) {
    if let Some(modules) = shared.modules() {
        let is_late = tokio::time::sleep(READINESS_DELAY_MAX).map(|()| shared.preloaded.cancel());
        let has_led = shared.fleet.leading.cancelled().then(|()| tokio::time::sleep(HANDOVER));
        tokio::select! {
            _ = futures::future::join(Box::pin(follow(&shared, modules)), is_late) => {}
            () = has_led => shared.preloaded.cancel(),
        }
    }
    std::future::pending().await
}

async fn follow(shared: &Shared, modules: &Modules) {
    let mut configs = Objects::watch(&shared.cluster, MODULE_CONFIG, |it| it["spec"]["enabled"].as_bool());
    configs.changed().await;
    let (mut sets, mut wanted, mut _loans) = (modules.current.subscribe(), None, Vec::new());
    while !shared.fleet.leading.is_cancelled() {
        let set = modules.resolved().await;
        let ids = likely(&set, |id| *configs.by_name.get(set.graph.name(id))?);
        if wanted.as_ref().is_none_or(|(before, known)| !Arc::ptr_eq(before, &set) || *known != ids) {
            _loans = load(shared, &set, &ids).await;
            wanted = Some((set, ids));
            shared.preloaded.cancel();
        }
        tokio::select! {
            _ = configs.changed() => {}
            _ = sets.changed() => {}
        }
    }
    drop(configs);
    std::future::pending().await
}
