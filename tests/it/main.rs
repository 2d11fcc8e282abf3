//! One binary for all integration tests: each links wasmtime and kube once.
//!
//! A test builds the hooks that it needs. The reason of an ignored test starts with its part of `tests/run --all`.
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
mod hints;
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
