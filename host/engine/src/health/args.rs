//! The flags that configure health checks, shared by several commands.

use std::path::PathBuf;
use std::time::Duration;

use barbless_health::Compatibility;
use clap::Args;

use crate::flags::duration;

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
