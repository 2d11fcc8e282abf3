//! Notices changed files of the package, and restarts its reconciler on them. The cluster and the release stay.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use barbless_engine::bundle::platform::read_package;
use barbless_engine::process::blocking;
use barbless_engine::report::{Report, failure_of};
use barbless_package::attachment::FIELDS;
use barbless_package::package::Package;
use barbless_package::reason::Code;
use serde_json::json;
use tokio::time::Instant;

use super::{LAST_WORD, Session, instance, start_loop};
use crate::attach_flags::AttachedFiles;
use crate::cli::{AttachFlags, Dev};
use crate::local_package::{build_hooks, grants};
use crate::ui::Ui;

const POLL: Duration = Duration::from_millis(50);
/// Folders that are not part of what `dev` runs.
const SKIPPED: [&str; 4] = ["__pycache__", "node_modules", "target", "venv"];

type Files = BTreeMap<PathBuf, (u64, Option<SystemTime>)>;

/// Polls sizes and timestamps, which works on every file system.
pub(super) struct Watcher {
    package: PathBuf,
    /// The files of `--attach`, and those that they name.
    attached: Vec<PathBuf>,
    /// What `dev` itself writes, and what it does not load again.
    ignored: Vec<PathBuf>,
    loaded: Files,
    last: Files,
    next: Instant,
}

impl Watcher {
    pub(super) fn new(args: &Dev) -> Self {
        let canonical = |path: &PathBuf| path.canonicalize().unwrap_or_else(|_| path.clone());
        let root = canonical(&args.package);
        let own = args.data_dir.iter().chain(&args.kubeconfig).map(canonical);
        let ignored = own.chain(["dev.yaml", "tests"].map(|it| root.join(it))).collect();
        let mut watcher = Self {
            package: root,
            attached: Vec::new(),
            ignored,
            loaded: Files::new(),
            last: Files::new(),
            next: Instant::now(),
        };
        watcher.follow(&args.attachments);
        watcher.loaded = watcher.files();
        watcher
    }

    /// Watches the files that the attachments consist of now. Call it before they are read.
    fn follow(&mut self, flags: &AttachFlags) {
        let AttachedFiles { scripts, imports } = flags.files();
        let all = flags.attach.iter().cloned().chain(scripts.into_values()).chain(imports);
        let before = std::mem::replace(&mut self.attached, all.map(|it| it.canonicalize().unwrap_or(it)).collect());
        let files = self.files();
        self.loaded.retain(|path, _| !before.contains(path) || files.contains_key(path));
        self.loaded.extend(files.into_iter().filter(|(path, _)| self.attached.contains(path)));
    }

    /// Takes the components as they are now for loaded, after a build. A source that changed meanwhile still counts.
    pub(super) fn accept_components(&mut self) {
        let is_output = |path: &Path| {
            path.ends_with("package-lock.json") || path.extension().is_some_and(|it| it == "wasm" || it == "lock")
        };
        self.loaded.retain(|path, _| !is_output(path));
        self.loaded.extend(self.files().into_iter().filter(|(path, _)| is_output(path)));
    }

    /// Waits until files have changed and stay as they are for a moment, so that a save in two steps is seen whole.
    pub(super) async fn changed(&mut self) {
        loop {
            tokio::time::sleep_until(self.next).await;
            let (begun, files) = (Instant::now(), self.files());
            self.next = Instant::now() + POLL.max(begun.elapsed() * 10);
            let previous = std::mem::replace(&mut self.last, files);
            if self.last == previous && self.last != self.loaded {
                self.loaded = previous;
                return;
            }
        }
    }

    fn files(&self) -> Files {
        let mut files = Files::new();
        let mut pending = Vec::from_iter(self.attached.iter().chain([&self.package]).cloned());
        while let Some(path) = pending.pop() {
            let Ok(metadata) = path.symlink_metadata() else { continue };
            if !metadata.is_dir() {
                files.insert(path, (metadata.len(), metadata.modified().ok()));
                continue;
            }
            let is_watched = |name: &str| !(name.starts_with('.') || name.ends_with(".log") || SKIPPED.contains(&name));
            let entries = path.read_dir().into_iter().flatten().flatten();
            let paths = entries.filter(|it| is_watched(&it.file_name().to_string_lossy())).map(|it| it.path());
            pending.extend(paths.filter(|it| !self.ignored.contains(it)));
        }
        files
    }
}

/// The running reconciler is stopped only if the hooks build and the package loads.
pub(super) async fn reload(args: &Dev, session: &mut Session, watcher: &mut Watcher) -> Result<(), Report> {
    watcher.follow(&args.attachments);
    let folder = args.package.clone();
    let loaded = blocking(move || {
        let load = || Ok(Package::load(read_package(&folder)?).map_err(|problems| failure_of(&problems))?.manifest);
        Ok(build_hooks(&folder, &Ui::new(true)).and_then(|()| load()))
    });
    let manifest = loaded.await?;
    watcher.accept_components();
    let (manifest, grants) = (manifest?, grants(args.grants.as_deref())?);
    if manifest.name != session.manifest.name {
        return Err(
            Report::new(Code::BadName.as_str(), "the name of the package changed").hint("start barbless dev again")
        );
    }
    let mut spec = json!({"packageVersion": manifest.version.to_string()});
    if let Some(attachments) = args.attachments.read()? {
        for field in FIELDS {
            spec[field] = attachments.fields.get(field).cloned().unwrap_or_default();
        }
    }
    session.cluster.patch_application(&session.id, &spec).await?;
    session.observer.abort();
    session.handle.stop();
    let _ = tokio::time::timeout(LAST_WORD, session.handle.ended()).await;
    let instance =
        instance(args, &session.services, &session.id, &manifest, grants, &session.dev_grant, session.writer.as_ref());
    (session.handle, session.observer) = start_loop(&session.services, &manifest, instance);
    session.handles.send_replace(session.handle.clone());
    session.manifest = manifest;
    Ok(())
}
