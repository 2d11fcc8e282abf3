//! Who uses what: from the objects as they are to the writes that make counters, finalizers and ApplicationPackages right.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::repository::Repository;
use super::{LOCAL, Meta, Published, VersionId, items, text};
use crate::limits::USERS_LISTED;

/// Keeps an ApplicationPackageVersion, and with it the digest of its bundle, while it is used.
pub const VERSION_FINALIZER: &str = "applicationpackageversion.deckhouse.io/used-by-application";
/// Keeps a PackageRepository while it is used: without it the delete hooks of its applications could not be fetched.
pub const REPOSITORY_FINALIZER: &str = "packagerepository.deckhouse.io/used-by-application";

/// A kind that the catalogue reads or writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Application; only read.
    Application,
    /// ApplicationPackage.
    Package,
    /// ApplicationPackageVersion.
    Version,
    /// PackageRepository.
    Repository,
}

/// An Application as a user of versions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct User {
    namespace: String,
    name: String,
    /// The wanted one and, during an upgrade, the installed one.
    versions: BTreeSet<VersionId>,
    has_updates: bool,
}

impl User {
    /// Reads an Application.
    #[must_use]
    pub fn of(object: &Value) -> Self {
        Self {
            namespace: text(object, "/metadata/namespace").to_owned(),
            name: text(object, "/metadata/name").to_owned(),
            versions: VersionId::of(object).into_iter().chain(VersionId::installed(object)).collect(),
            has_updates: object["spec"]["update"].is_object(),
        }
    }
}

/// The versions of a repository that Applications use.
#[derive(Debug, Default)]
pub struct Demand {
    /// Those that they name.
    pub versions: BTreeSet<VersionId>,
    /// Those that automatic updates start from.
    floors: BTreeSet<VersionId>,
}

impl User {
    /// Whether its package is of this repository.
    #[must_use]
    pub fn uses(&self, repository: &str) -> bool {
        self.versions.iter().any(|id| id.repository() == repository)
    }
}

impl Demand {
    /// That of these users.
    #[must_use]
    pub fn of(users: &[User]) -> Self {
        Self {
            versions: users.iter().flat_map(|it| &it.versions).cloned().collect(),
            floors: users.iter().filter(|it| it.has_updates).filter_map(|it| it.versions.first()).cloned().collect(),
        }
    }

    /// Whether a scan has to read this version.
    #[must_use]
    pub fn includes(&self, id: &VersionId) -> bool {
        self.versions.contains(id) || self.floors.iter().any(|it| it.package() == id.package() && it < id)
    }

    /// Whether a scan for `earlier` has left something out.
    #[must_use]
    pub fn exceeds(&self, earlier: &Self) -> bool {
        !self.versions.is_subset(&earlier.versions) || !self.floors.is_subset(&earlier.floors)
    }
}

/// The objects of a cluster, each list complete and ordered by namespace and name.
#[derive(Debug, Default)]
pub struct Objects {
    /// PackageRepositories.
    pub repositories: Vec<Repository>,
    /// ApplicationPackageVersions.
    pub versions: Vec<Published>,
    /// ApplicationPackages with their status.
    pub packages: Vec<(Meta, Value)>,
    /// Applications.
    pub users: Vec<User>,
}

/// One change of one object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Write {
    /// Create the ApplicationPackage of this name.
    CreatePackage(String),
    /// Replace these fields of the status of the named object.
    Status(Kind, String, Value),
    /// Set the finalizers, unless the object has changed.
    Finalizers(Kind, Meta, Vec<String>),
    /// Delete the object.
    Delete(Kind, Meta),
}

/// What has to be written; nothing if all is right.
#[must_use]
pub fn plan(objects: &Objects) -> Vec<Write> {
    let mut by_version: BTreeMap<&VersionId, Vec<&User>> = BTreeMap::new();
    let mut by_package: BTreeMap<&str, Vec<&User>> = BTreeMap::new();
    for user in &objects.users {
        user.versions.iter().for_each(|id| by_version.entry(id).or_default().push(user));
        if let Some(id) = user.versions.first() {
            by_package.entry(id.package()).or_default().push(user);
        }
    }
    let mut writes = Vec::new();
    for repository in &objects.repositories {
        let meta = &repository.meta;
        let users: Vec<&User> = objects.users.iter().filter(|it| it.uses(&meta.name)).collect();
        writes.extend(finalizer(Kind::Repository, meta, REPOSITORY_FINALIZER, !users.is_empty()));
        writes.extend(terminating_status(repository, &users));
    }
    let mut offered: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for version @ Published { meta, id, exists, usage, .. } in &objects.versions {
        let users = by_version.get(id).map(Vec::as_slice).unwrap_or_default();
        let has_repository =
            id.repository() == LOCAL || objects.repositories.iter().any(|it| it.meta.name == id.repository());
        let available = *exists && has_repository && !meta.deleting;
        writes.extend(finalizer(Kind::Version, meta, VERSION_FINALIZER, !users.is_empty()));
        if users.is_empty() && !available {
            let awaits_repository = version.is_restored() && !has_repository;
            writes.extend((!meta.deleting && !awaits_repository).then(|| Write::Delete(Kind::Version, meta.clone())));
            continue;
        }
        offered.entry(id.package()).or_default().extend(available.then_some(id.repository()));
        let listed = users.iter().take(USERS_LISTED).map(|it| json!({"namespace": it.namespace, "name": it.name}));
        let wanted = json!({"usedBy": listed.collect::<Value>(), "usedByCount": users.len()});
        writes.extend((wanted != *usage).then(|| Write::Status(Kind::Version, meta.name.clone(), wanted)));
    }
    let mut packages: BTreeMap<&str, _> = objects.packages.iter().map(|it| (it.0.name.as_str(), it)).collect();
    for (name, repositories) in offered {
        let users = by_package.get(name).map(Vec::as_slice).unwrap_or_default();
        let wanted = package_status(name, &repositories, users, &objects.repositories);
        let live = packages.remove(name);
        writes.extend(live.is_none().then(|| Write::CreatePackage(name.to_owned())));
        let holds = |status: &Value| wanted.as_object().into_iter().flatten().all(|(key, value)| status[key] == *value);
        if !live.is_some_and(|(_, status)| holds(status)) {
            writes.push(Write::Status(Kind::Package, name.to_owned(), wanted));
        }
    }
    let left = packages.into_values().filter(|(meta, _)| !meta.deleting);
    writes.extend(left.map(|(meta, _)| Write::Delete(Kind::Package, meta.clone())));
    writes
}

/// Names the Applications that the deletion of a repository waits for.
fn terminating_status(repository: &Repository, users: &[&User]) -> Option<Write> {
    const NAMED: usize = 5;
    let (shown, name) = (repository.deletion_message.as_ref().filter(|_| !users.is_empty())?, &repository.meta.name);
    let mut names: Vec<String> = users.iter().take(NAMED).map(|it| format!("{}/{}", it.namespace, it.name)).collect();
    names.extend((users.len() > NAMED).then(|| format!("and {} more", users.len() - NAMED)));
    let message = format!(
        "the deletion waits for the Applications that use this repository: {}. To undo the deletion, run `kubectl patch \
         packagerepository {name} --type merge -p '{{\"metadata\":{{\"finalizers\":null}}}}'` and create it again",
        names.join(", ")
    );
    (*shown != message)
        .then(|| Write::Status(Kind::Repository, name.clone(), json!({"phase": "Terminating", "message": message})))
}

/// The write that lets the deletion of a version finish although it is in use.
#[must_use]
pub fn release_version(meta: &Meta) -> Option<Write> {
    finalizer(Kind::Version, meta, VERSION_FINALIZER, false).filter(|_| meta.deleting)
}

fn package_status(name: &str, available: &BTreeSet<&str>, users: &[&User], repositories: &[Repository]) -> Value {
    let mut instances: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
    for user in users.iter().take(USERS_LISTED) {
        instances.entry(&user.namespace).or_default().push(json!({"name": user.name}));
    }
    let channels = repositories.iter().filter_map(|repository| {
        let listed = items(&repository.packages).find(|it| it["name"] == name)?;
        Some((&repository.meta.name, listed.get("releaseChannels")?))
    });
    json!({
        "availableRepositories": available, "releaseChannels": channels.collect::<BTreeMap<_, _>>(),
        "instances": instances, "instancesOverall": users.len(),
    })
}

fn finalizer(kind: Kind, meta: &Meta, ours: &str, wanted: bool) -> Option<Write> {
    // The API server takes no new finalizer for an object that is being deleted.
    if meta.finalizers.iter().any(|it| it == ours) == wanted || (wanted && meta.deleting) {
        return None;
    }
    let others = meta.finalizers.iter().filter(|it| *it != ours).cloned();
    Some(Write::Finalizers(kind, meta.clone(), others.chain(wanted.then(|| ours.to_owned())).collect()))
}
