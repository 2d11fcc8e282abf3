//! What is asked of a release, and the plans that follow from it. It is pure, like `barbless-package` below it.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

// For `fixtures`, which another crate includes.
#[cfg(test)]
extern crate self as barbless_release;

pub mod accidents;
pub mod admission;
pub mod application;
pub mod approval;
pub mod depends_on;
pub mod drift;
#[cfg(test)]
mod fixtures;
pub mod leftovers;
pub mod rbac;
pub mod release;
pub mod resources;
