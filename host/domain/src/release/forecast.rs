//! What a dry run says that a plan would do to each object. `barbless-cluster` exports these types.

use serde_json::Value;

use super::HookEvent;
use super::conflict::Settlement;
use crate::identity::ObjectRef;

/// What an object is to a release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Role {
    /// The definition of a kind, in `crds/`.
    Definition,
    /// One of its objects.
    Object,
    /// A Helm hook that runs at these moments.
    Hook(Vec<HookEvent>),
    /// The last revision had it, this one has not.
    Dropped,
    /// The same, and its resource policy keeps it.
    Kept,
}

/// What becomes of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PlannedChange {
    /// It is made.
    Created,
    /// It is changed, if what it is before and after says so.
    Applied,
    /// It is deleted and made anew; why.
    Recreated(String),
    /// It is deleted.
    Deleted,
    /// Nothing is done about it; why.
    Left(String),
    /// Other managers have fields that nobody says anything about; see [`Foreseen::fields`].
    Conflict,
    /// It is refused.
    Refused {
        /// Stable reason in PascalCase.
        reason: String,
        /// Why.
        message: String,
    },
    /// It is made or changed, but that could not be tried; why.
    Untried(String),
}

/// A field that another manager has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettledField {
    /// Path of the field.
    pub field: String,
    /// Who has it.
    pub manager: String,
    /// What is done; nothing is said about it if absent.
    pub settlement: Option<Settlement>,
}

/// An object and what becomes of it.
#[derive(Debug, Clone, PartialEq)]
pub struct Foreseen {
    /// The object.
    pub target: ObjectRef,
    /// What it is to the release.
    pub role: Role,
    /// Template that it comes from.
    pub source: String,
    /// What is in the cluster.
    pub before: Option<Value>,
    /// What will be, as the API server says; what was rendered, if it could not be asked.
    pub after: Option<Value>,
    /// What becomes of it.
    pub outlook: PlannedChange,
    /// Fields of other managers.
    pub fields: Vec<SettledField>,
}
