//! Reads custom checks and manifests from files.

use std::path::{Path, PathBuf};

use barbless_health::{Checks, ConfigError, Configuration, Language, Luau};
use barbless_package::reason::Code;
use serde_json::Value;

use super::HealthChecks;
use super::cel::Cel;
use crate::report::{Exit, Report};
use crate::{bundle, files};

const FILE_BYTES: u64 = 32 << 20;
/// Folders of a directory of checks. Argo CD's has fewer than 400.
const FOLDERS: usize = 10_000;

/// The checks that the arguments name, compiled.
pub fn checks(args: &HealthChecks) -> Result<Checks, Report> {
    let mut configuration = match &args.health_config {
        Some(path) => Configuration::from_config_map(&files::read_argument(path)?).map_err(bad)?,
        None => Configuration::default(),
    };
    configuration.compatibility = args.health_compatibility.unwrap_or(configuration.compatibility);
    configuration.kstatus |= args.health_kstatus;
    for (name, folder) in args.health_dir.as_deref().map(folders).transpose()?.unwrap_or_default() {
        for language in languages(&folder) {
            configuration.add_file(&name, language, text(&folder.join(language.file_name()))?).map_err(bad)?;
        }
    }
    let luau = Luau::default();
    let compiled = Checks::compile(configuration, |language| match language {
        Language::Lua => &luau,
        Language::Cel => &Cel,
    });
    compiled.map_err(bad)
}

fn bad(error: ConfigError) -> Report {
    Report::new(Code::BadHealthCheck.as_str(), error.message).at(error.place).hint(error.hint)
}

fn languages(folder: &Path) -> impl Iterator<Item = Language> {
    Language::ALL.into_iter().filter(|language| folder.join(language.file_name()).is_file())
}

/// The folders that have a check, by `group/Kind` or `Kind`, in order. To have none is an error.
pub fn folders(directory: &Path) -> Result<Vec<(String, PathBuf)>, Report> {
    let nested = directory.join("resource_customizations");
    let mut found = Vec::new();
    add_subfolders("", if nested.is_dir() { &nested } else { directory }, &mut found)?;
    for (group, folder) in found.clone() {
        add_subfolders(&format!("{group}/"), &folder, &mut found)?;
    }
    found.retain(|(_, folder)| languages(folder).next().is_some());
    found.sort();
    if found.is_empty() {
        return Err(no_checks(directory, "there is no health check in this folder"));
    }
    Ok(found)
}

fn add_subfolders(prefix: &str, folder: &Path, found: &mut Vec<(String, PathBuf)>) -> Result<(), Report> {
    let unreadable = |error: std::io::Error| no_checks(folder, &error.to_string());
    for entry in std::fs::read_dir(folder).map_err(unreadable)? {
        let entry = entry.map_err(unreadable)?;
        let name = entry.file_name().to_string_lossy().into_owned();
        // A mounted ConfigMap has everything a second time below `..data`.
        if !name.starts_with('.') && entry.path().is_dir() {
            found.push((format!("{prefix}{name}"), entry.path()));
        }
        if found.len() > FOLDERS {
            return Err(no_checks(folder, &format!("there are more than {FOLDERS} folders")));
        }
    }
    Ok(())
}

fn no_checks(folder: &Path, why: &str) -> Report {
    Report::new(Code::NoHealthChecks.as_str(), why)
        .at(folder.display().to_string())
        .hint("pass the folder that contains <group>/<Kind>/health.lua")
}

pub fn text(path: &Path) -> Result<String, Report> {
    let bytes = bundle::read_bounded(path, FILE_BYTES).map_err(|report| report.at(path.display().to_string()))?;
    barbless_yaml::decode(&bytes)
        .map(String::from)
        .map_err(|error| malformed(Code::NotUtf8.as_str(), path, error.to_string()))
}

pub fn manifests(path: &Path) -> Result<Vec<Value>, Report> {
    barbless_health::manifests(&text(path)?).map_err(|why| malformed(Code::BadYaml.as_str(), path, why))
}

pub fn malformed(code: &str, path: &Path, why: impl Into<String>) -> Report {
    Report::new(code, why).at(path.display().to_string()).exit(Exit::Usage)
}
