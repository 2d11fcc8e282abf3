//! Keeps the placeholders of hidden secrets out of what an attachment writes.

use std::sync::Arc;

use barbless_package::attachment::hidden::{self, has_placeholder, with_other_placeholders};
use barbless_package::failure::Failure;
use barbless_package::run::external::{Exchange, Response};
use barbless_package::run::{RunEffects, RunInput, RunOutcome, Snapshot, SnapshotItem};
use barbless_sandbox::Recorded;
use serde_json::json;

use crate::reconciler::environment::Environment;
use crate::reconciler::package::LoadedPackage;
use crate::reconciler::package::values::sees_secrets;

/// Fails if an attachment passes on what it was given in place of a secret. That would become the password.
pub(super) fn check_placeholders(
    env: &Environment,
    package: &LoadedPackage,
    hook: &str,
    outcome: &RunOutcome,
) -> Result<(), Failure> {
    if sees_secrets(env, package, None) {
        return Ok(());
    }
    let RunEffects { operations, values, .. } = outcome.effects(hook);
    let value = values.iter().find(|it| it.value.as_ref().is_some_and(hidden::has_placeholder));
    let operation = || operations.iter().find(|it| hidden::has_placeholder(&json!(it.action)));
    match value.map(|it| format!("the value {}", it.pointer)).or_else(|| Some(operation()?.target.to_string())) {
        Some(place) => Err(hidden::misuse(&format!("hook '{hook}': {place}"))),
        None => Ok(()),
    }
}

/// Fails if an attachment has computed its output from a placeholder. No search would find one that is encoded or hashed, so the
/// run is repeated with other placeholders.
pub(super) async fn check_independence(
    env: &Environment,
    package: &LoadedPackage,
    input: &RunInput,
    exchanges: &[Exchange],
    outcome: &RunOutcome,
) -> Result<(), Failure> {
    let effects = outcome.effects(&input.hook);
    if (effects.operations.is_empty() && effects.values.is_empty()) || sees_secrets(env, package, None) {
        return Ok(());
    }
    let rendered = input.facts.rendered.as_ref().map_or(&[][..], |it| &it.items);
    let mut documents = [&*input.values, &*input.settings].into_iter().chain(rendered.iter().map(|it| &it.projection));
    if !documents.any(has_placeholder) {
        return Ok(());
    }
    let mut other = RunInput {
        values: Arc::new(with_other_placeholders(&input.values)),
        settings: Arc::new(with_other_placeholders(&input.settings)),
        ..input.clone()
    };
    if let Some(snapshot) = &mut other.facts.rendered {
        let items = rendered.iter().map(|it| {
            SnapshotItem::new(it.namespace.clone(), it.name.clone(), with_other_placeholders(&it.projection), None)
        });
        *snapshot = Arc::new(Snapshot::new(items.map(Arc::new).collect()));
    }
    let mut responses = exchanges.to_vec();
    for exchange in &mut responses {
        if let Response::Values(values) = &mut exchange.response {
            *values = values.iter().map(with_other_placeholders).collect();
        }
    }
    let (second, _) =
        package.component(&input.hook)?.prepared.run_with(&Arc::new(other), &Recorded::from(responses)).await;
    if let Some(failure) = second.effects(&input.hook).failure.filter(|_| second.end.limit().is_some()) {
        return Err(failure);
    }
    hidden::dependent_place(outcome, &second)
        .map_or(Ok(()), |place| Err(hidden::misuse(&format!("hook '{}': {place}", input.hook))))
}
