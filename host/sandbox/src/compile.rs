//! Compiling: the place where a hostile component costs most.
//!
//! The host only walks over the sections of a component. Validation and compilation happen in a [`child`] process, whose
//! machine code goes straight into the cache folder.

use std::borrow::Cow;
use std::path::PathBuf;
use std::sync::Arc;

use barbless_package::limits::GuestLimits;
use barbless_package::limits::share::MemoryBudget;
use sha2::{Digest as _, Sha256};
use wasmtime::Engine;
use wasmtime::component::Component;

use crate::config::Compiler;
use crate::error::{LoadError, SandboxError};
use crate::inspect::{self, Scan};
use crate::javascript;
use crate::script;
use crate::share::Share;

mod cache;
mod checked;
mod child;
mod precompiled;
mod shared;
pub(crate) mod transfer;

use cache::Cache;
pub use child::compile_main;
pub(crate) use shared::Code;
use shared::Interpreters;
use transfer::{MachineCode, MachineCodeSource};

/// Components up to this size are first tried in a small compiler, so that they do not wait behind large ones.
const SMALL_COMPONENT_BYTES: usize = 4 << 20;
/// CPU time of that attempt, in seconds.
const SMALL_CPU_S: u64 = 30;
/// Bytes of a component and of its machine code from another replica, which are in memory together. A larger one is compiled.
const FETCHED_BYTES: u64 = 240 << 20;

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

impl ComponentCompiler {
    pub(crate) fn new(engine: Engine, compiler: Compiler, cache: Option<PathBuf>) -> Result<Self, SandboxError> {
        let cache = match cache.map(|path| Cache::open(path, &engine)).transpose() {
            Err(SandboxError::Cache { path, source, .. }) if barbless_package::error::is_out_of_space(&source) => {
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
        let compile = || async {
            let bytes_max = checked::machine_code_max(limits).min(FETCHED_BYTES.saturating_sub(job.wasm.len() as u64));
            if let Some(source) = &job.source
                && let name = cache::entry_name(&job.digest, &cache::fingerprint(&self.tools.engine))
                && let Some(artefact) = source.fetch(&name, bytes_max).await
            {
                match self.admit(job, artefact, share).await {
                    Ok(component) => return Ok(component),
                    Err(error) => tracing::warn!(%error, name, "fetched machine code does not load; compiling"),
                }
            }
            self.attempt(job, limits, share).await
        };
        job.code.get_or_try_init(compile).await.cloned()
    }

    async fn attempt(&self, job: &Job, limits: &GuestLimits, share: &Share) -> Result<Component, LoadError> {
        let tools = Arc::clone(&self.tools);
        let Compiler::Child { program, args } = &self.compiler else {
            let wasm = Arc::clone(&job.wasm);
            let limits = limits.clone();
            let artefact = off_thread(share, move || Ok(checked::compile(&tools.engine, &wasm, &limits)?)).await?;
            return self.admit(job, artefact, share).await;
        };
        let child = child::Child { program, args, engine: &self.tools.engine, wasm: &job.wasm, limits };
        if let Some(entry) = tools.cache.as_ref().and_then(Cache::new_entry) {
            let compiled = child.compile_into(entry.file()).await;
            let digest = job.digest.clone();
            let loaded = match compiled {
                Ok(()) => off_thread(share, move || entry.commit_and_load(&tools.engine, &digest)).await,
                Err(error) => Err(error),
            };
            match loaded {
                Err(LoadError::Compiler { source }) if barbless_package::error::is_out_of_space(&source) => {
                    tracing::warn!(error = %source, "a compiled component cannot be cached");
                }
                result => return result,
            }
        }
        self.admit(job, child.compile().await?, share).await
    }

    async fn admit(&self, job: &Job, artefact: Vec<u8>, share: &Share) -> Result<Component, LoadError> {
        let tools = Arc::clone(&self.tools);
        let digest = job.digest.clone();
        off_thread(share, move || cache::admit(&tools.engine, tools.cache.as_ref(), &digest, &artefact)).await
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
            let job = self.job(javascript::INTERPRETER.into(), precompiled::DIGEST.clone(), code);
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
            job: self.job(wasm.into(), digest, code),
        })
    }

    /// Takes machine code that is built in or cached, if it is not in memory. It was validated when it was compiled.
    fn job(&self, wasm: Cow<'static, [u8]>, digest: String, code: Code) -> Job {
        if !code.initialized() {
            let built_in = precompiled::load(&self.engine, self.cache.as_ref(), &wasm);
            if let Some(kept) = built_in.or_else(|| self.cache.as_ref()?.load(&self.engine, &digest)) {
                // If another load was faster, its code is used.
                drop(code.set(kept));
            }
        }
        Job { wasm: Arc::new(wasm), digest, code, source: None }
    }
}

/// `sha256:…` of bytes.
pub(crate) fn digest_of(bytes: &[u8]) -> String {
    format!("sha256:{}", hex::encode(Sha256::digest(bytes)))
}
