//! The files of an ordinary chart: a folder without what `.helmignore` names, or a packed chart.
//!
//! Unlike a bundle, a chart may have hidden files, and folders of any name: its templates can read them. Links are
//! followed as long as they stay inside of the chart.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use barbless_package::reason::Code;
use barbless_template::{Files, IgnoreRules, Limits, unpack};

use super::chart::is_for_development;
use super::read_bounded;
use crate::report::Report;

/// Bytes of one file, as in Helm 4.
const FILE_BYTES: u64 = 5 * 1024 * 1024;
/// Bytes of a whole chart, as in Helm 4, and of a packed one.
const CHART_BYTES: u64 = 100 * 1024 * 1024;
/// Folders below each other.
const DEPTH: usize = 32;

/// Which files of a folder are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Selection {
    /// Those that Helm reads.
    Helm,
    /// Without development files, and with the manifest and hooks even if `.helmignore` lists them.
    Package,
}

/// Reads a chart.
pub fn read(path: &Path, selection: Selection) -> Result<Files, Report> {
    if !path.is_dir() {
        return archive(path);
    }
    let mut files = BTreeMap::new();
    let mut total = super::TotalSize::new(CHART_BYTES);
    walk(path, selection, |path, inner| {
        let most = if inner.ends_with(".wasm") { super::file_limit(inner) } else { FILE_BYTES };
        files.insert(inner.to_owned(), total.read(path, most)?);
        Ok(())
    })?;
    Ok(Files(files))
}

fn archive(path: &Path) -> Result<Files, Report> {
    let place = path.display().to_string();
    let bytes = read_bounded(path, CHART_BYTES).map_err(|report| report.at(place.clone()))?;
    unpack(&bytes, &Limits::default())
        .map(Files)
        .map_err(|message| Report::new(Code::ChartInvalid.as_str(), message).at(place))
}

/// Visits the files of a folder, each with its path on disk and in the chart.
pub fn walk(
    root: &Path,
    selection: Selection,
    mut visit: impl FnMut(&Path, &str) -> Result<(), Report>,
) -> Result<(), Report> {
    let unreadable = |at: &Path| {
        let place = at.display().to_string();
        move |error: std::io::Error| Report::new(Code::ChartUnreadable.as_str(), error.to_string()).at(place)
    };
    let ignored = root.join(".helmignore");
    let rules = if ignored.is_file() {
        let text = read_bounded(&ignored, FILE_BYTES)?;
        IgnoreRules::parse(&barbless_yaml::decode_lossy(&text))
            .map_err(|message| Report::new(Code::ChartInvalid.as_str(), message).at(ignored.display().to_string()))?
    } else {
        IgnoreRules::default()
    };
    let real_root = root.canonicalize().map_err(unreadable(root))?;
    let mut open: Vec<(PathBuf, String, usize)> = vec![(root.to_owned(), String::new(), 0)];
    while let Some((at, prefix, depth)) = open.pop() {
        for entry in fs::read_dir(&at).map_err(unreadable(&at))? {
            let path = entry.map_err(unreadable(&at))?.path();
            let place = path.display().to_string();
            let Some(name) = path.file_name().and_then(|name| name.to_str()) else {
                return Err(Report::new(Code::BadPath.as_str(), "the name is not UTF-8").at(place));
            };
            let inner = format!("{prefix}{name}");
            // Without following a link that is ignored anyway.
            let is_ignored = match (selection, inner.as_str()) {
                (Selection::Package, _) if is_for_development(&inner, || path.join("Cargo.toml").is_file()) => true,
                (Selection::Package, "package.yaml" | "hooks") => false,
                (Selection::Package, _) if inner.starts_with("hooks/") => {
                    !super::belongs(&inner) && rules.ignores(&inner)
                }
                _ => rules.matches(&inner, path.is_dir()),
            };
            if is_ignored {
                continue;
            }
            let real = path.canonicalize().map_err(unreadable(&path))?;
            if !real.starts_with(&real_root) {
                return Err(Report::new(Code::ChartLink.as_str(), "the symlink points outside the chart")
                    .at(place)
                    .hint("replace the symlink with its target, or list it in .helmignore"));
            }
            let facts = fs::metadata(&real).map_err(unreadable(&path))?;
            if facts.is_dir() {
                if depth >= DEPTH {
                    return Err(Report::new(
                        Code::ChartTooDeep.as_str(),
                        format!("folders are nested more than {DEPTH} levels deep"),
                    )
                    .at(place));
                }
                open.push((path, format!("{inner}/"), depth + 1));
            } else if facts.is_file() {
                visit(&real, &inner)?;
            } else {
                return Err(Report::new(Code::ChartOddFile.as_str(), "neither a file nor a folder").at(place));
            }
        }
    }
    Ok(())
}
