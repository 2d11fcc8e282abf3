//! One Secret holds the values of hooks from the run that set them until a release record has them.

use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::values::unfinished::UnfinishedRun;
use barbless_package::values::{HOOK_VALUES_SUFFIX, Patches};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::signed_secret::SignedSecret;
use super::{RecordKey, chart_files, store};
use crate::Cluster;
use crate::error::Error;
use crate::limits::RECORD_BYTES;

const KEY: &str = "barbless-hook-values.json";

/// The values of hooks that no release record has yet.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UnrecordedValues {
    /// The name of the package.
    pub package_name: String,
    /// What its hooks and attachments have set.
    pub values: Patches,
    /// The runs whose operations have begun, and whose values are not among these yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unfinished_runs: Vec<UnfinishedRun>,
    /// The requests for actions whose results are not in the status yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub actions: Vec<barbless_package::hook::action::StoredAction>,
    /// Whether they continue the values of a release. If not, records that are restored later take precedence.
    pub continue_release: bool,
    /// Whether the Secret lacks a valid signature.
    #[serde(skip)]
    pub is_forged: bool,
}

impl UnrecordedValues {
    /// By how many bytes these values exceed their part of a release record, which is three quarters.
    #[must_use]
    pub fn excess_bytes(values: &Patches) -> usize {
        const BYTES_MAX: usize = RECORD_BYTES / 4 * 3;
        if serde_json::to_vec(values).is_ok_and(|it| it.len() < BYTES_MAX / 2) {
            return 0;
        }
        chart_files::encode(&json!(values)).len().saturating_sub(BYTES_MAX)
    }

    /// The Secret. It is named after the application, whose hooks run before it has claimed the name of a release. No
    /// package may write a Secret with the prefix of release records.
    #[must_use]
    pub fn secret(application: &ApplicationId) -> ObjectRef {
        let name = format!("sh.helm.release.v1.{}{HOOK_VALUES_SUFFIX}", application.label());
        ObjectRef { name, ..store::secret_ref(application, 0) }
    }
}

impl Cluster {
    fn values_secret<'a>(&'a self, application: &'a ApplicationId) -> SignedSecret<'a> {
        SignedSecret { cluster: self, application, target: UnrecordedValues::secret(application), key: KEY }
    }

    /// Creates or replaces the Secret.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn save_unrecorded_values(
        &self,
        application: &ApplicationId,
        values: &UnrecordedValues,
    ) -> Result<(), Error> {
        let secret = self.values_secret(application);
        secret.apply(&secret.manifest(&json!(values))).await
    }

    /// Reads the Secret.
    ///
    /// # Errors
    /// If the API server refuses or does not answer, or the Secret is damaged.
    pub async fn unrecorded_values(&self, application: &ApplicationId) -> Result<Option<UnrecordedValues>, Error> {
        let target = UnrecordedValues::secret(application);
        let Some(secret) = self.get(&target).await? else { return Ok(None) };
        let is_forged = self.values_secret(application).is_forged(&secret);
        match chart_files::decode::<UnrecordedValues>(&secret["data"][KEY]) {
            Some(values) => Ok(Some(UnrecordedValues { is_forged, ..values })),
            None => Err(Error::Malformed {
                object: target.to_string(),
                why: format!("{KEY} cannot be read; restore the Secret, or delete it to use the values of the release"),
            }),
        }
    }

    /// Deletes the Secret.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn delete_unrecorded_values(&self, application: &ApplicationId) -> Result<(), Error> {
        self.delete_secret(&UnrecordedValues::secret(application)).await
    }

    pub(super) async fn sign_unrecorded_values(
        &self,
        application: &ApplicationId,
        key: &RecordKey,
    ) -> Result<(), Error> {
        let secret = self.values_secret(application);
        let Some(live) = self.get(&secret.target).await? else { return Ok(()) };
        secret.sign(&live, key).await
    }
}
