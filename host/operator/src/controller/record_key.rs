//! Loads the key of the release records, and signs the records that an administrator or a new key asks for.

use std::collections::BTreeSet;
use std::time::Duration;

use barbless_cluster::{Cluster, Error};
use barbless_domain::grant::policy::Enforcement;
use barbless_domain::identity::ApplicationId;
use barbless_engine::reconciler::records::signing_name;
use futures::StreamExt as _;

use super::supervisor::{STARTING, trust};
use crate::shared::Shared;

const PAUSE: Duration = Duration::from_secs(1);
/// Attempts for one application. After them it waits for the next leader, so that it does not delay the others.
const ATTEMPTS: u32 = 3;
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Returns when applications and modules may start.
pub(super) async fn prepare(shared: &Shared) {
    let mut pause = PAUSE;
    while let Err(error) = Box::pin(load_and_sign(shared)).await {
        let is_enforced = shared.fleet.configuration().borrow().enforcement() == Enforcement::Enforce;
        // Roles that were written for 0.1.0 do not cover the key.
        if error.code() == Some(403) && !is_enforced {
            tracing::warn!(error = error.chain(), "release records may not be authenticated: grant access to the key");
            return;
        }
        tracing::warn!(error = error.chain(), "applications wait for the key of the release records");
        tokio::time::sleep(pause).await;
        pause = PAUSE_MAX.min(pause * 2);
    }
}

async fn load_and_sign(shared: &Shared) -> Result<(), Error> {
    let (cluster, namespace) = (&shared.services.cluster, &shared.config.namespace);
    let mut fresh = [0; 32];
    getrandom::fill(&mut fresh).expect("the system's random number generator answers");
    let requested = cluster.load_record_key(namespace, fresh).await?;
    if requested.is_empty() {
        return Ok(());
    }
    let mut releases = releases(shared).await?;
    releases.retain(|(id, _)| requested.iter().any(|it| it == "*" || *it == signing_name(id)));
    let work = Vec::from_iter(releases.into_iter().map(|(id, cluster)| Box::pin(sign(id, cluster))));
    let failed: Vec<_> = futures::stream::iter(work).buffer_unordered(STARTING).collect().await;
    cluster.set_records_to_sign(namespace, &Vec::from_iter(failed.into_iter().flatten())).await
}

/// Each application and module, with the connection that reads its records.
async fn releases(shared: &Shared) -> Result<Vec<(ApplicationId, Cluster)>, Error> {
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
        // A module that has left the folder still has to be uninstalled.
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

/// Returns the name of the application if its records could not be signed.
async fn sign(id: ApplicationId, cluster: Cluster) -> Option<String> {
    for _ in 0..ATTEMPTS {
        let Err(error) = cluster.sign_records(&id).await else { return None };
        tracing::warn!(application = %id, error = error.chain(), "the release records are not signed yet");
        tokio::time::sleep(PAUSE).await;
    }
    Some(signing_name(&id))
}
