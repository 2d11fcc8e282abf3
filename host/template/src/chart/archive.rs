//! Packed charts (`.tgz`) in `charts/`: regular files only, with bounded sizes.

use std::{collections::BTreeMap, io::Read as _};

use crate::limits::Limits;

/// Unpacked bytes of one archive, as in Helm 4.
const UNPACKED_MAX: u64 = 100 << 20;

/// The files of a packed chart (`.tgz`), without the folder that all of them are in.
///
/// # Errors
/// The archive is corrupt, too large, or has a path that leads out of it.
pub fn unpack(bytes: &[u8], limits: &Limits) -> Result<BTreeMap<String, Vec<u8>>, String> {
    let mut unpacked = Vec::new();
    let read = flate2::read::GzDecoder::new(bytes).take(UNPACKED_MAX + 1).read_to_end(&mut unpacked);
    read.map_err(|error| format!("cannot unpack the archive: {error}"))?;
    if unpacked.len() as u64 > UNPACKED_MAX {
        return Err(format!("the archive unpacks to more than {UNPACKED_MAX} bytes"));
    }
    let mut files = BTreeMap::new();
    let corrupt = |error: std::io::Error| format!("the archive is corrupt: {error}");
    for entry in tar::Archive::new(unpacked.as_slice()).entries().map_err(corrupt)? {
        let mut entry = entry.map_err(corrupt)?;
        if !entry.header().entry_type().is_file() {
            continue;
        }
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let path = safe_path(&name).ok_or_else(|| format!("the archive has an illegal path: {name}"))?;
        // A sparse entry is not a regular file, so the content is no larger than the archive.
        let mut content = Vec::with_capacity(usize::try_from(entry.size()).unwrap_or(0).min(unpacked.len()));
        if entry.read_to_end(&mut content).map_err(corrupt)? as u64 != entry.size() {
            return Err("the archive is truncated".into());
        }
        if let Some((_, path)) = path.split_once('/') {
            files.insert(path.to_string(), content);
        }
        if files.len() > limits.templates * 4 {
            return Err("the archive has too many files".into());
        }
    }
    if files.is_empty() { Err("the archive has no files".into()) } else { Ok(files) }
}

fn safe_path(name: &str) -> Option<String> {
    let name = name.replace('\\', "/");
    if name.starts_with('/') || name.contains(':') {
        return None;
    }
    let clean = crate::funcs::clean_path(&name);
    (!clean.starts_with("..")).then_some(clean)
}
