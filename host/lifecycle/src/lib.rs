//! The state machines of applications and modules, and the gate on their writes. It is pure, like the two crates below it.
//!
//! What can happen is an [`event::Event`], what can be done about it an [`effect::Effect`], and [`pipeline::step`] leads
//! from one to the other. The crates above this one perform effects and report events; none of them decides what happens next.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

pub mod blocking;
pub mod converge;
pub mod effect;
pub mod event;
#[cfg(test)]
mod fixtures;
pub mod gate;
pub mod health;
pub mod install;
pub mod pipeline;
pub mod status;
pub mod update;
