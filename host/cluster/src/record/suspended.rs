//! A suspended application or disabled module has no release records. One Secret holds what it needs to resume.

use barbless_domain::identity::{ApplicationId, ObjectRef};
use barbless_domain::release::ReleaseIdentity;
use barbless_domain::values::Patches;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Record, RecordKey, chart_files, store};
use crate::Cluster;
use crate::application::reference;
use crate::error::Error;
use crate::request::{Target, annotation, metadata};

const KEY: &str = "barbless-release.json";
const SIGNATURE: &str = "packages.deckhouse.io/signature";

/// What outlives the records of a suspended release.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct SuspendedRelease {
    /// Its identity.
    #[serde(flatten)]
    pub identity: ReleaseIdentity,
    /// What its hooks set in the values.
    #[serde(default)]
    pub hook_values: Patches,
    /// Its manifests, for templates that keep a value with `lookup`.
    #[serde(default)]
    pub manifests: Vec<Value>,
    /// Whether it lacks a valid signature.
    #[serde(skip)]
    pub is_forged: bool,
}

impl SuspendedRelease {
    /// The state of the release with this history; nothing if it is empty.
    #[must_use]
    pub fn of(history: &[Record]) -> Option<Self> {
        let manifests = Record::manifests_of(history).into_iter().map(|it| it.object).collect();
        Some(Self {
            identity: Record::identity_of(history)?,
            hook_values: Record::patches_of(history),
            manifests,
            is_forged: false,
        })
    }
}

/// The name has the prefix of release records, which no package may write.
fn secret_ref(application: &ApplicationId) -> ObjectRef {
    let name = format!("sh.helm.release.v1.{}.suspended", application.name());
    ObjectRef { name, ..store::secret_ref(application, 0) }
}

impl Cluster {
    /// Saves the state of a release that is about to be uninstalled, unless its Application is being deleted. The Secret is
    /// garbage collected with the Application. That of a module has no owner: a Module also goes when its folder is missing
    /// by mistake, while the PVCs that need the passwords stay.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn save_suspended_release(
        &self,
        application: &ApplicationId,
        release: &SuspendedRelease,
    ) -> Result<(), Error> {
        let target = secret_ref(application);
        let mut secret = json!({
            "apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": target.name, "namespace": target.namespace},
            "data": {KEY: chart_files::encode(&json!(release))},
        });
        if let Some(key) = self.record_key.get() {
            secret["metadata"]["annotations"] = json!({SIGNATURE: key.sign(application, &secret["data"][KEY])});
        }
        if !application.is_module() {
            let owner = self.get(&reference(application)).await?;
            let Some(owner) = owner.filter(|it| metadata(it, "deletionTimestamp").is_none()) else { return Ok(()) };
            secret["metadata"]["ownerReferences"] = json!([{
                "apiVersion": owner["apiVersion"], "kind": owner["kind"],
                "name": application.name(), "uid": metadata(&owner, "uid"),
            }]);
        }
        let resource = self.resolve(&target.gvk).await?;
        self.apply_in(&Target { resource: &resource, object: &target }, None, store::MANAGER, true, &secret).await?;
        Ok(())
    }

    /// The saved state, unless it belongs to an earlier object of the same name. A restored Secret has no owner.
    ///
    /// # Errors
    /// If the API server refuses or does not answer, or the Secret is damaged.
    pub async fn suspended_release(&self, application: &ApplicationId) -> Result<Option<SuspendedRelease>, Error> {
        let target = secret_ref(application);
        let Some(secret) = self.get(&target).await? else { return Ok(None) };
        if let Some(uid) = secret.pointer("/metadata/ownerReferences/0/uid")
            && self.get(&reference(application)).await?.is_none_or(|owner| owner["metadata"]["uid"] != *uid)
        {
            return Ok(None);
        }
        let (content, signature) = (&secret["data"][KEY], annotation(&secret, SIGNATURE).unwrap_or_default());
        let is_forged = self.record_key.get().is_some_and(|key| !key.verifies(application, content, signature));
        chart_files::decode(content).map(|release| Some(SuspendedRelease { is_forged, ..release })).ok_or_else(|| {
            Error::Malformed {
                object: target.to_string(),
                why: format!("{KEY} cannot be read; restore the Secret, or delete it to install a new release"),
            }
        })
    }

    pub(super) async fn sign_suspended_release(
        &self,
        application: &ApplicationId,
        key: &RecordKey,
    ) -> Result<(), Error> {
        let target = secret_ref(application);
        let Some(secret) = self.get(&target).await? else { return Ok(()) };
        let patch = json!({"metadata": {"annotations": {SIGNATURE: key.sign(application, &secret["data"][KEY])}}});
        let resource = self.resolve(&target.gvk).await?;
        self.merge_in(&Target { resource: &resource, object: &target }, store::MANAGER, &patch).await.map(drop)
    }

    /// Deletes the saved state, once a release record has it again.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn delete_suspended_release(&self, application: &ApplicationId) -> Result<(), Error> {
        self.delete_secret(&secret_ref(application)).await
    }
}
