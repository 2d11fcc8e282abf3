//! Decides whether a render repeats the deployed revision, and whether it may replace the data of a Secret.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Rendered;
use barbless_package::failure::Failure;
pub use barbless_package::manifest::secret_data;
use barbless_package::reason::Code;
use barbless_package::request::{KEEP_SECRETS, ROTATE_SECRETS};

/// Reason code: the generated values of a release are missing.
pub const VALUES_LOST: &str = Code::GeneratedValuesLost.as_str();

/// What the templates saw of the release. With the same context and the same inputs they give the same manifests.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RenderContext {
    /// `.Release.Revision`.
    pub revision: u32,
    /// `.Release.IsInstall`.
    pub is_install: bool,
    /// `now`, in milliseconds since 1970.
    pub now_unix_ms: u64,
    /// What `lookup` did not find yet, in the format of the template engine; null for nothing.
    pub lookup_mask: Value,
    /// Digest of the package version and the effective settings.
    pub inputs: String,
    /// Digest of the rendered objects, if known.
    pub output: Option<String>,
}

impl RenderContext {
    /// The context of a render that has no output yet.
    #[must_use]
    pub fn new(revision: u32, is_install: bool, now_unix_ms: u64, version: &str, settings: &Value) -> Self {
        let inputs = super::digest([&version.into(), settings]);
        Self { revision, is_install, now_unix_ms, lookup_mask: Value::Null, inputs, output: None }
    }
}

/// The items of [`ROTATE_SECRETS`].
#[must_use]
pub(crate) fn rotation_requests(annotations: &BTreeMap<String, String>) -> BTreeSet<String> {
    let items = annotations.get(ROTATE_SECRETS).into_iter().flat_map(|list| list.split(','));
    items.map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
}

/// The items that must not rotate again. A repeated command or a reverted commit brings back one that was removed. An
/// item without a tag can be used again, but not by the repetition of a command that was rolled back.
#[must_use]
pub fn remembered_rotations(
    mut requested: BTreeSet<String>,
    done: BTreeSet<String>,
    follows_rollback: bool,
) -> BTreeSet<String> {
    const REMEMBERED_MAX: usize = 1000;
    requested.extend(done.into_iter().rev().filter(|it| follows_rollback || it.contains('@')).take(REMEMBERED_MAX));
    requested
}

/// The Secret and the key of `NAME[/KEY][@TAG]`.
#[must_use]
pub fn rotation_target(item: &str) -> (&str, Option<&str>) {
    let target = item.split_once('@').map_or(item, |(target, _)| target);
    target.split_once('/').map_or((target, None), |(name, key)| (name, Some(key)))
}

/// The keys whose live values applying the manifest would replace.
#[must_use]
pub fn overwritten_keys<'a>(manifest: &'a Value, live: &Value) -> BTreeSet<&'a str> {
    let live = secret_data(live);
    let differs = |key: &str, wanted: &Vec<u8>| live.get(key).is_some_and(|found| !found.is_empty() && found != wanted);
    secret_data(manifest).into_iter().filter(|(key, wanted)| differs(key, wanted)).map(|(key, _)| key).collect()
}

/// A Secret with the live values of the keys that it would overwrite.
#[must_use]
pub(crate) fn with_edited_data(manifest: &Value, live: &Value) -> Value {
    let mut edited = manifest.clone();
    for key in overwritten_keys(manifest, live) {
        if let Some(Value::Object(plain)) = edited.get_mut("stringData") {
            plain.remove(key);
        }
        edited["data"][key] = live["data"][key].clone();
    }
    edited
}

/// Gives the `SECRET/KEY` entry of `manifests` the value that it has in the first of `newer` that has it. Returns
/// whether there is one.
pub fn carry_over<'a>(entry: &str, manifests: &mut [Rendered], newer: impl IntoIterator<Item = &'a Value>) -> bool {
    let Some((name, key)) = entry.split_once('/') else { return false };
    let is_named = |it: &Value| it["kind"] == "Secret" && it["metadata"]["name"] == name;
    let value = newer.into_iter().filter(|it| is_named(it)).find_map(|it| secret_data(it).remove(key));
    let Some(value) = value else { return false };
    for secret in manifests.iter_mut().map(|it| &mut it.object).filter(|it| is_named(it)) {
        // In the field that the template uses, so that the next render equals it.
        if let Some((field, text)) =
            secret.get_mut("stringData").and_then(|it| it.get_mut(key)).zip(std::str::from_utf8(&value).ok())
        {
            *field = text.into();
            continue;
        }
        if let Some(Value::Object(plain)) = secret.get_mut("stringData") {
            plain.remove(key);
        }
        secret["data"][key] = STANDARD.encode(&value).into();
    }
    true
}

/// The refusal of a rollback that would bring back the retired values of these `SECRET/KEY` entries.
#[must_use]
pub fn rotated_since(revision: u32, entries: &[&str]) -> Failure {
    let message = format!("revision {revision} has values that were rotated since: {}", entries.join(", "));
    Code::RollbackUndoesRotation.failure(message).hint(
        "set the version and the settings of that revision instead, which keeps the current values; to return to the \
             earlier values as well, write them into their Secrets afterwards",
    )
}

/// The failure of an application whose name a deleted application of another package still holds.
#[must_use]
pub fn values_of_another_package(id: &barbless_package::identity::ApplicationId, package: &str) -> Failure {
    let secret = format!("sh.helm.release.v1.{}.suspended", id.release_name());
    let message = format!("Secret {secret} has the generated values of a deleted application of package '{package}'");
    Code::ValuesOfAnotherPackage
        .failure(message)
        .hint("use that package or another name; or delete the Secret, if no PVC needs its passwords any more")
}

/// The failure of an application whose name the kept release of another package still holds.
#[must_use]
pub fn release_of_another_package(id: &barbless_package::identity::ApplicationId, package: &str) -> Failure {
    let message =
        format!("the kept release '{}' and its generated values belong to package '{package}'", id.release_name());
    Code::ValuesOfAnotherPackage.failure(message).hint(format!(
        "use that package or another name; or give the release to this package with the annotation {}: \"true\"",
        barbless_package::request::TAKE_OVER
    ))
}

/// The failure of a render that would overwrite these `SECRET/KEY` entries although no record has their values.
#[must_use]
pub fn values_lost(entries: &[String], import_was_tried: bool) -> Failure {
    let message = format!(
        "the release records do not have the generated values of these existing Secret keys, which would be overwritten: {}",
        entries.join(", ")
    );
    let keep = match import_was_tried {
        true => "they cannot be read back from the Secrets, so pass them in the settings".to_owned(),
        false => format!("keep the existing values with the annotation {KEEP_SECRETS}: \"true\""),
    };
    Failure::new(VALUES_LOST, message).hint(format!(
        "{keep}; or restore the Secrets sh.helm.release.v1.*; or delete the listed Secrets to get new values"
    ))
}
