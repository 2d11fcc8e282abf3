//! The flags with which `plan`, `render` and `lint` read Applications from files.

use std::path::PathBuf;

use clap::{Arg, ArgMatches, Args, Command, Error, FromArgMatches};

/// The arguments that have an effect beside `--manifests`. The others would contradict the manifests.
const COMPATIBLE: [&str; 17] = [
    "package",
    "namespace",
    "platform",
    "limit",
    "kubeconfig",
    "context",
    "operator_namespace",
    "no_cluster",
    "prune",
    "show_secrets",
    "timeout",
    "output",
    "strict",
    "kube_version",
    "api_versions",
    "include_crds",
    "skip_tests",
];

/// `--manifests`. It must be the last field of its command, because it looks at the other arguments.
#[derive(Debug, Clone, Default)]
pub(crate) struct ManifestsFlag {
    pub(crate) paths: Vec<PathBuf>,
}

impl Args for ManifestsFlag {
    fn augment_args(command: Command) -> Command {
        let others = command.get_arguments().map(Arg::get_id).filter(|it| !COMPATIBLE.contains(&it.as_str()));
        // A variable may be set for all commands.
        let has_variable = |id: &&clap::Id| {
            command.get_arguments().any(|it| it.get_id() == *id && it.get_env().and_then(std::env::var_os).is_some())
        };
        let argument = Arg::new("manifests")
            .long("manifests")
            .value_name("PATH")
            .value_parser(clap::value_parser!(PathBuf))
            .action(clap::ArgAction::Append)
            .help_heading(None)
            .conflicts_with_all(others.filter(|id| !has_variable(id)))
            .help("Use the Applications in this file or folder, or `-` for standard input. PACKAGE is then the folder of the packages without a repository");
        command.arg(argument)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for ManifestsFlag {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        Ok(Self { paths: matches.get_many("manifests").into_iter().flatten().cloned().collect() })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        self.paths.extend(Self::from_arg_matches(matches)?.paths);
        Ok(())
    }
}
