//! The way in which the operations of hooks reach the cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_domain::gate::AdmittedOperations;
use barbless_domain::grant::policy::hook_manager;
use barbless_domain::identity::{ApplicationId, ObjectRef};
use barbless_domain::operation::{Operation, OperationResult};
use barbless_domain::release::access::ReleaseAccess;

use crate::release::DataLossFinder;
use crate::{Cluster, ForeseenOperation, Jq, WriteCheck};

/// Internal. Applies the operations of one application's hooks. It cannot be built without a check.
#[derive(Debug)]
pub struct HookWriter {
    cluster: Cluster,
    application: ApplicationId,
}

impl HookWriter {
    /// A writer whose every write passes `check`. `access` protects a release that the application has not adopted.
    #[must_use]
    pub fn new(
        cluster: &Cluster,
        application: &ApplicationId,
        access: ReleaseAccess,
        check: Arc<dyn WriteCheck>,
    ) -> Self {
        let cluster = Cluster { release_access: access, ..cluster.with_write_check(check) };
        Self { cluster, application: application.clone() }
    }

    /// The objects with data that these operations would delete, with their UIDs. An operation that cannot be examined yet,
    /// for example because it depends on an earlier one, is left to [`Self::apply`].
    pub async fn endangered_by(&self, operations: &[Operation], jq: &dyn Jq) -> BTreeMap<ObjectRef, String> {
        let mut finder = DataLossFinder::new(&self.cluster, &self.application);
        let mut found = BTreeMap::new();
        for operation in operations {
            found.extend(Box::pin(finder.endangered_by(operation, jq)).await.unwrap_or_default());
        }
        found
    }

    /// See [`Cluster::perform`]. It fails if it would delete data that was not admitted, or if that cannot be found out.
    pub async fn apply(&self, operation: &Operation, jq: &dyn Jq, admitted: &AdmittedOperations) -> OperationResult {
        if admitted.is_restricted() {
            let mut finder = DataLossFinder::new(&self.cluster, &self.application);
            let deleted = Box::pin(finder.endangered_by(operation, jq)).await;
            if let Err(failure) = deleted.and_then(|it| admitted.check(&it)) {
                return OperationResult::Failed { reason: failure.reason, message: failure.message };
            }
        }
        self.cluster.perform(&self.application, &hook_manager(&self.application), operation, jq).await
    }

    /// See [`Cluster::foresee_operation`].
    pub async fn foresee(&self, operation: &Operation, jq: &dyn Jq) -> ForeseenOperation {
        self.cluster.foresee_operation(&self.application, &hook_manager(&self.application), operation, jq).await
    }
}
