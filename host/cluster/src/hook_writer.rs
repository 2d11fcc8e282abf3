//! The way in which the operations of hooks reach the cluster.

use std::sync::Arc;

use barbless_domain::grant::policy::hook_manager;
use barbless_domain::identity::ApplicationId;
use barbless_domain::operation::{Operation, OperationResult};

use crate::{Cluster, ForeseenOperation, Jq, WriteCheck};

/// Internal. Applies the operations of one application's hooks. It cannot be built without a check.
#[derive(Debug)]
pub struct HookWriter {
    cluster: Cluster,
    application: ApplicationId,
}

impl HookWriter {
    /// A writer whose every write passes `check`.
    #[must_use]
    pub fn new(cluster: &Cluster, application: &ApplicationId, check: Arc<dyn WriteCheck>) -> Self {
        Self { cluster: cluster.with_write_check(check), application: application.clone() }
    }

    /// See [`Cluster::perform`].
    pub async fn apply(&self, operation: &Operation, jq: &dyn Jq) -> OperationResult {
        self.cluster.perform(&self.application, &hook_manager(&self.application), operation, jq).await
    }

    /// See [`Cluster::foresee_operation`].
    pub async fn foresee(&self, operation: &Operation, jq: &dyn Jq) -> ForeseenOperation {
        self.cluster.foresee_operation(&self.application, &hook_manager(&self.application), operation, jq).await
    }
}
