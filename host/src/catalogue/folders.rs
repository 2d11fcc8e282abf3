//! The repository `local`: packages at `DIR`, `DIR/NAME` or `DIR/NAME/VERSION`, and OCI layouts at `DIR` or `DIR/ANY`.

use std::collections::BTreeMap;
use std::fs;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use barbless_domain::catalogue::{LOCAL, VersionId, metadata};
use barbless_domain::event::Failure;
use barbless_domain::limits::{PACKAGES_PER_REPOSITORY, VERSIONS_PER_PACKAGE};
use barbless_domain::package::{MANIFEST, Manifest, PackageSource};

use super::blocking;
use super::image::{DOCUMENT_BYTES, Image, Part};
use super::layout::{Layout, read_file};
use crate::bundle;

/// Where a version is on this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Place {
    Folder(PathBuf),
    /// With the digest of its manifest.
    Layout(Layout, String),
}

impl Place {
    /// A text that changes when the files do, made without reading them.
    pub(super) fn stamp(&self) -> String {
        let folder = match self {
            Self::Layout(_, digest) => return digest.clone(),
            Self::Folder(folder) => folder,
        };
        let mut hasher = DefaultHasher::new();
        let walked = bundle::walk(folder, "", |path, _| {
            (path, path.metadata().ok().map(|it| (it.ino(), it.len(), it.ctime(), it.ctime_nsec()))).hash(&mut hasher);
            Ok(())
        });
        walked.is_ok().hash(&mut hasher);
        hasher.finish().to_string()
    }

    pub(super) async fn read(self) -> Result<PackageSource, Failure> {
        match self {
            Self::Folder(folder) => blocking(move || Ok(bundle::read(&folder)?)).await,
            Self::Layout(layout, digest) => Image::read(&layout, "", Part::Manifest(&digest)).await?.0.unpack().await,
        }
    }
}

/// What folders hold. Of two places of a version the first counts.
#[derive(Debug, Default)]
pub(super) struct Listing {
    pub(super) versions: BTreeMap<VersionId, Place>,
    /// What looks like a package or a layout and cannot be read.
    pub(super) unreadable: Vec<String>,
}

impl Listing {
    /// All versions; with a name, folders of other packages are not opened.
    pub(super) fn of(folders: &[PathBuf], only: Option<&str>) -> Self {
        let mut listing = Self::default();
        for folder in folders {
            if listing.layout(folder) || listing.package(folder, None) {
                continue;
            }
            for child in listing.children(folder, PACKAGES_PER_REPOSITORY) {
                let Some(name) = child.file_name().and_then(|it| it.to_str()) else { continue };
                if listing.layout(&child)
                    || only.is_some_and(|only| only != name)
                    || listing.package(&child, Some(name))
                {
                    continue;
                }
                for version in listing.children(&child, VERSIONS_PER_PACKAGE) {
                    listing.package(&version, Some(name));
                }
            }
        }
        listing
    }

    /// Where a version is, or what there is instead.
    pub(super) fn find(mut self, id: &VersionId) -> Result<Place, Failure> {
        if let Some(place) = self.versions.remove(id) {
            return Ok(place);
        }
        let others: Vec<_> =
            self.versions.keys().rev().filter(|it| it.package() == id.package()).take(10).map(VersionId::tag).collect();
        let mut failure = if others.is_empty() {
            Failure::new("PackageNotFound", "no folder of --packages has this package")
                .hint("check spec.packageName, or name a PackageRepository in spec.packageRepositoryName")
        } else {
            Failure::new("VersionNotFound", format!("the folders of --packages have only {}", others.join(", ")))
                .hint("set spec.packageVersion to one of them")
        };
        failure.message.extend(self.unreadable.iter().take(3).flat_map(|why| ["; skipped ", why]));
        Err(failure)
    }

    /// Takes the bundles of a folder if it is a layout, and says whether it is.
    fn layout(&mut self, folder: &Path) -> bool {
        let Some(layout) = Layout::at(folder) else { return false };
        for (id, digest) in
            layout.bundles().map_err(|failure| self.unreadable.push(failure.message)).unwrap_or_default()
        {
            self.versions.entry(id).or_insert_with(|| Place::Layout(layout.clone(), digest));
        }
        true
    }

    /// Takes a folder if it is a package, and says whether it is. Grants go by name, so a package cannot take that of
    /// another folder.
    fn package(&mut self, folder: &Path, name: Option<&str>) -> bool {
        let path = folder.join(MANIFEST);
        if !path.exists() {
            return false;
        }
        let shown = path.display().to_string();
        let found = read_file(&path, DOCUMENT_BYTES).map_err(|failure| failure.message).and_then(|bytes| {
            metadata::declared(LOCAL, Some(&bytes)).ok_or_else(|| {
                let problems = Manifest::parse(&shown, &String::from_utf8_lossy(&bytes)).err().unwrap_or_default();
                problems.first().map_or_else(|| shown.clone(), ToString::to_string)
            })
        });
        match found {
            Ok(id) if name.is_none_or(|name| name == id.package()) => {
                self.versions.entry(id).or_insert_with(|| Place::Folder(folder.to_owned()));
            }
            Ok(id) => self.unreadable.push(format!("{shown}: the name '{}' is not that of its folder", id.package())),
            Err(why) => self.unreadable.push(why),
        }
        true
    }

    fn children(&mut self, folder: &Path, most: usize) -> Vec<PathBuf> {
        let entries =
            fs::read_dir(folder).map_err(|error| self.unreadable.push(format!("{}: {error}", folder.display())));
        let visible =
            entries.into_iter().flatten().flatten().filter(|it| !bundle::is_hidden(&it.file_name().to_string_lossy()));
        let mut children: Vec<_> = visible.map(|it| it.path()).filter(|it| it.is_dir()).take(most + 1).collect();
        if children.len() > most {
            self.unreadable.push(format!("{}: folders beyond the first {most}", folder.display()));
        }
        children.sort();
        children
    }
}
