//! Arguments of `barbless permissions`.

use std::path::PathBuf;

use clap::Args;

use super::{ChartSource, ValueFlags};

/// `barbless permissions`
#[derive(Debug, Clone, Default, Args)]
#[command(after_help = "Prints what the package declares, followed by what else its templates, crds/, lookup calls, \
                        bindings and lifecycle hooks need with these settings. No cluster is contacted.")]
pub struct Permissions {
    /// Folder of the package or Helm chart; a chart archive (.tgz);
    /// `oci://HOST/PATH/NAME[:TAG]`, a chart name with --repo, `REPO/NAME` as in Helm, or the URL of an archive.
    #[arg(default_value = ".")]
    pub package: PathBuf,
    /// Add the missing permissions to the manifest and to attached scripts. Without --attach, a bare chart gets a
    /// package.yaml.
    #[arg(long)]
    pub write: bool,
    /// Settings of the release, as with --values. Default without any value flag: those of dev.yaml, before and
    /// after its change.
    #[arg(long, value_name = "FILE")]
    pub settings: Option<PathBuf>,
    /// Namespace of the release. Default: one that the package does not name.
    #[arg(short, long)]
    pub namespace: Option<String>,
    /// Name of the release. Default: the name of the package.
    #[arg(long)]
    pub name: Option<String>,
    /// The platform (YAML file: `version`, `modules`, `values`). Default: `platform` of dev.yaml.
    #[arg(long, value_name = "FILE")]
    pub platform: Option<PathBuf>,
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
    pub attachments: super::AttachFlags,
}
