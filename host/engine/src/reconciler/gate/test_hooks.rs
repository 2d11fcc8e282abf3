//! Keeps the Helm test hooks that the grant denies out of the release record, from which `helm test` would create them.

use barbless_domain::event::Failure;
use barbless_domain::gate::authorize_test_hook;
use barbless_domain::grant::Grant;
use barbless_domain::reason::Code;
use barbless_domain::release::{HelmHook, HookEvent, Plan, ReleaseAction};

use super::{Gate, policy};
use crate::reconciler::environment::Environment;

/// Removes them from the plan, with a warning. The installation goes on, because it does not run them.
pub(super) async fn omit_denied(gate: &Gate, grant: &Grant, plan: &mut Plan) -> Result<(), Failure> {
    // A run that grants on demand denies nothing.
    if plan.action == ReleaseAction::Test || gate.env.purpose().is_some() {
        return Ok(());
    }
    // A hook may refer to one that has just been removed.
    loop {
        let denied = denied(&gate.env, grant, plan).await?;
        if denied.is_empty() {
            return Ok(());
        }
        for (hook, denial) in denied {
            plan.hooks.entry(HookEvent::Test).or_default().retain(|it| *it != hook);
            let message =
                format!("the test hook {} is not stored: {}", hook.target, denial.message.replace('\n', "; "));
            let warning = Code::TestHookOmitted.failure(format!("{message}; {}", denial.hint.unwrap_or_default()));
            if policy::is_new_warning(gate, &warning.message) {
                gate.env.warn_user(warning).await;
            }
        }
    }
}

async fn denied(env: &Environment, grant: &Grant, plan: &Plan) -> Result<Vec<(HelmHook, Failure)>, Failure> {
    let hooks = plan.all_hooks();
    let tests = Vec::from_iter(hooks.iter().filter(|it| it.events.iter().all(|event| *event == HookEvent::Test)));
    if tests.is_empty() {
        return Ok(Vec::new());
    }
    let objects = plan.objects().map(|it| (&it.target, &it.object));
    let provided = Vec::from_iter(objects.chain(hooks.iter().map(|it| (&it.target, &it.object))));
    let policy = env.instance.grants.policy();
    let mut denied = Vec::new();
    for &hook in tests {
        // The grant comes first: nothing is read for an object that the package may not write.
        let mut verdict = authorize_test_hook(&env.id, grant, policy, hook, &[]);
        if verdict.is_ok() {
            let violations = policy::violations_of(env, grant, &[(&hook.target, &hook.object)], &provided).await?;
            verdict = authorize_test_hook(&env.id, grant, policy, hook, &violations);
        }
        denied.extend(verdict.err().map(|denial| (hook.clone(), denial)));
    }
    Ok(denied)
}
