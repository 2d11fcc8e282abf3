//! What the leader does for the catalogue: a task for each repository, one for the folders, one for who uses what.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::{Cluster, Observation};
use barbless_engine::process::blocking;
use barbless_package::catalogue::repository::Repository;
use barbless_package::catalogue::usage::{self, Demand, Kind, Objects, User};
use barbless_package::catalogue::{Meta, Published};
use futures::stream::SelectAll;
use futures::{FutureExt as _, StreamExt as _};
use serde_json::Value;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use super::Catalogue;
use super::folders::Listing;
use super::scan::Scanner;

/// Between two looks at the folders.
const FOLDER_POLL: Duration = Duration::from_secs(3);
/// Changes are collected for this long, so that 500 new applications are a few writes of one counter.
const BATCH: Duration = Duration::from_secs(1);
/// After a write that failed.
const RETRY: Duration = Duration::from_secs(5);

/// What is kept of all objects of a kind, by namespace and name; nothing until they are listed.
#[derive(Clone)]
pub(super) struct Reflector<T> {
    state: watch::Receiver<Option<BTreeMap<String, T>>>,
    _task: Arc<AbortOnDropHandle<()>>,
}

impl<T: Clone + PartialEq + Send + Sync + 'static> Reflector<T> {
    pub(super) fn start(cluster: &Cluster, kind: Kind, keep: fn(&Value) -> Option<T>) -> Self {
        let (sender, state) = watch::channel(None::<BTreeMap<String, T>>);
        let mut seen = cluster.observe_catalogue(kind);
        let task = tokio::spawn(async move {
            let key = |object: &Value| format!("{}/{}", object["metadata"]["namespace"], object["metadata"]["name"]);
            let set = |object: &Value, new: Option<T>| {
                sender.send_if_modified(|state| match (state, new) {
                    (Some(all), Some(new)) => all.insert(key(object), new.clone()) != Some(new),
                    (Some(all), None) => all.remove(&key(object)).is_some(),
                    (None, _) => false,
                });
            };
            let mut listed = BTreeMap::new();
            while let Some(observation) = seen.next().await {
                match observation {
                    Observation::ListBegins => listed.clear(),
                    Observation::Listed(object) => listed.extend(keep(&object).map(|kept| (key(&object), kept))),
                    Observation::ListEnds => drop(sender.send_replace(Some(std::mem::take(&mut listed)))),
                    Observation::Applied(object) => set(&object, keep(&object)),
                    Observation::Deleted(object) => set(&object, None),
                    Observation::Failed { reason, message } => {
                        tracing::warn!(?kind, reason, error = message, "watching the catalogue")
                    }
                }
            }
        });
        Self { state, _task: Arc::new(AbortOnDropHandle::new(task)) }
    }

    /// All objects, once they are listed.
    pub(super) async fn all(&mut self) -> Vec<T> {
        loop {
            if let Some(all) = &*self.state.borrow_and_update() {
                return all.values().cloned().collect();
            }
            self.changed().await;
        }
    }

    /// Some objects; `None` until they are listed.
    pub(super) fn select(&mut self, keep: impl Fn(&T) -> bool) -> Option<Vec<T>> {
        Some(self.state.borrow_and_update().as_ref()?.values().filter(|it| keep(it)).cloned().collect())
    }

    pub(super) async fn changed(&mut self) {
        if self.state.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

impl Reflector<User> {
    /// Waits until the demand on a repository is known and accepted.
    async fn demand(&mut self, repository: &str, accept: impl Fn(&Demand) -> bool) -> Demand {
        loop {
            if let Some(demand) = self.select(|it| it.uses(repository)).map(|it| Demand::of(&it)).filter(&accept) {
                return demand;
            }
            self.changed().await;
            tokio::time::sleep(BATCH).await;
        }
    }
}

/// Never ends. Without a cluster to write to, it only tells applications of changes.
pub async fn run(catalogue: &Catalogue, fenced: Option<Cluster>) {
    let cluster = &catalogue.0.cluster;
    let repositories = Reflector::start(cluster, Kind::Repository, |it| Some(Repository::of(it)));
    let scanner = fenced.map(|fenced| Scanner {
        cluster: fenced,
        versions: Reflector::start(cluster, Kind::Version, Published::of),
        users: Reflector::start(cluster, Kind::Application, |it| Some(User::of(it))),
    });
    let usage = scanner.clone().map(|scanner| count_users(scanner, repositories.clone()).boxed());
    let others = [
        follow_repositories(catalogue, scanner.clone(), repositories).boxed(),
        follow_folders(catalogue, scanner).boxed(),
    ];
    futures::future::join_all(others.into_iter().chain(usage)).await;
}

/// A new spec or request cancels the scan that is running: that one may hang on the old address.
async fn follow_repositories(catalogue: &Catalogue, scanner: Option<Scanner>, mut repositories: Reflector<Repository>) {
    let (mut tasks, mut secrets, mut secret_changes) = (BTreeMap::new(), BTreeSet::new(), SelectAll::new());
    loop {
        let (mut before, mut is_incomplete) = (std::mem::take(&mut tasks), false);
        let all = repositories.all().await;
        let named: BTreeSet<String> = all.iter().filter_map(|it| it.credentials_from.clone()).collect();
        if named != secrets {
            (secret_changes, secrets) = (catalogue.secret_changes(&named), named);
        }
        for repository in all {
            let repository = catalogue.with_credentials(repository).await;
            let key = (
                repository.meta.uid.clone(),
                repository.generation,
                repository.scan_request.clone(),
                repository.is_on_demand(),
            );
            let is_on_demand = repository.is_on_demand();
            is_incomplete |= repository.access.as_ref().is_err_and(|it| it.retry_after_ms.is_some());
            let remote = catalogue.remote(repository);
            let key = (key, remote.serial, remote.repository.access.as_ref().err().map(|it| it.message.clone()));
            let Some(mut scanner) = scanner.clone() else { continue };
            let catalogue = catalogue.clone();
            let scans = async move {
                let (mut failures, mut deleted) = (0, BTreeSet::new());
                let name = &remote.repository.meta.name;
                let mut users = scanner.users.clone();
                loop {
                    let demand = if is_on_demand { Some(users.demand(name, |_| true).await) } else { None };
                    failures = if scanner.registry(&remote, demand.as_ref()).boxed().await { 0 } else { failures + 1 };
                    catalogue.changed();
                    tokio::select! {
                    // Deleting a version accepts the new content of a moved tag, which takes a scan.
                    () = scanner.version_deleted(name, &mut deleted) => {}
                    _ = users.demand(name, |new| demand.as_ref().is_some_and(|it| new.exceeds(it))), if is_on_demand => {}
                    () = tokio::time::sleep(remote.repository.scan_pause(failures)) => {}
                    }
                }
            };
            let task: AbortOnDropHandle<()> =
                before.remove(&key).unwrap_or_else(|| AbortOnDropHandle::new(tokio::spawn(scans)));
            tasks.insert(key, task);
        }
        drop(before);
        tokio::select! {
            () = repositories.changed() => {}
            Some(()) = secret_changes.next() => {}
            () = tokio::time::sleep(RETRY), if is_incomplete => {}
        }
        if scanner.is_none() {
            // Another process may have finished a scan.
            catalogue.changed();
        }
    }
}

async fn follow_folders(catalogue: &Catalogue, mut scanner: Option<Scanner>) {
    let (mut seen, mut published) = (None, BTreeMap::new());
    loop {
        let folders = catalogue.0.folders.clone();
        let look = move || {
            let Listing { versions, unreadable } = Listing::of(&folders, None);
            Ok((
                versions.into_iter().map(|(id, place)| (id, (place.stamp(), place))).collect::<BTreeMap<_, _>>(),
                unreadable,
            ))
        };
        if let Ok(found) = blocking(look).await {
            if seen.as_ref() != Some(&found) {
                found.1.iter().for_each(|why| tracing::warn!(why, "a folder of --packages is skipped"));
                catalogue.changed();
            }
            if let Some(scanner) = &mut scanner {
                scanner.folders(&found.0, &mut published).boxed().await;
            }
            seen = Some(found);
        }
        tokio::time::sleep(FOLDER_POLL).await;
    }
}

async fn count_users(Scanner { cluster, mut versions, mut users }: Scanner, mut repositories: Reflector<Repository>) {
    let mut packages = Reflector::start(&cluster, Kind::Package, |it| Some((Meta::of(it), it["status"].clone())));
    loop {
        // Repositories after versions: a version is published after its repository was seen, so none looks abandoned.
        let writes = usage::plan(&Objects {
            packages: packages.all().await,
            versions: versions.all().await,
            repositories: repositories.all().await,
            users: users.all().await,
        });
        for write in &writes {
            // A conflict only says that a watch is behind.
            if let Err(error) = cluster.write_catalogue(write).boxed().await
                && !matches!(error.code(), Some(404 | 409))
            {
                tracing::warn!(reason = error.reason(), error = error.chain(), "updating the catalogue");
            }
        }
        tokio::select! {
            () = packages.changed() => {}
            () = versions.changed() => {}
            () = repositories.changed() => {}
            () = users.changed() => {}
            () = tokio::time::sleep(RETRY), if !writes.is_empty() => {}
        }
        tokio::time::sleep(BATCH).await;
    }
}
