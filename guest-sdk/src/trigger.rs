//! What triggered a run.
#![allow(deprecated, reason = "it defines the deprecated type")]

use crate::Change;
use crate::bindings::hooks::exports::barbless::hooks::hooks as wit;

pub use wit::{ActionCall, Trigger as Cause};

const AFTER_RENDER: &str = "barbless:after-render";
const READINESS: &str = "readiness";

/// The triggers of contract 0.1. It never gains a variant; [`Cause`] has all of them.
#[deprecated(since = "0.1.5", note = "use `Cause`, which has every binding")]
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trigger {
    /// See [`Cause::OnStartup`].
    OnStartup,
    /// See [`Cause::BeforeHelm`].
    BeforeHelm,
    /// See [`Cause::AfterHelm`].
    AfterHelm,
    /// See [`Cause::BeforeDeleteHelm`].
    BeforeDeleteHelm,
    /// See [`Cause::AfterDeleteHelm`].
    AfterDeleteHelm,
    /// See [`Cause::Schedule`].
    Schedule(String),
    /// See [`Cause::Synchronization`].
    Synchronization(Vec<String>),
    /// See [`Cause::Events`].
    Events(Vec<Change>),
    /// See [`Cause::Validating`].
    Validating(String),
    /// See [`Cause::Mutating`].
    Mutating(String),
    /// See [`Cause::Conversion`].
    Conversion(String),
    /// See [`Cause::BeforeAll`].
    BeforeAll,
    /// See [`Cause::AfterAll`].
    AfterAll,
}

impl Trigger {
    /// A cause that has no variant becomes a schedule with a reserved name.
    pub(crate) fn of(cause: Cause) -> Self {
        match cause {
            Cause::OnStartup => Self::OnStartup,
            Cause::BeforeHelm => Self::BeforeHelm,
            Cause::AfterHelm => Self::AfterHelm,
            Cause::BeforeDeleteHelm => Self::BeforeDeleteHelm,
            Cause::AfterDeleteHelm => Self::AfterDeleteHelm,
            Cause::Schedule(name) => Self::Schedule(name),
            Cause::Synchronization(names) => Self::Synchronization(names),
            Cause::Events(changes) => Self::Events(changes),
            Cause::Validating(name) => Self::Validating(name),
            Cause::Mutating(name) => Self::Mutating(name),
            Cause::Conversion(name) => Self::Conversion(name),
            Cause::BeforeAll => Self::BeforeAll,
            Cause::AfterAll => Self::AfterAll,

            Cause::Readiness => Self::Schedule(READINESS.to_owned()),
            Cause::AfterRender => Self::Schedule(AFTER_RENDER.to_owned()),
            Cause::BeforeApply => Self::Schedule("barbless:before-apply".to_owned()),
            Cause::OnFailure => Self::Schedule("barbless:on-failure".to_owned()),
            Cause::Action(_) => Self::Schedule("barbless:action".to_owned()),
        }
    }
}

impl From<Trigger> for Cause {
    fn from(trigger: Trigger) -> Self {
        match trigger {
            Trigger::Schedule(name) if name == AFTER_RENDER => Self::AfterRender,
            Trigger::OnStartup => Self::OnStartup,
            Trigger::BeforeHelm => Self::BeforeHelm,
            Trigger::AfterHelm => Self::AfterHelm,
            Trigger::BeforeDeleteHelm => Self::BeforeDeleteHelm,
            Trigger::AfterDeleteHelm => Self::AfterDeleteHelm,
            Trigger::Schedule(name) => Self::Schedule(name),
            Trigger::Synchronization(names) => Self::Synchronization(names),
            Trigger::Events(changes) => Self::Events(changes),
            Trigger::Validating(name) => Self::Validating(name),
            Trigger::Mutating(name) => Self::Mutating(name),
            Trigger::Conversion(name) => Self::Conversion(name),
            Trigger::BeforeAll => Self::BeforeAll,
            Trigger::AfterAll => Self::AfterAll,
        }
    }
}
