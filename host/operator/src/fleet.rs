//! All Applications as they were seen last, and the platform of each namespace.
//!
//! The one lock is held for changes of maps only. What is seen goes to the supervisor of its application through a slot
//! in which the newest wins, so the watch waits for no application.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use barbless_cluster::{MalformedApplication, SeenApplication};
use barbless_engine::reconciler::Handle;
use barbless_lifecycle::converge::Provided;
use barbless_package::catalogue::LOCAL;
use barbless_package::configuration::{Configuration, Trust};
use barbless_package::identity::ApplicationId;
use barbless_package::package::requirement::{AbsentModules, Platform, parse_version};
use barbless_package::reason::Code;
use barbless_release::depends_on::{self, ApplicationRef, DependencyNode, DependencyStatus};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// What is known under one name.
#[derive(Debug, Clone)]
pub(crate) enum ObservedApplication {
    Valid(Arc<SeenApplication>),
    Malformed(MalformedApplication),
    Gone,
}

impl ObservedApplication {
    fn valid(&self) -> Option<Arc<SeenApplication>> {
        if let Self::Valid(seen) = self { Some(Arc::clone(seen)) } else { None }
    }

    /// Whether it was installed, and is being deleted or suspended.
    fn is_withdrawn(&self) -> bool {
        let Self::Valid(seen) = self else { return false };
        let mut conditions = seen.application.status.iter().flat_map(|it| &it.conditions);
        seen.recorded().has_begun()
            && (seen.is_deleting()
                || conditions.any(|it| it.kind == "Installed" && it.reason == Code::RequirementsUnmet))
    }

    fn dependency_node(&self) -> Option<DependencyNode> {
        match self {
            Self::Valid(seen) => Some(seen.dependency_node()),
            Self::Malformed(_) => Some(DependencyNode::default()),
            Self::Gone => None,
        }
    }

    /// The version with which it meets the requirements of others.
    fn provides(&self) -> Option<String> {
        let Self::Valid(seen) = self else { return None };
        seen.recorded().provides().filter(|_| !seen.is_deleting()).map(str::to_owned)
    }
}

/// The applications of an operator.
#[derive(Debug)]
pub struct Fleet {
    pub(crate) namespaces: Mutex<BTreeMap<String, Namespace>>,
    pub(crate) configuration: watch::Sender<Configuration>,
    /// What modules add to the platform of the configuration, and which are disabled; changed under the lock.
    pub(crate) provided: watch::Sender<(Provided, BTreeSet<String>)>,
    /// See `controller::surroundings::unlisted_modules`.
    pub(crate) unlisted_modules: Option<BTreeSet<String>>,
    /// Cancelled when the first list is complete.
    pub(crate) synced: CancellationToken,
    /// Cancelled when this process begins to lead.
    pub(crate) leading: CancellationToken,
    /// Counts the requests for a new list.
    pub(crate) relists: watch::Sender<u64>,
    /// That count at the beginning of the last complete list.
    pub(crate) listed: watch::Sender<u64>,
    /// There may be a member without a supervisor.
    pub(crate) arrivals: watch::Sender<()>,
    /// The result of [`Self::dependencies`] may have changed.
    pub(crate) dependency_changes: watch::Sender<()>,
}

#[derive(Debug, Default)]
pub(crate) struct Namespace {
    pub(crate) platform: watch::Sender<Platform>,
    pub(crate) absent_modules: watch::Sender<AbsentModules>,
    /// The packages whose application this process saw deleted or suspended.
    pub(crate) withdrawn: BTreeSet<String>,
    pub(crate) members: BTreeMap<String, Member>,
}

#[derive(Debug)]
pub(crate) struct Member {
    pub(crate) sighting: watch::Sender<ObservedApplication>,
    /// It stays, also when it is gone, until its supervisor has left: a name never has two.
    pub(crate) supervised: bool,
    pub(crate) handle: Option<(ApplicationId, Handle)>,
}

impl Namespace {
    fn refresh(&self, base: &Platform, mut absent: AbsentModules) {
        let sightings = self.members.values().map(|member| member.sighting.borrow().clone());
        let mut providers: Vec<_> =
            sightings.filter_map(|it| Some((it.valid()?, parse_version(&it.provides()?).ok()?))).collect();
        // Of several applications of a package the oldest counts: trying out another version suspends nobody.
        providers.sort_by_key(|(seen, _)| seen.application.metadata.creation_timestamp.clone());
        let applications =
            providers.into_iter().rev().map(|(seen, version)| (seen.application.spec.package_name.clone(), version));
        let platform = Platform { applications: applications.collect(), ..base.clone() };
        absent.disabled.extend(self.withdrawn.iter().cloned());
        // An application that does not provide its package yet, as after a restore, has not disabled it.
        let members = self.members.values().filter_map(|member| member.sighting.borrow().valid());
        let packages = members.map(|seen| seen.application.spec.package_name.clone());
        absent.unknown.extend(packages.filter(|name| !absent.disabled.contains(name)));
        self.platform.send_if_modified(|known| {
            let absent_changed =
                self.absent_modules.send_if_modified(|known| std::mem::replace(known, absent) != *known);
            std::mem::replace(known, platform) != *known || absent_changed
        });
    }
}

impl Fleet {
    pub(crate) fn new(configuration: Configuration, unlisted_modules: Option<BTreeSet<String>>) -> Self {
        let (namespaces, provided, synced, leading, relists, listed, arrivals, dependency_changes) = Default::default();
        Self {
            namespaces,
            configuration: watch::Sender::new(configuration),
            provided,
            unlisted_modules,
            synced,
            leading,
            relists,
            listed,
            arrivals,
            dependency_changes,
        }
    }

    /// The loop of an application, if its shard runs here.
    #[must_use]
    pub fn get(&self, id: &ApplicationId) -> Option<Handle> {
        Some(self.locked().get(id.namespace())?.members.get(id.name())?.handle.clone()?.1)
    }

    /// All loops, by namespace and name.
    #[must_use]
    pub fn handles(&self) -> Vec<(ApplicationId, Handle)> {
        self.locked().values().flat_map(|it| it.members.values()).filter_map(|it| it.handle.clone()).collect()
    }

    /// The Applications of a namespace, or of all, as they were seen last.
    #[must_use]
    pub fn seen(&self, namespace: Option<&str>) -> Vec<SeenApplication> {
        let namespaces = self.locked();
        let chosen = namespaces.iter().filter(|(name, _)| namespace.is_none_or(|wanted| wanted == *name));
        let all: Vec<_> =
            chosen.flat_map(|(_, it)| it.members.values()).filter_map(|it| it.sighting.borrow().valid()).collect();
        drop(namespaces);
        all.into_iter().map(Arc::unwrap_or_clone).collect()
    }

    /// The platform in the namespace of an application, which need not exist. Requirements are checked against
    /// [`Platform::seen_by`] its package.
    #[must_use]
    pub fn platform_for(&self, id: &ApplicationId) -> Platform {
        match self.locked().get(id.namespace()) {
            Some(namespace) => namespace.platform.borrow().clone(),
            None => self.platform(),
        }
    }

    /// What is known about the modules that [`Self::platform_for`] lacks.
    pub(crate) fn absent_modules_for(&self, id: &ApplicationId) -> AbsentModules {
        match self.locked().get(id.namespace()) {
            Some(namespace) => namespace.absent_modules.borrow().clone(),
            None => self.absent_modules(),
        }
    }

    /// The state of an Application's `spec.dependsOn`. Every replica sees all Applications, whatever its shards.
    pub(crate) fn dependencies(&self, seen: &SeenApplication, watched: Option<&str>) -> Vec<DependencyStatus> {
        if seen.application.spec.depends_on.is_empty() {
            return Vec::new();
        }
        let node_of = |seen: &SeenApplication| {
            let mut node = seen.dependency_node();
            if node.depends_on.iter().any(|it| it.namespace != seen.id.namespace()) {
                node.granted_namespaces = trust(&self.configuration.borrow(), seen).depends_on_namespaces().to_vec();
            }
            node
        };
        let own = ApplicationRef { namespace: seen.id.namespace().to_owned(), name: seen.id.name().to_owned() };
        depends_on::evaluate(&own, &node_of(seen), watched, |it| {
            let sighting = self.locked().get(&it.namespace)?.members.get(&it.name)?.sighting.borrow().clone();
            sighting.valid().map(|seen| node_of(&seen)).or_else(|| sighting.dependency_node())
        })
    }

    /// The configuration in force, and its changes.
    #[must_use]
    pub fn configuration(&self) -> watch::Receiver<Configuration> {
        self.configuration.subscribe()
    }

    pub(crate) fn configure(&self, change: impl FnOnce(&mut Configuration)) {
        let namespaces = self.locked();
        let mut configuration = self.configuration.borrow().clone();
        change(&mut configuration);
        if configuration != *self.configuration.borrow() {
            self.configuration.send_replace(configuration);
            self.dependency_changes.send_replace(());
            self.refresh(namespaces.values());
            drop(namespaces);
            tracing::info!("the platform or the grants changed");
        }
    }

    pub(crate) fn provide(&self, provided: Provided, disabled: BTreeSet<String>) {
        let provided = (provided, disabled);
        let namespaces = self.locked();
        if *self.provided.borrow() != provided {
            self.provided.send_replace(provided);
            self.refresh(namespaces.values());
        }
    }

    pub(crate) fn platform(&self) -> Platform {
        self.provided.borrow().0.onto(&self.configuration.borrow().platform)
    }

    fn absent_modules(&self) -> AbsentModules {
        let mut absent = self.configuration.borrow().absent_modules();
        absent.others_disabled &= self.unlisted_modules.is_some();
        absent.unknown.extend(self.unlisted_modules.iter().flat_map(|it| it.difference(&absent.disabled)).cloned());
        absent.disabled.extend(self.provided.borrow().1.iter().cloned());
        absent
    }

    fn refresh<'a>(&self, namespaces: impl Iterator<Item = &'a Namespace>) {
        let base = LazyCell::new(|| self.platform());
        namespaces.for_each(|namespace| namespace.refresh(&base, self.absent_modules()));
    }

    pub(crate) fn is_synced(&self) -> bool {
        self.synced.is_cancelled()
    }

    pub(crate) async fn synced(&self) {
        self.synced.cancelled().await;
    }

    pub(crate) fn set_handle(&self, id: &ApplicationId, handle: Option<Handle>) {
        if let Some(member) = self.locked().get_mut(id.namespace()).and_then(|it| it.members.get_mut(id.name())) {
            member.handle = handle.map(|handle| (id.clone(), handle));
        }
    }

    pub(crate) fn locked(&self) -> MutexGuard<'_, BTreeMap<String, Namespace>> {
        // Each change of a map is one call, so a panic elsewhere leaves them whole.
        self.namespaces.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes sightings in. Platforms change once, after all of them: half of a list would lack providers.
    pub(crate) fn note(&self, sightings: impl IntoIterator<Item = (Key, ObservedApplication)>) {
        let mut namespaces = self.locked();
        let mut changed = BTreeSet::new();
        for (key, sighting) in sightings {
            let Namespace { members, withdrawn, .. } = namespaces.entry(key.0.clone()).or_default();
            if let ObservedApplication::Valid(seen) = &sighting {
                let package = &seen.application.spec.package_name;
                if sighting.provides().is_some() {
                    withdrawn.remove(package);
                } else if sighting.is_withdrawn() && withdrawn.insert(package.clone()) {
                    changed.insert(key.0.clone());
                }
            }
            let is_first = members.is_empty();
            let member = members.entry(key.1.clone()).or_insert_with(|| {
                self.arrivals.send_replace(());
                Member { sighting: watch::Sender::new(ObservedApplication::Gone), supervised: false, handle: None }
            });
            let before = member.sighting.send_replace(sighting.clone());
            if before.provides() != sighting.provides() || is_first {
                changed.insert(key.0.clone());
            }
            if before.dependency_node() != sighting.dependency_node() {
                self.dependency_changes.send_replace(());
            }
            if !member.supervised {
                forget_if_gone(&mut namespaces, &key);
            }
        }
        self.refresh(changed.iter().filter_map(|name| namespaces.get(name)));
    }

    pub(crate) fn keys(&self) -> Vec<Key> {
        let namespaces = self.locked();
        namespaces
            .iter()
            .flat_map(|(namespace, it)| it.members.keys().map(|name| (namespace.clone(), name.clone())))
            .collect()
    }
}

/// What the configuration grants an Application.
pub(crate) fn trust(configuration: &Configuration, seen: &SeenApplication) -> Trust {
    let spec = &seen.application.spec;
    configuration.trust(
        spec.package_repository_name.as_deref().unwrap_or(LOCAL),
        &spec.package_name,
        seen.id.namespace(),
    )
}

/// Namespace and name; those of a malformed Application are no [`ApplicationId`].
pub(crate) type Key = (String, String);

/// Says whether there is no such member any more.
pub(crate) fn forget_if_gone(namespaces: &mut BTreeMap<String, Namespace>, (namespace, name): &Key) -> bool {
    let Some(members) = namespaces.get_mut(namespace).map(|it| &mut it.members) else { return true };
    let gone = members.get(name).is_none_or(|member| matches!(*member.sighting.borrow(), ObservedApplication::Gone));
    if gone && members.remove(name).is_some() && members.is_empty() {
        namespaces.remove(namespace);
    }
    gone
}
