//! The custom resources of Barbless, and the names and reason codes in them.
//!
//! The spec of an Application is the input of `barbless-lifecycle`, and its status is the output. This crate is internal: use
//! the paths under which `barbless-package` and `barbless-cluster` re-export its items.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

pub mod crd;
pub mod failure;
pub mod health;
pub mod identity;
pub mod limits;
pub mod permission;
pub mod reason;
pub mod settings_source;
