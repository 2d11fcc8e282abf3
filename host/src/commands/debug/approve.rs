//! `barbless approve`: approves the permissions or the deletion that an application waits for.

use barbless_cluster::crd::PendingApproval;
use barbless_engine::documents::{DeletionReview, PermissionReview, ReviewedPlan};
use barbless_engine::format::spelled;
use barbless_engine::report::{Exit, Report, printable};
use barbless_inspect::errors::refusal;
use barbless_inspect::query::Scope;
use barbless_inspect::status;
use barbless_package::grant::Permission;
use barbless_package::grant::approval::ApprovalRequest;
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use barbless_release::approval::APPROVE_DELETION;
use barbless_release::release::scope::{PlanScope, outdated, overtaken};
use serde::Serialize;
use serde_json::Value;

use super::print;
use super::session::Session;
use crate::cli::{Approve, Listing};
use crate::output;

mod permissions;

/// What an application waits for, as it was read once.
pub(crate) struct Pending {
    application: ApplicationId,
    object: Value,
    /// None for a deletion.
    permissions: Option<PendingApproval>,
    /// The operator's plan, if it has been asked for already.
    plan: Option<ReviewedPlan>,
    /// The permissions of the package that are approved together with its attachments.
    package_permissions: Option<Vec<Permission>>,
    /// It covers all that is approved.
    id: String,
}

/// What would be approved.
#[derive(Serialize)]
#[serde(untagged)]
pub(crate) enum Review {
    Deletion(Box<DeletionReview>),
    Permissions(Box<PermissionReview>),
}

impl Pending {
    /// Refuses a request other than `expected`.
    pub(crate) async fn read(session: &Session, scope: &Scope, expected: Option<&str>) -> Result<Self, Report> {
        let object = session.application(scope).await?;
        let application = status::identity(&object)?;
        let name = spelled(scope.namespace(), application.name());
        let refuse = |code, message: String| {
            Report::new(code, message).at(name.clone()).hint(format!("see barbless why {name}"))
        };
        let permissions = serde_json::from_value(object["status"]["pendingApproval"].clone()).ok();
        let mut id = match (&permissions, status::status(&object).pending_deletion) {
            (Some(pending), _) => permissions::id(&permissions::request(&application, &object, pending), pending),
            (None, Some(deletion)) => deletion.id,
            (None, None) => {
                return Err(refuse(Code::NothingToApprove.as_str(), "nothing is waiting for approval".to_owned()));
            }
        };
        if object["status"]["observedGeneration"] != object["metadata"]["generation"] {
            return Err(refuse(
                Code::RequestChanged.as_str(),
                "the operator has not seen the latest change yet".to_owned(),
            ));
        }
        let mut plan = None;
        // The ID in the status stands for the attachments alone.
        if let Some(pending) = permissions.as_ref().filter(|it| !it.attachments.is_empty() && expected != Some(&id)) {
            plan = Some(
                Box::pin(permissions::plan(session, &permissions::request(&application, &object, pending), pending))
                    .await?,
            );
        }
        let package_permissions = plan.as_ref().and_then(|it| it.package_permissions.clone());
        if let Some((pending, of_package)) = permissions.as_ref().zip(package_permissions.as_deref()) {
            id = ApprovalRequest { permissions: of_package, ..permissions::request(&application, &object, pending) }
                .id_with(&id);
        }
        if let Some(given) = expected.filter(|given| *given != id) {
            return Err(refuse(Code::RequestChanged.as_str(), format!("the pending request is {id}, not {given}")));
        }
        Ok(Self { application, object, permissions, plan, package_permissions, id })
    }

    /// For permissions, the operator makes a plan.
    pub(crate) async fn review(&self, session: &Session) -> Result<Review, Report> {
        let Self { application, object, id, .. } = self;
        if let Some(pending) = &self.permissions {
            let request = permissions::request(application, object, pending);
            let mut plan = match &self.plan {
                Some(plan) => plan.clone(),
                None => Box::pin(permissions::plan(session, &request, pending)).await?,
            };
            plan.package_permissions.clone_from(&self.package_permissions);
            let review = Box::pin(permissions::review(session, &request, pending, id.clone(), plan)).await?;
            return Ok(Review::Permissions(Box::new(review)));
        }
        let status = status::status(object);
        let deletion = status.pending_deletion.clone().unwrap_or_default();
        let message = status::deletion_message(&status, &deletion);
        Ok(Review::Deletion(Box::new(DeletionReview {
            namespace: status.summary.namespace,
            name: application.name().to_owned(),
            id: id.clone(),
            request: message.split_once(": ").map_or(message.as_str(), |(_, request)| request).to_owned(),
            objects: deletion.objects,
            annotations: [(APPROVE_DELETION.to_owned(), id.clone())].into(),
            approved: false,
        })))
    }

    /// Fails unless the request is still pending, and a new plan of it is covered by the one that was shown.
    pub(crate) async fn read_reviewed(
        session: &Session,
        scope: &Scope,
        id: &str,
        shown: Option<&PlanScope>,
    ) -> Result<Self, Report> {
        let pending = Self::read(session, scope, Some(id)).await?;
        let Some(shown) = shown else { return Ok(pending) };
        let Review::Permissions(current) = Box::pin(pending.review(session)).await? else { return Ok(pending) };
        let ReviewedPlan { review, problem, unavailable, .. } = current.plan;
        let Some(review) = review else {
            let why = problem.or(unavailable).unwrap_or_default();
            return Err(outdated(&[format!("it cannot be made again: {why}")]).into());
        };
        shown.covers(&review.scope)?;
        Ok(pending)
    }

    fn not_confirmed(&self) -> Report {
        Report::new(Code::ConfirmationRequired.as_str(), "nothing was approved")
            .hint(format!("to approve this request, run the command with --id {}", self.id))
    }

    /// Whether the spec of the Application is the same in both. A plan does not tell secret values apart.
    fn has_spec_of(&self, other: &Self) -> bool {
        ["uid", "generation"].into_iter().all(|field| self.object["metadata"][field] == other.object["metadata"][field])
    }

    /// For permissions, returns the name of the ApplicationApproval.
    pub(crate) async fn approve(&self, session: &Session) -> Result<Option<String>, Report> {
        if let Some(pending) = &self.permissions {
            let request = permissions::request(&self.application, &self.object, pending);
            let approve = async {
                // First, so that the operator does not ask for them when it has the attachments.
                if let Some(permissions) = &self.package_permissions {
                    session.cluster.approve(&ApprovalRequest { permissions, ..request }).await?;
                }
                match permissions::attachments(&request, pending) {
                    Some(attachments) => session.cluster.approve_attachments(&attachments).await,
                    None => session.cluster.approve(&request).await,
                }
            };
            return session.within(async { approve.await.map_err(refusal) }).await.map(Some);
        }
        let annotate = session.cluster.annotate_application(&self.application, APPROVE_DELETION, Some(&self.id));
        session.within(async { annotate.await.map_err(refusal) }).await?;
        Ok(None)
    }
}

pub(super) async fn command(args: &Approve) -> Result<Exit, Report> {
    let session = Session::open(&args.named.connection).await?;
    let scope = session.named(&args.named.application, args.named.namespace.as_deref()).await?;
    let pending = Pending::read(&session, &scope, args.id.as_deref()).await?;
    let mut document = pending.review(&session).await?;
    if let Review::Permissions(review) = &mut document {
        if let Some(plan) = &mut review.plan.review {
            plan.set_cluster(session.operator_cluster());
        }
        let is_text = matches!(args.output, Listing::Table | Listing::Wide);
        if is_text {
            output::print(&permissions::text(review, args.dry_run))?;
        }
        if !(args.dry_run || args.yes || args.id.is_some()) {
            if !(is_text && output::confirm("Approve?")) {
                return Err(pending.not_confirmed());
            }
            // A prompt can stay open for any time.
            let shown = review.plan.review.as_ref().map(|it| &it.scope);
            let current = Box::pin(Pending::read_reviewed(&session, &scope, &pending.id, shown)).await?;
            if !current.has_spec_of(&pending) {
                return Err(overtaken().into());
            }
        }
    }
    if let Review::Deletion(review) = &document
        && !(args.dry_run || args.yes || args.id.is_some())
    {
        output::tell(&printable(&review.request, false));
        review.objects.iter().for_each(|it| output::tell(&format!("  {}", printable(it, false))));
        if !output::confirm("Approve, and delete this data?") {
            return Err(pending.not_confirmed());
        }
        Box::pin(Pending::read(&session, &scope, Some(&pending.id))).await?;
    }
    if !args.dry_run {
        let approval = Box::pin(pending.approve(&session)).await?;
        match &mut document {
            Review::Deletion(review) => review.approved = true,
            Review::Permissions(review) => review.approval = approval,
        }
    }
    match &document {
        Review::Deletion(review) => print(review, args.output, true, |it: &DeletionReview, _| {
            let outcome = if it.approved { "approved" } else { "waits" };
            format!("{} {outcome}: {}\n", spelled(it.namespace.as_deref(), &it.name), printable(&it.request, false))
        }),
        Review::Permissions(review) => {
            print(review, args.output, true, |it: &PermissionReview, _| match &it.approval {
                Some(name) if it.plan.package_permissions.is_some() => {
                    format!("\napplicationapproval/{name} created, and another for the permissions\n")
                }
                Some(name) => format!("\napplicationapproval/{name} created\n"),
                None => format!(
                    "\nTo approve it: barbless approve {} --id {}\n",
                    spelled(Some(&it.namespace), &it.name),
                    it.id
                ),
            })
        }
    }
}
