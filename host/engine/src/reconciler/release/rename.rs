//! Adds the rename of an Application to the plan that continues its release.

use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_cluster::Record;
use barbless_package::failure::Failure;
use barbless_release::application::Intent;
use barbless_release::release::rename::{self, Rename};

use super::Release;
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::gate::Proposal;
use crate::reconciler::package::LoadedPackage;

/// Checks a plan that continues the history of another Application, and gives it the step that takes that over.
pub(super) async fn add_step(
    release: &Release,
    intent: &Intent,
    package: &Arc<LoadedPackage>,
    history: &[Record],
    proposal: &mut Proposal,
) -> Result<(), Failure> {
    let former = Record::former_applications(&release.env.id, history);
    let Some(last) = history.last().filter(|_| !former.is_empty()) else { return Ok(()) };
    let allows_changes = intent.input.requests.adoption_allows_changes;
    rename::check_plan(&proposal.plan, &last.objects, &proposal.findings.secret_changes, allows_changes)?;

    // Earlier revisions may have left Helm hooks and kept objects, which a rollback needs again.
    let mut objects = BTreeSet::new();
    for record in history {
        objects.extend(record.objects.iter().map(|it| it.target.clone()));
        objects.extend(record.hooks.iter().map(|it| it.hook.target.clone()));
    }
    objects.extend(proposal.plan.definitions.iter().map(|it| it.target.clone()));
    let mut permissions = Vec::new();
    for with_hooks in package.with_attachments().filter(|it| !it.hooks.is_empty()) {
        permissions.extend(with_hooks.requested.iter().chain(&with_hooks.grant.permissions).cloned());
    }
    let written = release.env.cluster.objects_of_hooks(&former, &permissions).await.map_err(cluster_failure)?;
    let hook_objects = written.difference(&objects).cloned().collect();
    let step = Rename { former, revision: last.revision, objects, hook_objects };
    Arc::make_mut(&mut proposal.plan).notes.push(step.describe());
    proposal.findings.rename = Some(step);
    Ok(())
}
