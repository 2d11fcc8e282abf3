//! Looking into the applications of a cluster: the commands, and the inspect API of the operator.
//!
//! Each view is one JSON document, the same for a command and over the API; tables are made of that document. What the
//! API server knows is read from it, so it works without an operator. What only the leader knows is asked of the leader.

use std::collections::{BTreeMap, BTreeSet};

use barbless_domain::identity::ApplicationId;
use barbless_domain::request::{RETRY, Requests, SKIP_DELETE_HOOKS, SKIP_HOOKS};
use serde_json::{Value, json};

use crate::cli::{self, DebugCommand, Format, Listing, Many, Named, One, Queue};
use crate::report::{Exit, Report};
use crate::{app, history};

pub mod api;
mod auth;
mod client;
mod query;
mod session;
mod status;
mod text;
mod tree;
mod why;

pub(crate) use query::Options;
use query::{Query, Scope, View};
use session::Session;
use text::Style;

type Table = fn(&Value, Style) -> String;

/// Runs a command.
pub(crate) async fn command(command: &DebugCommand) -> Result<Exit, Report> {
    let plain = Options::default();
    match command {
        DebugCommand::Get(args) => {
            let options = Options { label_selector: args.selector.clone(), ..plain };
            many(&args.many, View::Applications, options, text::applications).await
        }
        DebugCommand::Status(args) => one(args, View::Status, plain, text::status).await,
        DebugCommand::Why(args) => one(args, View::Why, plain, text::why).await,
        DebugCommand::Tree(args) => one(args, View::Tree, plain, text::tree).await,
        DebugCommand::Queue(Queue::List(args)) => many(args, View::Queues, plain, text::queues).await,
        DebugCommand::Queue(Queue::Dump(args)) => many(args, View::Queues, plain, text::tasks).await,
        DebugCommand::Snapshots(args) => {
            one(&args.one, View::Snapshots, Options { hook: args.hook.clone(), ..plain }, text::snapshots).await
        }
        DebugCommand::Scheduler(args) => many(args, View::Scheduler, plain, text::scheduler).await,
        DebugCommand::Dump(args) => many(args, View::Dump, plain, text::dump).await,
        DebugCommand::Retry(args) => {
            let now = jiff::Timestamp::now().to_string();
            annotate(&args.named, args.output, |_| BTreeMap::from([(RETRY, Some(now.clone()))])).await
        }
        DebugCommand::Skip(args) => annotate(&args.named, args.output, |requests| skips(args, requests)).await,
    }
}

async fn one(args: &One, view: View, options: Options, table: Table) -> Result<Exit, Report> {
    let session = Session::open(&args.named.connection).await?;
    let scope = Scope::One(session.application(&args.named.application, args.named.namespace.as_deref())?);
    show(&session, Query { scope, view, options }, &args.format, table).await
}

async fn many(args: &Many, view: View, options: Options, table: Table) -> Result<Exit, Report> {
    let session = Session::open(&args.connection).await?;
    let scope = session.scope(args.application.as_deref(), args.namespace.as_deref(), args.all_namespaces)?;
    show(&session, Query { scope, view, options }, &args.format, table).await
}

async fn show(session: &Session<'_>, mut query: Query, format: &Format, table: Table) -> Result<Exit, Report> {
    query.options.show_secrets = format.show_secrets;
    print(&session.ask(&query).await?, format.output, !format.no_headers, table)
}

fn print(document: &Value, output: Listing, headers: bool, table: Table) -> Result<Exit, Report> {
    let text = match output {
        Listing::Json => format!("{document:#}\n"),
        Listing::Yaml => app::yaml(document)?,
        Listing::Table | Listing::Wide => table(document, Style { wide: output == Listing::Wide, headers }),
    };
    if text.is_empty() {
        history::tell("nothing found");
    }
    app::print(&text).map(|()| Exit::Ok)
}

/// The documents of `barbless runs`, or of `barbless logs`, from the leader.
pub(crate) async fn records(
    selection: &cli::Selection,
    application: Option<&str>,
    options: Options,
    logs: bool,
) -> Result<Vec<Value>, Report> {
    let session = Session::open(&selection.connection).await;
    let session = session.map_err(|report| {
        report.hint("give a cluster with --kubeconfig, or the records of barbless dev with --data-dir")
    })?;
    let scope = session.scope(application, selection.namespace.as_deref(), selection.all_namespaces)?;
    let is_one = options.run.is_some() && !logs;
    let document = session.ask(&Query { scope, view: if logs { View::Logs } else { View::Runs }, options }).await?;
    Ok(if is_one { vec![document] } else { list(&document["items"]).to_vec() })
}

/// `barbless render NAMESPACE/NAME`
pub(crate) async fn render(args: &cli::Render, id: ApplicationId) -> Result<Exit, Report> {
    let found = async {
        let session = Session::open(&args.connection).await?;
        session.within(status::application(&session.cluster, &id)).await?;
        Ok(session)
    };
    let session = found.await.map_err(|report: Report| match args.connection.is_given() {
        true => report,
        // It may as well be a mistyped path.
        false => Report::new("NoPackage", "there is no such file or folder")
            .at(args.package.display().to_string())
            .hint(format!("nor was an application of that name found: {}", report.message))
            .exit(Exit::NotFound),
    })?;
    let options = Options { show_secrets: args.show_secrets, ..Options::default() };
    let document = session.ask(&Query { scope: Scope::One(id), view: View::Render, options }).await?;
    match args.output {
        None | Some(Listing::Yaml) => app::print(&text::manifests(&document)?).map(|()| Exit::Ok),
        Some(output) => print(&document, output, true, text::objects),
    }
}

/// New values of annotations; nothing takes one off.
type Annotations = BTreeMap<&'static str, Option<String>>;

fn skips(args: &cli::Skip, requests: Requests) -> Annotations {
    let undo_all = args.undo && args.hooks.is_empty() && !args.delete_hooks;
    let mut hooks = BTreeSet::from_iter(requests.skip_hooks);
    if args.undo {
        hooks.retain(|hook| !undo_all && !args.hooks.contains(hook));
    } else {
        hooks.extend(args.hooks.iter().cloned());
    }
    let mut annotations = Annotations::new();
    if undo_all || !args.hooks.is_empty() {
        annotations.insert(SKIP_HOOKS, (!hooks.is_empty()).then(|| Vec::from_iter(hooks).join(",")));
    }
    if undo_all || args.delete_hooks {
        annotations.insert(SKIP_DELETE_HOOKS, (!args.undo).then(|| "true".to_owned()));
    }
    annotations
}

async fn annotate(
    named: &Named,
    output: Listing,
    change: impl Fn(Requests) -> Annotations + Sync,
) -> Result<Exit, Report> {
    let session = Session::open(&named.connection).await?;
    let id = session.application(&named.application, named.namespace.as_deref())?;
    let written = session.within(async { session.cluster.change_requests(&id, &change).await.map_err(refusal) });
    let annotations = written.await?.ok_or_else(|| not_found(&id))?;
    print(
        &json!({"namespace": id.namespace(), "name": id.name(), "annotations": annotations}),
        output,
        true,
        text::annotated,
    )
}

fn not_found(id: &ApplicationId) -> Report {
    Report::new("ApplicationNotFound", "there is no such Application")
        .at(format!("{}/{}", id.namespace(), id.name()))
        .hint("barbless get -A lists them")
        .exit(Exit::NotFound)
}

/// An error of the API server, for the user.
#[expect(clippy::needless_pass_by_value, reason = "passed to map_err")]
fn refusal(error: barbless_cluster::Error) -> Report {
    let report = Report::new(error.reason(), error.chain());
    match (&error, error.code()) {
        (barbless_cluster::Error::KindNotServed { .. }, _) => {
            report.hint("is Barbless installed in the cluster of this context?").exit(Exit::NotFound)
        }
        (_, Some(400)) => report.exit(Exit::Usage),
        (_, Some(401 | 403)) => {
            report.hint("docs/debugging.md lists the permissions of each command").exit(Exit::Denied)
        }
        (_, Some(_)) => report,
        (_, None) => report.hint("check the cluster with kubectl cluster-info"),
    }
}

/// A text of a document; empty if there is none.
pub(crate) fn text_of(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// A list of a document; empty if there is none.
pub(crate) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
