//! Applies the policy for Helm hooks to a plan.

use std::sync::Arc;

use barbless_cluster::Record;
use barbless_domain::release::cause::RevisionCause;
use barbless_domain::release::hook_policy::{HelmHookPolicy, RepairKind, has_new_data, retain_hooks};

use super::{Release, repair, stored};
use crate::reconciler::gate::Proposal;

/// Takes the hooks out of a plan that its cause does not run.
pub(super) fn select(
    release: &Release,
    proposal: &mut Proposal,
    history: &[Record],
    cause: RevisionCause,
    policy: HelmHookPolicy,
) {
    let repair = if repair::needs_no_revision(release) { RepairKind::Recreation } else { RepairKind::Upgrade };
    if policy.runs_hooks(cause, repair) || proposal.plan.running_hooks().next().is_none() {
        return;
    }
    let deployed = || stored::deployed(history).into_iter().flat_map(|it| &it.hooks).map(|it| &it.hook);
    let has_same_objects = matches!(cause, RevisionCause::Repair | RevisionCause::Maintenance);
    retain_hooks(Arc::make_mut(&mut proposal.plan), |hook| !has_same_objects && has_new_data(hook, deployed()));
}
