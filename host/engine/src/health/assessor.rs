//! Runs the check of an object without holding up the async runtime or other applications.
//!
//! A custom check takes microseconds, so it first runs in the fast lane with a short deadline. One that misses it runs
//! again, with its whole deadline, in the slow lane, where it waits only for others of its sort.

use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use barbless_health::{
    Checks, Compatibility, Custom, Evaluation, Health, Limits, Member, ScriptError, Selected, Verdict,
};
use barbless_sandbox::{AssessedStatus, Prepared};
use serde_json::Value;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Semaphore;
use tokio::task::AbortHandle;

use super::{Assessed, HealthChecks, files};
use crate::report::{Report, chain};

#[cfg(test)]
mod tests;

/// Checks in the fast lane at a time. Each needs an interpreter state.
const FAST_CHECKS: usize = 2;
const FAST_DEADLINE: Duration = Duration::from_millis(20);
/// How long after its deadline a check that has not stopped loses its place in a lane.
const OVERRUN: Duration = Duration::from_secs(5);

/// Only its blocking threads are used. Those of the main runtime would keep the process from ending while a check overruns.
static THREADS: LazyLock<Runtime> = LazyLock::new(|| {
    let built = Builder::new_current_thread().thread_name("health-check").thread_stack_size(8 << 20).build();
    built.expect("a runtime without I/O asks the system for nothing")
});

/// A component that exports `assess-health`, with its path.
pub type Component<'a> = (&'a str, &'a Prepared);

/// The health checks of a process. A clone is cheap and shares them; the default has the built-in ones alone.
#[derive(Debug, Clone)]
pub struct Assessor(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    checks: Checks,
    limits: Limits,
    fast: Arc<Semaphore>,
    slow: Arc<Semaphore>,
    overrun: Duration,
    /// Checks that were given up on and still occupy a thread. They are not started again before they have ended.
    overrunning: Mutex<Vec<(Arc<Custom>, AbortHandle)>>,
}

impl Default for Assessor {
    fn default() -> Self {
        Self::new(Checks::default(), Limits::default(), OVERRUN)
    }
}

impl Assessor {
    /// Reads and compiles the checks that the arguments name.
    ///
    /// # Errors
    /// If a file cannot be read, or a key or a check is malformed.
    pub fn load(args: &HealthChecks) -> Result<Self, Report> {
        let usual = Limits::default();
        let limits = Limits {
            deadline: args.health_timeout.unwrap_or(usual.deadline),
            memory_bytes: args.health_memory_mib.map_or(usual.memory_bytes, |mib| usize::from(mib) << 20),
        };
        Ok(Self::new(files::checks(args)?, limits, OVERRUN))
    }

    fn new(checks: Checks, limits: Limits, overrun: Duration) -> Self {
        let [fast, slow] = [FAST_CHECKS, 1].map(|places| Arc::new(Semaphore::new(places)));
        Self(Arc::new(Inner { checks, limits, fast, slow, overrun, overrunning: Mutex::default() }))
    }

    pub fn compatibility(&self) -> Compatibility {
        self.0.checks.compatibility()
    }

    /// Whether a check is known to exist for the kind of this object. Components do not declare their kinds.
    pub fn covers(&self, object: &Value) -> bool {
        self.0.checks.covers(object)
    }

    /// Whether components are asked about this object. What others put into a Secret is not for a package to read
    /// without a grant.
    pub(crate) fn is_for_components(object: &Value) -> bool {
        !(object["apiVersion"] == "v1" && object["kind"] == "Secret")
    }

    /// What it means that this rendered object is not in the cluster: nothing, if its kind has no check.
    pub async fn absent(&self, rendered: &Value, components: &[Component<'_>]) -> Assessed {
        if self.covers(rendered) || ask(components, rendered).await.is_some() {
            Assessed::absent(rendered)
        } else {
            Assessed::unchecked(Member::live(rendered, None))
        }
    }

    /// Judges an object that is in the cluster. A check that fails gives Unknown, with the reason.
    pub async fn assess(&self, object: &Arc<Value>, components: &[Component<'_>]) -> Assessed {
        let (is_transient, health, check) = match self.0.checks.select(object) {
            Selected::Deleting(health) => (false, Some(health), "built-in"),
            Selected::Custom(check) => {
                let evaluation = self.evaluate(check, object).await;
                (evaluation.is_transient(), evaluation.into_health(), check.origin.as_str())
            }
            Selected::Fallback => match ask(components, object).await {
                Some((Ok(health), path)) => (false, Some(health), path),
                Some((Err(why), path)) => (true, Some(Health::new(Verdict::Unknown, why)), path),
                None => self.0.checks.fallback(object).map_or((false, None, ""), |(it, by)| (false, Some(it), by)),
            },
        };
        Assessed { member: Member::live(object, health), check: check.into(), is_transient }
    }

    async fn evaluate(&self, check: &Arc<Custom>, object: &Arc<Value>) -> Evaluation {
        let deadline = self.0.limits.deadline;
        let first = self.in_lane(&self.0.fast, deadline.min(FAST_DEADLINE), check, object).await;
        match first.answer {
            Err(ScriptError::Deadline) => self.in_lane(&self.0.slow, deadline, check, object).await,
            _ => first,
        }
    }

    async fn in_lane(
        &self,
        lane: &Arc<Semaphore>,
        deadline: Duration,
        check: &Arc<Custom>,
        object: &Arc<Value>,
    ) -> Evaluation {
        let failed = |error| Evaluation { answer: Err(error), read_clock: false };
        let place = Arc::clone(lane).acquire_owned().await;
        if self.0.overrunning().iter().any(|(other, _)| Arc::ptr_eq(other, check)) {
            return failed(ScriptError::Deadline);
        }
        let (limits, now) = (Limits { deadline, ..self.0.limits }, jiff::Timestamp::now().as_second());
        let (running, object) = (Arc::clone(check), Arc::clone(object));
        let mut thread = THREADS.spawn_blocking(move || running.program.evaluate(&object, now, limits));
        let (inner, check) = (Arc::clone(&self.0), Arc::clone(check));
        // A task of its own, so that the place stays taken if the caller leaves.
        let supervised = tokio::spawn(async move {
            let _place = place;
            let ended = tokio::time::timeout(deadline.saturating_add(inner.overrun), &mut thread).await;
            ended.unwrap_or_else(|_| {
                tracing::warn!(
                    check = check.origin,
                    "a health check exceeded its deadline; it is disabled until it returns"
                );
                inner.overrunning().push((check, thread.abort_handle()));
                Ok(failed(ScriptError::Deadline))
            })
        });
        supervised
            .await
            .flatten()
            .unwrap_or_else(|error| failed(ScriptError::Failed(format!("the host failed: {error}"))))
    }
}

impl Inner {
    fn overrunning(&self) -> MutexGuard<'_, Vec<(Arc<Custom>, AbortHandle)>> {
        let mut checks = self.overrunning.lock().unwrap_or_else(PoisonError::into_inner);
        checks.retain(|(_, thread)| !thread.is_finished());
        checks
    }
}

/// The answer of the first component that has an opinion or fails, and its path.
async fn ask<'a>(components: &[Component<'a>], object: &Value) -> Option<(Result<Health, String>, &'a str)> {
    if !Assessor::is_for_components(object) {
        return None;
    }
    for (path, prepared) in components {
        if let Some(answer) = Box::pin(prepared.assess_health(object)).await.answer.transpose() {
            let answer = answer.map(|health| Health::new(verdict(health.status), health.message));
            return Some((answer.map_err(|error| chain(&error)), path));
        }
    }
    None
}

fn verdict(status: AssessedStatus) -> Verdict {
    match status {
        AssessedStatus::Healthy => Verdict::Healthy,
        AssessedStatus::Suspended => Verdict::Suspended,
        AssessedStatus::Progressing => Verdict::Progressing,
        AssessedStatus::Missing => Verdict::Missing,
        AssessedStatus::Degraded => Verdict::Degraded,
        AssessedStatus::Unknown => Verdict::Unknown,
    }
}
