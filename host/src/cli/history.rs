//! Commands over what has run, and over what should come of a run.

use std::path::PathBuf;

use clap::builder::{OsStringValueParser, TypedValueParser as _};
use clap::{Args, ValueEnum};

/// Output format of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Listing {
    /// Human-readable table.
    Table,
    /// Table with more columns.
    Wide,
    /// JSON.
    Json,
    /// YAML.
    Yaml,
}

/// Which of the recorded runs.
#[derive(Debug, Args)]
pub struct Selection {
    /// Folder in which `barbless dev --data-dir` stores its records. Default: query the operator in the cluster.
    #[arg(long, env = "BARBLESS_DATA_DIR", value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// Only releases in this namespace.
    #[arg(short, long, value_name = "NAMESPACE")]
    pub namespace: Option<String>,
    /// Only runs of this hook.
    #[arg(long, value_name = "HOOK")]
    pub hook: Option<String>,
    /// Only the run with this ID.
    #[arg(long, value_name = "RUN")]
    pub run: Option<u64>,
    /// Applications in all namespaces, not only the namespace of the current context.
    #[arg(short = 'A', long, conflicts_with = "namespace")]
    pub all_namespaces: bool,
    /// The cluster; takes precedence over --data-dir.
    #[command(flatten)]
    pub connection: super::Connection,
}

/// `barbless runs`
#[derive(Debug, Args)]
#[command(
    after_help = "Without a run ID, the recorded runs are listed, oldest first. It is safe to read a folder that a running \
         `barbless dev` uses."
)]
pub struct Runs {
    /// A run ID, to describe it; or a release, as `NAME` or `NAMESPACE/NAME`, to list its runs.
    #[arg(value_name = "RUN|[NAMESPACE/]NAME")]
    pub what: Option<String>,
    /// Which runs.
    #[command(flatten)]
    pub selection: Selection,
    /// Only runs that failed.
    #[arg(long)]
    pub failed: bool,
    /// Do not print table headers.
    #[arg(long)]
    pub no_headers: bool,
    /// Show the contents of Secrets and other redacted values.
    #[arg(long)]
    pub show_secrets: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: Listing,
}

/// `barbless logs`
#[derive(Debug, Args)]
#[command(
    after_help = "With -o json each line of the log is one JSON document on a line of its own; with -o yaml, one YAML \
                        document."
)]
pub struct Logs {
    /// A run ID, or a release as `NAME` or `NAMESPACE/NAME`. Default: all runs.
    #[arg(value_name = "RUN|[NAMESPACE/]NAME")]
    pub what: Option<String>,
    /// Which runs.
    #[command(flatten)]
    pub selection: Selection,
    /// Show only this many of the most recent lines.
    #[arg(long, value_name = "N")]
    pub tail: Option<usize>,
    /// Keep printing the logs of runs as they end.
    #[arg(short, long)]
    pub follow: bool,
    /// Show redacted values.
    #[arg(long)]
    pub show_secrets: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: Listing,
}

/// `barbless replay`
#[derive(Debug, Args)]
#[command(
    after_help = "The hook runs again with the inputs of the recorded run: trigger, attempt, values, settings, snapshots, \
         time, seed. Its operations are not applied.\nExit code 0 if the result is identical, bit for bit, and 3 if \
         not."
)]
pub struct Replay {
    /// The run ID, as shown by `barbless runs`.
    pub run: u64,
    /// The release of the run, or module/NAME. Default: any release in the namespace.
    #[arg(value_name = "[NAMESPACE/]NAME")]
    pub application: Option<String>,
    /// Namespace of the release. Default: $BARBLESS_NAMESPACE, $HELM_NAMESPACE, or that of the context.
    #[arg(short, long)]
    pub namespace: Option<String>,
    /// Folder in which `barbless dev --data-dir` stores its records. Default: query the operator, which needs the RBAC verb
    /// `reveal`.
    #[arg(long, env = "BARBLESS_DATA_DIR", value_name = "DIR", default_value = "", hide_default_value = true,
        value_parser = OsStringValueParser::new().map(PathBuf::from))]
    pub data_dir: PathBuf,
    /// Run this component instead of the recorded one.
    #[arg(long, value_name = "NEW.wasm")]
    pub component: Option<PathBuf>,
    /// Folder of the package, searched for the component if the records do not contain it.
    #[arg(long, value_name = "DIR")]
    pub package: Option<PathBuf>,
    /// Show differences line by line.
    #[arg(long)]
    pub diff: bool,
    /// Write a test case for `barbless test` to this file, or append it to the existing cases: the recorded input with
    /// the replayed result. Secrets are not redacted.
    #[arg(long, value_name = "FILE")]
    pub save_fixture: Option<PathBuf>,
    /// Show the contents of Secrets and other redacted values.
    #[arg(long)]
    pub show_secrets: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: super::Output,
    /// Limits of hooks.
    #[command(flatten)]
    pub limits: barbless_engine::flags::Limits,
    /// The cluster; takes precedence over --data-dir.
    #[command(flatten)]
    pub connection: super::Connection,
}

/// `barbless test`
#[derive(Debug, Args)]
#[command(
    after_help = "The cases are in PACKAGE/tests/*.yaml, and in NAME.test.yaml beside each attached file. A file has \
         a list `cases`, each with a `name`, a `hook`, input such as `settings` or `rendered`, and `expect`. \
         `barbless replay --save-fixture` writes one.\nExit code 0 if all pass, \
         7 if one fails, 2 if a test file is invalid, 5 if there are none."
)]
pub struct Test {
    /// Folder of the package. With --attach, there need be none.
    #[arg(default_value = ".")]
    pub package: PathBuf,
    /// Only cases whose name contains one of these.
    pub names: Vec<String>,
    /// Run the health_test.yaml files of this folder of health checks, such as a checkout of Argo CD, instead.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["package", "names", "junit", "update", "grants", "attach"])]
    pub health: Option<PathBuf>,
    /// Write a JUnit XML report to this file.
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
    /// Update the expectations of the cases to match the actual results.
    #[arg(long)]
    pub update: bool,
    /// Grant only this (YAML file: one grant, as in the operator configuration) instead of everything that the package
    /// requests.
    #[arg(long, value_name = "FILE")]
    pub grants: Option<PathBuf>,
    /// Output format.
    #[arg(short, long, value_enum, default_value = "table")]
    pub output: super::Output,
    /// Limits of hooks.
    #[command(flatten)]
    pub limits: barbless_engine::flags::Limits,
    /// Its attachments.
    #[command(flatten)]
    pub attachments: super::AttachFlags,
}
