//! Parts of images on disk, so that a restart needs no registry. What is read back is verified like a download.

use std::path::PathBuf;
use std::time::SystemTime;
use std::{fs, io};

use barbless_engine::process::blocking;
use barbless_package::failure::Failure;

use super::image::{IMAGE_BYTES, Part, Store, digest};
use super::layout::{read_file, replace};

/// Bytes of the cache: some hundred ordinary bundles, or four of the largest.
pub(super) const CACHE_BYTES: u64 = 512 * 1024 * 1024;
/// What even the smallest file takes; it bounds their number.
const BLOCK_BYTES: u64 = 4096;

/// A folder of files of which the least recently used go first.
#[derive(Debug, Clone)]
pub(super) struct Disk {
    pub(super) folder: PathBuf,
    pub(super) bytes_max: u64,
}

impl Disk {
    fn get(&self, name: &str, most: u64) -> Result<Vec<u8>, Failure> {
        let path = self.folder.join(name);
        let bytes = read_file(&path, most)?;
        // A cache that is read-only still serves.
        let _ = fs::File::open(&path).and_then(|file| file.set_modified(SystemTime::now()));
        Ok(bytes)
    }

    fn put(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        fs::create_dir_all(&self.folder)?;
        let described = |entry: fs::DirEntry| {
            let metadata = entry.metadata().ok()?;
            Some((metadata.modified().ok()?, metadata.len(), entry.path()))
        };
        let mut files: Vec<_> = fs::read_dir(&self.folder)?.flatten().filter_map(described).collect();
        files.sort();
        let mut kept = BLOCK_BYTES.max(bytes.len() as u64);
        for (_, size, path) in files.into_iter().rev() {
            kept += BLOCK_BYTES.max(size);
            if kept > self.bytes_max {
                // Another download may have been faster.
                let _ = fs::remove_file(path);
            }
        }
        replace(&self.folder, name, bytes)
    }
}

/// A store with a cache before it. A digest is looked up on disk first; a tag may move, so only if the store fails.
pub(super) struct Cached<'a, S> {
    pub(super) disk: &'a Disk,
    /// Part of every key: to know the digest of a layer of another repository is no right to read it.
    pub(super) scope: String,
    pub(super) store: &'a S,
}

impl<S: Store> Cached<'_, S> {
    fn file(&self, path: &str, name: &str) -> String {
        digest(format!("{} {path} {name}", self.scope).as_bytes()).replace(':', "-")
    }

    async fn get(&self, path: &str, part: Part<'_>) -> Option<Vec<u8>> {
        let (name, most) = part.name_and_bound();
        let (disk, file) = (self.disk.clone(), self.file(path, name));
        blocking(move || disk.get(&file, most)).await.ok().filter(|bytes| part.verify(bytes).is_ok())
    }

    /// The archive of a chart. As with an image, a pin is looked up on disk first, and a version only if `download` fails.
    pub(super) async fn archive(
        &self,
        path: &str,
        version: &str,
        pin: Option<&str>,
        download: impl Future<Output = Result<Vec<u8>, Failure>>,
    ) -> Result<Vec<u8>, Failure> {
        if let Some(pin) = pin
            && let Some(archive) = self.kept_archive(path, pin).await
        {
            return Ok(archive);
        }
        match download.await {
            Ok(archive) => {
                let digest = digest(&archive);
                self.put(path, version, digest.clone().into_bytes()).await?;
                self.put(path, &digest, archive).await
            }
            Err(failure) if pin.is_some() => Err(failure),
            Err(failure) => {
                let digest = self.get(path, Part::Tag(version)).await.unwrap_or_default();
                self.kept_archive(path, &String::from_utf8_lossy(&digest)).await.ok_or(failure)
            }
        }
    }

    async fn kept_archive(&self, path: &str, wanted: &str) -> Option<Vec<u8>> {
        let (disk, file) = (self.disk.clone(), self.file(path, wanted));
        blocking(move || disk.get(&file, IMAGE_BYTES)).await.ok().filter(|archive| digest(archive) == wanted)
    }

    async fn put(&self, path: &str, name: &str, bytes: Vec<u8>) -> Result<Vec<u8>, Failure> {
        let (disk, file) = (self.disk.clone(), self.file(path, name));
        blocking(move || {
            if let Err(error) = disk.put(&file, &bytes) {
                tracing::warn!(%error, folder = %disk.folder.display(), "a bundle is not cached; a restart will need its registry");
            }
            Ok(bytes)
        })
        .await
    }
}

impl<S: Store> Store for Cached<'_, S> {
    async fn read(&self, path: &str, part: Part<'_>) -> Result<Vec<u8>, Failure> {
        let tag = match part {
            Part::Tag(tag) => Some(tag.to_owned()),
            Part::Referrers(digest) => Some(format!("referrers of {digest}")),
            Part::Manifest(_) | Part::Blob(..) => None,
        };
        let Some(tag) = &tag else {
            if let Some(bytes) = self.get(path, part).await {
                return Ok(bytes);
            }
            let bytes = self.store.read(path, part).await?;
            part.verify(&bytes)?;
            return self.put(path, part.name_and_bound().0, bytes).await;
        };
        match self.store.read(path, part).await {
            Ok(bytes) => {
                let digest = digest(&bytes);
                self.put(path, tag, digest.clone().into_bytes()).await?;
                self.put(path, &digest, bytes).await
            }
            Err(failure) => {
                let digest = self.get(path, Part::Tag(tag)).await.unwrap_or_default();
                self.get(path, Part::Manifest(&String::from_utf8_lossy(&digest))).await.ok_or(failure)
            }
        }
    }
}
