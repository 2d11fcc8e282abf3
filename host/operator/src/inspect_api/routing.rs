//! Which replica has the state of an application or module.

use barbless_cluster::{Cluster, Error};
use barbless_domain::reason::Code;
use barbless_domain::shard::{Shard, count_in};
use barbless_engine::report::Report;

use super::query::{Query, Scope};
use crate::shared::{LEASE, Shared};

/// The shard count that the leader announces; 1 if there is none.
pub async fn shard_count(cluster: &Cluster, operator_namespace: &str) -> Result<u32, Error> {
    Ok(cluster.lease_holder(operator_namespace, LEASE).await?.map_or(1, |it| count_in(&it.annotations)))
}

/// The Lease of the replica that reconciles a namespace. Modules have none.
pub fn lease_of(namespace: Option<&str>, count: u32) -> String {
    namespace.filter(|_| count > 1).map_or_else(|| LEASE.to_owned(), |it| Shard::lease_name(Shard::of(it, count).index))
}

/// Refuses a query that another replica has to answer.
pub(super) fn check(shared: &Shared, query: &Query) -> Result<(), Report> {
    let identity = &shared.config.identity;
    if query.scope.has_modules() || shared.shard_count == 1 {
        return shared.is_leader().then_some(()).ok_or_else(|| {
            Report::new(Code::NotLeader.as_str(), format!("{identity} is not the leader"))
                .hint("send the request to the holder of the Lease; during a leader change, retry shortly")
        });
    }
    if query.scope == Scope::All && query.options.shard.is_none() {
        return Err(Report::new(Code::ShardRequired.as_str(), "no replica has all namespaces")
            .hint("name a namespace, or ask the holder of each shard's Lease with shard=INDEX"));
    }
    let covers = |shard: &Shard| match query.scope.namespace() {
        Some(namespace) => shard.contains(namespace),
        None => Some(shard.index) == query.options.shard,
    };
    shared.held_shards().iter().any(covers).then_some(()).ok_or_else(|| {
        Report::new(Code::ShardNotHeld.as_str(), format!("{identity} does not reconcile this shard"))
            .hint("send the request to the holder of the shard's Lease; during a handover, retry shortly")
    })
}
