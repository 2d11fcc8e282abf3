//! Finds the commit that the crate is built from.

use std::path::{Path, PathBuf};
use std::process::Command;

pub(crate) struct Commit {
    pub(crate) id: String,
    /// Paths that change with the commit. All exist, because Cargo rebuilds on every invocation for one that does not.
    pub(crate) inputs: Vec<PathBuf>,
}

/// The version, followed by the abbreviated commit if it is known.
pub(crate) fn version(version: &str, commit: Option<&str>) -> String {
    match commit.map(str::trim) {
        None | Some("") => version.to_owned(),
        Some(commit) => format!("{version} ({commit:.12})"),
    }
}

/// The commit of the crate in `folder`, which is an unpacked crate archive or part of a Git checkout.
pub(crate) fn find(folder: &Path) -> Option<Commit> {
    from_archive(folder).or_else(|| from_git(&folder.join("..")))
}

/// `cargo package` writes `{"git": {"sha1": "…"}}`.
fn from_archive(folder: &Path) -> Option<Commit> {
    let path = folder.join(".cargo_vcs_info.json");
    let text = std::fs::read_to_string(&path).ok()?;
    let id = text.split_once("\"sha1\"")?.1.split('"').nth(1)?;
    Some(Commit { id: id.to_owned(), inputs: vec![path] })
}

fn from_git(workspace: &Path) -> Option<Commit> {
    // With an explicit folder, Git does not find the repository of another project that contains these sources.
    let git = |arguments: &[&str]| {
        let output = Command::new("git").current_dir(workspace).arg("--git-dir=.git").args(arguments).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    let path = |name: &str| git(&["rev-parse", "--git-path", name]).map(|path| workspace.join(path));
    let id = git(&["rev-parse", "--verify", "HEAD"])?;
    let mut inputs: Vec<_> = ["HEAD", "reftable"].into_iter().filter_map(path).filter(|path| path.exists()).collect();
    if let Some(branch) = git(&["symbolic-ref", "--quiet", "HEAD"]).and_then(|name| path(&name)) {
        // A packed branch has no file until the next commit creates it.
        inputs.extend(branch.ancestors().find(|path| path.exists()).map(Path::to_owned));
    }
    Some(Commit { id, inputs })
}
