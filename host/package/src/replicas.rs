//! What the replicas of an operator decide among themselves: who leads, who has which shard, and which certificate is served.

pub mod election;
pub mod rotation;
pub mod shard;
