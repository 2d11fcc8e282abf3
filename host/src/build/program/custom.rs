//! Builds a component with the author's own command.

use std::path::Path;
use std::process::Command;

use barbless_sandbox::{WIT_0_1_FILES, WIT_0_2_0_FILES, WIT_0_2_1_FILES, WIT_FILES};
use serde::Deserialize;

use super::{BUILD_FILE, Job, Report, folders_below};
use crate::build::{BuildError, ProgramProblem};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BuildFile {
    command: Vec<String>,
    #[serde(default)]
    contract: Contract,
}

/// The version of the WIT files that the command gets.
#[derive(Default, Deserialize)]
enum Contract {
    /// A file without the key was written for it.
    #[default]
    #[serde(rename = "0.1.2")]
    V0_1,
    #[serde(rename = "0.2.0")]
    V0_2_0,
    #[serde(rename = "0.2.1")]
    V0_2_1,
    #[serde(rename = "0.2.2")]
    V0_2_2,
}

impl Contract {
    fn write(&self, folder: &Path) -> std::io::Result<()> {
        let files: &[_] = match self {
            Self::V0_1 => &WIT_0_1_FILES,
            Self::V0_2_0 => &WIT_0_2_0_FILES,
            Self::V0_2_1 => &WIT_0_2_1_FILES,
            Self::V0_2_2 => &WIT_FILES,
        };
        std::fs::create_dir(folder)?;
        files.iter().try_for_each(|(name, text)| std::fs::write(folder.join(name), text))
    }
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
    file.contract.write(&wit).map_err(|source| BuildError::Write { path: wit.clone(), source })?;
    command.env("BARBLESS_WIT", wit).env("BARBLESS_OUTPUT", job.work.join("component.wasm"));
    job.run(&mut command, "install the program that barbless-build.yaml names")?;
    let bytes = job.output("component.wasm").map_err(|_| failed("the command did not write $BARBLESS_OUTPUT"))?;
    Ok((bytes, Report { folders: Some(folders_below(&job.folder())), ..Report::default() }))
}
