//! Builds a JavaScript or TypeScript project with the tool in `host/typescript`.

use std::path::Path;
use std::process::Command;

use barbless_engine::bundle::scripts;
use barbless_sandbox::{javascript, script};
use include_dir::{Dir, include_dir};
use serde_json::Value;

use super::{Job, Report, folders_below};
use crate::build::{BuildError, ProgramProblem};

pub(crate) static TOOLS: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/typescript");

/// What the tool writes for QuickJS, in the order in which it runs.
const BUNDLE: [&str; 2] = ["source-lines.js", "bundle.js"];

fn manifest(folder: &Path) -> Value {
    let bytes = std::fs::read(folder.join("package.json")).unwrap_or_default();
    serde_json::from_slice(&bytes).unwrap_or_default()
}

/// A project opts in with the key `barbless` in its package.json.
pub(in crate::build) fn is_project(folder: &Path) -> bool {
    manifest(folder).get("barbless").is_some()
}

/// Whether a component has the interpreter of another version of Barbless.
pub(super) fn has_other_interpreter(component: &[u8]) -> bool {
    script::split(component).is_some_and(|(interpreter, _)| interpreter != javascript::INTERPRETER)
}

pub(super) fn build(job: &Job<'_>) -> Result<(Vec<u8>, Report), BuildError> {
    let mut command = Command::new("node");
    command.arg(job.work.join("tools/build.mjs")).args([job.work, &job.cache()]).arg(&job.program.folder);
    let install = "install Node.js 26 or later with npm: https://nodejs.org";
    let report = match job.report(command.current_dir(job.folder()), install) {
        Err(error @ BuildError::Program { problem: ProgramProblem::ToolMissing(_), .. }) => {
            return without_node(job)?.ok_or(error);
        }
        other => other?,
    };
    if job.work.join("component.wasm").exists() {
        return Ok((job.output("component.wasm")?, report));
    }
    let [lines, code] = BUNDLE.map(|name| job.output(name).map(|it| String::from_utf8_lossy(&it).into_owned()));
    Ok((javascript::component(&[(BUNDLE[0], &lines?), (BUNDLE[1], &code?)], &[]), report))
}

/// A project for QuickJS that has no dependencies needs no bundler.
fn without_node(job: &Job<'_>) -> Result<Option<(Vec<u8>, Report)>, BuildError> {
    let (manifest, folder) = (manifest(&job.folder()), &job.program.folder);
    if manifest["barbless"]["engine"] != "quickjs"
        || manifest["dependencies"].as_object().is_some_and(|it| !it.is_empty())
    {
        return Ok(None);
    }
    let main = format!("{folder}/{}", manifest["main"].as_str().unwrap_or("index.ts").trim_start_matches("./"));
    let component = scripts::project_component(&job.root, folder, &main)
        .map_err(|report| job.error(ProgramProblem::Failed, report.message))?;
    Ok(component.map(|it| (it, Report { folders: Some(folders_below(&job.folder())), ..Report::default() })))
}
