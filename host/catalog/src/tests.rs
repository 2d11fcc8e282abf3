use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::layout::Layout;
use super::*;

mod archives;
mod registries;

fn source(name: &str, version: &str) -> PackageSource {
    PackageSource::new().with("package.yaml", &format!("name: {name}\nversion: {version}"))
}

fn id(name: &str, version: &str) -> VersionId {
    VersionId::new(None, name, version).unwrap()
}

fn write(folder: &Path, name: &str, version: &str) {
    std::fs::create_dir_all(folder).unwrap();
    std::fs::write(folder.join("package.yaml"), source(name, version).get("package.yaml").unwrap()).unwrap();
}

#[tokio::test]
async fn folders_and_layouts_are_the_repository_local() {
    let root = tempfile::tempdir().unwrap();
    let at = |path: &str| root.path().join(path);
    for (path, name, version) in
        [("one", "a", "1.0.0"), ("many/b", "b", "1.0.0"), ("many/c/v1.0.0", "c", "v1.0.0"), ("many/x", "y", "1.0.0")]
    {
        write(&at(path), name, version);
    }
    for name in ["d", "impostor"] {
        Layout(at("layout")).add(&id(name, "1.0.0"), &Image::of(&source("d", "1.0.0")).unwrap(), &[]).unwrap();
    }
    for name in ["e", "claimed"] {
        Layout(at("many/e")).add(&id(name, "1.0.0"), &Image::of(&source(name, "1.0.0")).unwrap(), &[]).unwrap();
    }
    for package in ["one", "many/b"] {
        Layout(at(package))
            .add(&id("claimed", "1.0.0"), &Image::of(&source("claimed", "1.0.0")).unwrap(), &[])
            .unwrap();
    }
    let cluster = Cluster::new(barbless_engine::setup::client_by(axum::Router::new(), "default"));
    let catalogue = Catalogue::new(cluster, vec![at("one"), at("many"), at("layout")], None);
    let fetch = async |name, version| catalogue.bundles(None, name).fetch(version).await.map_err(|it| it.reason);
    for (name, written) in [("a", "1.0.0"), ("b", "1.0.0"), ("c", "v1.0.0"), ("d", "1.0.0"), ("e", "1.0.0")] {
        assert_eq!(fetch(name, "1.0.0").await.unwrap().get("package.yaml"), source(name, written).get("package.yaml"));
    }
    for (name, version, reason) in [
        ("c", "2.0.0", "VersionNotFound"),
        ("y", "1.0.0", "PackageNotFound"),
        ("claimed", "1.0.0", "PackageNotFound"),
        ("../one", "1.0.0", "BadName"),
        ("impostor", "1.0.0", "BundleMismatch"),
    ] {
        assert_eq!(fetch(name, version).await.unwrap_err(), reason);
    }
    std::fs::write(at("one/values.yaml"), "a: 1").unwrap();
    assert!(fetch("a", "1.0.0").await.unwrap().get("values.yaml").is_some(), "a folder that changed is read again");
}

#[tokio::test]
async fn five_hundred_applications_share_one_fetch_and_one_copy_beside_a_fetch_that_hangs() {
    let (memory, fetches) = (Memory::default(), Arc::new(AtomicUsize::new(0)));
    let wanted = |name| Wanted { id: id(name, "1.0.0"), origin: String::new(), digest: None, verification: None };
    let mut hung = memory.get(wanted("hung"), std::future::pending().boxed()).boxed();
    assert!((&mut hung).now_or_never().is_none());
    memory.get(wanted("a"), async { Err(Failure::new("Down", "")) }.boxed()).await.unwrap_err();
    let get = || {
        let fetches = Arc::clone(&fetches);
        memory.get(
            wanted("a"),
            async move { Ok(((source("a", "1.0.0"), None), fetches.fetch_add(1, Ordering::SeqCst).to_string())) }
                .boxed(),
        )
    };
    let all = futures::future::try_join_all((0..500).map(|_| get())).await.unwrap();
    let late = get().await.unwrap();
    assert_eq!(fetches.load(Ordering::SeqCst), 1);
    assert!(all.iter().all(|it| std::ptr::eq(it.0.get("package.yaml").unwrap(), late.0.get("package.yaml").unwrap())));
}

#[tokio::test]
async fn the_disk_cache_is_verified_bounded_and_apart_by_repository() {
    let root = tempfile::tempdir().unwrap();
    let (up, down) = (Layout(root.path().join("up")), Layout(root.path().join("down")));
    let disk = Disk { folder: root.path().join("cache"), bytes_max: 4 * 4096 };
    let image = Image::of(&source("a", "1.0.0")).unwrap();
    up.add(&id("a", "1.0.0"), &image, &[]).unwrap();
    let reads = async |store, scope: &str| {
        let cached = Cached { disk: &disk, scope: scope.to_owned(), store };
        Image::read(&cached, "a", Part::Manifest(&image::digest(&image.manifest))).await.is_ok()
    };
    assert!(reads(&up, "ours").await && reads(&down, "ours").await && !reads(&down, "theirs").await);
    let files = || std::fs::read_dir(&disk.folder).unwrap();
    files().for_each(|file| std::fs::write(file.unwrap().path(), "damaged").unwrap());
    assert!(!reads(&down, "ours").await && reads(&up, "ours").await && reads(&down, "ours").await);
    assert!(reads(&up, "theirs").await);
    assert_eq!(files().count(), 4);
}
