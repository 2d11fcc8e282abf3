//! Follows a Job or Pod that an earlier attempt has started as a Helm hook.

use barbless_package::hook::LabelSelector;
use barbless_package::identity::{Gvk, ObjectRef};
use futures::StreamExt as _;
use futures::stream::{BoxStream, select_all};
use serde_json::Value;

use super::waiter::{Verdict, outcome};
use crate::Cluster;
use crate::watch::{WatchEvent, WatchSpec};

fn is_running(hook: &Value) -> bool {
    matches!(outcome(hook), Verdict::Pending(_))
}

fn watch_of(hook: &ObjectRef) -> WatchSpec {
    WatchSpec { names: vec![hook.name.clone()], ..WatchSpec::all(hook.gvk.clone(), Some(hook.namespace.clone())) }
}

impl Cluster {
    /// Whether a hook may still run. One that cannot be read does.
    pub async fn is_hook_running(&self, hook: &ObjectRef) -> bool {
        self.get(hook).await.map_or(true, |live| live.as_ref().is_some_and(is_running))
    }

    /// Waits until a hook has ended or is gone.
    pub async fn hook_end(&self, hook: &ObjectRef) {
        let mut events = self.watch(watch_of(hook)).boxed();
        while let Some(event) = events.next().await {
            let has_ended = match event {
                WatchEvent::Synced(objects) => !objects.iter().any(|it| is_running(it)),
                WatchEvent::Applied(object) => !is_running(&object),
                WatchEvent::Deleted(_) => true,
                WatchEvent::Failed { .. } => false,
            };
            if has_ended {
                return;
            }
        }
    }

    /// Yields whenever a hook or one of its Pods may have changed.
    pub(super) fn hook_changes(&self, hook: &ObjectRef) -> BoxStream<'static, ()> {
        let pods = (hook.gvk.kind == "Job").then(|| {
            let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Pod".to_owned() };
            let match_labels = vec![("job-name".to_owned(), hook.name.clone())];
            let labels = Some(LabelSelector { match_labels, match_expressions: Vec::new() });
            WatchSpec { labels, ..WatchSpec::all(gvk, Some(hook.namespace.clone())) }
        });
        let watches = [watch_of(hook)].into_iter().chain(pods).map(|it| self.watch(it).boxed());
        select_all(watches).map(drop).boxed()
    }
}
