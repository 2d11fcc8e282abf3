//! Modules: the packages that make up the platform. Each is installed once, for the whole cluster.

pub mod folder;
pub mod origin;

use semver::Version;
use serde::Serialize;

use crate::package::requirement::Requirements;

/// What decides whether and when a module runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Module {
    /// Its name, without the numeric prefix of its folder.
    pub name: String,
    /// Its version.
    pub version: Version,
    /// Critical modules of lower weight run first.
    pub weight: u32,
    /// It runs before all others, and they wait while it fails.
    pub critical: bool,
    /// What it needs; the modules among that run before it.
    pub requirements: Requirements,
    /// The edition of the platform has it. Nothing enables it otherwise.
    pub available: bool,
    /// The bundle of the platform enables it.
    pub in_bundle: bool,
    /// It has definitions in `crds/`.
    pub has_crds: bool,
}

/// The key of a module in values: `node-manager` is `nodeManager`.
#[must_use]
pub fn values_key(name: &str) -> String {
    let mut key = String::with_capacity(name.len());
    for word in name.split('-') {
        let mut letters = word.chars();
        if !key.is_empty() {
            key.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        }
        key.extend(letters);
    }
    key
}
