//! Every decision of Barbless.
//!
//! This crate knows no cluster, no sandbox, no clock, no environment and no async runtime: time, randomness and limits
//! are arguments. What can happen is an [`event::Event`], what can be done about it an [`effect::Effect`], and
//! [`pipeline::step`] leads from one to the other. The crates beside this one perform effects and report events; none
//! of them decides what happens next.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

pub mod accidents;
pub mod action;
pub mod admission;
pub mod application;
pub mod approval;
pub mod attachment;
pub mod blocking;
pub mod budget;
pub mod catalogue;
pub mod configuration;
pub mod controller;
pub mod converge;
pub mod deckhouse;
pub mod declaration;
pub mod depends_on;
pub mod drift;
pub mod effect;
pub mod election;
pub mod endpoint;
pub mod error;
pub mod event;
pub mod external;
#[cfg(test)]
mod fixtures;
pub mod gate;
pub mod gitops;
pub mod grant;
pub mod health;
pub mod hook;
pub mod install;
pub mod json;
pub mod leftovers;
pub mod limits;
mod manifest;
pub mod metrics;
pub mod module;
pub mod outage;
pub mod pace;
pub mod package;
pub mod patch_collector;
pub mod pipeline;
mod progress;
pub mod queue;
pub mod rbac;
pub mod release;
pub mod request;
pub mod requirement;
pub mod resources;
pub mod rotation;
pub mod run;
pub mod schedule;
pub mod schema;
pub mod sensitive;
pub mod settings_from;
pub mod shard;
pub mod share;
pub mod snapshot;
mod spelling;
pub mod status;
pub mod update;
pub mod values;
pub mod webhook;

use barbless_api::failure;
#[doc(inline)]
pub use barbless_api::{identity, reason};
