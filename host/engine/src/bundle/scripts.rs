//! JavaScript and TypeScript files in `hooks/`. They become one component when the package is read, without a build.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use barbless_package::package::{FILES_MAX, PackageSource};
use barbless_sandbox::javascript;

use super::{FILE_BYTES, PACKAGE_BYTES, TotalSize, checkout, is_hidden};
use crate::report::Report;

/// The path of that component in the package.
pub const COMPONENT: &str = "hooks/barbless-scripts.wasm";
const HOOKS: &str = "hooks";
const EXTENSIONS: [&str; 4] = [".js", ".mjs", ".ts", ".mts"];
/// A folder with one of these files is built into a component of its own.
const PROJECT_FILES: [&str; 4] = ["package.json", "Cargo.toml", "go.mod", "barbless-build.yaml"];
const SKIPPED_FOLDERS: [&str; 5] = ["node_modules", "target", "venv", "testdata", "__tests__"];

/// Texts by their path in the package.
type Texts = BTreeMap<String, String>;

/// The files below `folder` of a package that can be part of its scripts. Paths are relative to the package.
pub fn paths(package: &Path, folder: &str) -> BTreeSet<String> {
    let (mut found, mut open) = (BTreeSet::new(), vec![folder.to_owned()]);
    for _ in 0..FILES_MAX {
        let Some(inner) = open.pop() else { break };
        let path = package.join(&inner);
        if path.is_dir() && !path.is_symlink() {
            if inner == folder || !is_skipped(&inner, |it| package.join(it).exists()) {
                let names = path.read_dir().into_iter().flatten().flatten();
                let names = names.filter_map(|it| it.file_name().into_string().ok()).filter(|it| !is_hidden(it));
                let inner = names.map(|name| format!("{inner}/{name}"));
                open.extend(inner.filter(|it| is_source(it) || package.join(it).is_dir()));
            }
        } else if path.is_file() && (!path.is_symlink() || checkout::is_internal_link(package, &path)) {
            found.insert(inner);
        }
    }
    found
}

/// Adds the component of the scripts in a package folder. It replaces one that `package pull` wrote there.
pub(super) fn add_from_folder(source: PackageSource, package: &Path) -> Result<PackageSource, Report> {
    let Some(component) = hooks_component(&read(package, HOOKS)?) else { return Ok(source) };
    let mut all = PackageSource::new();
    for (path, bytes) in source.iter().filter(|(path, _)| *path != COMPONENT).chain([(COMPONENT, &*component)]) {
        all.insert(path, bytes.to_vec()).map_err(|problem| Report::new(&problem.reason, problem.to_string()))?;
    }
    Ok(all)
}

/// Adds the component to the files of an archive, unless `package build` has done so.
pub fn add_to_files(files: &mut BTreeMap<String, Vec<u8>>) {
    if files.contains_key(COMPONENT) {
        return;
    }
    let is_included = |path: &str| {
        let mut folders = path.match_indices('/').skip(1).map(|(end, _)| &path[..end]);
        !path.split('/').any(is_hidden) && !folders.any(|it| is_skipped(it, |file| files.contains_key(file)))
    };
    let sources = files.iter().filter(|(path, _)| path.starts_with("hooks/") && is_source(path) && is_included(path));
    let texts = sources.map(|(path, bytes)| (path.clone(), text_of(bytes))).collect();
    files.extend(hooks_component(&texts).map(|it| (COMPONENT.to_owned(), it)));
}

/// The component of a project without dependencies, or `None` if the file `main` of the package is not among its scripts.
///
/// # Errors
/// If a file cannot be read or is too large.
pub fn project_component(package: &Path, folder: &str, main: &str) -> Result<Option<Vec<u8>>, Report> {
    Ok(component(&read(package, folder)?, |path, _| path == main))
}

fn read(package: &Path, folder: &str) -> Result<Texts, Report> {
    let (paths, mut total) = (paths(package, folder), TotalSize::new(PACKAGE_BYTES));
    if !paths.iter().any(|it| is_script(it)) {
        return Ok(Texts::new());
    }
    paths.into_iter().map(|it| total.read(&package.join(&it), FILE_BYTES).map(|bytes| (it, text_of(&bytes)))).collect()
}

fn text_of(bytes: &[u8]) -> String {
    String::from(barbless_yaml::decode_lossy(bytes))
}

/// Only a file that imports the SDK runs, because a chart may keep scripts for its Jobs in `hooks/`.
fn hooks_component(texts: &Texts) -> Option<Vec<u8>> {
    component(texts, |path, text| is_script(path) && imports_sdk(text))
}

/// Whether a script imports something from the SDK.
#[must_use]
pub fn imports_sdk(text: &str) -> bool {
    let mut names = ["\"barbless\"", "'barbless'"].into_iter().flat_map(|name| text.match_indices(name));
    names.any(|(start, _)| text[..start].trim_end().ends_with("from"))
}

fn component(texts: &Texts, runs: impl Fn(&str, &str) -> bool) -> Option<Vec<u8>> {
    let files = texts.iter().map(|(path, text)| (path.as_str(), text.as_str()));
    let (scripts, mut libraries): (Vec<_>, Vec<_>) = files.partition(|(path, text)| runs(path, text));
    if scripts.is_empty() {
        return None;
    }
    // A JSON file that no script names, such as a lock file, is not published.
    let code = Vec::from_iter(texts.iter().filter(|(path, _)| is_script(path)).map(|(_, text)| text));
    libraries.retain(|(path, _)| is_script(path) || code.iter().any(|text| text.contains(name_of(path))));
    Some(javascript::component(&scripts, &libraries))
}

fn name_of(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

fn is_skipped(folder: &str, exists: impl Fn(&str) -> bool) -> bool {
    SKIPPED_FOLDERS.contains(&name_of(folder))
        || exists(&format!("{folder}.wasm"))
        || PROJECT_FILES.iter().any(|file| exists(&format!("{folder}/{file}")))
}

fn is_script(path: &str) -> bool {
    let stem = EXTENSIONS.iter().find_map(|it| path.strip_suffix(it));
    stem.is_some_and(|stem| ![".d", ".test", ".spec"].iter().any(|it| stem.ends_with(it)))
}

fn is_source(path: &str) -> bool {
    is_script(path) || path.ends_with(".json")
}
