//! The repository `local`: packages at `DIR`, `DIR/NAME` or `DIR/NAME/VERSION`, and OCI layouts at `DIR` or `DIR/NAME`.
//! A chart archive is `DIR` itself, `DIR/NAME-VERSION.tgz` or `DIR/NAME/ANY.tgz`.

mod identity;

use std::collections::BTreeMap;
use std::fs;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use barbless_engine::bundle::{self, chart, chart_files};
use barbless_engine::process::blocking;
use barbless_package::catalogue::VersionId;
use barbless_package::failure::Failure;
use barbless_package::limits::{PACKAGES_PER_REPOSITORY, VERSIONS_PER_PACKAGE};
use barbless_package::package::chart::{CHART, package_name};
use barbless_package::package::requirement::parse_version;
use barbless_package::package::{MANIFEST, PackageSource};
use barbless_package::reason::Code;

use self::identity::Identity;
use super::image::{Image, Part};
use super::layout::Layout;

/// Where a version is on this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Place {
    /// Or a chart archive.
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
        let mut visit = |path: &Path, _: &str| {
            (path, file_stamp(path)).hash(&mut hasher);
            Ok(())
        };
        for script in bundle::scripts::paths(folder, "hooks") {
            let _ = visit(&folder.join(script), "");
        }
        let walked = if chart::is_archive(folder) {
            visit(folder, "")
        } else if matches!(Identity::of(folder), Ok(Some(it)) if it.is_chart) {
            chart_files::walk(folder, chart_files::Selection::Package, visit)
        } else {
            bundle::walk(folder, "", visit)
        };
        walked.is_ok().hash(&mut hasher);
        hasher.finish().to_string()
    }

    pub(super) async fn read(self) -> Result<PackageSource, Failure> {
        match self {
            Self::Folder(folder) => blocking(move || Ok(bundle::read_application(&folder)?)).await,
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
            if listing.layout(folder, None) || listing.package(folder, None) {
                continue;
            }
            for child in listing.children(folder, PACKAGES_PER_REPOSITORY) {
                let Some(name) = name_of(&child) else { continue };
                let name = name.as_str();
                if only.is_some_and(|only| only != name)
                    || listing.layout(&child, Some(name))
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
            Code::PackageNotFound.failure("no folder of --packages has this package")
                .hint("check spec.packageName and that the folder has that name, or name a PackageRepository in spec.packageRepositoryName")
        } else {
            Code::VersionNotFound
                .failure(format!("the folders of --packages contain only {}", others.join(", ")))
                .hint("set spec.packageVersion to one of them")
        };
        failure.message.extend(self.unreadable.iter().take(3).flat_map(|why| ["; skipped ", why]));
        Err(failure)
    }

    /// Takes the bundles of a folder if it is a layout, and says whether it is. Like a package, it has only the `name` of its
    /// folder.
    fn layout(&mut self, folder: &Path, name: Option<&str>) -> bool {
        let Some(layout) = Layout::at(folder) else { return false };
        let bundles = layout.bundles().map_err(|failure| self.unreadable.push(failure.message)).unwrap_or_default();
        let (own, others): (Vec<_>, Vec<_>) =
            bundles.into_iter().partition(|(id, _)| name.is_none_or(|name| name == id.package()));
        if let Some((id, _)) = others.first() {
            self.unreadable.push(format!(
                "{}: the name '{}' does not match its folder; give a layout of several packages its own --packages",
                folder.display(),
                id.package()
            ));
        }
        for (id, digest) in own {
            self.versions.entry(id).or_insert_with(|| Place::Layout(layout.clone(), digest));
        }
        true
    }

    /// Takes a folder if it is a package, and says whether it is. Grants go by name, so a package cannot take that of
    /// another folder.
    fn package(&mut self, folder: &Path, name: Option<&str>) -> bool {
        match Identity::of(folder) {
            Ok(None) => return false,
            Ok(Some(Identity { id, .. })) if name.is_none_or(|name| name == id.package()) => {
                self.versions.entry(id).or_insert_with(|| Place::Folder(folder.to_owned()));
            }
            Ok(Some(Identity { id, is_chart })) => {
                let path = if is_chart { folder.to_owned() } else { folder.join(MANIFEST) };
                let why = format!("the name '{}' does not match its folder or file", id.package());
                self.unreadable.push(format!("{}: {why}", path.display()));
            }
            Err(why) => self.unreadable.push(why),
        }
        true
    }

    fn children(&mut self, folder: &Path, most: usize) -> Vec<PathBuf> {
        let entries =
            fs::read_dir(folder).map_err(|error| self.unreadable.push(format!("{}: {error}", folder.display())));
        let visible =
            entries.into_iter().flatten().flatten().filter(|it| !bundle::is_hidden(&it.file_name().to_string_lossy()));
        let mut children: Vec<_> =
            visible.map(|it| it.path()).filter(|it| it.is_dir() || chart::is_archive(it)).take(most + 1).collect();
        if children.len() > most {
            self.unreadable.push(format!("{}: folders beyond the first {most}", folder.display()));
        }
        children.sort();
        children
    }
}

/// The package that a folder or archive may hold. `helm package` names an archive `NAME-VERSION.tgz`.
fn name_of(path: &Path) -> Option<String> {
    let name = path.file_name()?.to_str()?;
    if path.is_dir() {
        return Some(if path.join(CHART).is_file() { package_name(name) } else { name.to_owned() });
    }
    let stem = name.trim_end_matches(".tgz").trim_end_matches(".tar.gz");
    // A name may have a number between hyphens, but a version has a dot before its first hyphen.
    let is_version = |it: &str| it.split('-').next().is_some_and(|it| it.contains('.') && parse_version(it).is_ok());
    let end = stem.match_indices('-').map(|(at, _)| at).find(|at| is_version(&stem[at + 1..]));
    Some(package_name(&stem[..end.unwrap_or(stem.len())]))
}

/// Changes when the content of a file does.
type FileStamp = (u64, u64, i64, i64);

fn file_stamp(path: &Path) -> Option<FileStamp> {
    path.metadata().ok().map(|it| (it.ino(), it.len(), it.ctime(), it.ctime_nsec()))
}
