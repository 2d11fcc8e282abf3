//! The versions and channels that automatic updates choose from. They are watched from the first use on.

use barbless_cluster::Cluster;
use barbless_lifecycle::update::{Offer, Offers};
use barbless_package::catalogue::repository::Repository;
use barbless_package::catalogue::usage::Kind;

use super::Catalogue;
use super::controller::Reflector;

#[derive(Clone)]
pub(super) struct Reflectors {
    versions: Reflector<Offer>,
    repositories: Reflector<Repository>,
}

impl Reflectors {
    fn start(cluster: &Cluster) -> Self {
        Self {
            versions: Reflector::start(cluster, Kind::Version, Offer::of),
            repositories: Reflector::start(cluster, Kind::Repository, |it| Some(Repository::of(it))),
        }
    }
}

/// The offers of one package of one repository.
pub struct OfferWatch {
    all: Reflectors,
    repository: String,
    package: String,
}

impl Catalogue {
    pub fn offers(&self, repository: &str, package: &str) -> OfferWatch {
        let all = self.0.offers.get_or_init(|| Reflectors::start(&self.0.cluster)).clone();
        OfferWatch { all, repository: repository.to_owned(), package: package.to_owned() }
    }
}

impl OfferWatch {
    /// `None` until the catalog is listed.
    pub fn current(&mut self) -> Option<Offers> {
        let versions =
            self.all.versions.select(|it| it.id.repository() == self.repository && it.id.package() == self.package);
        let repository = self.all.repositories.select(|it| it.meta.name == self.repository)?.pop();
        Some(Offers {
            versions: versions?,
            channels: repository.map(|it| it.channels(&self.package)).unwrap_or_default(),
        })
    }

    /// Waits until they may have changed. Cancel safe.
    pub async fn changed(&mut self) {
        tokio::select! {
            () = self.all.versions.changed() => {}
            () = self.all.repositories.changed() => {}
        }
    }
}
