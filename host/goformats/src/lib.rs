//! Formats and rules from the Go ecosystem that several Barbless crates must interpret in the same way.
//!
//! Everything here is pure: no clock, no environment, no I/O.

pub mod cel;
pub mod cron;
pub mod duration;
pub mod kind_order;
pub mod semver;
