//! Finds out who else has a release name. Creating the first record is what claims a name.

use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::ApplicationId;
use barbless_release::application::OtherOwner;
use barbless_release::release::ReleaseStatus;

use super::{Record, ReleaseStore, rename, suspended};
use crate::error::Error;
use crate::request::label;

impl Record {
    /// Who has the release of these records, if the application has not adopted it yet.
    #[must_use]
    pub fn unadopted_owner(history: &[Self]) -> Option<OtherOwner> {
        if !Self::former_applications(&history.last()?.application, history).is_empty() {
            return Some(OtherOwner::OtherApplication);
        }
        // An uninstall that has begun is finished: half a release is of no use to its owner.
        let current = Self::awaiting_adoption(history).filter(|it| it.status != ReleaseStatus::Uninstalling)?;
        Some(if current.is_standalone() { OtherOwner::CommandLine } else { OtherOwner::Helm })
    }
}

impl ReleaseStore<'_> {
    /// Who has the release of an application with this history, unless it is the application itself or nobody.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn other_release_owner(
        &self,
        application: &ApplicationId,
        history: &[Record],
    ) -> Result<Option<OtherOwner>, Error> {
        if !history.is_empty() {
            return Ok(Record::unadopted_owner(history));
        }
        if self.release_claimant(application).await?.is_some() {
            return Ok(Some(OtherOwner::OtherApplication));
        }
        let stored = self.stored_anywhere(application).await?;
        Ok(stored.iter().any(|it| !it.ours && it.record.is_some()).then_some(OtherOwner::Helm))
    }

    /// The name of another Application that has records or a saved state under this application's release name.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn release_claimant(&self, application: &ApplicationId) -> Result<Option<String>, Error> {
        if application.is_module() {
            return Ok(None);
        }
        let records = self.record_secrets(application).await?;
        let mut owners = records.iter().filter_map(|it| label(it, INSTANCE_LABEL));
        if let Some(other) =
            owners.find(|it| *it != application.name() && !it.starts_with(ApplicationId::MODULE_PREFIX))
        {
            return Ok(Some(other.to_owned()));
        }
        let saved = self.saved_state_secret(application).await?;
        let Some(name) = saved.as_ref().and_then(|it| suspended::saved_by_other(application, it)) else {
            return Ok(None);
        };
        // A state whose Application and PVCs are gone only waits for the garbage collector.
        let is_abandoned = match rename::namesake(application, name) {
            Some(other) => {
                matches!(self.suspended_release(&other).await, Ok(None))
                    && !self.cluster.application_exists(&other).await?
            }
            None => false,
        };
        Ok((!is_abandoned).then(|| name.to_owned()))
    }
}
