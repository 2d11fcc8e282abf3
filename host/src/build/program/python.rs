//! Attaches the Python scripts of a package to an interpreter, which the tool in `host/languages/python` builds once and caches.

use std::path::Path;
use std::process::Command;

use include_dir::{Dir, include_dir};

use super::{BUILD_FILE, Job, Report, children, folders_below};
use crate::build::BuildError;

pub(super) static TOOLS: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/languages/python");

/// Python files are hooks only if one of them contains one of these.
const SIGNS_OF_HOOKS: [&str; 5] =
    ["from deckhouse", "import deckhouse", "from barbless", "import barbless", "BINDING_CONTEXT_PATH"];
const SETTINGS_CHECK: &str = "check_settings.py";

/// The hooks and the settings check among the Python files, relative to the package. As in addon-operator, `lib`
/// folders hold none.
pub(in crate::build) fn scripts(package: &Path) -> Vec<String> {
    let hooks = package.join("hooks");
    let (mut scripts, mut speaks_protocol) = (Vec::new(), false);
    for folder in folders_below(&hooks) {
        let inner = || folder.ancestors().take_while(|it| *it != hooks);
        let is_other =
            |it: &Path| ["Cargo.toml", "go.mod", "package.json", BUILD_FILE].iter().any(|file| it.join(file).exists());
        for name in children(&folder).iter().filter(|it| it.ends_with(".py") && !inner().any(is_other)) {
            let text = std::fs::read_to_string(folder.join(name)).unwrap_or_default();
            speaks_protocol |= SIGNS_OF_HOOKS.iter().any(|it| text.contains(it));
            let is_test = name.starts_with("test_") || name.ends_with("_test.py") || name == "conftest.py";
            let is_support = is_test || inner().any(|it| it.ends_with("lib") || it.ends_with("testdata"));
            let is_check = folder == hooks && name == SETTINGS_CHECK && text.contains("SettingsRejected");
            if is_check || (!is_support && (text.starts_with("#!") || text.contains("__main__"))) {
                scripts.push(folder.join(name));
            }
        }
    }
    // A chart may keep scripts for its Jobs in hooks/.
    scripts.retain(|_| speaks_protocol);
    scripts.iter().filter_map(|it| it.strip_prefix(package).ok()?.to_str().map(str::to_owned)).collect()
}

pub(super) fn build(job: &Job<'_>, scripts: &[String]) -> Result<(Vec<u8>, Report), BuildError> {
    let mut command = Command::new("python3");
    command.arg(job.work.join("tools/build.py")).args([&job.root, job.work, &job.cache()]).args(scripts);
    command.args(job.options.force.then_some("--force"));
    let report =
        job.report(&mut command, "install Python 3.15 or later with pip: https://www.python.org/downloads/")?;
    Ok((barbless_sandbox::script::attach(&job.output("interpreter.wasm")?, &job.output("script")?), report))
}
