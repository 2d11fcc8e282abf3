//! What `--rollback-on-failure` does after a failure.

use std::collections::BTreeMap;
use std::collections::BTreeSet;

use barbless_api::crd::{ChangeKind, ChangePhase};
use jiff::Timestamp;
use serde_json::Value;

use super::Progress;
use super::answer::{CommandAnswer, request_in_force, status_of};
use barbless_package::failure::Failure;
use barbless_package::identity::ObjectRef;
use barbless_package::reason::Code;
use barbless_package::request::{COMMAND, ROLLBACK_TO, ROTATE_SECRETS, UNDO_UPGRADE};
use barbless_release::application::{ChangeLog, CommandRequest, UndoExtent};
use barbless_release::release::ReleaseStatus;
use barbless_release::release::scope::{GuardedWrite, PlanScope};

/// How a command undoes its failed work.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Recovery {
    /// The command has created the release, and uninstalls it unless that would delete one of these earlier objects.
    Uninstall(BTreeSet<ObjectRef>),
    /// It returns to the last revision that succeeded before it.
    RollBack,
}

/// What the cluster has before the command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PriorState {
    /// No release, and only these of the objects that an uninstall could delete.
    KnownObjects(BTreeSet<ObjectRef>),
    /// A release or an Application of this name.
    Release,
    /// No release, but objects that the command may import, or records that the user cannot see.
    ExistingObjects,
}

impl Recovery {
    /// Chooses one.
    ///
    /// # Errors
    /// If an uninstall could delete what the command has not created.
    pub fn after(state: PriorState) -> Result<Self, Failure> {
        match state {
            PriorState::KnownObjects(objects) => Ok(Self::Uninstall(objects)),
            PriorState::Release => Ok(Self::RollBack),
            PriorState::ExistingObjects => Err(Code::BadArguments
                .failure(
                    "--rollback-on-failure would uninstall the release, which could delete objects that existed before",
                )
                .hint("install with --wait instead; later upgrades can have the flag")),
        }
    }

    /// The line of a plan.
    #[must_use]
    pub fn describe(&self) -> &'static str {
        match self {
            Self::Uninstall(_) => "uninstall the release, unless that would delete something that exists now",
            Self::RollBack => "roll back to the last revision that has succeeded",
        }
    }
}

/// Checks the plan of a [`Recovery::Uninstall`].
///
/// # Errors
/// If it deletes one of the `earlier` objects.
pub fn check_uninstall(plan: &PlanScope, earlier: &BTreeSet<ObjectRef>) -> Result<(), Failure> {
    for write in &plan.writes {
        if let GuardedWrite::Delete { object }
        | GuardedWrite::DeleteData { object }
        | GuardedWrite::HookDelete { object, .. } = write
            && earlier.contains(object)
        {
            let message = format!(
                "the release stays, because an uninstall would delete {object}, which existed before or may own a PVC that did"
            );
            return Err(Code::ApprovalRequired
                .failure(message)
                .hint("correct the cause and upgrade it, or run barbless uninstall"));
        }
    }
    Ok(())
}

/// The revision to return to, if one was made after `base`, which was the last before the command. `history` is oldest first.
#[must_use]
pub fn rollback_target(history: &[(u32, ReleaseStatus)], base: u32) -> Option<u32> {
    history.last().filter(|(number, _)| *number > base)?;
    let has_succeeded = |status| matches!(status, ReleaseStatus::Deployed | ReleaseStatus::Superseded);
    history.iter().rfind(|(number, status)| *number <= base && has_succeeded(*status)).map(|(number, _)| *number)
}

/// The annotations that undo the request of `live`. `generation` is the one that the Application has with them.
#[must_use]
pub fn undo_request(
    live: &Value,
    target: Option<u32>,
    extent: UndoExtent,
    generation: i64,
    now: Timestamp,
) -> BTreeMap<String, String> {
    let failed = request_in_force(live).unwrap_or_default();
    let mut annotations = BTreeMap::new();
    if let Some(revision) = target {
        annotations.insert(ROLLBACK_TO.to_owned(), revision.to_string());
        annotations.insert(UNDO_UPGRADE.to_owned(), extent.as_str().to_owned());
    }
    if let Some(items) =
        live["metadata"]["annotations"][ROTATE_SECRETS].as_str().filter(|_| !failed.rotations.is_empty())
    {
        let others = items.split(',').filter(|item| failed.rotations.iter().all(|it| it != item.trim()));
        annotations.insert(ROTATE_SECRETS.to_owned(), Vec::from_iter(others).join(","));
    }
    let command = CommandRequest {
        rollback_to: target,
        force_conflicts: failed.force_conflicts,
        take_over: failed.take_over,
        undoes: Some(failed.id),
        ..CommandRequest::new(generation, now)
    };
    annotations.insert(COMMAND.to_owned(), command.to_annotation());
    annotations
}

/// The request that the operator makes in place of a command, if that has failed. It never writes the spec, so the rollback holds.
#[must_use]
pub fn undo_by_operator(live: &Value, now: Timestamp) -> Option<BTreeMap<String, String>> {
    let metadata = &live["metadata"];
    let request = request_in_force(live)?;
    let rollback = request.on_failure.as_ref().filter(|it| metadata["uid"] == it.uid)?;
    let status = status_of(live);
    let requested = metadata["annotations"][ROLLBACK_TO].as_str().and_then(|it| it.parse().ok());
    let awaits_rollback = requested.is_some_and(|it| ChangeLog::of(&status).refusal_of(it).is_none());
    let change = status.change?;
    // The status may not show a newer request yet.
    let is_newest =
        metadata["generation"] == change.generation && !awaits_rollback && metadata["deletionTimestamp"].is_null();
    let has_failed = matches!(CommandAnswer::to(&request, live), CommandAnswer::Failed(_));
    (is_newest && has_failed)
        .then(|| undo_request(live, Some(rollback.revision), UndoExtent::Objects, change.generation, now))
}

/// Whether the last change of the spec has succeeded, even if a reconciliation is running now.
#[must_use]
pub fn has_applied_spec(live: &Value) -> bool {
    let change = status_of(live)
        .change
        .filter(|it| it.phase == ChangePhase::Succeeded && live["metadata"]["generation"] == it.generation);
    let is_undo = live["metadata"]["annotations"][UNDO_UPGRADE] == UndoExtent::Spec.as_str();
    Progress::of(live) == Progress::Applied || change.is_some_and(|it| it.kind != ChangeKind::Rollback || is_undo)
}

/// The newest revision that has succeeded. `history` is oldest first.
#[must_use]
pub fn last_success(history: &[(u32, ReleaseStatus)]) -> Option<u32> {
    history.iter().rfind(|(_, status)| *status == ReleaseStatus::Deployed).map(|(number, _)| *number)
}

#[cfg(test)]
mod tests {
    use ReleaseStatus::{Deployed, Failed, Superseded};

    use super::*;

    #[test]
    fn the_operator_undoes_only_a_lasting_failure_of_the_newest_request() {
        let request = r#"{"id":"a","generation":2,"rotations":["db@2"],"onFailure":{"uid":"u","revision":7}}"#;
        let live = serde_json::json!({
            "metadata": {"uid": "u", "generation": 2, "annotations": {COMMAND: request, ROTATE_SECRETS: "tls@1, db@2"}},
            "status": {
                "conditions": [{"type": "Stalled", "status": "True", "reason": "X", "message": "", "lastTransitionTime": ""}],
                "change": {
                    "id": "c", "kind": "Upgrade", "origin": "Request", "phase": "Retrying", "reason": "HelmHookFailed",
                    "command": "a", "generation": 2, "startTime": "", "specDigest": "",
                },
            },
        });
        let undo = undo_by_operator(&live, Timestamp::UNIX_EPOCH).unwrap();
        assert_eq!([&undo[ROLLBACK_TO], &undo[ROTATE_SECRETS]], ["7", "tls@1"]);
        for (pointer, value) in [
            ("/metadata/uid", Value::from("restored")),
            ("/metadata/generation", 3.into()),
            ("/status/change/command", "earlier".into()),
            ("/status/change/phase", "Waiting".into()),
            ("/status/change/reason", "ApiUnreachable".into()),
        ] {
            let mut other = live.clone();
            *other.pointer_mut(pointer).unwrap() = value;
            assert_eq!(undo_by_operator(&other, Timestamp::UNIX_EPOCH), None, "{pointer}");
        }

        let replaces = serde_json::from_str(request).unwrap();
        let rollback = CommandRequest { id: "b".into(), rollback_to: Some(9), replaces, ..CommandRequest::default() };
        let mut overwritten = live;
        overwritten["metadata"]["annotations"][COMMAND] = rollback.to_annotation().into();
        assert_eq!(undo_by_operator(&overwritten, Timestamp::UNIX_EPOCH), None, "the rollback may yet take place");
        overwritten["status"]["change"]["expiredRequests"] = serde_json::json!([rollback.request_id()]);
        assert_eq!(undo_by_operator(&overwritten, Timestamp::UNIX_EPOCH), Some(undo));
    }

    #[test]
    fn the_target_is_the_last_success_before_the_command() {
        assert_eq!(rollback_target(&[(1, Deployed), (2, Failed), (3, Failed)], 2), Some(1));
        assert_eq!(rollback_target(&[(1, Superseded), (2, Deployed)], 1), Some(1), "a hook has failed after the apply");
        assert_eq!(rollback_target(&[(1, Deployed), (2, Failed)], 2), None, "the command has made no revision");
        assert_eq!(rollback_target(&[(1, Failed), (2, Failed)], 1), None);
    }
}
