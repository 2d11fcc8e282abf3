//! The arguments of `barbless eject`.

use std::time::Duration;

use barbless_engine::flags::duration;
use clap::Args;

use super::Connection;

/// `barbless eject`
#[derive(Debug, Args)]
#[command(after_help = "If the command is interrupted, run it again.")]
pub struct Eject {
    /// The Application, or the release. It need not have an Application.
    #[arg(value_name = "[NAMESPACE/]NAME")]
    pub name: String,
    /// Namespace of the release. Default: $BARBLESS_NAMESPACE, $HELM_NAMESPACE, or that of the context.
    #[arg(short, long)]
    pub namespace: Option<String>,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    pub yes: bool,
    /// Show what would stop and check the permissions, but change nothing.
    #[arg(long)]
    pub dry_run: bool,
    /// Remove the Application's finalizer instead of waiting for the operator. Use this only if no operator is running.
    #[arg(long)]
    pub remove_finalizer: bool,
    /// How long to wait for the operator to release the Application.
    #[arg(long, default_value = "2m", value_name = "DURATION", value_parser = duration)]
    pub timeout: Duration,
    /// The cluster.
    #[command(flatten)]
    pub connection: Connection,
}
