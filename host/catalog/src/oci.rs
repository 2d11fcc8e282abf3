//! The parts of the [OCI image specification](https://github.com/opencontainers/image-spec) that packages use.

use serde::Deserialize;

pub(super) const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
pub(super) const INDEX: &str = "application/vnd.oci.image.index.v1+json";
pub(super) const CONFIG: &str = "application/vnd.oci.image.config.v1+json";
pub(super) const LAYER_TAR: &str = "application/vnd.oci.image.layer.v1.tar";
pub(super) const LAYER_GZIP: &str = "application/vnd.oci.image.layer.v1.tar+gzip";
pub(super) const LAYER_ZSTD: &str = "application/vnd.oci.image.layer.v1.tar+zstd";
pub(super) const DOCKER_MANIFEST: &str = "application/vnd.docker.distribution.manifest.v2+json";
pub(super) const DOCKER_INDEX: &str = "application/vnd.docker.distribution.manifest.list.v2+json";
pub(super) const DOCKER_LAYER_TAR: &str = "application/vnd.docker.image.rootfs.diff.tar";
pub(super) const DOCKER_LAYER_GZIP: &str = "application/vnd.docker.image.rootfs.diff.tar.gzip";
/// The annotation that names an image in a layout.
pub(super) const REF_NAME: &str = "org.opencontainers.image.ref.name";

/// What a tag or a digest points to. `mediaType` is optional, so the other fields tell the two apart.
#[derive(Deserialize)]
#[serde(untagged)]
pub(super) enum Document {
    Manifest(Manifest),
    Index(Index),
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Manifest {
    pub(super) media_type: Option<String>,
    pub(super) config: Descriptor,
    pub(super) layers: Vec<Descriptor>,
}

#[derive(Deserialize)]
pub(super) struct Index {
    manifests: Vec<Descriptor>,
}

/// Its `urls` are not read, because they are never followed.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Descriptor {
    pub(super) media_type: String,
    pub(super) digest: String,
    size: i64,
    platform: Option<Platform>,
}

#[derive(Deserialize)]
struct Platform {
    os: String,
    architecture: String,
}

impl Descriptor {
    /// A negative size exceeds every limit.
    pub(super) fn size(&self) -> u64 {
        u64::try_from(self.size).unwrap_or(u64::MAX)
    }
}

impl Index {
    /// The entry for linux/amd64, or else for any platform. It does not depend on this machine, because all replicas must
    /// see the same files.
    pub(super) fn entry(&self) -> Option<&Descriptor> {
        let is_amd64 = |it: &Platform| it.os == "linux" && it.architecture == "amd64";
        let amd64 = self.manifests.iter().find(|it| it.platform.as_ref().is_some_and(is_amd64));
        amd64.or_else(|| self.manifests.iter().find(|it| it.platform.is_none()))
    }
}
