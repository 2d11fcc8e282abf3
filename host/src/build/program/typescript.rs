//! Builds a TypeScript project with the tool and the SDK in `host/typescript`.

use std::path::Path;
use std::process::Command;

use include_dir::{Dir, include_dir};
use serde_json::Value;

use super::{Job, Report};
use crate::build::BuildError;

pub(crate) static TOOLS: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/typescript");

/// A project opts in with the key `barbless` in its package.json.
pub(super) fn is_project(folder: &Path) -> bool {
    let manifest =
        std::fs::read(folder.join("package.json")).ok().and_then(|it| serde_json::from_slice::<Value>(&it).ok());
    manifest.is_some_and(|it| it.get("barbless").is_some())
}

pub(super) fn build(job: &Job<'_>) -> Result<(Vec<u8>, Report), BuildError> {
    let mut command = Command::new("node");
    command.arg(job.work.join("tools/build.mjs")).args([job.work, &job.cache()]).arg(&job.program.folder);
    let report =
        job.report(command.current_dir(job.folder()), "install Node.js 20.11 or later with npm: https://nodejs.org")?;
    Ok((job.output("component.wasm")?, report))
}
