//! `barbless health`: of a release, or of the manifests in a file.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use barbless_engine::health::{Assessed, Assessor, Component, HealthChecks, files, summarize};
use barbless_engine::report::{Exit, Report, printable};
use barbless_engine::{bundle, setup};
use barbless_inspect::health::assess_live;
use barbless_lifecycle::health::{ApplicationHealth, ResourceHealth};
use barbless_package::grant::Grant;
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use barbless_sandbox::{Prepared, World};
use serde_json::{Value, json};

use crate::cli;
use crate::commands::debug::Session;
use crate::output;

pub(crate) mod suite;

/// The sandbox has a lower bound of its own.
const COMPONENT_BYTES: u64 = 256 << 20;

/// Runs the command.
///
/// # Errors
/// A report for the user. What is not healthy is no error.
pub(crate) async fn command(args: &cli::Health) -> Result<Exit, Report> {
    let assessor = Assessor::load(&args.checks)?;
    let prepared = prepare(args).await?;
    let components: Vec<Component<'_>> = prepared.iter().map(|(path, it)| (path.as_str(), it)).collect();
    let health = match &args.application {
        Some(name) => Box::pin(of_application(name, args, &assessor, &components)).await?,
        None => of_files(&args.file, &assessor, &components).await?,
    };
    output::document(args.output, &json!(health), || table(&health))?;
    Ok(if args.check && !matches!(health.status.as_str(), "Healthy" | "") { Exit::ChecksFailed } else { Exit::Ok })
}

async fn prepare(args: &cli::Health) -> Result<Vec<(String, Prepared)>, Report> {
    let paths = &args.component;
    if paths.is_empty() {
        return Ok(Vec::new());
    }
    let sandbox = setup::sandbox(setup::default_cache())?.with_overrides(args.limits.overrides());
    let id = ApplicationId::new("default", "health").expect("both are DNS labels");
    let mut all = Vec::new();
    for path in paths {
        let place = path.display().to_string();
        let bytes = bundle::read_bounded(path, COMPONENT_BYTES).map_err(|report| report.at(&place))?;
        let component = sandbox.load(bytes).await;
        let component = component.map_err(|error| Report::of(error.reason(), &error).at(&place).hint(error.hint()))?;
        if !component.has(World::AssessHealth) {
            return Err(files::malformed(
                Code::NotExported.as_str(),
                path,
                "the component does not export assess-health",
            )
            .hint("mark a function with #[assess_health]"));
        }
        let prepared = sandbox.prepare(&component, &id, &Grant::with(Vec::new()));
        let prepared = prepared.map_err(|error| Report::of(error.reason(), &error).at(&place).hint(error.hint()))?;
        all.push((place, prepared));
    }
    Ok(all)
}

async fn of_files(
    paths: &[PathBuf],
    assessor: &Assessor,
    components: &[Component<'_>],
) -> Result<ApplicationHealth, Report> {
    let mut all = Vec::new();
    for path in paths {
        for object in objects(if path == "-" { Path::new("/dev/stdin") } else { path })? {
            all.push(assessor.assess(&Arc::new(object), components).await);
        }
    }
    let mut health = in_full(&all, assessor);
    // One object is not an application: the answer is its own.
    if let [only] = health.resources.as_slice() {
        (health.status, health.message) = (only.status.clone(), only.message.clone());
    }
    Ok(health)
}

fn objects(path: &Path) -> Result<Vec<Value>, Report> {
    let mut objects = Vec::new();
    let documents = files::manifests(path)?;
    // An empty list is an answer; no document at all is a command before the pipe that failed.
    let is_blank = documents.is_empty();
    for mut document in documents {
        let is_list = document["kind"].as_str().is_some_and(|kind| kind.ends_with("List"));
        match document.get_mut("items") {
            Some(Value::Array(items)) if is_list => objects.append(items),
            _ => objects.push(document),
        }
    }
    if is_blank || objects.iter().any(|it| !it["apiVersion"].is_string() || !it["kind"].is_string()) {
        return Err(files::malformed(Code::BadManifest.as_str(), path, "expected objects with apiVersion and kind")
            .hint("pass the output of `kubectl get -o yaml`"));
    }
    Ok(objects)
}

async fn of_application(
    name: &str,
    args: &cli::Health,
    assessor: &Assessor,
    components: &[Component<'_>],
) -> Result<ApplicationHealth, Report> {
    let mut connection = cli::Connection::from_environment()?;
    connection.kubeconfig.clone_from(&args.kubeconfig);
    connection.context.clone_from(&args.context);
    let session = Session::open(&connection).await?;
    // The flag can come from the environment, so a namespace in the name overrides it.
    let scope =
        session.one(name, args.namespace.as_deref().filter(|it| !it.is_empty() && !name.contains(['/', '.'])))?;
    let cluster = &session.cluster;
    let release = session.release(&scope).await?;
    let id = release.id()?;
    let not_assessed = || {
        Report::new(Code::NotAssessed.as_str(), "the release has no health now")
            .at(id.to_string())
            .hint("barbless status says what it waits for")
    };
    if components.is_empty() && args.checks == HealthChecks::default() {
        let health = session.within(async { Ok(release.status(cluster, false).await.health) }).await?;
        return serde_json::from_value(json!(health)).map_err(|_| not_assessed());
    }
    let record = cluster.latest_release(&id).await?.ok_or_else(not_assessed)?;
    let all = assess_live(cluster, &Vec::from_iter(&record.objects), assessor, components).await;
    Ok(in_full(&all, assessor))
}

/// With every object, also those that do not count.
fn in_full(all: &[Assessed], assessor: &Assessor) -> ApplicationHealth {
    let mut health = summarize(all.iter(), assessor.compatibility(), usize::MAX, usize::MAX);
    for Assessed { member, check, .. } in all {
        let (status, message, check) = match member.health() {
            Some(_) if !member.is_excluded() => continue,
            Some(own) => (own.status.as_str(), own.message.as_str(), format!("{check} (not counted)")),
            None if check.is_empty() => ("", "no check for this kind", String::new()),
            None => ("", "the check returned no status", check.to_string()),
        };
        let [resource, status, message] = [member.name(), status, message].map(str::to_owned);
        health.resources.push(ResourceHealth { resource, status, message, check });
    }
    health
}

fn table(health: &ApplicationHealth) -> String {
    let mut table = comfy_table::Table::new();
    table.load_style(comfy_table::presets::NOTHING).set_header(["RESOURCE", "STATUS", "CHECK", "MESSAGE"]);
    for ResourceHealth { resource, status, check, message } in &health.resources {
        table.add_row(
            [resource, status, check, message].map(|cell| printable(if cell.is_empty() { "-" } else { cell }, false)),
        );
    }
    let headline: Vec<&str> = [&*health.status, &*health.message].into_iter().filter(|it| !it.is_empty()).collect();
    let mut text = format!("{}\n\n", printable(&headline.join(": "), false));
    text.extend(table.lines().map(|line| format!("{}\n", line.trim())));
    let counted: usize = health.counts.values().map(|count| *count as usize).sum();
    if counted > health.resources.len() {
        text.push_str(&format!("and {} more, none of them worse\n", counted - health.resources.len()));
    }
    text
}
