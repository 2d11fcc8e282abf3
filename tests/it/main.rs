//! One binary for all integration tests: each links wasmtime and kube once.
//!
//! `tests/run` builds the components that these tests run; without them a test says what to do.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test that meets something unexpected ends")]

mod architecture;
mod bad_packages;
mod charts;
mod cli;
mod compat;
mod completions;
mod connections;
mod deckhouse;
mod dev_once;
mod egress;
mod fixtures;
mod gitops;
mod harness;
mod health;
mod hooks;
mod hostile;
mod languages;
mod life;
mod limits;
mod metrics;
mod migration;
mod mistakes;
mod modules;
mod operator;
mod plan;
mod reasons;
mod reference;
mod release;
mod restart;
mod runs;
mod safety;
mod scripts;
mod std_crates;
mod support;
mod targets;
mod version;
