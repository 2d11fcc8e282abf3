//! Commands that look into the applications of a cluster.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use barbless_engine::flags::duration;
use clap::{Args, Subcommand};

use super::install::{WITHOUT_OPERATOR, dry_run, wait};
use super::{ChartSource, HistoryFlags, Inspect, Listing, Output, PodSecurityLevel};

/// Commands that need a kubeconfig.
#[derive(Debug, Subcommand)]
pub enum DebugCommand {
    /// List releases with their health, whether an operator or the command line installed them.
    #[command(visible_alias = "list", alias = "ls")]
    Get(Get),
    /// Show the state, conditions and recent runs of a release.
    Status(One),
    /// Explain why a release is not ready, down to the hook or container, and what to run next.
    Why(One),
    /// Show the objects of a release with their dependents, and their health.
    Tree(One),
    /// Retry failed tasks now, or reconcile an idle Application.
    Retry(Retry),
    /// Skip some hooks, until --undo.
    Skip(Skip),
    /// Review and approve what a release or module waits for: its permissions, or a deletion of data.
    Approve(Approve),
    /// List the revisions of a release or module, or show what one of them changed.
    #[command(alias = "hist")]
    History(History),
    /// Restore the objects, values and attachments of an earlier revision.
    Rollback(Rollback),
}

/// The commands of `barbless debug`.
#[derive(Debug, Subcommand)]
pub enum DebugTool {
    /// Show the task queues of the operator: those of modules (addon-operator) and of Applications (marketplace).
    #[command(subcommand)]
    Queue(Queue),
    /// Show the objects that the hooks of a release see.
    Snapshots(Snapshots),
    /// Show which releases may run, their unmet requirements, and when their hooks are due.
    Scheduler(Many),
    /// Print the operator's internal state for releases: internal conditions, package, grant, hooks, values.
    #[command(mut_arg("output", |output| output.default_value("yaml")))]
    Dump(Many),
    /// Describe a component: imports, hooks, requested interfaces, digest and size.
    Inspect(Inspect),
}

/// Which cluster, as whom, and where its operator is.
#[derive(Debug, Clone, Args)]
pub struct Connection {
    /// Path to the kubeconfig. Default: $KUBECONFIG, or ~/.kube/config.
    #[arg(long, value_name = "FILE", help_heading = "Cluster")]
    pub kubeconfig: Option<PathBuf>,
    /// Kubeconfig context to use. Default: $HELM_KUBECONTEXT, or the current context.
    #[arg(long, alias = "kube-context", value_name = "NAME", help_heading = "Cluster")]
    pub context: Option<String>,
    /// User to impersonate. Default: $HELM_KUBEASUSER.
    #[arg(long = "as", value_name = "USER", help_heading = "Cluster")]
    pub as_user: Option<String>,
    /// Group to impersonate; may be repeated.
    #[arg(long, value_name = "GROUP", requires = "as_user", help_heading = "Cluster")]
    pub as_group: Vec<String>,
    /// Timeout for the command; 0 means no limit.
    #[arg(long, default_value = "60s", value_name = "DURATION", value_parser = duration, help_heading = "Cluster")]
    pub request_timeout: Duration,
    /// Namespace of the operator. Anyone who can write to it is trusted with your token.
    #[arg(long, env = "BARBLESS_OPERATOR_NAMESPACE", default_value = Connection::OPERATOR_NAMESPACE, value_name = "NAMESPACE", help_heading = "Cluster")]
    pub operator_namespace: String,
    /// Connect to the leader at this address, for example through `kubectl port-forward`. Its certificate is still
    /// verified.
    #[arg(long, env = "BARBLESS_OPERATOR_ADDRESS", value_name = "HOST:PORT", help_heading = "Cluster")]
    pub operator_address: Option<String>,
    /// File with a bearer token for the operator, if the kubeconfig's credentials are for a proxy.
    #[arg(long, env = "BARBLESS_OPERATOR_TOKEN_FILE", value_name = "FILE", help_heading = "Cluster")]
    pub operator_token_file: Option<String>,
}

impl Connection {
    /// Where the operator is looked for unless it is said.
    pub(crate) const OPERATOR_NAMESPACE: &'static str = barbless_inspect::endpoint::DEFAULT_NAMESPACE;

    /// Whether a cluster was named on the command line.
    #[must_use]
    pub fn is_given(&self) -> bool {
        self.kubeconfig.is_some() || self.context.is_some()
    }
}

/// How a document is shown.
#[derive(Debug, Args)]
pub struct Format {
    /// Output format.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: Listing,
    /// Do not print table headers.
    #[arg(long)]
    pub no_headers: bool,
    /// Show redacted values. Requires the RBAC verb `reveal` on `applications/inspect` or `modules/inspect`.
    #[arg(long)]
    pub show_secrets: bool,
}

/// A release of a cluster.
#[derive(Debug, Args)]
pub struct Named {
    /// The release, or module/NAME.
    #[arg(value_name = "[NAMESPACE/]NAME")]
    pub application: String,
    /// Namespace of the release. Default: $BARBLESS_NAMESPACE, $HELM_NAMESPACE, or that of the context.
    #[arg(short, long)]
    pub namespace: Option<String>,
    /// The cluster.
    #[command(flatten)]
    pub connection: Connection,
}

/// A command about one release.
#[derive(Debug, Args)]
pub struct One {
    /// Which.
    #[command(flatten)]
    pub named: Named,
    /// How it is shown.
    #[command(flatten)]
    pub format: Format,
}

/// A command about one release, those of a namespace, or all.
#[derive(Debug, Args)]
pub struct Many {
    /// One release, module/NAME, or module/ for all modules. Default: all releases in the namespace.
    #[arg(value_name = "[NAMESPACE/]NAME")]
    pub application: Option<String>,
    /// Namespace. Default: $BARBLESS_NAMESPACE, $HELM_NAMESPACE, or that of the context.
    #[arg(short, long)]
    pub namespace: Option<String>,
    /// Applications in all namespaces.
    #[arg(short = 'A', long, conflicts_with = "application")]
    pub all_namespaces: bool,
    /// How it is shown.
    #[command(flatten)]
    pub format: Format,
    /// The cluster.
    #[command(flatten)]
    pub connection: Connection,
}

/// `barbless get`
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
pub struct Get {
    #[command(subcommand)]
    pub part: Option<RevisionPart>,
    /// Which.
    #[command(flatten)]
    pub many: Many,
    /// Label selector, such as `team=shop,tier!=test`.
    #[arg(short = 'l', long, conflicts_with = "application")]
    pub selector: Option<String>,
}

/// What `barbless get` prints of a revision.
#[derive(Debug, Subcommand)]
pub enum RevisionPart {
    /// Print the values that a revision was given.
    Values(Recorded),
    /// Print the objects of a revision.
    Manifest(Recorded),
    /// Print the notes of a revision.
    Notes(Recorded),
    /// Print the attachments of a revision, as a file for --attach.
    Attachments(Recorded),
}

/// One revision of a release.
#[derive(Debug, Args)]
pub struct Recorded {
    /// Which release.
    #[command(flatten)]
    pub named: Named,
    /// The revision. Default: the last one.
    #[arg(long)]
    pub revision: Option<u32>,
    /// Show the contents of Secrets and other redacted values.
    #[arg(long)]
    pub show_secrets: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: Output,
}

/// `barbless debug queue`
#[derive(Debug, Subcommand)]
pub enum Queue {
    /// One line for each queue, with its first task.
    List(Many),
    /// One line for each task.
    Dump(Many),
}

/// `barbless debug snapshots`
#[derive(Debug, Args)]
pub struct Snapshots {
    /// Of which release.
    #[command(flatten)]
    pub one: One,
    /// Only the snapshots of this hook.
    #[arg(long)]
    pub hook: Option<String>,
}

/// `barbless history`
#[derive(Debug, Args)]
pub struct History {
    /// Of which release.
    #[command(flatten)]
    pub one: One,
    /// Show how the objects of this revision differ from those of the one before.
    #[arg(long)]
    pub revision: Option<u32>,
}

/// `barbless ui`
#[derive(Debug, Args)]
pub struct Ui {
    /// Loopback address to listen on; port 0 picks a free port.
    #[arg(long, default_value = "127.0.0.1:0", value_name = "ADDRESS")]
    pub listen: SocketAddr,
    /// The cluster.
    #[command(flatten)]
    pub connection: Connection,
}

/// `barbless retry`
#[derive(Debug, Args)]
pub struct Retry {
    /// Which.
    #[command(flatten)]
    pub named: Named,
    /// Output format.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: Listing,
}

/// `barbless skip`
#[derive(Debug, Args)]
pub struct Skip {
    /// Of which release.
    #[command(flatten)]
    pub named: Named,
    /// Names of hooks.
    #[arg(value_name = "HOOK", value_delimiter = ',', required_unless_present_any = ["delete_hooks", "undo"])]
    pub hooks: Vec<String>,
    /// Skip all delete hooks, including those of the chart.
    #[arg(long)]
    pub delete_hooks: bool,
    /// Stop skipping these hooks, or all hooks if none is named.
    #[arg(long)]
    pub undo: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: Listing,
}

/// `barbless approve`
#[derive(Debug, Args)]
pub struct Approve {
    /// Which release or module.
    #[command(flatten)]
    pub named: Named,
    /// Approve only the request with this ID, as the status shows it. Default: the request that is pending now.
    #[arg(long)]
    pub id: Option<String>,
    /// Approve the pending request without a prompt.
    #[arg(short, long)]
    pub yes: bool,
    /// Show the request and approve nothing.
    #[arg(long)]
    pub dry_run: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: Listing,
}

/// `barbless rollback`
#[derive(Debug, Args)]
pub struct Rollback {
    /// Which release or module.
    #[command(flatten)]
    pub named: Named,
    /// A revision, as `barbless history` lists it. Default, or 0: the newest successful one before the last change.
    pub revision: Option<u32>,
    /// Show what the rollback would change, and whether it would be refused, without requesting it.
    #[arg(
        long, value_name = "BOOL", num_args = 0..=1, require_equals = true, action = clap::ArgAction::Set,
        default_value = "false", default_missing_value = "true", value_parser = dry_run, hide_default_value = true
    )]
    pub dry_run: bool,
    /// Wait until the objects are restored and ready. Without it, a rollback by the operator is only requested.
    #[arg(
        long, value_name = "BOOL", num_args = 0..=1, require_equals = true, action = clap::ArgAction::Set,
        default_value = "false", default_missing_value = "true", value_parser = wait, hide_default_value = true
    )]
    pub wait: bool,
    /// How long to wait.
    #[arg(long, default_value = "5m", value_name = "DURATION", value_parser = duration)]
    pub timeout: Duration,
    /// Output format.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: Listing,
    /// Overwrite the fields that other managers own.
    #[arg(long)]
    pub force_conflicts: bool,
    #[command(flatten)]
    pub history: HistoryFlags,
    /// Do not ask for confirmation. With an operator, the command asks only if it gets no plan.
    #[arg(short, long)]
    pub yes: bool,
    /// With --yes, also confirm the deletion of PVCs, Namespaces and CRDs.
    #[arg(long, help_heading = WITHOUT_OPERATOR)]
    pub allow_data_loss: bool,
    /// Skip Helm hooks, and beforeApply and onFailure hooks.
    #[arg(long, help_heading = WITHOUT_OPERATOR)]
    pub no_hooks: bool,
    /// The installed package, if it has beforeApply or onFailure hooks of its own.
    #[arg(long, value_name = "PACKAGE", help_heading = WITHOUT_OPERATOR)]
    pub package: Option<PathBuf>,
    /// The Pod Security level that Pods must meet. Default: baseline.
    #[arg(long, value_enum, value_name = "LEVEL", help_heading = WITHOUT_OPERATOR)]
    pub pod_security: Option<PodSecurityLevel>,
    /// Grant only this (YAML file: one grant, as in the operator configuration) instead of what the revision needs.
    #[arg(long, value_name = "FILE", conflicts_with = "pod_security", help_heading = WITHOUT_OPERATOR)]
    pub grants: Option<PathBuf>,
    /// Where the chart of --package comes from.
    #[command(flatten)]
    pub source: ChartSource,
}
