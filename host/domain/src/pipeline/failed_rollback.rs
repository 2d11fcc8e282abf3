//! A rollback that fails. It is retried until a newer change replaces it, so its failure must say what it is and how to end it.

use super::{App, Task};
use crate::approval::APPROVAL_REQUIRED;
use crate::event::Failure;
use crate::request::ROLLBACK_TO;

impl App {
    /// Names the rollback in the failure of its task. Other failures stay as they are.
    pub(super) fn name_rollback(&self, task: &Task, failure: Failure) -> Failure {
        let Task::Rollback(at) = task else { return failure };
        let Some(revision) = at.pending_revision() else { return failure };
        if failure.reason == APPROVAL_REQUIRED || self.is_only_for_rollback() {
            return failure;
        }
        let is_automatic = self.intent().is_rollback_automatic(revision);
        let kind = if is_automatic { "automatic rollback" } else { "rollback" };
        let remedy = if is_automatic && self.intent().input.requests.rollback_to.is_none() {
            "change spec.packageVersion".to_owned()
        } else if self.id.is_module() {
            format!("run `kubectl annotate modules.deckhouse.io {} {ROLLBACK_TO}-`", self.id.name())
        } else {
            let namespace = self.id.namespace();
            format!("run `kubectl annotate bapp {} -n {namespace} {ROLLBACK_TO}-`", self.id.name())
        };
        let known = failure.hint.as_ref().map(|hint| format!("; to let it succeed: {hint}")).unwrap_or_default();
        Failure {
            message: format!("the {kind} to revision {revision} failed: {}", failure.message),
            hint: Some(format!("the rollback is retried; to withdraw it, {remedy}{known}")),
            ..failure
        }
    }
}
