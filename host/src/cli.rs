//! What was typed. Nothing is done here.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use barbless_engine::flags::duration;
use barbless_package::queue::Time;
use clap::{Args, Parser, Subcommand, ValueEnum};

mod arguments;
pub mod authoring;
mod debug;
mod eject;
mod health;
mod helm_flags;
mod help;
mod history;
mod install;
mod manifests;
pub mod package;
mod permissions;
mod run;
mod source;

pub use arguments::from_helm_form;
pub(crate) use arguments::parse_bool;
pub use barbless_engine::health::HealthChecks;
pub use barbless_operator::config::Operator;
pub use barbless_operator::server::Https;
pub use debug::{Approve, Connection, DebugCommand, Format, Many, Named, One, Queue, Rollback, Skip, Ui};
pub use debug::{DebugTool, Recorded, RevisionPart};
pub use eject::Eject;
pub use health::Health;
pub use history::{Listing, Logs, Replay, Runs, Selection, Test};
pub use install::HistoryFlags;
pub(crate) use install::whole_seconds;
pub use install::{Crds, Install, Manifests, PodSecurityLevel, Uninstall, Upgrade};
pub use permissions::Permissions;
pub use run::RunAction;
pub use source::{AttachFlags, ChartSource, ValueFlags};

/// Run the hooks of Kubernetes packages in a WebAssembly sandbox.
#[derive(Debug, Parser)]
#[command(name = "barbless", version = env!("BARBLESS_VERSION"), about, propagate_version = true)]
#[command(args_override_self = true)]
#[command(
    help_template = help::template(),
    after_help = "`barbless COMMAND --help` describes a command.\nExit codes: 0 success, 1 failure, 2 usage error, 3 a difference was found, 4 timed out, 5 not found, 6 \
         denied, 7 checks failed, 130 interrupted.\nData goes to standard output, everything else to standard error."
)]
pub struct Cli {
    /// Log filter: a level, or levels by module such as `barbless=debug,warn`. Default: `warn`, or `warn,barbless=info`
    /// for the operator.
    #[arg(long, global = true, env = "BARBLESS_LOG_LEVEL", value_name = "FILTER")]
    pub log_level: Option<String>,
    /// Log format. Default: `text`, or `json` for an operator that does not write to a terminal.
    #[arg(long, global = true, env = "BARBLESS_LOG_FORMAT", value_enum)]
    pub log_format: Option<LogFormat>,
    /// Log what Barbless does in detail, unless --log-level is given.
    #[arg(long, global = true)]
    pub debug: bool,
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// What to do.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Install a Helm chart or a package: through the operator if the cluster has one, otherwise from this process.
    Install(Box<Install>),
    /// Upgrade a release to another version or other values.
    Upgrade(Box<Upgrade>),
    /// Uninstall a release.
    #[command(aliases = ["delete", "del", "un"])]
    Uninstall(Box<Uninstall>),
    /// Run an action of a release, or list its actions.
    Run(Box<RunAction>),
    /// Run a package or a platform with a Kubernetes API in this process; no cluster is needed.
    Dev(Dev),
    /// Run the operator, which reconciles the Applications of a cluster until it is interrupted.
    Operator(Box<Operator>),
    /// Create a package with a hook, a template and a test.
    New(authoring::New),
    /// Build the Rust, Go, Python and TypeScript hooks of a package into components in `hooks/`.
    Build(Build),
    /// Check the manifest, schemas, hooks, templates and permissions of a package.
    Lint(authoring::Lint),
    /// Write the types of the JavaScript SDK, for editors and tsc: barbless.d.ts, and a tsconfig.json if there is none.
    Types(authoring::Types),
    /// Build, publish and download bundles: packages as OCI images.
    #[command(subcommand)]
    Package(package::Command),
    /// Render the templates of a package, a Helm chart, or a release of a cluster.
    #[command(visible_alias = "template")]
    Render(Render),
    /// Run patches and afterRender hooks on the manifests of standard input, for Helm, Kustomize and other tools.
    PostRender(authoring::PostRender),
    /// Show what installing or upgrading a package would do, without doing it; exit code 3 if it would do anything.
    Plan(Plan),
    /// Print the permissions that a package or Helm chart needs, as a block for package.yaml or a grant.
    Permissions(Permissions),
    /// Run the test cases of a package: hook inputs and their expected results.
    Test(Test),
    /// Inspect the releases of a cluster.
    #[command(flatten)]
    Debug(DebugCommand),
    /// Hand a release over to Helm: its objects stay and keep running, and its Application is deleted.
    Eject(Eject),
    /// Serve the web UI on this machine, with the permissions of the kubeconfig, until it is interrupted; the URL is
    /// printed.
    Ui(Ui),
    /// Show the health of a release, or of the manifests in a file, as Argo CD assesses it.
    Health(Health),
    /// List recorded hook runs, or describe one.
    Runs(Runs),
    /// Print the logs of hooks.
    Logs(Logs),
    /// Replay a recorded run with its own component or another, and compare the results.
    Replay(Replay),
    /// Look into the operator and into components.
    #[command(subcommand, name = "debug")]
    DebugTool(DebugTool),
    /// Serve a Kubernetes API from this process, for kubectl and other clients, until it is interrupted; the URL is
    /// printed.
    Devcluster(Devcluster),
    /// Print the CRDs of Barbless as YAML.
    Crds,
    /// Print a shell completion script.
    #[command(after_help = "Example, for ~/.bashrc: source <(barbless completions bash)")]
    Completions {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Compiles a component from standard input to standard output: the child process of the sandbox.
    #[command(hide = true)]
    CompileComponent,
}

/// Log format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// Human-readable text.
    Text,
    /// One JSON object per line.
    Json,
}

/// Output format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// Human-readable text.
    Table,
    /// One JSON document.
    Json,
    /// One YAML document.
    Yaml,
}

/// `barbless dev`
#[derive(Debug, Clone, Args)]
pub struct Dev {
    /// Folder of a package, a Helm chart or a platform (one with `modules/`); a chart archive (.tgz);
    /// `oci://HOST/PATH/NAME[:TAG]`, a chart name with --repo, `REPO/NAME` as in Helm, or the URL of an archive.
    #[arg(default_value = ".")]
    pub package: PathBuf,
    /// Platform version, modules and global values (YAML file). Default: `platform` of `dev.yaml`, else one that meets
    /// the package's requirements.
    #[arg(long, value_name = "FILE")]
    pub platform: Option<PathBuf>,
    /// Install, change a setting, delete (for a platform: disable all modules), print a summary, and exit.
    #[arg(long)]
    pub once: bool,
    /// With --once, leave out Go and Python hooks that were never built. Default: build them, or fail.
    #[arg(long, requires = "once")]
    pub skip_unbuilt_hooks: bool,
    /// With --once, repeat the lifecycle of a package with a restart, and with a lost response, after each write of a hook. Fail if
    /// objects, passwords or Jobs then differ.
    #[arg(long, requires = "once")]
    pub accidents: bool,
    /// Namespace of the release.
    #[arg(short, long, env = "BARBLESS_NAMESPACE", default_value = "default")]
    pub namespace: String,
    /// Name of the release, at most 24 characters. Default: the name of the package.
    #[arg(long)]
    pub name: Option<String>,
    /// Settings of the release, as with --values. Default without any value flag: those in `dev.yaml`.
    #[arg(long, value_name = "FILE")]
    pub settings: Option<PathBuf>,
    /// Grant only this (YAML file: one grant, as in the operator configuration) instead of everything that the package
    /// requests.
    #[arg(long, value_name = "FILE")]
    pub grants: Option<PathBuf>,
    /// Grant each permission that turns out to be missing, and add it to the manifest of its package or to the attached
    /// script.
    #[arg(long, conflicts_with = "grants")]
    pub write_permissions: bool,
    /// For a platform: the bundle whose modules are enabled. Default: `Default`.
    #[arg(long, value_name = "NAME")]
    pub bundle: Option<String>,
    /// For a platform: its edition.
    #[arg(long, value_name = "NAME")]
    pub edition: Option<String>,
    /// Write a kubeconfig for the cluster to this file. Default for a platform: a temporary file.
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// Address of the Kubernetes API for kubectl; port 0 picks a free port.
    #[arg(long, env = "BARBLESS_DEV_LISTEN", default_value = "127.0.0.1:0")]
    pub listen: SocketAddr,
    /// Loopback address of the web UI, which is not served with --once; port 0 picks a free port.
    #[arg(long, default_value = "127.0.0.1:0", value_name = "ADDRESS")]
    pub ui_listen: SocketAddr,
    /// Address for Prometheus metrics: `/metrics` for the host, `/metrics/hooks` for hooks.
    #[arg(long, env = "BARBLESS_METRICS_LISTEN", value_name = "ADDRESS")]
    pub metrics_listen: Option<SocketAddr>,
    /// Keep the cluster and the run records in this folder.
    #[arg(long, env = "BARBLESS_DATA_DIR", value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// Timeout for each of install, change and delete.
    #[arg(long, default_value = "120s", value_parser = duration)]
    pub timeout: Duration,
    /// Output format of the --once summary.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: Output,
    /// Custom health checks.
    #[command(flatten)]
    pub health: HealthChecks,
    /// Limits of hooks.
    #[command(flatten)]
    pub limits: barbless_engine::flags::Limits,
    /// Where the chart comes from.
    #[command(flatten)]
    pub source: ChartSource,
    /// Its values.
    #[command(flatten)]
    pub values: ValueFlags,
    /// Its attachments.
    #[command(flatten)]
    pub attachments: AttachFlags,
}

/// `barbless devcluster`
#[derive(Debug, Args)]
pub struct Devcluster {
    /// Address to listen on. Without --rbac, there is no authentication, and any client has full access.
    #[arg(long, value_name = "IP", default_value = "127.0.0.1")]
    pub address: IpAddr,
    /// Port to listen on; 0 picks a free port.
    #[arg(long, env = "BARBLESS_DEVCLUSTER_PORT", default_value_t = 8001)]
    pub port: u16,
    /// Keep the cluster in this folder.
    #[arg(long, env = "BARBLESS_DATA_DIR", value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// Write a kubeconfig for the cluster to this file.
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// Disable the simulated controllers: Deployments, Jobs, Pods and other workloads never become ready.
    #[arg(long)]
    pub no_controllers: bool,
    /// Enforce RBAC. The kubeconfig contains an administrator's token.
    #[arg(long, requires = "kubeconfig")]
    pub rbac: bool,
}

impl Devcluster {
    /// Where to listen.
    #[must_use]
    pub fn listen(&self) -> SocketAddr {
        SocketAddr::new(self.address, self.port)
    }
}

/// `barbless build`
#[derive(Debug, Args)]
pub struct Build {
    /// Folder of the package, or of a platform (one with `modules/`).
    #[arg(default_value = ".")]
    pub package: PathBuf,
    /// Build even if nothing changed.
    #[arg(long)]
    pub force: bool,
    /// Treat the folder as a set of crates, not a package: build each one and write its component next to it.
    #[arg(long)]
    pub crates: bool,
    /// Cargo target folder, shared by all hooks.
    #[arg(long, env = "BARBLESS_GUEST_TARGET_DIR", value_name = "DIR")]
    pub target_dir: Option<PathBuf>,
}

/// `barbless render`
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "A chart is rendered as `helm template` renders it: the same bytes in the same order. Value flags, from \
         lowest to highest precedence: --values, --set-json, --set, --set-string, --set-file, --set-literal.\nRandom \
         functions (randAlphaNum, uuidv4, genCA, htpasswd, …) draw new values in each run, and `now` is the current time, or \
         SOURCE_DATE_EPOCH if that is set."
)]
pub struct Render {
    /// Folder of the package or chart, a chart archive (.tgz);
    /// `oci://HOST/PATH/NAME[:TAG]`, a chart name with --repo, `REPO/NAME` as in Helm, or the URL of an archive.
    /// Without flags for a local render, NAMESPACE/NAME is a release, which the operator renders with its current values.
    #[arg(default_value = ".")]
    pub package: PathBuf,
    /// Platform version, modules and global values (YAML file). Default: `platform` of `dev.yaml`, else one that meets
    /// the package's requirements.
    #[arg(long, value_name = "FILE")]
    pub platform: Option<PathBuf>,
    /// Its settings or values.
    #[command(flatten)]
    pub values: ValueFlags,
    /// Namespace of the release. Default: $HELM_NAMESPACE, then for `template` that of the context, then `default`.
    #[arg(short, long, env = "BARBLESS_NAMESPACE")]
    pub namespace: Option<String>,
    /// Name of the release, which can also precede the chart. Default: the name of the package, or `release-name`.
    #[arg(long)]
    pub name: Option<String>,
    /// Kubernetes version for `.Capabilities.KubeVersion`. Default: v1.37.0 for a package, Helm's default for a chart.
    #[arg(long, value_name = "VERSION", value_parser = barbless_template::kube_version)]
    pub kube_version: Option<String>,
    /// Additional API versions for `.Capabilities.APIVersions`, such as `monitoring.coreos.com/v1` or
    /// `apps/v1/Deployment`.
    #[arg(short, long, value_name = "VERSION", value_delimiter = ',')]
    pub api_versions: Vec<String>,
    /// Include the CRDs in `crds/`.
    #[arg(long)]
    pub include_crds: bool,
    /// Show only the output of these chart templates, such as `templates/web.yaml`.
    #[arg(short, long, value_name = "TEMPLATE")]
    pub show_only: Vec<String>,
    /// Omit Helm hooks.
    #[arg(long)]
    pub no_hooks: bool,
    /// Omit Helm test hooks.
    #[arg(long)]
    pub skip_tests: bool,
    /// Set `.Release.IsUpgrade` instead of `.Release.IsInstall`.
    #[arg(long)]
    pub is_upgrade: bool,
    /// Do not validate a chart's values against its `values.schema.json`.
    #[arg(long)]
    pub skip_schema_validation: bool,
    /// Print the same output in each run: derive random values from the namespace and the name, and let `now` be 1970. Anyone can
    /// compute such passwords.
    #[arg(long)]
    pub repeatable: bool,
    #[command(flatten)]
    pub(crate) limits: barbless_engine::flags::Limits,
    /// Output format for the objects of a release. Default: a YAML stream.
    #[arg(short, long, value_enum, help_heading = "Cluster")]
    pub output: Option<Listing>,
    /// Show the contents of the release's Secrets and other redacted values.
    #[arg(long, help_heading = "Cluster")]
    pub show_secrets: bool,
    /// The cluster of a release.
    #[command(flatten)]
    pub connection: Connection,
    /// Where the chart comes from.
    #[command(flatten)]
    pub source: ChartSource,
    /// Its attachments.
    #[command(flatten)]
    pub attachments: AttachFlags,
    #[command(flatten)]
    pub(crate) manifests: manifests::ManifestsFlag,
}

impl Render {
    /// Whether a flag is given that only a local rendering can follow.
    #[must_use]
    pub(crate) fn has_local_flags(&self) -> bool {
        let lists = [&self.api_versions, &self.show_only];
        let switches = [self.no_hooks, self.skip_tests, self.is_upgrade, self.skip_schema_validation, self.repeatable];
        lists.iter().any(|list| !list.is_empty())
            || switches.contains(&true)
            || !self.values.is_empty()
            || !self.source.is_empty()
            || !self.attachments.attach.is_empty()
            || self.name.is_some()
            || self.platform.is_some()
            || self.kube_version.is_some()
            || self.limits.overrides() != barbless_package::limits::LimitOverrides::default()
    }
}

/// The formats of a plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum PlanOutput {
    /// Human-readable text.
    Table,
    /// One JSON document.
    Json,
    /// One YAML document.
    Yaml,
    /// A comment for a pull request.
    Markdown,
}

impl From<PlanOutput> for Output {
    fn from(output: PlanOutput) -> Self {
        match output {
            PlanOutput::Table | PlanOutput::Markdown => Self::Table,
            PlanOutput::Json => Self::Json,
            PlanOutput::Yaml => Self::Yaml,
        }
    }
}

/// `barbless plan`
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Hooks run, but their operations are not applied, and nothing is written to the cluster.\nThe cluster, the \
         release, its values and its attachments are found as by `barbless upgrade --install --dry-run`. Without a \
         kubeconfig, the plan is made against an empty cluster."
)]
pub struct Plan {
    /// Folder of the package, module or Helm chart; a chart archive (.tgz);
    /// `oci://HOST/PATH/NAME[:TAG]`, a chart name with --repo, `REPO/NAME` as in Helm, or the URL of an archive.
    #[arg(default_value = ".")]
    pub package: PathBuf,
    /// Platform version, modules and global values (YAML file). Default: for a module, those of the cluster's operator;
    /// else `platform` of `dev.yaml`, else one that meets the package's requirements.
    #[arg(long, value_name = "FILE")]
    pub platform: Option<PathBuf>,
    /// Namespace of the release. Default: $HELM_NAMESPACE, or that of the context.
    #[arg(short, long, env = "BARBLESS_NAMESPACE")]
    pub namespace: Option<String>,
    /// Name of the release, which can also precede the chart. Default: the name of the package.
    #[arg(long)]
    pub name: Option<String>,
    /// Settings of the release, as with --values. Default without any value flag: those of the release or
    /// ModuleConfig in the cluster, or those in `dev.yaml` for a development cluster.
    #[arg(long, value_name = "FILE")]
    pub settings: Option<PathBuf>,
    /// Grant only this (YAML file: one grant, as in the operator configuration) instead of everything that the package
    /// requests.
    #[arg(long, value_name = "FILE")]
    pub grants: Option<PathBuf>,
    /// Plan against the cluster of this kubeconfig.
    #[arg(long, value_name = "FILE", conflicts_with = "data_dir")]
    pub kubeconfig: Option<PathBuf>,
    /// Kubeconfig context to use.
    #[arg(long, alias = "kube-context", value_name = "NAME", conflicts_with = "data_dir")]
    pub context: Option<String>,
    /// Namespace of the operator. Anyone who can write to it is trusted with your token. Default:
    /// $BARBLESS_OPERATOR_NAMESPACE, or barbless-system.
    #[arg(long, value_name = "NAMESPACE", conflicts_with = "data_dir")]
    pub(crate) operator_namespace: Option<String>,
    /// Connect to the leader at this address, for example through `kubectl port-forward`. Default:
    /// $BARBLESS_OPERATOR_ADDRESS.
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "data_dir")]
    pub(crate) operator_address: Option<String>,
    /// File with a bearer token for the operator. Default: $BARBLESS_OPERATOR_TOKEN_FILE.
    #[arg(long, value_name = "FILE", conflicts_with = "data_dir")]
    pub(crate) operator_token_file: Option<String>,
    /// Timeout for each query of the cluster or the operator; 0 means no limit. Default: 60s.
    #[arg(long, value_name = "DURATION", value_parser = duration, conflicts_with = "data_dir")]
    pub(crate) request_timeout: Option<Duration>,
    /// Plan against a copy of the cluster that `barbless dev --data-dir` keeps in this folder.
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// Plan against an empty cluster, even if there is a kubeconfig.
    #[arg(long, conflicts_with_all = ["kubeconfig", "context", "data_dir"])]
    pub no_cluster: bool,
    /// Keep the values of the release, and merge the value flags into them. This is the default without value flags.
    #[arg(long)]
    pub reuse_values: bool,
    /// Drop the values of the release, even without value flags.
    #[arg(long)]
    pub(crate) reset_values: bool,
    /// Plan the adoption of the release of this name that Helm or Flux installed, or that was installed without an operator.
    #[arg(long)]
    pub take_ownership: bool,
    /// Overwrite the fields that other managers own.
    #[arg(long)]
    pub force_conflicts: bool,
    /// Plan an installation from the command line, even if the cluster has an operator.
    #[arg(long)]
    pub no_operator: bool,
    /// Without an operator, the Pod Security level that Pods must meet. Default: baseline.
    #[arg(long, value_enum, value_name = "LEVEL", conflicts_with = "grants")]
    pub pod_security: Option<PodSecurityLevel>,
    /// Do not validate the values against `values.schema.json`.
    #[arg(long)]
    pub skip_schema_validation: bool,
    /// Omit Helm hooks. The package's own hooks still run, because the values depend on them.
    #[arg(long)]
    pub no_hooks: bool,
    /// What to do with the CRDs in `crds/`. Default: upgrade, or as the Application says.
    #[arg(long, value_enum, value_name = "POLICY")]
    pub crds: Option<Crds>,
    #[command(flatten)]
    pub history: HistoryFlags,
    /// An annotation of the Application, such as packages.deckhouse.io/rotate-secrets=db.
    #[arg(long, value_name = "KEY=VALUE", value_parser = install::annotation)]
    pub annotation: Vec<(String, String)>,
    /// Also save the plan for `barbless upgrade --plan`. The file is redacted like the plan.
    #[arg(long, value_name = "FILE", conflicts_with = "show_secrets")]
    pub out: Option<PathBuf>,
    /// Show the contents of Secrets and other redacted values.
    #[arg(long)]
    pub show_secrets: bool,
    /// The time that hooks and templates see, such as 2026-01-31T12:00:00Z. Default: the current time.
    #[arg(long, value_name = "TIME", value_parser = moment)]
    pub now: Option<Time>,
    /// Timeout for computing the plan; with --manifests, for each Application.
    #[arg(long, default_value = "120s", value_parser = duration)]
    pub timeout: Duration,
    /// Output format.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: PlanOutput,
    /// Limits of hooks.
    #[command(flatten)]
    pub limits: barbless_engine::flags::Limits,
    /// Where the chart comes from.
    #[command(flatten)]
    pub source: ChartSource,
    /// Its values.
    #[command(flatten)]
    pub values: ValueFlags,
    /// Its attachments.
    #[command(flatten)]
    pub attachments: AttachFlags,
    /// With --manifests, also plan the removal of what this Flux Kustomization or Argo CD application has applied and the manifests lack.
    #[arg(long, value_name = "[NAMESPACE/]NAME", requires = "manifests", conflicts_with = "no_cluster")]
    pub(crate) prune: Option<String>,
    #[command(flatten)]
    pub(crate) manifests: manifests::ManifestsFlag,
}

impl Plan {
    /// Whether the user has given settings, which replace those in the cluster.
    pub(crate) fn has_settings(&self) -> bool {
        self.settings.is_some() || !self.values.is_empty()
    }
}

/// `barbless debug inspect`
#[derive(Debug, Args)]
pub struct Inspect {
    /// The component file (.wasm).
    pub component: PathBuf,
    /// Output format.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: Output,
    /// Do not run the component, even to list its hooks: show only the metadata in the file.
    #[arg(long)]
    pub no_run: bool,
    /// Limits of hooks.
    #[command(flatten)]
    pub limits: barbless_engine::flags::Limits,
}

/// A moment in RFC 3339.
fn moment(text: &str) -> Result<Time, String> {
    let moment: jiff::Timestamp = text.parse().map_err(|error: jiff::Error| error.to_string())?;
    u64::try_from(moment.as_millisecond()).map(Time).map_err(|_| "it is before 1970".to_owned())
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn the_command_line_is_well_formed() {
        Cli::command().debug_assert();
    }

    #[test]
    fn moments_are_those_of_rfc_3339() {
        assert_eq!(moment("1970-01-01T00:00:01.5Z"), Ok(Time(1500)));
        assert!(moment("1969-12-31T23:59:59Z").is_err());
        assert!(moment("tomorrow").is_err());
    }
}
