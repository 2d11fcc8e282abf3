//! Finds the other Application that already has a release name. Creating the first record is what claims a name.

use barbless_domain::grant::INSTANCE_LABEL;
use barbless_domain::identity::ApplicationId;

use super::{store, suspended};
use crate::Cluster;
use crate::error::Error;
use crate::request::label;

impl Cluster {
    /// Internal. The name of another Application that has records or a saved state under this application's release name.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    #[doc(hidden)]
    pub async fn release_claimant(&self, application: &ApplicationId) -> Result<Option<String>, Error> {
        if application.is_module() {
            return Ok(None);
        }
        let resource = self.resolve(&store::core_kind("Secret")).await?;
        let records =
            self.list_in(&resource, Some(application.namespace()), &store::anybodys(application), true).await?;
        let mut owners = records.iter().filter_map(|it| label(it, INSTANCE_LABEL));
        if let Some(other) =
            owners.find(|it| *it != application.name() && !it.starts_with(ApplicationId::MODULE_PREFIX))
        {
            return Ok(Some(other.to_owned()));
        }
        let saved = self.get(&suspended::secret_ref(application)).await?;
        Ok(saved.and_then(|it| suspended::saved_by_other(application, &it).map(str::to_owned)))
    }
}
