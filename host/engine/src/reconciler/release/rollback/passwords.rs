//! Reads what decides whether a rollback would put back a replaced password.

use std::collections::BTreeMap;

use barbless_cluster::{Cluster, Record};
use barbless_domain::event::{Answer, Failure};
use barbless_domain::reason::Code;
use barbless_domain::release::hook_journal::ObjectStage;
use barbless_domain::release::retired::{Contents, LaterRevision, Rollback};
use barbless_domain::release::{HookEvent, ReleaseStatus};
use serde_json::Value;

use super::inherited_identity;
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::release::generated;

/// Checks an automatic rollback before it is requested.
///
/// # Errors
/// If it would put back a replaced password, or an object cannot be read.
pub async fn check_automatic_rollback(cluster: &Cluster, history: &[Record], revision: u32) -> Result<(), Failure> {
    match check(cluster, history, revision, Vec::new(), None).await {
        Err(Answer::Refused(failure) | Answer::Failed(failure)) => Err(failure),
        _ => Ok(()),
    }
}

/// See [`Rollback`] for `kept` and `requested`.
pub(super) async fn check(
    cluster: &Cluster,
    history: &[Record],
    revision: u32,
    mut kept: Vec<String>,
    requested: Option<&Value>,
) -> Result<(), Answer> {
    let Some(target) = history.iter().find(|it| it.revision == revision) else { return Ok(()) };
    // An automatic rollback keeps the current generated values, and any other is refused for them already.
    kept.extend(generated::rotated_since(history, revision, inherited_identity(history)));
    let later = history.iter().rev().take_while(|it| it.revision > revision);
    let rollback = Rollback {
        revision,
        target: restored_contents(target),
        later: later.map(later_revision).collect(),
        secret_settings: history.iter().filter_map(Record::identity).flat_map(|it| it.secret_settings).collect(),
        kept,
        requested,
    };
    let mut live = BTreeMap::new();
    for target in rollback.uncertain_objects() {
        match cluster.get(target).await.map_err(cluster_failure) {
            Err(failure) if failure.reason == Code::KindNotServed => {}
            object => live.extend(object?.map(|it| (target.clone(), it))),
        }
    }
    rollback.check(&live).map_err(Answer::Refused)
}

fn restored_contents(record: &Record) -> Contents<'_> {
    let is_rollback = |event: &HookEvent| matches!(event, HookEvent::PreRollback | HookEvent::PostRollback);
    let hooks = record.hooks.iter().map(|it| &it.hook).filter(|it| it.events.iter().any(is_rollback));
    let objects = record.objects.iter().map(|it| (&it.target, &it.object));
    Contents { settings: &record.settings, objects: objects.chain(hooks.map(|it| (&it.target, &it.object))).collect() }
}

fn later_revision(record: &Record) -> LaterRevision<'_> {
    let hooks = record.hooks.iter().filter(|it| it.last_run.is_some()).map(|it| (&it.hook.target, &it.hook.object));
    let objects = record.objects.iter().map(|it| (&it.target, &it.object)).chain(hooks);
    LaterRevision {
        contents: Contents { settings: &record.settings, objects: objects.collect() },
        is_applied: matches!(record.status, ReleaseStatus::Deployed | ReleaseStatus::Superseded)
            || record.hook_journal().objects == ObjectStage::Applied,
    }
}
