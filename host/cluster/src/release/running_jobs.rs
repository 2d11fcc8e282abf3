//! Waits for the Jobs of a release that a change would cut off. Those of Helm hooks are in `earlier_hooks`.

use barbless_package::identity::ObjectRef;
use barbless_release::release::{StepId, is_kept};
use serde_json::Value;

use super::pods::runs_container;
use super::waiter::Goal;
use super::{ReleaseError, Run, is_job, owner_before_deletion};
use crate::error::Error;
use crate::request::metadata;

impl Run<'_> {
    /// Waits for the end of a Job whose container runs.
    pub(super) async fn await_job(&self, step: StepId, target: &ObjectRef) -> Result<(), ReleaseError> {
        match Box::pin(self.running_job(target)).await? {
            Some(job) => self.await_end(step, target, &job).await,
            None => Ok(()),
        }
    }

    /// Waits for the end of a Job that the plan drops, unless it is left alone.
    pub(super) async fn await_dropped_job(&self, step: StepId, target: &ObjectRef) -> Result<(), ReleaseError> {
        let is_deleted = |job: &Value| {
            !is_kept(job) && owner_before_deletion(self.application(), &self.plan.marked, target, job).is_none()
        };
        match Box::pin(self.running_job(target)).await?.filter(is_deleted) {
            Some(job) => self.await_end(step, target, &job).await,
            None => Ok(()),
        }
    }

    /// A new Job may be a dropped one under another name, so it does not start beside any of them.
    pub(super) async fn await_dropped_jobs(&self, step: StepId) -> Result<(), ReleaseError> {
        for target in &self.plan.prune {
            self.await_dropped_job(step, target).await?;
        }
        Ok(())
    }

    async fn await_end(&self, step: StepId, target: &ObjectRef, job: &Value) -> Result<(), ReleaseError> {
        let uid = metadata(job, "uid").unwrap_or_default().to_owned();
        self.wait(step, target, Goal::Stopped { uid }).await
    }

    /// The live object, if it is a Job with a running container. An active Pod that cannot be read counts as one.
    pub(super) async fn running_job(&self, target: &ObjectRef) -> Result<Option<Value>, Error> {
        if !is_job(target) {
            return Ok(None);
        }
        let live = self.cluster.get(target).await?;
        let Some(job) = live.filter(|it| it["status"]["active"].as_u64() > Some(0)) else { return Ok(None) };
        let pods = self.cluster.pods_of(target, metadata(&job, "uid").unwrap_or_default()).await;
        Ok(pods.ok().is_none_or(|it| it.iter().any(runs_container)).then_some(job))
    }
}
