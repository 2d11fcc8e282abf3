//! Reads a package from a folder: the files that belong to a bundle, bounded, and no link followed out of it.

pub mod chart;
pub mod chart_files;
mod checkout;
pub mod credentials;
pub mod extensions;
pub mod inline_component;
pub mod platform;
pub mod scripts;

use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use barbless_package::failure::Failure;
use barbless_package::hook::declaration::v1;
use barbless_package::package::PackageSource;
use barbless_package::package::deckhouse::ignored::IGNORED_HOOKS;
use barbless_package::reason::Code;
use futures::future::BoxFuture;
use serde_json::Value;

use crate::report::Report;

/// Bytes of one file of a package, other than a component.
pub const FILE_BYTES: u64 = 32 * 1024 * 1024;
/// Bytes of a whole package.
pub const PACKAGE_BYTES: u64 = 256 * 1024 * 1024;
/// Folders below each other.
pub const DEPTH: usize = 16;
/// Top-level entries that count whatever `.helmignore` says.
const READ_BY_HOST: [&str; 7] =
    [".helmignore", "package.yaml", "values.yaml", "changelog.yaml", "images_digests.json", "openapi", "hooks"];

/// Packages in a folder of this machine: one folder, one version.
#[derive(Debug, Clone)]
pub struct Folder {
    path: PathBuf,
}

impl Folder {
    /// The package in this folder.
    #[must_use]
    pub fn new(path: &Path) -> Self {
        Self { path: path.to_owned() }
    }
}

impl Bundles for Folder {
    fn fetch<'a>(&'a self, _version: &'a str) -> BoxFuture<'a, Result<PackageSource, Failure>> {
        let path = self.path.clone();
        Box::pin(async move {
            match tokio::task::spawn_blocking(move || platform::read_package(&path)).await {
                Ok(source) => source.map_err(Failure::from),
                Err(error) => Err(Code::InternalError.failure(format!("reading the package: {error}"))),
            }
        })
    }
}

/// The most bytes that the file at this path of a package can have.
#[must_use]
pub fn file_limit(path: &str) -> u64 {
    if path.ends_with(".wasm") { barbless_package::limits::COMPONENT_BYTES } else { FILE_BYTES }
}

/// Whether a path belongs to a bundle: sources of hooks, test cases, hidden files and what compilers leave do not.
pub fn belongs(path: &str) -> bool {
    match path.split_once('/') {
        None => path != "dev.yaml",
        // All of it: a link or a file with a wrong ending is told rather than not read.
        Some(_) if is_of_bindings(path) || path == IGNORED_HOOKS => true,
        Some(("hooks", rest)) => rest.ends_with(".wasm") && !rest.contains('/'),
        Some((first, _)) => first != "target" && first != TESTS_FOLDER,
    }
}

/// Whether a path is that of the folder of configurations of hooks, or below it.
fn is_of_bindings(path: &str) -> bool {
    let folder = v1::FOLDER.trim_end_matches('/');
    path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Reads the files of a package.
///
/// # Errors
/// If the folder is none, a file cannot be read, or a bound is exceeded.
pub fn read(folder: &Path) -> Result<PackageSource, Report> {
    let shown = folder.display().to_string();
    if !folder.is_dir() {
        return Err(Report::new(Code::PackageNotFound.as_str(), "there is no such folder")
            .at(shown)
            .hint("pass the folder that holds package.yaml or Chart.yaml, or a chart archive (.tgz)"));
    }
    scripts::add_from_folder(checkout::scan_hooks(folder).record(below(folder, "")?), folder)
}

/// Reads a package folder, a chart folder or a chart archive.
pub fn read_application(path: &Path) -> Result<PackageSource, Report> {
    if chart::is_chart(path) { chart::read(path) } else { read(path) }
}

/// What is published of a package: not what `.helmignore` lists. What the host itself reads stays, because packages list
/// `hooks` and `openapi` there to keep them from the templates.
///
/// # Errors
/// If `.helmignore` is malformed.
pub fn without_ignored(source: &PackageSource) -> Result<PackageSource, Report> {
    let rules = barbless_template::IgnoreRules::parse(&barbless_yaml::decode_lossy(
        source.get(".helmignore").unwrap_or_default(),
    ));
    let rules = rules.map_err(|why| Report::new(Code::BadIgnoreFile.as_str(), why).at(".helmignore"))?;
    let is_read = |path: &str| match source.get(barbless_package::package::MODULE_MANIFEST) {
        Some(_) => checkout::is_read_by_host(path),
        None => path.split('/').next().is_some_and(|first| READ_BY_HOST.contains(&first)),
    };
    let mut kept = PackageSource::new();
    for (path, bytes) in source.iter() {
        if !rules.ignores(path) || is_read(path) {
            kept.insert(path, bytes.to_vec()).map_err(|problem| Report::new(&problem.reason, problem.to_string()))?;
        }
    }
    Ok(kept)
}

/// Reads the configurations of hooks of the package that a component is in; none if it is in no package.
///
/// # Errors
/// As [`read`].
pub fn bindings_beside(component: &Path) -> Result<PackageSource, Report> {
    let none = Ok(PackageSource::new());
    // The path itself may be one such as `main.wasm`, or a link.
    let Ok(component) = component.canonicalize() else { return none };
    let inner = v1::FOLDER.trim_end_matches('/');
    let Some(hooks) = component.parent().filter(|hooks| hooks.ends_with("hooks")) else { return none };
    let Some(folder) = hooks.parent().map(|package| package.join(inner)) else { return none };
    let there = folder.symlink_metadata().is_ok_and(|found| found.is_dir());
    if there { below(&folder, inner) } else { none }
}

/// Reads what belongs to a bundle below a folder, whose own path in the package is this.
fn below(folder: &Path, path: &str) -> Result<PackageSource, Report> {
    let mut source = PackageSource::new();
    let mut total = TotalSize::new(PACKAGE_BYTES);
    walk(folder, path, |path, inner| {
        let bytes = total.read(path, file_limit(inner))?;
        source.insert(inner, bytes).map_err(|problem| Report::new(&problem.reason, problem.to_string()))
    })?;
    Ok(source)
}

/// Reads files up to a limit for all of them.
struct TotalSize {
    used: u64,
    limit: u64,
}

impl TotalSize {
    const fn new(limit: u64) -> Self {
        Self { used: 0, limit }
    }

    fn read(&mut self, path: &Path, file_limit: u64) -> Result<Vec<u8>, Report> {
        let place = path.display().to_string();
        let bytes = read_bounded(path, file_limit).map_err(|report| report.at(place.clone()))?;
        self.used = self.used.saturating_add(bytes.len() as u64);
        if self.used > self.limit {
            let message = format!("with this file, all files together are larger than {} bytes", self.limit);
            return Err(Report::new(Code::FileTooLarge.as_str(), message)
                .at(place)
                .hint("move large files out of the folder"));
        }
        Ok(bytes)
    }
}

/// `.helmignore` is part of a chart; other hidden files are somebody's own.
pub fn is_hidden(name: &str) -> bool {
    name.starts_with('.') && name != ".helmignore"
}

/// Visits the files that `below` reads, each with its path on disk and in the package.
pub fn walk(folder: &Path, path: &str, mut visit: impl FnMut(&Path, &str) -> Result<(), Report>) -> Result<(), Report> {
    let exclusions = checkout::Exclusions::of(folder);
    let mut open: Vec<(PathBuf, String, usize)> = vec![(folder.to_owned(), path.to_owned(), 0)];
    while let Some((at, prefix, depth)) = open.pop() {
        let failed = |error: &std::io::Error| {
            Report::new(Code::PackageUnreadable.as_str(), error.to_string()).at(at.display().to_string())
        };
        for entry in fs::read_dir(&at).map_err(|error| failed(&error))? {
            let entry = entry.map_err(|error| failed(&error))?;
            let path = entry.path();
            let place = path.display().to_string();
            let Some(name) = entry.file_name().to_str().map(str::to_owned) else {
                return Err(Report::new(Code::BadPath.as_str(), "the name is not UTF-8").at(place));
            };
            let inner = if prefix.is_empty() { name.clone() } else { format!("{prefix}/{name}") };
            if is_hidden(&name) {
                continue;
            }
            let kind = entry.file_type().map_err(|error| failed(&error))?;
            if exclusions.skips(&inner, kind.is_dir()) {
                continue;
            }
            if kind.is_dir() {
                let left_out = inner == "target" || inner == TESTS_FOLDER;
                if (inner.starts_with("hooks/") && !is_of_bindings(&inner)) || left_out {
                    continue;
                }
                if depth >= DEPTH {
                    return Err(Report::new(
                        Code::PackageTooDeep.as_str(),
                        format!("folders are nested more than {DEPTH} levels deep"),
                    )
                    .at(place));
                }
                open.push((path, inner, depth + 1));
            } else if !belongs(&inner) {
                // Not part of the bundle.
            } else if kind.is_file() || (kind.is_symlink() && checkout::is_internal_link(folder, &path)) {
                visit(&path, &inner)?;
            } else if kind.is_symlink() {
                if exclusions.skips_link(&inner) {
                    continue;
                }
                return Err(Report::new(
                    Code::PackageLink.as_str(),
                    "symlinks must point to a file inside the package",
                )
                .at(place)
                .hint("replace the symlink with its target, or list it in .helmignore"));
            } else {
                return Err(Report::new(Code::PackageOddFile.as_str(), "neither a file nor a folder").at(place));
            }
        }
    }
    Ok(())
}

/// Reads a file of at most so many bytes.
///
/// # Errors
/// If it cannot be read, or is larger.
pub fn read_bounded(path: &Path, most: u64) -> Result<Vec<u8>, Report> {
    let unreadable = |error: std::io::Error| {
        let exit = match error.kind() {
            std::io::ErrorKind::NotFound => crate::report::Exit::NotFound,
            _ => crate::report::Exit::Failed,
        };
        Report::new(Code::FileUnreadable.as_str(), error.to_string()).exit(exit)
    };
    let file = fs::File::open(path).map_err(unreadable)?;
    // A package keeps these bytes, and a growing buffer would have up to twice their size.
    let size = file.metadata().map_or(0, |it| it.len().min(most));
    let mut bytes = Vec::with_capacity(usize::try_from(size).unwrap_or(0));
    file.take(most.saturating_add(1)).read_to_end(&mut bytes).map_err(unreadable)?;
    if bytes.len() as u64 > most {
        return Err(Report::new(Code::FileTooLarge.as_str(), format!("larger than {most} bytes")));
    }
    Ok(bytes)
}

/// Folder of the cases in a package. It is no part of the bundle.
pub const TESTS_FOLDER: &str = "tests";

/// Where bundles come from.
pub trait Bundles: Send + Sync {
    /// Fetches the bundle of a version.
    fn fetch<'a>(&'a self, version: &'a str) -> BoxFuture<'a, Result<PackageSource, Failure>>;

    /// `.Application.Package.Registry` for templates in a namespace, if the bundles are from a registry.
    fn registry(&self, _namespace: &str) -> Option<Value> {
        None
    }

    /// Who signed the bundle that was fetched last, or why it is not verified. `None` if no signature is required.
    fn verification(&self) -> Option<Result<String, Failure>> {
        None
    }

    /// Checks a version against the signatures that are required now, without changing [`Self::verification`].
    fn verify<'a>(&'a self, _package: &'a str, _version: &'a str) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async { Ok(()) })
    }

    /// Whether other signatures are required now than when a bundle was last fetched.
    fn is_verification_outdated(&self) -> bool {
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bundle_has_components_and_templates_but_no_sources() {
        let folder = tempfile::tempdir().unwrap();
        let write = |path: &str| {
            let path = folder.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "x").unwrap();
        };
        for path in [
            "package.yaml",
            "dev.yaml",
            "templates/a/b.yaml",
            "hooks/h.wasm",
            "hooks/h/src/lib.rs",
            "hooks/bindings/h.yaml",
            "hooks/bindings/shop/i.yaml",
            ".git/x",
            "openapi/values.yaml",
            "tests/a.yaml",
        ] {
            write(path);
        }
        let source = read(folder.path()).unwrap();
        let paths: Vec<&str> = source.iter().map(|(path, _)| path).collect();
        let bindings = ["hooks/bindings/h.yaml", "hooks/bindings/shop/i.yaml"];
        let rest = ["hooks/h.wasm", "openapi/values.yaml", "package.yaml", "templates/a/b.yaml"];
        assert_eq!(paths, [&bindings[..], &rest[..]].concat());
        let source = bindings_beside(&folder.path().join("hooks/h.wasm")).unwrap();
        let paths: Vec<&str> = source.iter().map(|(path, _)| path).collect();
        assert_eq!(paths, bindings);
        // A component that is in no package has none.
        write("lib/h.wasm");
        write("lib/bindings/h.yaml");
        assert_eq!(bindings_beside(&folder.path().join("lib/h.wasm")).unwrap(), PackageSource::new());
    }

    #[test]
    fn what_helmignore_lists_is_not_published_unless_the_host_reads_it() {
        let kept = PackageSource::new()
            .with(".helmignore", "id_rsa\nhooks\nnotes/")
            .with("hooks/a.wasm", "")
            .with("README.md", "");
        assert_eq!(without_ignored(&kept.clone().with("id_rsa", "").with("notes/a", "")), Ok(kept));
    }

    #[test]
    fn a_module_is_published_with_the_crds_and_the_manifest_that_helm_ignores() {
        let module =
            PackageSource::new().with(".helmignore", "crds\n*.yaml").with("module.yaml", "").with("crds/a.yaml", "");
        assert_eq!(without_ignored(&module.clone().with("werf.yaml", "")), Ok(module));
    }

    #[test]
    fn links_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink("/etc/passwd", folder.path().join("package.yaml")).unwrap();
        assert_eq!(read(folder.path()).unwrap_err().code, "PackageLink");
    }

    #[test]
    fn a_missing_folder_is_not_found() {
        let report = read(Path::new("/nowhere/at/all")).unwrap_err();
        assert_eq!((report.code.as_str(), report.exit), ("PackageNotFound", crate::report::Exit::NotFound));
    }
}
