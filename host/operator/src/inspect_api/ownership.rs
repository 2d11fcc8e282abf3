//! Whether this replica has the state that a query asks for.

use barbless_engine::report::Report;
use barbless_inspect::query::{Query, Scope};
use barbless_package::reason::Code;
use barbless_package::replicas::shard::Shard;

use crate::shared::Shared;

/// Refuses a query that another replica has to answer.
pub(super) fn check(shared: &Shared, query: &Query) -> Result<(), Report> {
    check_scope(shared, &query.scope, query.options.shard)
}

/// Refuses a scope that another replica reconciles. `index` selects a shard of all namespaces.
pub(super) fn check_scope(shared: &Shared, scope: &Scope, index: Option<u32>) -> Result<(), Report> {
    let identity = &shared.config.identity;
    if scope.has_modules() || shared.shard_count == 1 {
        return shared.is_leader().then_some(()).ok_or_else(|| {
            Report::new(Code::NotLeader.as_str(), format!("{identity} is not the leader"))
                .hint("send the request to the holder of the Lease; during a leader change, retry shortly")
        });
    }
    if *scope == Scope::All && index.is_none() {
        return Err(Report::new(Code::ShardRequired.as_str(), "no replica has all namespaces")
            .hint("name a namespace, or ask the holder of each shard's Lease with shard=INDEX"));
    }
    let covers = |shard: &Shard| match scope.namespace() {
        Some(namespace) => shard.contains(namespace),
        None => Some(shard.index) == index,
    };
    shared.held_shards().iter().any(covers).then_some(()).ok_or_else(|| {
        Report::new(Code::ShardNotHeld.as_str(), format!("{identity} does not reconcile this shard"))
            .hint("send the request to the holder of the shard's Lease; during a handover, retry shortly")
    })
}
