//! The engine of Barbless: reconciles one application or module, and provides what the operator and the commands share.
//!
//! Start with [`reconciler`]. This crate is internal: only the items that the `barbless` crate re-exports are stable.
#![forbid(unsafe_code)]

pub mod bundle;
pub mod difference;
pub mod documents;
pub mod files;
pub mod flags;
pub mod format;
pub mod health;
mod kubeconfig;
pub mod metrics;
pub mod nodes;
pub mod process;
pub mod progress;
pub mod reconciler;
pub mod redaction;
pub mod report;
pub mod review;
pub mod run_store;
pub mod setup;
pub mod spans;
pub mod state;
pub mod tls;
