//! Keeps a generated value that a changed hook would draw again. The domain's `values::generated` decides.

use std::sync::Arc;

use barbless_package::run::external::{Exchange, Response};
use barbless_package::run::{RunInput, RunOutcome, SnapshotState};
use barbless_package::values::generated::{accept_deliberate, keep_previous, with_replacements};
use barbless_sandbox::Recorded;
use serde_json::Value;

use super::HookRunner;
use crate::reconciler::package::{LinkedComponent, LoadedPackage};

/// The clock of the second run is ahead by this, so that a value from the time counts as random too.
const CLOCK_OFFSET_MS: u64 = 1_001;

/// The outcome that takes effect in place of this one, if any. A run that replaces a generated value is repeated with other
/// random numbers. A repetition gets the responses of the first, and has no effect.
pub(super) async fn with_kept_values(
    runner: &HookRunner,
    component: &LinkedComponent,
    input: &RunInput,
    exchanges: &[Exchange],
    outcome: &RunOutcome,
) -> Option<RunOutcome> {
    let hook = &input.hook;
    let mut overwrites = runner.packages.read_values(|it| it.overwrites(hook, &outcome.effects(hook).values))?;
    if overwrites.is_empty() {
        return None;
    }
    let package = runner.packages.current().ok()?.owner_of(hook);
    runner
        .packages
        .annotate_values(|it| it.note_copies(&overwrites, secrets_read(&package, input, exchanges).into_iter()))?;
    let second_input = Arc::new(RunInput {
        seed: input.seed.map(|byte| !byte),
        now_unix_ms: input.now_unix_ms.saturating_add(CLOCK_OFFSET_MS),
        ..input.clone()
    });
    let (second, _) = component.prepared.run_with(&second_input, &Recorded::from(exchanges.to_vec())).await;
    if let Some(replaced) = with_replacements(&input.values, &overwrites) {
        let third_input = Arc::new(RunInput { values: Arc::new(replaced), ..RunInput::clone(&second_input) });
        let (third, _) = component.prepared.run_with(&third_input, &Recorded::from(exchanges.to_vec())).await;
        accept_deliberate(&mut overwrites, &third_input.values, &third);
    }
    let undone = runner.packages.annotate_values(|it| it.judge_overwrites(overwrites, &second.effects(hook).values))?;
    if undone.is_empty() {
        return None;
    }
    let pointers = Vec::from_iter(undone.iter().map(|it| it.pointer.as_str())).join(", ");
    runner.env.progress(format!("hook '{hook}' generated {pointers} again; the release keeps the existing value"));
    Some(keep_previous(outcome, &undone, &runner.packages.documents().values))
}

/// The Secrets that a run could read, or their projections.
fn secrets_read<'a>(package: &LoadedPackage, input: &'a RunInput, exchanges: &'a [Exchange]) -> Vec<&'a Value> {
    let mut secrets = Vec::new();
    let bindings = package.declaration(&input.hook).into_iter().flat_map(|it| it.kubernetes());
    for binding in bindings.filter(|it| it.kind == "Secret") {
        if let Some(SnapshotState::Ready(snapshot)) = input.snapshots.get(&binding.name) {
            secrets.extend(snapshot.items.iter().map(|it| &it.projection));
        }
    }
    for exchange in exchanges {
        if let Response::Objects(objects) = &exchange.response {
            secrets.extend(objects.iter().filter(|it| it["kind"] == "Secret"));
        }
    }
    secrets
}
