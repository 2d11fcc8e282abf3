//! Temporary packages, and the capped process that reads them.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tempfile::TempDir;

pub(crate) const KIB: usize = 1 << 10;
pub(crate) const MIB: usize = 1 << 20;

/// What one run or one load of a component may add to the peak memory of the process.
pub(crate) const RUN_BOUND: usize = 256 * MIB;
/// The same for one render, or for reading one package.
pub(crate) const RENDER_BOUND: usize = 1024 * MIB;

const MEMORY_CAP: usize = 1024 * MIB;
const CPU_CAP: Duration = Duration::from_secs(60);
const TIMEOUT: Duration = Duration::from_secs(600);

pub(crate) const MANIFEST: &str =
    "type: Application\nname: demo\nversion: 1.0.0\nstage: Preview\ndescriptions: {en: Demo}\n";
pub(crate) const CHART: &str = "apiVersion: v2\nname: demo\nversion: 1.0.0\n";

/// Asserts that `run(limit)` succeeds, and that `run(limit + 1)` fails with all of the `expected` texts.
#[track_caller]
pub(crate) fn assert_limit(limit: usize, expected: &[&str], run: impl Fn(usize) -> Outcome) {
    run(limit).assert_success();
    run(limit + 1).assert_failure(expected);
}

/// Concatenates `item(0)` to `item(count - 1)`.
pub(crate) fn repeat(count: usize, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect()
}

/// Appends spaces up to `size` bytes.
pub(crate) fn pad(text: &str, size: usize) -> String {
    text.to_owned() + &" ".repeat(size - text.len())
}

/// A tar archive with these files.
pub(crate) fn tar(files: impl IntoIterator<Item = (String, Vec<u8>)>) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_mode(0o644);
        header.set_size(content.len() as u64);
        archive.append_data(&mut header, path, content.as_slice()).unwrap();
    }
    archive.into_inner().unwrap()
}

/// A temporary folder in which commands run.
pub(crate) struct Folder {
    root: TempDir,
    memory_cap: usize,
    address_space: Option<usize>,
}

impl Folder {
    pub(crate) fn empty() -> Self {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("demo")).unwrap();
        Self { root, memory_cap: MEMORY_CAP, address_space: None }
    }

    pub(crate) fn application() -> Self {
        Self::empty().file("package.yaml", MANIFEST)
    }

    /// An application that can read and apply ConfigMaps.
    pub(crate) fn application_with_permissions() -> Self {
        let permissions = "permissions: [{apiGroups: [''], kinds: [ConfigMap], verbs: [watch, apply]}]";
        Self::empty().file("package.yaml", format!("{MANIFEST}{permissions}"))
    }

    pub(crate) fn module() -> Self {
        Self::empty().file("package.yaml", MANIFEST.replace("Application", "Module"))
    }

    pub(crate) fn chart() -> Self {
        Self::empty().file("Chart.yaml", CHART)
    }

    pub(crate) fn memory_cap(self, memory_cap: usize) -> Self {
        Self { memory_cap, ..self }
    }

    pub(crate) fn address_space(self, bytes: usize) -> Self {
        Self { address_space: Some(bytes), ..self }
    }

    pub(crate) fn file(self, path: &str, content: impl AsRef<[u8]>) -> Self {
        self.write(path, content);
        self
    }

    pub(crate) fn write(&self, path: &str, content: impl AsRef<[u8]>) {
        fs::write(self.path(path), content).unwrap();
    }

    pub(crate) fn files<T: AsRef<[u8]>>(self, count: usize, file: impl Fn(usize) -> (String, T)) -> Self {
        (0..count).map(file).fold(self, |folder, (path, content)| folder.file(&path, content))
    }

    /// Adds sparse files of at most `each` bytes, with `total` bytes together.
    pub(crate) fn zeros(self, folder: &str, total: usize, each: usize) -> Self {
        for start in (0..total).step_by(each) {
            let file = File::create(self.path(&format!("{folder}/{start}"))).unwrap();
            file.set_len(each.min(total - start) as u64).unwrap();
        }
        self
    }

    fn path(&self, path: &str) -> PathBuf {
        let path = self.root.path().join("demo").join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        path
    }

    pub(crate) fn render(&self) -> Outcome {
        self.run(&["render", "."])
    }

    pub(crate) fn lint(&self) -> Outcome {
        self.run(&["lint", "."])
    }

    /// Runs `barbless test` with one case for the hook `h0`.
    pub(crate) fn test(&self, mut case: Value) -> Outcome {
        (case["name"], case["hook"]) = (json!("case"), json!("h0"));
        self.write("tests/cases.yaml", json!({"cases": [case]}).to_string());
        self.run(&["test", "."])
    }

    pub(crate) fn run(&self, args: &[&str]) -> Outcome {
        let home = self.root.path();
        let log = File::create(home.join("output")).unwrap();
        // Wasmtime reserves terabytes of address space, so the cap is on writable memory instead.
        let memory = self.memory_cap / KIB;
        let seconds = CPU_CAP.as_secs();
        let address_space =
            self.address_space.map(|bytes| format!("ulimit -v {} && ", bytes / KIB)).unwrap_or_default();
        let script = format!(r#"{address_space}ulimit -d {memory} && ulimit -t {seconds} && exec "$@""#);
        let mut child = Command::new("/bin/sh")
            .args(["-c", &script, "sh", env!("CARGO_BIN_EXE_barbless")])
            .args(args)
            .current_dir(home.join("demo"))
            .env_clear()
            .env("HOME", home)
            .env("TMPDIR", home)
            // Thread stacks count toward the cap, so their number must not depend on the machine.
            .env("TOKIO_WORKER_THREADS", "2")
            .env("RAYON_NUM_THREADS", "2")
            // On a busy machine, the default would end a hook before the limit under test does.
            .env("BARBLESS_LIMITS", "wallTime=10m")
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .unwrap();
        let deadline = Instant::now() + TIMEOUT;
        let mut peak = 0;
        while child.try_wait().unwrap().is_none() {
            peak = peak.max(peak_memory(child.id()).unwrap_or(0));
            if Instant::now() > deadline {
                child.kill().unwrap();
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        let output = String::from_utf8_lossy(&fs::read(home.join("output")).unwrap()).into_owned();
        Outcome { status: child.wait().unwrap(), output, peak }
    }
}

/// The highest resident memory of a process so far, without its children. Only Linux tells it.
fn peak_memory(process: u32) -> Option<usize> {
    let status = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    Some(status.split_once("VmHWM:")?.1.split_whitespace().next()?.parse::<usize>().ok()? * KIB)
}

/// The result of a command.
#[must_use]
pub(crate) struct Outcome {
    status: ExitStatus,
    /// Standard output and standard error.
    output: String,
    peak: usize,
}

impl Outcome {
    /// Asserts that the process took at most `bytes` more than for `idle`, the same command with a trivial input.
    #[track_caller]
    pub(crate) fn within(self, bytes: usize, idle: &Self) -> Self {
        assert!(idle.peak > 0 || !cfg!(target_os = "linux"), "the peak memory was not measured");
        let added = self.peak.saturating_sub(idle.peak);
        assert!(added <= bytes, "it added {} MiB, more than {}:\n{:.2000}", added / MIB, bytes / MIB, self.output);
        self
    }

    #[track_caller]
    pub(crate) fn assert_success(&self) {
        assert!(self.status.success(), "expected success, got {}:\n{:.2000}", self.status, self.output);
    }

    /// Asserts that a plan has changes and no problem.
    #[track_caller]
    pub(crate) fn assert_changes(&self) {
        assert!(self.status.code() == Some(3), "expected changes, got {}:\n{:.2000}", self.status, self.output);
    }

    pub(crate) fn contains(&self, text: &str) -> bool {
        self.output.contains(text)
    }

    /// A panic or a signal, such as that of a cap, does not count as a failure.
    #[track_caller]
    pub(crate) fn assert_failure(&self, expected: &[&str]) {
        assert!(
            matches!(self.status.code(), Some(1..=7)) && expected.iter().all(|text| self.contains(text)),
            "expected a failure with {expected:?}, got {}:\n{:.2000}",
            self.status,
            self.output
        );
    }
}
