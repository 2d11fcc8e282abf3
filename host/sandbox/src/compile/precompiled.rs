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
    cache.and_then(|it| it.load_copy_of(engine, &entry, MACHINE_CODE)).or_else(|| {
        let copy = cache::admit(engine, None, &entry, MACHINE_CODE);
        let copy = copy.inspect_err(|error| tracing::debug!(?error, "the built-in machine code does not load")).ok()?;
        cache.and_then(|_| cache::admit(engine, cache, &entry, MACHINE_CODE).ok()).or(Some(copy))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine;

    #[test]
    fn a_cached_copy_is_used_only_while_it_equals_the_built_in_code() {
        let engine = Engine::new(&machine::settings(&Default::default(), wasmtime::Strategy::Cranelift)).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let cache = Cache::open(folder.path().to_owned(), &engine).unwrap();
        let entry = format!("{}-{}", *DIGEST, MACHINE_CODE.len());
        let path = folder.path().join(cache::entry_name(&entry, &cache::fingerprint(&engine)));
        assert!(load(&engine, Some(&cache), INTERPRETER).is_some());
        assert!(cache.load_copy_of(&engine, &entry, MACHINE_CODE).is_some());

        let original = std::fs::read(&path).unwrap();
        let mut changed = original.clone();
        changed[MACHINE_CODE.len() / 2] ^= 1;
        for damaged in [changed, [&original[..], &[0]].concat(), original[..4096].to_vec()] {
            std::fs::write(&path, damaged).unwrap();
            assert!(cache.load_copy_of(&engine, &entry, MACHINE_CODE).is_none());
            assert!(load(&engine, Some(&cache), INTERPRETER).is_some());
            assert!(std::fs::read(&path).unwrap() == original, "the entry is written again");
        }
    }
}
