//! Claims the operator's namespaces before it works, as [`barbless_package::replicas::election::scope`] decides.
//!
//! The claim is written first and the others are read afterwards, so of two operators that start together at least one
//! sees the other. A confirmed claim is not checked again: a Lease that somebody creates later cannot prevent a restart.

use barbless_cluster::{Cluster, Error};
use barbless_engine::report::Report;
use barbless_package::failure::Failure;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::replicas::election::scope::{Operators, SCOPE_LEASE, Scope, is_confirmed};
use barbless_package::run::external::Selectors;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::config::Config;
use crate::shared::LEASE;

/// The ServiceAccount of the chart. It owns the claim, so that uninstalling the chart withdraws it.
const SERVICE_ACCOUNT: &str = "barbless";

/// How long the start waits for [`check`].
pub(super) const CHECK_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(3);

enum Attempt {
    Confirmed,
    Refused(Failure),
    /// Another replica wrote the Lease concurrently.
    Conflict,
}

/// Refuses a second operator before it has written anything. What cannot be read here is left to [`claim`].
pub(super) async fn check(cluster: &Cluster, config: &Config) -> Result<(), Report> {
    let stored = cluster.get(&own_lease(config)).await;
    if stored.is_ok_and(|it| !scope(config).is_claimed_in(&it.unwrap_or_default()))
        && let Ok(operators) = operators(cluster, config).await
    {
        scope(config).check(&operators, Timestamp::now())?;
    }
    Ok(())
}

/// Returns when the operator may start.
pub(super) async fn claim(cluster: &Cluster, config: &Config) -> Result<(), Report> {
    loop {
        match Box::pin(try_claim(cluster, config)).await {
            Ok(Attempt::Confirmed) => return Ok(()),
            Ok(Attempt::Refused(failure)) => return Err(failure.into()),
            Ok(Attempt::Conflict) => {}
            // A custom role may not list Leases in other namespaces. A missing namespace fails the election.
            Err(error) if matches!(error.code(), Some(403 | 404)) => {
                tracing::warn!(
                    error = error.chain(),
                    "a second operator cannot be detected: allow listing the Leases {LEASE} and {SCOPE_LEASE} in all namespaces"
                );
                return Ok(());
            }
            Err(error) => tracing::warn!(error = error.chain(), "cannot check for other operators"),
        }
        tokio::time::sleep(config.timing.look()).await;
    }
}

async fn try_claim(cluster: &Cluster, config: &Config) -> Result<Attempt, Error> {
    let (scope, owners) = (scope(config), owners(cluster, config).await?);
    let stored = cluster.get(&own_lease(config)).await?.unwrap_or_default();
    let is_owned = stored["metadata"]["ownerReferences"][0]["uid"] == owners[0]["uid"];
    if scope.is_claimed_in(&stored) && is_confirmed(&stored) && is_owned {
        return Ok(Attempt::Confirmed);
    }
    let lease = |over: &Value, annotations: Value| {
        json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {
            "namespace": config.namespace, "name": SCOPE_LEASE, "resourceVersion": over["metadata"]["resourceVersion"],
            "annotations": annotations, "ownerReferences": owners,
        }})
    };
    let Some(pending) = cluster.put_lease(lease(&stored, scope.annotations(false))).await? else {
        return Ok(Attempt::Conflict);
    };
    let (annotations, outcome) = match scope.check(&operators(cluster, config).await?, Timestamp::now()) {
        Ok(()) => (scope.annotations(true), Attempt::Confirmed),
        // Replicas with the previous arguments may still be running.
        Err(failure) if is_confirmed(&stored) => (stored["metadata"]["annotations"].clone(), Attempt::Refused(failure)),
        Err(failure) => (json!({}), Attempt::Refused(failure)),
    };
    Ok(cluster.put_lease(lease(&pending, annotations)).await?.map_or(Attempt::Conflict, |_| outcome))
}

async fn operators(cluster: &Cluster, config: &Config) -> Result<Operators, Error> {
    let named = |name: &str| Selectors { labels: String::new(), fields: format!("metadata.name={name}") };
    let gvk = own_lease(config).gvk;
    let claims = cluster.list_selected(&gvk, None, &named(SCOPE_LEASE)).await?;
    let leaders = cluster.list_selected(&gvk, None, &named(LEASE)).await?;
    Ok(Operators { claims, leaders })
}

/// The owner references of the claim.
async fn owners(cluster: &Cluster, config: &Config) -> Result<Value, Error> {
    let account = match cluster.get(&reference(config, "", "ServiceAccount", SERVICE_ACCOUNT)).await {
        Err(error) if error.code() == Some(403) => None,
        found => found?,
    };
    let owner = |it: Value| json!({"apiVersion": "v1", "kind": "ServiceAccount", "name": SERVICE_ACCOUNT, "uid": it["metadata"]["uid"]});
    Ok(account.into_iter().map(owner).collect())
}

fn scope(config: &Config) -> Scope<'_> {
    Scope { namespace: &config.namespace, watched: config.watch_namespace.as_deref() }
}

fn own_lease(config: &Config) -> ObjectRef {
    reference(config, "coordination.k8s.io", "Lease", SCOPE_LEASE)
}

fn reference(config: &Config, group: &str, kind: &str, name: &str) -> ObjectRef {
    let gvk = Gvk { group: group.to_owned(), version: "v1".to_owned(), kind: kind.to_owned() };
    ObjectRef { gvk, namespace: config.namespace.clone(), name: name.to_owned() }
}
