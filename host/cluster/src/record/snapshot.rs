//! Reads the records of a release. Several questions can share one request for each place where records can be.

use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::ApplicationId;
use serde_json::Value;
use tokio::sync::OnceCell;

use super::store::{self, Stored, core_kind};
use super::{Record, suspended};
use crate::Cluster;
use crate::error::Error;
use crate::request::label;

/// What one plan has read of the records of one release. Each part is read when it is first needed, and never again.
#[derive(Default)]
pub struct RecordSnapshot {
    /// The records under the release name, whoever wrote them.
    secrets: OnceCell<Vec<Value>>,
    /// The same in Helm's ConfigMap driver.
    config_maps: OnceCell<Vec<Value>>,
    /// The Secret of a suspension.
    saved_state: OnceCell<Option<Value>>,
}

impl RecordSnapshot {
    /// For a release whose Secrets were just listed, without finding a record.
    #[must_use]
    pub fn without_secrets() -> Self {
        Self { secrets: OnceCell::from(Vec::new()), ..Self::default() }
    }

    /// Whether the Secrets were listed, and none is a record under the release name.
    #[must_use]
    pub fn has_no_secrets(&self) -> bool {
        self.secrets.get().is_some_and(Vec::is_empty)
    }

    /// Whether Secrets and ConfigMaps were listed, and none is a record under the release name.
    #[must_use]
    pub fn has_no_records(&self) -> bool {
        self.has_no_secrets() && self.config_maps.get().is_some_and(Vec::is_empty)
    }
}

/// Reads the records of a release.
#[derive(Clone, Copy)]
pub struct ReleaseStore<'a> {
    pub(super) cluster: &'a Cluster,
    snapshot: Option<&'a RecordSnapshot>,
    pub(super) source: Option<&'a str>,
}

impl<'a> ReleaseStore<'a> {
    /// Without a `snapshot`, each question makes requests of its own. `source` is another namespace in which a take-over looks
    /// for Helm's records; the caller checks the grant.
    #[must_use]
    pub fn new(cluster: &'a Cluster, snapshot: Option<&'a RecordSnapshot>, source: Option<&'a str>) -> Self {
        Self { cluster, snapshot, source }
    }

    /// All revisions that are kept, oldest first. A record that cannot be read is left out with a warning: one bad
    /// Secret must not make an application undeletable.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn history(&self, application: &ApplicationId) -> Result<Vec<Record>, Error> {
        let stored = self.own_records(application).await?;
        let mut records: Vec<Record> = stored.into_iter().filter_map(|it| it.record).collect();
        for record in &mut records {
            self.cluster.place(record).await?;
        }
        Ok(records)
    }

    /// The records of the application itself, oldest first.
    pub(super) async fn own_records(&self, application: &ApplicationId) -> Result<Vec<Stored>, Error> {
        if self.snapshot.is_none() {
            return self.cluster.stored_releases(application, &store::ours(application)).await;
        }
        let instance = application.label();
        let mut secrets = self.record_secrets(application).await?;
        secrets.retain(|it| label(it, INSTANCE_LABEL) == Some(instance.as_str()));
        self.cluster.decoded(application, secrets).await
    }

    /// The Secrets with the labels of a record under the release name.
    pub(super) async fn record_secrets(&self, application: &ApplicationId) -> Result<Vec<Value>, Error> {
        let cell = self.snapshot.map(|it| &it.secrets);
        read_once(cell, self.list_records(application, "Secret", application.namespace())).await
    }

    /// The ConfigMaps with the labels of a record under the release name.
    pub(super) async fn record_config_maps(&self, application: &ApplicationId) -> Result<Vec<Value>, Error> {
        let cell = self.snapshot.map(|it| &it.config_maps);
        read_once(cell, self.list_records(application, "ConfigMap", application.namespace())).await
    }

    /// The Secret that a suspension saved under the release name.
    pub(super) async fn saved_state_secret(&self, application: &ApplicationId) -> Result<Option<Value>, Error> {
        let cell = self.snapshot.map(|it| &it.saved_state);
        read_once(cell, self.cluster.get(&suspended::secret_ref(application))).await
    }

    pub(super) async fn list_records(
        &self,
        application: &ApplicationId,
        kind: &str,
        namespace: &str,
    ) -> Result<Vec<Value>, Error> {
        self.cluster.list(&core_kind(kind), Some(namespace), &store::anybodys(application)).await
    }
}

fn read_once<T: Clone>(
    cell: Option<&OnceCell<T>>,
    read: impl Future<Output = Result<T, Error>>,
) -> impl Future<Output = Result<T, Error>> {
    let read = Box::pin(read);
    async move {
        match cell {
            Some(cell) => cell.get_or_try_init(|| read).await.cloned(),
            None => read.await,
        }
    }
}
