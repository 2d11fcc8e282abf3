//! Stores the [`ReleaseIdentity`].
//!
//! In a record it is a file of the chart. Helm drops unknown keys from every record that it rewrites, but keeps the chart and
//! copies it in a rollback. A suspended application has no records, so a Secret holds its identity until it resumes.

use barbless_domain::grant::INSTANCE_LABEL;
use barbless_domain::identity::{ApplicationId, ObjectRef};
use barbless_domain::release::{ReleaseIdentity, ReleaseStatus};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::{Record, store};
use crate::Cluster;
use crate::application::reference;
use crate::error::Error;
use crate::request::{Target, label, metadata};

const FILE: &str = "barbless-release.json";

fn encode(identity: &ReleaseIdentity) -> String {
    STANDARD.encode(json!(identity).to_string())
}

fn decode(data: &Value) -> Option<ReleaseIdentity> {
    serde_json::from_slice(&STANDARD.decode(data.as_str()?).ok()?).ok()
}

impl Record {
    pub(super) fn set_identity(&mut self, identity: &ReleaseIdentity) {
        if let Some(Value::Object(chart)) = self.document.get_mut("chart") {
            chart.insert("files".to_owned(), json!([{"name": FILE, "data": encode(identity)}]));
        }
    }

    fn identity(&self) -> Option<ReleaseIdentity> {
        let files = self.document.get("chart")?["files"].as_array().filter(|_| !self.has_templates())?;
        decode(&files.iter().find(|file| file["name"] == FILE)?["data"])
    }

    /// Helm stores the templates of a chart; we never do.
    fn has_templates(&self) -> bool {
        self.document.get("chart").is_some_and(|chart| chart["templates"].get(0).is_some())
    }

    /// Whether Helm rendered this revision, and did not just copy or rewrite one of ours.
    fn is_rendered_by_helm(&self) -> bool {
        let is_labelled = || self.objects.iter().any(|it| label(&it.object, INSTANCE_LABEL).is_some());
        self.written_by_helm && self.identity().is_none() && (self.has_templates() || !is_labelled())
    }

    /// Helm's current revision, if the adoption of this history has not succeeded yet.
    #[must_use]
    pub fn awaiting_adoption(history: &[Self]) -> Option<&Self> {
        use ReleaseStatus::{Deployed, Superseded, Uninstalling};
        let succeeded = |it: &Self| matches!(it.status, Deployed | Superseded | Uninstalling);
        let current = match history.iter().rfind(|it| succeeded(it)) {
            Some(deployed) => Some(deployed).filter(|it| it.is_rendered_by_helm()),
            None => history.iter().rfind(|it| it.is_rendered_by_helm()),
        };
        current.filter(|_| !history.iter().any(|it| succeeded(it) && it.identity().is_some()))
    }

    /// The identity of the release with this history, oldest first; nothing if it is empty.
    #[must_use]
    pub fn identity_of(history: &[Self]) -> Option<ReleaseIdentity> {
        let application = &history.last()?.application;
        let stored = || history.iter().rev().find_map(Self::identity);
        let mut identity = match Self::awaiting_adoption(history) {
            Some(helm) => ReleaseIdentity::adopted(application, &helm.settings),
            None => stored().unwrap_or_else(|| ReleaseIdentity::legacy(application)),
        };
        identity.seed = history.iter().rev().find_map(|it| it.seed.clone()).or(identity.seed);
        Some(identity)
    }
}

/// The name has the prefix of release records, which no package may write.
fn suspended_ref(application: &ApplicationId) -> ObjectRef {
    let name = format!("sh.helm.release.v1.{}.suspended", application.name());
    ObjectRef { name, ..store::secret_ref(application, 0) }
}

impl Cluster {
    /// Saves the identity of a release that is about to be uninstalled, unless its Application is being deleted. The Secret
    /// is garbage collected with the Application.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn save_suspended_identity(
        &self,
        application: &ApplicationId,
        identity: &ReleaseIdentity,
    ) -> Result<(), Error> {
        let owner = self.get(&reference(application)).await?;
        let Some(owner) = owner.filter(|it| metadata(it, "deletionTimestamp").is_none()) else { return Ok(()) };
        let target = suspended_ref(application);
        let owner = json!({
            "apiVersion": owner["apiVersion"], "kind": owner["kind"],
            "name": application.name(), "uid": metadata(&owner, "uid"),
        });
        let secret = json!({
            "apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": target.name, "namespace": target.namespace, "ownerReferences": [owner]},
            "data": {FILE: encode(identity)},
        });
        let resource = self.resolve(&target.gvk).await?;
        self.apply_in(&Target { resource: &resource, object: &target }, None, store::MANAGER, true, &secret).await?;
        Ok(())
    }

    /// The identity saved when this Application, not an earlier one of the same name, was suspended.
    ///
    /// # Errors
    /// If the API server refuses or does not answer, or the Secret is damaged.
    pub async fn suspended_identity(&self, application: &ApplicationId) -> Result<Option<ReleaseIdentity>, Error> {
        let target = suspended_ref(application);
        let Some(secret) = self.get(&target).await? else { return Ok(None) };
        let owner = self.get(&reference(application)).await?;
        if owner.is_none_or(|owner| owner["metadata"]["uid"] != secret["metadata"]["ownerReferences"][0]["uid"]) {
            return Ok(None);
        }
        decode(&secret["data"][FILE]).map(Some).ok_or_else(|| Error::Malformed {
            object: target.to_string(),
            why: format!("{FILE} cannot be read; restore the Secret, or delete it to install a new release"),
        })
    }

    /// Deletes the saved identity, once a release record has it again.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn delete_suspended_identity(&self, application: &ApplicationId) -> Result<(), Error> {
        self.delete_secret(&suspended_ref(application)).await
    }
}
