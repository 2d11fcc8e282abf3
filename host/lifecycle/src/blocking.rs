//! Finds the failure that keeps an application or a module from getting further, for `dev --once`.
//!
//! Only the state of the loop counts. A failure after which the loop continues, such as one that `allowFailure` permits, leaves
//! nothing there.

use crate::pipeline::{App, EnableAt, NOT_SYNCHRONISED, Task};
use barbless_package::failure::Failure;
use barbless_package::hook::FailurePolicy;
use barbless_package::queue::Queue;
use barbless_package::reason::Code;
use barbless_package::run::RunRecord;

/// The failure that blocks an application or a module, unless waiting is expected to help.
#[must_use]
pub fn blocking_failure(app: &App) -> Option<&Failure> {
    let lifecycle = app.lifecycle().iter().filter(|entry| !entry.cancelled).filter_map(|entry| {
        // A lost snapshot may come back. A binding that never had one is probably wrong.
        let starts_bindings = entry.task == Task::Enable(EnableAt::Bindings);
        entry.failure.as_ref().filter(|it| !is_waiting(it) || (starts_bindings && it.reason == NOT_SYNCHRONISED))
    });
    let hook_tasks = app.hook_queues().values().flat_map(Queue::iter).filter(|entry| !entry.cancelled);
    let hooks = hook_tasks.filter_map(|entry| entry.failure.as_ref()).filter(|it| !is_waiting(it));
    // These two can be without a task in a queue: an upgrade that lacks approval, and a module's CRDs or enabled check.
    let others = app.unapproved().into_iter().chain(app.facts().converge_failure()).filter(|it| !is_waiting(it));
    lifecycle.chain(hooks).chain(others).next()
}

/// Whether a run failed, and its bindings allow that.
#[must_use]
pub fn is_allowed_failure(app: &App, run: &RunRecord) -> bool {
    let declaration = app.loaded().and_then(|loaded| loaded.hooks.iter().find(|it| it.name == run.hook));
    run.end.is_failure() && declaration.is_some_and(|it| it.on_failure(&run.trigger) == FailurePolicy::Ignore)
}

fn is_waiting(failure: &Failure) -> bool {
    failure.retry_after_ms.is_some() || failure.reason == Code::HookNotYet || failure.reason == NOT_SYNCHRONISED
}
