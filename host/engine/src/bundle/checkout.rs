//! What a repository checkout has besides its bundle: sources of images, links, and hooks that cannot run.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use barbless_package::package::chart::CHART;
use barbless_package::package::deckhouse::ignored::{HookScan, MAGIC_BYTES};
use barbless_package::package::{FILES_MAX, MODULE_MANIFEST};
use barbless_template::IgnoreRules;

use super::{FILE_BYTES, READ_BY_HOST, is_hidden, read_bounded};

/// Decides which entries of a package folder need not be read.
pub(super) struct Exclusions {
    rules: IgnoreRules,
    is_module_chart: bool,
}

impl Exclusions {
    /// A malformed `.helmignore` excludes nothing here. Rendering and `package build` report it.
    pub(super) fn of(folder: &Path) -> Self {
        let file = Some(folder.join(".helmignore")).filter(|it| it.is_file());
        let text = file.and_then(|it| read_bounded(&it, FILE_BYTES).ok()).unwrap_or_default();
        Self {
            rules: IgnoreRules::parse(&barbless_yaml::decode_lossy(&text)).unwrap_or_default(),
            is_module_chart: [MODULE_MANIFEST, CHART].iter().all(|name| folder.join(name).is_file()),
        }
    }

    /// A chart's templates cannot see what `.helmignore` lists, and for a module that is most of its repository.
    pub(super) fn skips(&self, path: &str, is_dir: bool) -> bool {
        self.is_module_chart && !is_read_by_host(path) && self.rules.matches(path, is_dir)
    }

    /// Whether a link that cannot be followed is left out rather than an error.
    pub(super) fn skips_link(&self, path: &str) -> bool {
        !is_read_by_host(path) && (path.starts_with("images/") || self.rules.ignores(path))
    }
}

pub(super) fn is_read_by_host(path: &str) -> bool {
    let first = path.split('/').next().unwrap_or_default();
    READ_BY_HOST.contains(&first) || [MODULE_MANIFEST, CHART, "crds", "enabled"].contains(&first)
}

/// Whether a link leads to a file inside `folder` that is not hidden.
pub(super) fn is_internal_link(folder: &Path, link: &Path) -> bool {
    let (Ok(folder), Ok(target)) = (folder.canonicalize(), link.canonicalize()) else { return false };
    target.is_file()
        && target.strip_prefix(folder).is_ok_and(|it| !it.iter().any(|name| is_hidden(&name.to_string_lossy())))
}

/// Looks for hooks that will not run. A file that cannot be read is judged by its name.
pub(super) fn scan_hooks(folder: &Path) -> HookScan {
    let mut scan = HookScan::default();
    let mut open = vec!["images/hooks/go.mod".to_owned(), "hooks".to_owned()];
    for _ in 0..FILES_MAX {
        let Some(inner) = open.pop() else { break };
        let path = folder.join(&inner);
        let Ok(metadata) = path.symlink_metadata() else { continue };
        if !metadata.is_dir() {
            let mut head = Vec::new();
            if path.is_file() {
                let _ = File::open(&path).and_then(|file| file.take(MAGIC_BYTES).read_to_end(&mut head));
            }
            scan.add(&inner, &head);
        } else if inner == "hooks" || !(path.ends_with("target") || path.join("Cargo.toml").exists()) {
            let names =
                path.read_dir().into_iter().flatten().flatten().filter_map(|it| it.file_name().into_string().ok());
            open.extend(names.filter(|name| !is_hidden(name)).map(|name| format!("{inner}/{name}")));
        }
    }
    scan
}
