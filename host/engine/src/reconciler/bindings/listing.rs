//! Makes snapshots from one list, without a watch.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;

use barbless_cluster::Observation;
use barbless_package::failure::Failure;
use barbless_package::hook::declaration::Hook;
use barbless_package::hook::snapshot::{Projected, SnapshotStore};
use barbless_package::hook::{HookDeclaration, KubernetesBinding};
use barbless_package::identity::Gvk;
use barbless_package::package::Package;
use barbless_release::release::Rendered;
use futures::StreamExt as _;

use super::selection::{Selection, Sharing};
use super::snapshot_memory::SnapshotMemory;
use super::{Bindings, Trouble, is_cluster_wide, not_synchronised, project};
use crate::reconciler::environment::{Environment, locked};
use crate::reconciler::package::{LoadedPackage, settings_bindings};
use crate::reconciler::templates::read_crds;

/// Fills the snapshots of all bindings with what is there now.
pub(crate) async fn snapshots(bindings: &Bindings) -> Result<(), Failure> {
    let package = settings_bindings::refresh(&bindings.packages).await?;
    let mut stores: BTreeMap<String, BTreeMap<String, SnapshotStore>> = BTreeMap::new();
    for (package, Hook { declaration: hook, .. }) in package.all_hooks() {
        for binding in hook.kubernetes() {
            let store = if is_not_installed_yet(&bindings.env, &package.package, binding).await {
                let mut store = SnapshotStore::new(binding);
                store.replace(Vec::new());
                store
            } else {
                listed(bindings, package, hook, binding).await?
            };
            stores.entry(hook.name.clone()).or_default().insert(binding.name.clone(), store);
        }
    }
    *locked(&bindings.snapshots) = stores;
    package.all_hooks().for_each(|(_, hook)| bindings.index_objects(&hook.declaration));
    Ok(())
}

/// Lists those snapshots of a hook again whose kind an earlier hook of the preview would have written.
pub(crate) async fn follow_predicted_writes(
    bindings: &Bindings,
    package: &Arc<LoadedPackage>,
    hook: &str,
) -> Result<(), Failure> {
    let Some(writes) = bindings.env.cluster.predicted_writes() else { return Ok(()) };
    let Some(hook) = package.declaration(hook) else { return Ok(()) };
    for binding in hook.kubernetes() {
        let is_started = locked(&bindings.snapshots).get(&hook.name).is_some_and(|it| it.contains_key(&binding.name));
        if is_started && Gvk::parse(&binding.api_version, &binding.kind).is_ok_and(|gvk| writes.has_kind(&gvk)) {
            let store = listed(bindings, package, hook, binding).await?;
            locked(&bindings.snapshots).entry(hook.name.clone()).or_default().insert(binding.name.clone(), store);
            bindings.index_objects(hook);
        }
    }
    Ok(())
}

/// Fills the snapshots of one controller after an uninstall, which may have deleted their CRDs. Only the list of its own objects
/// has to succeed: a cleanup learns of the others when it reads them.
pub(crate) async fn of_controller(
    bindings: &Bindings,
    package: &Arc<LoadedPackage>,
    hook: &HookDeclaration,
) -> Result<(), Failure> {
    let mut stores = BTreeMap::new();
    for binding in hook.kubernetes() {
        let mut store = SnapshotStore::new(binding);
        if is_served(&bindings.env, binding).await {
            match listed(bindings, package, hook, binding).await {
                Ok(listed) => store = listed,
                Err(failure) if hook.controller().is_some_and(|it| it.binding == binding.name) => return Err(failure),
                Err(failure) => store.fail(failure.message),
            }
        } else {
            store.replace(Vec::new());
        }
        stores.insert(binding.name.clone(), store);
    }
    locked(&bindings.snapshots).insert(hook.name.clone(), stores);
    bindings.index_objects(hook);
    Ok(())
}

async fn is_served(env: &Environment, binding: &KubernetesBinding) -> bool {
    let Ok(gvk) = Gvk::parse(&binding.api_version, &binding.kind) else { return true };
    !matches!(env.cluster.resolve(&gvk).await, Err(barbless_cluster::Error::KindNotServed { .. }))
}

/// The snapshot of a binding with what is there now.
pub(crate) async fn listed(
    bindings: &Bindings,
    package: &Arc<LoadedPackage>,
    hook: &HookDeclaration,
    binding: &KubernetesBinding,
) -> Result<SnapshotStore, Failure> {
    let name = format!("{}/{}", hook.name, binding.name);
    let selection = Selection::of(&bindings.env, package, hook, binding).await?;
    let events = selection.observe(&bindings.env, Sharing::Alone);
    let mut store = SnapshotStore::new(binding);
    let first = first_list(bindings, package, &hook.name, binding, &store, events);
    let first = tokio::time::timeout(barbless_package::limits::SYNCHRONISATION_WAIT, Box::pin(first)).await;
    store.replace(first.unwrap_or(Err(Trouble::Silence)).map_err(|it| not_synchronised(&name, &it))?);
    Ok(store)
}

/// The first complete list of a watch, projected, or why there is none.
async fn first_list(
    bindings: &Bindings,
    package: &LoadedPackage,
    hook: &str,
    binding: &KubernetesBinding,
    store: &SnapshotStore,
    events: impl futures::Stream<Item = Observation>,
) -> Result<Vec<Projected>, Trouble> {
    let (mut events, memory) = (pin!(events), SnapshotMemory::new(&bindings.env, &Arc::default()));
    let (mut objects, mut bytes) = (Vec::new(), 0);
    while let Some(event) = events.next().await {
        match event {
            Observation::ListBegins => (objects, bytes) = (Vec::new(), 0),
            Observation::Listed(object) => {
                let entry = match project(bindings, package, hook, binding, &object).await {
                    Ok(entry) => Some(entry),
                    Err(_) if is_cluster_wide(&bindings.env, binding, &object) => {
                        store.fallback(&object, binding.keep_full_objects)
                    }
                    Err(why) => return Err(Trouble::of_filter(&object, &why)),
                };
                bytes += entry.as_ref().map_or(0, Projected::memory_bytes);
                memory.resize(bytes).map_err(Trouble::TooLarge)?;
                objects.extend(entry);
            }
            Observation::ListEnds => return Ok(objects),
            Observation::Failed { reason, message } => return Err(Trouble::Watch(format!("{reason}: {message}"))),
            Observation::Applied(_) | Observation::Deleted(_) => {}
        }
    }
    Err(Trouble::Watch("the watch ended".to_owned()))
}

/// Whether a binding is about a kind of `crds/` that the cluster does not serve, and so has no objects of.
async fn is_not_installed_yet(env: &Environment, package: &Package, binding: &KubernetesBinding) -> bool {
    let Ok(gvk) = Gvk::parse(&binding.api_version, &binding.kind) else { return false };
    let defines =
        |it: &Rendered| it.object["spec"]["group"] == gvk.group && it.object["spec"]["names"]["kind"] == gvk.kind;
    !is_served(env, binding).await && read_crds(package).is_ok_and(|(definitions, _)| definitions.iter().any(defines))
}
