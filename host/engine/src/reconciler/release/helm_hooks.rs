//! Applies the policy for Helm hooks to a plan.

use std::sync::Arc;

use barbless_cluster::{HookPhase, Record};
use barbless_package::failure::Failure;
use barbless_package::identity::ObjectRef;
use barbless_package::reason::Code;
use barbless_release::application::FailedAttempts;
use barbless_release::release::cause::RevisionCause;
use barbless_release::release::hook_journal::RetryLimit;
use barbless_release::release::hook_policy::{HelmHookPolicy, RepairKind, has_new_data, retain_hooks};
use barbless_release::release::repair::restore_secrets_first;
use barbless_release::release::request::ReleaseRequest;
use barbless_release::release::{HelmHook, Plan, hook_images};

use super::{Release, repair, stored};
use crate::reconciler::gate::Proposal;

/// Takes the hooks out of a plan that its cause does not run, and gives the others the Secrets that they have had before.
pub(super) fn select(
    release: &Release,
    proposal: &mut Proposal,
    history: &[Record],
    cause: RevisionCause,
    policy: HelmHookPolicy,
) {
    if proposal.plan.running_hooks().next().is_none() {
        return;
    }
    if policy.runs_hooks(cause, repair_kind(release)) {
        return restore_removed_secrets(proposal, history);
    }
    let deployed = || stored::deployed(history).into_iter().flat_map(|it| &it.hooks).map(|it| &it.hook);
    let has_same_objects = matches!(cause, RevisionCause::Repair | RevisionCause::Maintenance);
    retain_hooks(Arc::make_mut(&mut proposal.plan), |hook| !has_same_objects && has_new_data(hook, deployed()));
}

fn repair_kind(release: &Release) -> RepairKind {
    if repair::needs_no_revision(release) { RepairKind::Recreation } else { RepairKind::Upgrade }
}

/// Why a render has to wait for a request, if its cause leaves out a hook with a new image. It precedes [`select`].
pub(super) fn missing_request(
    release: &Release,
    plan: &Plan,
    history: &[Record],
    cause: RevisionCause,
    policy: HelmHookPolicy,
) -> Option<Failure> {
    let deployed = stored::deployed(history).filter(|_| !policy.runs_hooks(cause, repair_kind(release)))?;
    let hooks = Vec::from_iter(deployed.hooks.iter().map(|it| &it.hook));
    hook_images::check(plan, &hooks, &deployed.objects).err()
}

/// The hooks of a revision that have succeeded neither in it nor in an earlier attempt.
pub(super) fn unfinished(record: &Record) -> Vec<&HelmHook> {
    let journal = record.hook_journal();
    let by_event = record.hooks();
    let was_skipped = |hook: &HelmHook| {
        by_event.iter().any(|(event, hooks)| {
            hooks
                .iter()
                .position(|it| it == hook)
                .is_some_and(|index| journal.success_of(*event, hooks, index).is_some())
        })
    };
    let hooks = record.hooks.iter().filter(|it| it.last_run.is_none_or(|run| run.phase != HookPhase::Succeeded));
    hooks.map(|it| &it.hook).filter(|it| !was_skipped(it)).collect()
}

fn restore_removed_secrets(proposal: &mut Proposal, history: &[Record]) {
    let Some(deployed) = stored::deployed(history) else { return };
    let has = |record: &Record, target: &ObjectRef| record.objects.iter().any(|it| it.target == *target);
    let was_removed = |target: &ObjectRef| {
        !has(deployed, target) && history.iter().any(|it| it.revision < deployed.revision && has(it, target))
    };
    if proposal.plan.objects.iter().any(|it| it.target.gvk.is_core("Secret") && was_removed(&it.target)) {
        restore_secrets_first(Arc::make_mut(&mut proposal.plan), was_removed);
    }
}

/// What the failed hooks of earlier attempts mean for the next one.
#[derive(Debug)]
pub(crate) struct Retries {
    pub(super) request: ReleaseRequest,
    pub(super) limit: RetryLimit,
    /// The error is the refusal of another attempt.
    pub(super) earlier: Result<Option<FailedAttempts>, Failure>,
}

impl Retries {
    pub(super) fn of(request: ReleaseRequest, policy: HelmHookPolicy, plan: &Plan, last: Option<&Record>) -> Self {
        let limit = policy.retry_limit(plan.action);
        let earlier = last.filter(|_| plan.running_hooks().next().is_some()).map_or(Ok(None), |last| {
            let journal = last.hook_journal();
            let Some(failures) = journal.failures_of(&request) else { return Ok(None) };
            limit.check(failures, &last.description)?;
            Ok(last.has_failed().then(|| FailedAttempts {
                count: failures.count,
                last_time: failures.time,
                failure: Code::HelmHookFailed.failure(&last.description),
            }))
        });
        Self { request, limit, earlier }
    }

    pub(super) fn check(&self) -> Result<(), Failure> {
        self.earlier.as_ref().map(drop).map_err(Clone::clone)
    }
}
