//! Publishes a bundle in a registry, with the images by which a scan finds it.

use barbless_package::catalogue::VersionId;
use barbless_package::catalogue::metadata::CHANGELOG;
use barbless_package::failure::Failure;
use barbless_package::package::chart::CHART;
use barbless_package::package::{MANIFEST, PackageSource, PackageType};
use barbless_package::reason::Code;

use super::image::{Image, Part, Store as _, digest};
use super::registry::Registry;
use super::scan::or_none;
use super::signature::{Signature, transfer};

/// The file of a release image that names its version.
pub(super) const VERSION_FILE: &str = "version.json";

/// The repository of the release images of a package, which are tagged by version and by channel.
pub(super) fn release_path(package: &str) -> String {
    format!("{package}/version")
}

/// A package that is valid, and its image.
pub struct Bundle {
    pub id: VersionId,
    pub image: Image,
    pub files: PackageSource,
    pub signatures: Vec<Signature>,
}

/// Pushes signatures and bundle first and what points to it last, so that a scan meanwhile finds nothing that is not there.
pub async fn push(registry: &Registry, bundle: &Bundle, channels: &[String], force: bool) -> Result<(), Failure> {
    let Bundle { id, image, files, signatures } = bundle;
    let (package, tag) = (id.package(), id.tag());
    if !force {
        let there = or_none(registry.read(package, Part::Tag(&tag)).await)?;
        if !there.is_empty() && there != image.manifest {
            return Err(Code::VersionExists
                .failure(format!("the registry already has {package}:{tag} with different content"))
                .hint("bump the package version; --force moves the tag, but clusters keep what they have scanned"));
        }
    }
    let version = serde_json::json!({"version": format!("v{}", id.version())});
    let mut release = PackageSource::new().with(VERSION_FILE, &version.to_string());
    for (path, bytes) in
        files.iter().filter(|(path, _)| [MANIFEST, CHANGELOG].contains(path) || (*path == CHART && files.is_chart()))
    {
        release = release.with(path, &barbless_yaml::decode_lossy(bytes));
    }
    let (release, marker, releases) = (Image::of(&release)?, Image::of(&PackageSource::new())?, release_path(package));
    let subject = digest(&image.manifest);
    let signatures = transfer::uploads(registry, package, &subject, signatures).await?;
    // Some registries accept a signature only after its subject.
    let mut images = Vec::from_iter((!signatures.is_empty()).then_some((package, subject.as_str(), image)));
    images.extend(signatures.iter().map(|(name, image)| (package, name.as_str(), image)));
    images.extend([(package, tag.as_str(), image), (&releases, &tag, &release)]);
    images.extend(channels.iter().map(|channel| (releases.as_str(), channel.as_str(), &release)));
    // Scans are for applications, and skip a tag with a dot.
    let is_module = files.manifest().is_ok_and(|it| it.package_type == PackageType::Module);
    let listed = if is_module { format!("module.{package}") } else { package.to_owned() };
    images.push(("", &listed, &marker));
    for (path, name, image) in images {
        // A registry with immutable tags refuses even the same manifest again.
        if Box::pin(registry.has_digest(path, name, &digest(&image.manifest))).await == Ok(true) {
            continue;
        }
        Box::pin(registry.upload(path, name, image)).await.map_err(|failure| Failure {
            reason: Code::PushFailed.as_str().to_owned(),
            message: format!("pushing {package}:{tag}: {}", failure.message),
            ..failure
        })?;
    }
    Ok(())
}
