//! `--version`, and how the build script finds the commit.

#[path = "../../host/build/commit.rs"]
mod commit;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use crate::support::{barbless, skip_without, text};

fn git(folder: &Path, line: &str) -> String {
    let output = Command::new("git")
        .current_dir(folder)
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap())
        .args(["-c", "user.name=test", "-c", "user.email=test@example.com"])
        .args(line.split(' '))
        .output()
        .unwrap();
    assert!(output.status.success(), "git {line}: {}", text(&output.stderr));
    text(&output.stdout).trim().to_owned()
}

fn repository() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    git(folder.path(), "init --initial-branch=topic/one");
    git(folder.path(), "commit --allow-empty --message=first");
    folder
}

/// The time and content of every file below the paths.
fn files(paths: &[PathBuf]) -> BTreeMap<PathBuf, Option<(SystemTime, Vec<u8>)>> {
    let mut found = BTreeMap::new();
    for path in paths {
        if let Ok(entries) = std::fs::read_dir(path) {
            found.extend(files(&Vec::from_iter(entries.map(|entry| entry.unwrap().path()))));
        } else {
            found.insert(path.clone(), path.metadata().and_then(|it| it.modified()).ok().zip(std::fs::read(path).ok()));
        }
    }
    found
}

#[test]
fn the_version_is_followed_by_the_commit() {
    let id = "4da0231e25e1cc15e3db5f6b2067f4e0186f4fce";
    assert_eq!(commit::version("1.2.3", Some(id)), "1.2.3 (4da0231e25e1)");
    assert_eq!([None, Some("")].map(|id| commit::version("1.2.3", id)), ["1.2.3"; 2]);

    let found = commit::find(Path::new(env!("CARGO_MANIFEST_DIR"))).map(|commit| commit.id);
    let expected = commit::version(env!("CARGO_PKG_VERSION"), option_env!("BARBLESS_COMMIT").or(found.as_deref()));
    assert_eq!(text(&barbless(&["--version"]).stdout), format!("barbless {expected}\n"));
}

#[test]
#[ignore = "programs: needs Git"]
fn only_a_new_commit_changes_the_inputs_of_the_build_script() {
    if skip_without("git") {
        return;
    }
    for (setup, checkout) in
        [("status", "."), ("pack-refs --all", "."), ("checkout --detach", "."), ("worktree add linked", "linked")]
    {
        let repository = repository();
        git(repository.path(), setup);
        let checkout = repository.path().join(checkout);
        std::fs::create_dir(checkout.join("host")).unwrap();
        let commit = commit::find(&checkout.join("host")).unwrap();
        assert_eq!(commit.id, git(&checkout, "rev-parse HEAD"), "{setup}");
        assert!(commit.inputs.iter().all(|path| path.exists()), "{setup}: {:?}", commit.inputs);

        let before = files(&commit.inputs);
        std::fs::write(checkout.join("host/file"), "text").unwrap();
        git(&checkout, "add host");
        assert_eq!(files(&commit.inputs), before, "{setup}");
        git(&checkout, "commit --message=second");
        assert_ne!(files(&commit.inputs), before, "{setup}");
    }
}

#[test]
#[ignore = "programs: needs Git"]
fn sources_inside_another_repository_do_not_get_its_commit() {
    if skip_without("git") {
        return;
    }
    let repository = repository();
    let folder = repository.path().join("vendor/barbless");
    std::fs::create_dir_all(&folder).unwrap();
    assert!(commit::find(&folder).is_none());

    let info = "{\n  \"git\": {\n    \"sha1\": \"4da0231e\"\n  },\n  \"path_in_vcs\": \"host\"\n}";
    std::fs::write(folder.join(".cargo_vcs_info.json"), info).unwrap();
    assert_eq!(commit::find(&folder).unwrap().id, "4da0231e");
}
