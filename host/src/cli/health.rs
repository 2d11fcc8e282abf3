//! `barbless health`, and the configuration of health checks that several commands share.

use std::path::PathBuf;

use barbless_engine::health::args::HealthChecks;
use clap::Args;

use super::Output;

/// `barbless health`
#[derive(Debug, Args)]
#[command(
    after_help = "Of an application, its status.health is shown. With --component or an option for health checks, the \
                  objects of its release are fetched and judged here instead."
)]
pub struct Health {
    /// Name of the application, or NAMESPACE/NAME.
    #[arg(required_unless_present = "file", conflicts_with = "file")]
    pub application: Option<String>,
    /// Judge the manifests in this file (YAML or JSON, several documents or a List; `-` for standard input).
    #[arg(short, long, value_name = "FILE")]
    pub file: Vec<PathBuf>,
    /// Namespace of the application; that of the context unless given.
    #[arg(short, long, env = "BARBLESS_NAMESPACE")]
    pub namespace: Option<String>,
    /// Kubeconfig of the cluster; that of KUBECONFIG or of the user unless given.
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// Context of the kubeconfig.
    #[arg(long, value_name = "NAME")]
    pub context: Option<String>,
    /// Ask this component too, which exports assess-health; may be given several times.
    #[arg(long, value_name = "FILE")]
    pub component: Vec<PathBuf>,
    /// End with exit code 7 if the result is worse than Healthy.
    #[arg(long)]
    pub check: bool,
    /// How the result is printed.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: Output,
    /// The custom checks.
    #[command(flatten)]
    pub checks: HealthChecks,
}
