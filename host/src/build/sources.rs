//! Decides by content whether a component is up to date.
//!
//! A component carries a digest of its sources in a custom section. The digest has no timestamps and no absolute paths, so
//! it stays valid in a copy or a clone, and notices an edit that keeps an old timestamp.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use barbless_engine::run_store::component_digest as digest;
use serde::{Deserialize, Serialize};

use super::{component, manifest, read_bounded};

pub(super) const SECTION: &str = "barbless-sources";
/// Deeper than any source tree, so that a loop of links ends.
const DEPTH_MAX: usize = 16;

/// The content of a crate and its path dependencies at one time.
pub(super) struct Sources {
    dir: PathBuf,
    /// A digest of the manifest, the build script and `src/` of each crate, by its name.
    pub(super) crates: BTreeMap<String, String>,
    files: BTreeSet<PathBuf>,
}

/// The content of the custom section.
#[derive(Serialize, Deserialize)]
struct Stamp {
    digest: String,
    /// Other files that the compiler read, such as those of `include_str!`, relative to the crate.
    included: BTreeSet<PathBuf>,
}

impl Sources {
    pub(super) fn read(dir: &Path) -> Self {
        let dir = canonical(dir);
        let (mut crates, mut all) = (BTreeMap::new(), BTreeSet::new());
        let (mut pending, mut seen) = (vec![dir.clone()], BTreeSet::new());
        while let Some(dir) = pending.pop() {
            let text = fs::read_to_string(dir.join("Cargo.toml")).unwrap_or_default();
            let table = text.parse().unwrap_or_default();
            let Some(name) = manifest::name(&table).filter(|_| seen.insert(dir.clone())) else { continue };
            pending.extend(manifest::paths(&table).into_iter().map(|path| canonical(&dir.join(path))));
            let mut files = BTreeSet::from(["Cargo.toml", "build.rs"].map(PathBuf::from));
            list(&dir, Path::new("src"), &mut files);
            // Two versions of a crate share an entry.
            crates.entry(name.to_owned()).or_insert_with(String::new).push_str(&digest_of(&dir, &files));
            all.extend(files.iter().map(|file| canonical(&dir.join(file))));
        }
        Self { dir, crates, files: all }
    }

    /// Cargo may rewrite the lock file during a build, so that is read now and not with the crates.
    fn digest(&self, included: &BTreeSet<PathBuf>) -> String {
        let mut others = included.clone();
        others.insert("Cargo.lock".into());
        let parts: Vec<&str> = self.crates.values().map(String::as_str).collect();
        digest(format!("{}\n{}", parts.join("\n"), digest_of(&self.dir, &others)).as_bytes())
    }

    /// The component at this path, if it is up to date.
    pub(super) fn current(&self, path: &Path) -> Option<Vec<u8>> {
        read_bounded(path).ok().filter(|component| self.built(component, path))
    }

    /// Whether a component was built from these sources. One without a digest, from 0.1.0 or another tool, is judged by time.
    pub(super) fn built(&self, component: &[u8], path: &Path) -> bool {
        if let Some(stamp) = component::section(component, SECTION) {
            return serde_json::from_slice(stamp).is_ok_and(|it: Stamp| it.digest == self.digest(&it.included));
        }
        let lock = self.dir.join("Cargo.lock");
        let newest = self.files.iter().chain([&lock]).filter_map(|file| modified(file)).max();
        newest < modified(path)
    }

    /// Adds the digest to a component that was just built. Cargo's dependency file lies beside its module.
    pub(super) fn stamp(&self, component: &mut Vec<u8>, module: &Path, target_dir: &Path) {
        let note = fs::read_to_string(module.with_extension("d")).unwrap_or_default();
        let target_dir = canonical(target_dir);
        let read = dependencies(&note).unwrap_or_default().into_iter().map(|path| canonical(&self.dir.join(path)));
        let included = read.filter(|path| !self.files.contains(path) && !path.starts_with(&target_dir));
        let included = included.map(|path| relative(&path, &self.dir)).collect();
        let stamp = Stamp { digest: self.digest(&included), included };
        // A path that is not UTF-8 leaves the section empty, and the crate is always built.
        component::add_section(component, SECTION, &serde_json::to_vec(&stamp).unwrap_or_default());
    }
}

pub(super) fn digest_of(dir: &Path, files: &BTreeSet<PathBuf>) -> String {
    let line = |file: &PathBuf| {
        let bytes = Some(dir.join(file)).filter(|path| path.is_file()).and_then(|path| fs::read(path).ok());
        format!("{} {}\n", file.display(), bytes.map(|bytes| digest(&bytes)).unwrap_or_default())
    };
    digest(files.iter().map(line).collect::<String>().as_bytes())
}

/// Adds the files below `folder`, relative to `dir`. Hidden ones belong to editors.
fn list(dir: &Path, folder: &Path, files: &mut BTreeSet<PathBuf>) {
    for entry in fs::read_dir(dir.join(folder)).into_iter().flatten().flatten() {
        let path = folder.join(entry.file_name());
        if entry.file_name().as_encoded_bytes().starts_with(b".") {
            continue;
        } else if !entry.path().is_dir() {
            files.insert(path);
        } else if path.components().count() <= DEPTH_MAX {
            list(dir, &path, files);
        }
    }
}

pub(super) fn canonical(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

pub(super) fn relative(path: &Path, base: &Path) -> PathBuf {
    let below =
        |(up, ancestor): (usize, &Path)| Some(Path::new(&"../".repeat(up)).join(path.strip_prefix(ancestor).ok()?));
    base.ancestors().enumerate().find_map(below).unwrap_or_else(|| path.to_owned())
}

fn modified(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).and_then(|metadata| metadata.modified()).ok()
}

/// The paths of a dependency file in the format of make: `target: source source`, with `\ ` for a blank.
pub(super) fn dependencies(note: &str) -> Option<Vec<PathBuf>> {
    let line = note.lines().find(|line| line.split_once(": ").is_some_and(|(target, _)| target.ends_with(".wasm")))?;
    let (_, sources) = line.split_once(": ")?;
    let mut paths = vec![String::new()];
    let mut characters = sources.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '\\' if characters.next_if_eq(&' ').is_some() => push(&mut paths, ' '),
            ' ' => paths.push(String::new()),
            other => push(&mut paths, other),
        }
    }
    Some(paths.into_iter().filter(|path| !path.is_empty()).map(PathBuf::from).collect())
}

fn push(paths: &mut [String], character: char) {
    if let Some(last) = paths.last_mut() {
        last.push(character);
    }
}
