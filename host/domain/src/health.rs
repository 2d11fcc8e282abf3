//! The health of an application as its status shows it, and what that means for its conditions.
//!
//! The verdicts come from the health crate, in Argo CD's words. No step of the pipeline waits for them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::reason::Code;

/// The tip for an object that is not healthy.
#[doc(hidden)]
pub const INSPECT_TIP: &str = "`barbless why` shows the cause";
/// The kinds that are Progressing while they lack ready Pods. Others, such as a running CronJob, may be so in normal operation.
const WORKLOADS: [&str; 4] = ["apps/Deployment:", "apps/StatefulSet:", "apps/DaemonSet:", "apps/ReplicaSet:"];

/// `status.health`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ApplicationHealth {
    /// Healthy, Suspended, Progressing, Missing, Degraded or Unknown: that of the worst resource.
    pub status: String,
    /// Which resources cause it.
    pub message: String,
    /// How many resources have each status.
    // Server-side apply turns a map that has become empty into null, which the schema refuses.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub counts: BTreeMap<String, u32>,
    /// The resources that have a status, worst first; at most [`crate::limits::HEALTH_RESOURCES`].
    pub resources: Vec<ResourceHealth>,
}

/// The health of one resource.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ResourceHealth {
    /// `{group/}{Kind}:{namespace/}{name}`.
    pub resource: String,
    /// Its verdict.
    pub status: String,
    /// What the verdict rests on.
    pub message: String,
    /// The check that gave it; empty if none has run.
    pub check: String,
}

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

impl ApplicationHealth {
    pub(crate) fn unavailable_workloads(&self) -> impl Iterator<Item = &ResourceHealth> {
        let is_workload = |it: &ResourceHealth| WORKLOADS.iter().any(|kind| it.resource.starts_with(kind));
        self.resources.iter().filter(move |it| it.status == "Progressing" && is_workload(it))
    }

    pub(crate) fn unhealthy(&self) -> Option<Unhealthy> {
        let (status, reason, is_temporary, tip) = match self.status.as_str() {
            // What is suspended is as somebody wants it.
            "Healthy" | "Suspended" => return None,
            "Progressing" => ("False", "Reconciling", true, Some(INSPECT_TIP)),
            "Missing" => (
                "False",
                Code::ResourceMissing.as_str(),
                true,
                Some("deleted objects are restored, except in maintenance"),
            ),
            "Degraded" => ("False", "Degraded", false, None),
            _ => {
                ("Unknown", Code::HealthUnknown.as_str(), false, Some("status.health names the check of each resource"))
            }
        };
        let first = self.resources.iter().find(|it| it.status == self.status).filter(|it| !it.message.is_empty());
        let message = first.map_or_else(|| self.message.clone(), |it| format!("{}: {}", self.message, it.message));
        Some(Unhealthy { status, reason, message, tip, is_temporary })
    }
}
