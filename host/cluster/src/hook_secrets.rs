//! Finds the Secrets that hooks have written. No record lists them.

use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use serde_json::Value;

use crate::former_marks::is_written_by_hooks;
use crate::request::metadata;
use crate::{Cluster, Error};

impl Cluster {
    /// The Secrets in the namespace of an application that have fields of its hooks, also under its `former` names.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn secrets_of_hooks(
        &self,
        application: &ApplicationId,
        former: &[ApplicationId],
    ) -> Result<Vec<Value>, Error> {
        let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Secret".to_owned() };
        let namespace = application.namespace();
        let mut secrets = Vec::new();
        for listed in self.metadata_of(&gvk, namespace).await? {
            if former.iter().chain([application]).any(|it| is_written_by_hooks(it, &listed)) {
                let name = metadata(&listed, "name").unwrap_or_default().to_owned();
                secrets.extend(self.get(&ObjectRef { gvk: gvk.clone(), namespace: namespace.to_owned(), name }).await?);
            }
        }
        Ok(secrets)
    }
}
