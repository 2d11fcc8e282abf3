//! Gives the Job of a Helm hook its `ttlSecondsAfterFinished`, once the release record has its result.

use barbless_release::release::hook_journal::{HookJournal, JournalEntry};
use serde_json::json;

use super::waiter::{Verdict, outcome};
use crate::Cluster;
use crate::error::Error;
use crate::request::{Target, metadata};

impl Cluster {
    /// Lets each Job expire whose result this stored journal has.
    pub(super) async fn let_recorded_hooks_expire(&self, stored: &HookJournal, manager: &str) {
        let has_failed = |run: &JournalEntry| stored.failures.as_ref().is_some_and(|it| it.target == run.target);
        for run in stored.runs.iter().filter(|it| it.has_succeeded || has_failed(it)) {
            self.let_expire(run, manager, |uid| stored.has_result(run, uid)).await;
        }
    }

    /// Does that for a Job that has ended, if `is_settled` holds for its UID. After an error the Job stays, which harms nothing.
    pub(super) async fn let_expire(&self, run: &JournalEntry, manager: &str, is_settled: impl Fn(&str) -> bool + Sync) {
        let Some(seconds) = run.ttl_seconds else { return };
        let patched = async {
            let Some(live) = self.get(&run.target).await? else { return Ok(()) };
            let uid = metadata(&live, "uid").unwrap_or_default();
            let has_ended = !matches!(outcome(&live), Verdict::Pending(_));
            if has_ended && live["spec"]["ttlSecondsAfterFinished"].is_null() && is_settled(uid) {
                let resource = self.resolve(&run.target.gvk).await?;
                let patch = json!({"metadata": {"uid": uid}, "spec": {"ttlSecondsAfterFinished": seconds}});
                self.merge_in(&Target { resource: &resource, object: &run.target }, manager, &patch).await?;
            }
            Ok::<_, Error>(())
        };
        if let Err(error) = Box::pin(patched).await {
            tracing::warn!(hook = %run.target, error = error.chain(), "cannot set the time to live of a finished hook");
        }
    }
}
