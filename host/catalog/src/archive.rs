//! The files of a package as a layer: a tar archive, compressed with gzip, zstd or not at all.
//!
//! An archive is unpacked into memory, never onto a disk, and only plain files and folders are accepted.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};

use barbless_engine::bundle::{self, DEPTH, PACKAGE_BYTES};
use barbless_package::failure::Failure;
use barbless_package::package::deckhouse::ignored::HookScan;
use barbless_package::package::{FILES_MAX, PackageSource};
use barbless_package::reason::Code;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use tar::EntryType;

mod zstd;

/// Bytes between two files. The tar library reads long names and PAX records whole, whatever size they claim.
const HEADER_BYTES: u64 = 16 * 1024;
/// Entries of all layers: a folder for each file.
const ENTRIES: usize = 2 * FILES_MAX;

/// A compressed layer and the digest of its tar archive. The same files give the same bytes.
pub(super) fn pack(source: &PackageSource) -> io::Result<(Vec<u8>, String)> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, bytes) in source.iter() {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(EntryType::Regular);
        header.set_size(bytes.len() as u64);
        header.set_mode(0o644);
        header.set_uid(0);
        header.set_gid(0);
        archive.append_data(&mut header, path, bytes)?;
    }
    let archive = archive.into_inner()?;
    let mut layer = GzEncoder::new(Vec::new(), flate2::Compression::default());
    io::Write::write_all(&mut layer, &archive)?;
    Ok((layer.finish()?, super::image::digest(&archive)))
}

/// The files of layers; one of a later layer replaces that of an earlier one. What would not be read from a folder
/// (hidden files, sources of hooks) is left out, so a pulled package brings no code that a build would run.
pub(super) fn unpack(layers: &[Vec<u8>]) -> Result<PackageSource, Failure> {
    unpack_within(layers, PACKAGE_BYTES)
}

pub(super) fn unpack_within(layers: &[Vec<u8>], bytes_left: u64) -> Result<PackageSource, Failure> {
    let mut tree = Tree { files: BTreeMap::new(), bytes_left, entries: 0 };
    layers.iter().try_for_each(|layer| tree.add(layer))?;
    package_of(tree)
}

/// The files of a packaged Helm chart, which are all in one folder.
pub(super) fn unpack_chart(archive: &[u8]) -> Result<PackageSource, Failure> {
    let mut tree = Tree { files: BTreeMap::new(), bytes_left: PACKAGE_BYTES, entries: 0 };
    tree.add(archive)?;
    for (path, bytes) in std::mem::take(&mut tree.files) {
        let (_, inner) = path
            .split_once('/')
            .ok_or_else(|| refuse(Code::BadPath.as_str(), &path, "is outside the chart's folder"))?;
        if tree.files.insert(inner.to_owned(), bytes).is_some() {
            return Err(refuse(Code::DuplicateFile.as_str(), inner, "appears twice"));
        }
    }
    package_of(tree)
}

fn package_of(mut tree: Tree) -> Result<PackageSource, Failure> {
    let mut hooks = HookScan::default();
    bundle::scripts::add_to_files(&mut tree.files);
    if bundle::chart::has_chart_metadata(&tree.files) {
        bundle::chart::retain_package_files(&mut tree.files);
    } else {
        tree.files.retain(|path, _| !path.split('/').any(bundle::is_hidden));
        tree.files.iter().for_each(|(path, bytes)| hooks.add(path, bytes));
        tree.files.retain(|path, _| bundle::belongs(path));
    }
    let mut folded = BTreeSet::new();
    if let Some(path) = tree.files.keys().find(|path| !folded.insert(path.to_lowercase())) {
        return Err(refuse(Code::DuplicateFile.as_str(), path, "differs from another file in case only"));
    }
    let mut source = PackageSource::new();
    for (path, bytes) in tree.files {
        if path.match_indices('/').any(|(end, _)| folded.contains(&path[..end].to_lowercase())) {
            return Err(refuse(Code::DuplicateFile.as_str(), &path, "is below a file"));
        }
        source.insert(&path, bytes).map_err(|problem| refuse(&problem.reason, &path, &problem.message))?;
    }
    Ok(hooks.record(source))
}

struct Tree {
    files: BTreeMap<String, Vec<u8>>,
    bytes_left: u64,
    entries: usize,
}

impl Tree {
    fn add(&mut self, layer: &[u8]) -> Result<(), Failure> {
        let broken = |error: io::Error| Code::BadArchive.failure(format!("a layer cannot be read: {error}")).hint(HINT);
        let inner: Box<dyn Read> = match layer {
            [0x1f, 0x8b, ..] => Box::new(MultiGzDecoder::new(layer)),
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Box::new(zstd::Frames::new(layer)),
            _ => Box::new(layer),
        };
        let allowance = Cell::new(HEADER_BYTES);
        let mut archive = tar::Archive::new(Metered { inner, allowance: &allowance });
        let (mut seen, mut added) = (BTreeSet::new(), Vec::new());
        for entry in archive.entries().map_err(broken)? {
            let mut entry = entry.map_err(broken)?;
            let is_sparse = entry
                .pax_extensions()
                .map_err(broken)?
                .into_iter()
                .flatten()
                .flatten()
                .any(|it| it.key_bytes().starts_with(b"GNU.sparse"));
            let path = path_of(&entry.path_bytes())?;
            let (header, size) = (entry.header(), entry.size());
            allowance.set(HEADER_BYTES);
            self.entries += 1;
            let objection = match header.entry_type() {
                _ if self.entries > ENTRIES => {
                    Some((Code::TooManyFiles.as_str(), format!("exceeds the limit of {ENTRIES} entries")))
                }
                EntryType::Directory | EntryType::XGlobalHeader => continue,
                EntryType::Symlink | EntryType::Link => Some((Code::PackageLink.as_str(), "is a link".to_owned())),
                kind if kind != EntryType::Regular || is_sparse => {
                    Some((Code::PackageOddFile.as_str(), "is not a regular file".to_owned()))
                }
                _ if header.mode().map_err(broken)? & 0o6000 != 0 => {
                    Some((Code::PackageOddFile.as_str(), "is setuid or setgid".to_owned()))
                }
                // Tools that disagree on which size counts see different archives.
                _ if header.entry_size().map_err(broken)? != size => {
                    Some((Code::BadArchive.as_str(), "has two sizes".to_owned()))
                }
                _ if size > bundle::file_limit(&path) => {
                    Some((Code::FileTooLarge.as_str(), format!("is larger than {} bytes", bundle::file_limit(&path))))
                }
                _ if size > self.bytes_left => {
                    Some((Code::BundleTooLarge.as_str(), format!("takes the package past {PACKAGE_BYTES} bytes")))
                }
                _ if !seen.insert(path.clone()) => Some((Code::DuplicateFile.as_str(), "appears twice".to_owned())),
                _ => None,
            };
            if let Some((reason, why)) = objection {
                return Err(refuse(reason, &path, &why));
            }
            self.bytes_left -= size;
            allowance.set(size + HEADER_BYTES);
            let mut bytes = vec![0; size as usize];
            entry.read_exact(&mut bytes).map_err(broken)?;
            added.push((path, bytes));
        }
        // A whiteout hides only what earlier layers have.
        let (whiteouts, files): (Vec<_>, Vec<_>) = added.into_iter().partition(|(path, _)| hidden_by(path).is_some());
        for hidden in whiteouts.iter().filter_map(|(path, _)| hidden_by(path)) {
            let folder = if hidden.is_empty() || hidden.ends_with('/') { hidden.clone() } else { format!("{hidden}/") };
            let below =
                self.files.range(folder.clone()..).map(|(path, _)| path).take_while(|it| it.starts_with(&folder));
            for path in Vec::from_iter(below.cloned().chain([hidden])) {
                self.files.remove(&path);
            }
        }
        self.files.extend(files);
        Ok(())
    }
}

/// The file or folder that a whiteout removes. An opaque one removes the content of its folder, which ends with `/`.
fn hidden_by(path: &str) -> Option<String> {
    let (folder, name) = path.split_at(path.rfind('/').map_or(0, |slash| slash + 1));
    let hidden = name.strip_prefix(".wh.").filter(|it| !it.is_empty())?;
    Some(if hidden == ".wh..opq" { folder.to_owned() } else { format!("{folder}{hidden}") })
}

/// The path of an entry without `./` before and `/` behind it.
fn path_of(bytes: &[u8]) -> Result<String, Failure> {
    let path = str::from_utf8(bytes)
        .map_err(|_| refuse(Code::BadPath.as_str(), &String::from_utf8_lossy(bytes), "is not UTF-8"))?;
    let path = path.strip_prefix("./").unwrap_or(path).trim_end_matches('/');
    if path.starts_with('/')
        || path.len() > 1024
        || path.contains(char::is_control)
        || path.split('/').any(|it| it == "..")
    {
        Err(refuse(Code::BadPath.as_str(), path, "is not a plain relative path"))
    } else if path.matches('/').count() > DEPTH {
        Err(refuse(Code::PackageTooDeep.as_str(), path, &format!("is nested more than {DEPTH} folders deep")))
    } else {
        Ok(path.to_owned())
    }
}

const HINT: &str = "a bundle may contain only regular files; create one with `barbless package build`";

fn refuse(reason: &str, path: &str, why: &str) -> Failure {
    Failure::new(reason, format!("{:?} {why}", path.chars().take(200).collect::<String>())).hint(HINT)
}

/// Fails when more is read than was allowed; an early end would look like the end of the archive.
struct Metered<'a> {
    inner: Box<dyn Read + 'a>,
    allowance: &'a Cell<u64>,
}

impl Read for Metered<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        let left = self.allowance.get().checked_sub(count as u64);
        self.allowance
            .set(left.ok_or_else(|| io::Error::other(format!("a header has more than {HEADER_BYTES} bytes")))?);
        Ok(count)
    }
}
