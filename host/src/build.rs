//! Builds the hooks of a package into components in `hooks/`: Rust crates here, and other languages in `program`.
//!
//! A result is put in place by a rename, so that nobody reads half a file. What compiles Rust for wasm differs between
//! machines, so several toolchains are tried, and the error says what was tried and what to install.
//!
//! This module reads no environment: the caller hands it the search path and the target folder.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

mod cargo;
mod component;
mod descendants;
mod error;
pub(crate) mod lines;
mod manifest;
pub(crate) mod overlooked;
mod program;
mod sources;
mod target;
#[cfg(test)]
mod tests;
mod toolchain;

pub use error::{BuildError, ProgramProblem, Tried};
pub(crate) use program::{programs, typescript};
use sources::Sources;
use target::Target;
pub use toolchain::Toolchain;

/// How hooks are built.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// Build even if no source has changed.
    pub force: bool,
    /// Folder for what the compiler leaves behind, shared by all crates; `target` in each crate without it.
    pub target_dir: Option<PathBuf>,
    /// Where programs are looked for; the search path of this process without it.
    pub search_path: Option<OsString>,
    /// Fail if the lock file of a crate would have to change.
    pub locked: bool,
    /// Time for one crate; 20 minutes without it, since a cold build of the standard library on a small machine takes
    /// several.
    pub timeout: Option<Duration>,
}

const WASI: &str = "wasm32-wasip2";
const TIMEOUT: Duration = Duration::from_secs(20 * 60);

/// A component that was built, or found up to date.
#[derive(Debug, Clone, PartialEq)]
pub struct Built {
    /// Name of the crate.
    pub name: String,
    /// Path of the component.
    pub component: PathBuf,
    /// Size of the component.
    pub bytes: u64,
    /// `sha256:` and the hexadecimal digest of the component.
    pub digest: String,
    /// What it took.
    pub seconds: f64,
    /// No source has changed, so nothing was done.
    pub skipped: bool,
}

/// Whether a package has hooks to build.
pub fn has_sources(package: &Path) -> bool {
    crates_in(&package.join("hooks")).is_ok_and(|crates| !crates.is_empty()) || !programs(package).is_empty()
}

/// Builds the hooks of a package: the Rust crates in the order of their folders, then the other languages.
///
/// # Errors
/// The first error; the components before it stay built.
pub fn build_package(package: &Path, options: &Options) -> Result<Vec<Built>, BuildError> {
    let mut built = build_rust(package, options)?;
    for program in programs(package) {
        built.push(program.build(options)?);
    }
    Ok(built)
}

/// Checks that each component is what its sources build to. It starts no program, so it is safe for any package.
///
/// # Errors
/// [`BuildError::NotBuilt`] for the first that is missing or stale.
pub(crate) fn check_components(package: &Path) -> Result<(), BuildError> {
    let hooks = package.join("hooks");
    for dir in crates_in(&hooks).unwrap_or_default() {
        let (name, _) = manifest::read(&dir.join("Cargo.toml"))?;
        let component = hooks.join(format!("{name}.wasm"));
        if Sources::read(&dir).current(&component).is_none() {
            return Err(BuildError::not_built(package, component));
        }
    }
    match programs(package).into_iter().find(|it| !it.is_optional() && it.current().is_none()) {
        Some(program) => Err(BuildError::not_built(package, program.component)),
        None => Ok(()),
    }
}

pub(crate) fn build_rust(package: &Path, options: &Options) -> Result<Vec<Built>, BuildError> {
    let hooks = package.join("hooks");
    if package.is_dir() && !hooks.exists() {
        return Ok(Vec::new());
    }
    build_crates(&hooks, options)
}

/// Builds every crate in a folder, with the components beside the folders of the crates.
///
/// # Errors
/// As [`build_package`].
pub(crate) fn build_crates(dir: &Path, options: &Options) -> Result<Vec<Built>, BuildError> {
    let mut built = Vec::new();
    for dir_of_crate in crates_in(dir)? {
        let (name, _) = manifest::read(&dir_of_crate.join("Cargo.toml"))?;
        built.push(build_crate(&dir_of_crate, &dir.join(format!("{name}.wasm")), options)?);
    }
    Ok(built)
}

/// Builds one crate into a component at `out`.
///
/// # Errors
/// No toolchain, a crate that does not compile, or one that is no hook component.
pub fn build_crate(dir: &Path, out: &Path, options: &Options) -> Result<Built, BuildError> {
    // Absolute, because cargo runs in the folder of the crate.
    let dir = &std::path::absolute(dir).map_err(|source| BuildError::Read { path: dir.to_owned(), source })?;
    let target_dir = match &options.target_dir {
        Some(shared) => {
            std::path::absolute(shared).map_err(|source| BuildError::Read { path: shared.clone(), source })?
        }
        None => dir.join("target"),
    };
    let (name, target) = manifest::read(&dir.join("Cargo.toml"))?;
    // Read before the build: a source that changes while the compiler runs must make the component stale.
    let (begun, sources) = (Instant::now(), Sources::read(dir));
    if !options.force
        && let Some(bytes) = sources.current(out)
    {
        return Ok(finished(name, out, &bytes, Duration::ZERO, true));
    }
    let run = cargo::Run {
        name: &name,
        dir,
        target_dir: &target_dir,
        locked: options.locked,
        timeout: options.timeout.unwrap_or(TIMEOUT),
        crates: &sources.crates,
        recompile: out.exists(),
    };
    let _lock = options.target_dir.as_ref().and_then(|_| lock(&target_dir));
    let module = compile(&run, target, &search_path(options))?;
    let compiled = read_bounded(&module)?;
    let source_lines = lines::table(&compiled, &sources::canonical(dir));
    let mut component = component::encode(&name, &lines::strip(&compiled).unwrap_or(compiled))?;
    if !source_lines.is_empty() {
        component::add_section(&mut component, barbless_sandbox::trace::SECTION, source_lines.as_bytes());
    }
    sources.stamp(&mut component, &module, &target_dir);
    component::put(out, &component)?;
    Ok(finished(name, out, &component, begun.elapsed(), false))
}

/// Cargo's own lock ends before its output is read, and the next build in a shared folder may replace that file. If there
/// can be no lock, Cargo reports what is wrong with the folder.
fn lock(target_dir: &Path) -> Option<std::fs::File> {
    cargo::create_target_dir(target_dir).ok()?;
    let file = std::fs::File::create(target_dir.join(".barbless-lock")).ok()?;
    file.lock().ok().map(|()| file)
}

/// The folders with a manifest, sorted.
fn crates_in(dir: &Path) -> Result<Vec<PathBuf>, BuildError> {
    let read = |source| BuildError::Read { path: dir.to_owned(), source };
    let mut crates = Vec::new();
    for entry in fs::read_dir(dir).map_err(read)? {
        let path = entry.map_err(read)?.path();
        if path.join("Cargo.toml").is_file() && !path.join(program::BUILD_FILE).is_file() {
            crates.push(path);
        }
    }
    crates.sort();
    Ok(crates)
}

/// Compiles for the chosen target, or else for the bare one and again for WASI if the crate turns out to need it.
fn compile(run: &cargo::Run<'_>, chosen: Option<Target>, search_path: &OsStr) -> Result<PathBuf, BuildError> {
    let wasi = || toolchain::ready(run.dir, search_path, Target::Wasi);
    if chosen == Some(Target::Wasi) {
        let missing = |problem| BuildError::NoToolchain { tried: vec![Tried { toolchain: WASI.to_owned(), problem }] };
        return run.build(&wasi().map_err(missing)?, Target::Wasi);
    }
    let bare = run.build(&toolchain::find(run.dir, search_path)?, Target::Bare);
    let why = match &bare {
        _ if chosen.is_some() => None,
        // Debug information also names code that was not linked.
        Ok(module) => lines::strip(&read_bounded(module)?).and_then(|it| target::needs_wasi(&it)),
        Err(BuildError::Compile { output, .. }) if target::dependency_failed(output, run.name) => {
            Some("has a dependency that does not compile for wasm32-unknown-unknown")
        }
        Err(_) => None,
    };
    let Some(why) = why else { return bare };
    if let Ok(toolchain) = wasi() {
        return run.build(&toolchain, Target::Wasi);
    }
    tracing::warn!(
        "hook crate {} {why}, which needs another target: run `rustup target add {WASI}`, then `barbless build --force`",
        run.name
    );
    bare
}

fn search_path(options: &Options) -> OsString {
    options.search_path.clone().or_else(|| std::env::var_os("PATH")).unwrap_or_default()
}

fn finished(name: String, out: &Path, component: &[u8], took: Duration, skipped: bool) -> Built {
    let digest = barbless_engine::run_store::component_digest(component);
    let bytes = component.len() as u64;
    Built { name, component: out.to_owned(), bytes, digest, seconds: took.as_secs_f64(), skipped }
}

/// Reads a module or component, which the host would not load if it were larger.
fn read_bounded(path: &Path) -> Result<Vec<u8>, BuildError> {
    let read = |source| BuildError::Read { path: path.to_owned(), source };
    let mut bytes = Vec::new();
    let file = fs::File::open(path).map_err(read)?;
    file.take(component::BYTES_MAX + 1).read_to_end(&mut bytes).map_err(read)?;
    if bytes.len() as u64 > component::BYTES_MAX {
        return Err(BuildError::TooLarge { path: path.to_owned(), bytes_max: component::BYTES_MAX });
    }
    Ok(bytes)
}
