//! The flags that messages advise exist on their commands.

use std::path::Path;

use barbless::cli::Cli;
use clap::{Command, CommandFactory as _};

use crate::support::root;

fn has_flag(command: &Command, flag: &str) -> bool {
    command
        .get_arguments()
        .any(|it| it.get_long() == Some(flag) || it.get_all_aliases().unwrap_or_default().contains(&flag))
}

fn sources(folder: &Path) -> Vec<String> {
    let paths = std::fs::read_dir(folder).unwrap().map(|it| it.unwrap().path());
    let is_skipped =
        |path: &Path| ["tests", "benches", "target", "node_modules"].iter().any(|it| path.file_stem().unwrap() == *it);
    let texts = paths.filter(|it| !is_skipped(it)).flat_map(|path| match path.extension() {
        _ if path.is_dir() => sources(&path),
        Some(extension) if extension == "rs" => vec![std::fs::read_to_string(path).unwrap()],
        _ => Vec::new(),
    });
    texts.collect()
}

#[test]
fn each_command_line_in_the_source_has_only_flags_of_its_command() {
    let mut program = Cli::command();
    program.build();
    let (mut checked, mut unknown) = (0, Vec::new());
    for source in sources(&root().join("host")) {
        for rest in source.split("barbless ").skip(1) {
            let line = rest.split(['`', '"', ';', ',', ':', '|', '\\', '\n']).next().unwrap();
            let mut command = &program;
            for word in line.split(' ') {
                command = command.find_subcommand(word).unwrap_or(command);
                if command.get_name() == program.get_name() {
                    break;
                }
                let Some(flag) = word.strip_prefix("--") else { continue };
                let flag = flag.split(|it: char| !it.is_ascii_alphanumeric() && it != '-').next().unwrap();
                checked += 1;
                unknown.extend((!has_flag(command, flag)).then(|| format!("barbless {line}")));
            }
        }
    }
    assert!(checked > 50 && unknown.is_empty(), "{checked} flags, of which these do not exist: {unknown:#?}");
}

#[test]
fn a_command_that_queries_the_operator_has_the_flags_of_those_errors() {
    let program = Cli::command();
    let commands = Vec::from_iter(program.get_subcommands().filter(|it| has_flag(it, "operator-namespace")));
    assert!(commands.iter().any(|it| it.get_name() == "plan"));
    for command in commands {
        for flag in ["operator-address", "operator-token-file", "request-timeout", "kubeconfig", "context"] {
            assert!(has_flag(command, flag), "{} lacks --{flag}", command.get_name());
        }
    }
}
