//! Sets the version that `--version` prints, and rebuilds the crate when a file is added to the folders that it embeds.

#[path = "build/commit.rs"]
mod commit;

use std::path::Path;

fn main() {
    for folder in ["languages/go", "languages/python", "scaffold", "typescript"] {
        println!("cargo::rerun-if-changed={folder}");
    }

    // For builds without the repository, such as the image's. An empty value leaves the commit out.
    println!("cargo::rerun-if-env-changed=BARBLESS_COMMIT");
    let commit = std::env::var("BARBLESS_COMMIT").ok().or_else(|| {
        let commit = commit::find(Path::new("."))?;
        commit.inputs.iter().for_each(|path| println!("cargo::rerun-if-changed={}", path.display()));
        Some(commit.id)
    });
    println!("cargo::rustc-env=BARBLESS_VERSION={}", commit::version(env!("CARGO_PKG_VERSION"), commit.as_deref()));
}
