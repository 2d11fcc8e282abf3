//! Publishes a bundle in a registry, with the images by which a scan finds it.

use barbless_domain::catalogue::VersionId;
use barbless_domain::catalogue::metadata::CHANGELOG;
use barbless_domain::event::Failure;
use barbless_domain::package::chart::CHART;
use barbless_domain::package::{MANIFEST, PackageSource};
use barbless_engine::report::chain;
use oci_client::client::{Certificate, CertificateEncoding, ClientConfig, ClientProtocol};
use oci_client::secrets::RegistryAuth;
use oci_client::{Client, Reference, RegistryOperation};

use super::image::{Image, Part, Store as _, digest};
use super::registry::{Registry, SILENCE};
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
            return Err(Failure::new(
                "VersionExists",
                format!("the registry already has {package}:{tag} with different content"),
            )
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
    images.push(("", package, &marker));
    upload(registry, &images).await.map_err(|error| {
        Failure::new("PushFailed", format!("pushing {package}:{tag}: {:.1000}", chain(&*error)))
            .hint("check that the credentials may push to this path and below it")
    })
}

async fn upload(registry: &Registry, images: &[(&str, &str, &Image)]) -> Result<(), Box<dyn std::error::Error>> {
    let access = &registry.access;
    let ca = (!access.ca.is_empty())
        .then(|| Certificate { encoding: CertificateEncoding::Pem, data: access.ca.clone().into_bytes() });
    let client = Client::try_from(ClientConfig {
        protocol: if access.plain_http { ClientProtocol::Http } else { ClientProtocol::Https },
        extra_root_certificates: ca.into_iter().collect(),
        connect_timeout: Some(SILENCE),
        // The time includes the upload of a chunk of 4 MiB.
        read_timeout: Some(SILENCE * 10),
        ..ClientConfig::default()
    })?;
    let auth =
        access.credentials.clone().map_or(RegistryAuth::Anonymous, |it| RegistryAuth::Basic(it.user, it.password));
    for &(path, tag, image) in images {
        let named = if tag.contains(':') { Reference::with_digest } else { Reference::with_tag };
        let reference = named(access.host.clone(), registry.repository(path), tag.to_owned());
        client.auth(&reference, &auth, RegistryOperation::Push).await?;
        for blob in &image.blobs {
            let digest = digest(blob);
            if !client.blob_exists(&reference, &digest).await.unwrap_or(false) {
                client.push_blob(&reference, blob.clone(), &digest).await?;
            }
        }
        client.push_manifest_raw(&reference, image.manifest.clone(), image.media_type.parse()?).await?;
    }
    Ok(())
}
