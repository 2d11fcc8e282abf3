//! Asks the containers of a failed hook what they said last.
//!
//! That goes only to the log of this process. A failure is copied into the status and into Events, whose readers need no access
//! to container logs.

use barbless_package::identity::{Gvk, ObjectRef};
use barbless_release::release::{last_words, shows_output_of_failure, speakers};
use serde_json::Value;

use super::Run;
use super::pods::troubles;
use crate::error::Error;
use crate::limits::OUTPUT_WAIT;
use crate::request::metadata;

impl Run<'_> {
    /// Logs what the containers of a failed hook said last, if its author asks for that. `uid` is that of the object that was
    /// applied.
    pub(super) async fn log_output_of(&self, hook: &Value, target: &ObjectRef, uid: &str) {
        if !shows_output_of_failure(hook) {
            return;
        }
        let asking = async {
            for speaker in speakers(&self.cluster.pods_of(target, uid).await?) {
                let output =
                    self.cluster.container_log(&target.namespace, &speaker.pod, &speaker.container, false).await?;
                if let Some(words) = last_words(&output) {
                    tracing::warn!("{target}: Pod {}, container {} logged: {words}", speaker.pod, speaker.container);
                }
            }
            Ok::<(), Error>(())
        };
        match tokio::time::timeout(OUTPUT_WAIT, asking).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!("{target}: its container logs cannot be read: {}", error.chain()),
            Err(_) => tracing::warn!("{target}: its container logs could not be read in time"),
        }
    }

    /// What is wrong with the Pods of a hook that failed, as a part of a message; empty if that cannot be told.
    pub(super) async fn trouble_of(&self, target: &ObjectRef, uid: &str) -> String {
        let pods = tokio::time::timeout(OUTPUT_WAIT, self.cluster.pods_of(target, uid)).await;
        let found = pods.into_iter().flatten().flatten().flat_map(|pod| troubles(target, &pod)).next();
        found.map(|trouble| format!(" ({trouble})")).unwrap_or_default()
    }
}

impl crate::Cluster {
    /// The Pods that a hook has made, or is. Others are none of its business, whatever labels they have.
    pub(super) async fn pods_of(&self, target: &ObjectRef, uid: &str) -> Result<Vec<Value>, Error> {
        if target.gvk.kind == "Pod" {
            let pod = self.get(target).await?;
            return Ok(pod.into_iter().filter(|pod| metadata(pod, "uid") == Some(uid)).collect());
        }
        let kind = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Pod".to_owned() };
        let selector = format!("job-name={}", target.name);
        let mut pods = self.list(&kind, Some(&target.namespace), &selector).await?;
        let is_owner = |owner: &Value| owner.get("uid").and_then(Value::as_str) == Some(uid);
        pods.retain(|pod| {
            let owners = pod.pointer("/metadata/ownerReferences").and_then(Value::as_array);
            owners.is_some_and(|owners| owners.iter().any(is_owner))
        });
        Ok(pods)
    }
}
