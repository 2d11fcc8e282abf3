//! Where packages come from: folders, OCI layouts, and the registries and chart repositories of PackageRepositories.
//!
//! Every replica can fetch. The leader also scans repositories, and keeps ApplicationPackageVersions and
//! ApplicationPackages up to date ([`Catalogue::run`]). A fetch never waits for a scan; if there has been one, it asks for
//! the digest that the scan found, not for the tag.
//!
//! This crate is internal: only the items that the `barbless` crate re-exports are stable.
#![forbid(unsafe_code)]

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use barbless_cluster::Cluster;
use barbless_engine::bundle::Bundles;
use barbless_engine::bundle::extensions::{Repositories, of_component};
use barbless_engine::process::blocking;
use barbless_package::catalogue::chart_index::Index;
use barbless_package::catalogue::repository::Repository;
use barbless_package::catalogue::signature::{Verification, is_unverified};
use barbless_package::catalogue::usage::Kind;
use barbless_package::catalogue::{Published, VersionId, metadata};
use barbless_package::failure::Failure;
use barbless_package::package::PackageSource;
use barbless_package::reason::Code;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use serde_json::Value;
use tokio::sync::{OnceCell, Semaphore, watch};
use tokio::time::Instant;

use disk::{CACHE_BYTES, Cached, Disk};
use folders::Listing;
use image::{Image, Part, Store, digest};
use memory::{Bundle, Memory, Wanted};
use registry::Registry;
use signature::Verifier;

mod archive;
mod chart_repository;
pub mod controller;
mod credentials;
mod disk;
mod folders;
pub mod image;
pub mod layout;
mod memory;
mod oci;
pub mod offers;
pub mod pull;
pub mod push;
mod reach;
pub mod registry;
pub mod scan;
pub mod signature;
#[cfg(test)]
mod tests;
pub mod typed_url;

pub use barbless_package::catalogue::LOCAL;

/// Bundles that are fetched from one repository at a time; each is in memory twice while it is unpacked.
const DOWNLOADS: usize = 4;
/// Pause after the API server did not answer, in milliseconds.
const RETRY_MS: u64 = 5_000;

/// The packages that an operator can install. A clone is cheap and shares everything.
#[derive(Clone)]
pub struct Catalogue(Arc<Inner>);

struct Inner {
    cluster: Cluster,
    folders: Vec<PathBuf>,
    disk: Option<Disk>,
    memory: Memory,
    /// The newest spec of each PackageRepository. That of a deleted one stays: its applications still render.
    remotes: Mutex<BTreeMap<String, Arc<Remote>>>,
    changes: watch::Sender<u64>,
    /// Where the Secrets of repositories are.
    namespace: OnceLock<String>,
    offers: OnceLock<offers::Reflectors>,
    /// See [`Catalogue::of_draft`].
    draft: Option<Value>,
}

/// One generation of a PackageRepository, with one set of credentials.
struct Remote {
    /// Differs from that of its predecessors.
    serial: u64,
    repository: Repository,
    registry: OnceCell<Registry>,
    /// The last index of a chart repository, and when it was read.
    index: Mutex<Option<(Instant, Arc<Index>)>>,
    verifier: Option<Result<Arc<Verifier>, Failure>>,
    downloads: Semaphore,
}

impl Remote {
    async fn registry(&self) -> Result<&Registry, Failure> {
        let access = self.repository.access.clone()?;
        self.registry.get_or_try_init(|| blocking(move || Registry::new(access))).await
    }

    /// The tag of a version. Helm writes it as Chart.yaml has the version, which is usually without `v`.
    async fn tag_of(&self, id: &VersionId) -> Result<String, Failure> {
        let tag = id.tag();
        if self.repository.charts().len() == 0 {
            return Ok(tag);
        }
        self.require_listed(id)?;
        let plain = tag.trim_start_matches('v').to_owned();
        match self.registry().await?.read(id.package(), Part::Tag(&plain)).await {
            Err(failure) if failure.reason == registry::NOT_FOUND => Ok(tag),
            found => found.map(|_| plain),
        }
    }

    fn require_listed(&self, id: &VersionId) -> Result<(), Failure> {
        let is_named = self.repository.charts().any(|it| it == id.package());
        match self.repository.discovered(id.package(), &id.tag()) {
            Some(_) if is_named => Ok(()),
            _ => Err(Failure::new(registry::NOT_FOUND, "it is not in spec.charts of the PackageRepository")),
        }
    }

    /// Who signed one of these digests: those of an index and of the manifest in it. `None` if nobody has to.
    async fn verify(&self, store: &impl Store, package: &str, digests: [&str; 2]) -> Result<Option<String>, Failure> {
        let Some(verifier) = self.verifier.clone().transpose()? else { return Ok(None) };
        let [root, manifest] = digests;
        match Arc::clone(&verifier).verify(store, package, root).boxed().await {
            Err(failure) if root != manifest => {
                verifier.verify(store, package, manifest).boxed().await.map_err(|_| failure)
            }
            signer => signer,
        }
        .map(Some)
    }

    /// Reads a version by its pin, or else by its tag.
    async fn download(
        &self,
        id: &VersionId,
        pin: Option<&str>,
        disk: Option<&Disk>,
    ) -> Result<(Bundle, String), Failure> {
        let _turn = self.downloads.acquire().await;
        if self.repository.has_index() {
            return self.download_chart(id, pin, disk).boxed().await;
        }
        let store = self.registry().await?;
        let tag = if pin.is_some() { String::new() } else { self.tag_of(id).await? };
        let root = pin.map_or(Part::Tag(&tag), Part::Manifest);
        let scope = format!("{} {}", id.repository(), store.access.address());
        match disk {
            Some(disk) => self.read(&Cached { disk, scope, store }, id, root).await,
            None => self.read(store, id, root).await,
        }
    }

    /// Reads a bundle, and verifies it before it is unpacked. Also returns the digest of `root`.
    async fn read(&self, store: &impl Store, id: &VersionId, part: Part<'_>) -> Result<(Bundle, String), Failure> {
        let (image, root) = Image::read(store, id.package(), part).await?;
        let signer = self.verify(store, id.package(), [&root, &digest(&image.manifest)]).await?;
        let source = match (image.component(), part) {
            (Some(wasm), Part::Manifest(_)) => of_component(id.package(), &id.version().to_string(), wasm.to_vec())?,
            _ => image.unpack().await?,
        };
        Ok(((source, signer), root))
    }
}

impl std::fmt::Debug for Catalogue {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Catalogue").field("folders", &self.0.folders).finish_non_exhaustive()
    }
}

impl Catalogue {
    /// The packages in `folders` and in the PackageRepositories of a cluster. Downloads are kept in `cache`.
    #[must_use]
    pub fn new(cluster: Cluster, folders: Vec<PathBuf>, cache: Option<PathBuf>) -> Self {
        let disk = cache.map(|folder| Disk { folder, bytes_max: CACHE_BYTES });
        let (memory, remotes, changes, namespace, offers) = Default::default();
        Self(Arc::new(Inner { cluster, folders, disk, memory, remotes, changes, namespace, offers, draft: None }))
    }

    /// A catalog whose only repository has this name and spec, whatever the cluster says. It shares no cache with this one.
    #[must_use]
    pub fn of_draft(&self, name: &str, spec: &Value) -> Self {
        Self(Arc::new(Inner {
            cluster: self.0.cluster.clone(),
            folders: Vec::new(),
            disk: None,
            memory: Memory::default(),
            remotes: Mutex::default(),
            changes: watch::Sender::default(),
            namespace: self.0.namespace.clone(),
            offers: OnceLock::new(),
            draft: Some(serde_json::json!({"metadata": {"name": name}, "spec": spec})),
        }))
    }

    /// The bundles of a package. No repository is [`LOCAL`].
    #[must_use]
    pub fn bundles(&self, repository: Option<&str>, package: &str) -> Arc<dyn Bundles> {
        Arc::new(self.of_package(repository, package))
    }

    fn of_package(&self, repository: Option<&str>, package: &str) -> OfPackage {
        OfPackage {
            catalogue: self.clone(),
            repository: repository.map(str::to_owned),
            package: package.to_owned(),
            pin: None,
            last_fetch: Mutex::default(),
        }
    }

    /// Ticks when a fetch that failed may now succeed, and when [`Bundles::registry`] may have changed.
    #[must_use]
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.0.changes.subscribe()
    }

    /// What the leader does; it never ends. An operator of one namespace only follows changes: the objects of the catalogue
    /// belong to the whole cluster, and it does not see all their users.
    pub async fn run(&self, fenced: Cluster, watch_namespace: Option<String>) {
        controller::run(self, watch_namespace.is_none().then_some(fenced)).boxed().await;
    }

    /// The files of a version.
    ///
    /// # Errors
    /// If there is no such version, it cannot be had, or it is no bundle. Failures that pass have `retry_after_ms`.
    pub async fn fetch(&self, id: &VersionId) -> Result<PackageSource, Failure> {
        Ok(self.fetch_bundle(id, None, &mut None).await?.0)
    }

    /// Sets `required` to the signatures that it checks for.
    async fn fetch_bundle(
        &self,
        id: &VersionId,
        pin: Option<&str>,
        required: &mut Option<Verification>,
    ) -> Result<Bundle, Failure> {
        let fetch = match pin {
            Some(pin) => self.download_pinned(id.clone(), pin.to_owned(), required).boxed(),
            None if id.repository() == LOCAL => self.read(id.clone()).boxed(),
            None => self.download(id.clone(), required).boxed(),
        };
        fetch.await.map_err(|failure| about(id, failure))
    }

    async fn read(&self, id: VersionId) -> Result<Bundle, Failure> {
        let (inner, sought) = (Arc::clone(&self.0), id.clone());
        let find = move || {
            Listing::of(&inner.folders, Some(sought.package())).find(&sought).map(|place| (place.stamp(), place))
        };
        let (stamp, place) = blocking(find).await?;
        let wanted = Wanted { id: id.clone(), origin: String::new(), digest: Some(stamp.clone()), verification: None };
        self.0
            .memory
            .get(wanted, Box::pin(async move { Ok(((confirmed(id, place.read().await?).await?, None), stamp)) }))
            .await
    }

    /// The files of a module, and the digest of their image. Modules are not in the catalog, so the caller keeps the pin.
    pub async fn fetch_module(&self, id: &VersionId, pin: Option<&str>) -> Result<(PackageSource, String), Failure> {
        let remote = self.remote_of(id).await?;
        let ((source, _), digest) =
            remote.download(id, pin, self.0.disk.as_ref()).boxed().await.map_err(|it| remote.name_login(it))?;
        Ok((source, digest))
    }

    /// Checks a version of a module against the signatures that its repository requires now.
    pub async fn verify_module(&self, id: &VersionId) -> Result<(), Failure> {
        if self.remote_of(id).await?.repository.verification.is_none() {
            return Ok(());
        }
        self.fetch_module(id, None).await.map(drop)
    }

    async fn remote_of(&self, id: &VersionId) -> Result<Arc<Remote>, Failure> {
        let object = match &self.0.draft {
            Some(draft) => Ok(Some(draft.clone()).filter(|it| it["metadata"]["name"] == id.repository())),
            None => self.0.cluster.catalogue_object(Kind::Repository, id.repository()).await,
        };
        let object = object.map_err(|error| api_failure(&error))?.ok_or_else(|| {
            Code::RepositoryNotFound
                .failure(format!("there is no PackageRepository '{}'", id.repository()))
                .hint("`kubectl get packagerepositories` lists the valid names")
        })?;
        Ok(self.remote(self.with_credentials(Repository::of(&object)).await))
    }

    async fn download(&self, id: VersionId, required: &mut Option<Verification>) -> Result<Bundle, Failure> {
        let Inner { cluster, disk, memory, .. } = &*self.0;
        let remote = self.remote_of(&id).await?;
        let address = remote.repository.address()?;
        let published = cluster.package_version(&id).await.map_err(|error| api_failure(&error))?;
        let published = published.as_ref().and_then(Published::of);
        let pin = published.as_ref().and_then(|it| it.pin(&address)).map(str::to_owned);
        let origin = format!("{} {}", remote.repository.meta.uid, remote.serial);
        required.clone_from(&remote.repository.verification);
        let wanted = Wanted { id: id.clone(), origin, digest: pin.clone(), verification: required.clone() };
        let disk = disk.clone();
        let fetch = async move {
            let downloaded = remote.download(&id, pin.as_deref(), disk.as_ref()).await;
            let ((source, signer), digest) = downloaded.map_err(|failure| match (published, pin) {
                (Some(version), Some(pin)) if failure.reason == registry::NOT_FOUND => {
                    let message = format!("it is pinned to {pin}, which is no longer in the registry: {}", failure.message);
                    let hint = format!(
                        "push the original bundle again or use another version; if the tag was pushed again, run `kubectl \
                         delete apv {}` to accept its new content",
                        version.meta.name
                    );
                    Failure { message, ..failure }.hint(hint)
                }
                _ => remote.name_login(failure), })?;
            Ok(((confirmed(id, source).await?, signer), digest))
        };
        memory.get(wanted, Box::pin(fetch)).await
    }

    /// Reads the manifest that an Application names, whatever a scan has found for the version.
    async fn download_pinned(
        &self,
        id: VersionId,
        pin: String,
        required: &mut Option<Verification>,
    ) -> Result<Bundle, Failure> {
        let remote = self.remote_of(&id).await?;
        if remote.repository.charts().len() > 0 {
            remote.require_listed(&id)?;
        }
        required.clone_from(&remote.repository.verification);
        // No repository has this origin, so nobody who asks for the version alone gets this content.
        let origin = "pinned".to_owned();
        let wanted = Wanted { id: id.clone(), origin, digest: Some(pin.clone()), verification: required.clone() };
        let disk = self.0.disk.clone();
        let fetch = async move {
            let downloaded = remote.download(&id, Some(&pin), disk.as_ref()).await;
            let ((source, signer), digest) = downloaded.map_err(|it| remote.name_login(it))?;
            Ok(((confirmed(id, source).await?, signer), digest))
        };
        self.0.memory.get(wanted, Box::pin(fetch)).await
    }

    /// Takes note of a PackageRepository, and gives its newest generation: reads and the watch overtake each other.
    fn remote(&self, repository: Repository) -> Arc<Remote> {
        let mut remotes = locked(&self.0.remotes);
        let known = remotes.get(&repository.meta.name);
        if let Some(known) = known.filter(|it| {
            let Repository { meta, generation, access, .. } = &it.repository;
            let is_same = *generation == repository.generation && *access == repository.access;
            meta.uid == repository.meta.uid && (*generation > repository.generation || is_same)
        }) {
            return Arc::clone(known);
        }
        let verifier = repository.verification.as_ref().map(|it| match repository.has_index() {
            true => Err(Code::BadVerification
                .failure("spec.verify requires cosign signatures, and a chart repository with an index.yaml has none")
                .hint("use the publisher's OCI registry, or remove spec.verify")),
            false => Verifier::new(it).map(Arc::new),
        });
        let downloads = Semaphore::new(DOWNLOADS);
        let serial = known.map_or(0, |it| it.serial + 1);
        let (registry, index) = Default::default();
        let remote = Arc::new(Remote { serial, repository, registry, index, verifier, downloads });
        // A typing error in the spec must not take the addresses of their images from running applications.
        if remote.repository.access.is_ok() {
            remotes.insert(remote.repository.meta.name.clone(), Arc::clone(&remote));
            drop(remotes);
            self.changed();
        }
        remote
    }

    fn changed(&self) {
        self.0.changes.send_modify(|count| *count += 1);
    }
}

impl Repositories for Catalogue {
    fn bundles(&self, repository: &str, package: &str) -> Arc<dyn Bundles> {
        Self::bundles(self, Some(repository).filter(|it| *it != LOCAL), package)
    }

    fn pinned(&self, repository: &str, package: &str, digest: &str) -> Option<Arc<dyn Bundles>> {
        Some(Arc::new(OfPackage { pin: Some(digest.to_owned()), ..self.of_package(Some(repository), package) }))
    }
}

struct OfPackage {
    catalogue: Catalogue,
    repository: Option<String>,
    package: String,
    /// The digest of the manifest, if the Application names one.
    pin: Option<String>,
    last_fetch: Mutex<LastFetch>,
}

#[derive(Default)]
struct LastFetch {
    /// What the last bundle that was handed out was checked against.
    passed: Option<Option<Verification>>,
    outcome: Option<Result<String, Failure>>,
}

impl OfPackage {
    fn remote(&self) -> Option<Arc<Remote>> {
        locked(&self.catalogue.0.remotes).get(self.repository.as_ref()?).cloned()
    }
}

impl Bundles for OfPackage {
    fn fetch<'a>(&'a self, version: &'a str) -> BoxFuture<'a, Result<PackageSource, Failure>> {
        Box::pin(async move {
            let (id, mut required) = (VersionId::new(self.repository.as_deref(), &self.package, version)?, None);
            let fetched = self.catalogue.fetch_bundle(&id, self.pin.as_deref(), &mut required).await;
            let mut last = locked(&self.last_fetch);
            match &fetched {
                Ok((_, signer)) => *last = LastFetch { passed: Some(required), outcome: signer.clone().map(Ok) },
                Err(failure) => last.outcome = is_unverified(failure).then(|| Err(failure.clone())),
            }
            Ok(fetched?.0)
        })
    }

    fn verify<'a>(&'a self, package: &'a str, version: &'a str) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let id = VersionId::new(self.repository.as_deref(), package, version)?;
            if id.repository() == LOCAL || self.catalogue.remote_of(&id).await?.repository.verification.is_none() {
                return Ok(());
            }
            self.catalogue.fetch_bundle(&id, self.pin.as_deref(), &mut None).await.map(drop)
        })
    }

    fn registry(&self, namespace: &str) -> Option<Value> {
        self.remote()?.repository.for_templates(namespace)
    }

    fn verification(&self) -> Option<Result<String, Failure>> {
        locked(&self.last_fetch).outcome.clone()
    }

    fn is_verification_outdated(&self) -> bool {
        let (Some(remote), last) = (self.remote(), locked(&self.last_fetch)) else { return false };
        last.passed.as_ref().is_some_and(|passed| *passed != remote.repository.verification)
    }
}

async fn confirmed(id: VersionId, source: PackageSource) -> Result<PackageSource, Failure> {
    blocking(move || metadata::confirm(&id, &source).map(|()| source)).await
}

fn about(id: &VersionId, failure: Failure) -> Failure {
    Failure { message: format!("package {id}: {}", failure.message), ..failure }
}

/// A failure of the API server, as one that passes.
pub fn api_failure(error: &barbless_cluster::Error) -> Failure {
    Failure { retry_after_ms: Some(RETRY_MS), ..Failure::new(error.reason(), error.chain()) }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // These are caches: whatever a panic leaves in them is usable.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
