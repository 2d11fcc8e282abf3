//! A render, and the revision that it is compared with.

use serde::{Deserialize, Serialize};

/// What is known after rendering.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Rendered {
    /// Digest of the rendered objects.
    pub digest: String,
    /// The last release, if there is one.
    pub released: Option<Released>,
    /// Objects of that release that are not in the cluster.
    pub missing: u32,
    /// Whether maintenance mode keeps its revision from being made.
    #[serde(default)]
    pub is_withheld: bool,
}

/// The last revision of the release.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Released {
    /// Its number.
    pub revision: u32,
    /// Version of the package that its objects are of.
    pub version: String,
    /// Digest of its objects.
    pub digest: String,
    /// It ended well.
    pub deployed: bool,
    /// It was applied for maintenance.
    pub maintenance: bool,
    /// Digest of the objects that a rollback put aside for these. As long as just those are rendered, the rollback holds.
    pub set_aside: Option<String>,
}

impl Released {
    /// Whether a rollback led here that still holds: what is rendered is what it put aside.
    #[must_use]
    pub fn holds_against(&self, digest: &str) -> bool {
        self.deployed && self.set_aside.as_deref() == Some(digest)
    }
}
