//! Answers a [`query::Query`] about releases with a redacted JSON document. Commands, the web UI and the operator's inspect
//! API share this code.
//!
//! [`status`] reads the API server alone; [`leader`] reads the state of a running reconciler. Nothing here writes to a
//! cluster or checks who is asking. This crate is internal.
#![forbid(unsafe_code)]

pub mod endpoint;
pub mod errors;
mod held_hooks;
mod history;
pub mod leader;
pub mod query;
mod recording;
pub mod replica;
pub mod routing;
mod run_input;
pub mod runs;
pub mod status;
pub mod tree;
pub mod why;
