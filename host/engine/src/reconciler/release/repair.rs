//! Checks and repairs the deployed revision from its release record. It makes no revision and runs no hook.
//!
//! That is how a plain chart gets its missing objects back, and any release before a Helm hook or while a change waits: the active
//! package and settings are then those of the change.

use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::Record;
use barbless_lifecycle::event::{Answer, Event, Failure};
use barbless_lifecycle::gate::{AdmittedPlan, AdmittedProtection, DataAtRisk, DeletionRule};
use barbless_package::error::outage::is_outage;
use barbless_package::identity::ObjectRef;
use barbless_release::application::{AttemptProgress, Intent, ReconcileMode};
use barbless_release::drift::{Correction, DriftReport, ObjectEdit};
use barbless_release::release::prune_protection::PruneProtection;
use barbless_release::release::repair::{has_early_hook, obstructs};
use barbless_release::release::{Directives, InventoryItem, Plan, ReleaseObject, ReleaseStatus, ResourcePolicy};
use tokio::sync::watch;

use super::planning::Planned;
use super::{Release, drift, executor, lasting, rollback, stored};
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::gate::{self, Proposal};
use crate::reconciler::records::edited_secrets::{self, EditFate};
use crate::reconciler::{health, records};

pub(crate) mod preview;

/// How long a repair may hold up an attempt, whose heartbeat waits meanwhile.
const INTERRUPTION_MAX: Duration = Duration::from_secs(15);

/// When the deployed revision is repaired.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Occasion {
    Idle,
    /// A change is about to replace it.
    Change,
}

/// The record that missing objects come from. See [`stored::last_applied`].
struct RepairSource<'a> {
    record: &'a Record,
    /// Those of its objects that no later attempt may have replaced.
    items: Arc<[InventoryItem]>,
    is_being_replaced: bool,
}

impl<'a> RepairSource<'a> {
    fn of(history: &'a [Record], applied: Option<u32>) -> Option<Self> {
        let record = history.iter().find(|it| Some(it.revision) == applied).or_else(|| stored::last_applied(history));
        let record = record.filter(|it| it.is_authentic() && !it.written_by_helm)?;
        let attempts = history.iter().filter(|it| it.revision > record.revision && it.digest != record.digest);
        let journals = Vec::from_iter(attempts.map(Record::hook_journal));
        let own_journal = record.hook_journal();
        let mut items = record.inventory();
        items.retain(|item| journals.iter().all(|it| it.allows_repair(&own_journal, &item.target)));
        let is_being_replaced = !journals.is_empty() || record.status != ReleaseStatus::Deployed;
        Some(Self { record, items: lasting(items), is_being_replaced })
    }
}

/// The revision to repair.
struct DeployedRevision {
    history: Vec<Record>,
    number: u32,
    missing: Vec<ObjectRef>,
    /// Whether a failed revision has other objects, so that a difference need not be an edit.
    is_being_replaced: bool,
}

impl DeployedRevision {
    /// `None` if there is none, or a later attempt may have replaced some of its objects.
    /// `applied` is a running attempt whose record may not say yet that it has applied its objects.
    async fn find(release: &Release, history: Vec<Record>, applied: Option<u32>) -> Result<Option<Self>, Answer> {
        let env = &release.env;
        let Some(RepairSource { record, items, is_being_replaced }) = RepairSource::of(&history, applied) else {
            return Ok(None);
        };
        if release.packages.current().is_err() {
            env.instance.redactor.add_record(record, None);
        }
        if items.is_empty() {
            return Ok(None);
        }
        let checked = env.cluster.check_inventory(&env.id, &items, &PruneProtection::Unchanged).await;
        let missing = checked.map_err(cluster_failure)?.missing;
        Ok(Some(Self { number: record.revision, history, missing, is_being_replaced }))
    }

    fn record(&self) -> Option<&Record> {
        self.history.iter().find(|it| it.revision == self.number)
    }

    fn objects(&self) -> &[ReleaseObject] {
        self.record().map_or(&[], |it| &it.objects)
    }

    /// Leaves out what was deleted for the sake of a change, whose plan may be unknown.
    fn spare_for(&mut self, release: &Release, change: Option<&Plan>) {
        let mut missing = std::mem::take(&mut self.missing);
        let is_in_the_way = |target: &ObjectRef| {
            change
                .zip(self.objects().iter().find(|it| it.target == *target))
                .is_some_and(|(plan, it)| obstructs(plan, it))
        };
        missing.retain(|it| !is_written_by_hook(release, it) && !is_in_the_way(it));
        self.missing = missing;
    }

    async fn on(
        occasion: Occasion,
        release: &Release,
        intent: &Intent,
        history: Vec<Record>,
    ) -> Result<Option<Self>, Answer> {
        let Some(mut deployed) = Box::pin(Self::find(release, history, None)).await? else { return Ok(None) };
        if let Some(record) = deployed.record().filter(|it| it.status == ReleaseStatus::Deployed) {
            health::watch(&release.health, intent, &record.digest, &record.objects);
        }
        if occasion == Occasion::Change {
            let planned = release.cache().planned.clone();
            deployed.spare_for(release, planned.as_ref().map(|it| &*it.plan));
        }
        Ok(Some(deployed))
    }

    async fn proposal(&self, release: &Release, intent: &Intent) -> Result<Proposal, Answer> {
        Box::pin(rollback::proposal_of(release, intent, &self.history, self.number)).await
    }

    async fn admit(&self, release: &Release, intent: &Intent) -> Result<AdmittedPlan, Answer> {
        let mut proposal = self.proposal(release, intent).await?;
        let edits = edited_secrets::known(&release.env, &self.history);
        if !edits.is_empty() {
            for secret in Arc::make_mut(&mut proposal.plan).objects.iter_mut() {
                if let Some(edited) = edits.applied_to(secret).filter(|_| self.missing.contains(&secret.target)) {
                    secret.object = edited;
                }
            }
        }
        let intent = &intent.for_repair();
        let data = if self.missing.is_empty() {
            // The executor skips an edit whose correction would scale PVCs away.
            (DeletionRule::NeedsApproval(intent.input.observed.generation), DataAtRisk::default())
        } else {
            Box::pin(gate::data_at_risk(&release.env, intent, &proposal.plan, &[], DataAtRisk::default())).await?
        };
        Box::pin(proposal.admit(&release.gate, intent, data)).await
    }
}

fn is_claim(target: &ObjectRef) -> bool {
    target.gvk.is_core("PersistentVolumeClaim")
}

fn is_secret(target: &ObjectRef) -> bool {
    target.gvk.is_core("Secret")
}

/// A hook may prepare the change by deleting or scaling down an object, and wait for the result.
pub(super) fn is_written_by_hook(release: &Release, target: &ObjectRef) -> bool {
    release.packages.revisions.is_written_by_hook(target)
}

/// Compares the cluster with the deployed revision. It writes no object.
pub(crate) async fn check(release: &Release, intent: &Intent) -> Result<DriftReport, Answer> {
    // The protection finds out by itself whether it is needed, also for the objects of the change.
    let mut report = DriftReport { is_repairable: true, is_prunable: true, ..DriftReport::default() };
    let mut history = records::history(&release.env, intent).await?;
    // The package may be one that cannot be loaded.
    edited_secrets::watch(&release.env, intent, Record::identity_of(&history).as_ref());
    Box::pin(edited_secrets::record(&release.env, &mut history, EditFate::Kept)).await?;
    let Some(deployed) = DeployedRevision::on(Occasion::Change, release, intent, history).await? else {
        return Ok(report);
    };
    report.missing = u32::try_from(deployed.missing.len()).unwrap_or(u32::MAX);
    if intent.input.detects_drift() && !deployed.is_being_replaced {
        report.edits = drift::edits(release, intent, &deployed.proposal(release, intent).await?.plan).await?;
        report.edits.retain(|it| !is_written_by_hook(release, &it.target));
    }
    Ok(report)
}

/// Recreates the missing objects, and undoes these edits.
pub(crate) async fn correct(
    release: &Release,
    intent: &Intent,
    occasion: Occasion,
    edits: Vec<ObjectEdit>,
) -> Result<Correction, Answer> {
    let env = &release.env;
    let mut corrected = Vec::new();
    let history = records::history(env, intent).await?;
    let Some(deployed) = DeployedRevision::on(occasion, release, intent, history).await? else {
        return Ok(Correction::RenderChanged);
    };
    let admitted = deployed.admit(release, intent).await?;
    // The reconciliation that follows asks for the approval of an empty PVC.
    let (claims, others): (Vec<_>, Vec<_>) = deployed.missing.iter().cloned().partition(is_claim);
    let is_complete = Box::pin(recreate(release, &admitted, &others)).await? && claims.is_empty();
    let rules = intent.drift_rules(admitted.plan())?;
    for edit in &edits {
        if Box::pin(executor::undo_edit(&env.cluster, &admitted, &rules, edit)).await.map_err(cluster_failure)? {
            corrected.push(edit.target.clone());
        }
    }
    Ok(if is_complete { Correction::Applied(corrected) } else { Correction::RenderChanged })
}

/// Recreates the missing objects that the Helm hooks of a plan may need. Only an outage stops the plan, which may be the remedy for
/// any other failure. A command writes only what its user has confirmed.
pub(super) async fn before_hooks(release: &Release, intent: &Intent, admitted: &AdmittedPlan) -> Result<(), Answer> {
    let plan = admitted.plan();
    if !has_early_hook(plan) || intent.mode == ReconcileMode::Once {
        return Ok(());
    }
    // The gate has admitted the PVCs of the plan that it has found missing, and no others.
    let is_admitted = |target: &ObjectRef| {
        let is_planned = plan.objects.iter().any(|it| it.target == *target);
        !is_claim(target) || (is_planned && !admitted.expected_claims().rendered.contains(target))
    };
    for_hooks(release, intent, plan, None, &is_admitted).await
}

/// The missing objects that come back ahead of the Helm hooks, if nothing else is the reason for the revision.
pub(super) fn needed_by_own_hooks(release: &Release, planned: &Planned) -> Vec<ObjectRef> {
    if !planned.is_repair() || !has_early_hook(&planned.plan) {
        return Vec::new();
    }
    planned.missing.iter().filter(|it| !is_written_by_hook(release, it)).cloned().collect()
}

/// Drives an attempt, and recreates missing Secrets when the loop asks for that. A running hook may have deleted other objects on
/// purpose. The attempt stands still meanwhile, so it cannot reach the objects after its journal was read.
pub(super) async fn during_hooks<T>(
    release: &Release,
    intent: &Intent,
    plan: &Plan,
    progress: watch::Receiver<AttemptProgress>,
    mut attempt: impl Future<Output = T> + Unpin,
) -> T {
    loop {
        tokio::select! {
            biased;
            result = &mut attempt => return result,
            () = release.repair_due.notified() => {}
        }
        let applied = Some(progress.borrow()).filter(|it| it.has_applied_objects).and_then(|it| it.revision);
        let repair = Box::pin(for_hooks(release, intent, plan, applied, &is_secret));
        // The next request tries again.
        if !matches!(tokio::time::timeout(INTERRUPTION_MAX, repair).await, Ok(Ok(()))) {
            tracing::warn!(application = %release.env.id, "cannot look for missing Secrets while an attempt waits");
        }
    }
}

async fn for_hooks(
    release: &Release,
    intent: &Intent,
    plan: &Plan,
    applied: Option<u32>,
    is_wanted: &(dyn Fn(&ObjectRef) -> bool + Sync),
) -> Result<(), Answer> {
    let repair = async {
        let history = records::history(&release.env, intent).await?;
        let Some(mut deployed) = DeployedRevision::find(release, history, applied).await? else { return Ok(()) };
        deployed.missing.retain(is_wanted);
        deployed.spare_for(release, Some(plan));
        if !deployed.missing.is_empty() {
            recreate(release, &deployed.admit(release, intent).await?, &deployed.missing).await?;
        }
        Ok::<_, Answer>(())
    };
    let result = Box::pin(repair).await;
    let failure = result.as_ref().err().and_then(Answer::failure).filter(|it| !is_outage(&it.reason)).cloned();
    let Some(failure) = failure else { return result };
    let message = format!("missing objects are not recreated: {}", failure.message);
    release.env.warn(Failure { message, ..failure }).await;
    Ok(())
}

/// Adds the annotations against Argo CD's pruning. Only a failure has an answer.
pub(crate) async fn protect(release: &Release, admitted: &AdmittedProtection) {
    let env = &release.env;
    if let Err(error) = executor::protect(&env.cluster, &env.id, admitted).await {
        let _ = env.events.send(Event::ProtectionFailed(cluster_failure(error))).await;
    }
}

/// Whether missing objects are only recreated. Deckhouse's packages expect an upgrade, with their hooks.
pub(super) fn needs_no_revision(release: &Release) -> bool {
    release.packages.current().is_ok_and(|it| it.package.source.is_bare_chart()) && !release.env.id.is_module()
}

/// The objects that the repair of this plan would recreate in place of a revision. Empty if it may make one.
pub(crate) async fn predicted_recreations(release: &Release, planned: &Planned) -> Result<Vec<ObjectRef>, Failure> {
    if !needs_no_revision(release) {
        return Ok(Vec::new());
    }
    for it in planned.plan.objects.iter().filter(|it| planned.missing.contains(&it.target)) {
        let is_skipped = Directives::of(&it.object).resource_policies.contains(&ResourcePolicy::SkipCreate);
        if is_skipped || release.env.cluster.exists_in_any_version(&it.target).await.map_err(cluster_failure)? {
            return Ok(Vec::new());
        }
    }
    Ok(planned.missing.clone())
}

/// Brings back the missing objects during a reconciliation. False if that takes a revision.
pub(super) async fn recreate_without_revision(
    release: &Release,
    intent: &Intent,
    admitted: &AdmittedPlan,
    missing: &[ObjectRef],
) -> Result<bool, Answer> {
    let is_done =
        (needs_no_revision(release) || intent.is_restore()) && Box::pin(recreate(release, admitted, missing)).await?;
    if is_done {
        health::watch(&release.health, intent, &admitted.plan().digest, &admitted.plan().objects);
    }
    Ok(is_done)
}

/// Creates the missing objects. False if another object has the name of one, which only an apply can judge.
async fn recreate(release: &Release, admitted: &AdmittedPlan, missing: &[ObjectRef]) -> Result<bool, Answer> {
    let env = &release.env;
    // In the order of the plan, which has a Namespace or a CRD before the objects that need it.
    for target in admitted.plan().objects.iter().map(|it| &it.target).filter(|it| missing.contains(it)) {
        if Box::pin(executor::recreate(&env.cluster, admitted, target)).await.map_err(cluster_failure)? {
            env.warn(barbless_release::drift::recreated(target)).await;
        }
    }
    Ok(env.cluster.missing(&env.id, missing).await.map_err(cluster_failure)?.is_empty())
}
