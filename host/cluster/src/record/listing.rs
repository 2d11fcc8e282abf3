//! Finds the releases of applications by the metadata of their records, without decoding any.

use std::collections::{BTreeMap, BTreeSet};

use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::ApplicationId;
use barbless_release::release::ReleaseStatus;
use serde_json::Value;

use super::{Record, codec, store};
use crate::Cluster;
use crate::error::Error;
use crate::limits::PAGE;
use crate::request::{Selection, label, metadata};

/// A release, as the names and labels of its records describe it.
#[derive(Debug, Clone)]
pub struct ListedRelease {
    /// Its namespace and name.
    pub id: ApplicationId,
    /// The newest revision.
    pub last_revision: u32,
    /// The revision with the status `deployed`.
    pub deployed_revision: Option<u32>,
    /// When the oldest remaining record was created, in RFC 3339.
    pub created: String,
}

impl Cluster {
    /// The releases that have a record with these labels, by namespace and name. Only such records count.
    /// Releases of modules and of Helm are left out.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn list_releases(&self, namespace: Option<&str>, labels: &str) -> Result<Vec<ListedRelease>, Error> {
        let resource = self.resolve(&store::core_kind("Secret")).await?;
        let separator = if labels.is_empty() { "" } else { "," };
        let labels = format!("owner=helm,{INSTANCE_LABEL}{separator}{labels}");
        let mut secrets = self.list_in(&resource, namespace, &labels, true).await?;
        secrets.sort_by_cached_key(store::revision_of);
        let mut releases = BTreeMap::new();
        for secret in &secrets {
            let Some((id, revision)) = identify(secret) else { continue };
            let key = (id.clone(), id.release_name().to_owned());
            let release = releases.entry(key).or_insert_with(|| ListedRelease {
                id,
                last_revision: revision,
                deployed_revision: None,
                created: metadata(secret, "creationTimestamp").unwrap_or_default().to_owned(),
            });
            release.last_revision = revision;
            if label(secret, "status") == Some(ReleaseStatus::Deployed.as_str()) {
                release.deployed_revision = Some(revision);
            }
        }
        Ok(releases.into_values().collect())
    }

    /// The namespaces that have a record, a saved state or hook values of any release. `None` if the Secrets fill more
    /// than this many pages.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn namespaces_with_records(
        &self,
        namespace: Option<&str>,
        pages: usize,
    ) -> Result<Option<BTreeSet<String>>, Error> {
        let resource = self.resolve(&store::core_kind("Secret")).await?;
        // Saved states and hook values have no labels.
        let selection =
            Selection { labels: "", metadata_only: true, managed_fields: false, only: None, page: PAGE, pages };
        let listed = self.list_some(&resource, namespace, &selection).await?;
        let records = listed.objects.iter().filter(|it| {
            label(it, "owner") == Some("helm")
                || metadata(it, "name").is_some_and(|it| it.starts_with("sh.helm.release.v1."))
        });
        Ok(listed.whole.then(|| records.filter_map(|it| metadata(it, "namespace")).map(str::to_owned).collect()))
    }

    /// The record of one revision. `None` if there is none or it cannot be decoded.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn release_revision(&self, application: &ApplicationId, revision: u32) -> Result<Option<Record>, Error> {
        let Some(mut record) = self.stored_release(application, revision).await? else { return Ok(None) };
        self.place(&mut record).await?;
        Ok(Some(record))
    }
}

/// The application and the revision of a record. The instance label of a module is not a valid application name.
fn identify(secret: &Value) -> Option<(ApplicationId, u32)> {
    let id = ApplicationId::new(metadata(secret, "namespace")?, label(secret, INSTANCE_LABEL)?).ok()?;
    let release = label(secret, "name")?;
    let id = id.with_release(Some(release).filter(|it| *it != id.name())).ok()?;
    let revision = store::revision_of(secret)?;
    (metadata(secret, "name")? == codec::secret_name(&id, revision)).then_some((id, revision))
}
