//! Builders of what tests are about.

#[path = "../../package/src/fixtures.rs"]
mod hooks;
pub(crate) mod input_builder;
#[path = "../../release/src/fixtures.rs"]
mod revision;

pub(crate) use hooks::*;
pub(crate) use revision::*;
