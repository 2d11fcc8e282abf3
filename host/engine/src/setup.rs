//! Creates the sandbox and the Kubernetes client of a process.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use barbless_package::reason::Code;
use barbless_sandbox::share::Resources;
use barbless_sandbox::{Compiler, Config, Sandbox, SandboxError};
use tower::ServiceBuilder;

pub use crate::kubeconfig::client::{Authentication, authenticate, client};
pub use crate::kubeconfig::{ConfigOverrides, LoadedConfig, Override, context_namespace, has_cluster, load_config};
use crate::report::Report;

/// A sandbox whose compiler is this program again, as a child with nothing but its standard streams.
///
/// # Errors
/// If the engine or the cache folder cannot be set up.
pub fn sandbox(cache: Option<PathBuf>) -> Result<Sandbox, Report> {
    sandbox_sharing(cache, Resources::default())
}

/// The same with other resources to share between namespaces.
///
/// # Errors
/// If the engine or the cache folder cannot be set up.
pub fn sandbox_sharing(cache: Option<PathBuf>, resources: Resources) -> Result<Sandbox, Report> {
    new_sandbox(this_program()?, cache, resources)
}

/// The same for an author's commands: it compiles the Go hooks that this user has built with Winch.
///
/// # Errors
/// If the engine or the cache folder cannot be set up.
pub fn development_sandbox(cache: Option<PathBuf>) -> Result<Sandbox, Report> {
    Sandbox::for_development(sandbox_config(this_program()?, cache)).map_err(|error| sandbox_report(&error))
}

fn this_program() -> Result<PathBuf, Report> {
    // A root folder without /proc leaves only the path that the program was started with.
    let started_as = || {
        let path = PathBuf::from(std::env::args_os().next()?);
        (path.components().count() > 1).then(|| path.canonicalize().ok())?
    };
    std::env::current_exe().or_else(|error| started_as().ok_or(error)).map_err(|error| {
        Report::new(Code::InternalError.as_str(), format!("finding the path of this program: {error}"))
    })
}

/// The same with another program that has the hidden command.
///
/// # Errors
/// If the engine or the cache folder cannot be set up.
pub fn sandbox_with(program: PathBuf, cache: Option<PathBuf>) -> Result<Sandbox, Report> {
    new_sandbox(program, cache, Resources::default())
}

fn new_sandbox(program: PathBuf, cache: Option<PathBuf>, resources: Resources) -> Result<Sandbox, Report> {
    Sandbox::with_resources(sandbox_config(program, cache), resources).map_err(|error| sandbox_report(&error))
}

fn sandbox_config(program: PathBuf, cache: Option<PathBuf>) -> Config {
    Config { cache, ..Config::new(Compiler::Child { program, args: vec![OsString::from("compile-component")] }) }
}

fn sandbox_report(error: &SandboxError) -> Report {
    Report::of(error.reason(), error).hint(error.hint())
}

/// Where compiled components are kept unless a data folder is given: the user's cache folder, if there is one.
#[must_use]
pub fn default_cache() -> Option<PathBuf> {
    let set = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let base = set("XDG_CACHE_HOME").or_else(|| set("HOME").map(|home| home.join(".cache")))?;
    Some(base.join("barbless").join("components"))
}

/// A client of the cluster that kubectl would use with these flags, and a description of that cluster.
///
/// # Errors
/// `BadKubeconfig`.
pub async fn connect(path: Option<&Path>, context: Option<&str>) -> Result<(kube::Client, String), Report> {
    let context = context.filter(|it| !it.is_empty()).map(|it| Override::new(it, "--context"));
    let loaded = Box::pin(load_config(path, &ConfigOverrides { context, ..ConfigOverrides::default() })).await?;
    Ok((client(&loaded.config)?, loaded.description))
}

/// A client that asks a router, with a namespace for what names none.
#[must_use]
pub fn client_by(router: axum::Router, namespace: &str) -> kube::Client {
    let service = ServiceBuilder::new()
        .map_request(|request: axum::http::Request<kube::client::Body>| request.map(axum::body::Body::new))
        .service(router);
    kube::Client::new(service, namespace)
}
