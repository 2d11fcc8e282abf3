//! Tells a `--namespace` that was typed from the default of a released field, which cannot become optional.

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, Error, FromArgMatches};

/// Whether `--namespace` is on the command line. It must precede the field `namespace`, which consumes the match.
#[derive(Debug, Clone, Copy, Default)]
pub struct NamespaceFlag {
    is_typed: bool,
}

impl NamespaceFlag {
    /// The value of the field `namespace`, unless it is only the default.
    pub(crate) fn given(self, namespace: &str) -> Option<&str> {
        (self.is_typed || !matches!(namespace, "default" | "")).then_some(namespace)
    }
}

impl FromArgMatches for NamespaceFlag {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        Ok(Self { is_typed: matches.value_source("namespace") == Some(ValueSource::CommandLine) })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        self.is_typed |= Self::from_arg_matches(matches)?.is_typed;
        Ok(())
    }
}

impl Args for NamespaceFlag {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}
