//! What the arguments of the operator mean.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use barbless_engine::bundle::platform;
use barbless_engine::health::Assessor;
use barbless_engine::report::{Report, failure_of};
use barbless_lifecycle::converge::Policy;
use barbless_lifecycle::pipeline::Intervals;
use barbless_package::package::PackageSource;
use barbless_package::package::module::folder::{Files, Folder};
use barbless_package::queue::Backoff;
use barbless_package::reason::Code;
use barbless_package::replicas::election::Timing;

use crate::modules::{Directory, Modules};
use crate::server;

mod args;

pub use args::Operator;

/// What an operator is started with.
#[derive(Debug, Clone)]
pub struct Config {
    /// Its own namespace.
    pub namespace: String,
    /// Its name in the Lease.
    pub identity: String,
    /// Random: tells it from another process of the same name.
    pub process: String,
    /// What it writes on the Lease while it holds it.
    pub lease_annotations: BTreeMap<String, String>,
    /// Its HTTPS server.
    pub https: server::Https,
    /// The intervals of the election.
    pub timing: Timing,
    /// The namespace of its Applications; all if absent.
    pub watch_namespace: Option<String>,
    /// The file with platform and grants.
    pub file: Option<PathBuf>,
    /// Folders of packages.
    pub packages: Vec<PathBuf>,
    /// Its modules and global hooks.
    pub modules: Option<Arc<Modules>>,
    /// Where bundles, compiled components and run records are kept.
    pub data_dir: Option<PathBuf>,
    /// Where probes and metrics are served.
    pub listen: Option<std::net::SocketAddr>,
    /// It applies the custom resource definitions.
    pub install_crds: bool,
    /// The health checks.
    pub health: Assessor,
    /// How long applications wait.
    pub intervals: Intervals,
    /// Bytes of all run records.
    pub run_records_bytes: usize,
    /// Whether `dev` runs it for the author of its packages.
    pub is_development: bool,
}

impl Config {
    /// The meaning of the arguments, for a client of this namespace.
    ///
    /// # Errors
    /// If a folder of packages is not there, or a module or a health check cannot be loaded.
    pub fn new(args: &Operator, default_namespace: &str) -> Result<Self, Report> {
        if let Some(folder) =
            args.packages.iter().find(|folder| !folder.is_dir() && !barbless_engine::bundle::chart::is_archive(folder))
        {
            return Err(Report::new(Code::PackageNotFound.as_str(), "there is no such folder")
                .at(folder.display().to_string())
                .hint("pass a folder of packages to --packages"));
        }
        let process = getrandom::u64().map_err(|error| Report::new(Code::NoRandomness.as_str(), error.to_string()))?;
        let process = format!("{process:016x}");
        let namespace = args.namespace.clone().unwrap_or_else(|| default_namespace.to_owned());
        Ok(Self {
            modules: (args.modules.is_some() || args.enable_modules).then(|| modules(args, &namespace)).transpose()?,
            namespace,
            identity: args.identity.clone().unwrap_or_else(|| format!("barbless-{process}")),
            process,
            lease_annotations: BTreeMap::new(),
            https: args.https.clone(),
            timing: Timing { lease: args.lease_duration },
            watch_namespace: args.watch_namespace.clone(),
            file: args.config.clone(),
            packages: args.packages.clone(),
            data_dir: args.data_dir.clone(),
            listen: args.listen,
            install_crds: args.install_crds,
            health: Assessor::load(&args.health)?,
            intervals: Intervals {
                lifecycle: Backoff { first: args.retry_first, cap: args.retry_max },
                hooks: Backoff { first: args.retry_first, cap: args.hook_retry_max },
                restoration: args.restoration_interval,
            },
            run_records_bytes: usize::from(args.run_records_mib) << 20,
            is_development: false,
        })
    }
}

fn modules(args: &Operator, own_namespace: &str) -> Result<Arc<Modules>, Report> {
    let namespace = args.modules_namespace.clone().unwrap_or_else(|| format!("{own_namespace}-modules"));
    if namespace == own_namespace {
        return Err(Report::new(
            Code::BadModulesNamespace.as_str(),
            "a Pod of a module could run as the operator there",
        )
        .at(format!("--modules-namespace {namespace}"))
        .hint("give modules a namespace of their own"));
    }
    let (bundle, edition) = (args.bundle.clone(), args.edition.clone());
    let (folder, switches) = match &args.modules {
        Some(dir) => (platform::read(dir, &bundle, edition.as_deref())?, platform::read_switches(dir)?),
        None => (Folder::load(Files::default(), &bundle, None).map_err(|it| failure_of(&it))?, PackageSource::new()),
    };
    let backoff = Backoff { first: args.module_retry_first, cap: args.module_retry_max };
    let (dir, policy) = (args.modules.clone().unwrap_or_default(), Policy { backoff, ..Policy::default() });
    Modules::of(&dir, Directory { folder, switches, bundle, edition }, &namespace, policy).map(Arc::new)
}
