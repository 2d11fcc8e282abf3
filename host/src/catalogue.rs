//! Where the packages of an operator come from: folders with a package at `NAME/VERSION`.

use std::path::PathBuf;
use std::sync::Arc;

use barbless_cluster::Cluster;
use barbless_domain::event::Failure;
use barbless_domain::package::PackageSource;
use futures::future::BoxFuture;
use tokio::sync::watch;

use crate::bundle::Folder;
use crate::driver::instance::Bundles;

/// The packages.
#[derive(Debug, Clone)]
pub struct Catalogue(Vec<PathBuf>);

impl Catalogue {
    /// Those of these folders.
    #[must_use]
    pub fn new(_cluster: Cluster, folders: Vec<PathBuf>, _cache: Option<PathBuf>) -> Self {
        Self(folders)
    }

    /// The bundles of a package.
    #[must_use]
    pub fn bundles(&self, _repository: Option<&str>, package: &str) -> Arc<dyn Bundles> {
        Arc::new(Self(self.0.iter().map(|folder| folder.join(package)).collect()))
    }

    /// Folders need no upkeep.
    pub async fn run(&self, _fenced: Cluster, _namespace: Option<String>) {
        std::future::pending().await
    }

    /// Folders tell of no changes.
    #[must_use]
    pub fn changes(&self) -> watch::Receiver<u64> {
        watch::Sender::default().subscribe()
    }
}

impl Bundles for Catalogue {
    fn fetch<'a>(&'a self, version: &'a str) -> BoxFuture<'a, Result<PackageSource, Failure>> {
        Box::pin(async move {
            let found = self.0.iter().map(|folder| folder.join(version)).find(|folder| folder.is_dir());
            let found =
                found.ok_or_else(|| Failure::new("VersionNotFound", format!("there is no version {version}")))?;
            Folder::new(&found).fetch(version).await
        })
    }
}
