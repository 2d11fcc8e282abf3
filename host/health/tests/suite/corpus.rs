//! Reads a directory in the form of `resource_customizations`, for the tests and the benchmark.

use std::fs;
use std::path::Path;

use barbless_health::{Configuration, Health, Language, cases, manifests};
use serde_json::Value;

/// The project's own scripts.
pub(crate) const OWN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/corpus");

/// The checks, and the object of each test case with what is expected of it.
pub(crate) fn read(root: &Path) -> (Configuration, Vec<(Value, Option<Health>)>) {
    let inside = |folder: &Path| fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path());
    let mut folders: Vec<_> = inside(root).flat_map(|group| inside(&group)).collect();
    folders.sort();
    let (mut configuration, mut objects) = (Configuration::default(), Vec::new());
    for folder in folders.iter().filter(|folder| folder.join("health.lua").exists()) {
        let text = |name: &str| fs::read_to_string(folder.join(name)).unwrap();
        let key = folder.strip_prefix(root).unwrap().to_str().unwrap();
        configuration.add_file(key, Language::Lua, text("health.lua")).unwrap();
        for case in cases(&text("health_test.yaml")).unwrap() {
            objects.push((manifests(&text(&case.input_path)).unwrap().remove(0), case.expected));
        }
    }
    (configuration, objects)
}
