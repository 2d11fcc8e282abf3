//! Reads the versions of a PackageRepository that has an `index.yaml`. They are pinned to the digest of their archive.

use std::sync::Arc;
use std::time::Duration;

use barbless_engine::process::blocking;
use barbless_package::catalogue::VersionId;
use barbless_package::catalogue::chart_index::{Entry, Index};
use barbless_package::failure::Failure;
use futures::FutureExt as _;
use tokio::time::Instant;

use super::disk::{Cached, Disk};
use super::image::digest;
use super::memory::Bundle;
use super::registry::NOT_FOUND;
use super::{Remote, archive, locked};

/// How long the last index is used for the versions that it has.
const INDEX_AGE: Duration = Duration::from_secs(10 * 60);
/// How long it is believed that a version is absent, so that a typing error does not download the index in a loop.
const ABSENCE_AGE: Duration = Duration::from_secs(10);

impl Remote {
    /// Downloads the index, with the charts of the spec and one more: a version in use outlives its line in the spec.
    pub(super) async fn read_index(&self, also: Option<&str>) -> Result<Arc<Index>, Failure> {
        let packages = self.repository.charts().chain(also).map(str::to_owned).collect();
        let index = Arc::new(self.registry().await?.chart_index(packages).boxed().await?);
        *locked(&self.index) = Some((Instant::now(), Arc::clone(&index)));
        Ok(index)
    }

    /// Reads a version for a scan.
    pub(super) async fn read_chart(&self, id: &VersionId, entry: &Entry) -> Result<(Bundle, String), Failure> {
        self.refuse_verification()?;
        unpack(self.registry().await?.chart_archive(&id.version().to_string(), entry).boxed().await?).await
    }

    /// Reads a version by its pin, or else as the index lists it.
    pub(super) async fn download_chart(
        &self,
        id: &VersionId,
        pin: Option<&str>,
        disk: Option<&Disk>,
    ) -> Result<(Bundle, String), Failure> {
        self.refuse_verification()?;
        let (store, version) = (self.registry().await?, id.version().to_string());
        if pin.is_none() {
            self.require_listed(id)?;
        }
        let download = async {
            let archive = store.chart_archive(&version, &self.entry(id, pin).await?).await?;
            match pin.is_none_or(|pin| pin == digest(&archive)) {
                true => Ok(archive),
                false => Err(Failure::new(NOT_FOUND, "its archive was replaced")),
            }
        };
        let archive = match disk {
            Some(disk) => {
                let cached = Cached { disk, scope: format!("{} {}", id.repository(), store.access.url()), store };
                cached.archive(id.package(), &version, pin, download.boxed()).await?
            }
            None => download.boxed().await?,
        };
        unpack(archive).await
    }

    async fn entry(&self, id: &VersionId, pin: Option<&str>) -> Result<Entry, Failure> {
        let find = |index: &Index| {
            index.versions(id.package())?.get(id.version()).cloned().ok_or_else(|| {
                Failure::new(NOT_FOUND, "the index of the repository does not list it").hint("check the version")
            })
        };
        let last = locked(&self.index).clone();
        if let Some((read, index)) = last {
            let is_pinned = |entry: &Entry| pin.zip(entry.digest.as_deref()).is_none_or(|(pin, listed)| pin == listed);
            match find(&index) {
                Ok(entry) if read.elapsed() < INDEX_AGE && is_pinned(&entry) => return Ok(entry),
                // A pin shows that the leader has seen the version.
                Err(absent) if read.elapsed() < ABSENCE_AGE && pin.is_none() => return Err(absent),
                _ => {}
            }
        }
        find(&*self.read_index(Some(id.package())).await?)
    }

    /// With an index, the verifier of `spec.verify` is always a failure.
    pub(super) fn refuse_verification(&self) -> Result<(), Failure> {
        self.verifier.clone().transpose().map(drop)
    }
}

async fn unpack(archive: Vec<u8>) -> Result<(Bundle, String), Failure> {
    blocking(move || Ok(((archive::unpack_chart(&archive)?, None), digest(&archive)))).await
}
