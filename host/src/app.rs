//! Wiring: the one place that names every crate.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use barbless_devcluster::DevCluster;
use barbless_domain::package::document::Document;
use barbless_sandbox::{Compiler, Config, Sandbox};
use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use tower::ServiceBuilder;

use crate::bundle::platform;
use crate::cli::{Cli, Command};
use crate::report::{Exit, Report};
use crate::{build, dev, devcluster, fixtures, history, inspect, plan, render, replay, telemetry};

/// Does what was typed.
///
/// # Errors
/// A report for the user.
pub fn run(cli: Cli) -> Result<Exit, Report> {
    let _telemetry = telemetry::start(&cli)?;
    match cli.command {
        Command::Dev(args) if platform::is_platform(&args.package) => runtime()?.block_on(dev::platform::run(&args)),
        Command::Dev(args) => runtime()?.block_on(dev::run(&args)),
        Command::Operator(args) => runtime()?.block_on(crate::operator::command(&args)),
        Command::Devcluster(args) => runtime()?.block_on(devcluster::command(&args)),
        Command::Build(args) => build_hooks(&args),
        Command::Package(command) => runtime()?.block_on(crate::catalogue::command::run(&command)),
        Command::Render(args) => render::command(&args),
        Command::Plan(args) => runtime()?.block_on(plan::command(&args)),
        Command::Permissions(args) => runtime()?.block_on(crate::permissions::command(&args)),
        Command::Health(args) => runtime()?.block_on(crate::health::command(&args)),
        Command::Test(crate::cli::Test { health: Some(folder), output, .. }) => crate::health::test(&folder, output),
        Command::Test(args) => runtime()?.block_on(fixtures::command(&args)),
        Command::Debug(command) => runtime()?.block_on(crate::debug::command(&command)),
        Command::Runs(args) => history::runs(&args),
        Command::Logs(args) => history::logs(&args),
        Command::Replay(args) => runtime()?.block_on(replay::command(&args)),
        Command::Inspect(args) => runtime()?.block_on(inspect::command(&args)),
        Command::Crds => crds(),
        Command::CompileComponent => Err(Report::new("InternalError", "the compiler is started before anything else")),
    }
}

/// What the child process of the sandbox does.
#[must_use]
pub fn compile_component() -> std::process::ExitCode {
    barbless_sandbox::compile_main()
}

pub(crate) fn runtime() -> Result<tokio::runtime::Runtime, Report> {
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|error| Report::new("InternalError", format!("starting the runtime: {error}")))
}

/// A sandbox whose compiler is this program again, as a child with nothing but its standard streams.
///
/// # Errors
/// If the engine or the cache folder cannot be set up.
pub fn sandbox(cache: Option<PathBuf>) -> Result<Sandbox, Report> {
    let program = std::env::current_exe()
        .map_err(|error| Report::new("InternalError", format!("finding the path of this program: {error}")))?;
    sandbox_with(program, cache)
}

/// The same with another program that has the hidden command.
///
/// # Errors
/// If the engine or the cache folder cannot be set up.
pub fn sandbox_with(program: PathBuf, cache: Option<PathBuf>) -> Result<Sandbox, Report> {
    let mut config = Config::new(Compiler::Child { program, args: vec![OsString::from("compile-component")] });
    config.cache = cache;
    Sandbox::new(config).map_err(|error| Report::of(error.reason(), &error).hint(error.hint()))
}

/// Where compiled components are kept unless a data folder is given: the user's cache folder, if there is one.
#[must_use]
pub fn default_cache() -> Option<PathBuf> {
    let set = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let base = set("XDG_CACHE_HOME").or_else(|| set("HOME").map(|home| home.join(".cache")))?;
    Some(base.join("barbless").join("components"))
}

/// How to reach a cluster, found as kubectl does: by this kubeconfig, that of `KUBECONFIG` or of the user, or else as the
/// Pod that this runs in. With the cluster in words.
///
/// # Errors
/// `BadKubeconfig`.
pub(crate) async fn kube_config(path: Option<&Path>, context: Option<&str>) -> Result<(kube::Config, String), Report> {
    let kubeconfig = match path {
        Some(path) => Kubeconfig::read_from(path).map_err(|error| {
            let report = bad_kubeconfig(&error).at(path.display().to_string());
            if path.exists() { report } else { report.exit(Exit::NotFound) }
        }),
        None => Kubeconfig::read().map_err(|error| bad_kubeconfig(&error)),
    };
    let is_named =
        path.is_some() || context.is_some() || std::env::var_os("KUBECONFIG").is_some_and(|it| !it.is_empty());
    let (mut config, context) = match kubeconfig {
        Ok(kubeconfig) => {
            let context = context.map(str::to_owned).or_else(|| kubeconfig.current_context.clone());
            let options = KubeConfigOptions { context: context.clone(), ..KubeConfigOptions::default() };
            let config = kube::Config::from_custom_kubeconfig(kubeconfig, &options).await;
            (config.map_err(|error| bad_kubeconfig(&error))?, context.unwrap_or_default())
        }
        Err(report) if is_named => return Err(report),
        Err(report) => (kube::Config::incluster().map_err(|_| report)?, "in-cluster".to_owned()),
    };
    // A cluster asks again by itself, and knows when it did.
    config.default_retry = false;
    let words = format!("{context:?} at {}", config.cluster_url);
    Ok((config, words))
}

/// A client of the cluster of [`kube_config`], and the cluster in words.
///
/// # Errors
/// `BadKubeconfig`.
pub(crate) async fn connect(path: Option<&Path>, context: Option<&str>) -> Result<(kube::Client, String), Report> {
    let (config, words) = kube_config(path, context).await?;
    Ok((kube::Client::try_from(config).map_err(|error| bad_kubeconfig(&error))?, words))
}

fn bad_kubeconfig(error: &(dyn std::error::Error + 'static)) -> Report {
    // The parser's message quotes the surrounding lines, and so the credentials.
    if let Some(KubeconfigError::Parse(error)) = error.downcast_ref() {
        let place = error.location().map(|it| format!(" at line {}, column {}", it.line(), it.column()));
        return Report::new("BadKubeconfig", format!("the kubeconfig is malformed{}", place.unwrap_or_default()))
            .hint("correct it, or give another one with --kubeconfig");
    }
    Report::of("BadKubeconfig", error).hint("give a kubeconfig with --kubeconfig")
}

/// A client of the API in this process.
#[must_use]
pub fn client_of(devcluster: &DevCluster) -> kube::Client {
    client_by(devcluster.router(), "default")
}

/// A client that asks a router, with a namespace for what names none.
#[must_use]
pub fn client_by(router: axum::Router, namespace: &str) -> kube::Client {
    let service = ServiceBuilder::new()
        .map_request(|request: axum::http::Request<kube::client::Body>| request.map(axum::body::Body::new))
        .service(router);
    kube::Client::new(service, namespace)
}

fn build_hooks(args: &crate::cli::Build) -> Result<Exit, Report> {
    let options =
        build::Options { force: args.force, target_dir: args.target_dir.clone(), ..build::Options::default() };
    let folders = match !args.crates && platform::is_platform(&args.package) {
        true => platform::packages(&args.package)?,
        false => vec![args.package.clone()],
    };
    let build = if args.crates { build::build_crates } else { build::build_package };
    let mut built = Vec::new();
    for folder in &folders {
        built.extend(build(folder, &options).map_err(|error| dev::build_report(&error))?);
    }
    for one in &built {
        let how = if one.skipped { "up to date".to_owned() } else { format!("{:.1} s", one.seconds) };
        print(&format!("{}\t{} bytes\t{}\t{how}\n", one.component.display(), one.bytes, one.digest))?;
    }
    if built.is_empty() {
        tracing::warn!(folder = %args.package.display(), "there is nothing to build: no hooks/*/Cargo.toml");
    }
    Ok(Exit::Ok)
}

fn crds() -> Result<Exit, Report> {
    let mut text = String::new();
    for crd in barbless_cluster::crds() {
        text.push_str("---\n");
        text.push_str(&yaml(&crd)?);
    }
    print(&text)?;
    Ok(Exit::Ok)
}

/// A document as YAML.
///
/// # Errors
/// If it cannot be written as YAML.
pub(crate) fn yaml(document: &impl serde::Serialize) -> Result<String, Report> {
    serde_saphyr::to_string(document).map_err(|error| Report::new("InternalError", format!("writing YAML: {error}")))
}

/// Reads a YAML or JSON file of a user.
///
/// # Errors
/// If it cannot be read, or is neither.
pub(crate) fn read_document(path: &Path) -> Result<serde_json::Value, Report> {
    let (place, text) = (path.display().to_string(), read_text(path)?);
    barbless_yaml::from_str(&text, serde_saphyr::Options::default())
        .map_err(|error| Report::new("BadYaml", error.to_string()).at(place))
}

/// The same for a file that an argument names: what is wrong with its contents is wrong usage.
///
/// # Errors
/// As [`read_document`].
pub(crate) fn read_argument(path: &Path) -> Result<serde_json::Value, Report> {
    read_document(path).map_err(|report| match report.code.as_str() {
        "BadYaml" | "NotUtf8" => report.exit(Exit::Usage),
        _ => report,
    })
}

/// Reads a values file as Helm does: `0644` is octal, and the last of two equal keys wins.
pub(crate) fn read_values(path: &Path) -> Result<serde_json::Value, Report> {
    let document = Document::parse_lenient(&path.display().to_string(), &read_text(path)?);
    document.map(|it| it.value).map_err(|problems| Report::from(crate::driver::failure_of(&problems)).exit(Exit::Usage))
}

fn read_text(path: &Path) -> Result<String, Report> {
    const BYTES: u64 = 4 * 1024 * 1024;
    let place = path.display().to_string();
    let bytes = crate::bundle::read_bounded(path, BYTES).map_err(|report| report.at(&place))?;
    barbless_yaml::decode(&bytes).map(String::from).map_err(|error| Report::new("NotUtf8", error.to_string()).at(place))
}

/// Writes data to standard output.
///
/// # Errors
/// If standard output is closed.
pub(crate) fn print(text: &str) -> Result<(), Report> {
    use std::io::Write as _;
    let mut out = std::io::stdout().lock();
    out.write_all(text.as_bytes())
        .and_then(|()| out.flush())
        .map_err(|error| Report::new("OutputClosed", format!("writing to standard output: {error}")))
}
