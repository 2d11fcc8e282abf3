//! `barbless operator`

use std::path::PathBuf;
use std::time::Duration;

use barbless_engine::flags::duration;
use clap::Args;

/// `barbless operator`
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Replicas in one namespace elect a leader through the Lease `barbless`. Only the leader reconciles, unless \
         there are --shards. A replica exits with code 1 if it loses a Lease.\nThe cluster comes from the kubeconfig, or else from the in-cluster \
         configuration."
)]
pub struct Operator {
    /// Path to the kubeconfig. Default: $KUBECONFIG, or ~/.kube/config.
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// Kubeconfig context to use.
    #[arg(long, value_name = "NAME")]
    pub context: Option<String>,
    /// The operator's own namespace, which holds its Lease. Default: the namespace of the context or the Pod.
    #[arg(short, long, env = "POD_NAMESPACE", value_parser = namespace)]
    pub namespace: Option<String>,
    /// Leader election identity of this process. Default: generated.
    #[arg(long, env = "POD_NAME", value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub identity: Option<String>,
    /// Manage only the Applications in this namespace.
    #[arg(long, env = "BARBLESS_WATCH_NAMESPACE", value_name = "NAMESPACE", value_parser = namespace)]
    pub watch_namespace: Option<String>,
    /// OperatorConfiguration file with the platform description and the grants; reloaded when it changes. Without it,
    /// hooks have no access to the cluster.
    #[arg(long, env = "BARBLESS_CONFIG", value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// A folder of packages or Helm charts, or one of them, for Applications that name no repository; may be repeated.
    #[arg(long, env = "BARBLESS_PACKAGES", value_name = "DIR")]
    pub packages: Vec<PathBuf>,
    /// A folder with `modules/` and `global-hooks/`: the platform. Releases of modules that it no longer has are removed.
    #[arg(long, env = "BARBLESS_MODULES", value_name = "DIR", group = "has_modules")]
    pub modules: Option<PathBuf>,
    /// Run modules without such a folder: only those that the configuration lists in `modules`.
    #[arg(long, group = "has_modules")]
    pub enable_modules: bool,
    /// Namespace for module releases. Default: the operator's namespace with the suffix `-modules`.
    #[arg(long, value_name = "NAMESPACE", value_parser = namespace, requires = "has_modules")]
    pub modules_namespace: Option<String>,
    /// The bundle whose modules are enabled by default.
    #[arg(long, default_value = "Default", value_name = "NAME", requires = "has_modules")]
    pub bundle: String,
    /// The edition of the platform, as named in module manifests.
    #[arg(long, value_name = "NAME", requires = "has_modules")]
    pub edition: Option<String>,
    /// Keep bundles, compiled components and run records in this folder.
    #[arg(long, env = "BARBLESS_DATA_DIR", value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// The HTTPS server.
    #[command(flatten)]
    pub https: crate::server::Https,
    /// Address for /livez, /readyz and /metrics over plain HTTP, such as 0.0.0.0:8080. Default: disabled.
    #[arg(long, value_name = "ADDRESS")]
    pub listen: Option<std::net::SocketAddr>,
    /// Apply the CRDs at startup.
    #[arg(long)]
    pub install_crds: bool,
    /// Leader election lease duration.
    #[arg(long, default_value = "12s", value_name = "DURATION", value_parser = seconds)]
    pub lease_duration: Duration,
    /// Split the namespaces into this many shards, which the replicas divide among themselves. The leader's value counts.
    #[arg(long, env = "BARBLESS_SHARDS", default_value_t = 1, value_name = "N", conflicts_with = "watch_namespace",
        value_parser = clap::value_parser!(u32).range(1..=i64::from(barbless_package::replicas::shard::SHARDS_MAX)))]
    pub shards: u32,
    /// Initial retry delay of a failed task; it doubles with each further failure.
    #[arg(long, default_value = "15s", value_name = "DURATION", value_parser = seconds)]
    pub retry_first: Duration,
    /// Maximum retry delay of a lifecycle task.
    #[arg(long, default_value = "2h", value_name = "DURATION", value_parser = seconds)]
    pub retry_max: Duration,
    /// Maximum retry delay of a hook triggered by a schedule or an event.
    #[arg(long, default_value = "1m", value_name = "DURATION", value_parser = seconds)]
    pub hook_retry_max: Duration,
    /// Initial retry delay of a failed module task or global hook; it doubles with each further failure.
    #[arg(long, default_value = "5s", value_name = "DURATION", value_parser = seconds)]
    pub module_retry_first: Duration,
    /// Maximum retry delay of a module task or global hook.
    #[arg(long, default_value = "32s", value_name = "DURATION", value_parser = seconds)]
    pub module_retry_max: Duration,
    /// Interval between checks for deleted objects (drift detection), plus up to 25% jitter per application.
    #[arg(long, default_value = "4m", value_name = "DURATION", value_parser = seconds)]
    pub restoration_interval: Duration,
    /// Total size of the run records kept for all applications, in MiB.
    #[arg(long, default_value_t = 16, value_name = "MIB")]
    pub run_records_mib: u16,
    /// The memory limit of the operator's container, from which the pools for hooks, renders, snapshots and compilers
    /// are sized. Default: 6Gi.
    #[arg(long, env = "BARBLESS_MEMORY_LIMIT", value_name = "SIZE")]
    pub memory_limit: Option<barbless_package::limits::share::MemoryBudget>,
    /// Custom health checks.
    #[command(flatten)]
    pub health: barbless_engine::health::HealthChecks,
    /// Limits of hooks.
    #[command(flatten)]
    pub limits: barbless_engine::flags::Limits,
}

fn namespace(text: &str) -> Result<String, String> {
    barbless_package::identity::dns_label("namespace", text).map(|()| text.to_owned()).map_err(|bad| bad.to_string())
}

fn seconds(text: &str) -> Result<Duration, String> {
    let given = duration(text)?;
    let fits = given.subsec_nanos() == 0 && (1..=86_400).contains(&given.as_secs());
    if fits { Ok(given) } else { Err("it must be whole seconds, from 1s to 24h".to_owned()) }
}
