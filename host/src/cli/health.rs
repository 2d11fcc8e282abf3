//! `barbless health`, and the configuration of health checks that several commands share.

use std::path::PathBuf;
use std::time::Duration;

use barbless_health::Compatibility;
use clap::Args;

use super::{Output, duration};

const HEADING: &str = "Health checks";

// No doc comment: clap would make it the description of the commands that include this.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub struct HealthChecks {
    /// Custom health checks: a ConfigMap in the form of argocd-cm, or its data alone (YAML or JSON file).
    #[arg(long, env = "BARBLESS_HEALTH_CONFIG", value_name = "FILE", help_heading = HEADING)]
    pub health_config: Option<PathBuf>,
    /// Custom health checks: a folder in the form of Argo CD's resource_customizations, or one that contains it.
    #[arg(long, env = "BARBLESS_HEALTH_DIR", value_name = "DIR", help_heading = HEADING)]
    pub health_dir: Option<PathBuf>,
    /// Where Argo CD's manual and its code differ, follow the manual (`documented`, the default) or the code (`argo-cd`).
    #[arg(long, value_name = "MODE", help_heading = HEADING)]
    pub health_compatibility: Option<Compatibility>,
    /// Judge custom resources that have no check by the conditions of kstatus.
    #[arg(long, help_heading = HEADING)]
    pub health_kstatus: bool,
    /// How long a Lua script may run; 1s unless given.
    #[arg(long, value_name = "DURATION", value_parser = duration, help_heading = HEADING)]
    pub health_timeout: Option<Duration>,
    /// Mebibytes that a Lua script may allocate; 16 unless given.
    #[arg(long, value_name = "MIB", value_parser = clap::value_parser!(u16).range(1..=1024), help_heading = HEADING)]
    pub health_memory_mib: Option<u16>,
}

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
