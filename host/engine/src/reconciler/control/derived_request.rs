//! Turns what a bare chart lacks into a request that an administrator can approve.

use barbless_lifecycle::event::Answer;
use barbless_package::grant::approval::ApprovalRequest;
use barbless_package::reason::{Code, ExitClass};
use barbless_release::application::Intent;
use barbless_release::approval::PendingSubject;

use super::Parts;
use super::dry_run::dry_run;
use super::pending_approval::Trial;
use crate::reconciler::environment::auto_grant::Purpose;
use crate::reconciler::gate::approvals;

/// The answer to loading or rendering the desired version, with the whole request of a bare chart in place of its denial.
pub(super) async fn complete(parts: &Parts, intent: &Intent, answer: Answer) -> Answer {
    let lacks_permissions = match &answer {
        Answer::NeedsApproval(pending) => {
            matches!(&pending.subject, PendingSubject::Permissions(it) if it.version == intent.input.version() && it.attachments.is_empty())
        }
        Answer::Failed(failure) => ExitClass::of(&failure.reason) == ExitClass::Denied,
        _ => false,
    };
    let is_about_attachments = answer.failure().is_some_and(|it| it.reason == Code::AttachmentsDenied);
    if !lacks_permissions || is_about_attachments || intent.is_uninstalling() {
        return answer;
    }
    Box::pin(request(parts, intent)).await.unwrap_or(answer)
}

async fn request(parts: &Parts, intent: &Intent) -> Option<Answer> {
    let env = &parts.env;
    let (repository, approvals) = approvals::approvals(&env.instance).await.ok()??;
    let source = env.instance.bundles.fetch(intent.input.version()).await.ok()?;
    // Hooks never run before their approval.
    if !source.is_bare_chart() || source.has_components() {
        return None;
    }
    let manifest = source.manifest().ok()?;
    let request = ApprovalRequest { application: &env.id, repository, package: &manifest.name, permissions: &[] };
    let approved = ApprovalRequest { permissions: &request.widest(&approvals), ..request };
    let Trial { services, instance, input } =
        Trial::new(parts, intent, &[approved.approval()], Some(Purpose::Request))?;
    let needed = Box::pin(dry_run(services, instance, input)).await.granted;
    let permissions = ApprovalRequest { permissions: &needed, ..request }.with_widest(&approvals);
    approvals::check(env, &manifest, &permissions).await.err()
}
