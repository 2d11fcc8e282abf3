//! Released types that cannot gain a field, as conversions to and from [`crate::application`].
//!
//! They are re-exported under their released paths. No decision reads them.
#![allow(deprecated, reason = "this module defines the deprecated items")]

pub(crate) mod desired;
mod parsers;
pub(crate) mod requests;
pub(crate) mod scheduler;
