//! Requests backups as a user would, and lets their Jobs run for a while.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::super::cluster::{APPLICATIONS, ModelCluster};
use super::super::process::ModelOperator;
use super::super::runner::Violation;
use super::{NOISE, TRUE_SUCCESS};

const JOBS: &str = "/apis/batch/v1/namespaces/default/jobs";
const DURATION: Duration = Duration::from_secs(6);

#[derive(Default)]
pub(super) struct Backups {
    /// The IDs of the requests without a result, and when the Job of each was first seen.
    open: BTreeMap<String, Option<Instant>>,
    accepted: usize,
}

impl Backups {
    pub(super) fn are_done(&self) -> bool {
        self.open.is_empty()
    }

    /// Whether the Job of a request is known to be unfinished.
    pub(super) fn is_running(&self) -> bool {
        self.open.values().flatten().any(|it| it.elapsed() < DURATION)
    }

    /// Whether the operator has accepted it. No fault may be set, so that this is known.
    pub(super) async fn request(&mut self, operator: &ModelOperator, is_forced: bool) -> bool {
        let request = json!({"step": "prepare", "action": "backup", "force": is_forced});
        let Some(prepared) = operator.serve_action(request).await else {
            return false;
        };
        operator.serve_action(json!({"step": "start", "id": prepared["id"]})).await;
        self.open.insert(prepared["id"].as_str().unwrap().to_owned(), None);
        self.accepted += 1;
        true
    }

    pub(super) async fn advance(&mut self, cluster: &ModelCluster) -> Result<(), Violation> {
        if self.accepted == 0 {
            return Ok(());
        }
        let application = cluster.send("GET", &format!("{APPLICATIONS}/app"), &json!({})).await;
        let jobs = cluster.send("GET", JOBS, &json!({})).await;
        let jobs = Vec::from_iter(items(&jobs["items"]).filter(|it| it["metadata"]["name"] != "migrate"));
        if jobs.len() > self.accepted {
            return Err(Violation::new(NOISE, format!("{} requests have led to {} Jobs", self.accepted, jobs.len())));
        }
        for (id, seen_at) in std::mem::take(&mut self.open) {
            let name = format!("backup-{id}");
            let job = jobs.iter().find(|it| it["metadata"]["name"] == name);
            let status = items(&application["status"]["actions"]).find(|it| it["id"] == id).unwrap_or(&Value::Null);
            match status["phase"].as_str() {
                Some("Succeeded") if job.is_some_and(|it| it["status"]["succeeded"] == 1) => continue,
                Some("Succeeded") => return Err(Violation::new(TRUE_SUCCESS, format!("Job {name} has not succeeded"))),
                Some("Failed") => return Err(Violation::new(NOISE, status.to_string())),
                _ => {}
            }
            if seen_at.is_some_and(|it| it.elapsed() >= DURATION) {
                let patch = json!({"spec": {"suspend": false}});
                cluster.send("PATCH", &format!("{JOBS}/{name}"), &patch).await;
            }
            self.open.insert(id, seen_at.or(job.map(|_| Instant::now())));
        }
        Ok(())
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
