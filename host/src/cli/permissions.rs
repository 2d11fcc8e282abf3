//! Arguments of `barbless permissions`.

use std::path::PathBuf;

use clap::Args;

/// `barbless permissions`
#[derive(Debug, Args)]
#[non_exhaustive]
#[command(after_help = "Prints what the package declares, followed by what else its templates, crds/, lookup calls, \
                        bindings and lifecycle hooks need with these settings. No cluster is contacted.")]
pub struct Permissions {
    /// Folder of the package or Helm chart, or a chart archive (.tgz).
    pub package: PathBuf,
    /// Add the missing permissions to the manifest. A bare chart gets a package.yaml.
    #[arg(long)]
    pub write: bool,
    /// Settings of the application (YAML or JSON file). Default: those of dev.yaml, before and after its change.
    #[arg(short = 'f', long, value_name = "FILE")]
    pub settings: Option<PathBuf>,
    /// Namespace of the application. Default: one that the package does not name.
    #[arg(short, long)]
    pub namespace: Option<String>,
    /// Name of the application. Default: the name of the package.
    #[arg(long)]
    pub name: Option<String>,
    /// The platform (YAML file: `version`, `modules`, `values`). Default: `platform` of dev.yaml.
    #[arg(long, value_name = "FILE")]
    pub platform: Option<PathBuf>,
    /// Limits of hooks.
    #[command(flatten)]
    pub limits: barbless_engine::flags::Limits,
}
