//! The request of a command, which it writes together with the spec and the annotations of its options.

use barbless_api::crd::{ApplicationStatus, ChangeStatus};
use serde::{Deserialize, Serialize};

/// The value of [`COMMAND`](barbless_package::request::COMMAND). The operator never removes it, so any process can still answer it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct CommandRequest {
    /// Differs for each command.
    pub id: String,
    /// The generation of the Application as the command wrote it.
    pub generation: i64,
    /// The revision that it rolls back to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollback_to: Option<u32>,
    /// `--force-conflicts`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub force_conflicts: bool,
    /// `--take-ownership`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub take_over: bool,
    /// `--rollback-on-failure`, if there is a revision to return to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_failure: Option<RollbackOnFailure>,
    /// The timeout of a command with `--rollback-on-failure`, which limits an attempt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_seconds: Option<u64>,
    /// The items that it has added to `rotate-secrets`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rotations: Vec<String>,
    /// The ID of the failed request that it undoes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undoes: Option<String>,
    /// Who has run the command, by its own account.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The request with `--rollback-on-failure` that a rollback has overwritten. It applies again if the rollback is refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaces: Option<Box<Self>>,
}

/// What the operator needs to undo an upgrade whose command has ended early.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RollbackOnFailure {
    /// The UID of the Application. A restored copy has the annotation too.
    pub uid: String,
    /// The last revision that had succeeded.
    pub revision: u32,
}

impl CommandRequest {
    /// A request without options, for the Application as it is about to be stored.
    #[must_use]
    pub fn new(generation: i64, now: jiff::Timestamp) -> Self {
        Self { id: now.to_string(), generation, ..Self::default() }
    }

    /// The value of the annotation.
    #[must_use]
    pub fn to_annotation(&self) -> String {
        serde_json::json!(self).to_string()
    }

    /// The change that this request has started, if the status has it.
    #[must_use]
    pub fn change_in<'a>(&self, status: &'a ApplicationStatus) -> Option<&'a ChangeStatus> {
        let changes = [status.change.as_deref(), status.previous_change.as_deref()];
        changes.into_iter().flatten().find(|it| it.command.as_ref() == Some(&self.id))
    }

    /// This request or the one that it has overwritten, whichever has started the change.
    #[must_use]
    pub fn starter_of(&self, change: &ChangeStatus) -> Option<&Self> {
        [self].into_iter().chain(self.replaces.as_deref()).find(|it| change.command.as_ref() == Some(&it.id))
    }

    /// This request or the one that it has overwritten, whichever has `--rollback-on-failure`.
    #[must_use]
    pub fn to_undo(&self) -> Option<&Self> {
        [self].into_iter().chain(self.replaces.as_deref()).find(|it| it.on_failure.is_some())
    }

    /// Its entry in the requests of a change.
    #[must_use]
    pub fn request_id(&self) -> String {
        format!("{}={}", barbless_package::request::COMMAND, self.id)
    }
}
