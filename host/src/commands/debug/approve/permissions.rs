//! The permissions that a version requests, or the attachments of an Application, and the plan.

use barbless_cluster::crd::PendingApproval;
use barbless_engine::documents::{PermissionChanges, PermissionReview, ReviewedPlan, convert};
use barbless_engine::format::{spelled, text_of};
use barbless_engine::report::{Report, printable};
use barbless_inspect::errors::refusal;
use barbless_inspect::query::{Options, Query, Scope, View};
use barbless_package::attachment::policy::AttachmentRequest;
use barbless_package::catalogue::LOCAL;
use barbless_package::grant::approval::ApprovalRequest;
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use serde_json::Value;

use crate::commands::debug::session::Session;
use crate::commands::plan::text;

/// A tenant may be able to write the status. So the ID and the text are computed here, from what will be approved.
pub(super) fn request<'a>(
    application: &'a ApplicationId,
    object: &'a Value,
    pending: &'a PendingApproval,
) -> ApprovalRequest<'a> {
    let spec = &object["spec"];
    let repository = spec["packageRepositoryName"].as_str().unwrap_or(LOCAL);
    ApprovalRequest {
        application,
        repository,
        package: text_of(&spec["packageName"]),
        permissions: &pending.permissions,
    }
}

/// The request for attachments, if that is what is pending.
pub(super) fn attachments<'a>(of: &ApprovalRequest<'a>, pending: &PendingApproval) -> Option<AttachmentRequest<'a>> {
    let (ApprovalRequest { application, repository, package, .. }, references) = (*of, pending.attachments.clone());
    (!references.is_empty()).then_some(AttachmentRequest { application, repository, package, references })
}

pub(super) fn id(request: &ApprovalRequest<'_>, pending: &PendingApproval) -> String {
    attachments(request, pending).map_or_else(|| request.id(), |it| it.id())
}

/// What the operator would do after the approval.
pub(super) async fn plan(
    session: &Session,
    request: &ApprovalRequest<'_>,
    pending: &PendingApproval,
) -> Result<ReviewedPlan, Report> {
    let query =
        Query { scope: Scope::One(request.application.clone()), view: View::Approval, options: Options::default() };
    match session.items::<ReviewedPlan>(&query).await.map(|mut it| it.pop()) {
        Ok(Some(plan)) if plan.id == Some(id(request, pending)) => Ok(plan),
        Ok(_) => {
            Err(Report::new(Code::RequestChanged.as_str(), "the request has just changed")
                .hint("run the command again"))
        }
        // Only the operator can say what the digests stand for.
        Err(report) if !pending.attachments.is_empty() => Err(report),
        Err(report) => {
            Ok(ReviewedPlan { unavailable: Some(report.message), hint: report.hint, ..ReviewedPlan::default() })
        }
    }
}

pub(super) async fn review(
    session: &Session,
    request: &ApprovalRequest<'_>,
    pending: &PendingApproval,
    id: String,
    plan: ReviewedPlan,
) -> Result<PermissionReview, Report> {
    let application = request.application;
    let attachments = attachments(request, pending);
    let approvals = session.within(async { session.cluster.approvals().await.map_err(refusal) }).await?;
    let changes: Option<PermissionChanges> = match &attachments {
        Some(attachments) => attachments.check(&approvals).is_err().then(|| {
            let of_package =
                plan.package_permissions.as_deref().map(|permissions| ApprovalRequest { permissions, ..*request });
            convert(&of_package.and_then(|it| it.changes(&approvals)))
        }),
        None => request.changes(&approvals).map(|it| convert(&it)),
    };
    let mut changes =
        changes.ok_or_else(|| Report::new(Code::NothingToApprove.as_str(), "the request is already approved"))?;
    changes.added.extend_from_slice(&plan.attachment_requests);
    Ok(PermissionReview {
        namespace: application.namespace().to_owned(),
        name: application.name().to_owned(),
        id,
        version: pending.version.clone(),
        spec: convert(&attachments.map_or_else(|| request.approval(), |it| it.approval())),
        changes,
        plan,
        approval: None,
    })
}

pub(super) fn text(review: &PermissionReview, is_dry_run: bool) -> String {
    let PermissionReview { namespace, name, version, spec, changes, plan, .. } = review;
    let (package, repository) = (&spec.package_name, &spec.package_repository_name);
    let mut lines =
        vec![format!("{}: package {package} {version} of repository {repository}", spelled(Some(namespace), name))];
    let mut section = |title: &str, items: Vec<String>| {
        let none = items.is_empty().then(|| "none".to_owned());
        lines.extend([String::new(), title.to_owned()]);
        lines.extend(items.into_iter().chain(none).map(|it| format!("  {it}")));
    };
    let title = match changes.is_first {
        true => "Permissions (first approval in this namespace):",
        false => "Permissions, compared with those approved:",
    };
    let added = changes.added.iter().map(|it| format!("+ {it}"));
    section(title, added.chain(changes.removed.iter().map(|it| format!("- {it}"))).collect());
    if !plan.removed_attachments.is_empty() {
        section("Attachments that are removed:", plan.removed_attachments.clone());
    }
    if !plan.attachments.is_empty() {
        // JavaScript ends a line, and with it a comment, at each of these.
        let ends = ['\n', '\r', '\u{2028}', '\u{2029}'];
        let attachments = plan.attachments.iter().flat_map(|it| {
            let text =
                Vec::from_iter(it.text.replace("\r\n", "\n").trim_end().split(ends).map(|line| format!("  | {line}")));
            std::iter::once(it.summary.clone()).chain(text)
        });
        section("Attachments, which can change every object of the release:", attachments.collect());
        let compared = plan.attachments.iter().filter(|it| !it.change.is_empty()).flat_map(|it| {
            let lines = it.difference.iter().map(|line| format!("  {line}"));
            std::iter::once(format!("{}: {}", it.change, it.summary)).chain(lines)
        });
        let compared = Vec::from_iter(compared);
        if !compared.is_empty() {
            section("Compared with the deployed revision:", compared);
        }
    }
    let whole = plan.review.as_ref().map(|it| text::print_for(&it.to_review(), is_dry_run));
    if whole.is_none() {
        section("Plan:", why_no_plan(plan));
    }
    let request: String = lines.iter().map(|line| printable(line, false) + "\n").collect();
    request + &whole.map(|it| format!("\n{it}")).unwrap_or_default()
}

fn why_no_plan(plan: &ReviewedPlan) -> Vec<String> {
    let notes = [(&plan.problem, "incomplete"), (&plan.unavailable, "not available"), (&plan.hint, "help")];
    let notes = notes.into_iter().filter_map(|(note, label)| Some(format!("{label}: {}", note.as_ref()?)));
    // A problem can quote the package, so its further lines are indented more than any item.
    notes.flat_map(|it| Vec::from_iter(it.replace('\n', "\n    ").lines().map(str::to_owned))).collect()
}
