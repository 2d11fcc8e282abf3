//! Compiling: the place where a hostile component costs most.
//!
//! The compiler runs in a child process with limits on its processor time, address space and wall-clock time, without
//! environment and files. What it makes is kept in the cache folder.

use std::borrow::Cow;
use std::io::{Read as _, Write as _};
use std::path::PathBuf;
use std::process::{ExitCode, ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;

use barbless_domain::limits::GuestLimits;
use barbless_domain::share::MemoryBudget;
use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use wasmtime::component::Component;
use wasmtime::{Engine, Strategy};

use crate::config::Compiler;
use crate::error::{LoadError, SandboxError, seconds};
use crate::inspect::{self, Scan};
use crate::javascript;
use crate::machine;
use crate::script;
use crate::share::Share;
use crate::text::shown;

mod cache;
mod precompiled;
mod shared;
pub(crate) mod transfer;

use cache::Cache;
pub(crate) use shared::Code;
use shared::Interpreters;
use transfer::{MachineCode, MachineCodeSource};

/// Components up to this size are first tried in a small compiler, so that they do not wait behind large ones.
const SMALL_COMPONENT_BYTES: usize = 4 << 20;
/// CPU time of that attempt, in seconds.
const SMALL_CPU_S: u64 = 30;
/// Threads of one compiler.
const THREADS: &str = "4";
/// Bytes of machine code for one byte of the largest component. Measured: 2 to 5 for real components, more for tiny ones
/// and for bombs; what exceeds it does not fit into memory in useful numbers.
const GROWTH: u64 = 6;
/// Bytes of machine code that even a tiny component may have.
const ARTEFACT_MIN: u64 = 16 * 1024 * 1024;
/// Bytes of an error of the compiler.
const ERROR_BYTES: u64 = 4096;
/// Exit code of a compiler that refuses the component.
const REFUSED: u8 = 3;
/// Exit code of a Rust program that panicked.
const PANICKED: i32 = 101;
/// Exit code of a compiler that could not do its work.
const BROKEN: u8 = 4;

/// Makes components.
pub(crate) struct ComponentCompiler {
    tools: Arc<Tools>,
    compiler: Compiler,
}

/// What work on another thread needs.
struct Tools {
    engine: Engine,
    cache: Option<Cache>,
    interpreters: Interpreters,
}

/// What a workshop makes.
pub(crate) struct Made {
    pub(crate) digest: String,
    pub(crate) scan: Scan,
    pub(crate) compiled: Component,
    /// Keeps the machine code available to other scripts.
    pub(crate) code: Code,
    /// Empty unless it is a script component.
    pub(crate) script: Arc<[u8]>,
}

type Wasm = Arc<Cow<'static, [u8]>>;

/// Bytes to compile, and the place for their machine code.
struct Job {
    wasm: Wasm,
    /// Of `wasm`, in hexadecimal.
    digest: String,
    code: Code,
    source: Option<Arc<dyn MachineCodeSource>>,
}

/// The order to a child, one line of JSON before the component.
#[derive(Debug, Serialize, Deserialize)]
struct Order {
    limits: GuestLimits,
    #[serde(default)]
    winch: bool,
}

impl ComponentCompiler {
    pub(crate) fn new(engine: Engine, compiler: Compiler, cache: Option<PathBuf>) -> Result<Self, SandboxError> {
        let cache = match cache.map(|path| Cache::open(path, &engine)).transpose() {
            Err(SandboxError::Cache { path, source, .. }) if barbless_domain::error::is_out_of_space(&source) => {
                tracing::warn!(path, error = %source, "the cache folder is full; compiled components are not cached");
                None
            }
            opened => opened?,
        };
        let tools = Arc::new(Tools { engine, cache, interpreters: Interpreters::default() });
        Ok(Self { tools, compiler })
    }

    pub(crate) async fn make(
        &self,
        wasm: Vec<u8>,
        limits: &Arc<GuestLimits>,
        share: &Share,
        source: Option<Arc<dyn MachineCodeSource>>,
    ) -> Result<Made, LoadError> {
        let Looked { scan, digest, script, mut job } = {
            let (tools, limits) = (Arc::clone(&self.tools), Arc::clone(limits));
            off_thread(share, move || tools.look(wasm, &limits)).await?
        };
        job.source = source;
        let compiled = match job.code.get() {
            Some(compiled) => compiled.clone(),
            None => self.compile(&job, limits, share).await?,
        };
        Ok(Made { digest, scan, compiled, code: job.code, script })
    }

    /// Compiles a component of our own, which need not speak the contract and need not fit into the limits of those that
    /// do.
    pub(crate) async fn make_own(
        &self,
        wasm: &'static [u8],
        limits: &GuestLimits,
        share: &Share,
    ) -> Result<Component, LoadError> {
        let digest = hex::encode(Sha256::digest(wasm));
        let kept = {
            let (tools, digest) = (Arc::clone(&self.tools), digest.clone());
            off_thread(share, move || Ok(tools.cache.as_ref().and_then(|cache| cache.load(&tools.engine, &digest))))
                .await?
        };
        if let Some(kept) = kept {
            return Ok(kept);
        }
        self.compile(&Job { wasm: Arc::new(wasm.into()), digest, code: Code::default(), source: None }, limits, share)
            .await
    }

    pub(crate) fn export(&self, name: &str) -> Option<MachineCode> {
        self.tools.cache.as_ref()?.export(name)
    }

    async fn compile(&self, job: &Job, limits: &GuestLimits, share: &Share) -> Result<Component, LoadError> {
        if job.wasm.len() <= SMALL_COMPONENT_BYTES {
            let small = GuestLimits {
                compile_memory_bytes: limits.compile_memory_bytes.min(MemoryBudget::SMALL_COMPILER_BYTES),
                compile_cpu_s: limits.compile_cpu_s.min(SMALL_CPU_S),
                ..limits.clone()
            };
            let _slot = share.slot(|pools| &pools.small_compilers).await;
            match self.compile_once(job, &small, share).await {
                Err(LoadError::CompileTime { clock: "CPU", .. }) if small.compile_cpu_s < limits.compile_cpu_s => {}
                // Lack of address space shows in several ways, such as a panic when a thread cannot start.
                Err(LoadError::CompilerDied { .. } | LoadError::Compile { .. } | LoadError::Compiler { .. })
                    if small.compile_memory_bytes < limits.compile_memory_bytes => {}
                result => return result,
            }
        }
        let _slot = share.slot(|pools| &pools.large_compilers).await;
        self.compile_once(job, limits, share).await
    }

    /// Callers hold a compiler slot. So a load waits only for a running compiler, never for another namespace's queue.
    async fn compile_once(&self, job: &Job, limits: &GuestLimits, share: &Share) -> Result<Component, LoadError> {
        let admit = |artefact: Vec<u8>| {
            let (tools, digest) = (Arc::clone(&self.tools), job.digest.clone());
            off_thread(share, move || cache::admit(&tools.engine, tools.cache.as_ref(), &digest, &artefact))
        };
        let compile = || async {
            if let Some(source) = &job.source
                && let name = cache::entry_name(&job.digest, &cache::fingerprint(&self.tools.engine))
                && let Some(artefact) = source.fetch(&name, artefact_max(limits)).await
            {
                match admit(artefact).await {
                    Ok(component) => return Ok(component),
                    Err(error) => tracing::warn!(%error, name, "fetched machine code does not load; compiling"),
                }
            }
            admit(self.attempt(&job.wasm, limits, share).await?).await
        };
        job.code.get_or_try_init(compile).await.cloned()
    }

    async fn attempt(&self, wasm: &Wasm, limits: &GuestLimits, share: &Share) -> Result<Vec<u8>, LoadError> {
        match &self.compiler {
            Compiler::InProcess => {
                let (tools, wasm) = (Arc::clone(&self.tools), Arc::clone(wasm));
                off_thread(share, move || {
                    tools.engine.precompile_component(&wasm).map_err(|error| LoadError::Compile { what: told(&error) })
                })
                .await
            }
            Compiler::Child { program, args } => {
                let mut command = tokio::process::Command::new(program);
                command.args(args);
                self.in_child(command, wasm, limits).await
            }
        }
    }

    async fn in_child(
        &self,
        mut command: tokio::process::Command,
        wasm: &[u8],
        limits: &GuestLimits,
    ) -> Result<Vec<u8>, LoadError> {
        let broken = |source| LoadError::Compiler { source };
        let component_bytes = limits.component_bytes.max(wasm.len() as u64);
        let winch = self.tools.engine.get_strategy() == Some(Strategy::Winch);
        let order = Order { limits: GuestLimits { component_bytes, ..GuestLimits::clone(limits) }, winch };
        let mut order = serde_json::to_vec(&order).map_err(|error| broken(std::io::Error::other(error)))?;
        order.push(b'\n');
        let mut child = command
            .env_clear()
            .env("RAYON_NUM_THREADS", THREADS)
            // Each arena of the allocator reserves address space, which is limited.
            .env("MALLOC_ARENA_MAX", "2")
            .current_dir("/")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .map_err(broken)?;
        let (Some(mut stdin), Some(stdout), Some(stderr)) =
            (child.stdin.take(), child.stdout.take(), child.stderr.take())
        else {
            return Err(broken(std::io::Error::other("a pipe to the compiler is missing")));
        };
        let artefact_max = artefact_max(limits);
        let talk = async {
            let feed = async {
                // A child that dies early closes the pipe; its exit status tells more than that.
                let _ = stdin.write_all(&order).await;
                let _ = stdin.write_all(wasm).await;
                drop(stdin);
            };
            let ((), artefact, complaint) =
                tokio::join!(feed, read(stdout, artefact_max.saturating_add(1)), read(stderr, ERROR_BYTES));
            Ok::<_, std::io::Error>((artefact?, complaint?, child.wait().await?))
        };
        let wall = Duration::from_millis(limits.compile_wall_ms);
        let talked = tokio::time::timeout(wall, talk).await;
        let (artefact, complaint, status) = match talked {
            Ok(result) => result.map_err(broken)?,
            Err(_elapsed) => {
                // Also when the future is dropped instead: `kill_on_drop`.
                let _ = child.kill().await;
                return Err(LoadError::CompileTime { clock: "wall-clock", limit_s: seconds(wall) });
            }
        };
        Self::judge(limits, artefact, &complaint, status, artefact_max)
    }

    fn judge(
        limits: &GuestLimits,
        artefact: Vec<u8>,
        complaint: &[u8],
        status: ExitStatus,
        artefact_max: u64,
    ) -> Result<Vec<u8>, LoadError> {
        use std::os::unix::process::ExitStatusExt as _;
        if let Some(signal) = status.signal() {
            if signal == Signal::XCPU.as_raw() {
                return Err(LoadError::CompileTime { clock: "CPU", limit_s: limits.compile_cpu_s });
            }
            return Err(LoadError::CompilerDied { signal, limit_bytes: limits.compile_memory_bytes });
        }
        let what = shown(String::from_utf8_lossy(complaint).trim(), 1024);
        match status.code() {
            Some(0) if artefact.len() as u64 > artefact_max => Err(LoadError::TooLarge {
                what: "bytes of machine code",
                actual: artefact.len() as u64,
                limit: artefact_max,
            }),
            Some(0) => Ok(artefact),
            // A panic is a defect of the compiler, and this component meets it.
            Some(code) if code == i32::from(REFUSED) || code == PANICKED => Err(LoadError::Compile { what }),
            _ => Err(LoadError::Compiler { source: std::io::Error::other(format!("{status}: {what}")) }),
        }
    }
}

async fn off_thread<T: Send + 'static>(
    share: &Share,
    work: impl FnOnce() -> Result<T, LoadError> + Send + 'static,
) -> Result<T, LoadError> {
    share.spawn_blocking(work).await.map_err(|source| LoadError::Compiler { source })?
}

/// What is known of a component before it is compiled.
struct Looked {
    scan: Scan,
    /// `sha256:…` of the whole component.
    digest: String,
    script: Arc<[u8]>,
    job: Job,
}

impl Tools {
    fn look(&self, mut wasm: Vec<u8>, limits: &GuestLimits) -> Result<Looked, LoadError> {
        if let Some(script) = javascript::bare_script(&wasm) {
            let scan = inspect::scan_with_script(javascript::INTERPRETER, script, limits)?;
            let code = self.interpreters.code(&precompiled::DIGEST);
            let job = self.job(javascript::INTERPRETER.into(), precompiled::DIGEST.clone(), code)?;
            return Ok(Looked { scan, digest: digest_of(&wasm), script: script.into(), job });
        }
        let scan = inspect::scan(&wasm, limits)?;
        let split = script::split(&wasm).map(|(interpreter, source)| (interpreter.len(), Arc::<[u8]>::from(source)));
        let section = split.as_ref().map(|(at, _)| wasm.split_off(*at)).unwrap_or_default();
        let hasher = Sha256::new_with_prefix(&wasm);
        let digest = hex::encode(hasher.clone().finalize());
        let code = if split.is_some() { self.interpreters.code(&digest) } else { Code::default() };
        Ok(Looked {
            scan,
            digest: format!("sha256:{}", hex::encode(hasher.chain_update(section).finalize())),
            script: split.map(|(_, source)| source).unwrap_or_default(),
            job: self.job(wasm.into(), digest, code)?,
        })
    }

    /// Takes machine code that is built in or cached, if it is not in memory. Bytes that have to be compiled are validated.
    fn job(&self, wasm: Cow<'static, [u8]>, digest: String, code: Code) -> Result<Job, LoadError> {
        if !code.initialized() {
            let built_in = precompiled::load(&self.engine, self.cache.as_ref(), &wasm);
            match built_in.or_else(|| self.cache.as_ref()?.load(&self.engine, &digest)) {
                // It was valid when it was cached. If another load was faster, its code is used.
                Some(kept) => drop(code.set(kept)),
                None => inspect::validate(&wasm)?,
            }
        }
        Ok(Job { wasm: Arc::new(wasm), digest, code, source: None })
    }
}

fn artefact_max(limits: &GuestLimits) -> u64 {
    limits.component_bytes.saturating_mul(GROWTH).max(ARTEFACT_MIN)
}

async fn read(from: impl AsyncRead + Unpin, max: u64) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(max).read_to_end(&mut bytes).await?;
    Ok(bytes)
}

fn told(error: &wasmtime::Error) -> String {
    shown(&format!("{error:#}"), 1024)
}

/// `sha256:…` of bytes.
pub(crate) fn digest_of(bytes: &[u8]) -> String {
    format!("sha256:{}", hex::encode(Sha256::digest(bytes)))
}

/// The compiler: what the child process of [`Compiler::Child`] does and nothing else.
///
/// Limits itself, reads an order and a component from standard input, and writes machine code to standard output. Words
/// go to standard error. The caller should return the exit code at once.
#[must_use]
pub fn compile_main() -> ExitCode {
    match compile() {
        Ok(()) => ExitCode::SUCCESS,
        Err((code, what)) => {
            // There is nobody else to tell.
            let _ = writeln!(std::io::stderr(), "{what}");
            ExitCode::from(code)
        }
    }
}

fn compile() -> Result<(), (u8, String)> {
    let broken = |error: &dyn std::fmt::Display| (BROKEN, error.to_string());
    let mut stdin = std::io::stdin().lock();
    let mut order = Vec::new();
    std::io::BufRead::read_until(&mut stdin.by_ref().take(64 * 1024), b'\n', &mut order).map_err(|e| broken(&e))?;
    let Order { limits, winch } = serde_json::from_slice(&order).map_err(|error| broken(&error))?;
    bound(&limits).map_err(|error| broken(&error))?;
    let mut wasm = Vec::new();
    stdin.take(limits.component_bytes.saturating_add(1)).read_to_end(&mut wasm).map_err(|error| broken(&error))?;
    let strategy = if winch { Strategy::Winch } else { Strategy::Cranelift };
    let engine = Engine::new(&machine::settings(&limits, strategy)).map_err(|error| broken(&error))?;
    let artefact = engine.precompile_component(&wasm).map_err(|error| (REFUSED, told(&error)))?;
    let mut stdout = std::io::stdout().lock();
    stdout.write_all(&artefact).and_then(|()| stdout.flush()).map_err(|error| broken(&error))
}

/// Limits this process.
fn bound(limits: &GuestLimits) -> rustix::io::Result<()> {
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
    lower(Resource::Fsize, 0, 0)?;
    lower(Resource::Nofile, 16, 16)?;
    // Hooks that run come before hooks that are compiled; it is no harm if the system refuses.
    let _ = rustix::process::nice(10);
    Ok(())
}
