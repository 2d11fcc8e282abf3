//! Runs hook components under limits. The only crate that knows wasmtime.
//!
//! A component passes three stages, each a type: bytes are scanned, compiled (in a child process, cached on disk) and
//! described: [`Component`]; a component is linked for one grant: [`Prepared`]; and each call gets a store of its own
//! that is dropped afterwards, however the call ended.
//!
//! Nothing a guest does is an error of this crate: [`Prepared::run`] always gives a
//! [`RunOutcome`](barbless_package::run::RunOutcome). No type of the engine is part of the public interface.
#![warn(missing_docs)]

pub mod config;
pub mod error;
pub mod javascript;
pub mod jq;
pub mod script;
pub mod share;
pub mod trace;

mod capability;
mod compile;
mod component;
mod contract;
mod external;
mod inspect;
mod lane;
mod machine;
mod outcome;
mod preinitialize;
mod prepared;
mod process;
mod state;
mod text;

pub use crate::compile::compile_main;
pub use crate::compile::transfer::{MachineCode, MachineCodeSource};
pub use crate::component::local::record_local_build;
pub use crate::component::{Component, Sandbox, World};
pub use crate::config::{Compiler, Config};
pub use crate::contract::{WIT_FILES, WIT_VERSIONS};
pub use crate::error::{CallError, LoadError, PrepareError, SandboxError};
pub use crate::external::{PendingResponse, Recorded, Responder};
pub use crate::inspect::{Facts, facts};
pub use crate::jq::{JqError, JqFilter};
pub use crate::preinitialize::preinitialize;
pub use crate::prepared::EndedRun;
pub use crate::prepared::{AssessedStatus, CallOutcome, Health, Prepared, Verdict};
pub use crate::process::ProcessOptions;
