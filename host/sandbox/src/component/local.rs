//! Compiles the components that this user has built with Winch, which is several times faster than Cranelift and makes
//! slower code. Winch has had less review, so it never gets a component from anywhere else.
//!
//! A build is recorded as an empty file in the cache folder, named after the component's digest. Nothing in a package
//! can create that record.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use wasmtime::{Engine, Strategy};

use super::{Component, Inner, Sandbox};
use crate::compile::digest_of;
use crate::config::Config;
use crate::error::{LoadError, SandboxError};

/// The second engine of a sandbox.
#[derive(Clone)]
pub(super) struct LocalBuilds {
    cache: PathBuf,
    winch: Arc<Inner>,
}

/// Records that this user has built the component with this digest. If it replaces an earlier build, that
/// one's record and machine code are deleted, so that edits do not fill the disk.
///
/// # Errors
/// If the cache folder cannot be written.
pub fn record_local_build(cache: &Path, digest: &str, replaces: Option<&str>) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(cache)?;
    fs::write(record(cache, digest), [])?;
    if let Some(old) = replaces.filter(|old| *old != digest && record(cache, old).exists()) {
        for entry in fs::read_dir(cache)?.flatten() {
            if entry.file_name().to_string_lossy().starts_with(hexadecimal(old)) {
                fs::remove_file(entry.path())?;
            }
        }
    }
    Ok(())
}

fn record(cache: &Path, digest: &str) -> PathBuf {
    cache.join(format!("{}.built", hexadecimal(digest)))
}

fn hexadecimal(digest: &str) -> &str {
    digest.trim_start_matches("sha256:")
}

impl Sandbox {
    /// A sandbox that compiles the components of [`record_local_build`] quickly, where Winch is supported.
    ///
    /// # Errors
    /// [`SandboxError`].
    pub fn for_development(config: Config) -> Result<Self, SandboxError> {
        let mut sandbox = Self::new(config.clone())?;
        let Some(cache) = config.cache.clone() else { return Ok(sandbox) };
        // A second instance pool would double the address space.
        let config = Config { pooling: false, ..config };
        match Inner::new(config, Strategy::Winch, Arc::clone(&sandbox.inner.lanes)) {
            Ok(winch) => sandbox.local = Some(LocalBuilds { cache, winch: Arc::new(winch) }),
            Err(error) => tracing::debug!(%error, "Winch is not available"),
        }
        Ok(sandbox)
    }

    fn with_winch(&self, local: &LocalBuilds) -> Self {
        Self { inner: Arc::clone(&local.winch), local: None, ..self.clone() }
    }

    /// Loads a component with Winch if it was built locally and Winch can compile it, and otherwise with Cranelift.
    pub(super) async fn load_with_either(&self, local: &LocalBuilds, wasm: Vec<u8>) -> Result<Component, LoadError> {
        let cache = local.cache.clone();
        let look = self.share.spawn_blocking(move || (record(&cache, &digest_of(&wasm)).exists(), wasm));
        let (is_local, wasm) = look.await.map_err(|source| LoadError::Compiler { source })?;
        if is_local {
            match self.with_winch(local).compile_and_describe(wasm.clone()).await {
                Err(
                    error @ (LoadError::Compile { .. } | LoadError::CompilerDied { .. } | LoadError::TooLarge { .. }),
                ) => {
                    tracing::debug!(%error, "Winch cannot compile the component");
                }
                result => return result,
            }
        }
        self.compile_and_describe(wasm).await
    }

    /// The sandbox with the second engine, if that engine compiled the component.
    pub(super) fn winch_of(&self, component: &Component) -> Option<Self> {
        let is_owner = |it: &&LocalBuilds| Engine::same(it.winch.machine.wasmtime(), component.0.compiled.engine());
        self.local.as_ref().filter(is_owner).map(|local| self.with_winch(local))
    }
}
