//! Starts the `barbless` binary, isolated from the developer's environment.

use std::process::{Command, Output};

use rustix::process::{Pid, Signal, kill_process};

use super::{built, guests, root};

/// Prefixes of the variables that select a cluster, a user, a namespace or an operator.
const REMOVED_VARIABLES: [&str; 5] =
    ["HELM_", "KUBECONFIG", "KUBERNETES_SERVICE_", "BARBLESS_NAMESPACE", "BARBLESS_OPERATOR_"];

/// A command that does not inherit [`REMOVED_VARIABLES`]. A test can still set them.
pub(crate) fn isolated_command(program: &str) -> Command {
    let mut command = Command::new(program);
    for (name, _) in std::env::vars_os() {
        if REMOVED_VARIABLES.iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
            command.env_remove(name);
        }
    }
    // Hides ~/.kube/config.
    command.env("KUBECONFIG", "/dev/null");
    command
}

pub(crate) fn barbless_command() -> Command {
    let mut command = isolated_command(env!("CARGO_BIN_EXE_barbless"));
    command.env(guests::TARGET_DIR, guests::target_dir());
    command
}

pub(crate) fn async_barbless_command() -> tokio::process::Command {
    barbless_command().into()
}

/// Runs the program in the folder of the repository. An example or a guest among the arguments is built first.
pub(crate) fn barbless(arguments: &[&str]) -> Output {
    for argument in arguments {
        built(argument);
    }
    barbless_command()
        .args(arguments)
        .current_dir(root())
        .env("XDG_CACHE_HOME", env!("CARGO_TARGET_TMPDIR"))
        .output()
        .unwrap()
}

/// Sends SIGTERM to a process.
pub(crate) fn terminate(id: u32) {
    kill_process(Pid::from_raw(id.cast_signed()).unwrap(), Signal::TERM).unwrap();
}

pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
