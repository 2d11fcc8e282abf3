//! The steps of [`Task::Run`]: hooks, a render, an apply if that is needed, and hooks again.

use super::inputs::Inputs;
use super::task::{Act, RunAt, Task};
use crate::effect::Work;
use crate::event::{Answer, Rendered};
use crate::status::Facts;
use barbless_package::limits::APPLIES_PER_RUN;

/// What has to be done about a release.
#[derive(PartialEq, Eq)]
pub(super) enum Needed {
    /// It is as it should be.
    Nothing,
    /// What was rendered is applied.
    Apply,
    /// The objects of this revision become again what they were.
    Restore(u32),
}

impl Needed {
    pub(super) fn of(rendered: &Rendered, maintenance: bool) -> Self {
        let Some(last) = &rendered.released else { return Self::Apply };
        if maintenance && last.deployed && last.maintenance {
            return Self::Nothing;
        }
        if last.holds_against(&rendered.digest) {
            // Neither a missing object nor a change of the maintenance label undoes a rollback.
            let differs = rendered.missing > 0 || last.maintenance != maintenance;
            return if differs { Self::Restore(last.revision) } else { Self::Nothing };
        }
        if rendered.is_withheld {
            return Self::Nothing;
        }
        let differs = !last.deployed || last.maintenance || last.digest != rendered.digest || rendered.missing > 0;
        if maintenance || differs { Self::Apply } else { Self::Nothing }
    }
}

/// Whether the apply of a render would only bring back missing objects. Neither dependencies nor `beforeApply` hooks delay that.
pub(super) fn only_recreates(rendered: &Rendered) -> bool {
    rendered.released.as_ref().is_some_and(|it| it.deployed && it.digest == rendered.digest)
}

/// What a run does next, unless it is over. `hook` is the act for the hook that it has come to.
pub(super) fn next_act(
    at: RunAt,
    applies: u32,
    changed: bool,
    hook: Option<Act>,
    inputs: &Inputs,
    facts: &mut Facts,
) -> Option<Act> {
    hook.or_else(|| match at {
        RunAt::Before(_) => Some(Act::Become(Task::Run { at: RunAt::Render, applies, changed })),
        RunAt::Render => {
            let take_over = inputs.selected().is_some_and(|it| it.requests.take_over);
            Some(Act::Do(Work::Render { maintenance: inputs.is_in_maintenance(), take_over }))
        }
        RunAt::Admit(plan) => Some(Act::Do(Work::Admit(plan))),
        RunAt::BeforeApply(plan, _) => {
            facts.applying();
            Some(Act::Become(Task::Run { at: RunAt::Apply(plan), applies, changed }))
        }
        RunAt::Apply(plan) => Some(Act::Do(Work::Apply(plan))),
        RunAt::Restore(revision) => Some(Act::Do(Work::Rollback { revision })),
        // afterHelm hooks are not run again: what they changed is applied once more, and that is all.
        RunAt::After(_) => (changed && applies < APPLIES_PER_RUN).then_some(Act::Become(Task::Run {
            at: RunAt::Render,
            applies,
            changed: false,
        })),
    })
}

/// The run after a step that has succeeded. `has_restored` says that it has the inputs of a rollback.
pub(super) fn answered(
    at: RunAt,
    applies: u32,
    changed: bool,
    answer: &Answer,
    has_restored: bool,
    facts: &mut Facts,
) -> Task {
    let at = match (at, answer) {
        (RunAt::Before(index), _) => RunAt::Before(index + 1),
        (RunAt::Admit(plan), Answer::Done) => {
            facts.applying();
            RunAt::Apply(plan)
        }
        (RunAt::Admit(plan), _) => RunAt::BeforeApply(plan, 0),
        (RunAt::BeforeApply(plan, index), _) => RunAt::BeforeApply(plan, index + 1),
        (RunAt::Apply(_), _) if !has_restored => {
            facts.spec_applied();
            return after_apply(applies, changed, facts);
        }
        (RunAt::Render | RunAt::Restore(_) | RunAt::Apply(_), _) => return after_apply(applies, changed, facts),
        (RunAt::After(index), answer) => {
            let changed = changed || matches!(answer, Answer::HookRan { values_changed: true });
            return Task::Run { at: RunAt::After(index + 1), applies, changed };
        }
    };
    Task::Run { at, applies, changed }
}

/// afterHelm hooks run after the first apply of a run; after the second there is nothing left to do.
pub(super) fn after_apply(applies: u32, changed: bool, facts: &mut Facts) -> Task {
    facts.objects_applied();
    let next_hook = if applies == 0 { 0 } else { usize::MAX };
    Task::Run { at: RunAt::After(next_hook), applies: applies + 1, changed }
}
