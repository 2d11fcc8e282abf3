//! The operator of Barbless: runs the applications and modules of a cluster, and serves webhooks and the inspect API.
//!
//! Start with [`controller`]. This crate is internal: only the items that the `barbless` crate re-exports are stable.
#![forbid(unsafe_code)]

pub mod admission;
pub mod config;
pub mod controller;
pub mod fleet;
pub mod inspect_api;
mod instance;
mod module_controller;
pub mod modules;
pub mod server;
pub mod shared;
