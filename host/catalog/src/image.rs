//! An OCI image that holds files. Wherever it is read from, digests and sizes are verified here, before it is unpacked.

use barbless_engine::process::blocking;
use barbless_package::failure::Failure;
use barbless_package::package::PackageSource;
use barbless_package::reason::Code;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::archive;
use super::oci;

/// Bytes of a manifest, an index or a list of tags: what the distribution specification expects registries to take.
pub const DOCUMENT_BYTES: u64 = 4 * 1024 * 1024;
/// Bytes of all blobs of an image. Components and text compress to less than half.
pub(super) const IMAGE_BYTES: u64 = barbless_engine::bundle::PACKAGE_BYTES / 2;
/// Layers of an image; ours have one, those of a container build a few.
const LAYERS: usize = 32;
/// The archive that `helm push` stores, and the signature that it may add.
const CHART_LAYER: &str = "application/vnd.cncf.helm.chart.content.v1.tar+gzip";
const PROVENANCE_LAYER: &str = "application/vnd.cncf.helm.chart.provenance.v1.prov";
/// The archive that Helm stored before version 3.7.
const LEGACY_CHART_LAYER: &str = "application/tar+gzip";
/// The one layer of the [Wasm OCI artifact layout](https://tag-runtime.cncf.io/wgs/wasm/deliverables/wasm-oci-artifact/).
const WASM_LAYER: &str = "application/wasm";
const LAYER_TYPES: [&str; 9] = [
    WASM_LAYER,
    CHART_LAYER,
    LEGACY_CHART_LAYER,
    PROVENANCE_LAYER,
    oci::LAYER_ZSTD,
    oci::LAYER_GZIP,
    oci::LAYER_TAR,
    oci::DOCKER_LAYER_GZIP,
    oci::DOCKER_LAYER_TAR,
];

/// A part of an image.
#[derive(Debug, Clone, Copy)]
pub enum Part<'a> {
    /// The manifest that a tag points to.
    Tag(&'a str),
    /// The manifest of a digest.
    Manifest(&'a str),
    /// The blob of a digest, which is said to have this size.
    Blob(&'a str, u64),
    /// The index of the manifests that refer to a digest.
    Referrers(&'a str),
}

impl Part<'_> {
    /// The tag or digest, and the most bytes that may be read.
    pub(super) fn name_and_bound(&self) -> (&str, u64) {
        match *self {
            Self::Tag(name) | Self::Manifest(name) | Self::Referrers(name) => (name, DOCUMENT_BYTES),
            Self::Blob(digest, size) => (digest, size),
        }
    }

    /// Whether these are its bytes.
    pub(super) fn verify(self, bytes: &[u8]) -> Result<(), Failure> {
        let (reason, message) = match self {
            Self::Blob(wanted, size) if bytes.len() as u64 != size => {
                (Code::SizeMismatch.as_str(), format!("{wanted} has {} bytes, not {size}", bytes.len()))
            }
            Self::Blob(wanted, _) | Self::Manifest(wanted) if digest(bytes) != wanted => {
                (Code::DigestMismatch.as_str(), format!("the content of {wanted} does not match its digest"))
            }
            _ => return Ok(()),
        };
        Err(Failure::new(reason, message).hint("the image is corrupt or was tampered with: publish it again"))
    }
}

/// Where images are. Nothing that it gives is trusted.
pub trait Store: Sync {
    /// Reads a part of an image of the repository at `path`, within the bound of the part.
    fn read(&self, path: &str, part: Part<'_>) -> impl Future<Output = Result<Vec<u8>, Failure>> + Send;
}

/// An image whose parts match their digests.
#[derive(Debug, Clone)]
pub struct Image {
    pub manifest: Vec<u8>,
    pub(super) media_type: String,
    /// The configuration, then the layers.
    pub(super) blobs: Vec<Vec<u8>>,
}

impl Image {
    /// An image with one layer. It is an ordinary container image, which every registry and mirroring tool takes.
    pub fn of(source: &PackageSource) -> Result<Self, Failure> {
        let (layer, diff_id) =
            archive::pack(source).map_err(|error| Code::BadArchive.failure(format!("packing: {error}")))?;
        let config =
            json!({"architecture": "amd64", "os": "linux", "rootfs": {"type": "layers", "diff_ids": [diff_id]}});
        let config = config.to_string().into_bytes();
        within_bounds(1, (layer.len() + config.len()) as u64)?;
        let manifest = json!({
            "schemaVersion": 2, "mediaType": oci::MANIFEST, "config": descriptor(oci::CONFIG, &config),
            "layers": [descriptor(oci::LAYER_GZIP, &layer)],
        });
        Ok(Self {
            manifest: manifest.to_string().into_bytes(),
            media_type: oci::MANIFEST.to_owned(),
            blobs: vec![config, layer],
        })
    }

    /// Only the manifest and the digest of [`Self::read`].
    pub(super) async fn manifest(store: &impl Store, path: &str, root: Part<'_>) -> Result<(Vec<u8>, String), Failure> {
        let mut manifest = verified(store, path, root).await?;
        let root = digest(&manifest);
        if let oci::Document::Index(index) = parse(&manifest)? {
            let entry =
                index.entry().ok_or_else(|| bad("its index has no entry for linux/amd64 or for any platform"))?;
            manifest = verified(store, path, Part::Manifest(&entry.digest)).await?;
        }
        Ok((manifest, root))
    }

    /// Reads the image of a tag or a digest. Also gives the digest of what was asked for, which may be an index.
    pub async fn read(store: &impl Store, path: &str, root: Part<'_>) -> Result<(Self, String), Failure> {
        let (manifest, root) = Self::manifest(store, path, root).await?;
        let oci::Document::Manifest(parsed) = parse(&manifest)? else {
            return Err(bad("its index points to another index"));
        };
        if let Some(layer) = parsed.layers.iter().find(|it| !LAYER_TYPES.contains(&it.media_type.as_str())) {
            return Err(bad(&format!(
                "a layer is of type {:.100}, not tar, tar+gzip, tar+zstd or a Helm chart",
                layer.media_type
            )));
        }
        let bytes = parsed.layers.iter().map(oci::Descriptor::size).fold(parsed.config.size(), u64::saturating_add);
        within_bounds(parsed.layers.len(), bytes)?;
        let mut blobs = Vec::new();
        for blob in std::iter::once(parsed.config).chain(parsed.layers) {
            blobs.push(verified(store, path, Part::Blob(&blob.digest, blob.size())).await?);
        }
        let media_type = parsed.media_type.unwrap_or_else(|| oci::MANIFEST.to_owned());
        Ok((Self { manifest, media_type, blobs }, root))
    }

    /// The archive of a chart that `helm push` has stored.
    pub fn chart_archive(&self) -> Option<&[u8]> {
        let oci::Document::Manifest(manifest) = parse(&self.manifest).ok()? else { return None };
        let position =
            manifest.layers.iter().position(|layer| [CHART_LAYER, LEGACY_CHART_LAYER].contains(&&*layer.media_type))?;
        self.blobs.get(position + 1).map(Vec::as_slice)
    }

    /// Its component, if it has the Wasm layout.
    pub(super) fn component(&self) -> Option<&[u8]> {
        let oci::Document::Manifest(manifest) = parse(&self.manifest).ok()? else { return None };
        let is_wasm = matches!(&manifest.layers[..], [layer] if layer.media_type == WASM_LAYER);
        self.blobs.get(1).filter(|_| is_wasm).map(Vec::as_slice)
    }

    /// Its files.
    pub async fn unpack(self) -> Result<PackageSource, Failure> {
        if self.component().is_some() {
            let hint = "attach it as an entry of `extensions`, with the `digest` of its manifest";
            return Err(bad("it is a WebAssembly component").hint(hint));
        }
        blocking(move || match self.chart_archive() {
            Some(chart) => archive::unpack_chart(chart),
            None => archive::unpack(self.blobs.get(1..).unwrap_or_default()),
        })
        .await
    }
}

fn parse(manifest: &[u8]) -> Result<oci::Document, Failure> {
    serde_json::from_slice(manifest).map_err(|_| bad("its manifest is neither an OCI image manifest nor an index"))
}

pub(super) async fn verified(store: &impl Store, path: &str, part: Part<'_>) -> Result<Vec<u8>, Failure> {
    if let Part::Manifest(digest) | Part::Blob(digest, _) = part {
        hex_of(digest)?;
    }
    let bytes = store.read(path, part).await?;
    part.verify(&bytes).map(|()| bytes)
}

fn within_bounds(layers: usize, bytes: u64) -> Result<(), Failure> {
    if layers <= LAYERS && bytes <= IMAGE_BYTES {
        return Ok(());
    }
    let message = format!("the image has {layers} layers and {bytes} bytes; the limits are {LAYERS} and {IMAGE_BYTES}");
    Err(Code::BundleTooLarge.failure(message).hint("keep large data in container images"))
}

fn bad(why: &str) -> Failure {
    Code::BadImage.failure(format!("the image is not a bundle: {why}")).hint("create one with `barbless package build`")
}

pub(super) fn descriptor(media_type: &str, bytes: &[u8]) -> serde_json::Value {
    json!({"mediaType": media_type, "digest": digest(bytes), "size": bytes.len()})
}

/// `sha256:…`.
pub fn digest(bytes: &[u8]) -> String {
    barbless_package::package::hex(&Sha256::digest(bytes))
}

/// The digits of a digest, which are safe in a path and a URL.
pub(super) fn hex_of(digest: &str) -> Result<&str, Failure> {
    let is_hex = |it: &&str| it.len() == 64 && it.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    digest
        .strip_prefix("sha256:")
        .filter(is_hex)
        .ok_or_else(|| bad("a digest is not 'sha256:' and 64 hexadecimal digits"))
}
