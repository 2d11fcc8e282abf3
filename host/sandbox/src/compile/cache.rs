//! Compiled components on disk.
//!
//! An entry is machine code that this process would run, so only what was written with the key of the folder is read:
//! each file ends with a keyed digest over its own name and content. The name has the digest of the component and the
//! settings of the engine. A file that is damaged, foreign or of another engine is compiled again, never trusted.
//! The entry of the built-in interpreter is compared with the code in this program instead.
//! Files are made under another name and renamed, and never changed afterwards: they are mapped into memory.
//! The time of modification is that of the last use.

use std::fs::{DirBuilder, File, OpenOptions};
use std::hash::{Hash as _, Hasher};
use std::io::{self, Read, Seek as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::{Digest as _, Sha256};
use wasmtime::Engine;
use wasmtime::component::Component;

use super::transfer::MachineCode;
use crate::error::{LoadError, SandboxError};

/// Bytes of the key, and of the digest at the end of a file.
const KEY_BYTES: usize = 32;
/// Name of the key file.
const KEY_NAME: &str = "key";
/// Disk space of all entries: half of the chart's volume.
const BYTES_MAX: u64 = 4 << 30;
/// The least that an entry counts, which bounds their number.
const ENTRY_BYTES_MIN: u64 = 1 << 20;
/// No compiler may run this long, so an older temporary file is that of a process that was killed.
const ABANDONED_AFTER: Duration = Duration::from_secs(2 * 3600);

/// A folder of compiled components.
#[derive(Clone)]
pub(crate) struct Cache {
    folder: PathBuf,
    key: [u8; KEY_BYTES],
    /// Digest of the settings of the engine.
    engine: String,
}

impl Cache {
    pub(crate) fn open(folder: PathBuf, engine: &Engine) -> Result<Self, SandboxError> {
        let failed = |what| {
            let path = folder.display().to_string();
            move |source| SandboxError::Cache { path, what, source }
        };
        DirBuilder::new().recursive(true).mode(0o700).create(&folder).map_err(failed("create it"))?;
        own(&folder).map_err(failed("restrict its permissions"))?;
        let key = key(&folder).map_err(failed("read or create its key"))?;
        Ok(Self { folder, key, engine: fingerprint(engine) })
    }

    /// The entry that has this name in another process, if the engines are compatible and it is ours.
    pub(crate) fn export(&self, name: &str) -> Option<MachineCode> {
        let digest = name.split('-').next().filter(|it| it.bytes().all(|byte| byte.is_ascii_hexdigit()))?;
        (entry_name(digest, &self.engine) == name).then(|| self.verified(name).ok()?)?
    }

    fn mac(&self, name: &str) -> Hmac<Sha256> {
        let mut mac = Hmac::<Sha256>::new_from_slice(&self.key).expect("HMAC takes keys of any length");
        mac.update(name.as_bytes());
        mac.update(&[0]);
        mac
    }

    /// Loads an entry if it is there and ours.
    pub(crate) fn load(&self, engine: &Engine, digest: &str) -> Option<Component> {
        let name = entry_name(digest, &self.engine);
        let path = self.folder.join(&name);
        match self.verified(&name) {
            // If this fails, the entry is only evicted earlier.
            Ok(Some(entry)) => drop(entry.get_ref().set_modified(SystemTime::now())),
            Ok(None) => {
                tracing::warn!(file = name, "a cached component is corrupt or has a foreign signature; recompiling");
                return None;
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => return None,
            Err(error) => {
                tracing::warn!(file = name, %error, "a cached component cannot be read; recompiling");
                return None;
            }
        }
        #[expect(unsafe_code, reason = "the file has just been found to be ours by its keyed digest")]
        // SAFETY: the content was made by this engine and has not changed: the keyed digest covers name and content,
        // the folder is writable by this user only, and files in it are replaced, never written to.
        let loaded = unsafe { Component::deserialize_file(engine, &path) };
        loaded.map_err(|error| tracing::warn!(file = name, "a compiled component does not load: {error:#}")).ok()
    }

    /// Loads an entry if it is a copy of machine code that this program contains. Comparing is much faster than hashing.
    pub(super) fn load_copy_of(&self, engine: &Engine, digest: &str, built_in: &'static [u8]) -> Option<Component> {
        let path = self.folder.join(entry_name(digest, &self.engine));
        if !has_content(&mut File::open(&path).ok()?, built_in).ok()? {
            return None;
        }
        #[expect(unsafe_code, reason = "the file has just been compared with our own machine code")]
        // SAFETY: the build script has compiled the content, the folder is writable by this user only, and files in it
        // are replaced, never written to.
        let loaded = unsafe { Component::deserialize_file(engine, &path) };
        loaded.ok()
    }

    /// The content of an entry, if its keyed digest is right.
    fn verified(&self, name: &str) -> io::Result<Option<MachineCode>> {
        let mut file = File::open(self.folder.join(name))?;
        let meta = file.metadata()?;
        let Some(content) = meta.len().checked_sub(KEY_BYTES as u64).filter(|_| meta.is_file()) else {
            return Ok(None);
        };
        let mac = self.mac_of(name, Read::by_ref(&mut file).take(content))?;
        let mut found = [0; KEY_BYTES];
        file.read_exact(&mut found)?;
        file.rewind()?;
        Ok(mac.verify_slice(&found).is_ok().then(|| file.take(content)))
    }

    fn mac_of(&self, name: &str, mut content: impl Read) -> io::Result<Hmac<Sha256>> {
        let mut mac = self.mac(name);
        let mut buffer = vec![0; 64 * 1024];
        loop {
            match content.read(&mut buffer)? {
                0 => return Ok(mac),
                read => mac.update(buffer.get(..read).unwrap_or_default()),
            }
        }
    }

    /// An empty file for machine code, unless the folder cannot be written.
    pub(super) fn new_entry(&self) -> Option<NewEntry> {
        let temporary = Temporary::new(&self.folder);
        let file = OpenOptions::new().read(true).write(true).create_new(true).mode(0o600).open(&temporary.0);
        let file = file.inspect_err(|error| tracing::warn!(%error, "a compiled component cannot be cached")).ok()?;
        Some(NewEntry { cache: self.clone(), temporary, file })
    }
}

/// An entry that is being written. It is deleted unless it is committed.
pub(super) struct NewEntry {
    cache: Cache,
    temporary: Temporary,
    file: File,
}

impl NewEntry {
    pub(super) fn file(&self) -> &File {
        &self.file
    }

    /// Signs what our own compiler has written to the file, and loads it. What does not load is not kept.
    pub(super) fn commit_and_load(self, engine: &Engine, digest: &str) -> Result<Component, LoadError> {
        let name = entry_name(digest, &self.cache.engine);
        let not_written = |source| LoadError::Compiler { source };
        self.sign(&name).map_err(not_written)?;
        #[expect(unsafe_code, reason = "the file comes from our own compiler")]
        // SAFETY: our own compiler has made the content and has ended. The folder is writable by this user only, and the
        // file is not written again.
        let loaded = unsafe { Component::deserialize_file(engine, &self.temporary.0) };
        let component = loaded.map_err(|error| LoadError::Engine { source: error.into() })?;
        std::fs::rename(&self.temporary.0, self.cache.folder.join(name)).map_err(not_written)?;
        prune(&self.cache.folder, BYTES_MAX);
        Ok(component)
    }

    fn sign(&self, name: &str) -> io::Result<()> {
        let mut file = &self.file;
        file.rewind()?;
        let mac = self.cache.mac_of(name, file)?;
        file.write_all(&mac.finalize().into_bytes())?;
        // A power failure must not leave a name without content; the digest would find it, at the price of a warning.
        file.sync_all()
    }
}

/// Deletes the entries that were used least recently, until the rest fit. A mapped file lives on until it is unmapped.
fn prune(folder: &Path, bytes_max: u64) {
    let mut entries = Vec::new();
    for file in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let Ok((used, blocks)) = file.metadata().and_then(|it| Ok((it.modified()?, it.blocks()))) else { continue };
        let path = file.path();
        if path.extension().is_some_and(|extension| extension == "cwasm") {
            entries.push((used, (blocks * 512).max(ENTRY_BYTES_MIN), path));
        } else if Temporary::is_name(&file.file_name()) && used.elapsed().is_ok_and(|age| age > ABANDONED_AFTER) {
            let _ = std::fs::remove_file(path);
        }
    }
    entries.sort_unstable_by(|a, b| b.cmp(a));
    let mut total = 0;
    for (_, bytes, path) in entries {
        total += bytes;
        if total > bytes_max {
            // Another process may have been faster.
            let _ = std::fs::remove_file(path);
        }
    }
}

/// Whether an entry has exactly these bytes before its keyed digest.
fn has_content(entry: &mut File, expected: &[u8]) -> io::Result<bool> {
    if entry.metadata()?.len() != (expected.len() + KEY_BYTES) as u64 {
        return Ok(false);
    }
    let mut buffer = Vec::new();
    for chunk in expected.chunks(64 * 1024) {
        buffer.resize(chunk.len(), 0);
        entry.read_exact(&mut buffer)?;
        if buffer != chunk {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The name of a component's machine code for an engine with this [`fingerprint`].
pub(super) fn entry_name(digest: &str, fingerprint: &str) -> String {
    format!("{digest}-{fingerprint}.cwasm")
}

/// Keeps what was just compiled, and loads it.
pub(crate) fn admit(
    engine: &Engine,
    cache: Option<&Cache>,
    digest: &str,
    artefact: &[u8],
) -> Result<Component, LoadError> {
    // From a file, so that its pages are shared and can be dropped.
    if let Some(entry) = cache.and_then(Cache::new_entry) {
        let written = entry.file().write_all(artefact).map_err(|source| LoadError::Compiler { source });
        match written.and_then(|()| entry.commit_and_load(engine, digest)) {
            Ok(component) => return Ok(component),
            Err(error) => tracing::warn!(?error, "a compiled component cannot be cached"),
        }
    }
    #[expect(unsafe_code, reason = "the bytes come from our own compiler")]
    // SAFETY: the bytes were made by our own compiler: in this process, in the build script, in a child that runs our
    // code, or in a replica that a `MachineCodeSource` has authenticated.
    let loaded = unsafe { Component::deserialize(engine, artefact) };
    loaded.map_err(|error| LoadError::Engine { source: error.into() })
}

/// Makes sure that the folder belongs to this user and nobody else can write to it.
fn own(folder: &Path) -> io::Result<()> {
    let meta = std::fs::metadata(folder)?;
    if meta.uid() != rustix::process::geteuid().as_raw() {
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, "it belongs to another user"));
    }
    if meta.mode() & 0o077 != 0 {
        std::fs::set_permissions(folder, std::fs::Permissions::from_mode(0o700))?;
    }
    Ok(())
}

/// Reads the key of a folder, or makes one. Of several processes that make one at the same time, one wins.
fn key(folder: &Path) -> io::Result<[u8; KEY_BYTES]> {
    let path = folder.join(KEY_NAME);
    for _ in 0..3 {
        match read_key(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            // The kubelet gives the group access to each file of a volume. The entries of the old key are compiled again.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                tracing::warn!(%error, "replacing the key of the cache of compiled components");
                match std::fs::remove_file(&path) {
                    Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                    _ => {}
                }
            }
            other => return other,
        }
        let mut key = [0; KEY_BYTES];
        random(&mut key)?;
        let temporary = Temporary::new(folder);
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary.0)?;
        file.write_all(&key)?;
        file.sync_all()?;
        // Unlike a rename, a link does not replace the key of another process.
        match std::fs::hard_link(&temporary.0, &path) {
            Ok(()) => return Ok(key),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
    }
    read_key(&path)
}

fn read_key(path: &Path) -> io::Result<[u8; KEY_BYTES]> {
    let mut file = File::open(path)?;
    if file.metadata()?.mode() & 0o077 != 0 {
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, "others can read the key"));
    }
    let mut key = [0; KEY_BYTES];
    file.read_exact(&mut key)?;
    Ok(key)
}

fn random(bytes: &mut [u8]) -> io::Result<()> {
    getrandom::fill(bytes).map_err(|error| io::Error::other(error.to_string()))
}

/// A file that goes away unless it was renamed.
struct Temporary(PathBuf);

impl Temporary {
    const PREFIX: &str = ".tmp-";

    fn is_name(name: &std::ffi::OsStr) -> bool {
        name.as_encoded_bytes().starts_with(Self::PREFIX.as_bytes())
    }

    fn new(folder: &Path) -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        // Two containers that share the folder may have the same process number.
        let mut unique = [0; 8];
        let unique = random(&mut unique).map_or(number, |()| u64::from_le_bytes(unique));
        Self(folder.join(format!("{}{}-{number}-{unique:016x}", Self::PREFIX, std::process::id())))
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}

/// Digest of everything that code of this engine depends on.
pub(super) fn fingerprint(engine: &Engine) -> String {
    struct Sha(Sha256);
    impl Hasher for Sha {
        fn write(&mut self, bytes: &[u8]) {
            self.0.update(bytes);
        }
        fn finish(&self) -> u64 {
            // Nobody asks; the whole digest is taken instead.
            0
        }
    }
    let mut sha = Sha(Sha256::new());
    engine.precompile_compatibility_hash().hash(&mut sha);
    hex::encode(sha.0.finalize().get(..16).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_entries_that_were_used_last_stay_within_the_size() {
        let folder = tempfile::tempdir().unwrap();
        for (name, mebibytes, hours) in [
            ("new.cwasm", 2, 1),
            ("tiny.cwasm", 0, 2),
            ("old.cwasm", 2, 3),
            ("oldest.cwasm", 0, 4),
            (".tmp-running", 2, 0),
            (".tmp-abandoned", 2, 3),
            (KEY_NAME, 0, 9),
        ] {
            // Random bytes, because a file system may compress others.
            let mut content = vec![0; mebibytes << 20];
            random(&mut content).unwrap();
            let mut file = File::create(folder.path().join(name)).unwrap();
            file.write_all(&content).and_then(|()| file.sync_all()).unwrap();
            file.set_modified(SystemTime::now() - Duration::from_secs(hours * 3600)).unwrap();
        }
        prune(folder.path(), 4 << 20);
        let mut names = Vec::from_iter(std::fs::read_dir(folder.path()).unwrap().map(|it| it.unwrap().file_name()));
        names.sort();
        assert_eq!(names, [".tmp-running", KEY_NAME, "new.cwasm", "tiny.cwasm"]);
    }
}
