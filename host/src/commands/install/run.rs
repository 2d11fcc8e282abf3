//! `barbless run`: requests an action and follows it.

use std::collections::BTreeMap;
use std::time::Duration;

use barbless_engine::documents::{
    self, ActionInfo, ActionInput, ActionPhase, ActionRequest, ActionStatus, List, ScopedReview,
};
use barbless_engine::process::interrupted;
use barbless_engine::report::{Exit, Report, printable};
use barbless_engine::review::Review;
use barbless_inspect::query::Scope;
use barbless_inspect::releases::Release;
use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use serde_json::Value;

use super::terminal;
use crate::cli::{Output, RunAction};
use crate::commands::debug::Session;
use crate::commands::plan;
use crate::output;

mod local;

const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Sends a request to whoever runs the hooks.
trait Endpoint: AsyncFn(ActionRequest) -> Result<Value, Report> {}

impl<T: AsyncFn(ActionRequest) -> Result<Value, Report>> Endpoint for T {}

/// Runs the command.
pub(crate) async fn command(args: &RunAction) -> Result<Exit, Report> {
    let input = input(args)?;
    let session = Session::open(&args.connection).await?;
    let scope = session.named(&args.application, args.namespace.as_deref()).await?;
    let Scope::One(id) = &scope else {
        return Err(Report::new(Code::BadArguments.as_str(), "only applications have actions"));
    };
    match Box::pin(session.release(&scope)).await {
        Ok(Release::Standalone(_)) if args.cancel.is_some() => {
            return Err(Report::new(
                Code::NeedsOperator.as_str(),
                "without an operator, an action ends with its command",
            ));
        }
        Ok(Release::Standalone(_)) => return Box::pin(local::command(&session, args, id, input)).await,
        // The permission for an action is enough to run it.
        Err(report) if report.exit != Exit::Denied => return Err(report),
        Ok(Release::Application(_)) | Err(_) => {}
    }
    super::installed::refuse_login(&args.source)?;
    if args.package.is_some() {
        return Err(Report::new(Code::BadArguments.as_str(), "the operator runs the actions of an Application")
            .hint("omit --package"));
    }
    let endpoint = async |request: ActionRequest| Box::pin(session.action(id, &request)).await;
    if let Some(id) = &args.cancel {
        return cancel(args, id, &endpoint).await;
    }
    match input {
        None => list(args, &endpoint).await?,
        Some(input) if args.dry_run => {
            let mut review =
                documents::parse::<ScopedReview>(&endpoint(ActionRequest::Plan(input)).await?)?.to_review();
            review.document.cluster = terminal::cluster_name(&session, "through the operator");
            show_plan(args, &review)?;
        }
        Some(input) => drop(Box::pin(run(args, input, &endpoint)).await?),
    }
    Ok(Exit::Ok)
}

fn input(args: &RunAction) -> Result<Option<ActionInput>, Report> {
    let mut parameters = BTreeMap::new();
    for parameter in &args.parameters {
        let invalid = |why: String| Report::new(Code::BadParameters.as_str(), why);
        let (name, value) =
            parameter.split_once('=').ok_or_else(|| invalid("--param must be NAME=VALUE".to_owned()))?;
        if parameters.insert(name.to_owned(), value.to_owned()).is_some() {
            return Err(invalid(format!("the parameter '{name}' is given twice")));
        }
    }
    Ok(args.action.clone().map(|action| ActionInput {
        action,
        parameters,
        allow_data_loss: args.allow_data_loss,
        force: args.force,
    }))
}

async fn list(args: &RunAction, endpoint: &impl Endpoint) -> Result<(), Report> {
    let document = endpoint(ActionRequest::List).await?;

    let mut text = String::new();
    for action in documents::parse::<List<ActionInfo>>(&document)?.items {
        text += &format!("{}  {}\n", action.name, action.description);
        for parameter in action.parameters {
            let note = match &parameter.default {
                Value::Null if parameter.required => "required".to_owned(),
                Value::Null => "optional".to_owned(),
                default => format!("default: {default}"),
            };
            text += &format!("  --param {}=VALUE ({note})  {}\n", parameter.name, parameter.description);
        }
    }
    if text.is_empty() {
        output::tell("the application has no actions");
    }
    output::document(args.output, &document, || printable(&text, true).to_string())
}

async fn cancel(args: &RunAction, id: &str, endpoint: &impl Endpoint) -> Result<Exit, Report> {
    let status: ActionStatus = documents::parse(&endpoint(ActionRequest::Cancel { id: id.to_owned() }).await?)?;
    if status.reason != Code::HookCancelled {
        let result = if status.phase == ActionPhase::Succeeded { "succeeded" } else { "failed" };
        return Err(Report::new(Code::ActionUnavailable.as_str(), format!("request {id} has already {result}")));
    }
    output::document(args.output, &status, || {
        format!("request {id} is cancelled; what it has created, such as a Job, stays\n")
    })?;
    Ok(Exit::Ok)
}

/// Prints a plan, and fails if it has a problem.
fn show_plan(args: &RunAction, review: &Review) -> Result<(), Report> {
    if args.dry_run || args.output == Output::Table {
        output::document(args.output, review, || plan::text::print_for(review, true))?;
    } else {
        output::tell(&plan::text::print(review, false));
    }
    match review.document.problems.first() {
        Some(problem) => Err(Report::new(&problem.reason, "the action would fail")),
        None => Ok(()),
    }
}

/// Runs an action to its end, and returns its status if it has succeeded.
async fn run(args: &RunAction, input: ActionInput, endpoint: &impl Endpoint) -> Result<ActionStatus, Report> {
    let name = input.action.clone();
    let ActionStatus { id, .. } = documents::parse(&endpoint(ActionRequest::Prepare(input)).await?)?;
    let unfinished = |code: Code| {
        let hint = match args.package {
            Some(_) => "it has been stopped; what it has applied stays",
            None => {
                "the operator continues it, and `barbless status` shows the result; --cancel ID ends it, and running the command \
                 again is a new request"
            }
        };
        Report::new(code.as_str(), format!("request {id} has not ended")).hint(hint)
    };
    let status = tokio::select! {
        status = follow(args, &id, endpoint) => status?,
        () = tokio::time::sleep(args.timeout) => return Err(unfinished(Code::TimedOut)),
        () = interrupted() => return Err(unfinished(Code::Interrupted)),
    };
    if args.output != Output::Table || status.phase == ActionPhase::Succeeded {
        output::document(args.output, &status, || {
            let run = status.run.map(|it| format!(", run {it}")).unwrap_or_default();
            format!("{name} has succeeded (request {id} by {}{run})\n", printable(&status.user, false))
        })?;
    }
    match status.phase {
        ActionPhase::Succeeded => Ok(status),
        _ => Err(Failure { hint: status.hint, ..Failure::new(&status.reason, status.message) }.into()),
    }
}

/// Starts a request, and asks for its status until it has ended. A lost response is asked for again with the same ID.
async fn follow(args: &RunAction, id: &str, endpoint: &impl Endpoint) -> Result<ActionStatus, Report> {
    let mut shown = ActionStatus::default();
    loop {
        let status: ActionStatus = match endpoint(ActionRequest::Start { id: id.to_owned() }).await {
            Ok(document) => documents::parse(&document)?,
            Err(report) if report.exit == Exit::Denied || report.code == Code::ActionOutcomeUnknown => {
                return Err(report);
            }
            Err(report) => {
                if shown.reason != report.code {
                    output::tell(&format!("asking again for request {id}: {}", printable(&report.message, false)));
                }
                shown.reason = report.code;
                tokio::time::sleep(RETRY_PAUSE).await;
                continue;
            }
        };
        if args.output == Output::Table && status.output != shown.output {
            status.output.iter().try_for_each(|line| output::print(&format!("{}\n", printable(line, false))))?;
        }
        if matches!(status.phase, ActionPhase::Succeeded | ActionPhase::Failed) {
            return Ok(status);
        }
        if status.message != shown.message {
            output::tell(&printable(&status.message, false));
        }
        shown = status;
    }
}
