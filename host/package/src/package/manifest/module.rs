//! `module.yaml`: the older form of the manifest of a module, in which only the name is required.

use semver::Version;

use super::{Manifest, PackageType};
use crate::package::reader::Reader;

const KNOWN: [&str; 18] = [
    "name",
    "version",
    "weight",
    "critical",
    "stage",
    "description",
    "descriptions",
    "namespace",
    "subsystems",
    "tags",
    "requirements",
    "accessibility",
    "disable",
    "permissions",
    "httpHosts",
    "continueAfterFailure",
    "exclusiveGroup",
    "update",
];

impl Reader<'_> {
    pub(super) fn module(&mut self) -> Option<Manifest> {
        let root = self.root(&KNOWN)?;
        // These are for the catalogue of Deckhouse. Templates name their namespaces themselves, there as here.
        if let Some(node) = self.member(&root, "namespace") {
            self.text(&node);
        }
        for node in ["subsystems", "tags"].map(|key| self.member(&root, key)).iter().flatten() {
            self.texts(node);
        }
        if let Some(node) = self.member(&root, "exclusiveGroup") {
            self.text(&node);
        }
        let mut descriptions = self.member(&root, "descriptions").map(|node| self.messages(&node)).unwrap_or_default();
        if let Some(text) = self.member(&root, "description").and_then(|node| self.text(&node)) {
            descriptions.entry("en".to_owned()).or_insert(text);
        }
        let version = self.member(&root, "version").and_then(|node| self.version(&node));
        Some(Manifest {
            package_type: PackageType::Module,
            version: version.unwrap_or(Version::new(0, 0, 0)),
            stage: self.member(&root, "stage").and_then(|node| self.text(&node)).unwrap_or_default(),
            category: None,
            descriptions,
            requirements: self.member(&root, "requirements").map(|node| self.requirements(&node)).unwrap_or_default(),
            editions: self.member(&root, "accessibility").map(|node| self.editions(&node)).unwrap_or_default(),
            disable: self.member(&root, "disable").map(|node| self.disable(&node)).unwrap_or_default(),
            permissions: self.member(&root, "permissions").map(|node| self.permissions(&node)).unwrap_or_default(),
            weight: self.member(&root, "weight").and_then(|node| self.whole_number(&node)),
            critical: self.member(&root, "critical").and_then(|node| self.flag(&node)),
            // Last, so that the other problems are found without it.
            name: self.required(&root, "name").and_then(|node| self.name(&node))?,
        })
    }
}
