//! Gives the records and objects of a kept release to an Application of another name.
//!
//! The records move oldest first, so the former Application could still resume its release until the newest one has moved. The
//! objects follow. Each moved record names the former Application, so an interrupted rename is found and repeated.

use std::collections::BTreeSet;

use barbless_package::failure::Failure;
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::ApplicationId;
use barbless_package::values::Patches;
use barbless_release::release::rename::{Obstacle, Rename};
use barbless_release::release::scope;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::store::{self, MANAGER};
use super::{Record, RecordError, ReleaseStore, chart_files};
use crate::Cluster;
use crate::application::reference;
use crate::error::Error;
use crate::request::{Target, label, metadata};

const FILE: &str = "barbless-renamed.json";

/// A file of each moved record. The signature covers it.
#[derive(Serialize, Deserialize)]
struct RenameMark {
    /// Tells the record from a copy that `helm rollback` made.
    revision: u32,
    /// The names of the former Applications.
    former: Vec<String>,
}

/// The Application of this name that has the same namespace and release name.
pub(super) fn namesake(application: &ApplicationId, name: &str) -> Option<ApplicationId> {
    ApplicationId::new(application.namespace(), name).ok()?.with_release(Some(application.release_name())).ok()
}

#[expect(clippy::needless_pass_by_value, reason = "passed to map_err")]
fn request_failure(error: Error) -> Failure {
    Failure::new(error.reason(), error.chain())
}

impl Record {
    /// The other Applications whose marks the records of this history or its objects may still have.
    #[must_use]
    pub fn former_applications(application: &ApplicationId, history: &[Self]) -> Vec<ApplicationId> {
        let last = history.iter().rfind(|it| it.is_authentic() && !it.has_templates());
        let mark = last.and_then(|record| {
            chart_files::read::<RenameMark>(&record.document, FILE).filter(|it| it.revision == record.revision)
        });
        let marked = mark.iter().flat_map(|it| &it.former).filter_map(|name| namesake(application, name));
        let all = BTreeSet::from_iter(marked.chain(history.iter().map(|it| it.application.clone())));
        all.into_iter().filter(|it| it != application).collect()
    }
}

impl Cluster {
    /// Whether an Application exists. The host reads it, because a grant's ServiceAccount need not see others.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn application_exists(&self, id: &ApplicationId) -> Result<bool, Error> {
        match self.host.as_deref().unwrap_or(self).get(&reference(id)).await {
            Err(Error::KindNotServed { .. }) => Ok(false),
            found => Ok(found?.is_some()),
        }
    }

    /// Carries out the rename of an admitted plan. The newest record gets `hook_values`. It can be repeated.
    ///
    /// # Errors
    /// If a former Application exists, the release has changed since the plan, or a request fails.
    pub async fn rename_release(
        &self,
        application: &ApplicationId,
        rename: &Rename,
        hook_values: &Patches,
    ) -> Result<(), Failure> {
        let release = application.release_name();
        for former in &rename.former {
            if self.application_exists(former).await.map_err(request_failure)? {
                return Err(Obstacle::Exists.failure(release, former.name()));
            }
        }
        let secrets = self.records().sorted_record_secrets(application).await.map_err(request_failure)?;
        let mut moves = Vec::new();
        for secret in &secrets {
            let Some(owner) = label(secret, INSTANCE_LABEL).filter(|it| *it != application.label()) else { continue };
            let is_planned = store::revision_of(secret).is_some_and(|it| it <= rename.revision);
            let former = rename.former.iter().find(|it| it.name() == owner && is_planned);
            moves.push(RecordMove { from: former.ok_or_else(scope::overtaken)?, to: application, secret });
        }
        for record in moves {
            let moved = Box::pin(self.move_record(record, rename, hook_values)).await;
            moved.map_err(|error| Failure::new(error.reason(), error.chain()))?;
        }
        for former in &rename.former {
            self.delete_unrecorded_values(former).await.map_err(request_failure)?;
        }
        for target in rename.objects.union(&rename.hook_objects) {
            self.move_marks(&rename.former, application, target).await.map_err(request_failure)?;
        }
        Ok(())
    }
}

impl ReleaseStore<'_> {
    /// The records that other Applications have under this application's release name, oldest first.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn records_of_others(&self, application: &ApplicationId) -> Result<Vec<Record>, Error> {
        let secrets = self.sorted_record_secrets(application).await?;
        let names = BTreeSet::from_iter(secrets.iter().filter_map(|it| label(it, INSTANCE_LABEL)));
        let mut records = Vec::new();
        for other in names.into_iter().filter_map(|it| namesake(application, it)).filter(|it| it != application) {
            records.extend(self.history(&other).await?);
        }
        records.sort_by_key(|it| it.revision);
        Ok(records)
    }

    /// For a preview, whose plan exists only if the rename is allowed.
    pub(crate) async fn former_applications(&self, application: &ApplicationId) -> Result<Vec<ApplicationId>, Error> {
        if application.is_module() {
            return Ok(Vec::new());
        }
        let mut history = self.history(application).await?;
        history.extend(self.records_of_others(application).await?);
        history.sort_by_key(|it| it.revision);
        Ok(Record::former_applications(application, &history))
    }

    /// Oldest first.
    async fn sorted_record_secrets(&self, application: &ApplicationId) -> Result<Vec<Value>, Error> {
        let mut secrets = self.record_secrets(application).await?;
        secrets.sort_by_key(store::revision_of);
        Ok(secrets)
    }
}

struct RecordMove<'a> {
    from: &'a ApplicationId,
    to: &'a ApplicationId,
    secret: &'a Value,
}

impl Cluster {
    /// Only a record with a valid signature is signed for the new name. Of two Applications that race, one fails the
    /// precondition on the first record.
    async fn move_record(
        &self,
        RecordMove { from, to, secret }: RecordMove<'_>,
        rename: &Rename,
        hook_values: &Patches,
    ) -> Result<(), RecordError> {
        let Some(stored) = self.decoded(from, vec![secret.clone()]).await?.pop() else { return Ok(()) };
        let version = metadata(secret, "resourceVersion");
        let mut patch = json!({"metadata": {"resourceVersion": version, "labels": {INSTANCE_LABEL: to.label()}}});
        if let Some(mut record) = stored.record.filter(Record::is_authentic) {
            record.application = to.clone();
            if record.revision == rename.revision {
                record.patches = hook_values.clone();
            }
            if !record.has_templates() {
                let former = rename.former.iter().map(|it| it.name().to_owned()).collect();
                let mark = RenameMark { revision: record.revision, former };
                chart_files::write(&mut record.document, FILE, Some(&json!(mark)));
            }
            patch["data"] = json!({"release": STANDARD.encode(record.fitting()?)});
        }
        let target = store::secret_ref(to, stored.revision);
        let resource = self.resolve(&target.gvk).await?;
        self.merge_in(&Target { resource: &resource, object: &target }, MANAGER, &patch).await?;
        Ok(())
    }
}
