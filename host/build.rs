//! Rebuilds the crate when a file is added to the folders that it embeds.

fn main() {
    for folder in ["go", "python", "scaffold", "typescript"] {
        println!("cargo::rerun-if-changed={folder}");
    }
}
