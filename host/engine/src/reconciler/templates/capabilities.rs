//! Stops a render that could depend on kinds whose discovery failed: it might drop objects that are still wanted.

use std::sync::Arc;

use barbless_cluster::{Capabilities, Cluster};
use barbless_package::failure::Failure;
use barbless_package::package::Package;
use barbless_package::reason::Code;

use crate::reconciler::environment::cluster_failure;

/// What the cluster serves, unless a template spells out an undiscovered kind. That catches templates that search
/// `.Capabilities.APIVersions` as a list.
pub(crate) async fn discover(cluster: &Cluster, package: &Package) -> Result<Arc<Capabilities>, Failure> {
    let capabilities = cluster.capabilities().await.map_err(cluster_failure)?;
    for version in capabilities.undiscovered() {
        let prefix = format!("\"{version}/");
        let mut templates = package.source.iter().filter(|(path, _)| path.contains("templates/"));
        if let Some((path, _)) = templates.find(|(_, text)| String::from_utf8_lossy(text).contains(&prefix)) {
            return Err(Code::DiscoveryFailed.failure(format!("{path}: {}", unavailable(version))));
        }
    }
    Ok(capabilities)
}

/// Fails if `name` is a kind of an undiscovered group version.
pub(crate) fn check(capabilities: &Capabilities, name: &str) -> Result<(), String> {
    let asked = name.rsplit_once('/').map(|(version, _)| version);
    capabilities.undiscovered().find(|it| Some(*it) == asked).map_or(Ok(()), |version| Err(unavailable(version)))
}

fn unavailable(version: &str) -> String {
    format!("the kinds of {version} are unknown because its discovery failed; check `kubectl get apiservices`")
}
