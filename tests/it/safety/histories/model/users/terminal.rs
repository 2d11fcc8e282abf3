//! Runs the `barbless` program against the cluster of a history.

use std::path::Path;
use std::process::Stdio;

use barbless_devcluster::DevCluster;
use serde_json::Value;
use tempfile::NamedTempFile;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::{Child, Command};
use tokio_util::task::AbortOnDropHandle;

use super::breakpoint::Breakpoint;
use super::chart::{HISTORY_LIMIT, PASSWORD_SCRIPT};
use crate::support::{isolated_command, text};

/// A command asks only on a terminal. This Python program gives its arguments one.
const WITH_TERMINAL: &str = "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))";
const QUESTION: &str = "[y/N]";
/// All processes share the compiled interpreter in it.
const CACHE: &str = env!("CARGO_TARGET_TMPDIR");

fn program() -> String {
    std::env::var("BARBLESS_PROGRAM").unwrap_or_else(|_| env!("CARGO_BIN_EXE_barbless").to_owned())
}

/// Fills the cache, or each of the first processes would compile the interpreter.
pub(super) fn compile_interpreter(chart: &Path) {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("hook.js"), PASSWORD_SCRIPT).unwrap();
    let mut command = isolated_command(&program());
    command.arg("render").arg(chart).arg("--attach=hook.js").current_dir(folder.path()).env("XDG_CACHE_HOME", CACHE);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
}

/// How a command ended.
pub(super) struct Finished {
    pub(super) code: Option<i32>,
    /// Has the plan.
    pub(super) stdout: String,
    pub(super) stderr: String,
}

impl Finished {
    pub(super) fn output(&self) -> String {
        format!("{}{}", self.stdout, self.stderr)
    }
}

/// A working directory, and a connection to the cluster.
pub(super) struct Terminal {
    folder: tempfile::TempDir,
    pub(super) breakpoint: Breakpoint,
    _server: AbortOnDropHandle<()>,
}

impl Terminal {
    pub(super) async fn new(api: axum::Router) -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let folder = tempfile::tempdir().unwrap();
        let kubeconfig = DevCluster::kubeconfig(&format!("http://{}", listener.local_addr().unwrap()));
        std::fs::write(folder.path().join("kubeconfig"), kubeconfig).unwrap();
        let breakpoint = Breakpoint::default();
        let api = breakpoint.before(api);
        let server = tokio::spawn(async { axum::serve(listener, api).await.unwrap() });
        Self { folder, breakpoint, _server: AbortOnDropHandle::new(server) }
    }

    /// Writes a file into the working directory.
    pub(super) fn write(&self, name: &str, content: &Value) {
        std::fs::write(self.folder.path().join(name), content.to_string()).unwrap();
    }

    pub(super) fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.folder.path().join(name)).unwrap()
    }

    fn configured(&self, mut command: Command, arguments: &[String]) -> Command {
        command
            .args(arguments)
            .current_dir(self.folder.path())
            .env("KUBECONFIG", self.folder.path().join("kubeconfig"))
            .env("BARBLESS_OPERATOR_NAMESPACE", "kube-system")
            .env("HELM_MAX_HISTORY", HISTORY_LIMIT.to_string())
            .env("NO_PROXY", "127.0.0.1")
            .env("XDG_CACHE_HOME", CACHE)
            .kill_on_drop(true);
        command
    }

    pub(super) fn command(&self, arguments: &[String]) -> Command {
        self.configured(isolated_command(&program()).into(), arguments)
    }

    pub(super) fn start(&self, arguments: &[String]) -> Process {
        let stdout = NamedTempFile::new().unwrap();
        let stderr = NamedTempFile::new().unwrap();
        let mut command = self.command(arguments);
        command.stdin(Stdio::null()).stdout(stdout.reopen().unwrap()).stderr(stderr.reopen().unwrap());
        Process { child: command.spawn().unwrap(), stdout, stderr }
    }

    /// Waits for the breakpoint. False if the process ends before it.
    pub(super) async fn run_to_breakpoint(&self, process: &mut Process) -> bool {
        tokio::select! {
            () = self.breakpoint.reached() => true,
            _ = process.child.wait() => false,
        }
    }

    /// Runs a command until it asks for confirmation. The error is its output if it does not ask.
    pub(super) async fn open_prompt(&self, arguments: &[String]) -> Result<Prompt, String> {
        let mut python = Command::from(isolated_command("python3"));
        python.args(["-c", WITH_TERMINAL, &program()]);
        let child = self.configured(python, arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut prompt = Prompt { child, shown: String::new() };
        prompt.shown = prompt.read_until_question().await;
        if prompt.shown.contains(QUESTION) { Ok(prompt) } else { Err(prompt.shown) }
    }
}

/// A running command or operator.
pub(super) struct Process {
    child: Child,
    stdout: NamedTempFile,
    stderr: NamedTempFile,
}

impl Process {
    pub(super) async fn finish(mut self) -> Finished {
        let code = self.child.wait().await.unwrap().code();
        let read = |file: &NamedTempFile| text(&std::fs::read(file).unwrap());
        Finished { code, stdout: read(&self.stdout), stderr: read(&self.stderr) }
    }

    /// Sends SIGKILL, unless it has ended.
    pub(super) async fn kill(mut self) -> Finished {
        let _ = self.child.start_kill();
        self.finish().await
    }
}

/// A command that waits for an answer.
pub(super) struct Prompt {
    child: Child,
    /// The output before the question.
    shown: String,
}

impl Prompt {
    /// Confirms the plan, and declines a second one.
    pub(super) async fn confirm(mut self) -> Finished {
        let mut stdout = self.answer("y\n").await;
        if stdout.contains(QUESTION) {
            stdout += &self.answer("n\n").await;
        }
        let code = self.child.wait().await.unwrap().code();
        Finished { code, stdout: self.shown + &stdout, stderr: String::new() }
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
