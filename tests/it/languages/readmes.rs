//! The packages that `wit/README.md` and `guest-sdk/README.md` show are built and run.

use std::fs;
use std::path::PathBuf;

use super::{run, succeeds, workspace, write};
use crate::support::root;

/// Writes each code block that follows a line with only its path, and builds the result with the versions of `lock_file`.
fn package_of(folder: &str, lock_file: &str) -> PathBuf {
    let package = workspace(&format!("readme-{folder}"));
    let readme = fs::read_to_string(root().join(folder).join("README.md")).unwrap();
    let readme = readme.replace("/path/to/barbless", root().canonicalize().unwrap().to_str().unwrap());
    for part in Vec::from_iter(readme.split("```")).as_chunks::<2>().0.iter() {
        let title = part[0].trim_end().lines().last().unwrap_or_default();
        if let Some(path) = title.strip_prefix('`').and_then(|it| it.strip_suffix("`:")) {
            write(&package.join(path), part[1].split_once('\n').unwrap().1);
        }
    }
    fs::copy(root().join(lock_file), package.join("hooks/main/Cargo.lock")).unwrap();
    succeeds("build", &package, &[]);
    package
}

#[test]
fn a_hook_needs_only_wit_bindgen() {
    let (code, printed) = run("plan", &package_of("wit", "tests/guests/program/Cargo.lock"), &["--no-cluster"]);
    assert!(code == 3 && printed.contains("+ apply ConfigMap default/greeting"), "{printed}");
}

#[test]
fn the_readme_of_the_sdk_has_a_whole_package() {
    let package = package_of("guest-sdk", "examples/minimal/hooks/minimal-hooks/Cargo.lock");
    let printed = succeeds("dev", &package, &["--once"]);
    assert!(printed.contains("apply ConfigMap default/d8a-shop-census: done"), "{printed}");
}
