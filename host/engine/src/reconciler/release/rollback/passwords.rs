//! Reads what decides whether a rollback would put back a replaced password.

use std::collections::{BTreeMap, BTreeSet};

use barbless_cluster::{Cluster, Record};
use barbless_lifecycle::event::{Answer, Failure};
use barbless_package::identity::ObjectRef;
use barbless_package::reason::Code;
use barbless_release::release::hook_journal::ObjectStage;
use barbless_release::release::retired::{Contents, LaterRevision, Rollback};
use barbless_release::release::{HookEvent, Plan, ReleaseStatus};
use serde_json::{Map, Value};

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

/// Checks the render of a version that the operator has returned to. It follows even if the rollback itself was refused, because the
/// current settings may have the current password. The defaults of that version do not.
pub(in crate::reconciler::release) async fn check_earlier_version(
    cluster: &Cluster,
    history: &[Record],
    version: &str,
    plan: &Plan,
    settings: &Value,
    defaults: Map<String, Value>,
) -> Result<(), Failure> {
    let has_succeeded = |it: &Record| matches!(it.status, ReleaseStatus::Deployed | ReleaseStatus::Superseded);
    let Some(recorded) = history.iter().rfind(|it| it.package.1 == version && has_succeeded(it)) else { return Ok(()) };
    let hooks = plan.running_hooks().map(|(_, it)| (&it.target, &it.object));
    let objects = plan.objects.iter().map(|it| (&it.target, &it.object)).chain(hooks).collect();
    let later = history.iter().rev().take_while(|it| it.package.1 != version);
    let mut rollback = Rollback {
        revision: recorded.revision,
        target: Contents { settings, defaults, objects },
        later: later.map(later_revision).collect(),
        secret_settings: secret_settings(history),
        kept: Vec::new(),
        requested: Some(settings),
    };
    rollback.kept = rollback.entries_newer_than(&restored_contents(recorded));
    rollback.check(&live_objects(cluster, &rollback).await?)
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
        secret_settings: secret_settings(history),
        kept,
        requested,
    };
    rollback.check(&live_objects(cluster, &rollback).await?).map_err(Answer::Refused)
}

fn secret_settings(history: &[Record]) -> BTreeSet<String> {
    history.iter().filter_map(Record::identity).flat_map(|it| it.settings.secrets).collect()
}

async fn live_objects(cluster: &Cluster, rollback: &Rollback<'_>) -> Result<BTreeMap<ObjectRef, Value>, Failure> {
    let mut live = BTreeMap::new();
    for target in rollback.uncertain_objects() {
        match cluster.get(target).await.map_err(cluster_failure) {
            Err(failure) if failure.reason == Code::KindNotServed => {}
            object => live.extend(object?.map(|it| (target.clone(), it))),
        }
    }
    Ok(live)
}

fn restored_contents(record: &Record) -> Contents<'_> {
    let is_rollback = |event: &HookEvent| matches!(event, HookEvent::PreRollback | HookEvent::PostRollback);
    let hooks = record.hooks.iter().map(|it| &it.hook).filter(|it| it.events.iter().any(is_rollback));
    let objects = record.objects.iter().map(|it| (&it.target, &it.object));
    let objects = objects.chain(hooks.map(|it| (&it.target, &it.object))).collect();
    Contents { settings: &record.settings, defaults: record.chart_values(), objects }
}

fn later_revision(record: &Record) -> LaterRevision<'_> {
    let hooks = record.hooks.iter().filter(|it| it.last_run.is_some()).map(|it| (&it.hook.target, &it.hook.object));
    let objects = record.objects.iter().map(|it| (&it.target, &it.object)).chain(hooks);
    LaterRevision {
        contents: Contents { settings: &record.settings, defaults: record.chart_values(), objects: objects.collect() },
        is_applied: matches!(record.status, ReleaseStatus::Deployed | ReleaseStatus::Superseded)
            || record.hook_journal().objects == ObjectStage::Applied,
    }
}
