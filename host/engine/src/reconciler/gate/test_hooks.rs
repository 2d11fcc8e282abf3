//! Keeps the Helm test hooks that the grant denies out of the release record, from which `helm test` would create them.

use barbless_lifecycle::gate::authorize_test_hook;
use barbless_package::failure::Failure;
use barbless_package::grant::Grant;
use barbless_package::grant::policy::{ProvidedObjects, Review};
use barbless_package::reason::Code;
use barbless_release::release::{HelmHook, HookEvent, Plan, ReleaseAction};

use super::{Gate, policy};
use crate::reconciler::environment::Environment;

/// Test hooks that are stored. Each can cost requests of its own.
const TEST_HOOKS_MAX: usize = 200;
/// A hook may refer to one that has just been removed. A Pod, its ServiceAccount and that one's Secret take four rounds.
const ROUNDS_MAX: usize = 5;

/// Removes them from the plan, with a warning. The installation goes on, because it does not run them.
pub(super) async fn omit_denied(gate: &Gate, grant: &Grant, plan: &mut Plan) -> Result<(), Failure> {
    // A run that grants on demand denies nothing.
    if plan.action == ReleaseAction::Test || gate.env.purpose().is_some() {
        return Ok(());
    }
    omit_after(gate, plan, TEST_HOOKS_MAX, &format!("a release can have {TEST_HOOKS_MAX}")).await;
    for _ in 0..ROUNDS_MAX {
        let denials = denials(&gate.env, grant, plan).await?;
        if denials.is_empty() {
            return Ok(());
        }
        let hooks = plan.hooks.entry(HookEvent::Test).or_default();
        for (position, denial) in denials.into_iter().rev() {
            let target = hooks.remove(position).target;
            let (why, remedy) = (denial.message.replace('\n', "; "), denial.hint.unwrap_or_default());
            warn(gate, format!("the test hook {target} is not stored: {why}; {remedy}")).await;
        }
    }
    omit_after(gate, plan, 0, "too many of them depend on one that is denied").await;
    Ok(())
}

/// A hook that also has another event is checked with the rest of the plan.
fn is_only_test(hook: &HelmHook) -> bool {
    hook.events.iter().all(|event| *event == HookEvent::Test)
}

/// Removes all test hooks but the first `kept`.
async fn omit_after(gate: &Gate, plan: &mut Plan, kept: usize, why: &str) {
    let Some(hooks) = plan.hooks.get_mut(&HookEvent::Test) else { return };
    let mut count = 0;
    hooks.retain(|hook| {
        count += usize::from(is_only_test(hook));
        count <= kept || !is_only_test(hook)
    });
    if count > kept {
        warn(gate, format!("{} test hooks are not stored: {why}", count - kept)).await;
    }
}

async fn warn(gate: &Gate, message: String) {
    if policy::is_new_warning(gate, &message) {
        gate.env.warn_user(Code::TestHookOmitted.failure(message)).await;
    }
}

/// Each with the position of its hook among those of the event `test`, in ascending order.
async fn denials(env: &Environment, grant: &Grant, plan: &Plan) -> Result<Vec<(usize, Failure)>, Failure> {
    let hooks = plan.hooks.get(&HookEvent::Test).into_iter().flatten();
    let tests = Vec::from_iter(hooks.enumerate().filter(|(_, hook)| is_only_test(hook)));
    if tests.is_empty() {
        return Ok(Vec::new());
    }
    let provided = {
        let hooks = plan.all_hooks().into_iter().map(|it| (&it.target, &it.object));
        ProvidedObjects::of(plan.objects().map(|it| (&it.target, &it.object)).chain(hooks))
    };
    let policy = env.instance.grants.policy();
    let mut denials = Vec::new();
    for (position, hook) in tests {
        // The grant comes first: nothing is read for an object that the package may not write.
        let mut verdict = authorize_test_hook(&env.id, grant, policy, hook, &[]);
        if verdict.is_ok() {
            let review = Review::of_part(&[(&hook.target, &hook.object)], &provided);
            let violations = policy::violations(env, grant, review).await?;
            verdict = authorize_test_hook(&env.id, grant, policy, hook, &violations);
        }
        denials.extend(verdict.err().map(|denial| (position, denial)));
    }
    Ok(denials)
}
