//! Answers a [`query::Query`] about releases with a redacted JSON document. Commands, the web UI and the operator's inspect
//! API share this code.
//!
//! [`releases`] finds a release, [`status`] describes it from the API server alone, and [`leader`] from the state of a running
//! reconciler. Nothing here writes to a cluster or checks who is asking. This crate is internal.
#![forbid(unsafe_code)]

pub mod actions;
pub mod endpoint;
pub mod errors;
pub mod health;
mod held_hooks;
pub mod history;
pub mod leader;
pub mod query;
mod recording;
pub mod releases;
pub mod replica;
pub mod routing;
mod run_input;
pub mod runs;
pub mod standalone;
pub mod status;
pub mod tree;
pub mod why;
