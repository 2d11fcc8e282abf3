//! A suspended application or disabled module has no release records, and neither has a deleted one that left a PVC. One
//! Secret holds what they need to resume.

use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::values::Patches;
use barbless_release::release::kept_data::KeptData;
use barbless_release::release::{ReleaseIdentity, ReleaseStatus, data_loss};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::signed_secret::SignedSecret;
use super::{Record, RecordKey, ReleaseStore, chart_files, store};
use crate::error::Error;
use crate::request::{annotation, metadata};
use crate::{ClaimLists, Cluster};

const KEY: &str = "barbless-release.json";
const CLAIM: &str = "PersistentVolumeClaim";
const VOLUME: &str = "PersistentVolume";
/// PVCs that own one Secret.
const CLAIM_OWNERS_MAX: usize = 500;
/// The name of the application, if the release has another.
const SAVED_BY: &str = "packages.deckhouse.io/saved-by";

/// What outlives the records of a suspended release.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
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
    /// The package version of its last successful revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The name of its package.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub package: Option<String>,
    /// The data that its removal has kept.
    #[serde(default, skip_serializing_if = "KeptData::is_empty")]
    pub kept_data: KeptData,
    /// Whether it has outlived its Application.
    #[serde(skip)]
    pub is_left_behind: bool,
    /// Whether it lacks a valid signature.
    #[serde(skip)]
    pub is_forged: bool,
}

impl SuspendedRelease {
    /// The Secret in which it is saved.
    #[must_use]
    pub fn secret(application: &ApplicationId) -> ObjectRef {
        secret_ref(application)
    }

    /// The state of the release with this history; nothing if it is empty.
    #[must_use]
    pub fn of(history: &[Record]) -> Option<Self> {
        let manifests = Record::manifests_of(history).into_iter().map(|it| it.object).collect();
        Some(Self {
            identity: Record::identity_of(history)?,
            hook_values: Record::patches_of(history),
            manifests,
            version: history.iter().rfind(|it| it.status == ReleaseStatus::Deployed).map(|it| it.package.1.clone()),
            package: history.last().map(|it| it.package.0.clone()),
            kept_data: KeptData::default(),
            is_left_behind: false,
            is_forged: false,
        })
    }
}

/// How long the Secret of a [`SuspendedRelease`] stays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SavedState {
    /// It was not written, because nothing stays that could need it.
    NotNeeded,
    /// It is garbage collected with the last of its owners.
    Owned,
    /// It stays until somebody deletes it.
    Unowned,
}

/// What becomes of the PersistentVolume of a PVC when that is deleted.
enum VolumeFate {
    EndsWithClaim,
    Retained(Value),
    /// It may not be read, so it may stay.
    Unknown,
}

fn may_leave_claims(manifest: &Value) -> bool {
    manifest["kind"] == CLAIM || ObjectRef::of(manifest).is_ok_and(|it| data_loss::may_own_claims(&it.gvk))
}

fn owner_reference(owner: &Value, api_version: &Value, kind: &Value) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "name": metadata(owner, "name"), "uid": metadata(owner, "uid")})
}

/// The name has the prefix of release records, which no package may write.
pub(super) fn secret_ref(application: &ApplicationId) -> ObjectRef {
    let name = format!("sh.helm.release.v1.{}.suspended", application.release_name());
    ObjectRef { name, ..store::secret_ref(application, 0) }
}

/// The name of the application that saved the Secret of its release, if that is another one.
pub(super) fn saved_by_other<'a>(application: &'a ApplicationId, secret: &'a Value) -> Option<&'a str> {
    Some(annotation(secret, SAVED_BY).unwrap_or(application.release_name())).filter(|it| *it != application.name())
}

impl Cluster {
    /// Saves the state of a release that is about to be uninstalled. Its PVCs own the Secret, and so does its Application
    /// unless that is being deleted, so the Secret is garbage collected with the last of them. Without either, nothing is
    /// saved. The Secret has no owner if a volume may stay that cannot be one. Neither has that of a module: a Module also
    /// goes when its folder is missing by mistake.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn save_release_state(
        &self,
        application: &ApplicationId,
        release: &SuspendedRelease,
        claims: &ClaimLists,
    ) -> Result<SavedState, Error> {
        let mut owners = Vec::new();
        if !application.is_module() {
            let live =
                self.application_object(application).await?.filter(|it| metadata(it, "deletionTimestamp").is_none());
            owners.extend(live.iter().map(|it| owner_reference(it, &it["apiVersion"], &it["kind"])));
            let kept = &release.kept_data;
            // A volume in another namespace cannot own the Secret. PVCs in this one stand for their PersistentVolumes.
            let is_local = |it: &ObjectRef| it.namespace == application.namespace();
            let has_local_claim = kept.volumes().any(is_local);
            let is_remote = |it: &ObjectRef| !is_local(it) && (it.gvk.kind == CLAIM || !has_local_claim);
            if live.is_none() && kept.volumes().any(is_remote) {
                return self.write_release_state(application, release, &[]).await;
            }
            match claims.of(self, application.namespace()).await? {
                Some(claims) => {
                    let own = claims.iter().filter(|it| {
                        data_loss::is_claim_of(
                            application,
                            &release.manifests,
                            &release.identity.ownership.claim_templates,
                            it,
                        ) || ObjectRef::of(it).is_ok_and(|claim| kept.claims.contains(&claim))
                    });
                    for claim in Vec::from_iter(own.take(CLAIM_OWNERS_MAX)) {
                        owners.push(owner_reference(claim, &json!("v1"), &json!(CLAIM)));
                        let is_kept = ObjectRef::of(claim).is_ok_and(|claim| kept.volumes().any(|it| *it == claim));
                        match Box::pin(self.volume_fate(claim)).await? {
                            VolumeFate::Retained(it) => owners.push(owner_reference(&it, &json!("v1"), &json!(VOLUME))),
                            VolumeFate::Unknown if is_kept && live.is_none() => {
                                return self.write_release_state(application, release, &[]).await;
                            }
                            VolumeFate::Unknown | VolumeFate::EndsWithClaim => {}
                        }
                    }
                }
                // Any PVC may stay, so the Secret does too.
                None if release.manifests.iter().any(may_leave_claims) => {
                    return self.write_release_state(application, release, &[]).await;
                }
                None => {}
            }
            if owners.is_empty() {
                return Ok(SavedState::NotNeeded);
            }
        }
        self.write_release_state(application, release, &owners).await
    }

    /// An application's ServiceAccount seldom has access to PersistentVolumes.
    async fn volume(&self, name: &str) -> Result<Option<Value>, Error> {
        let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: VOLUME.to_owned() };
        let target = ObjectRef { gvk, namespace: String::new(), name: name.to_owned() };
        self.host.as_deref().unwrap_or(self).get(&target).await
    }

    async fn volume_fate(&self, claim: &Value) -> Result<VolumeFate, Error> {
        let read = async {
            let Ok(target) = ObjectRef::of(claim) else { return Ok(None) };
            let claim = self.get(&target).await?.unwrap_or_default();
            match claim["spec"]["volumeName"].as_str().filter(|it| !it.is_empty()) {
                Some(name) => self.volume(name).await,
                None => Ok(None),
            }
        };
        match read.await {
            Ok(Some(it)) if it["spec"]["persistentVolumeReclaimPolicy"] == "Retain" => Ok(VolumeFate::Retained(it)),
            Ok(_) => Ok(VolumeFate::EndsWithClaim),
            Err(error) if error.code() == Some(403) => Ok(VolumeFate::Unknown),
            Err(error) => Err(error),
        }
    }

    /// Whether a PersistentVolume among these owners exists, or may.
    async fn has_volume_among(&self, owners: &[Value]) -> Result<bool, Error> {
        for owner in owners.iter().filter(|it| it["kind"] == VOLUME) {
            match self.volume(owner["name"].as_str().unwrap_or_default()).await {
                Ok(Some(volume)) if volume["metadata"]["uid"] == owner["uid"] => return Ok(true),
                Ok(_) => {}
                Err(error) if error.code() == Some(403) => return Ok(true),
                Err(error) => return Err(error),
            }
        }
        Ok(false)
    }

    /// Makes a saved state outlive its Application, whose release is kept.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn detach_release_state(&self, application: &ApplicationId) -> Result<(), Error> {
        match (self.remove_state_owners(application).await, &self.host) {
            // The application's ServiceAccount may have been deleted together with it.
            (Err(error), Some(host)) if error.code() == Some(403) => host.remove_state_owners(application).await,
            (detached, _) => detached,
        }
    }

    fn state_secret<'a>(&'a self, application: &'a ApplicationId) -> SignedSecret<'a> {
        SignedSecret { cluster: self, application, target: secret_ref(application), key: KEY }
    }

    async fn remove_state_owners(&self, application: &ApplicationId) -> Result<(), Error> {
        match self.records().suspended_release(application).await?.filter(|it| !it.is_forged) {
            Some(release) => self.write_release_state(application, &release, &[]).await.map(drop),
            None => Ok(()),
        }
    }

    async fn write_release_state(
        &self,
        application: &ApplicationId,
        release: &SuspendedRelease,
        owners: &[Value],
    ) -> Result<SavedState, Error> {
        let state = self.state_secret(application);
        let mut secret = state.manifest(&json!(release));
        if application.release_name() != application.name() {
            secret["metadata"]["annotations"][SAVED_BY] = application.name().into();
        }
        if !owners.is_empty() {
            secret["metadata"]["ownerReferences"] = json!(owners);
        }
        state.apply(&secret).await?;
        Ok(if owners.is_empty() { SavedState::Unowned } else { SavedState::Owned })
    }

    pub(super) async fn sign_suspended_release(
        &self,
        application: &ApplicationId,
        key: &RecordKey,
    ) -> Result<(), Error> {
        let Some(secret) = self.records().own_state(application).await? else { return Ok(()) };
        self.state_secret(application).sign(&secret, key).await
    }

    /// Deletes the saved state, once a release record has it again.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn delete_suspended_release(&self, application: &ApplicationId) -> Result<(), Error> {
        self.delete_secret(&secret_ref(application)).await
    }
}

impl ReleaseStore<'_> {
    async fn own_state(&self, application: &ApplicationId) -> Result<Option<Value>, Error> {
        Ok(self.saved_state_secret(application).await?.filter(|it| saved_by_other(application, it).is_none()))
    }

    /// The saved state, unless all its owners are gone. A restored Secret has no owner.
    ///
    /// # Errors
    /// If the API server refuses or does not answer, or the Secret is damaged.
    pub async fn suspended_release(&self, application: &ApplicationId) -> Result<Option<SuspendedRelease>, Error> {
        let target = secret_ref(application);
        let Some(secret) = self.own_state(application).await? else { return Ok(None) };
        let owners = secret["metadata"]["ownerReferences"].as_array().map_or(&[][..], Vec::as_slice);
        let is_owner = |live: &Value| owners.iter().any(|it| it["uid"] == live["metadata"]["uid"]);
        let is_left_behind =
            owners.is_empty() || !self.cluster.application_object(application).await?.as_ref().is_some_and(is_owner);
        if is_left_behind && !owners.is_empty() {
            let has_claim = owners.iter().any(|it| it["kind"] == CLAIM)
                && self
                    .cluster
                    .claims_in(application.namespace())
                    .await?
                    .is_none_or(|claims| claims.iter().any(is_owner));
            if !has_claim && !Box::pin(self.cluster.has_volume_among(owners)).await? {
                return Ok(None);
            }
        }
        let is_forged = self.cluster.state_secret(application).is_forged(&secret);
        chart_files::decode(&secret["data"][KEY])
            .map(|release| Some(SuspendedRelease { is_forged, is_left_behind, ..release }))
            .ok_or_else(|| Error::Malformed {
                object: target.to_string(),
                why: format!("{KEY} cannot be read; restore the Secret, or delete it to install a new release"),
            })
    }
}
