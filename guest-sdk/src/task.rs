//! The work that a run is a part of, and Jobs that run once for it.

use std::time::Duration;

use serde::Serialize;
use serde_json::Value;

pub(crate) use crate::bindings::run_inputs::barbless::hooks::task::Identity as TaskIdentity;
use crate::clock::Timestamp;
use crate::{Context, Error, Result, host};

/// The name of a Job is also a label of its Pods, and gets a hyphen and the ID.
const NAME_MAX: usize = 63 - 17;
const TTL_SECONDS_MIN: u64 = 3600;
const POLL: Duration = Duration::from_secs(2);

/// A change of an application, a request for an action, or one time of a schedule.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Task {
    /// The same after "not yet", a retry and a restart of the operator. It is valid in the name of an object.
    pub id: String,
    /// When it started.
    pub start_time: Timestamp,
}

impl Context {
    /// What this run is a part of.
    ///
    /// # Errors
    /// `WrongStage` for a module, and in a run for events, synchronization, readiness or `after_render`.
    pub fn task(&self) -> Result<Task> {
        let TaskIdentity { id, start_unix_ms } = host::task().ok_or_else(|| {
            Error::new("WrongStage", "only an application's lifecycle, action and schedule runs have a task")
        })?;
        Ok(Task { id, start_time: Timestamp::from_unix_ms(start_unix_ms) })
    }

    /// Runs a Job once for this [task](Self::task), whose ID is appended to its name, and returns when it has succeeded. The
    /// package needs `watch` and `create` on Jobs.
    ///
    /// # Errors
    /// ["Not yet"](Error::not_yet) until the Job has ended, so pass the error on with `?`. `JobFailed` if it has failed.
    ///
    /// ```
    /// use barbless_sdk::prelude::*;
    ///
    /// #[hook(before_apply)]
    /// fn backup(ctx: &mut Context) -> Result<()> {
    ///     ctx.run_job(&json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "backup"}}))
    /// }
    ///
    /// let outcome = TestContext::builder().task("4f1c").run(backup);
    /// assert!(outcome.is_waiting());
    /// assert_eq!(outcome.carried_out()[0].object()["metadata"]["name"], "backup-4f1c");
    /// ```
    pub fn run_job<T: Serialize + ?Sized>(&self, job: &T) -> Result<()> {
        let mut job = serde_json::to_value(job)?;
        let prefix = job["metadata"]["name"].as_str().filter(|it| job["kind"] == "Job" && it.len() <= NAME_MAX);
        let prefix = prefix.ok_or_else(|| {
            Error::new("ObjectInvalid", format!("run_job needs a Job with a name of up to {NAME_MAX} characters"))
        })?;
        let name = format!("{prefix}-{}", self.task()?.id);
        if job["spec"]["ttlSecondsAfterFinished"].as_u64().is_some_and(|it| it < TTL_SECONDS_MIN) {
            let message =
                format!("a deleted Job would run again, so ttlSecondsAfterFinished must be at least {TTL_SECONDS_MIN}");
            return Err(Error::new("ObjectInvalid", message));
        }
        let waiting = Error::not_yet(format!("Job {name} has not finished"), POLL);
        let Some(live) = host::job(&name).map_err(|why| Error::new("ClusterReadFailed", why))? else {
            job["metadata"]["name"] = name.into();
            self.patches().create_if_not_exists(&job)?;
            return Err(waiting);
        };
        let live: Value = serde_json::from_str(&live)?;
        let condition = |kind: &str| {
            live["status"]["conditions"].as_array()?.iter().find(|it| it["type"] == kind && it["status"] == "True")
        };
        if let Some(failed) = condition("Failed") {
            let message = format!("Job {name} has failed: {}", failed["message"].as_str().unwrap_or_default());
            return Err(Error::new("JobFailed", message)
                .hint("read its log; then request the action again, or delete the Job to let a retry start it"));
        }
        condition("Complete").map(drop).ok_or(waiting)
    }
}
