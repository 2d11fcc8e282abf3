//! Builds a component with the author's own command.

use std::path::Path;
use std::process::Command;

use barbless_sandbox::{WIT_FILES, WIT_VERSIONS};
use serde::Deserialize;

use super::{BUILD_FILE, Job, Report, folders_below};
use crate::build::{BuildError, ProgramProblem};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BuildFile {
    command: Vec<String>,
    /// The version of the WIT files that the command gets. The default is the current one.
    contract: Option<String>,
}

impl BuildFile {
    fn wit_files(&self) -> Result<Vec<(&'static str, &'static str)>, String> {
        let Some(wanted) = &self.contract else { return Ok(WIT_FILES.into()) };
        let found = WIT_VERSIONS.iter().find(|(version, _)| version == wanted);
        found.map(|(_, files)| files.to_vec()).ok_or_else(|| {
            let supported = WIT_VERSIONS.map(|(version, _)| version).join(", ");
            format!("the contract {wanted} is not supported; write the hook for one of {supported}")
        })
    }
}

fn write_all(folder: &Path, files: &[(&str, &str)]) -> std::io::Result<()> {
    std::fs::create_dir(folder)?;
    files.iter().try_for_each(|(name, text)| std::fs::write(folder.join(name), text))
}

pub(super) fn build(job: &Job<'_>) -> Result<(Vec<u8>, Report), BuildError> {
    let failed = |why: &str| job.error(ProgramProblem::Failed, format!("{BUILD_FILE}: {why}"));
    let document =
        barbless_engine::files::read_document(&job.folder().join(BUILD_FILE)).map_err(|it| failed(&it.message))?;
    let file =
        BuildFile::deserialize(document).map_err(|error| failed(&format!("{error}; write `command: [make, hook]`")))?;
    let (program, arguments) = file.command.split_first().ok_or_else(|| failed("`command` is empty"))?;
    // Whether a relative program is found from the child's folder differs between systems.
    let mut command = Command::new(if program.contains('/') { job.folder().join(program) } else { program.into() });
    command.args(arguments).current_dir(job.folder());
    let wit = job.work.join("contract");
    let files = file.wit_files().map_err(|why| failed(&why))?;
    write_all(&wit, &files).map_err(|source| BuildError::Write { path: wit.clone(), source })?;
    command.env("BARBLESS_WIT", wit).env("BARBLESS_OUTPUT", job.work.join("component.wasm"));
    job.run(&mut command, "install the program that barbless-build.yaml names")?;
    let bytes = job.output("component.wasm").map_err(|_| failed("the command did not write $BARBLESS_OUTPUT"))?;
    Ok((bytes, Report { folders: Some(folders_below(&job.folder())), ..Report::default() }))
}
