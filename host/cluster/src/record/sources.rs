//! Finds the records of a Helm release: in Secrets or ConfigMaps, in the release's namespace or in another.
//!
//! An adoption moves them into Secrets of the release's namespace one by one, so after an interruption they are in two places.

use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use serde_json::Value;

use super::store::Stored;
use super::{Record, ReleaseStore};
use crate::error::{ApiError, Error};

impl ReleaseStore<'_> {
    /// All records of the release, ours and Helm's, oldest first.
    pub(super) async fn stored_anywhere(&self, application: &ApplicationId) -> Result<Vec<Stored>, Error> {
        let mut stored = self.cluster.decoded(application, self.record_secrets(application).await?).await?;
        // Once we have written a revision, everything has been moved.
        if stored.iter().any(|it| it.ours && !it.record.as_ref().is_some_and(Record::is_rendered_by_helm)) {
            return Ok(stored);
        }
        if stored.iter().all(|it| it.ours) {
            merge(&mut stored, self.stored_in(application, self.record_config_maps(application).await?).await?);
        }
        let Some(source) = self.source.filter(|it| *it != application.namespace()) else {
            return Ok(stored);
        };
        for kind in ["Secret", "ConfigMap"] {
            let mut found = self.stored_in(application, self.list_records(application, kind, source).await?).await?;
            // Only a record that names this release and its namespace can be read. Others are not this tenant's.
            found.retain(|it| !it.ours && it.record.is_some());
            if found.is_empty() {
                continue;
            }
            if stored.iter().any(|it| !it.ours) {
                return Err(two_histories(application, source));
            }
            merge(&mut stored, found);
            break;
        }
        Ok(stored)
    }

    async fn stored_in(&self, application: &ApplicationId, mut holders: Vec<Value>) -> Result<Vec<Stored>, Error> {
        holders.retain(|it| it.pointer("/data/release").is_some());
        self.cluster.decoded(application, holders).await
    }
}

/// A revision that is in both places still has to be deleted where it came from.
fn merge(stored: &mut Vec<Stored>, unmoved: Vec<Stored>) {
    stored.retain(|moved| unmoved.iter().all(|it| it.revision != moved.revision));
    stored.extend(unmoved);
    stored.sort_by_key(|it| it.revision);
}

fn two_histories(application: &ApplicationId, source: &str) -> Error {
    Error::Api(Box::new(ApiError {
        action: "adopt",
        object: format!("Helm release {application}"),
        code: 409,
        reason: Code::AdoptionBlocked.as_str().to_owned(),
        message: format!(
            "it has records in both '{}' and '{source}'. Compare them with `helm history`, and delete the outdated ones",
            application.namespace()
        ),
        causes: Vec::new(),
        in_doubt: false,
    }))
}
