//! Builds the hooks before `dev` starts. `--once` is for CI, so it must not pass without a hook that could be built.

use std::path::Path;

use barbless_engine::bundle::platform::read_package;
use barbless_engine::report::Report;
use barbless_package::package::Package;
use barbless_package::package::deckhouse::ignored;
use barbless_package::reason::Code;

use crate::cli::Dev;
use crate::local_package::{Unbuilt, build_hooks, build_with};
use crate::ui::Ui;

/// Endings of sources that `barbless build` compiles. A folder stands for the Go files in it.
const SOURCES: [&str; 3] = [".go", ".py", "/"];

pub(super) fn build(args: &Dev, folder: &Path, ui: &Ui) -> Result<(), Report> {
    if !args.once || args.skip_unbuilt_hooks {
        return build_hooks(folder, ui);
    }
    build_with(folder, ui, Unbuilt::Require)?;
    // A package that does not load is reported later. The `hooks/` of a plain chart holds only files for its templates.
    let source = read_package(folder).ok().filter(|it| !it.is_bare_chart());
    let Some(package) = source.and_then(|it| Package::load(it).ok()) else { return Ok(()) };
    let unbuilt = Vec::from_iter(ignored::hooks(&package).filter(|path| SOURCES.iter().any(|it| path.ends_with(it))));
    if unbuilt.is_empty() {
        return Ok(());
    }
    let message = format!("these hooks are not built and would not run: {}", unbuilt.join(", "));
    Err(Report::new(Code::NotWebAssembly.as_str(), message).at(folder.display().to_string()).hint(
        "a Go hook needs a go.mod that requires module-sdk, and a Python hook must import `deckhouse` or `barbless`; to \
         run the package without them, pass --skip-unbuilt-hooks",
    ))
}
