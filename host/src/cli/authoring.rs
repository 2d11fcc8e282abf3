//! The arguments of `new`, `lint`, `types` and `post-render`.

use std::path::PathBuf;

/// `barbless new`
#[derive(Debug, clap::Args)]
pub struct New {
    /// Folder to create. Its last part is the name of the package.
    #[arg(value_name = "NAME")]
    pub folder: PathBuf,
    /// Language of the hook.
    #[arg(long, value_enum, default_value = "rust")]
    pub lang: Language,
    /// Start from a copy of this Helm chart (folder or .tgz).
    #[arg(long, value_name = "CHART", conflicts_with = "module")]
    pub from_chart: Option<PathBuf>,
    /// Create a module instead of an application package.
    #[arg(long)]
    pub module: bool,
    /// Follow Deckhouse's rules for application packages: objects are named `d8a-NAME-…`, and `.Release.Name` is `NAMESPACE.NAME`.
    #[arg(long, conflicts_with_all = ["module", "from_chart"])]
    pub deckhouse: bool,
}

/// A language of hooks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Language {
    /// With barbless-sdk.
    Rust,
    /// With Deckhouse's module-sdk.
    Go,
    /// With the deckhouse library.
    Python,
    /// With the built-in SDK.
    Typescript,
}

/// `barbless lint`
#[derive(Debug, clap::Args)]
pub struct Lint {
    /// Folder of the package or Helm chart; a chart archive (.tgz);
    /// `oci://HOST/PATH/NAME[:TAG]`, a chart name with --repo, `REPO/NAME` as in Helm, or the URL of an archive.
    #[arg(default_value = ".")]
    pub package: PathBuf,
    /// Fail on warnings too.
    #[arg(long)]
    pub strict: bool,
    /// Settings, as with --values. Default without any value flag: those of dev.yaml, before and after its change.
    #[arg(long, value_name = "FILE")]
    pub settings: Option<PathBuf>,
    /// The platform (YAML file: `version`, `modules`, `values`). Default: `platform` of dev.yaml.
    #[arg(long, value_name = "FILE")]
    pub platform: Option<PathBuf>,
    /// Limits of hooks.
    #[command(flatten)]
    pub limits: barbless_engine::flags::Limits,
    /// Its attachments.
    #[command(flatten)]
    pub attachments: super::AttachFlags,
    #[command(flatten)]
    pub(crate) source: super::ChartSource,
    #[command(flatten)]
    pub(crate) values: super::ValueFlags,
    #[command(flatten)]
    pub(crate) manifests: super::manifests::ManifestsFlag,
}

/// `barbless types`
#[derive(Debug, clap::Args)]
pub struct Types {
    /// Folder of the scripts.
    #[arg(default_value = ".")]
    pub folder: PathBuf,
}

/// `barbless post-render`
#[derive(Debug, clap::Args)]
#[command(
    mut_arg("attach", |it| it.required(true).help("A JavaScript or TypeScript file, or a YAML file with `patches`, `hooks` and `extensions`")),
    after_help = "The input is a YAML stream, or the ResourceList of a KRM function. No cluster is contacted.\nExample: helm \
                  template web ./chart | barbless post-render --attach team.js"
)]
pub struct PostRender {
    /// Namespace of the release. Default: $HELM_NAMESPACE. Without either, a script that reads it fails.
    #[arg(short, long, env = "BARBLESS_NAMESPACE")]
    pub namespace: Option<String>,
    /// Name of the release. Without it, a script that reads the name fails.
    #[arg(long)]
    pub name: Option<String>,
    /// The patches and hooks.
    #[command(flatten)]
    pub attachments: super::AttachFlags,
    /// Limits of hooks.
    #[command(flatten)]
    pub limits: barbless_engine::flags::Limits,
}
