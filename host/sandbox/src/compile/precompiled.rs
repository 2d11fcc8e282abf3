//! The machine code of the JavaScript interpreter, which the build script has compiled.

use std::sync::LazyLock;

use sha2::{Digest as _, Sha256};
use wasmtime::Engine;
use wasmtime::component::Component;

use super::cache::{self, Cache};
use crate::javascript::INTERPRETER;

/// Empty after a build for another architecture.
static MACHINE_CODE: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/quickjs.cwasm"));

/// The digest of the interpreter, in hexadecimal.
pub(super) static DIGEST: LazyLock<String> = LazyLock::new(|| hex::encode(Sha256::digest(INTERPRETER)));

/// The compiled form of `wasm`, if that is the interpreter, and this engine and processor can run its machine code.
pub(super) fn load(engine: &Engine, cache: Option<&Cache>, wasm: &[u8]) -> Option<Component> {
    if wasm != INTERPRETER {
        return None;
    }
    // A mapped file takes less memory than a copy. The size tells the code of an unoptimised build from the usual one.
    let entry = format!("{}-{}", *DIGEST, MACHINE_CODE.len());
    cache.and_then(|it| it.load(engine, &entry)).or_else(|| {
        let copy = cache::admit(engine, None, &entry, MACHINE_CODE);
        let copy = copy.inspect_err(|error| tracing::debug!(?error, "the built-in machine code does not load")).ok()?;
        cache.and_then(|_| cache::admit(engine, cache, &entry, MACHINE_CODE).ok()).or(Some(copy))
    })
}
