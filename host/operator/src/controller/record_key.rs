//! Loads the key of the release records, and signs the records that an administrator names.

use std::collections::BTreeSet;
use std::time::Duration;

use barbless_cluster::{Cluster, Error, SIGN_RECORDS};
use barbless_engine::reconciler::signing_name;
use barbless_package::grant::policy::Enforcement;
use barbless_package::identity::ApplicationId;
use futures::StreamExt as _;
use futures::future::join_all;
use tokio::sync::watch;

use super::applications::Assignment;
use crate::fleet::trust;
use crate::shared::Shared;

const PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// Attempts for one application. After them it starts, reports its own error, and is signed by the next leader.
const ATTEMPTS: u32 = 3;
/// After this long the request is narrowed to what is left, so that one application cannot keep `*` in force.
const NARROW_AFTER: Duration = Duration::from_secs(20);
/// With fewer releases to sign, each is simply asked for its records.
const SURVEY_FROM: usize = 4;
/// Releases for which one more page of Secrets is worth reading.
const RELEASES_PER_PAGE: usize = 50;

/// Applications and modules, each with the connection that reads its records.
type Releases = Vec<(ApplicationId, Cluster)>;

/// Loads the key. Returns the releases to sign, if there is a request.
pub(super) async fn load(shared: &Shared) -> Option<Releases> {
    retrying(shared, || try_load(shared)).await.flatten()
}

/// Signs what the request on a new key names, when an administrator has replaced or restored it. Never ends.
pub(super) async fn sign_after_replacement(shared: &Shared) {
    let mut replacements = shared.cluster.record_key_replacements();
    while replacements.next().await.is_some() {
        tracing::info!("the key of the release records was replaced");
        // Other replicas may still be writing records with the old key.
        tokio::time::sleep(PAUSE).await;
        if let Some(releases) = load(shared).await {
            Box::pin(sign_all(shared, releases)).await;
        }
    }
}

/// Loads the key for a shard, and notes which of its applications the leader has yet to sign.
pub(super) async fn load_for_shard(shared: &Shared, assignment: &Assignment) {
    let requested = retrying(shared, || load_key(shared, &assignment.services.cluster)).await.unwrap_or_default();
    let seen = if requested.is_empty() { Vec::new() } else { shared.fleet.seen(None) };
    let ids = seen.into_iter().map(|it| it.id);
    assignment.being_signed.send_replace(ids.filter(|id| is_requested(&requested, id)).collect());
}

/// Lets the applications of a shard start once the leader has signed their records, or has had its time.
pub(super) async fn wait_for_leader(shared: &Shared, assignment: &Assignment) {
    let waiting = async {
        while !assignment.being_signed.borrow().is_empty() {
            tokio::time::sleep(PAUSE).await;
            if let Ok(requested) = load_key(shared, &assignment.services.cluster).await {
                assignment.being_signed.send_modify(|ids| ids.retain(|id| is_requested(&requested, id)));
            }
        }
    };
    // An unsigned record is never executed, so starting too early only reports an error.
    let _ = tokio::time::timeout(NARROW_AFTER * 3, waiting).await;
    assignment.being_signed.send_replace(BTreeSet::new());
}

fn is_requested(requested: &[String], id: &ApplicationId) -> bool {
    requested.iter().any(|it| it == "*" || *it == signing_name(id))
}

async fn load_key(shared: &Shared, cluster: &Cluster) -> Result<Vec<String>, Error> {
    let mut fresh = [0; 32];
    getrandom::fill(&mut fresh).expect("the system's random number generator answers");
    cluster.load_record_key(&shared.config.namespace, fresh).await
}

/// `None` if the operator runs without a key.
async fn retrying<T, F: Future<Output = Result<T, Error>>>(shared: &Shared, load: impl Fn() -> F) -> Option<T> {
    let mut pause = PAUSE;
    loop {
        let error = match Box::pin(load()).await {
            Ok(loaded) => return Some(loaded),
            Err(error) => error,
        };
        let is_enforced = shared.fleet.configuration().borrow().enforcement() == Enforcement::Enforce;
        if error.code() == Some(403) && !is_enforced {
            tracing::warn!(error = error.chain(), "release records are not authenticated: grant access to the key");
            return None;
        }
        tracing::warn!(error = error.chain(), "applications wait for the key of the release records");
        tokio::time::sleep(pause).await;
        pause = PAUSE_MAX.min(pause * 2);
    }
}

async fn try_load(shared: &Shared) -> Result<Option<Releases>, Error> {
    let requested = load_key(shared, &shared.services.cluster).await?;
    if requested.is_empty() {
        return Ok(None);
    }
    let mut releases = releases(shared).await?;
    releases.retain(|(id, _)| is_requested(&requested, id));
    for entry in requested.iter().filter(|it| *it != "*") {
        if releases.iter().any(|(id, _)| signing_name(id) == *entry) {
            tracing::info!(application = entry, "trusting the release records as they are");
        } else {
            tracing::warn!(entry, "{SIGN_RECORDS} names no application; write NAMESPACE/NAME or module/NAME");
            releases.extend(uninstalled(shared, entry));
        }
    }
    Box::pin(skip_without_records(shared, &mut releases)).await;
    if !releases.is_empty() {
        tracing::info!(applications = releases.len(), "signing release records");
    }
    shared.being_signed.send_replace(releases.iter().map(|(id, _)| id.clone()).collect());
    Ok(Some(releases))
}

/// A release without an Application. Its uninstall may have saved values, which a new installation needs signed.
fn uninstalled(shared: &Shared, entry: &str) -> Option<(ApplicationId, Cluster)> {
    let (namespace, name) = entry.split_once('/').filter(|(namespace, _)| *namespace != "module")?;
    Some((ApplicationId::new(namespace, name).ok()?, shared.services.cluster.clone()))
}

/// Leaves out the releases of namespaces that have nothing to sign. If one list cannot tell, all stay.
async fn skip_without_records(shared: &Shared, releases: &mut Releases) {
    if releases.len() < SURVEY_FROM {
        return;
    }
    let namespaces = BTreeSet::from_iter(releases.iter().map(|(id, _)| id.namespace().to_owned()));
    let only = namespaces.first().filter(|_| namespaces.len() == 1).map(String::as_str);
    let pages = releases.len().div_ceil(RELEASES_PER_PAGE);
    if let Ok(Some(found)) = shared.services.cluster.namespaces_with_records(only, pages).await {
        releases.retain(|(id, _)| found.contains(id.namespace()));
    }
}

/// Waits while `selects` holds for the applications that are being signed.
pub(super) async fn wait(
    being_signed: &watch::Sender<BTreeSet<ApplicationId>>,
    selects: impl Fn(&BTreeSet<ApplicationId>) -> bool,
) {
    // The sender outlives this.
    let _ = being_signed.subscribe().wait_for(|ids| !selects(ids)).await;
}

/// Signs the releases, and removes them from the request.
pub(super) async fn sign_all(shared: &Shared, releases: Releases) {
    let left = watch::Sender::new(BTreeSet::from_iter(releases.iter().map(|(id, _)| signing_name(id))));
    let work = releases.iter().map(|(id, cluster)| {
        Box::pin(async {
            if sign(id, cluster).await {
                left.send_modify(|names| _ = names.remove(&signing_name(id)));
            }
            shared.being_signed.send_modify(|ids| _ = ids.remove(id));
        })
    });
    let mut work = join_all(Vec::from_iter(work));
    let mut is_done = false;
    loop {
        is_done = is_done || tokio::time::timeout(NARROW_AFTER, &mut work).await.is_ok();
        let names = Vec::from_iter(left.borrow().iter().cloned());
        match shared.services.cluster.set_records_to_sign(&shared.config.namespace, &names).await {
            Ok(()) if is_done => return,
            Ok(()) => {}
            Err(error) => {
                tracing::warn!(error = error.chain(), "cannot remove the request to sign release records");
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}

async fn releases(shared: &Shared) -> Result<Releases, Error> {
    let (cluster, configuration) = (&shared.services.cluster, shared.fleet.configuration().borrow().clone());
    let as_account = |namespace: &str, account: Option<String>| {
        account.map_or_else(|| cluster.clone(), |name| cluster.as_service_account(namespace, &name))
    };
    let mut releases = Vec::new();
    for seen in shared.fleet.seen(None) {
        let cluster = as_account(seen.id.namespace(), trust(&configuration, &seen).service_account);
        releases.push((seen.id, cluster));
    }
    if let Some(modules) = shared.modules() {
        // A module that has left the folder can return, or be uninstalled.
        let mut names = BTreeSet::from_iter(cluster.module_releases(modules.namespace()).await?);
        names.extend(modules.ids().map(|id| id.name().to_owned()));
        for id in names.iter().filter_map(|name| ApplicationId::module(modules.namespace(), name).ok()) {
            let cluster =
                as_account(&shared.config.namespace, configuration.trust_in_module(id.name()).service_account);
            releases.push((id, cluster));
        }
    }
    Ok(releases)
}

/// Returns whether it succeeded.
async fn sign(id: &ApplicationId, cluster: &Cluster) -> bool {
    for _ in 0..ATTEMPTS {
        let Err(error) = cluster.sign_records(id).await else { return true };
        tracing::warn!(application = %id, error = error.chain(), "the release records are not signed yet");
        tokio::time::sleep(PAUSE).await;
    }
    false
}
