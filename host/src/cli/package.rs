//! `barbless package`

use std::path::PathBuf;

use clap::{Args, Subcommand};

/// What to do with a bundle.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Build the hooks of a package, check it, and add its bundle to an OCI layout.
    Build(Build),
    /// Publish a package, or all bundles of an OCI layout, in a registry.
    Push(Push),
    /// Download a bundle, verify it, and add it to an OCI layout.
    Pull(Pull),
}

/// `barbless package build`
#[derive(Debug, Args)]
pub struct Build {
    /// Folder of the package.
    #[arg(default_value = ".")]
    pub package: PathBuf,
    /// Folder of the OCI layout; created if missing.
    #[arg(short, long, value_name = "DIR")]
    pub output: PathBuf,
    /// Include the files of a chart that usually hold credentials, such as .env.
    #[arg(long)]
    pub include_sensitive_files: bool,
}

/// `barbless package push`
#[derive(Debug, Args)]
pub struct Push {
    /// Folder of a package whose hooks are built, or of an OCI layout.
    pub source: PathBuf,
    /// HOST/PATH, as in spec.registry.repo of a PackageRepository.
    pub registry: String,
    /// Point this release channel to the version; may be repeated.
    #[arg(long, value_name = "NAME")]
    pub channel: Vec<String>,
    /// Overwrite a version that already exists in the registry with different content.
    #[arg(long)]
    pub force: bool,
    /// Include the files of a chart that usually hold credentials, such as .env.
    #[arg(long)]
    pub include_sensitive_files: bool,
    /// How the registry is reached.
    #[command(flatten)]
    pub login: Login,
}

/// `barbless package pull`
#[derive(Debug, Args)]
pub struct Pull {
    /// HOST/PATH/PACKAGE:VERSION, optionally with @DIGEST; or a release channel instead of the version.
    pub reference: String,
    /// Folder of the OCI layout; created if missing.
    #[arg(short, long, value_name = "DIR")]
    pub output: PathBuf,
    /// Write the files of the package into an empty folder instead.
    #[arg(long)]
    pub unpack: bool,
    /// How the registry is reached.
    #[command(flatten)]
    pub login: Login,
}

/// How a registry is reached.
#[derive(Debug, Args)]
pub struct Login {
    /// Registry username. Default: the credentials or the credential helper in config.json in $DOCKER_CONFIG or ~/.docker.
    #[arg(short, long, requires = "password_stdin")]
    pub username: Option<String>,
    /// Read the password from standard input.
    #[arg(long, requires = "username")]
    pub password_stdin: bool,
    /// Use HTTP without TLS.
    #[arg(long)]
    pub plain_http: bool,
    /// Also trust the CA certificates in this PEM file.
    #[arg(long, value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
}
