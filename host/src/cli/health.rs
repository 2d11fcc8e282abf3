//! `barbless health`, and the configuration of health checks that several commands share.

use std::path::PathBuf;

use barbless_engine::health::args::HealthChecks;
use clap::Args;

use super::Output;

/// `barbless health`
#[derive(Debug, Args)]
#[command(
    after_help = "For an Application, its status.health is shown. With --component or a health check flag, the objects of its \
         release are fetched and assessed locally instead."
)]
pub struct Health {
    /// The release, or module/NAME.
    #[arg(value_name = "[NAMESPACE/]NAME", required_unless_present = "file", conflicts_with = "file")]
    pub application: Option<String>,
    /// Assess the manifests in this file (YAML or JSON, several documents or a List; `-` for standard input).
    #[arg(short, long, value_name = "FILE")]
    pub file: Vec<PathBuf>,
    /// Namespace of the release. Default: $BARBLESS_NAMESPACE, $HELM_NAMESPACE, or that of the context.
    #[arg(short, long, env = "BARBLESS_NAMESPACE")]
    pub namespace: Option<String>,
    /// Path to the kubeconfig. Default: $KUBECONFIG, or ~/.kube/config.
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// Kubeconfig context to use. Default: $HELM_KUBECONTEXT, or the current context.
    #[arg(long, alias = "kube-context", value_name = "NAME")]
    pub context: Option<String>,
    /// Also use this component, which must export assess-health; may be repeated.
    #[arg(long, value_name = "FILE")]
    pub component: Vec<PathBuf>,
    /// Exit with code 7 if the result is worse than Healthy.
    #[arg(long)]
    pub check: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: Output,
    /// The custom checks.
    #[command(flatten)]
    pub checks: HealthChecks,
    /// Limits of hooks.
    #[command(flatten)]
    pub limits: barbless_engine::flags::Limits,
}
