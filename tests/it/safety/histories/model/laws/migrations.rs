//! Lets each migration Job run for a while, and notices one that is deleted before its end.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::super::cluster::{ModelCluster, collection};
use super::super::runner::Violation;

const JOB: &str = "/apis/batch/v1/namespaces/default/jobs/migrate";
const DURATION: Duration = Duration::from_secs(12);

#[derive(Clone, Copy, Default, PartialEq)]
pub(super) enum Ending {
    #[default]
    Success,
    /// It runs until the password exists.
    NeedsSecret,
    /// It runs until it gets another ending.
    Never,
    Failure,
    /// Its Pod never gets an image, so it does not count as running.
    NoImage,
}

#[derive(Default)]
pub(super) struct Migrations {
    /// How the running Job ends, or else the next.
    pub(super) ending: Ending,
    /// The version, word and tenant of each Job that has started.
    pub(super) started: Vec<String>,
    /// The word of each Job that has succeeded.
    pub(super) passed_words: Vec<String>,
    uid: Value,
    ends_at: Option<Instant>,
}

impl Migrations {
    pub(super) fn is_running(&self) -> bool {
        self.ends_at.is_some()
    }

    pub(super) fn exists(&self) -> bool {
        !self.uid.is_null()
    }

    pub(super) async fn advance(&mut self, cluster: &ModelCluster) -> Result<(), Violation> {
        let metadata = cluster.send("GET", JOB, &json!({})).await["metadata"].clone();
        if metadata["uid"] != self.uid {
            if self.is_running() {
                return Err(Violation::new(super::NOISE, format!("the last of {:?} was cut off", self.started)));
            }
            self.uid = metadata["uid"].clone();
            if let Some(state) = metadata["annotations"]["state"].as_str() {
                self.started.push(state.to_owned());
                self.ends_at = Some(Instant::now() + DURATION);
            }
        }
        if self.ending == Ending::Never {
            return Ok(());
        }
        let secret = format!("{}/login", collection("Secret"));
        if self.ending == Ending::NeedsSecret && cluster.send("GET", &secret, &json!({})).await.is_null() {
            return Ok(());
        }
        if self.ends_at.take_if(|at| self.ending == Ending::NoImage || *at <= Instant::now()).is_some() {
            let run = match std::mem::take(&mut self.ending) {
                Ending::Success | Ending::NeedsSecret | Ending::Never => None,
                Ending::Failure => Some("fail"),
                Ending::NoImage => Some("image-pull"),
            };
            let word = self.started.last().and_then(|it| it.split(' ').nth(1));
            self.passed_words.extend(word.filter(|_| run.is_none()).map(str::to_owned));
            let patch = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": run}}});
            cluster.send("PATCH", JOB, &patch).await;
        }
        Ok(())
    }
}
