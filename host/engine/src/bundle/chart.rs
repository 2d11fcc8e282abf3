//! Reads a Helm chart as a package: the files that Helm would package, and what Barbless reads beside them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use barbless_package::package::chart::CHART;
use barbless_package::package::{MANIFEST, MODULE_MANIFEST, PackageSource};

use super::{FILE_BYTES, chart_files, read_bounded};
use crate::report::Report;

/// The files that decide whether a package is a chart, and what it is called.
pub const METADATA: [&str; 3] = [CHART, MANIFEST, MODULE_MANIFEST];

/// Whether a path is a chart archive.
pub fn is_archive(path: &Path) -> bool {
    path.is_file() && [".tgz", ".tar.gz"].iter().any(|end| path.to_string_lossy().ends_with(end))
}

/// Whether a folder or archive is read by the rules of this module.
pub fn is_chart(path: &Path) -> bool {
    is_archive(path) || metadata(path).is_ok_and(|it| it.is_chart())
}

/// Reads at least the files that name the package.
pub fn metadata(path: &Path) -> Result<PackageSource, Report> {
    if is_archive(path) {
        return read(path);
    }
    let mut files = BTreeMap::new();
    for name in METADATA.into_iter().filter(|name| path.join(name).is_file()) {
        let file = path.join(name);
        files.insert(name.to_owned(), read_bounded(&file, FILE_BYTES).map_err(|it| it.at(file.display().to_string()))?);
    }
    source_of(files)
}

/// Reads a chart folder or archive.
pub fn read(path: &Path) -> Result<PackageSource, Report> {
    let mut files = chart_files::read(path, chart_files::Selection::Package)?.0;
    if is_archive(path) {
        super::scripts::add_to_files(&mut files);
    }
    retain_package_files(&mut files);
    super::scripts::add_from_folder(source_of(files)?, path)
}

/// Whether unpacked files are those of a chart.
pub fn has_chart_metadata(files: &BTreeMap<String, Vec<u8>>) -> bool {
    let metadata = METADATA.iter().filter_map(|name| Some(((*name).to_owned(), files.get(*name)?.clone())));
    source_of(metadata.collect()).is_ok_and(|it| it.is_chart())
}

/// Drops development files, so that an unpacked chart has no code that a build would run. Everything else stays:
/// templates can read any file.
pub fn retain_package_files(files: &mut BTreeMap<String, Vec<u8>>) {
    let crates: BTreeSet<String> =
        files.keys().filter_map(|path| path.to_lowercase().strip_suffix("/cargo.toml").map(str::to_owned)).collect();
    files.retain(|path, _| {
        let path = path.to_lowercase();
        let mut prefixes = path.match_indices('/').map(|(end, _)| &path[..end]).chain([path.as_str()]);
        !prefixes.any(|prefix| is_for_development(prefix, || crates.contains(prefix)))
    });
}

/// Whether a file or folder is no part of the package.
pub(super) fn is_for_development(path: &str, is_crate: impl Fn() -> bool) -> bool {
    matches!(path, "dev.yaml" | "target")
        || matches!(path.rsplit('/').next(), Some(".git" | ".cargo"))
        || (path.starts_with("hooks/") && is_crate())
}

fn source_of(files: BTreeMap<String, Vec<u8>>) -> Result<PackageSource, Report> {
    let mut source = PackageSource::new();
    for (path, bytes) in files {
        source.insert(&path, bytes).map_err(|problem| Report::new(&problem.reason, problem.to_string()))?;
    }
    Ok(source)
}
