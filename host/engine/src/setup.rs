//! Creates the sandbox and the Kubernetes client of a process.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use barbless_domain::reason::Code;
use barbless_sandbox::share::Resources;
use barbless_sandbox::{Compiler, Config, Sandbox, SandboxError};
use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use tower::ServiceBuilder;

use crate::kubeconfig;
#[doc(hidden)]
pub use crate::kubeconfig::client::{client, is_unsupported_certificate};
use crate::report::{Exit, Report};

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

/// Internal. The same for an author's commands: it compiles the Go hooks that this user has built with Winch.
///
/// # Errors
/// If the engine or the cache folder cannot be set up.
#[doc(hidden)]
pub fn development_sandbox(cache: Option<PathBuf>) -> Result<Sandbox, Report> {
    Sandbox::for_development(sandbox_config(this_program()?, cache)).map_err(|error| sandbox_report(&error))
}

fn this_program() -> Result<PathBuf, Report> {
    std::env::current_exe().map_err(|error| {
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

/// How to reach a cluster, found as kubectl does: by this kubeconfig, that of `KUBECONFIG` or of the user, or else as the
/// Pod that this runs in. With the cluster in words.
///
/// # Errors
/// `BadKubeconfig`.
pub async fn kube_config(path: Option<&Path>, context: Option<&str>) -> Result<(kube::Config, String), Report> {
    let kubeconfig = match path {
        Some(path) => Kubeconfig::read_from(path).map_err(|error| {
            let missing = || {
                Report::new(Code::BadKubeconfig.as_str(), "there is no such file")
                    .hint("check the path of --kubeconfig")
            };
            let report = if path.exists() { bad_kubeconfig(&error) } else { missing().exit(Exit::NotFound) };
            report.at(path.display().to_string())
        }),
        None => kubeconfig::read().map_err(|error| bad_kubeconfig(&error)),
    };
    let is_named =
        path.is_some() || context.is_some() || std::env::var_os("KUBECONFIG").is_some_and(|it| !it.is_empty());
    let (mut config, context) = match kubeconfig {
        Ok(kubeconfig) => {
            let context = context.map(str::to_owned).or_else(|| kubeconfig.current_context.clone());
            let options = KubeConfigOptions { context: context.clone(), ..KubeConfigOptions::default() };
            let context = context.unwrap_or_default();
            let proxy = kubeconfig::proxy_url(&kubeconfig, &context);
            let config = kube::Config::from_custom_kubeconfig(kubeconfig, &options).await;
            let mut config = config.map_err(|error| bad_kubeconfig(&error))?;
            let proxy = proxy.or_else(|| kubeconfig::proxy_of_environment(&config.cluster_url));
            config.proxy_url = proxy.as_deref().map(kubeconfig::parse_proxy).transpose()?;
            kubeconfig::trim_token_file(&mut config.auth_info);
            Box::pin(kubeconfig::oidc::refresh(&mut config.auth_info, &kubeconfig::files(path))).await?;
            (config, context)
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
pub async fn connect(path: Option<&Path>, context: Option<&str>) -> Result<(kube::Client, String), Report> {
    let (config, words) = kube_config(path, context).await?;
    Ok((client(&config)?, words))
}

fn bad_kubeconfig(error: &(dyn std::error::Error + 'static)) -> Report {
    // The parser's message quotes the surrounding lines, and so the credentials.
    if let Some(KubeconfigError::Parse(error)) = error.downcast_ref() {
        let place = error.location().map(|it| format!(" at line {}, column {}", it.line(), it.column()));
        return Report::new(
            Code::BadKubeconfig.as_str(),
            format!("the kubeconfig is malformed{}", place.unwrap_or_default()),
        )
        .hint("fix it, or pass another one with --kubeconfig");
    }
    Report::of(Code::BadKubeconfig.as_str(), error).hint("pass a kubeconfig with --kubeconfig")
}

/// A client that asks a router, with a namespace for what names none.
#[must_use]
pub fn client_by(router: axum::Router, namespace: &str) -> kube::Client {
    let service = ServiceBuilder::new()
        .map_request(|request: axum::http::Request<kube::client::Body>| request.map(axum::body::Body::new))
        .service(router);
    kube::Client::new(service, namespace)
}
