//! What `render` assumes in place of a cluster and a release.

use std::collections::BTreeSet;

use barbless_package::queue::Time;

use super::seed::Seed;

/// The inputs of templates that otherwise come from the cluster and the release records.
#[derive(Debug, Clone)]
pub struct OfflineRelease {
    /// `.Release.Name`.
    pub name: String,
    /// `.Release.Namespace`.
    pub namespace: String,
    /// `.Release.Revision`.
    pub revision: i64,
    /// `.Release.IsInstall`.
    pub is_install: bool,
    /// `.Capabilities.KubeVersion`.
    pub kube_version: String,
    /// `.Capabilities.APIVersions`.
    pub api_versions: BTreeSet<String>,
    /// The time that templates and hooks see.
    pub now: Time,
    /// The seed of random values.
    pub seed: Seed,
    /// Whether others cannot compute the seed.
    pub is_seed_secret: bool,
}
