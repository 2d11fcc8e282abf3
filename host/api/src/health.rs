//! `status.health` of an Application.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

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
    /// The resources that have a status, worst first. Long lists are truncated.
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
