//! What a package declares, may do and computes. It is the lowest of the three pure crates.
//!
//! Like `barbless-release` and `barbless-lifecycle` above it, this crate knows no cluster, no sandbox, no clock, no
//! environment and no async runtime: time, randomness and limits are arguments.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

// For `fixtures`, which another crate includes.
#[cfg(test)]
extern crate self as barbless_package;

pub mod attachment;
pub mod catalogue;
pub mod configuration;
pub mod error;
#[cfg(test)]
mod fixtures;
pub mod grant;
pub mod hook;
pub mod json;
pub mod limits;
pub mod manifest;
pub mod package;
pub mod patch_collector;
pub mod progress;
pub mod queue;
pub mod replicas;
pub mod request;
pub mod run;
pub mod schema;
pub mod values;

#[doc(inline)]
pub use barbless_api::{failure, identity, reason};
