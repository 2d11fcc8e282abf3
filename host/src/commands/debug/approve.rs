//! `barbless approve`: approves the permissions or the deletion that an application waits for.

use std::io::IsTerminal as _;

use barbless_cluster::crd::PendingApproval;
use barbless_domain::approval::APPROVE_DELETION;
use barbless_domain::identity::ApplicationId;
use barbless_engine::format::{spelled, text_of};
use barbless_engine::report::{Exit, Report, printable};
use barbless_operator::inspect_api::errors::refusal;
use barbless_operator::inspect_api::query::Scope;
use barbless_operator::inspect_api::status;
use serde_json::{Value, json};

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
    id: String,
}

impl Pending {
    /// Refuses a request other than `expected`.
    pub(crate) async fn read(session: &Session, scope: &Scope, expected: Option<&str>) -> Result<Self, Report> {
        let object = session.within(status::application(&session.cluster, scope)).await?;
        let application = status::identity(scope, &object)?;
        let name = spelled(scope.namespace(), application.name());
        let refuse = |code, message: String| {
            Report::new(code, message).at(name.clone()).hint(format!("see barbless why {name}"))
        };
        let permissions = serde_json::from_value(object["status"]["pendingApproval"].clone()).ok();
        let id = match (&permissions, status::pending_approval(&object["status"])) {
            (Some(pending), _) => permissions::request(&application, &object, pending).id(),
            (None, Some((id, _))) => id.to_owned(),
            (None, None) => return Err(refuse("NothingToApprove", "nothing is waiting for approval".to_owned())),
        };
        if object["status"]["observedGeneration"] != object["metadata"]["generation"] {
            return Err(refuse("RequestChanged", "the operator has not seen the latest change yet".to_owned()));
        }
        if let Some(given) = expected.filter(|given| *given != id) {
            return Err(refuse("RequestChanged", format!("the pending request is {id}, not {given}")));
        }
        Ok(Self { application, object, permissions, id })
    }

    /// What would be approved. For permissions, the operator makes a plan.
    pub(crate) async fn review(&self, session: &Session) -> Result<Value, Report> {
        let Self { application, object, id, .. } = self;
        if let Some(pending) = &self.permissions {
            let request = permissions::request(application, object, pending);
            return Box::pin(permissions::review(session, &request, &pending.version)).await;
        }
        let message = status::pending_approval(&object["status"]).map_or("", |(_, message)| message);
        Ok(json!({
            "namespace": object["metadata"]["namespace"], "name": application.name(), "id": id,
            "request": message.split_once(": ").map_or(message, |(_, request)| request),
            "annotations": {APPROVE_DELETION: id}, "approved": false,
        }))
    }

    /// Approves it, and notes that in `document`.
    pub(crate) async fn approve(&self, session: &Session, document: &mut Value) -> Result<(), Report> {
        if let Some(pending) = &self.permissions {
            let request = permissions::request(&self.application, &self.object, pending);
            let approval = session.within(async { session.cluster.approve(&request).await.map_err(refusal) });
            document["approval"] = approval.await?.into();
        } else {
            let annotate = session.cluster.annotate_application(&self.application, APPROVE_DELETION, Some(&self.id));
            session.within(async { annotate.await.map_err(refusal) }).await?;
            document["approved"] = true.into();
        }
        Ok(())
    }
}

pub(super) async fn command(args: &Approve) -> Result<Exit, Report> {
    let session = Session::open(&args.named.connection).await?;
    let scope = session.one(&args.named.application, args.named.namespace.as_deref())?;
    let pending = Pending::read(&session, &scope, args.id.as_deref()).await?;
    let mut document = pending.review(&session).await?;
    if pending.permissions.is_some() {
        let is_text = matches!(args.output, Listing::Table | Listing::Wide);
        if is_text {
            output::print(&permissions::text(&document))?;
        }
        if !(args.dry_run || args.yes || args.id.is_some() || (is_text && confirm()?)) {
            return Err(Report::new("ConfirmationRequired", "nothing was approved")
                .hint(format!("to approve this request, run the command with --id {}", pending.id)));
        }
    }
    if !args.dry_run {
        Box::pin(pending.approve(&session, &mut document)).await?;
    }
    print(&document, args.output, true, |it, _| match (it["request"].as_str(), it["approval"].as_str()) {
        (Some(request), _) => {
            let outcome = if it["approved"] == true { "approved" } else { "waits" };
            format!("{} {outcome}: {}\n", status::subject(it), printable(request, false))
        }
        (None, Some(name)) => format!("\napplicationapproval/{name} created\n"),
        (None, None) => {
            format!("\nTo approve it: barbless approve {} --id {}\n", status::subject(it), text_of(&it["id"]))
        }
    })
}

fn confirm() -> Result<bool, Report> {
    let (stdin, mut answer) = (std::io::stdin(), String::new());
    if !stdin.is_terminal() {
        return Ok(false);
    }
    output::print("\nApprove? [y/N] ")?;
    Ok(stdin.read_line(&mut answer).is_ok() && matches!(answer.trim(), "y" | "Y" | "yes"))
}
