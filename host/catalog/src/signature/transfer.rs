//! Adds signatures to a registry, where cosign finds them, and keeps those that it has.

use barbless_engine::format::list;
use barbless_package::failure::Failure;
use serde_json::{Value, json};

use super::{Signature, index_tag, signature_tag};
use crate::image::{Image, Part, Store, descriptor, digest};
use crate::oci;
use crate::scan::or_none;

/// The images to upload in this order, each with its tag or digest.
pub(crate) async fn uploads(
    registry: &impl Store,
    path: &str,
    subject: &str,
    signatures: &[Signature],
) -> Result<Vec<(String, Image)>, Failure> {
    let (referrers, tagged): (Vec<_>, Vec<_>) = signatures.iter().partition(|it| it.manifest["subject"].is_object());
    let mut uploads = Vec::from_iter(referrers.iter().map(|it| (digest(&it.image.manifest), it.image.clone())));
    if !referrers.is_empty() && registry.read(path, Part::Referrers(subject)).await.is_err() {
        let tag = index_tag(subject);
        let mut index = existing(registry, path, &tag).await?;
        let entries = referrers.iter().map(|Signature { image, manifest }| {
            let mut entry = descriptor(&image.media_type, &image.manifest);
            for key in ["artifactType", "annotations"].into_iter().filter(|key| !manifest[key].is_null()) {
                entry[key] = manifest[key].clone();
            }
            entry
        });
        let all = union(list(&index["manifests"]), entries, |it| it["digest"].clone());
        (index["schemaVersion"], index["mediaType"], index["manifests"]) = (json!(2), json!(oci::INDEX), all);
        let (manifest, media_type) = (index.to_string().into_bytes(), oci::INDEX.to_owned());
        uploads.push((tag, Image { manifest, media_type, blobs: Vec::new() }));
    }
    if let Some(first) = tagged.first() {
        let tag = signature_tag(subject);
        let there = existing(registry, path, &tag).await?;
        let layers = tagged.iter().flat_map(|it| list(&it.manifest["layers"])).cloned();
        let mut manifest = first.manifest.clone();
        manifest["layers"] = union(list(&there["layers"]), layers, Value::clone);
        let blobs = tagged.iter().flat_map(|it| it.image.blobs.clone()).collect();
        uploads.push((tag, Image { manifest: manifest.to_string().into_bytes(), blobs, ..first.image.clone() }));
    }
    Ok(uploads)
}

/// The manifest of a tag; null if there is none.
async fn existing(registry: &impl Store, path: &str, tag: &str) -> Result<Value, Failure> {
    let bytes = or_none(registry.read(path, Part::Tag(tag)).await)?;
    Ok(serde_json::from_slice(&bytes).ok().filter(Value::is_object).unwrap_or_default())
}

fn union(old: &[Value], new: impl Iterator<Item = Value>, key: fn(&Value) -> Value) -> Value {
    let mut all = old.to_vec();
    for item in new {
        if !all.iter().any(|it| key(it) == key(&item)) {
            all.push(item);
        }
    }
    all.into()
}
