//! Hostile archives.

use barbless_package::package::PackageSource;
use tar::EntryType::{self, Char, Directory, Fifo, GNULongName, Link, Regular, Symlink, XHeader};

use crate::archive::{pack, unpack, unpack_chart, unpack_within};

/// Past the checks that the tar library makes when it writes.
fn header(kind: EntryType, path: &[u8], mode: u32, size: u64) -> Vec<u8> {
    let mut header = tar::Header::new_gnu();
    header.as_old_mut().name[..path.len()].copy_from_slice(path);
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(size);
    header.set_cksum();
    header.as_bytes().to_vec()
}

fn entry(kind: EntryType, path: &str, data: &str) -> Vec<u8> {
    let mut bytes = [&header(kind, path.as_bytes(), 0o644, data.len() as u64), data.as_bytes()].concat();
    bytes.resize(bytes.len().next_multiple_of(512), 0);
    bytes
}

fn file(path: &str) -> Vec<u8> {
    entry(Regular, path, "x")
}

#[test]
fn hostile_archives_are_refused() {
    let cases = [
        (vec![file("../a")], "not a plain relative path"),
        (vec![file("a/../../b")], "not a plain relative path"),
        (vec![file("/etc/passwd")], "not a plain relative path"),
        (vec![file("a\\b")], "not a plain relative path"),
        (vec![entry(XHeader, "x", "13 path=../a\n"), file("a")], "not a plain relative path"),
        (vec![header(Regular, b"\xff", 0o644, 0)], "not UTF-8"),
        (vec![entry(Symlink, "a", "")], "is a link"),
        (vec![entry(Link, "a", "")], "is a link"),
        (vec![entry(Char, "a", "")], "not a regular file"),
        (vec![entry(Fifo, "a", "")], "not a regular file"),
        (vec![entry(XHeader, "x", "22 GNU.sparse.major=1\n"), file("a")], "not a regular file"),
        (vec![header(Regular, b"a", 0o4755, 0)], "setuid"),
        (vec![file("a"), file("./a")], "twice"),
        (vec![file("a"), file("A")], "in case only"),
        (vec![file("a"), file("a/b")], "below a file"),
        (vec![file(&"a/".repeat(20))], "more than 16 folders"),
        (vec![entry(XHeader, "x", "12 size=512\n"), file("a")], "two sizes"),
        (vec![header(Regular, b"a", 0o644, 10 << 30)], "is larger than"),
        (vec![header(Regular, b"a", 0o644, 100)], "cannot be read"),
        (vec![entry(GNULongName, "x", &"a".repeat(100_000)), file("a")], "a header has more than"),
        (vec![entry(Directory, "a", &"a".repeat(100_000)), file("b")], "a header has more than"),
        (vec![entry(Directory, "a", ""); 20_001], "exceeds the limit of 20000 entries"),
    ];
    for (entries, expected) in cases {
        let message = unpack(&[entries.concat()]).expect_err(expected).message;
        assert!(message.contains(expected), "{expected}: {message}");
    }
}

#[test]
fn a_bomb_ends_at_the_limit_of_all_layers() {
    let (layer, _) = pack(&PackageSource::new().with(".left-out", &"0".repeat(400_000))).unwrap();
    assert!(unpack_within(&vec![layer.clone(); 2], 1_000_000).is_ok());
    assert_eq!(unpack_within(&vec![layer; 3], 1_000_000).unwrap_err().reason, "BundleTooLarge");
}

#[test]
fn later_layers_win_and_code_that_a_build_would_run_is_left_out() {
    let source = PackageSource::new().with("a", "old").with(&format!("templates/{}", "long".repeat(50)), "y");
    let upper = [entry(Directory, "./", ""), file("./a"), file(".git/config"), file("hooks/h/build.rs")].concat();
    assert_eq!(unpack(&[pack(&source).unwrap().0, upper]), Ok(source.with("a", "x")));
}

#[test]
fn whiteouts_hide_files_and_folders_of_earlier_layers_only() {
    let lower = ["a", "ab", "b/c", "b.txt", "d/old", "e/kept"].map(file).concat();
    let upper = ["d/new", ".wh.a", ".wh.b", "d/.wh..wh..opq", "e/.wh.absent"].map(file).concat();
    let source = unpack(&[lower, upper]).unwrap();
    assert_eq!(Vec::from_iter(source.iter().map(|(path, _)| path)), ["ab", "b.txt", "d/new", "e/kept"]);
}

#[test]
fn a_zstd_layer_may_have_many_frames() {
    let frame = |path| ruzstd::encoding::compress_to_vec(&*file(path), ruzstd::encoding::CompressionLevel::Fastest);
    let layer = [frame("a"), vec![0x50, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 7, 7], frame("b")].concat();
    assert_eq!(unpack(std::slice::from_ref(&layer)), Ok(PackageSource::new().with("a", "x").with("b", "x")));
    assert_eq!(unpack(&[layer[..layer.len() - 8].to_vec()]).unwrap_err().reason, "BadArchive");
}

#[test]
fn the_files_of_a_chart_are_in_one_folder() {
    assert_eq!(unpack_chart(&file("web/values.yaml")), Ok(PackageSource::new().with("values.yaml", "x")));
    assert_eq!(unpack_chart(&file("values.yaml")).unwrap_err().reason, "BadPath");
    assert_eq!(unpack_chart(&["a/x", "b/x"].map(file).concat()).unwrap_err().reason, "DuplicateFile");
}

#[test]
fn a_chart_archive_that_is_replaced_is_listed_with_its_new_version() {
    let folder = tempfile::tempdir().unwrap();
    for version in ["1.0.0", "1.0.0", "2.0.0-with-a-longer-name"] {
        let about = format!("{{apiVersion: v2, name: web, version: {version}}}");
        let archive = pack(&PackageSource::new().with("web/Chart.yaml", &about)).unwrap().0;
        std::fs::write(folder.path().join("web.tgz"), archive).unwrap();
        for _ in 0..2 {
            let listing = crate::folders::Listing::of(&[folder.path().to_owned()], None);
            assert_eq!(Vec::from_iter(listing.versions.into_keys()), [super::id("web", version)]);
        }
    }
}
