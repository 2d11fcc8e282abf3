//! Finds a chart or bundle in a registry from what a user typed.

use std::collections::BTreeMap;

use barbless_package::catalogue::VersionId;
use barbless_package::catalogue::selection::{Wanted, version_of_tag};
use barbless_package::failure::Failure;

use super::image::{Image, Part};
use super::registry::{NOT_FOUND, Registry};
use super::scan::{channel, is_name, or_none};

/// Versions from which one is chosen.
const VERSIONS: usize = 100_000;

/// The image and digest of a tag or a release channel. Bundles are tagged with `v` and most charts without, so a version
/// is tried as it is written, and then the other way.
pub async fn by_tag(registry: &Registry, name: &str, tag: &str) -> Result<(Image, String), Failure> {
    let read = async |tag: &str| Box::pin(Image::read(registry, name, Part::Tag(tag))).await;
    let tag = tag.replace('+', "_");
    let missing = match read(&tag).await {
        Err(failure) if failure.reason == NOT_FOUND => failure,
        found => return found,
    };
    let other = match version_of_tag(&tag) {
        Some(_) => Some(tag.strip_prefix('v').map_or_else(|| format!("v{tag}"), str::to_owned)),
        // A registry may deny what does not exist, so every failure means that there is no such channel.
        None if is_name(&tag) => Box::pin(channel(registry, name, &tag)).await.ok().map(|id| id.tag()),
        None => None,
    };
    let Some(other) = other else { return Err(missing) };
    read(&other).await.map_err(|failure| if failure.reason == NOT_FOUND { missing } else { failure })
}

/// The image and digest of the highest version that is wanted.
pub async fn newest(registry: &Registry, name: &str, wanted: &Wanted) -> Result<(Image, String), Failure> {
    if let Some(version) = wanted.exact() {
        match by_tag(registry, name, version).await {
            // The tag may have build metadata.
            Err(failure) if failure.reason == NOT_FOUND => {}
            found => return found,
        }
    }
    let tags = registry.tags(name, VERSIONS, |tag| version_of_tag(tag).is_some()).await?;
    // Of `1.0.0` and `v1.0.0`, the first counts, as in a scan.
    let versions = BTreeMap::from_iter(tags.iter().rev().filter_map(|tag| Some((version_of_tag(tag)?, tag))));
    let tag = versions[wanted.select(name, versions.keys())?];
    Image::read(registry, name, Part::Tag(tag)).await
}

/// Whether the tag that a scan takes for this version points to this digest.
pub async fn has_version(registry: &Registry, id: &VersionId, digest: &str) -> Result<bool, Failure> {
    let tag = id.tag();
    match registry.has_digest(id.package(), tag.trim_start_matches('v'), digest).await {
        Err(failure) if failure.reason == NOT_FOUND => or_none(registry.has_digest(id.package(), &tag, digest).await),
        found => found,
    }
}
