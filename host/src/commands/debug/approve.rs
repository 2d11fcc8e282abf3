//! `barbless approve`: approves the permissions or the deletion that an application waits for.

use barbless_domain::approval::APPROVE_DELETION;
use barbless_engine::format::{spelled, text_of};
use barbless_engine::report::{Exit, Report, printable};
use barbless_operator::inspect_api::errors::refusal;
use barbless_operator::inspect_api::status;
use serde_json::json;

use super::print;
use super::session::Session;
use crate::cli::Approve;

mod permissions;

pub(super) async fn command(args: &Approve) -> Result<Exit, Report> {
    let session = Session::open(&args.named.connection).await?;
    let scope = session.one(&args.named.application, args.named.namespace.as_deref())?;
    let object = session.within(status::application(&session.cluster, &scope)).await?;
    let application = status::identity(&scope, &object)?;
    let name = spelled(scope.namespace(), application.name());
    let refuse =
        |code, message: String| Report::new(code, message).at(name.clone()).hint(format!("see barbless why {name}"));
    let check_request = |id: &str| match args.id.as_deref().filter(|given| *given != id) {
        _ if object["status"]["observedGeneration"] != object["metadata"]["generation"] => {
            Err(refuse("RequestChanged", "the operator has not seen the latest change yet".to_owned()))
        }
        Some(given) => Err(refuse("RequestChanged", format!("the pending request is {id}, not {given}"))),
        None => Ok(()),
    };
    if let Ok(pending) = serde_json::from_value(object["status"]["pendingApproval"].clone()) {
        let request = permissions::request(&application, &object, &pending);
        check_request(&request.id())?;
        return Box::pin(permissions::review(&session, args, &request, &pending.version)).await;
    }
    let Some((id, message)) = status::pending_approval(&object["status"]) else {
        return Err(refuse("NothingToApprove", "nothing is waiting for approval".to_owned()));
    };
    check_request(id)?;
    if !args.dry_run {
        let annotate = session.cluster.annotate_application(&application, APPROVE_DELETION, Some(id));
        session.within(async { annotate.await.map_err(refusal) }).await?;
    }
    let request = message.split_once(": ").map_or(message, |(_, request)| request);
    let document = json!({
        "namespace": scope.namespace(), "name": application.name(), "request": request,
        "annotations": {APPROVE_DELETION: id}, "approved": !args.dry_run,
    });
    print(&document, args.output, true, |it, _| {
        let outcome = if it["approved"] == true { "approved" } else { "waits" };
        format!("{} {outcome}: {}\n", status::subject(it), printable(text_of(&it["request"]), false))
    })
}
