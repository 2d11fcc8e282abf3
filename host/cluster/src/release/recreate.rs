//! Recreates a missing object of a deployed revision, without a new revision.

use barbless_package::identity::ApplicationId;
use barbless_release::release::prune_protection::PruneProtection;
use barbless_release::release::{Directives, ReleaseObject, ResourcePolicy};
use serde_json::Value;

use super::precondition::only_over;
use super::with_creator;
use crate::Cluster;
use crate::application::MANAGER;
use crate::error::Error;
use crate::request::Target;

impl Cluster {
    /// Creates an object unless one of its name exists, and returns whether it did.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn recreate_object(
        &self,
        application: &ApplicationId,
        object: &ReleaseObject,
        protection: &PruneProtection,
    ) -> Result<bool, Error> {
        let ReleaseObject { target, object, .. } = object;
        let directives = Directives::of(object);
        let resource = self.resolve(&target.gvk).await?;
        let at = Target { resource: &resource, object: target };
        if directives.resource_policies.contains(&ResourcePolicy::SkipCreate) || self.get_in(&at).await?.is_some() {
            return Ok(false);
        }
        let object = &*protection.annotated(object, None);
        let mut object = only_over(None, &with_creator(application, target, object, None));
        let replicas = directives.replicas_on_creation.filter(|_| object["spec"].is_object());
        if let Some(replicas) = replicas {
            object["spec"]["replicas"] = Value::from(replicas);
        }
        let created = match self.apply_in(&at, None, MANAGER, false, &object).await {
            // A conflict alone does not show that the name is taken: a ResourceQuota causes one too.
            Err(error) if error.is_lost_race() && self.get_in(&at).await?.is_some() => return Ok(false),
            created => created?,
        };
        if let Some(replicas) = replicas {
            self.hold_initial_replicas(&at, &created, replicas).await?;
        }
        Ok(true)
    }
}
