//! Both ends of the compiler process. It has no environment, and limits on its CPU time, wall-clock time and address space.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufRead as _, Read as _, Seek as _, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::{ExitCode, ExitStatus, Stdio};
use std::time::Duration;

use barbless_package::error::is_out_of_space;
use barbless_package::limits::GuestLimits;
use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use wasmtime::{Engine, Strategy};

use super::checked::{self, Refusal, machine_code_max};
use crate::error::{LoadError, seconds};
use crate::machine;
use crate::text::shown;

/// Threads of one compiler.
const THREADS: &str = "4";
/// Bytes of an error of the compiler.
const ERROR_BYTES: u64 = 4096;
/// Zeros in a block of this size become a hole in the file.
const BLOCK_BYTES: usize = 64 * 1024;
/// Exit code of a compiler that has written a [`Refusal`] to standard error.
const REFUSED: u8 = 3;
/// Exit code of a compiler that could not do its work.
const BROKEN: u8 = 4;
/// Exit code of a compiler whose output does not fit on the disk.
const DISK_FULL: u8 = 5;
/// Exit code of a Rust program that panicked.
const PANICKED: u8 = 101;

/// The order to a child, one line of JSON before the component.
#[derive(Debug, Serialize, Deserialize)]
struct Order {
    limits: GuestLimits,
    #[serde(default)]
    winch: bool,
}

/// One compilation in a child process.
pub(super) struct Child<'a> {
    pub(super) program: &'a Path,
    pub(super) args: &'a [OsString],
    pub(super) engine: &'a Engine,
    pub(super) wasm: &'a [u8],
    pub(super) limits: &'a GuestLimits,
}

fn broken(source: io::Error) -> LoadError {
    LoadError::Compiler { source }
}

impl Child<'_> {
    /// Returns the machine code.
    pub(super) async fn compile(&self) -> Result<Vec<u8>, LoadError> {
        self.run(Stdio::piped()).await
    }

    /// Has the machine code written to an empty file, so that it never is in the memory of this process.
    pub(super) async fn compile_into(&self, file: &File) -> Result<(), LoadError> {
        self.run(file.try_clone().map_err(broken)?.into()).await.map(drop)
    }

    async fn run(&self, output: Stdio) -> Result<Vec<u8>, LoadError> {
        let component_bytes = self.limits.component_bytes.max(self.wasm.len() as u64);
        let winch = self.engine.get_strategy() == Some(Strategy::Winch);
        let order = Order { limits: GuestLimits { component_bytes, ..self.limits.clone() }, winch };
        let mut order = serde_json::to_vec(&order).map_err(|error| broken(error.into()))?;
        order.push(b'\n');
        let mut child = tokio::process::Command::new(self.program)
            .args(self.args)
            .env_clear()
            .env("RAYON_NUM_THREADS", THREADS)
            // Each arena of the allocator reserves address space, which is limited.
            .env("MALLOC_ARENA_MAX", "2")
            .current_dir("/")
            .stdin(Stdio::piped())
            .stdout(output)
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .map_err(broken)?;
        let stdout = child.stdout.take();
        let stderr = child.stderr.take();
        let mut stdin = child.stdin.take().ok_or_else(|| broken(io::Error::other("the compiler has no input")))?;
        let talk = async {
            let feed = async {
                // A child that dies early closes the pipe; its exit status tells more than that.
                let _ = stdin.write_all(&order).await;
                let _ = stdin.write_all(self.wasm).await;
                drop(stdin);
            };
            let ((), artefact, complaint) =
                tokio::join!(feed, read(stdout, machine_code_max(self.limits)), read(stderr, ERROR_BYTES));
            Ok::<_, io::Error>((artefact?, complaint?, child.wait().await?))
        };
        let wall = Duration::from_millis(self.limits.compile_wall_ms);
        let Ok(talked) = tokio::time::timeout(wall, talk).await else {
            // Also when the future is dropped instead: `kill_on_drop`.
            let _ = child.kill().await;
            return Err(LoadError::CompileTime { clock: "wall-clock", limit_s: seconds(wall) });
        };
        let (artefact, complaint, status) = talked.map_err(broken)?;
        if status.success() { Ok(artefact) } else { Err(self.failure(status, &complaint)) }
    }

    fn failure(&self, status: ExitStatus, complaint: &[u8]) -> LoadError {
        if let Some(signal) = status.signal() {
            if signal == Signal::XCPU.as_raw() {
                return LoadError::CompileTime { clock: "CPU", limit_s: self.limits.compile_cpu_s };
            }
            return LoadError::CompilerDied { signal, limit_bytes: self.limits.compile_memory_bytes };
        }
        let what = shown(String::from_utf8_lossy(complaint).trim(), 1024);
        match status.code().and_then(|code| u8::try_from(code).ok()) {
            Some(REFUSED) => {
                serde_json::from_slice::<Refusal>(complaint).map_or(LoadError::Compile { what }, Into::into)
            }
            // A panic is a defect of the compiler, and this component meets it.
            Some(PANICKED) => LoadError::Compile { what },
            Some(DISK_FULL) => broken(io::ErrorKind::StorageFull.into()),
            _ => broken(io::Error::other(format!("{status}: {what}"))),
        }
    }
}

async fn read(from: Option<impl AsyncRead + Unpin>, max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if let Some(from) = from {
        from.take(max).read_to_end(&mut bytes).await?;
    }
    Ok(bytes)
}

/// The compiler: what the child process of [`Compiler::Child`](crate::Compiler::Child) does and nothing else.
///
/// Limits itself, reads an order and a component from standard input, and writes machine code to standard output. Words
/// go to standard error. The caller should return the exit code at once.
pub fn compile_main() -> ExitCode {
    let (code, what) = match serve() {
        Ok(Ok(())) => return ExitCode::SUCCESS,
        Ok(Err(refusal)) => (REFUSED, serde_json::to_string(&refusal).unwrap_or_default()),
        Err(error) => (if is_out_of_space(&error) { DISK_FULL } else { BROKEN }, error.to_string()),
    };
    // There is nobody else to tell.
    let _ = writeln!(io::stderr(), "{what}");
    ExitCode::from(code)
}

fn serve() -> io::Result<Result<(), Refusal>> {
    let mut stdin = io::stdin().lock();
    let mut order = Vec::new();
    stdin.by_ref().take(64 * 1024).read_until(b'\n', &mut order)?;
    let Order { limits, winch } = serde_json::from_slice(&order)?;
    let output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let is_file = output.metadata()?.is_file();
    bound(&limits, if is_file { machine_code_max(&limits) } else { 0 })?;
    let mut wasm = Vec::new();
    stdin.take(limits.component_bytes.saturating_add(1)).read_to_end(&mut wasm)?;
    let strategy = if winch { Strategy::Winch } else { Strategy::Cranelift };
    let engine =
        Engine::new(&machine::settings(&limits, strategy)).map_err(|error| io::Error::other(error.to_string()))?;
    match checked::compile(&engine, &wasm, &limits) {
        Ok(artefact) if is_file => write_sparse(&output, &artefact).map(Ok),
        Ok(artefact) => (&output).write_all(&artefact).map(Ok),
        Err(refusal) => Ok(Err(refusal)),
    }
}

/// The image of a memory includes the gaps in its data, so two bytes can make 64 MiB of zeros.
fn write_sparse(mut file: &File, bytes: &[u8]) -> io::Result<()> {
    static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];
    for block in bytes.chunks(BLOCK_BYTES) {
        if block == ZEROS { file.seek_relative(BLOCK_BYTES as i64)? } else { file.write_all(block)? }
    }
    file.set_len(bytes.len() as u64)
}

/// Limits this process.
fn bound(limits: &GuestLimits, file_bytes: u64) -> rustix::io::Result<()> {
    // A process cannot raise the hard limit that it inherits.
    let lower = |resource, soft: u64, hard: u64| {
        let hard = hard.min(getrlimit(resource).maximum.unwrap_or(u64::MAX));
        setrlimit(resource, Rlimit { current: Some(soft.min(hard)), maximum: Some(hard) })
    };
    // Apple Silicon rejects every useful value, so there the compiler is bounded by CPU time and component size only.
    #[cfg(not(target_os = "macos"))]
    lower(Resource::As, limits.compile_memory_bytes, limits.compile_memory_bytes)?;
    // The soft limit sends a signal of its own, by which the parent knows the cause; the hard one kills.
    let cpu = limits.compile_cpu_s.max(1);
    lower(Resource::Cpu, cpu, cpu.saturating_add(2))?;
    lower(Resource::Core, 0, 0)?;
    lower(Resource::Fsize, file_bytes, file_bytes)?;
    lower(Resource::Nofile, 16, 16)?;
    // Hooks that run come before hooks that are compiled; it is no harm if the system refuses.
    let _ = rustix::process::nice(10);
    Ok(())
}
