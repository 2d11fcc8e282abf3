//! The commands that inspect and unblock applications and modules: `get`, `status`, `why`, `tree`, `queue`, `snapshots`,
//! `scheduler`, `dump`, `history`, `retry`, `skip` and `approve`.
//!
//! Each view is one JSON document, the same for a command and over the API; tables are made of that document. What the
//! API server knows is read from it, so it works without an operator. What only the leader knows is asked of the leader.

use std::path::PathBuf;

use barbless_engine::documents::{self, AnnotationChange, Dump, List, Queue as QueueDocument};
use barbless_engine::format::{list, text_of};
use barbless_engine::report::{Exit, Report, printable};
use barbless_engine::run_store::Recording;
use barbless_inspect::query::Options;
use barbless_inspect::query::{Query, Scope, View};
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::cli::{self, DebugCommand, DebugTool, Format, Listing, Many, Named, One, Queue};
use crate::output;
pub(crate) use dev_client::DEV_TOKEN_PREFIX;
pub(crate) use session::{Session, needs_operator};
use text::Style;

pub(crate) mod approve;
mod client;
mod dev_client;
pub(crate) mod requests;
mod revision;
mod session;
pub(super) mod text;

type Table<T> = fn(&T, Style) -> String;

/// Runs a command.
pub(crate) async fn command(command: &DebugCommand) -> Result<Exit, Report> {
    let plain = Options::default();
    match command {
        DebugCommand::Get(args) => {
            if let Some(part) = &args.part {
                return Box::pin(revision::command(part)).await;
            }
            let options = Options { label_selector: args.selector.clone(), ..plain };
            many(&args.many, View::Applications, options, text::applications).await
        }
        DebugCommand::Status(args) => one(args, View::Status, plain, text::status).await,
        DebugCommand::Why(args) => one(args, View::Why, plain, text::why).await,
        DebugCommand::Tree(args) => one(args, View::Tree, plain, text::tree).await,
        DebugCommand::Retry(args) => annotate(&args.named, args.output, requests::retry).await,
        DebugCommand::Approve(args) => Box::pin(approve::command(args)).await,
        DebugCommand::History(args) => {
            let options = Options { revision: args.revision, ..plain };
            match args.revision {
                Some(_) => one(&args.one, View::History, options, text::revision).await,
                None => one(&args.one, View::History, options, text::history).await,
            }
        }
        DebugCommand::Rollback(_) => {
            Err(Report::new(Code::InternalError.as_str(), "rollback is dispatched with install"))
        }
        DebugCommand::Skip(args) => {
            let skip = requests::Skip { hooks: args.hooks.clone(), delete_hooks: args.delete_hooks, undo: args.undo };
            annotate(&args.named, args.output, async |session, scope| requests::skip(session, scope, &skip).await).await
        }
    }
}

/// Runs a command of `barbless debug`.
pub(crate) async fn tool(tool: &DebugTool) -> Result<Exit, Report> {
    let plain = Options::default();
    match tool {
        DebugTool::Queue(Queue::List(args)) => queues(args, text::queues).await,
        DebugTool::Queue(Queue::Dump(args)) => queues(args, text::tasks).await,
        DebugTool::Snapshots(args) => {
            one(&args.one, View::Snapshots, Options { hook: args.hook.clone(), ..plain }, text::snapshots).await
        }
        DebugTool::Scheduler(args) => many(args, View::Scheduler, plain, text::scheduler).await,
        DebugTool::Dump(args) => many(args, View::Dump, plain, text::dump).await,
        DebugTool::Inspect(args) => super::inspect::command(args).await,
    }
}

async fn one<T: DeserializeOwned>(args: &One, view: View, options: Options, table: Table<T>) -> Result<Exit, Report> {
    let session = Session::open(&args.named.connection).await?;
    let scope = session.named(&args.named.application, args.named.namespace.as_deref()).await?;
    show(&session, Query { scope, view, options }, &args.format, table).await
}

async fn many<T: DeserializeOwned>(args: &Many, view: View, options: Options, table: Table<T>) -> Result<Exit, Report> {
    let session = Session::open(&args.connection).await?;
    let scope = session.scope(args.application.as_deref(), args.namespace.as_deref(), args.all_namespaces).await?;
    show(&session, Query { scope, view, options }, &args.format, table).await
}

/// Both systems, as far as the user may see them, unless a name or a namespace narrows it.
async fn queues(args: &Many, table: Table<List<QueueDocument>>) -> Result<Exit, Report> {
    if args.application.is_some() || args.namespace.is_some() {
        return many(args, View::Queues, Options::default(), table).await;
    }
    let session = Session::open(&args.connection).await?;
    let options = Options { show_secrets: args.format.show_secrets, ..Options::default() };
    let (mut items, mut refusals) = (Vec::new(), Vec::new());
    for scope in [Scope::Modules, session.scope(None, None, args.all_namespaces).await?] {
        match session.items::<Value>(&Query { scope, view: View::Queues, options: options.clone() }).await {
            Ok(queues) => items.extend(queues),
            Err(report) if report.exit == Exit::Denied && refusals.is_empty() => refusals.push(report),
            Err(report) => return Err(report),
        }
    }
    for report in refusals {
        output::tell(&format!("not all queues are shown: {}", printable(&report.message, false)));
    }
    print(&List { items }, args.format.output, !args.format.no_headers, table)
}

async fn show<T: DeserializeOwned>(
    session: &Session,
    mut query: Query,
    format: &Format,
    table: Table<T>,
) -> Result<Exit, Report> {
    query.options.show_secrets = format.show_secrets;
    let document = session.ask(&query).await?;
    if query.view == View::Applications {
        for note in list(&document["notes"]) {
            output::tell(&printable(text_of(note), false));
        }
    }
    print(&document, format.output, !format.no_headers, table)
}

/// JSON and YAML keep the fields that a newer operator has added.
pub(super) fn print<T: DeserializeOwned>(
    document: &impl Serialize,
    output: Listing,
    headers: bool,
    table: Table<T>,
) -> Result<Exit, Report> {
    let document = &json!(document);
    let text = match output {
        Listing::Json => format!("{document:#}\n"),
        Listing::Yaml => output::yaml(document)?,
        Listing::Table | Listing::Wide => {
            table(&documents::parse(document)?, Style { wide: output == Listing::Wide, headers })
        }
    };
    if text.is_empty() {
        output::tell("nothing found");
    }
    output::print(&text).map(|()| Exit::Ok)
}

/// The documents of `barbless runs`, or of `barbless logs`, from the leader.
pub(crate) async fn records(
    selection: &cli::Selection,
    application: Option<&str>,
    options: Options,
    logs: bool,
) -> Result<Vec<Value>, Report> {
    let session = Session::open(&selection.connection).await.map_err(no_cluster)?;
    let scope = session.scope(application, selection.namespace.as_deref(), selection.all_namespaces).await?;
    let is_one = options.run.is_some() && !logs;
    let query = Query { scope, view: if logs { View::Logs } else { View::Runs }, options };
    if is_one { Ok(vec![session.ask(&query).await?]) } else { session.items(&query).await }
}

/// What `barbless replay` needs of a run, from the operator.
pub(crate) async fn recording(args: &cli::Replay) -> Result<Recording, Report> {
    let session = Session::open(&args.connection).await.map_err(no_cluster)?;
    let scope = session.scope(args.application.as_deref(), args.namespace.as_deref(), false).await?;
    session.recording(scope, args.run).await
}

/// The platform that the operator gives to packages, as a `platform` section. Only the environment can say where the
/// operator is.
pub(crate) async fn platform(kubeconfig: Option<PathBuf>, context: Option<String>) -> Result<Value, Report> {
    let connection = cli::Connection { kubeconfig, context, ..cli::Connection::from_environment()? };
    let (scope, options) =
        (Scope::of_module(ApplicationId::GLOBAL)?, Options { show_secrets: true, ..Options::default() });
    let dumps: Vec<Dump> = Session::open(&connection).await?.items(&Query { scope, view: View::Dump, options }).await?;
    let platform = dumps.into_iter().find_map(|it| it.platform);
    platform.ok_or_else(|| Report::new(Code::BadAnswer.as_str(), "the operator is older than this command"))
}

fn no_cluster(report: Report) -> Report {
    report.hint("select a cluster with --kubeconfig, or the records of barbless dev with --data-dir")
}

/// `barbless render NAMESPACE/NAME`
pub(crate) async fn render(args: &cli::Render, name: &str) -> Result<Exit, Report> {
    let found = async {
        let session = Session::open(&args.connection).await?;
        let scope = session.named(name, None).await?;
        session.application(&scope).await?;
        Ok((session, scope))
    };
    let (session, scope) = found.await.map_err(|report: Report| match args.connection.is_given() {
        true => report,
        // It may as well be a mistyped path.
        false => Report::new(Code::NoPackage.as_str(), "there is no such file or folder")
            .at(args.package.display().to_string())
            .hint(format!("nor was an application of that name found: {}", report.message)),
    })?;
    let options = Options { show_secrets: args.show_secrets, ..Options::default() };
    let mut document = session.ask(&Query { scope, view: View::Render, options }).await?;
    if !args.show_secrets {
        let items = document.get_mut("items").and_then(Value::as_array_mut).into_iter().flatten();
        items.filter_map(|it| it.get_mut("object")).for_each(barbless_package::values::sensitive::prevent_apply);
    }
    match args.output {
        None | Some(Listing::Yaml) => {
            output::print(&text::manifests(&documents::parse(&document)?)?).map(|()| Exit::Ok)
        }
        Some(output) => print(&document, output, true, text::objects),
    }
}

/// Runs a command that changes annotations.
async fn annotate(
    named: &Named,
    output: Listing,
    change: impl AsyncFnOnce(&Session, &Scope) -> Result<AnnotationChange, Report>,
) -> Result<Exit, Report> {
    let session = Session::open(&named.connection).await?;
    let scope = session.named(&named.application, named.namespace.as_deref()).await?;
    print(&Box::pin(change(&session, &scope)).await?, output, true, text::annotated)
}
