//! The overview that `barbless --help` prints. clap cannot group subcommands.

/// A title, and commands with one line each.
type Group = (&'static str, &'static [(&'static str, &'static str)]);

const GROUPS: [Group; 6] = [
    (
        "Install charts and packages",
        &[
            ("install", "Install a Helm chart or a package"),
            ("upgrade", "Change the version or the values of a release"),
            ("uninstall", "Remove a release"),
            ("get", "List releases, or print the values, manifest or notes of one [alias: list]"),
            ("history", "List the revisions of a release, or show what one changed"),
            ("rollback", "Restore an earlier revision"),
            ("eject", "Hand a release over to Helm"),
        ],
    ),
    (
        "Try them without changing a cluster",
        &[
            ("dev", "Run a chart or package against a built-in Kubernetes API"),
            ("plan", "Show what an install or upgrade would do"),
            ("render", "Render the templates [alias: template]"),
            ("post-render", "Edit the manifests of Helm or Kustomize with patches and hooks"),
            ("permissions", "Print the permissions that a chart or package needs"),
        ],
    ),
    (
        "Write packages",
        &[
            ("new", "Create a package with a hook, a template and a test"),
            ("build", "Build its hooks"),
            ("test", "Run its test cases"),
            ("lint", "Check its files"),
            ("types", "Write the types for JavaScript and TypeScript hooks"),
            ("package", "Build, push and pull it as an OCI image"),
        ],
    ),
    (
        "Set up",
        &[
            ("operator", "Run the operator"),
            ("crds", "Print its CRDs"),
            ("devcluster", "Serve the built-in Kubernetes API for kubectl and other clients"),
            ("completions", "Print a shell completion script"),
        ],
    ),
    (
        "Watch and unblock releases",
        &[
            ("ui", "Serve the web UI on this machine"),
            ("status", "Show the state and conditions of a release"),
            ("why", "Explain why it is not ready, and what to run next"),
            ("tree", "Show its objects and their health"),
            ("approve", "Review and approve its permissions, or a deletion of data"),
            ("run", "Run one of its actions, such as a backup"),
            ("retry", "Retry its failed tasks now"),
            ("skip", "Skip some of its hooks"),
        ],
    ),
    (
        "Debug",
        &[
            ("runs", "List hook runs, or describe one"),
            ("logs", "Print the logs of hooks"),
            ("replay", "Repeat a recorded run, and compare the results"),
            ("health", "Assess the health of a release, or of manifests"),
            ("debug", "Show the operator's queues, snapshots and state, or describe a component"),
        ],
    ),
];

const EXAMPLES: &str = "  # Try a chart with your script, without a cluster
  barbless dev ./chart --attach hook.js

  # Install both, and find out why the release is not ready
  barbless install web ./chart -n web --create-namespace --attach hook.js
  barbless why web/web

  # Start a package of your own
  barbless new shop --lang typescript && barbless dev shop";

/// For `help_template`.
pub(super) fn template() -> String {
    let heading = *clap::builder::Styles::default().get_header();
    let mut text = "{about}\n\n{usage-heading} {usage}\n".to_owned();
    for (title, commands) in GROUPS {
        text += &format!("\n{heading}{title}:{heading:#}\n");
        text.extend(commands.iter().map(|(name, summary)| format!("  {name:<13}{summary}\n")));
    }
    text + &format!(
        "\n{heading}Examples:{heading:#}\n{EXAMPLES}\n\n{heading}Options:{heading:#}\n{{options}}{{after-help}}"
    )
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory as _, Parser as _};

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn every_command_is_in_one_group() {
        let cli = Cli::command();
        let mut commands = Vec::from_iter(cli.get_subcommands().filter(|it| !it.is_hide_set()).map(|it| it.get_name()));
        let mut listed = Vec::from_iter(GROUPS.iter().flat_map(|it| it.1).map(|it| it.0));
        commands.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, commands);
    }

    #[test]
    fn the_examples_are_valid_commands() {
        for line in EXAMPLES.lines().filter(|it| it.trim_start().starts_with("barbless")).flat_map(|it| it.split("&&"))
        {
            assert_eq!(Cli::try_parse_from(line.split_whitespace()).err().map(|it| it.to_string()), None);
        }
    }

    #[test]
    fn the_package_defaults_to_the_current_folder() {
        let cli = Cli::command();
        let commands = cli.get_subcommands().flat_map(|it| it.get_subcommands().chain([it]));
        let packages =
            Vec::from_iter(commands.flat_map(|it| it.get_positionals()).filter(|it| it.get_id() == "package"));
        assert_eq!(packages.len(), 8);
        assert!(packages.iter().all(|it| it.get_default_values() == ["."]));
    }
}
