//! Compiles the JavaScript interpreter for the target, so that the first script of a process starts without a compiler.

#[path = "src/machine/code_settings.rs"]
mod code_settings;

use std::path::PathBuf;
use std::{env, fs};

use wasmtime::{Config, Engine, Strategy};

const INTERPRETER: &str = "quickjs/quickjs.wasm";
/// The level x86-64-v2. On an older processor, the host compiles the interpreter itself.
const X86_FLAGS: [&str; 6] = ["has_sse3", "has_ssse3", "has_sse41", "has_sse42", "has_popcnt", "has_cmpxchg16b"];

fn main() -> wasmtime::Result<()> {
    println!("cargo::rerun-if-changed={INTERPRETER}");
    let code = match config().and_then(|config| Engine::new(&config)) {
        // Clippy runs its own build of this script, and never runs the result.
        Ok(_) if cfg!(clippy) => Vec::new(),
        Ok(engine) => engine.precompile_component(&fs::read(INTERPRETER)?)?,
        // Cranelift is built only for the architecture of the build machine.
        Err(error) => {
            println!("cargo::warning=the JavaScript interpreter will be compiled at run time: {error:#}");
            Vec::new()
        }
    };
    Ok(fs::write(PathBuf::from(env::var("OUT_DIR")?).join("quickjs.cwasm"), code)?)
}

fn config() -> wasmtime::Result<Config> {
    let mut config = code_settings::new(Strategy::Cranelift);
    // With an explicit target, the code does not depend on the processor of the build machine.
    config.target(&env::var("TARGET")?)?;
    if env::var("CARGO_CFG_TARGET_ARCH")? == "x86_64" {
        for flag in X86_FLAGS {
            #[expect(unsafe_code, reason = "wasmtime has no safe way to select instructions")]
            // SAFETY: wasmtime refuses to load code whose instructions the processor lacks.
            unsafe {
                config.cranelift_flag_enable(flag);
            }
        }
    }
    Ok(config)
}
