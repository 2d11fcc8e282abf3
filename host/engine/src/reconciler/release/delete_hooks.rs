//! Verifies the Helm hooks of a release record before an uninstall. The record is a Secret that others may have written.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_cluster::Record;
use barbless_lifecycle::event::Answer;
use barbless_package::grant::{self, Grant};
use barbless_package::request::SKIP_DELETE_HOOKS;
use barbless_release::application::Intent;
use barbless_release::release::{HelmHook, HookEvent};
use serde_json::Value;

use super::Release;
use super::planning::planned;
use crate::reconciler::gate::permissions;
use crate::reconciler::records;

/// Adds to a denial of delete hooks how to skip them. That is for the user to decide: one of them may take a backup.
pub(super) fn with_skip_hint(answer: Answer) -> Answer {
    let Answer::Failed(failure) = answer else { return answer };
    let known = failure.hint.as_deref().unwrap_or("retry");
    let hint = format!("{known}; or skip the delete hooks with the annotation {SKIP_DELETE_HOOKS}");
    Answer::Failed(failure.hint(hint))
}

/// Fails if the record has delete hooks and no valid signature. Otherwise keeps the hooks that may run, and returns the
/// objects of those outside of an application's namespace.
pub(super) async fn verify(
    release: &Release,
    intent: &Intent,
    record: &Record,
    hooks: &mut BTreeMap<HookEvent, Vec<HelmHook>>,
) -> Result<Vec<Value>, Answer> {
    hooks.retain(|event, hooks| matches!(event, HookEvent::PreDelete | HookEvent::PostDelete) && !hooks.is_empty());
    if !hooks.is_empty() && !record.is_authentic() {
        return Err(with_skip_hint(records::not_authentic(&release.env, &format!("v{}", record.revision)).into()));
    }
    Ok(replace_outside(release, intent, hooks).await)
}

/// Drops the hooks that a module's grant denies. An application's delete hooks outside of its namespace are replaced by what
/// the package renders for them; those objects are returned.
async fn replace_outside(
    release: &Release,
    intent: &Intent,
    hooks: &mut BTreeMap<HookEvent, Vec<HelmHook>>,
) -> Vec<Value> {
    let id = &release.env.id;
    let warn = |why: &dyn std::fmt::Display| {
        release.env.caution(format!("a Helm hook is skipped: {why}"));
    };
    if id.is_module() {
        let grant = release.packages.current().map_or_else(|_| Grant::none(), |package| package.grant.clone());
        let grant = permissions::with_granted(&release.env, &grant);
        let allows = |hook: &HelmHook| grant::allows_rendered(id, &grant, &hook.target, &hook.object).into_result();
        for hooks in hooks.values_mut() {
            hooks.retain(|hook| allows(hook).map_err(|denial| warn(&denial)).is_ok());
        }
        return Vec::new();
    }
    let on_delete = hooks.iter_mut().filter(|(event, _)| matches!(event, HookEvent::PreDelete | HookEvent::PostDelete));
    let outside: Vec<_> =
        on_delete.flat_map(|(_, hooks)| hooks).filter(|it| it.target.namespace != id.namespace()).collect();
    if outside.is_empty() {
        return Vec::new();
    }
    let last = release.cache().planned.clone();
    let plan = match last {
        Some(planned) => Ok(Arc::clone(&planned.plan)),
        None => Box::pin(planned(release, intent, false, false)).await.map(|planned| planned.plan),
    };
    let Ok(plan) = plan.map_err(|failure| warn(&failure.message)) else { return Vec::new() };
    let verified = outside.into_iter().filter_map(|hook| {
        hook.clone_from(plan.hooks.values().flatten().find(|it| it.target == hook.target && it.events == hook.events)?);
        Some(hook.object.clone())
    });
    verified.collect()
}
