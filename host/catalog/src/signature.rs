//! Finds the cosign signatures of a bundle in a registry.
//!
//! cosign 2 keeps them as the layers of the tag `sha256-HEX.sig`. cosign 3 attaches Sigstore bundles as OCI referrers; a
//! registry without the referrers API lists those in the index `sha256-HEX`.

use barbless_engine::format::{list, text_of};
use barbless_package::catalogue::signature::SIGN_PREDICATE;
use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use serde_json::Value;

use super::image::{Image, Part, Store, verified};
use super::oci;
use super::scan::or_none;

mod crypto;
#[cfg(test)]
mod tests;
pub(super) mod transfer;
mod verifier;

pub(super) use verifier::Verifier;

/// Referrers of one bundle that are read, and layers of one signature manifest.
const SIGNATURES_MAX: usize = 64;
/// Bytes of the blobs of one signature manifest. A Sigstore bundle has about 12 KB.
const SIGNATURE_BYTES: u64 = 1024 * 1024;
const BUNDLE_TYPE: &str = "application/vnd.dev.sigstore.bundle";
const SIMPLE_SIGNING_TYPE: &str = "application/vnd.dev.cosign.simplesigning.v1+json";
/// What cosign 3.0 writes as the `artifactType` in an index.
const EMPTY_TYPE: &str = "application/vnd.oci.empty.v1+json";

/// A manifest with signatures and its blobs. Nothing in it is verified but the digests.
#[derive(Debug, Clone)]
pub struct Signature {
    pub(super) image: Image,
    manifest: Value,
}

/// The signatures of a digest.
#[derive(Debug, Default)]
pub struct Found {
    pub signatures: Vec<Signature>,
    /// Why there may be more.
    pub problem: Option<Failure>,
}

impl Found {
    fn note<T: Default>(&mut self, outcome: Result<T, Failure>) -> T {
        or_none(outcome).map_err(|failure| self.problem.get_or_insert(failure)).unwrap_or_default()
    }
}

fn index_tag(digest: &str) -> String {
    digest.replace(':', "-")
}

fn signature_tag(digest: &str) -> String {
    format!("{}.sig", index_tag(digest))
}

fn may_be_signature(described: &Value) -> bool {
    let (kind, predicate) =
        (text_of(&described["artifactType"]), &described["annotations"]["dev.sigstore.bundle.predicateType"]);
    (kind.is_empty() || kind == EMPTY_TYPE || kind.starts_with(BUNDLE_TYPE))
        && (predicate.is_null() || predicate == SIGN_PREDICATE)
}

/// Reads the signatures of the manifest with this digest.
pub async fn find(store: &impl Store, path: &str, digest: &str) -> Found {
    let (tag, index) = (signature_tag(digest), index_tag(digest));
    let (tagged, listed, referrers) = tokio::join!(
        Signature::read(store, path, Part::Tag(&tag)),
        store.read(path, Part::Tag(&index)),
        store.read(path, Part::Referrers(digest)),
    );
    let mut found = Found::default();
    found.signatures = Vec::from_iter(found.note(tagged));
    let indexes = [referrers, listed].map(|it| serde_json::from_slice::<Value>(&found.note(it)).unwrap_or_default());
    let entries = indexes.iter().flat_map(|it| list(&it["manifests"])).filter(|it| may_be_signature(it));
    let digests = Vec::from_iter(entries.map(|it| text_of(&it["digest"])).take(SIGNATURES_MAX));
    for digest in digests {
        let signature = found.note(Signature::read(store, path, Part::Manifest(digest)).await);
        found.signatures.extend(signature);
    }
    found
}

impl Signature {
    /// `None` if the manifest is something else, such as an SBOM.
    pub(super) async fn read(store: &impl Store, path: &str, part: Part<'_>) -> Result<Option<Self>, Failure> {
        let bytes = verified(store, path, part).await?;
        let manifest: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        let layers = list(&manifest["layers"]);
        let is_signature = |kind: &str| kind == SIMPLE_SIGNING_TYPE || kind.starts_with(BUNDLE_TYPE);
        if !may_be_signature(&manifest) || !layers.iter().any(|it| is_signature(text_of(&it["mediaType"]))) {
            return Ok(None);
        }
        let size = |blob: &Value| blob["size"].as_u64().unwrap_or(u64::MAX);
        let described = Vec::from_iter(std::iter::once(&manifest["config"]).chain(layers));
        let total = described.iter().map(|it| size(it)).fold(bytes.len() as u64, u64::saturating_add);
        if layers.len() > SIGNATURES_MAX || total > SIGNATURE_BYTES {
            let message =
                format!("a signature manifest has more than {SIGNATURES_MAX} layers or {SIGNATURE_BYTES} bytes");
            return Err(Code::BundleTooLarge.failure(message).hint("remove old signatures with `cosign clean`"));
        }
        let mut blobs = Vec::new();
        for blob in described {
            blobs.push(verified(store, path, Part::Blob(text_of(&blob["digest"]), size(blob))).await?);
        }
        let media_type = manifest["mediaType"].as_str().unwrap_or(oci::MANIFEST).to_owned();
        Ok(Some(Self { image: Image { manifest: bytes, media_type, blobs }, manifest }))
    }

    /// The descriptor and content of each layer.
    fn layers(&self) -> impl Iterator<Item = (&Value, &Vec<u8>)> {
        list(&self.manifest["layers"]).iter().zip(self.image.blobs.iter().skip(1))
    }
}
