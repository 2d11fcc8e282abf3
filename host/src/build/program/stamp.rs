//! Records in a component which files it was built from, so that staleness is decided by content and without the tools.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use barbless_engine::run_store::component_digest;
use barbless_sandbox::script;
use include_dir::{Dir, DirEntry};
use serde::{Deserialize, Serialize};

use super::{Report, children};
use crate::build::component;
use crate::build::sources::{canonical, digest_of, relative};

const SECTION: &str = "barbless-program";

/// Paths are relative to the package.
#[derive(Serialize, Deserialize)]
pub(super) struct Stamp {
    digest: String,
    /// Everything directly in them counts, so that a new file is noticed.
    folders: BTreeSet<PathBuf>,
    files: BTreeSet<PathBuf>,
}

impl Stamp {
    pub(super) fn new(root: &Path, report: Report, tools: Option<&Dir<'_>>, started: SystemTime) -> Self {
        let started =
            report.sources_read_at_ms.map_or(started, |it| SystemTime::UNIX_EPOCH + Duration::from_millis(it));
        let inner = |paths: Option<BTreeSet<PathBuf>>| {
            paths.iter().flatten().map(|it| relative(&canonical(it), root)).collect()
        };
        let mut stamp = Self { digest: String::new(), folders: inner(report.folders), files: inner(report.files) };
        // The build may have read an older version of a file that changed meanwhile. Without a digest, it is stale.
        let changed = |path: &PathBuf| {
            let modified =
                root.join(path).metadata().ok().filter(std::fs::Metadata::is_file).and_then(|it| it.modified().ok());
            modified.is_some_and(|it| (started..=SystemTime::now()).contains(&it))
        };
        if !stamp.paths(root).iter().any(changed) {
            stamp.digest = stamp.compute(root, tools);
        }
        stamp
    }

    /// `None` for a component without a stamp.
    pub(super) fn is_current(bytes: &[u8], root: &Path, tools: Option<&Dir<'_>>) -> Option<bool> {
        let stamp = serde_json::from_slice::<Self>(text_in(bytes)?);
        Some(stamp.is_ok_and(|it| it.digest == it.compute(root, tools)))
    }

    /// In a script component it is the last line of the script, which interpreters ignore. A section of its own would
    /// keep the component from sharing the machine code of its interpreter.
    pub(super) fn add_to(&self, bytes: &mut Vec<u8>) {
        let text = serde_json::to_vec(self).unwrap_or_default();
        match script::split(bytes) {
            Some((interpreter, source)) => {
                *bytes = script::attach(interpreter, &[source, b"\n", SECTION.as_bytes(), &text].concat());
            }
            None => component::add_section(bytes, SECTION, &text),
        }
    }

    fn paths(&self, root: &Path) -> BTreeSet<PathBuf> {
        let listed =
            |folder: &PathBuf| Vec::from_iter(children(&root.join(folder)).iter().map(|name| folder.join(name)));
        let is_test = |path: &PathBuf| path.to_string_lossy().ends_with("_test.go");
        self.folders.iter().flat_map(listed).filter(|it| !is_test(it)).chain(self.files.clone()).collect()
    }

    fn compute(&self, root: &Path, tools: Option<&Dir<'_>>) -> String {
        component_digest(
            &[digest_of(root, &self.paths(root)).into_bytes(), tools.map(contents).unwrap_or_default()].concat(),
        )
    }
}

fn text_in(component: &[u8]) -> Option<&[u8]> {
    match script::split(component) {
        Some((_, source)) => source.rsplit(|it| *it == b'\n').next()?.strip_prefix(SECTION.as_bytes()),
        None => component::section(component, SECTION),
    }
}

pub(in crate::build) fn has_stamp(component: &[u8]) -> bool {
    text_in(component).is_some()
}

fn contents(folder: &Dir<'_>) -> Vec<u8> {
    let of = |entry: &DirEntry<'_>| match entry {
        DirEntry::Dir(inner) => contents(inner),
        DirEntry::File(file) => file.contents().to_vec(),
    };
    folder.entries().iter().flat_map(of).collect()
}
