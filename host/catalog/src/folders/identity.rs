//! Reads the name and version of a local package. Folders are polled, so the files are parsed only when they have changed.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use barbless_engine::bundle::chart;
use barbless_package::catalogue::{LOCAL, VersionId, metadata};
use barbless_package::package::{MANIFEST, Manifest};

use super::{FileStamp, file_stamp};
use crate::image::DOCUMENT_BYTES;
use crate::layout::read_file;

const CACHED_MAX: usize = 4096;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Identity {
    pub(super) id: VersionId,
    /// Whether its files are selected by the rules of charts.
    pub(super) is_chart: bool,
}

impl Identity {
    /// Returns `None` if the folder or archive is no package.
    pub(super) fn of(path: &Path) -> Result<Option<Self>, String> {
        type Cached = (Vec<Option<FileStamp>>, Identity);
        static CACHE: Mutex<BTreeMap<PathBuf, Cached>> = Mutex::new(BTreeMap::new());
        let cache = || CACHE.lock().unwrap_or_else(PoisonError::into_inner);

        let stamps = match chart::is_archive(path) {
            true => vec![file_stamp(path)],
            false => Vec::from(chart::METADATA.map(|name| file_stamp(&path.join(name)))),
        };
        if let Some((_, identity)) = cache().get(path).filter(|(known, _)| *known == stamps) {
            return Ok(Some(identity.clone()));
        }
        let Some(identity) = Self::read(path)? else { return Ok(None) };
        let mut cache = cache();
        if cache.len() >= CACHED_MAX {
            cache.pop_first();
        }
        cache.insert(path.to_owned(), (stamps, identity.clone()));
        Ok(Some(identity))
    }

    fn read(path: &Path) -> Result<Option<Self>, String> {
        let manifest = path.join(MANIFEST);
        if chart::is_chart(path) {
            Ok(Some(Self { id: chart_id(path)?, is_chart: true }))
        } else if manifest.exists() {
            Ok(Some(Self { id: manifest_id(&manifest)?, is_chart: false }))
        } else {
            Ok(None)
        }
    }
}

fn chart_id(path: &Path) -> Result<VersionId, String> {
    let id = || {
        let manifest =
            chart::metadata(path)?.manifest().map_err(|problems| barbless_engine::report::failure_of(&problems))?;
        VersionId::new(Some(LOCAL), &manifest.name, &manifest.version.to_string())
    };
    id().map_err(|failure| format!("{}: {}", path.display(), failure.message))
}

fn manifest_id(path: &Path) -> Result<VersionId, String> {
    let bytes = read_file(path, DOCUMENT_BYTES).map_err(|failure| failure.message)?;
    metadata::declared(LOCAL, Some(&bytes)).ok_or_else(|| {
        let shown = path.display().to_string();
        let problems = Manifest::parse(&shown, &barbless_yaml::decode_lossy(&bytes)).err().unwrap_or_default();
        problems.first().map_or(shown, ToString::to_string)
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn it_follows_each_change_of_the_files() {
        let folder = tempfile::tempdir().unwrap();
        let file = |name| folder.path().join(name);
        let found = || Identity::of(folder.path()).map(|it| it.map(|it| (it.id.tag(), it.is_chart)));
        assert_eq!(found(), Ok(None));

        fs::write(file("Chart.yaml"), "{apiVersion: v2, name: shop, version: 1.0.0}").unwrap();
        assert_eq!(found(), Ok(Some(("v1.0.0".to_owned(), true))));
        fs::write(file("Chart.yaml"), "{apiVersion: v2, name: shop, version: 1.10.0}").unwrap();
        assert_eq!(found(), Ok(Some(("v1.10.0".to_owned(), true))));
        fs::write(file("package.yaml"), "[").unwrap();
        assert!(found().is_err());

        fs::remove_file(file("Chart.yaml")).unwrap();
        fs::write(file("package.yaml"), "{apiVersion: v1, type: Application, name: shop, version: 2.0.0}").unwrap();
        assert_eq!(found(), Ok(Some(("v2.0.0".to_owned(), false))));
        fs::remove_file(file("package.yaml")).unwrap();
        assert_eq!(found(), Ok(None));
    }
}
