//! Finds out what a rollback would do, by the code that carries it out. Nothing is written.

use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_cluster::{ApplyPolicy, ClaimLists, Foreseen, Record};
use barbless_lifecycle::event::Answer;
use barbless_lifecycle::gate::{DataAtRisk, DeletionRule, guarded_writes};
use barbless_release::application::{Intent, ReconcileMode};
use barbless_release::approval::{PendingDeletion, PendingSubject};
use barbless_release::release::prune_protection::PruneProtection;
use barbless_release::release::scope::{GuardedWrite, live_secret_changes};
use barbless_release::release::{Plan, history};
use tokio_util::sync::CancellationToken;

use super::{PreparedRollback, apply_purpose, is_needed, prepare_rollback};
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::gate;
use crate::reconciler::release::Release;
use crate::reconciler::release::apply::check_rbac;
use crate::reconciler::release::repair::preview::RepairPreview;

/// A rollback that the gate would admit, or hold for an approval. It is not redacted.
pub(crate) struct RollbackPreview {
    pub(crate) plan: Arc<Plan>,
    /// False if the last revision is this rollback already.
    pub(crate) is_needed: bool,
    pub(crate) foreseen: Vec<Foreseen>,
    pub(crate) writes: BTreeSet<GuardedWrite>,
    pub(crate) pending_deletion: Option<PendingDeletion>,
    pub(crate) notes: Vec<String>,
}

pub(crate) async fn foresee(
    release: &Release,
    intent: &Intent,
    history: &[Record],
    revision: u32,
) -> Result<RollbackPreview, Answer> {
    let env = &release.env;
    let is_needed = Box::pin(is_needed(release, intent, history, revision)).await?;
    let PreparedRollback { proposal, last, maintenance_rules, mut notes, .. } =
        Box::pin(prepare_rollback(release, intent, history, revision, super::Purpose::Revision)).await?;
    let plan = Arc::clone(&proposal.plan);
    let claims = &proposal.findings.deployed_claims;
    let (rule, mut at_risk) =
        Box::pin(gate::data_at_risk_in_apply(env, intent, &plan, claims, &[], DataAtRisk::default())).await?;
    notes.extend(at_risk.describe_volumes());
    // A deletion that needs no approval is shown too.
    if rule == DeletionRule::Allowed {
        at_risk.deleted =
            Box::pin(env.cluster.endangered_by(&plan, &[], &ClaimLists::default())).await.map_err(cluster_failure)?;
    }
    let mut writes = guarded_writes(&plan, &proposal.findings, &at_risk);
    let pending_deletion = match Box::pin(proposal.foresee(&release.gate, intent, (rule, at_risk))).await {
        Ok(()) => None,
        Err(Answer::NeedsApproval(pending)) => match pending.subject {
            PendingSubject::Deletion(deletion) => Some(deletion),
            _ => return Err(pending.failure.into()),
        },
        Err(answer) => return Err(answer),
    };
    check_rbac(release, &plan, &CancellationToken::new()).await?;

    let rules = intent.conflict_rules(&plan, &maintenance_rules, apply_purpose(last, &plan))?;
    let dry_runs = env.cluster.for_dry_runs();
    let unowned_objects = env.instance.unowned_objects;
    let policy = ApplyPolicy { protection: PruneProtection::On, unowned_objects, record_source: None };
    let foreseen = Box::pin(dry_runs.foresee_release(&plan, &rules, false, &policy)).await.map_err(cluster_failure)?;
    writes.extend(live_secret_changes(&foreseen));
    let repairs = Box::pin(RepairPreview::of(env, history, &plan)).await?;
    if intent.mode == ReconcileMode::Continuous {
        notes.extend(repairs.repair_notes(&plan, &foreseen));
    }
    notes.extend(repairs.edit_notes(&foreseen, is_needed));
    let recorded = Vec::from_iter(history.iter().map(Record::revision_objects));
    let protected = intent.input.observed.healthy_revision.into_iter().chain([revision]);
    let pruned = history::pruned(&recorded, intent.input.release().kept_revisions, protected);
    writes.extend(pruned.into_iter().map(|revision| GuardedWrite::PruneRevision { revision }));
    Ok(RollbackPreview { plan, is_needed, foreseen, writes, pending_deletion, notes })
}
