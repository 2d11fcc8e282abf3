//! The ApplicationApprovals that `install` and `upgrade` create for the operator.

use barbless_cluster::{Record, approval_object, attachment_approval_object};
use barbless_engine::format::text_of;
use barbless_engine::report::Report;
use barbless_lifecycle::install::approvals::{
    ApprovalAction, is_revoked_for_neighbour, of_attachments, of_permissions, would_cover_neighbour,
};
use barbless_package::attachment::policy::AttachmentRequest;
use barbless_package::grant::Permission;
use barbless_package::grant::approval::ApprovalRequest;
use barbless_release::release::scope::ReleaseOwner;
use barbless_release::release::{ReleaseIdentity, ReleaseStatus};
use serde_json::Value;

use super::preview::Preview;
use super::release::Release;
use super::{Request, ask, ask_if_allowed};
use crate::commands::debug::Session;
use crate::output;

/// What a command does about the approvals of its release.
pub(super) struct Approvals<'a> {
    /// Its permissions are empty.
    package: ApprovalRequest<'a>,
    permissions: Vec<Permission>,
    of_permissions: ApprovalAction,
    attachments: Option<AttachmentRequest<'a>>,
    of_attachments: ApprovalAction,
}

impl<'a> Approvals<'a> {
    /// A user who may not see approvals creates none.
    pub(super) async fn decide(
        session: &Session,
        request: &'a Request<'_>,
        release: &'a Release,
        repository: &'a str,
        preview: Option<&Preview>,
    ) -> Result<Self, Report> {
        let package =
            ApprovalRequest { application: &release.id, repository, package: &request.manifest.name, permissions: &[] };
        let mut decided = Self {
            package,
            permissions: preview.map_or(&request.manifest.permissions, |it| &it.permissions).clone(),
            of_permissions: ApprovalAction::Keep,
            attachments: preview.and_then(|it| it.attachment_request(&package)),
            of_attachments: ApprovalAction::Keep,
        };
        let Some(existing) = ask_if_allowed(session, session.cluster.approvals()).await? else { return Ok(decided) };
        if request.is_bare {
            let widened = ApprovalRequest { permissions: &decided.permissions, ..package }.with_widest(&existing);
            decided.permissions = widened;
        }
        let installed = installed(release);
        // Without the records, only the Application shows that something may be installed.
        let is_unknown = release.application.is_some() && release.unreadable.is_some();
        let requested = installed.as_ref().map(|it| it.authority.requested_permissions.as_deref().unwrap_or_default());
        decided.of_permissions =
            of_permissions(&decided.request(), requested.or(is_unknown.then_some(&[][..])), &existing);
        if is_revoked_for_neighbour(&package, &release.neighbours, &existing)
            && decided.of_permissions == ApprovalAction::Create
        {
            decided.of_permissions = ApprovalAction::LeaveRevoked;
        }
        if let Some(attachments) = &decided.attachments {
            let given = request.attachments.as_ref();
            let installed = installed.map(|it| it.attachments.all).unwrap_or_default();
            decided.of_attachments = of_attachments(attachments, given, &installed, &existing);
            if decided.of_attachments == ApprovalAction::Create
                && given.is_some_and(|it| would_cover_neighbour(attachments, it, &release.neighbours))
            {
                decided.of_attachments = ApprovalAction::LeaveRevoked;
            }
        }
        Ok(decided)
    }

    fn request(&self) -> ApprovalRequest<'_> {
        ApprovalRequest { permissions: &self.permissions, ..self.package }
    }

    /// One line for each approval that is created or withheld.
    pub(super) fn describe(&self) -> Vec<String> {
        let ApprovalRequest { application, package, .. } = self.package;
        let namespace = application.namespace();
        let review = format!("if the grant requires one, run `barbless approve {namespace}/{}`", application.name());
        let line = |what: &str, action| match action {
            ApprovalAction::Keep => None,
            ApprovalAction::Create => Some(format!("approve these {what} for {package} in {namespace}")),
            ApprovalAction::LeaveRevoked => {
                Some(format!("leave the {what} unapproved, because the installed ones have no approval; {review}"))
            }
            ApprovalAction::LeaveUnseen => Some(format!(
                "leave the {what} without an approval, because this command was not given their text; {review}"
            )),
        };
        line("permissions", self.of_permissions).into_iter().chain(line("attachments", self.of_attachments)).collect()
    }

    /// Adds each approval to `created` before it is sent, because a request that fails may still have taken effect.
    pub(super) async fn create(&self, session: &Session, created: &mut Vec<Value>) -> Result<(), Report> {
        let cluster = &session.cluster;
        if self.of_permissions == ApprovalAction::Create {
            let request = self.request();
            created.push(approval_object(&request));
            if ask_if_allowed(session, cluster.approve(&request)).await?.is_none() {
                created.pop();
                output::tell("you may not approve permissions; an administrator has to, if the grant requires it");
            }
        }
        if let Some(request) = self.attachments.as_ref().filter(|_| self.of_attachments == ApprovalAction::Create) {
            created.push(attachment_approval_object(request));
            if ask_if_allowed(session, cluster.approve_attachments(request)).await?.is_none() {
                created.pop();
                output::tell("you may not approve attachments; an administrator has to, if the grant requires it");
            }
        }
        Ok(())
    }
}

/// Deletes the approvals of a command whose Application was not written.
pub(super) async fn withdraw(session: &Session, created: &[Value]) {
    for approval in created {
        if let Err(report) = ask(session, session.cluster.delete_for_user(approval)).await {
            let name = text_of(&approval["metadata"]["name"]);
            output::tell(&format!(
                "warning: delete ApplicationApproval {name}, which is left over: {}",
                report.message
            ));
        }
    }
}

/// The revision that the operator runs for the Application.
fn installed(release: &Release) -> Option<ReleaseIdentity> {
    release.application.as_ref()?;
    let is_operators =
        |it: &&Record| it.status == ReleaseStatus::Deployed && it.as_base().owner == ReleaseOwner::Operator;
    release.current().filter(is_operators)?.identity()
}
