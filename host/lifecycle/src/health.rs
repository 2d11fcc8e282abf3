//! The health of an application as its status shows it, and what that means for its conditions.
//!
//! The verdicts come from the health crate, in Argo CD's words. No step of the pipeline waits for them.

#[doc(inline)]
pub use barbless_api::health::{ApplicationHealth, ResourceHealth};

use barbless_package::reason::Code;

/// The tip for an object that is not healthy.
pub const INSPECT_TIP: &str = "`barbless why` shows the cause";
/// The kinds that are Progressing while they lack ready Pods. Others, such as a running CronJob, may be so in normal operation.
const WORKLOADS: [&str; 4] = ["apps/Deployment:", "apps/StatefulSet:", "apps/DaemonSet:", "apps/ReplicaSet:"];

/// Why `Scaled` does not hold.
pub(crate) struct Unhealthy {
    /// Of the condition: False or Unknown.
    pub(crate) status: &'static str,
    pub(crate) reason: &'static str,
    pub(crate) message: String,
    pub(crate) tip: Option<&'static str>,
    /// It is expected to end without anybody's help.
    pub(crate) is_temporary: bool,
}

pub(crate) fn unavailable_workloads(health: &ApplicationHealth) -> impl Iterator<Item = &ResourceHealth> {
    let is_workload = |it: &ResourceHealth| WORKLOADS.iter().any(|kind| it.resource.starts_with(kind));
    health.resources.iter().filter(move |it| it.status == "Progressing" && is_workload(it))
}

pub(crate) fn unhealthy(health: &ApplicationHealth) -> Option<Unhealthy> {
    let (status, reason, is_temporary, tip) = match health.status.as_str() {
        // What is suspended is as somebody wants it.
        "Healthy" | "Suspended" => return None,
        "Progressing" => ("False", "Reconciling", true, Some(INSPECT_TIP)),
        "Missing" => {
            ("False", Code::ResourceMissing.as_str(), true, Some("deleted objects are restored, except in maintenance"))
        }
        "Degraded" => ("False", "Degraded", false, None),
        _ => ("Unknown", Code::HealthUnknown.as_str(), false, Some("status.health names the check of each resource")),
    };
    let first = health.resources.iter().find(|it| it.status == health.status).filter(|it| !it.message.is_empty());
    let message = first.map_or_else(|| health.message.clone(), |it| format!("{}: {}", health.message, it.message));
    Some(Unhealthy { status, reason, message, tip, is_temporary })
}
