//! Which approvals `install` and `upgrade` create.

use serde_json::Value;

use barbless_package::attachment::policy::{AttachmentRequest, references};
use barbless_package::attachment::{AttachmentSpec, Resolved};
use barbless_package::catalogue::LOCAL;
use barbless_package::grant::Permission;
use barbless_package::grant::approval::{Approval, ApprovalRequest};

/// What the grant of an application wants approved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ApprovalNeeds {
    /// The permissions of the package.
    pub permissions: bool,
    /// The attachments.
    pub attachments: bool,
    /// Whether the package declares no permissions, and gets those of the widest approval.
    pub takes_widest: bool,
}

impl ApprovalNeeds {
    /// The permissions of the approval that `existing` lacks, if it lacks one.
    #[must_use]
    pub fn missing_permissions(self, request: &ApprovalRequest<'_>, existing: &[Approval]) -> Option<Vec<Permission>> {
        let permissions = if self.takes_widest { request.with_widest(existing) } else { request.permissions.to_vec() };
        let is_covered = ApprovalRequest { permissions: &permissions, ..*request }.changes(existing).is_none();
        (self.permissions && !is_covered).then_some(permissions)
    }
}

/// What a command does about one approval.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApprovalAction {
    /// An approval covers the request.
    Keep,
    /// The command creates one.
    Create,
    /// What is installed has no approval. It was revoked, or the grant needs none.
    LeaveRevoked,
    /// The command was not given the text of the attachments, so its user has not seen it.
    LeaveUnseen,
}

/// `installed` is what the revision requests that the operator runs.
#[must_use]
pub fn of_permissions(
    request: &ApprovalRequest<'_>,
    installed: Option<&[Permission]>,
    approvals: &[Approval],
) -> ApprovalAction {
    let is_approved =
        |permissions: &[Permission]| ApprovalRequest { permissions, ..*request }.changes(approvals).is_none();
    if is_approved(request.permissions) {
        ApprovalAction::Keep
    } else if installed.is_some_and(|it| !is_approved(it)) {
        ApprovalAction::LeaveRevoked
    } else {
        ApprovalAction::Create
    }
}

/// Whether the package is installed in the namespace without an approval. One approval covers the namespace, so a new one would
/// undo a revocation.
#[must_use]
pub fn is_revoked_for_neighbour(request: &ApprovalRequest<'_>, neighbours: &[Value], approvals: &[Approval]) -> bool {
    let ApprovalRequest { application, repository, package, .. } = *request;
    let covers_package =
        |it: &Approval| it.attachments.is_empty() && it.is_about(repository, package, application.namespace());
    neighbours.iter().any(|it| has_installed(it, repository, package)) && !approvals.iter().any(covers_package)
}

/// Whether another installed Application has the given attachments, so that their approval would cover it too.
#[must_use]
pub fn would_cover_neighbour(request: &AttachmentRequest<'_>, given: &AttachmentSpec, neighbours: &[Value]) -> bool {
    let Ok(given) = given.parse() else { return false };
    neighbours.iter().any(|it| {
        it["metadata"]["name"] != request.application.name()
            && has_installed(it, request.repository, request.package)
            && AttachmentSpec::of(&it["spec"]).parse().is_ok_and(|attachments| attachments == given)
    })
}

fn has_installed(application: &Value, repository: &str, package: &str) -> bool {
    let spec = &application["spec"];
    let source = spec["packageRepositoryName"].as_str().filter(|it| !it.is_empty()).unwrap_or(LOCAL);
    spec["packageName"] == package && source == repository && !application["status"]["currentVersion"].is_null()
}

/// `given` are the attachments if they come from the command's flags. `installed` are those of the revision that the operator runs.
#[must_use]
pub fn of_attachments(
    request: &AttachmentRequest<'_>,
    given: Option<&AttachmentSpec>,
    installed: &[Resolved],
    approvals: &[Approval],
) -> ApprovalAction {
    let installed = AttachmentRequest { references: references(installed), ..*request };
    let keeps_installed = installed.references.iter().any(|it| request.references.contains(it));
    if request.check(approvals).is_ok() {
        ApprovalAction::Keep
    } else if given.is_none_or(|it| !it.script_sources().is_empty()) {
        ApprovalAction::LeaveUnseen
    } else if keeps_installed && installed.check(approvals).is_err() {
        ApprovalAction::LeaveRevoked
    } else {
        ApprovalAction::Create
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::ApprovalAction::{Create, Keep, LeaveRevoked, LeaveUnseen};
    use super::*;
    use barbless_package::attachment::{Attachment, Content, InlineHook, ScriptSource};
    use barbless_package::identity::ApplicationId;

    fn watch(kinds: &[&str]) -> Vec<Permission> {
        vec![serde_json::from_value(json!({"apiGroups": [""], "kinds": kinds, "verbs": ["watch"]})).unwrap()]
    }

    fn hook(script: &str, script_from: Option<ScriptSource>) -> Vec<Resolved> {
        let name = "tune".to_owned();
        let hook =
            InlineHook { name: name.clone(), script: Some(script.to_owned()), script_from, ..InlineHook::default() };
        vec![Resolved::new(Attachment { name, content: Content::Hook(hook) }, Vec::new(), None)]
    }

    #[test]
    fn permissions_are_approved_unless_those_of_the_installed_revision_are_not() {
        let application = &ApplicationId::new("shop", "web").unwrap();
        let old = watch(&["Pod"]);
        let new = watch(&["Pod", "Secret"]);
        let request = ApprovalRequest { application, repository: "local", package: "web", permissions: &new };
        let of_old = [ApprovalRequest { permissions: &old, ..request }.approval()];
        assert_eq!(of_permissions(&request, None, &[]), Create);
        assert_eq!(of_permissions(&request, Some(&old), &of_old), Create);
        assert_eq!(of_permissions(&request, Some(&old), &[]), LeaveRevoked);
        assert_eq!(of_permissions(&request, Some(&new), &of_old), LeaveRevoked);
        assert_eq!(of_permissions(&request, Some(&old), &[request.approval()]), Keep);
    }

    #[test]
    fn attachments_are_approved_only_if_they_are_new_and_their_text_was_given() {
        let application = &ApplicationId::new("shop", "web").unwrap();
        let request = |all: &[Resolved]| AttachmentRequest {
            application,
            repository: "local",
            package: "web",
            references: references(all),
        };
        let inline = hook("new", None);
        let referred = hook("new", Some(ScriptSource { name: "scripts".to_owned(), key: "tune.js".to_owned() }));
        assert_eq!(
            of_attachments(&request(&inline), Some(&AttachmentSpec::of_resolved(&inline)), &hook("old", None), &[]),
            Create
        );
        assert_eq!(
            of_attachments(&request(&inline), Some(&AttachmentSpec::of_resolved(&inline)), &inline, &[]),
            LeaveRevoked
        );
        assert_eq!(of_attachments(&request(&inline), None, &[], &[]), LeaveUnseen);
        assert_eq!(
            of_attachments(&request(&referred), Some(&AttachmentSpec::of_resolved(&referred)), &[], &[]),
            LeaveUnseen
        );
        assert_eq!(of_attachments(&request(&inline), None, &[], &[request(&inline).approval()]), Keep);

        let more = [inline.clone(), hook("another", None)].concat();
        let given = AttachmentSpec::of_resolved(&more);
        assert_eq!(of_attachments(&request(&more), Some(&given), &inline, &[]), LeaveRevoked);
        assert_eq!(of_attachments(&request(&more), Some(&given), &inline, &[request(&inline).approval()]), Create);
    }
}
