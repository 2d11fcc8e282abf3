//! `barbless operator`

use std::path::PathBuf;
use std::time::Duration;

use barbless_engine::flags::duration;
use clap::Args;

/// `barbless operator`
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Of several operators with one namespace, the one that holds the Lease `barbless` there works; one that \
                  loses it ends with exit code 1.\nThe cluster is that of the kubeconfig, or else the one that the Pod runs in."
)]
pub struct Operator {
    /// Kubeconfig of the cluster; that of KUBECONFIG or of the user unless given.
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// Context of the kubeconfig.
    #[arg(long, value_name = "NAME")]
    pub context: Option<String>,
    /// The operator's own namespace, which has its Lease; that of the context or the Pod unless given.
    #[arg(short, long, env = "POD_NAMESPACE", value_parser = namespace)]
    pub namespace: Option<String>,
    /// Name of this process in the Lease; made up unless given.
    #[arg(long, env = "POD_NAME", value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub identity: Option<String>,
    /// Look after the Applications of this namespace only.
    #[arg(long, env = "BARBLESS_WATCH_NAMESPACE", value_name = "NAMESPACE", value_parser = namespace)]
    pub watch_namespace: Option<String>,
    /// What the platform has and what is granted (kind OperatorConfiguration); read again when it changes. Without it no
    /// hook may touch the cluster.
    #[arg(long, env = "BARBLESS_CONFIG", value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// A folder of packages or Helm charts, or one of them, for Applications that name no repository; may be given several times.
    #[arg(long, env = "BARBLESS_PACKAGES", value_name = "DIR")]
    pub packages: Vec<PathBuf>,
    /// A folder with `modules/` and `global-hooks/`: the platform. Releases of modules that it no longer has are removed.
    #[arg(long, env = "BARBLESS_MODULES", value_name = "DIR")]
    pub modules: Option<PathBuf>,
    /// The namespace of the releases of modules; the operator's own with `-modules` unless given.
    #[arg(long, value_name = "NAMESPACE", value_parser = namespace, requires = "modules")]
    pub modules_namespace: Option<String>,
    /// The bundle whose modules are enabled unless something else is said.
    #[arg(long, default_value = "Default", value_name = "NAME", requires = "modules")]
    pub bundle: String,
    /// The edition of the platform, as manifests of modules name it.
    #[arg(long, value_name = "NAME", requires = "modules")]
    pub edition: Option<String>,
    /// Keep bundles, compiled components and run records in this folder.
    #[arg(long, env = "BARBLESS_DATA_DIR", value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// The HTTPS server.
    #[command(flatten)]
    pub https: crate::server::Https,
    /// Address for /livez, /readyz and /metrics over plain HTTP, such as 0.0.0.0:8080; they are not served unless given.
    #[arg(long, value_name = "ADDRESS")]
    pub listen: Option<std::net::SocketAddr>,
    /// Apply the custom resource definitions at the start.
    #[arg(long)]
    pub install_crds: bool,
    /// How long the others wait for a leader that gives no sign of life.
    #[arg(long, default_value = "12s", value_name = "DURATION", value_parser = seconds)]
    pub lease_duration: Duration,
    /// Wait after the first failure of a task; it doubles with each further one.
    #[arg(long, default_value = "15s", value_name = "DURATION", value_parser = seconds)]
    pub retry_first: Duration,
    /// Longest wait before a task of the lifecycle is tried again.
    #[arg(long, default_value = "2h", value_name = "DURATION", value_parser = seconds)]
    pub retry_max: Duration,
    /// Longest wait before a hook of a schedule or an event is tried again.
    #[arg(long, default_value = "1m", value_name = "DURATION", value_parser = seconds)]
    pub hook_retry_max: Duration,
    /// Wait after the first failure of a task of a module or a global hook; it doubles with each further one.
    #[arg(long, default_value = "5s", value_name = "DURATION", value_parser = seconds)]
    pub module_retry_first: Duration,
    /// Longest wait before such a task is tried again.
    #[arg(long, default_value = "32s", value_name = "DURATION", value_parser = seconds)]
    pub module_retry_max: Duration,
    /// How often objects that somebody deleted are looked for; up to a quarter is added, by application.
    #[arg(long, default_value = "4m", value_name = "DURATION", value_parser = seconds)]
    pub restoration_interval: Duration,
    /// Mebibytes of run records that are kept, of all applications together.
    #[arg(long, default_value_t = 16, value_name = "MIB")]
    pub run_records_mib: u16,
    /// Custom health checks.
    #[command(flatten)]
    pub health: barbless_engine::health::HealthChecks,
}

fn namespace(text: &str) -> Result<String, String> {
    barbless_domain::identity::dns_label("namespace", text).map(|()| text.to_owned()).map_err(|bad| bad.to_string())
}

fn seconds(text: &str) -> Result<Duration, String> {
    let given = duration(text)?;
    let fits = given.subsec_nanos() == 0 && (1..=86_400).contains(&given.as_secs());
    if fits { Ok(given) } else { Err("it must be whole seconds, from 1s to 24h".to_owned()) }
}
