//! What was found for each Application and each bad document, and how it is printed.

use barbless_cluster::{approval_object, attachment_approval_object};
use barbless_engine::report::{Exit, Report};
use barbless_engine::review::{DraftPlan, PlanSource, ProblemPart, Review};
use barbless_package::attachment::policy::AttachmentRequest;
use barbless_package::catalogue::LOCAL;
use barbless_package::grant::approval::{Approval, ApprovalRequest};
use barbless_package::reason::Code;
use serde::Serialize;
use serde_json::{Value, json};

use super::files::Document;
use crate::cli::Plan;
use crate::commands::install::report_of;
use crate::commands::names;
use crate::commands::plan::markdown::{self, Section};
use crate::commands::plan::text;
use crate::output;

/// The source of an Application that the manifests no longer have.
pub(super) const PRUNED: &str = "pruned";
const ORPHANED: &str = "the Application is deleted, and its deletionPolicy keeps the release";

/// With neither a plan nor an error, a pruned Application leaves its release.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Outcome {
    /// `FILE:LINE`, or `pruned`.
    source: String,
    /// `NAMESPACE/NAME`
    #[serde(skip_serializing_if = "Option::is_none")]
    application: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    plan: Option<Review>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) missing_approvals: Vec<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<ProblemPart>,
}

/// Only the operator knows that its grant needs the approvals that a plan lacks.
fn is_approval_needed(review: &Review) -> bool {
    match &review.source {
        Some(PlanSource::Operator) => true,
        Some(PlanSource::LocalFallback { reason, .. }) => *reason == Code::AwaitingApproval,
        None => false,
    }
}

impl Outcome {
    pub(super) fn of_file(report: &Report) -> Self {
        let Report { code, message, place, hint, exit } = report.clone();
        let error = ProblemPart { reason: code, message, hint, denied: exit == Exit::Denied };
        Self { source: place.unwrap_or_default(), error: Some(error), ..Self::default() }
    }

    pub(super) fn of_review(document: &Document, plan: Result<Option<Review>, Report>) -> Self {
        let application = Some(document.name());
        match plan {
            Ok(plan) => Self { source: document.place.clone(), application, plan, ..Self::default() },
            Err(report) => Self { application, ..Self::of_file(&document.locate(report)) },
        }
    }

    pub(super) fn of_application(document: &Document, plan: Result<DraftPlan, Report>, approvals: &[Approval]) -> Self {
        let mut missing_approvals = Vec::new();
        let review = plan.and_then(|mut plan| {
            missing_approvals = missing(&document.object, &plan, approvals)?;
            if !missing_approvals.is_empty() && is_approval_needed(&plan.review) {
                plan.review.document.problems.push(ProblemPart {
                    reason: Code::AwaitingApproval.as_str().to_owned(),
                    message: "nothing of this is applied until it is approved".to_owned(),
                    hint: Some("add the printed ApplicationApproval to the manifests".to_owned()),
                    denied: true,
                });
            }
            Ok(Some(plan.review))
        });
        Self { missing_approvals, ..Self::of_review(document, review) }
    }

    pub(super) fn problems(&self) -> impl Iterator<Item = &ProblemPart> {
        self.plan.iter().flat_map(|it| &it.document.problems).chain(&self.error)
    }

    pub(super) fn report(&self, problem: &ProblemPart) -> Report {
        let place = Vec::from_iter([&self.source].into_iter().chain(&self.application).map(String::as_str));
        report_of(problem).at(place.join(": "))
    }

    pub(super) fn approvals_text(&self) -> Result<String, Report> {
        let mut text = String::new();
        for approval in &self.missing_approvals {
            text += &format!("---\n{}", output::yaml(approval)?);
        }
        Ok(match self.plan.as_ref().is_some_and(is_approval_needed) {
            _ if text.is_empty() => text,
            true => format!("missing approval:\n{text}"),
            false => format!("missing approval, if the grant needs one:\n{text}"),
        })
    }

    fn exit(&self) -> Exit {
        match (&self.error, &self.plan) {
            (Some(error), _) => report_of(error).exit,
            (None, Some(plan)) => plan.exit(),
            (None, None) => Exit::Difference,
        }
    }

    fn section(&self) -> Result<Section, Report> {
        let title = self.application.clone().unwrap_or_else(|| self.source.clone());
        let mut section = match (&self.error, &self.plan) {
            (Some(error), _) => Section {
                title,
                summary: error.reason.clone(),
                alerts: Vec::from_iter(
                    (self.source == PRUNED).then_some("is uninstalled").into_iter().chain(["fails"]),
                ),
                changes: self.report(error).to_string(),
                ..Section::default()
            },
            (None, Some(plan)) => Section::of(plan),
            (None, None) => {
                Section { title, summary: "delete".to_owned(), details: ORPHANED.to_owned(), ..Section::default() }
            }
        };
        if !self.missing_approvals.is_empty() {
            section.alerts.push("lacks an approval");
            section.approvals = format!("# {}", self.approvals_text()?);
        }
        Ok(section)
    }

    fn text(&self) -> Result<String, Report> {
        let name = self.application.as_deref().unwrap_or_default();
        Ok(match (&self.error, &self.plan) {
            (Some(_), _) => String::new(),
            (None, Some(plan)) => format!("{}{}\n", text::print(plan, output::coloured()), self.approvals_text()?),
            (None, None) => format!("{name}: {ORPHANED}\n\n"),
        })
    }
}

/// The ApplicationApprovals that a plan has assumed and `existing` lacks.
fn missing(application: &Value, plan: &DraftPlan, existing: &[Approval]) -> Result<Vec<Value>, Report> {
    let Some(needs) = plan.approval_needs else { return Ok(Vec::new()) };
    let seen = names::parse(application)?;
    let application = &seen.id;
    let repository = seen.application.spec.package_repository_name.as_deref().unwrap_or(LOCAL);
    let package = &seen.application.spec.package_name;
    let request = ApprovalRequest { application, repository, package, permissions: &plan.permissions };
    let permissions = needs.missing_permissions(&request, existing);
    let mut objects = Vec::from_iter(
        permissions.iter().map(|permissions| approval_object(&ApprovalRequest { permissions, ..request })),
    );
    let attachments = AttachmentRequest { application, repository, package, references: plan.attachments.clone() };
    if needs.attachments && attachments.check(existing).is_err() {
        objects.push(attachment_approval_object(&attachments));
    }
    Ok(objects)
}

/// Prints all outcomes, and returns the worst exit code.
pub(super) fn print(args: &Plan, outcomes: &[Outcome]) -> Result<Exit, Report> {
    let text = match args.output == crate::cli::PlanOutput::Markdown {
        true => markdown::print(&outcomes.iter().map(Outcome::section).collect::<Result<Vec<_>, _>>()?),
        false => outcomes.iter().map(Outcome::text).collect::<Result<_, _>>()?,
    };
    output::document(args.output.into(), &json!({"items": outcomes}), || text)?;
    for outcome in outcomes {
        if let Some(problem) = outcome.problems().next() {
            output::tell(&outcome.report(problem).to_string());
        }
    }
    let worst_first = [Exit::Failed, Exit::Denied, Exit::Difference];
    Ok(worst_first.into_iter().find(|exit| outcomes.iter().any(|it| it.exit() == *exit)).unwrap_or(Exit::Ok))
}
