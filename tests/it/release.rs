//! Releases compared with Helm 4.2.3: Helm hooks, order, ownership and revisions.
//!
//! `tests/data/helm` has the writes that Helm made. Where Barbless differs on purpose, the test says so
//! (`docs/internals/decisions/0005-release-plan.md`).

mod adoption;
mod handover;
mod hooks;
mod host;
pub(crate) mod identity;
mod life;
mod load;
mod order;
mod pitfalls;
mod recovery;
mod tracking;
