//! Tells a workload that is rolling out from one that has lost its Pods.
//!
//! Health checks call both Progressing. Kubernetes does not help: only Deployments have a progress deadline, and it ends with
//! the rollout.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::health::{ApplicationHealth, INSPECT_TIP, ResourceHealth, Unhealthy};
use barbless_package::queue::Time;
use barbless_package::reason::Code;

/// How long a workload may go without progress after it was available.
const RECOVERY_DEADLINE: Duration = Duration::from_secs(60);
/// The same during a rollout that the apply did not wait for. This is the default `progressDeadlineSeconds`.
const ROLLOUT_DEADLINE: Duration = Duration::from_secs(600);

/// The workloads that lack ready Pods.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Availability {
    /// The workloads have not all been available since the last apply of this process.
    is_rolling_out: bool,
    /// By resource name.
    workloads: BTreeMap<String, Unavailable>,
}

#[derive(Debug, Clone, PartialEq)]
struct Unavailable {
    /// Any change of it counts as progress.
    health: ResourceHealth,
    /// `None` once it has passed.
    deadline: Option<Time>,
}

impl Availability {
    /// The state at `now`. No deadline runs during an apply, which has a timeout of its own.
    pub(super) fn next(&self, health: Option<&ApplicationHealth>, is_applying: bool, now: Time) -> Self {
        let Some(health) = health.filter(|_| !is_applying) else {
            return Self { is_rolling_out: self.is_rolling_out || is_applying, workloads: BTreeMap::new() };
        };
        let allowed = if self.is_rolling_out { ROLLOUT_DEADLINE } else { RECOVERY_DEADLINE };
        let workloads = BTreeMap::from_iter(crate::health::unavailable_workloads(health).map(|health| {
            let known = self.workloads.get(&health.resource).filter(|it| it.health == *health);
            let deadline = known.map_or(Some(now.after(allowed)), |it| it.deadline).filter(|at| now < *at);
            (health.resource.clone(), Unavailable { health: health.clone(), deadline })
        }));
        Self { is_rolling_out: self.is_rolling_out && !workloads.is_empty(), workloads }
    }

    /// The next deadline.
    pub(crate) fn wake(&self) -> Option<Time> {
        self.workloads.values().filter_map(|it| it.deadline).min()
    }

    /// Names the first workload whose deadline has passed.
    pub(crate) fn stalled(&self) -> Option<String> {
        let (name, _) = self.workloads.iter().find(|(_, it)| it.deadline.is_none())?;
        Some(format!("{name} has Pods that are not ready, and makes no progress"))
    }

    /// Refines what the health says with what only time can tell.
    pub(super) fn explain(&self, unhealthy: Unhealthy) -> Unhealthy {
        if !unhealthy.is_temporary {
            return unhealthy;
        }
        if let Some(message) = self.stalled() {
            return Unhealthy { reason: "Degraded", message, tip: Some(INSPECT_TIP), is_temporary: false, ..unhealthy };
        }
        match self.workloads.keys().next().filter(|_| unhealthy.reason == Code::Reconciling) {
            None => unhealthy,
            Some(_) if self.is_rolling_out => Unhealthy { tip: Some("a rollout is in progress"), ..unhealthy },
            // The check's own message speaks of a rollout.
            Some(name) => Unhealthy { message: format!("{name} has Pods that are not ready"), ..unhealthy },
        }
    }
}
