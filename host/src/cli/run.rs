//! The arguments of `barbless run`.

use std::path::PathBuf;
use std::time::Duration;

use barbless_engine::flags::duration;
use clap::Args;

use super::install::WITHOUT_OPERATOR;
use super::{ChartSource, Connection, Output, PodSecurityLevel};

/// Run an action of a release, or list its actions.
#[derive(Debug, Args)]
pub struct RunAction {
    /// The release.
    #[arg(value_name = "[NAMESPACE/]NAME")]
    pub application: String,
    /// The action: NAME or ATTACHMENT:NAME. Without it, the actions are listed.
    pub action: Option<String>,
    /// Namespace of the release. Default: $BARBLESS_NAMESPACE, $HELM_NAMESPACE, or that of the context.
    #[arg(short, long)]
    pub namespace: Option<String>,
    /// A parameter of the action; can be repeated. The value is JSON unless the parameter is a string.
    #[arg(long = "param", value_name = "NAME=VALUE", requires = "action")]
    pub parameters: Vec<String>,
    /// Show what the action would do, and change nothing.
    #[arg(long, requires = "action")]
    pub dry_run: bool,
    /// Let the action delete PVCs, Namespaces and CRDs.
    #[arg(long, requires = "action")]
    pub allow_data_loss: bool,
    /// Start even while the release is being applied, or a Helm hook such as a migration is running.
    #[arg(long, requires = "action")]
    pub force: bool,
    /// Cancel the request with this ID. What it has created stays.
    #[arg(long, value_name = "ID", conflicts_with_all = ["action", "package"])]
    pub cancel: Option<String>,
    /// How long to wait. An operator continues the action after that.
    #[arg(long, default_value = "5m", value_name = "DURATION", value_parser = duration)]
    pub timeout: Duration,
    /// Output format.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: Output,
    /// The installed chart or package.
    #[arg(long, value_name = "PACKAGE", help_heading = WITHOUT_OPERATOR)]
    pub package: Option<PathBuf>,
    /// Do not ask for confirmation.
    #[arg(short, long, help_heading = WITHOUT_OPERATOR)]
    pub yes: bool,
    /// The Pod Security level that the Pods of the action must meet. Default: baseline.
    #[arg(long, value_enum, value_name = "LEVEL", requires = "package", help_heading = WITHOUT_OPERATOR)]
    pub pod_security: Option<PodSecurityLevel>,
    /// Grant only this to the action (YAML file: one grant, as in the operator configuration).
    #[arg(long, value_name = "FILE", requires = "package", conflicts_with = "pod_security", help_heading = WITHOUT_OPERATOR)]
    pub grants: Option<PathBuf>,
    /// Record the run in this folder, for `barbless runs` and `barbless replay`.
    #[arg(long, value_name = "DIR", requires = "package", help_heading = WITHOUT_OPERATOR)]
    pub data_dir: Option<PathBuf>,
    /// Where the chart of --package comes from.
    #[command(flatten)]
    pub source: ChartSource,
    /// The cluster.
    #[command(flatten)]
    pub connection: Connection,
}
