//! The hooks around a revision: `beforeApply` between the gate and the apply, and `onFailure` after a failed one.
//!
//! A rollback runs the hooks of the version that it leaves. An application without such hooks has none of these steps.

use super::bindings::Bindings;
use super::inputs::Inputs;
use super::package::Package;
use super::task::{Act, ReportAt, RollbackAt, Task};
use crate::effect::Work;
use barbless_package::hook::Stage;

/// `has_action` says that an action has to end first, for which the hooks must have started.
pub(super) fn first_rollback_step(revision: u32, package: &Package, has_action: bool) -> RollbackAt {
    // A package that is being activated is active by the time that the rollback starts.
    let has_hooks = package.all().flat_map(|it| &it.hooks).any(|it| it.is_revision_hook());
    if has_hooks || has_action { RollbackAt::Prepare(revision) } else { RollbackAt::Apply(revision) }
}

/// The task of a rollback once its hooks have what they need.
pub(super) fn prepared_rollback(revision: u32, package: &Package, inputs: &Inputs) -> Task {
    let step = if package.runs_hooks_at(Stage::BeforeApply, inputs) { RollbackAt::Admit } else { RollbackAt::Apply };
    Task::Rollback(step(revision))
}

/// What the task of a rollback does next. `hook` is the act for the hook that it has come to.
pub(super) fn rollback_act(
    at: RollbackAt,
    hook: Option<Act>,
    package: &Package,
    inputs: &Inputs,
    bindings: &Bindings,
    has_action: bool,
) -> Act {
    match at {
        RollbackAt::Pin => Act::Do(Work::PinRollback),
        RollbackAt::Prepare(revision) => {
            let mut hooks = package.unskipped_hooks(inputs).filter(|it| it.is_revision_hook());
            let needs_bindings = hooks.any(|it| it.kubernetes().next().is_some() || it.depends_on_settings())
                || (package.is_loaded() && has_action);
            if needs_bindings && !bindings.are_listening() {
                Act::Defer(Task::Rollback(at), vec![Task::StartBindings])
            } else {
                Act::Defer(prepared_rollback(revision, package, inputs), report_tasks(None, package, inputs))
            }
        }
        RollbackAt::Admit(revision) => Act::Do(Work::AdmitRollback { revision }),
        RollbackAt::BeforeApply(revision, _) => {
            hook.unwrap_or(Act::Become(Task::Rollback(RollbackAt::Apply(revision))))
        }
        RollbackAt::Apply(revision) => Act::Do(Work::Rollback { revision }),
        RollbackAt::Settle(revision) => Act::Do(Work::SettleRollback { revision }),
    }
}

/// The task that runs the `onFailure` hooks, if there are any. `reason` is the code of the attempt that has just failed.
pub(super) fn report_tasks(reason: Option<String>, package: &Package, inputs: &Inputs) -> Vec<Task> {
    let has_hooks = package.runs_hooks_at(Stage::OnFailure, inputs);
    Vec::from_iter(has_hooks.then_some(Task::ReportFailure(ReportAt::Find(reason))))
}

/// What that task does next.
pub(super) fn report_act(at: &ReportAt, hook: Option<Act>) -> Act {
    match *at {
        ReportAt::Find(ref reason) => Act::Do(Work::FindFailure { reason: reason.clone() }),
        ReportAt::Hooks(revision, _) => hook.unwrap_or(Act::Become(Task::ReportFailure(ReportAt::Mark(revision)))),
        ReportAt::Mark(revision) => Act::Do(Work::MarkFailure { revision }),
    }
}
