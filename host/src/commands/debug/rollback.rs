//! `barbless rollback`: asks the operator for an earlier revision, by the annotation `rollback-to`.

use std::time::Duration;

use barbless_domain::release::history::NoSuchRevision;
use barbless_domain::request::ROLLBACK_TO;
use barbless_engine::format::{list, spelled, text_of};
use barbless_engine::report::{Exit, Report};
use barbless_operator::inspect_api::errors::refusal;
use barbless_operator::inspect_api::query::{Options, Query, Scope, View};
use barbless_operator::inspect_api::status;
use serde_json::{Value, json};

use super::print;
use super::session::Session;
use crate::cli::Rollback;

const POLL: Duration = Duration::from_millis(500);

pub(super) async fn command(args: &Rollback) -> Result<Exit, Report> {
    let session = Session::open(&args.named.connection).await?;
    let scope = session.one(&args.named.application, args.named.namespace.as_deref())?;
    let id = status::identity(&scope, &session.within(status::application(&session.cluster, &scope)).await?)?;
    let name = spelled(scope.namespace(), id.name());
    let history = session.ask(&Query { scope: scope.clone(), view: View::History, options: Options::default() }).await;
    let revision = match (history, args.revision) {
        // A user who may not read the records can still name a revision. The operator checks it.
        (Err(report), Some(revision)) if report.exit == Exit::Denied => revision,
        (history, wanted) => choose(list(&history?["items"]), wanted).map_err(|report| report.at(&name))?,
    };
    let value = revision.to_string();
    let annotate = session.cluster.annotate_application(&id, ROLLBACK_TO, Some(&value));
    session.within(async { annotate.await.map_err(refusal) }).await?;
    if args.wait {
        let waited = tokio::time::timeout(args.timeout, Box::pin(wait(&session, &scope, &value))).await;
        let late = || Report::new("TimedOut", format!("the rollback goes on after {:?}", args.timeout));
        waited.map_err(|_| late().hint(format!("see barbless why {name}")))?.map_err(|report| report.at(&name))?;
    }
    let document = json!({"namespace": scope.namespace(), "name": id.name(), "revision": revision, "done": args.wait});
    print(&document, args.output, true, |it, _| {
        let outcome = if it["done"] == true { "rolled back" } else { "rollback requested" };
        format!("{}: {outcome} to revision {}\n", status::subject(it), it["revision"])
    })
}

/// Unlike `helm rollback`, the default skips failed revisions.
fn choose(history: &[Value], wanted: Option<u32>) -> Result<u32, Report> {
    let number = |it: &Value| u32::try_from(it["revision"].as_u64()?).ok();
    let kept = Vec::from_iter(history.iter().filter_map(number));
    let is_good = |it: &&Value| matches!(text_of(&it["status"]), "deployed" | "superseded");
    let found = match wanted {
        Some(wanted) => kept.contains(&wanted).then_some(wanted),
        None => history.iter().rev().skip(1).find(is_good).and_then(number),
    };
    found.ok_or_else(|| {
        let error = NoSuchRevision { wanted: wanted.unwrap_or_default(), kept };
        let message =
            wanted.map_or_else(|| "there is no earlier successful revision".to_owned(), |_| error.to_string());
        Report::new(error.reason(), message).hint(error.hint())
    })
}

/// The operator removes the annotation when it is done, and leaves one that it refuses.
async fn wait(session: &Session, scope: &Scope, revision: &str) -> Result<(), Report> {
    loop {
        tokio::time::sleep(POLL).await;
        let object = status::application(&session.cluster, scope).await?;
        match object["metadata"]["annotations"][ROLLBACK_TO].as_str() {
            None => return Ok(()),
            Some(other) if other != revision => {
                return Err(Report::new("RequestChanged", "somebody has asked for another revision"));
            }
            Some(_) => {}
        }
        let mut conditions = list(&object["status"]["conditions"]).iter();
        let refused =
            conditions.find(|it| it["type"] == "RequestsAccepted" && text_of(&it["message"]).contains(ROLLBACK_TO));
        if let Some(refused) = refused {
            return Err(Report::new(text_of(&refused["reason"]), text_of(&refused["message"])));
        }
    }
}
