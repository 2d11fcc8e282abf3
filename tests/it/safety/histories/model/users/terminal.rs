//! Runs the `barbless` program against the cluster of a history.

use std::process::Stdio;

use barbless_devcluster::DevCluster;
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::{Child, Command};
use tokio_util::task::AbortOnDropHandle;

use crate::support::{async_barbless_command, isolated_command, text};

/// A command asks only on a terminal. This Python program gives its arguments one.
const WITH_TERMINAL: &str = "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))";
const QUESTION: &str = "[y/N]";

pub(super) fn is_available() -> bool {
    isolated_command("python3").arg("--version").output().is_ok()
}

/// How a command ended.
pub(super) struct Finished {
    pub(super) code: Option<i32>,
    /// Has the plan.
    pub(super) stdout: String,
    pub(super) stderr: String,
}

pub(super) struct Terminal {
    folder: tempfile::TempDir,
    _server: AbortOnDropHandle<()>,
}

impl Terminal {
    pub(super) async fn new(api: axum::Router) -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let folder = tempfile::tempdir().unwrap();
        let kubeconfig = DevCluster::kubeconfig(&format!("http://{}", listener.local_addr().unwrap()));
        std::fs::write(folder.path().join("kubeconfig"), kubeconfig).unwrap();
        let server = tokio::spawn(async { axum::serve(listener, api).await.unwrap() });
        Self { folder, _server: AbortOnDropHandle::new(server) }
    }

    /// Writes a file into the working directory of the commands.
    pub(super) fn write(&self, name: &str, content: &Value) {
        std::fs::write(self.folder.path().join(name), content.to_string()).unwrap();
    }

    fn configured(&self, mut command: Command, arguments: &[String]) -> Command {
        command
            .args(arguments)
            .current_dir(self.folder.path())
            .env("KUBECONFIG", self.folder.path().join("kubeconfig"))
            .env("BARBLESS_OPERATOR_NAMESPACE", "kube-system")
            .env("XDG_CACHE_HOME", env!("CARGO_TARGET_TMPDIR"))
            .kill_on_drop(true);
        command
    }

    pub(super) async fn run(&self, arguments: &[String]) -> Finished {
        let output = self.configured(async_barbless_command(), arguments).stdin(Stdio::null()).output().await.unwrap();
        Finished { code: output.status.code(), stdout: text(&output.stdout), stderr: text(&output.stderr) }
    }

    /// Runs a command until it asks for confirmation. The error is its output if it does not ask.
    pub(super) async fn open_prompt(&self, arguments: &[String]) -> Result<Prompt, String> {
        let mut python = Command::from(isolated_command("python3"));
        python.args(["-c", WITH_TERMINAL, env!("CARGO_BIN_EXE_barbless")]);
        let child = self.configured(python, arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut prompt = Prompt { child };
        let output = prompt.read_until_question().await;
        if output.contains(QUESTION) { Ok(prompt) } else { Err(output) }
    }
}

/// A command that waits for an answer.
pub(super) struct Prompt {
    child: Child,
}

impl Prompt {
    /// Confirms the plan, and declines a second one.
    pub(super) async fn confirm(mut self) -> Finished {
        let mut stdout = self.answer("y\n").await;
        if stdout.contains(QUESTION) {
            stdout += &self.answer("n\n").await;
        }
        Finished { code: self.child.wait().await.unwrap().code(), stdout, stderr: String::new() }
    }

    async fn answer(&mut self, line: &str) -> String {
        self.child.stdin.as_mut().unwrap().write_all(line.as_bytes()).await.unwrap();
        self.read_until_question().await
    }

    async fn read_until_question(&mut self) -> String {
        let stdout = self.child.stdout.as_mut().unwrap();
        let mut bytes = Vec::new();
        while !text(&bytes).contains(QUESTION) && stdout.read_buf(&mut bytes).await.unwrap() > 0 {}
        text(&bytes)
    }
}
