//! Barbless: runs the hooks of Kubernetes packages in a WebAssembly sandbox and drives the life of each package.
//!
//! This crate is the command line: [`cli`] parses the arguments and [`run`] runs the command.
#![forbid(unsafe_code)]

mod attach_flags;
pub mod build;
pub mod cli;
mod commands;
mod connection;
mod difference;
mod helm_config;
mod hook_output;
mod local_cluster;
mod local_package;
mod local_platform;
mod output;
mod source;
pub mod telemetry;
pub mod ui;
mod value_flags;

pub use commands::{compile_component, run};
