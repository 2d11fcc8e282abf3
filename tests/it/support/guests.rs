//! Builds the Rust hooks of `examples` and `tests/guests` when a test first needs them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, OnceLock};

use barbless::build::{Options, build_crate};

use super::{barbless_command, root, text};

/// The variable with the target folder that all hooks share, so that the SDK is compiled once.
pub(super) const TARGET_DIR: &str = "BARBLESS_GUEST_TARGET_DIR";

/// The content of a component, given its path in the repository.
pub(crate) fn component(path: &str) -> Vec<u8> {
    std::fs::read(built(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// The absolute form of a path in the repository. If the path belongs to an example or a guest, builds its hooks first.
pub(crate) fn built(path: &str) -> PathBuf {
    if let Some(name) = path.strip_prefix("tests/guests/").and_then(|it| it.strip_suffix(".wasm")) {
        once(path, || build_guest(name));
    } else if let Some(name) = path.strip_prefix("examples/").and_then(|it| it.split('/').next()) {
        let package = root().join("examples").join(name);
        if package.is_dir() {
            once(name, || build_package(&package));
        }
    }
    root().join(path)
}

/// Adds the WebAssembly targets with rustup, if they are missing.
pub(crate) fn install_wasm_targets() {
    once("the targets", || run(Command::new(root().join("tests/setup")).arg("--no-packages")));
}

/// The default is the same folder as in `tests/run`.
pub(super) fn target_dir() -> PathBuf {
    let default = || Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("guest");
    std::env::var_os(TARGET_DIR).map_or_else(default, PathBuf::from)
}

fn build_guest(name: &str) -> Result<(), String> {
    install_wasm_targets();
    let guests = root().join("tests/guests");
    let options = Options { target_dir: Some(target_dir()), ..Options::default() };
    let built = build_crate(&guests.join(name), &guests.join(format!("{name}.wasm")), &options);
    built.map(drop).map_err(|error| format!("{error}\n{error:#?}"))
}

fn build_package(package: &Path) -> Result<(), String> {
    install_wasm_targets();
    run(barbless_command().arg("build").arg(package))
}

fn run(command: &mut Command) -> Result<(), String> {
    let output = command.output().map_err(|error| error.to_string())?;
    if output.status.success() { Ok(()) } else { Err(text(&output.stderr)) }
}

/// Does the work for a key once in this process. Every test that needs it waits for it, and fails with its error.
fn once(key: &str, work: impl FnOnce() -> Result<(), String>) {
    type Outcome = Arc<OnceLock<Result<(), String>>>;
    static OUTCOMES: Mutex<BTreeMap<String, Outcome>> = Mutex::new(BTreeMap::new());

    let outcome = Arc::clone(OUTCOMES.lock().unwrap().entry(key.to_owned()).or_default());
    if let Err(error) = outcome.get_or_init(work) {
        panic!("cannot prepare {key}: {error}");
    }
}
