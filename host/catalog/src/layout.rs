//! An OCI image layout on disk. A bundle is an entry of its index with the name `PACKAGE:vVERSION`.

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use barbless_engine::process::blocking;
use barbless_package::catalogue::VersionId;
use barbless_package::failure::Failure;
use barbless_package::package::MANIFEST;
use barbless_package::package::chart::CHART;
use barbless_package::reason::Code;
use serde_json::{Value, json};

use super::image::{DOCUMENT_BYTES, Image, Part, Store, descriptor, digest, hex_of};
use super::oci::REF_NAME;
use super::signature::Signature;

const MARKER: &str = "oci-layout";
const INDEX: &str = "index.json";
const BLOBS: &str = "blobs/sha256";
/// Annotation of an entry that is a signature: the digest of its bundle.
const SIGNATURE_OF: &str = "dev.barbless.signature.subject";

/// The folder of a layout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Layout(pub PathBuf);

impl Layout {
    /// The layout in a folder, if it is one. A package never is: it could ship one and take the name and grant of another.
    pub fn at(folder: &Path) -> Option<Self> {
        (folder.join(MARKER).is_file() && ![MANIFEST, CHART].iter().any(|it| folder.join(it).exists()))
            .then(|| Self(folder.to_owned()))
    }

    /// Its bundles with their digests.
    pub fn bundles(&self) -> Result<Vec<(VersionId, String)>, Failure> {
        let bundle = |entry: &Value| {
            let (package, tag) = entry["annotations"][REF_NAME].as_str()?.split_once(':')?;
            Some((VersionId::new(None, package, &tag.replace('_', "+")).ok()?, entry["digest"].as_str()?.to_owned()))
        };
        Ok(self.entries()?.iter().filter_map(bundle).collect())
    }

    /// The signatures of the bundle with this digest.
    pub async fn signatures(&self, subject: &str) -> Result<Vec<Signature>, Failure> {
        let mut signatures = Vec::new();
        for entry in self.entries()?.iter().filter(|it| it["annotations"][SIGNATURE_OF] == subject) {
            let part = Part::Manifest(entry["digest"].as_str().unwrap_or_default());
            signatures.extend(Signature::read(self, "", part).await?);
        }
        Ok(signatures)
    }

    /// Adds a bundle, or replaces the one of its name. The index comes last, so a reader never meets half of it.
    pub fn add(&self, id: &VersionId, image: &Image, signatures: &[Signature]) -> Result<(), Failure> {
        let failed = |error| unwritable(&self.0, &error);
        fs::create_dir_all(self.0.join(BLOBS)).map_err(failed)?;
        // Builds that run side by side would lose each other's entries.
        let lock = fs::File::open(&self.0).map_err(failed)?;
        lock.lock().map_err(failed)?;
        let mut entries = if self.0.join(INDEX).exists() { self.entries()? } else { Vec::new() };
        let images = signatures.iter().map(|it| &it.image).chain([image]);
        for bytes in images.flat_map(|it| it.blobs.iter().chain([&it.manifest])) {
            replace(&self.0.join(BLOBS), hex_of(&digest(bytes))?, bytes).map_err(failed)?;
        }
        for signature in signatures {
            let mut entry = descriptor(&signature.image.media_type, &signature.image.manifest);
            entry["annotations"] = json!({SIGNATURE_OF: digest(&image.manifest)});
            entries.retain(|it| *it != entry);
            entries.push(entry);
        }
        let name = format!("{}:{}", id.package(), id.tag());
        let mut entry = descriptor(&image.media_type, &image.manifest);
        entry["annotations"] = json!({REF_NAME: name});
        entries.retain(|it| it["annotations"][REF_NAME] != name);
        entries.push(entry);
        replace(&self.0, INDEX, json!({"schemaVersion": 2, "manifests": entries}).to_string().as_bytes())
            .map_err(failed)?;
        replace(&self.0, MARKER, br#"{"imageLayoutVersion":"1.0.0"}"#).map_err(failed)
    }

    fn entries(&self) -> Result<Vec<Value>, Failure> {
        let path = self.0.join(INDEX);
        let index: Value = serde_json::from_slice(&read_file(&path, DOCUMENT_BYTES)?).unwrap_or_default();
        index["manifests"].as_array().cloned().ok_or_else(|| {
            Code::BadLayout
                .failure(format!("{}: is not an OCI index", path.display()))
                .hint("build or copy the layout again")
        })
    }
}

/// By digest only: [`Layout::bundles`] has the names.
impl Store for Layout {
    async fn read(&self, _path: &str, part: Part<'_>) -> Result<Vec<u8>, Failure> {
        let (digest, most) = part.name_and_bound();
        let path = self.0.join(BLOBS).join(hex_of(digest)?);
        blocking(move || read_file(&path, most)).await
    }
}

/// Reads a plain file; opening a pipe would wait for ever.
pub fn read_file(path: &Path, most: u64) -> Result<Vec<u8>, Failure> {
    if !path.is_file() {
        return Err(Code::FileUnreadable.failure(format!("{}: there is no such file", path.display())));
    }
    Ok(barbless_engine::bundle::read_bounded(path, most).map_err(|report| report.at(path.display().to_string()))?)
}

/// Writes a file atomically.
pub fn replace(folder: &Path, name: &str, bytes: &[u8]) -> io::Result<()> {
    let mut file = tempfile::Builder::new().permissions(fs::Permissions::from_mode(0o644)).tempfile_in(folder)?;
    file.write_all(bytes)?;
    file.persist(folder.join(name))?;
    Ok(())
}

pub fn unwritable(path: &Path, error: &io::Error) -> Failure {
    Code::FileUnwritable.failure(format!("{}: {error}", path.display())).hint("choose another --output")
}
