//! Helm's flags for where a chart comes from, and for its values.

use std::fmt;
use std::path::PathBuf;

use clap::{Arg, ArgAction, Args};

const SOURCE: &str = "Chart source";
const VALUES: &str = "Value flags";

// No doc comment: clap would make it the description of the commands that include this.
// Here `--version` is the chart's, so only `-V` prints that of the program.
#[derive(Clone, Default, Args)]
#[command(
    disable_version_flag = true,
    arg = Arg::new("print_version").short('V').action(ArgAction::Version).help("Print the version of Barbless")
)]
pub struct ChartSource {
    /// URL of the chart repository that has the chart.
    #[arg(long, value_name = "URL", help_heading = SOURCE)]
    pub repo: Option<String>,
    /// Version of the chart, or a range such as `^1.2`. Default: the newest that is not a pre-release.
    #[arg(id = "chart_version", long = "version", value_name = "VERSION", help_heading = SOURCE)]
    pub version: Option<String>,
    /// Without --version, consider pre-releases too.
    #[arg(long, help_heading = SOURCE)]
    pub devel: bool,
    /// Username for the repository or registry. Default: the login that Helm or Docker has stored.
    #[arg(long, help_heading = SOURCE)]
    pub username: Option<String>,
    /// Password for the repository or registry. Other users of this machine can see it; prefer --password-stdin.
    #[arg(long, requires = "username", help_heading = SOURCE)]
    pub password: Option<String>,
    /// Read the password from standard input.
    #[arg(long, requires = "username", conflicts_with = "password", help_heading = SOURCE)]
    pub password_stdin: bool,
    /// Use HTTP without TLS for an `oci://` registry.
    #[arg(long, help_heading = SOURCE)]
    pub plain_http: bool,
    /// Also trust the CA certificates in this PEM file.
    #[arg(long, value_name = "FILE", help_heading = SOURCE)]
    pub ca_file: Option<PathBuf>,
}

impl ChartSource {
    /// Whether none of the flags is given.
    pub(crate) fn is_empty(&self) -> bool {
        let texts = [&self.repo, &self.version, &self.username];
        texts.iter().all(|it| it.is_none()) && self.ca_file.is_none() && !self.devel && !self.plain_http
    }
}

/// Omits the password, and the URL, which may contain one.
impl fmt::Debug for ChartSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChartSource").field("version", &self.version).finish_non_exhaustive()
    }
}

// No doc comment, for the same reason. `crate::value_flags` reads the values.
#[derive(Debug, Clone, Default, Args)]
pub struct ValueFlags {
    /// Values of a chart, or settings of a package (YAML or JSON files or URLs, `-` for standard input; later ones win).
    #[arg(short = 'f', long = "values", value_name = "FILE", help_heading = VALUES)]
    pub values: Vec<PathBuf>,
    /// Set values (`a.b=1,c[0]=x,d={y,z}`); numbers, booleans and null keep their types.
    #[arg(long, value_name = "KEY=VALUE", help_heading = VALUES)]
    pub set: Vec<String>,
    /// Set string values (`key=value,...`).
    #[arg(long, value_name = "KEY=TEXT", help_heading = VALUES)]
    pub set_string: Vec<String>,
    /// Set JSON values (`key=json,...`), or pass one JSON object.
    #[arg(long, value_name = "KEY=JSON", help_heading = VALUES)]
    pub set_json: Vec<String>,
    /// Set values from the contents of files (`key=path,...`).
    #[arg(long, value_name = "KEY=FILE", help_heading = VALUES)]
    pub set_file: Vec<String>,
    /// Set one literal string value (`key=value`), without parsing the value.
    #[arg(long, value_name = "KEY=TEXT", help_heading = VALUES)]
    pub set_literal: Vec<String>,
}

impl ValueFlags {
    /// Whether none of the flags is given.
    pub(crate) fn is_empty(&self) -> bool {
        let lists = [&self.set, &self.set_string, &self.set_json, &self.set_file, &self.set_literal];
        self.values.is_empty() && lists.iter().all(|it| it.is_empty())
    }

    /// These flags after the file of `--settings`.
    pub(crate) fn after(&self, settings: Option<&PathBuf>) -> Self {
        Self { values: settings.into_iter().chain(&self.values).cloned().collect(), ..self.clone() }
    }
}

// No doc comment, for the same reason. `crate::attach_flags` reads the files.
#[derive(Debug, Clone, Default, Args)]
pub struct AttachFlags {
    /// Attach hooks to the chart: a JavaScript, TypeScript or .wasm file, or a YAML file with `patches`, `hooks` and `extensions`
    /// as in an Application. The files together replace the attachments that the release has.
    #[arg(long, value_name = "FILE")]
    pub attach: Vec<PathBuf>,
}
