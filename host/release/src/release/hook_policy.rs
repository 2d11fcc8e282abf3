//! Which Helm hooks a revision runs, and how often a failed one runs again.

pub use barbless_api::crd::HelmHookMode;
use barbless_api::crd::RevisionCause;
use serde::{Deserialize, Serialize};

use super::hook_journal::RetryLimit;
use super::{DeleteCause, DeletePolicy, HelmHook, Plan, ReleaseAction, StepId, Work};
use crate::application::Intent;

/// The options of an Application, or their defaults in a package.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HelmHookPolicy {
    /// Absent means [`HelmHookMode::OnRequest`].
    #[serde(rename = "helmHooks", default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<HelmHookMode>,
    /// Absent means [`RetryLimit::UntilStarted`], and no limit for an installation.
    #[serde(rename = "helmHookRetries", default, skip_serializing_if = "Option::is_none")]
    pub retries: Option<u32>,
}

/// What the repair of missing objects is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RepairKind {
    /// Deckhouse's packages expect an upgrade, with their hooks.
    Upgrade,
    /// A plain chart only gets its objects back.
    Recreation,
}

impl HelmHookPolicy {
    /// The policy of an application whose package has these defaults.
    #[must_use]
    pub fn of(intent: &Intent, defaults: Self) -> Self {
        let own = intent.input.release().helm_hooks;
        let retries = if intent.input.is_in_maintenance() { Some(0) } else { own.retries.or(defaults.retries) };
        Self { mode: own.mode.or(defaults.mode), retries }
    }

    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// How often a failed hook runs again. Nothing is migrated in an installation, whose dependencies may still be on their way.
    #[must_use]
    pub fn retry_limit(self, action: ReleaseAction) -> RetryLimit {
        match (self.retries, action) {
            (Some(retries), _) => RetryLimit::Count(retries),
            (None, ReleaseAction::Upgrade | ReleaseAction::Rollback) => RetryLimit::UntilStarted,
            (None, _) => RetryLimit::Unlimited,
        }
    }

    /// Whether a revision with this cause runs the Helm hooks.
    #[must_use]
    pub fn runs_hooks(self, cause: RevisionCause, repair: RepairKind) -> bool {
        let is_automatic = self.mode == Some(HelmHookMode::Automatic);
        match cause {
            RevisionCause::Request | RevisionCause::Resumption => true,
            RevisionCause::Rotation | RevisionCause::HookValues => is_automatic,
            RevisionCause::Repair => is_automatic && repair == RepairKind::Upgrade,
            RevisionCause::Maintenance | RevisionCause::Refresh => false,
        }
    }
}

/// Whether a hook is written even by a revision that runs none. Charts keep passwords and certificates in such Secrets, and the
/// other objects would not match them any more.
pub fn has_new_data<'a>(hook: &HelmHook, mut deployed: impl Iterator<Item = &'a HelmHook>) -> bool {
    (hook.target.gvk.is_core("Secret") || hook.target.gvk.is_core("ConfigMap"))
        && !hook.is_deleted_by(DeletePolicy::HookSucceeded)
        && !deployed.any(|it| it.object == hook.object)
}

/// Removes the steps of all other hooks. A step that waited for one waits for what that one did.
pub fn retain_hooks(plan: &mut Plan, runs: impl Fn(&HelmHook) -> bool) {
    let stays = |work: &Work| match work {
        Work::Hook { event, hook } | Work::HookEnd { event, hook } => plan.hook(*event, *hook).is_none_or(&runs),
        Work::Delete { target, cause: DeleteCause::Succeeded, .. } => {
            let mut hooks = plan.running_hooks().map(|(_, it)| it);
            hooks.find(|it| it.target == *target && it.is_deleted_by(DeletePolicy::HookSucceeded)).is_none_or(&runs)
        }
        _ => true,
    };
    let mut steps = Vec::new();
    // By the old number of a step, the new steps that stand for it.
    let mut successors: Vec<Vec<StepId>> = Vec::new();
    for step in &plan.steps {
        let mut after = Vec::from_iter(step.after.iter().flat_map(|it| successors[it.index()].iter().copied()));
        after.sort_unstable();
        after.dedup();
        if stays(&step.work) {
            let id = StepId(steps.len().try_into().unwrap_or(u32::MAX));
            steps.push(super::Step { id, after, ..step.clone() });
            successors.push(vec![id]);
        } else {
            successors.push(after);
        }
    }
    plan.steps = steps;
}

#[cfg(test)]
pub(super) mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::release::{PlanInput, Rendered, plan};
    use barbless_package::grant::Scope;
    use barbless_package::identity::ApplicationId;

    #[test]
    fn the_cause_and_the_option_decide_whether_hooks_run() {
        use RevisionCause::{HookValues, Maintenance, Refresh, Repair, Request, Resumption, Rotation};
        for (cause, repair, expected) in [
            (Request, RepairKind::Recreation, [true, true]),
            (Resumption, RepairKind::Recreation, [true, true]),
            (Rotation, RepairKind::Recreation, [true, false]),
            (HookValues, RepairKind::Recreation, [true, false]),
            (Repair, RepairKind::Upgrade, [true, false]),
            (Repair, RepairKind::Recreation, [false, false]),
            (Maintenance, RepairKind::Upgrade, [false, false]),
            (Refresh, RepairKind::Upgrade, [false, false]),
        ] {
            let runs = |mode| HelmHookPolicy { mode, retries: None }.runs_hooks(cause, repair);
            assert_eq!([Some(HelmHookMode::Automatic), None].map(runs), expected, "{cause:?}");
            assert_eq!(runs(Some(HelmHookMode::OnRequest)), runs(None), "{cause:?}");
        }
    }

    #[test]
    fn without_the_option_only_an_installation_repeats_a_hook_that_has_run() {
        use RetryLimit::{Count, Unlimited, UntilStarted};
        let actions = [ReleaseAction::Install, ReleaseAction::Upgrade, ReleaseAction::Rollback];
        let limits = |retries| actions.map(|it| HelmHookPolicy { mode: None, retries }.retry_limit(it));
        assert_eq!(limits(None), [Unlimited, UntilStarted, UntilStarted]);
        assert_eq!(limits(Some(2)), [Count(2); 3]);
    }

    pub(in crate::release) fn upgrade(objects: &[&Value]) -> Plan {
        let rendered = objects.iter().map(|&it| Rendered { object: it.clone(), source: "all.yaml".to_owned() });
        let input = PlanInput {
            application: &ApplicationId::new("demo", "web").unwrap(),
            package: "web",
            action: ReleaseAction::Upgrade,
            rendered: rendered.collect(),
            definitions: Vec::new(),
            previous: &[],
            maintenance: false,
            skip_hooks: false,
        };
        plan(input, |_| Some(Scope::Namespaced), |_| false).unwrap()
    }

    #[test]
    fn a_secret_that_was_removed_is_back_before_the_migration() {
        let secret = |name| json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}});
        let metadata = json!({"name": "migrate", "annotations": {"helm.sh/hook": "pre-upgrade"}});
        let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata});
        let mut plan = upgrade(&[&secret("new"), &secret("removed"), &job]);
        crate::release::repair::restore_secrets_first(&mut plan, |it| it.name == "removed");

        let writes = plan.steps.iter().filter(|it| matches!(it.work, Work::Apply { .. } | Work::Hook { .. }));
        let order = Vec::from_iter(writes.map(|it| (plan.target_of(it).unwrap().name.as_str(), it.after.is_empty())));
        assert_eq!(order, [("removed", true), ("migrate", false), ("new", false)]);
        assert!(plan.steps.iter().all(|step| step.after.iter().all(|it| *it < step.id)));
    }

    #[test]
    fn a_plan_without_hooks_still_writes_their_new_secrets_first() {
        let hook = |api_version, kind, policy| {
            let annotations = json!({"helm.sh/hook": "pre-upgrade", "helm.sh/hook-delete-policy": policy});
            json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "a", "annotations": annotations}})
        };
        let secret = hook("v1", "Secret", "before-hook-creation");
        let job = hook("batch/v1", "Job", "hook-succeeded");
        let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "b"}});
        let whole = upgrade(&[&secret, &job, &config]);
        let steps_after = |deployed: &[&HelmHook]| {
            let mut plan = whole.clone();
            retain_hooks(&mut plan, |it| has_new_data(it, deployed.iter().copied()));
            plan.steps
        };
        assert_eq!(steps_after(&whole.all_hooks()), upgrade(&[&config]).steps);
        let expected = upgrade(&[&secret, &config]).steps;
        let order = |steps: Vec<crate::release::Step>| Vec::from_iter(steps.into_iter().map(|it| (it.id, it.after)));
        assert_eq!(order(steps_after(&[])), order(expected));
    }
}
