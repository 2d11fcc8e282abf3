//! `barbless approve`: copies the ID of the pending request from the status into an annotation.

use barbless_domain::approval::{APPROVAL_REQUIRED, APPROVE_DELETION, requested_id};
use serde_json::{Value, json};

use super::session::Session;
use super::{list, print, printable, refusal, spelled, status, subject, text_of};
use crate::cli::Approve;
use crate::report::{Exit, Report};

/// The ID and the message of the request that a status shows.
pub(super) fn pending(status: &Value) -> Option<(&str, &str)> {
    let condition = list(&status["conditions"]).iter().find(|it| it["reason"] == APPROVAL_REQUIRED)?;
    let message = text_of(&condition["message"]);
    Some((requested_id(message)?, message))
}

pub(super) async fn command(args: &Approve) -> Result<Exit, Report> {
    let session = Session::open(&args.named.connection).await?;
    let scope = session.one(&args.named.application, args.named.namespace.as_deref())?;
    let object = session.within(status::application(&session.cluster, &scope)).await?;
    let application = status::identity(&scope, &object)?;
    let name = spelled(scope.namespace(), application.name());
    let refuse =
        |code, message: String| Report::new(code, message).at(name.clone()).hint(format!("see barbless why {name}"));
    let Some((id, message)) = pending(&object["status"]) else {
        return Err(refuse("NothingToApprove", "nothing is waiting for approval".to_owned()));
    };
    if object["status"]["observedGeneration"] != object["metadata"]["generation"] {
        return Err(refuse("RequestChanged", "the operator has not seen the latest change yet".to_owned()));
    }
    if let Some(given) = args.id.as_deref().filter(|given| *given != id) {
        return Err(refuse("RequestChanged", format!("the pending request is {id}, not {given}")));
    }
    let annotate = session.cluster.annotate_application(&application, APPROVE_DELETION, Some(id));
    session.within(async { annotate.await.map_err(refusal) }).await?;
    let request = message.split_once(": ").map_or(message, |(_, request)| request);
    let document = json!({
        "namespace": scope.namespace(), "name": application.name(), "request": request,
        "annotations": {APPROVE_DELETION: id},
    });
    print(&document, args.output, true, |it, _| {
        format!("{} approved: {}\n", subject(it), printable(text_of(&it["request"]), false))
    })
}
