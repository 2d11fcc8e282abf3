//! Judges the health of a Kubernetes object from the object alone.
//!
//! Two questions have two answers here. [`Checks`] says how well an object does, as Argo CD does it: by a custom check
//! if one is configured, else by the built-in ones of [`assess`]. [`aggregate`] makes one [`Health`] of many objects.
//! [`readiness`] says whether an apply may stop waiting for an object, as Helm and kstatus do it.
//!
//! Everything is a function of its arguments: no files, no cluster, no other object, and no clock but the one that stops
//! a script at its deadline. No object makes a function of this crate panic; one that is malformed gets a verdict that
//! says so.

mod aggregate;
mod assess;
mod cases;
mod checks;
mod container;
mod engine;
mod kstatus;
mod lua;
mod object;
mod readiness;
mod verdict;

pub use aggregate::{Member, aggregate};
pub use assess::{Compatibility, assess, assess_as};
pub use cases::{Case, cases, manifests};
pub use checks::{Checks, ConfigError, Configuration, Custom, Language, Selected};
pub use container::container_problem;
pub use engine::{Engine, Evaluation, Libraries, Limits, Program, ScriptError};
pub use lua::Luau;
pub use object::{HOOK_ANNOTATION, IGNORE_HEALTHCHECK_ANNOTATION};
pub use readiness::{Readiness, readiness};
pub use verdict::{Health, UnknownVerdict, Verdict};
