//! Lets several questions about the records of a release share one request for each place where records can be.

use std::sync::Arc;

use barbless_domain::grant::INSTANCE_LABEL;
use barbless_domain::identity::ApplicationId;
use serde_json::Value;
use tokio::sync::OnceCell;

use super::store::{self, Stored, core_kind};
use super::suspended;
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

impl Cluster {
    /// The same connection, which reads the records of one release through a snapshot. It is not for writing them.
    #[must_use]
    pub fn with_record_snapshot(&self, snapshot: &Arc<RecordSnapshot>) -> Self {
        Self { record_snapshot: Some(Arc::clone(snapshot)), ..self.clone() }
    }

    /// The same connection, for a plan that was made when the release had no records. Its revision begins only if a
    /// new list of the Secrets is still empty.
    #[must_use]
    pub fn expecting_first_revision(&self) -> Self {
        Self { expects_first_revision: true, ..self.clone() }
    }
}

impl Cluster {
    /// The records of the application itself, oldest first.
    pub(super) async fn own_records(&self, application: &ApplicationId) -> Result<Vec<Stored>, Error> {
        if self.record_snapshot.is_none() {
            return self.stored_releases(application, &store::ours(application)).await;
        }
        let instance = application.label();
        let mut secrets = self.record_secrets(application).await?;
        secrets.retain(|it| label(it, INSTANCE_LABEL) == Some(instance.as_str()));
        self.decoded(application, secrets).await
    }

    /// The Secrets with the labels of a record under the release name.
    pub(super) async fn record_secrets(&self, application: &ApplicationId) -> Result<Vec<Value>, Error> {
        let cell = self.record_snapshot.as_deref().map(|it| &it.secrets);
        read_once(cell, self.list_records(application, "Secret", application.namespace())).await
    }

    /// The ConfigMaps with the labels of a record under the release name.
    pub(super) async fn record_config_maps(&self, application: &ApplicationId) -> Result<Vec<Value>, Error> {
        let cell = self.record_snapshot.as_deref().map(|it| &it.config_maps);
        read_once(cell, self.list_records(application, "ConfigMap", application.namespace())).await
    }

    /// The Secret that a suspension saved under the release name.
    pub(super) async fn saved_state_secret(&self, application: &ApplicationId) -> Result<Option<Value>, Error> {
        let cell = self.record_snapshot.as_deref().map(|it| &it.saved_state);
        read_once(cell, self.get(&suspended::secret_ref(application))).await
    }

    pub(super) async fn list_records(
        &self,
        application: &ApplicationId,
        kind: &str,
        namespace: &str,
    ) -> Result<Vec<Value>, Error> {
        self.list(&core_kind(kind), Some(namespace), &store::anybodys(application)).await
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
