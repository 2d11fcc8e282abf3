//! The hook engine: bindings, snapshots, triggers, operations and values.
//!
//! The reference is shell-operator. Where Barbless differs on purpose, the test says so.

mod bindings;
mod evictions;
mod jq;
mod operate;
mod patches;
mod pod_security;
mod policies;
mod triggers;
mod values;
