//! One scan: from what a repository has to ApplicationPackageVersions.
//!
//! Metadata is read from the bundle itself, once, so it cannot differ from what is installed. Scans bypass the caches,
//! which are for versions in use.

use std::collections::{BTreeMap, BTreeSet};

use barbless_cluster::Cluster;
use barbless_engine::process::blocking;
use barbless_engine::report::failure_of;
use barbless_package::catalogue::chart_index::{Entry, Index};
use barbless_package::catalogue::metadata::{self, CHANGELOG};
use barbless_package::catalogue::signature::is_unverified;
use barbless_package::catalogue::usage::{Demand, User};
use barbless_package::catalogue::{EXISTS_LABEL, LOCAL, Meta, Published, VersionId, usage};
use barbless_package::failure::Failure;
use barbless_package::identity::dns_label;
use barbless_package::limits::{CHANNELS_PER_PACKAGE, PACKAGES_PER_REPOSITORY, VERSIONS_PER_PACKAGE};
use barbless_package::package::{Package, PackageSource};
use barbless_package::reason::Code;
use futures::FutureExt as _;
use serde_json::{Value, json};

use super::controller::Reflector;
use super::folders::Place;
use super::image::{Image, Part, digest};
use super::push::{VERSION_FILE, release_path};
use super::registry::{NOT_FOUND, Registry};
use super::{Remote, about, api_failure};

/// Publishes what it finds.
#[derive(Clone)]
pub(super) struct Scanner {
    pub(super) cluster: Cluster,
    pub(super) versions: Reflector<Published>,
    pub(super) users: Reflector<User>,
}

/// Where a repository has a version.
enum Location<'a> {
    Tag(String),
    Archive(&'a Entry),
}

/// What went wrong in a scan that went on.
#[derive(Default)]
struct Problems {
    first: Option<Failure>,
    count: usize,
    /// Another scan soon may do better.
    transient: bool,
}

impl Problems {
    fn note<T>(&mut self, outcome: Result<T, Failure>) -> Option<T> {
        let noted = outcome.map_err(|failure| {
            tracing::warn!(reason = failure.reason, error = failure.message, "scanning packages");
            self.count += 1;
            self.transient |= failure.retry_after_ms.is_some();
            // An unverified version has a condition of its own, and must not hide a problem that has none.
            if self.first.as_ref().is_none_or(|first| is_unverified(first) && !is_unverified(&failure)) {
                self.first = Some(failure);
            }
        });
        noted.ok()
    }
}

impl Scanner {
    /// Scans a PackageRepository and writes its status. Says whether the next scan can wait for the interval.
    pub(super) async fn registry(&mut self, remote: &Remote, demand: Option<&Demand>) -> bool {
        let mut problems = Problems::default();
        let packages = self.packages(remote, demand, &mut problems).boxed().await;
        let packages = problems.note(packages);
        let mut failure = problems.first.take().map(|it| remote.name_login(it));
        if let Some(failure) = failure.as_mut().filter(|_| problems.count > 1) {
            failure.message = format!("{} problems, the first: {}", problems.count, failure.message);
        }
        let (repository, outcome) = (&remote.repository, failure.as_ref().map_or(Ok("the scan is complete"), Err));
        let reported =
            self.cluster.report_scan(&repository.meta.name, repository.generation, packages.as_deref(), outcome).await;
        problems.note(reported.map_err(|error| api_failure(&error)));
        packages.is_some() && !problems.transient
    }

    async fn packages(
        &mut self,
        remote: &Remote,
        demand: Option<&Demand>,
        problems: &mut Problems,
    ) -> Result<Vec<Value>, Failure> {
        let (registry, repository) = (remote.registry().await?, &remote.repository.meta.name);
        let charts = BTreeSet::from_iter(remote.repository.charts().map(str::to_owned));
        let has_charts = !charts.is_empty();
        let index = match remote.repository.has_index() {
            true if !has_charts => {
                return Err(Code::RepositoryEmpty
                    .failure("spec.registry.repo is the URL of a chart repository, and spec.charts is empty")
                    .hint("list the charts in spec.charts; the address of an OCI registry starts with oci://"));
            }
            true => Some(remote.read_index(None).await?),
            false => None,
        };
        let names = if has_charts { Ok(charts) } else { registry.tags("", PACKAGES_PER_REPOSITORY, is_name).await };
        let names = names.map_err(|failure| match failure.reason.as_str() {
            NOT_FOUND => Code::RepositoryEmpty
                .failure(failure.message)
                .hint("check spec.registry.repo, or push a package; list Helm charts in spec.charts"),
            _ => failure,
        })?;
        let mut unseen = self.known(repository).await;
        let mut packages = Vec::new();
        for name in names {
            let is_wanted = |id: &VersionId| demand.is_none_or(|it| it.includes(id)) || unseen.contains_key(id);
            let discovered = |tag: &str| remote.repository.discovered(&name, tag).filter(is_wanted);
            let ids = match &index {
                Some(index) => indexed_versions(index, &name, discovered),
                None => tagged_versions(remote, &name, discovered).boxed().await,
            };
            // A chart was named by the user, so its absence is a mistake.
            let Some(mut ids) = problems.note(if has_charts { ids } else { or_none(ids) }) else {
                // Not listed is not gone.
                unseen.retain(|id, _| id.package() != name);
                continue;
            };
            // It may be pushed after the commit that names it, and has to be pinned then.
            problems.transient |=
                demand.iter().flat_map(|it| &it.versions).any(|id| id.package() == name && !ids.contains_key(id));
            if ids.is_empty() {
                continue;
            }
            // The newest first: somebody may be waiting for it.
            while let Some((id, location)) = ids.pop_last() {
                let outcome = self.version(remote, &id, &location, unseen.remove(&id)).boxed().await;
                problems.note(outcome.map_err(|failure| about(&id, failure)));
            }
            let mut package = json!({"name": name, "type": "Application"});
            let channels = if has_charts { Ok(BTreeMap::new()) } else { channels(registry, &name).boxed().await };
            if let Some(channels) = problems.note(channels).filter(|it| !it.is_empty()) {
                package["releaseChannels"] = json!(channels);
            }
            packages.push(package);
        }
        for gone in unseen.values() {
            problems.note(self.mark(gone, false).await);
        }
        Ok(packages)
    }

    async fn version(
        &self,
        remote: &Remote,
        id: &VersionId,
        location: &Location<'_>,
        known: Option<Published>,
    ) -> Result<(), Failure> {
        let registry = remote.registry().await?;
        let had_verification = known.as_ref().is_some_and(Published::has_verification);
        let address = remote.repository.address()?;
        let known = match known.filter(|it| it.draft.is_none()) {
            Some(known) => Some(known),
            // The watch may be behind, and a pin must not be overwritten.
            None => self
                .cluster
                .package_version(id)
                .await
                .map_err(|error| api_failure(&error))?
                .as_ref()
                .and_then(Published::of),
        };
        let is_deleted = known.as_ref().is_some_and(|it| it.meta.deleting);
        let restored = known.as_ref().filter(|it| it.is_restored() && !is_deleted);
        let restored_pin = restored.and_then(|it| it.pin(&address)).map(str::to_owned);
        if let Some(known) = known.filter(|it| it.draft.is_none() && !is_deleted)
            && let Some(pin) = known.pin(&address)
        {
            self.mark(&known, true).await?;
            if !known.has_saved_pin() {
                self.cluster
                    .save_pin(&known.meta.name, &address, pin)
                    .boxed()
                    .await
                    .map_err(|error| api_failure(&error))?;
            }
            let verified = async {
                if remote.verifier.is_none() || remote.repository.has_index() {
                    return remote.refuse_verification().map(|()| None);
                }
                let (manifest, _) = Image::manifest(registry, id.package(), Part::Manifest(pin)).await?;
                remote.verify(registry, id.package(), [pin, &digest(&manifest)]).await
            };
            let verified = self.report_verification(id, verified.boxed().await, had_verification).await;
            let (is_unchanged, change) = match location {
                Location::Tag(tag) => (registry.has_digest(id.package(), tag, pin).boxed().await?, "its tag has moved"),
                Location::Archive(entry) => {
                    (entry.digest.as_ref().is_none_or(|it| it == pin), "its digest in the index has changed")
                }
            };
            if is_unchanged {
                return verified;
            }
            // The pinned manifest may have been removed when the tag moved.
            or_none(verified)?;
            let hint = format!(
                "publish changes as a new version, or delete ApplicationPackageVersion {} to accept them",
                known.meta.name
            );
            return Err(Code::TagMoved.failure(format!("{change}; {pin} is still what is installed")).hint(hint));
        }
        let read = match location {
            _ if restored_pin.is_some() => remote.download(id, restored_pin.as_deref(), None).boxed().await,
            Location::Tag(tag) => remote.read(registry, id, Part::Tag(tag)).boxed().await,
            Location::Archive(entry) => remote.read_chart(id, entry).boxed().await,
        };
        let verified = read.as_ref().map(|((_, signer), _)| signer.clone()).map_err(Failure::clone);
        let status = async {
            let ((source, signer), digest) = read?;
            // A release image is not signed.
            let notes =
                match source.get(CHANGELOG).is_some() || signer.is_some() || remote.repository.charts().len() > 0 {
                    true => source.clone(),
                    false => release(registry, id.package(), &id.tag()).await.unwrap_or_default(),
                };
            describe(id.clone(), source, notes, json!({"repository": address, "digest": digest})).await
        };
        let status = status.boxed().await;
        if is_deleted {
            // The old pin stays until there is something to replace it.
            status.as_ref().map_err(Failure::clone)?;
            self.unpin(id).boxed().await.map_err(|error| api_failure(&error))?;
        }
        let published = self.publish(id, status).await;
        self.report_verification(id, verified, had_verification).await.and(published)
    }

    /// Lets the deletion of a version in use finish, so that it can be published again from its tag.
    async fn unpin(&self, id: &VersionId) -> Result<(), barbless_cluster::Error> {
        let object = self.cluster.package_version(id).await?;
        match object.and_then(|it| usage::release_version(&Meta::of(&it))) {
            Some(write) => self.cluster.write_catalogue(&write).await,
            None => Ok(()),
        }
    }

    /// Waits until somebody deletes a version of the repository. `seen` has the UIDs of those that were noticed before.
    pub(super) async fn version_deleted(&mut self, repository: &str, seen: &mut BTreeSet<String>) {
        loop {
            let deleted = self.versions.select(|it| it.meta.deleting && it.id.repository() == repository);
            let deleted = BTreeSet::from_iter(deleted.into_iter().flatten().map(|it| it.meta.uid));
            let is_new = !deleted.is_subset(seen);
            *seen = deleted;
            if is_new {
                return;
            }
            self.versions.changed().await;
        }
    }

    /// Writes the condition `Verified`, unless the outcome is an unrelated failure. Returns any failure.
    async fn report_verification(
        &self,
        id: &VersionId,
        verified: Result<Option<String>, Failure>,
        had_condition: bool,
    ) -> Result<(), Failure> {
        let outcome = match &verified {
            Ok(Some(signer)) => Some(Ok(signer.as_str())),
            Ok(None) if had_condition => None,
            Err(failure) if is_unverified(failure) => Some(Err(failure)),
            _ => return verified.map(drop),
        };
        self.cluster.report_verification(id, outcome).boxed().await.map_err(|error| api_failure(&error))?;
        verified.map(drop)
    }

    /// Publishes the versions of the folders, except those that `done` has with the same stamp.
    pub(super) async fn folders(
        &mut self,
        found: &BTreeMap<VersionId, (String, Place)>,
        done: &mut BTreeMap<VersionId, String>,
    ) {
        let (known, mut problems) = (self.known(LOCAL).await, Problems::default());
        done.retain(|id, stamp| known.contains_key(id) && found.get(id).is_some_and(|now| now.0 == *stamp));
        for (id, (stamp, place)) in found {
            if done.contains_key(id) {
                continue;
            }
            let status = async {
                let source = place.clone().read().await?;
                describe(id.clone(), source.clone(), source, json!({"repository": LOCAL})).await
            };
            let outcome = self.publish(id, status.boxed().await).await;
            if !outcome.as_ref().is_err_and(|failure| failure.retry_after_ms.is_some()) {
                done.insert(id.clone(), stamp.clone());
            }
            problems.note(outcome.map_err(|failure| about(id, failure)));
        }
        for (id, published) in &known {
            if !found.contains_key(id) {
                problems.note(self.mark(published, false).await);
            }
        }
    }

    async fn known(&mut self, repository: &str) -> BTreeMap<VersionId, Published> {
        let all = self.versions.all().await.into_iter();
        all.filter(|it| it.id.repository() == repository).map(|it| (it.id.clone(), it)).collect()
    }

    async fn publish(&self, id: &VersionId, status: Result<Value, Failure>) -> Result<(), Failure> {
        self.cluster.publish_version(id, status.as_ref()).boxed().await.map_err(|error| api_failure(&error))?;
        status.map(drop)
    }

    async fn mark(&self, version: &Published, exists: bool) -> Result<(), Failure> {
        if version.exists == exists {
            return Ok(());
        }
        let labels = json!({EXISTS_LABEL: exists.to_string()});
        self.cluster.label_version(&version.meta.name, &labels).boxed().await.map_err(|error| api_failure(&error))
    }
}

async fn tagged_versions<'a>(
    remote: &Remote,
    name: &str,
    discovered: impl Fn(&str) -> Option<VersionId> + Sync,
) -> Result<BTreeMap<VersionId, Location<'a>>, Failure> {
    let tags = remote.registry().await?.tags(name, VERSIONS_PER_PACKAGE, |tag| discovered(tag).is_some()).await?;
    // Of `1.0.0` and `v1.0.0`, the first counts.
    Ok(tags.into_iter().rev().filter_map(|tag| Some((discovered(&tag)?, Location::Tag(tag)))).collect())
}

fn indexed_versions<'a>(
    index: &'a Index,
    name: &str,
    discovered: impl Fn(&str) -> Option<VersionId>,
) -> Result<BTreeMap<VersionId, Location<'a>>, Failure> {
    let versions = BTreeMap::from_iter(
        index
            .versions(name)?
            .iter()
            .filter_map(|(version, entry)| Some((discovered(&version.to_string())?, Location::Archive(entry)))),
    );
    if versions.len() > VERSIONS_PER_PACKAGE {
        let message = format!("chart '{name}' has more than {VERSIONS_PER_PACKAGE} versions");
        return Err(Code::TooManyTags.failure(message).hint("limit them with `versions` in spec.charts"));
    }
    Ok(versions)
}

/// The status of a version; `notes` are the files among which its changelog is.
async fn describe(id: VersionId, source: PackageSource, notes: PackageSource, bundle: Value) -> Result<Value, Failure> {
    blocking(move || {
        metadata::confirm(&id, &source)?;
        let package = Package::load(source).map_err(|problems| failure_of(&problems))?;
        let mut status = metadata::describe(&package, notes.get(CHANGELOG))?;
        status["bundle"] = bundle;
        Ok(status)
    })
    .await
}

async fn channels(registry: &Registry, package: &str) -> Result<BTreeMap<String, String>, Failure> {
    let mut channels = BTreeMap::new();
    for name in or_none(registry.tags(&release_path(package), CHANNELS_PER_PACKAGE, is_name).await)? {
        let id = channel(registry, package, &name).await?;
        channels.insert(name, format!("v{}", id.version()));
    }
    Ok(channels)
}

/// The version that a release channel points to.
pub async fn channel(registry: &Registry, package: &str, channel: &str) -> Result<VersionId, Failure> {
    #[derive(Default, serde::Deserialize)]
    struct Release {
        version: String,
    }
    let files = release(registry, package, channel).await?;
    let Release { version } = serde_json::from_slice(files.get(VERSION_FILE).unwrap_or_default()).unwrap_or_default();
    VersionId::new(None, package, &version).map_err(|_| {
        Code::BadChannel
            .failure(format!("channel '{channel}' of package '{package}' has no version in {VERSION_FILE}"))
            .hint("set it with `barbless package push --channel`")
    })
}

async fn release(registry: &Registry, package: &str, tag: &str) -> Result<PackageSource, Failure> {
    Image::read(registry, &release_path(package), Part::Tag(tag)).await?.0.unpack().await
}

/// Whether a tag can be the name of a package or a channel.
pub fn is_name(tag: &str) -> bool {
    dns_label("tag", tag).is_ok()
}

/// What a registry does not have is empty.
pub(super) fn or_none<T: Default>(outcome: Result<T, Failure>) -> Result<T, Failure> {
    outcome.or_else(|failure| if failure.reason == NOT_FOUND { Ok(T::default()) } else { Err(failure) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unverified_version_does_not_hide_another_problem() {
        let mut problems = Problems::default();
        for reason in ["SignatureMissing", "TagMoved", "SignatureInvalid", "BundleTooLarge"] {
            problems.note::<()>(Err(Failure::new(reason, "")));
        }
        assert_eq!((problems.count, problems.first.unwrap().reason.as_str()), (4, "TagMoved"));
    }
}
