//! Which replica has the state of an application or module.

use barbless_cluster::{Cluster, Error};
use barbless_package::replicas::shard::{Shard, count_in};

use crate::endpoint::LEASE;

/// The shard count that the leader announces; 1 if there is none.
pub async fn shard_count(cluster: &Cluster, operator_namespace: &str) -> Result<u32, Error> {
    Ok(cluster.lease_holder(operator_namespace, LEASE).await?.map_or(1, |it| count_in(&it.annotations)))
}

/// The Lease of the replica that reconciles a namespace. Modules have none.
pub fn lease_of(namespace: Option<&str>, count: u32) -> String {
    namespace.filter(|_| count > 1).map_or_else(|| LEASE.to_owned(), |it| Shard::lease_name(Shard::of(it, count).index))
}
