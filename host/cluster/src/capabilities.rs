//! Discovers the whole API. A failure never makes the result smaller than the last one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;

use crate::discovery::kinds_of;
use crate::limits::PARALLEL;
use crate::request::answered;
use crate::{Cluster, Error};

/// How long one group version may take. It is not retried, because every render waits for it.
const GROUP_TIMEOUT: Duration = Duration::from_secs(2);

/// The kinds of a group version, each with whether it can be listed.
type Kinds = BTreeMap<String, bool>;

/// What a cluster serves.
#[derive(Debug, Default)]
pub struct Capabilities {
    pub(crate) versions: BTreeMap<String, Kinds>,
    /// The group versions whose discovery failed. They have the kinds that were known before.
    pub(crate) failed: BTreeSet<String>,
}

impl Capabilities {
    /// Group versions and kinds, such as `apps/v1` and `apps/v1/Deployment`.
    #[must_use]
    pub fn api_versions(&self) -> BTreeSet<String> {
        let kinds =
            self.versions.iter().flat_map(|(version, kinds)| kinds.keys().map(move |kind| format!("{version}/{kind}")));
        kinds.chain(self.versions.keys().cloned()).collect()
    }

    /// Group versions, such as `v1` and `apps/v1`.
    #[must_use]
    pub fn group_versions(&self) -> Vec<String> {
        self.versions.keys().cloned().collect()
    }

    /// The group versions that exist, but whose kinds have never been discovered.
    pub fn undiscovered(&self) -> impl Iterator<Item = &str> {
        self.failed.iter().filter(|it| self.versions.get(*it).is_none_or(Kinds::is_empty)).map(String::as_str)
    }
}

impl Cluster {
    /// What the cluster serves.
    ///
    /// # Errors
    /// If the API server does not list its groups. A group that is unavailable is no error.
    pub async fn capabilities(&self) -> Result<Arc<Capabilities>, Error> {
        self.discovery().everything(|previous| Box::pin(self.discover(previous))).await
    }

    async fn discover(&self, previous: Arc<Capabilities>) -> Result<Capabilities, Error> {
        let aggregated = self.discover_aggregated().await?;
        let listed = if aggregated.is_some() { BTreeSet::new() } else { self.group_versions().await? };
        let mut found = aggregated.unwrap_or_default();
        // The aggregated document can lag, as on an API server that is starting. What it lacks is confirmed directly.
        let unconfirmed = previous.versions.iter().chain(&found.versions).filter(|(version, kinds)| {
            let is_complete = |now: &Kinds| !now.is_empty() && kinds.keys().all(|kind| now.contains_key(kind));
            !found.failed.contains(*version) && !found.versions.get(*version).is_some_and(is_complete)
        });
        let asked: BTreeSet<String> = unconfirmed.map(|(version, _)| version).chain(&listed).cloned().collect();
        let answers =
            futures::stream::iter(asked).map(|version| async move { (self.discover_kinds(&version).await, version) });
        for (answer, version) in answers.buffer_unordered(PARALLEL).collect::<Vec<_>>().await {
            match answer {
                Ok(kinds) if !kinds.is_empty() => drop(found.versions.insert(version, kinds)),
                Err(error) if error.is_not_found() && !listed.contains(&version) => {
                    drop(found.versions.remove(&version))
                }
                _ => drop(found.failed.insert(version)),
            }
        }
        for version in &found.failed {
            if !previous.failed.contains(version) {
                tracing::warn!(api_version = version, "discovery failed; keeping the kinds that were known");
            }
            found
                .versions
                .entry(version.clone())
                .or_default()
                .extend(previous.versions.get(version).cloned().unwrap_or_default());
        }
        Ok(found)
    }

    /// `None` if the API server has no aggregated discovery.
    async fn discover_aggregated(&self) -> Result<Option<Capabilities>, Error> {
        let core = answered("discover", "API versions", self.client().list_core_api_versions_aggregated());
        let groups = answered("discover", "API groups", self.client().list_api_groups_aggregated());
        let (core, groups) = match futures::future::try_join(core, groups).await {
            Ok((core, groups)) if !core.items.is_empty() && !groups.items.is_empty() => (core.items, groups.items),
            Err(error) if !matches!(error.code(), Some(404 | 406)) => return Err(error),
            _ => return Ok(None),
        };
        let mut found = Capabilities::default();
        for group in core.into_iter().chain(groups) {
            let name = group.metadata.and_then(|it| it.name).filter(|it| !it.is_empty());
            let prefix = name.map(|name| name + "/").unwrap_or_default();
            for entry in group.versions {
                let version = format!("{prefix}{}", entry.version.unwrap_or_default());
                if entry.freshness.as_deref() == Some("Stale") {
                    found.failed.insert(version.clone());
                }
                let kinds = entry.resources.into_iter().filter_map(|it| {
                    Some((it.response_kind?.kind.filter(|kind| !kind.is_empty())?, can_list(&it.verbs)))
                });
                found.versions.insert(version, kinds.collect());
            }
        }
        Ok(Some(found))
    }

    async fn group_versions(&self) -> Result<BTreeSet<String>, Error> {
        let groups = answered("discover", "API groups", self.client().list_api_groups()).await?.groups;
        if groups.is_empty() {
            return Err(Error::Malformed {
                object: "the list of API groups".to_owned(),
                why: "it is empty".to_owned(),
            });
        }
        Ok(groups.into_iter().flat_map(|it| it.versions).map(|it| it.group_version).chain(["v1".to_owned()]).collect())
    }

    async fn discover_kinds(&self, version: &str) -> Result<Kinds, Error> {
        let late = |_| Error::TimedOut { action: "discover", object: version.to_owned(), waited: GROUP_TIMEOUT };
        let client = self.inner.plain.clone().into_client();
        let list = tokio::time::timeout(GROUP_TIMEOUT, kinds_of(&client, version)).await.map_err(late)??;
        Ok(list
            .resources
            .into_iter()
            .filter(|it| !it.name.contains('/'))
            .map(|it| (it.kind, can_list(&it.verbs)))
            .collect())
    }

    /// Checks that a group version that answered with 404 or with no kinds is not a broken APIService.
    pub(crate) async fn confirm_unserved(&self, version: &str) -> Result<(), Error> {
        if self.group_versions().await?.contains(version) && self.capabilities().await?.failed.contains(version) {
            let why = "the API is registered but lists no kinds; check `kubectl get apiservices`".to_owned();
            return Err(Error::Malformed { object: format!("the discovery document of {version}"), why });
        }
        Ok(())
    }
}

fn can_list(verbs: &[String]) -> bool {
    verbs.iter().any(|verb| verb == "list")
}
