//! Verifies the Helm hooks of a release record before an uninstall. The record is a Secret that others may have written.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_cluster::Record;
use barbless_domain::event::Failure;
use barbless_domain::grant::{self, Grant};
use barbless_domain::release::{HelmHook, HookEvent};
use serde_json::Value;

use super::{Context, policy, records, release};
use crate::progress::Notice;

/// Fails if the record has delete hooks, and no valid signature or hooks that the policy denies. Skipping them is for the
/// user to decide: one of them may take a backup.
pub(super) async fn check(context: &Context, record: &Record) -> Result<(), Failure> {
    let hooks = record.hooks.iter().map(|it| &it.hook);
    let hooks =
        hooks.filter(|it| it.events.contains(&HookEvent::PreDelete) || it.events.contains(&HookEvent::PostDelete));
    let hooks = Vec::from_iter(hooks.map(|it| (&it.target, &it.object)));
    if hooks.is_empty() {
        return Ok(());
    }
    let checked = match context.instance.current() {
        _ if !record.is_authentic() => Err(records::not_authentic(context, &format!("v{}", record.revision))),
        // Without the package its grant is unknown. The hooks passed the policy when the record was written.
        Err(_) => Ok(()),
        Ok(package) => {
            let owned = Vec::from_iter(record.objects.iter().map(|it| (&it.target, &it.object)));
            policy::check_manifests(context, &package.grant, &hooks, &owned).await
        }
    };
    checked.map_err(|failure| {
        let hint = format!(
            "{}; or skip the delete hooks with the annotation packages.deckhouse.io/skip-delete-hooks",
            failure.hint.as_deref().unwrap_or("retry")
        );
        failure.hint(hint)
    })
}

/// Drops the hooks that a module's grant denies. An application's delete hooks outside of its namespace are replaced by what
/// the package renders for them; those objects are returned.
pub(super) async fn verify(context: &Arc<Context>, hooks: &mut BTreeMap<HookEvent, Vec<HelmHook>>) -> Vec<Value> {
    let id = &context.instance.id;
    let warn = |why: &dyn std::fmt::Display| {
        context.notice(Notice::Progress { text: format!("warning: a Helm hook is skipped: {why}") });
    };
    if id.is_module() {
        let grant = context.instance.current().map_or_else(|_| Grant::none(), |package| package.grant.clone());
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
    let last = context.instance.data().planned.clone();
    let plan = match last {
        Some(planned) => Ok(Arc::clone(&planned.plan)),
        None => Box::pin(release::planned(context, false, false)).await.map(|planned| planned.plan),
    };
    let Ok(plan) = plan.map_err(|failure| warn(&failure.message)) else { return Vec::new() };
    let verified = outside.into_iter().filter_map(|hook| {
        hook.clone_from(plan.hooks.values().flatten().find(|it| it.target == hook.target && it.events == hook.events)?);
        Some(hook.object.clone())
    });
    verified.collect()
}
