//! The plan of the next revision.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use barbless_cluster::Record;
use barbless_lifecycle::event::{Answer, Failure, Released, Rendered};
use barbless_lifecycle::gate::{AdmittedPlan, DataAtRisk, DeletionRule, guarded_writes};
use barbless_package::attachment::draft::{Change, edits_of};
use barbless_package::identity::ObjectRef;
use barbless_package::queue::Time;
use barbless_release::application::Intent;
use barbless_release::approval::APPROVAL_REQUIRED;
use barbless_release::release::cause::RevisionCause;
use barbless_release::release::incomplete::IncompleteRender;
use barbless_release::release::scope::GuardedWrite;
use barbless_release::release::spec::is_create_only;
use barbless_release::release::{self, Plan, ReleaseIdentity, conflict, schema_fields};

use self::planner::Planner;
use super::Release;
use super::helm_hooks::Retries;
use super::repair::preview::RepairPreview;
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::gate::{self, Proposal};
use crate::reconciler::package::{ChartValues, load};
use crate::reconciler::records;

mod planner;

/// A plan and what it starts from.
#[derive(Debug)]
pub struct Planned {
    /// The plan.
    pub plan: Arc<Plan>,
    /// The same plan, with what the gate needs.
    pub(crate) proposal: Proposal,
    /// The last revision.
    pub last: Option<Record>,
    /// The revisions whose records its apply deletes.
    pub(crate) pruned_revisions: Vec<u32>,
    /// The digest of the package's files.
    pub package_digest: String,
    /// Objects of the last revision that are gone. Empty if other manifests replace it, whose apply reads them anyway.
    pub missing: Vec<ObjectRef>,
    /// The PVCs of its StatefulSets that have come back empty. Only a revision accepts them.
    pub(super) recreated_claims: Vec<ObjectRef>,
    /// Those that get the annotations against pruning even if nothing is applied.
    pub(crate) prunable: Vec<ObjectRef>,
    /// Whether the last revision is deployed, so that its objects should exist.
    pub(super) follows_success: bool,
    /// Empty outside a preview.
    pub(crate) repairs: RepairPreview,
    /// What the package says to its user.
    pub(crate) notes: String,
    /// What every revision of the release is rendered with, except `chart_values`.
    pub(crate) identity: ReleaseIdentity,
    pub(super) chart_values: ChartValues,
    /// The values that it was rendered with. Hooks may have set others since.
    pub(super) computed: Option<barbless_package::values::Computed>,
    /// Whether those are the values of an interrupted attempt, so that another reconciliation has to follow.
    pub(super) has_earlier_values: bool,
    pub(super) incomplete: Option<IncompleteRender>,
    /// See [`super::passwords::replaced`].
    pub(crate) replaced_passwords: BTreeMap<ObjectRef, BTreeSet<String>>,
    /// What the Helm hooks of earlier attempts mean for its apply.
    pub(crate) hook_notes: Vec<String>,
    pub(super) has_generated_values: bool,
    /// When a generated certificate is due for renewal.
    pub(crate) next_renewal: Option<Time>,
    /// Whether a suspension left a saved state.
    pub(crate) resumes: bool,
    /// Whether it is applied because a user has asked for an upgrade.
    pub(crate) is_upgrade_requested: bool,
    /// Conflict rules that apply after the user's.
    pub(crate) maintenance_rules: Vec<conflict::Rule>,
    /// Why its revision is made.
    pub(crate) cause: RevisionCause,
    /// Whether it waits for the end of maintenance mode.
    pub(super) is_withheld: bool,
    /// Why it is not applied until somebody requests an upgrade.
    pub(super) missing_request: Option<Failure>,
    pub(super) retries: Retries,
    /// What the plan is compared with.
    pub(crate) released: Option<Released>,
    /// Whether a process ended before it superseded the previous revision.
    pub(crate) several_deployed: bool,
    /// What patches and `afterRender` hooks did to the objects.
    pub changes: Vec<Change>,
    /// The objects and the contents of `crds/` as they were rendered, for `render`.
    pub rendered: Option<[Vec<release::Rendered>; 2]>,
}

/// What the gate has to know of the live data.
pub(crate) struct Assessment {
    /// The identity of the new revision.
    pub(crate) identity: ReleaseIdentity,
    pub(crate) rule: DeletionRule,
    pub(crate) at_risk: DataAtRisk,
}

impl Planned {
    /// The values that the release was adopted with, and the pointers of all values that templates see as integers.
    #[must_use]
    pub fn adopted_values(&self) -> (serde_json::Map<String, serde_json::Value>, BTreeSet<String>) {
        (self.identity.from_helm.values.clone(), self.identity.settings.integers.clone())
    }

    /// Whether the plan equals the deployed revision.
    pub(crate) fn is_deployed(&self) -> bool {
        self.released.as_ref().is_some_and(|last| last.deployed && last.digest == self.plan.digest)
    }

    /// Whether its apply would only bring back missing objects.
    pub(crate) fn is_repair(&self) -> bool {
        self.is_deployed() && self.lacks_only_objects() && self.maintenance_rules.is_empty()
    }

    /// Whether a frozen rollback holds, and only its missing objects have to come back.
    pub(crate) fn is_frozen_repair(&self, intent: &Intent) -> bool {
        let keeps_mode = self.released.as_ref().is_some_and(|it| it.maintenance == intent.input.is_in_maintenance());
        self.is_held_back() && self.lacks_only_objects() && keeps_mode && intent.input.rollback_to().is_none()
    }

    fn lacks_only_objects(&self) -> bool {
        !self.missing.is_empty() && self.recreated_claims.is_empty()
    }

    /// Whether a rollback replaced exactly these objects, so that they are not applied.
    #[must_use]
    pub(crate) fn is_held_back(&self) -> bool {
        self.released.as_ref().is_some_and(|last| last.holds_against(&self.plan.digest))
    }

    /// The conflict rules of its apply.
    pub(crate) fn conflict_rules(&self, intent: &Intent) -> Result<Vec<conflict::Rule>, Failure> {
        let purpose =
            if self.is_deployed() { conflict::ApplyPurpose::Recreation } else { conflict::ApplyPurpose::Change };
        intent.conflict_rules(&self.plan, &self.maintenance_rules, purpose)
    }

    /// The identity to store in a record.
    pub(super) fn whole_identity(&self) -> ReleaseIdentity {
        let mut identity = self.identity.clone();
        identity.chart_values = self.chart_values.to_map();
        identity
    }

    /// The writes that the confirmation of this plan has to cover.
    pub(crate) fn guarded_writes(&self, at_risk: &DataAtRisk) -> BTreeSet<GuardedWrite> {
        let mut writes = guarded_writes(&self.plan, &self.proposal.findings, at_risk);
        writes.extend(self.pruned_revisions.iter().map(|&revision| GuardedWrite::PruneRevision { revision }));
        writes
    }

    /// Reads the data that the plan would destroy.
    pub(crate) async fn assess(&self, release: &Release, intent: &Intent) -> Result<Assessment, Failure> {
        let mut identity = self.whole_identity();
        let mut at_risk = DataAtRisk::default();
        for (secret, keys) in &self.replaced_passwords {
            // A Helm hook gives its Secret another UID in each attempt.

            at_risk.narrowed.insert(secret.clone(), (secret.to_string(), keys.iter().cloned().collect()));
        }
        let incomplete = Vec::from_iter(self.incomplete.iter().flat_map(|it| &it.dropped));
        // A module has applied its CRDs before its first hook.
        for definition in
            self.plan.definitions.iter().filter(|it| it.target.gvk.is_definition() && !release.env.id.is_module())
        {
            let ObjectRef { gvk, name, .. } = &definition.target;
            let edits = Vec::from_iter(edits_of(&self.changes, &gvk.kind, name));
            // The result is the same whether it exists or not.
            if is_create_only(&definition.object)
                && edits.is_empty()
                && schema_fields::is_recorded(&identity.ownership.own_definitions, &definition.object)
            {
                continue;
            }
            let live = Box::pin(release.env.cluster.get(&definition.target)).await.map_err(cluster_failure)?;
            if live.is_some() && is_create_only(&definition.object) {
                for edit in edits {
                    release.env.caution(format!(
                        "{edit} of the CRD {name}, but the CRD policy Create leaves one that exists unchanged"
                    ));
                }
                continue;
            }
            let replace = if edits.is_empty() { schema_fields::replace } else { schema_fields::replace_edited };
            let dropped = replace(&mut identity.ownership.own_definitions, live.as_ref(), &definition.object);
            if let Some(live) = live.filter(|_| !dropped.is_empty()) {
                let uid = live["metadata"]["uid"].as_str().unwrap_or_default().to_owned();
                at_risk.narrowed.insert(definition.target.clone(), (uid, dropped));
            }
        }
        let mut claims = self.proposal.findings.deployed_claims.clone();
        if self.resumes {
            // After an uninstall, deleting a kept PVC is the way to start without its data.
            let saved = Box::pin(records::suspended(&release.env, intent, &[])).await?.filter(|it| !it.is_left_behind);
            claims.add_kept(saved.into_iter().flat_map(|it| it.kept_data.objects));
        }
        let (rule, at_risk) =
            Box::pin(gate::data_at_risk_in_apply(&release.env, intent, &self.plan, &claims, &incomplete, at_risk))
                .await?;
        Ok(Assessment { identity, rule, at_risk })
    }

    /// Passes the gate.
    pub(crate) async fn admit(
        &self,
        release: &Release,
        intent: &Intent,
        rule: DeletionRule,
        at_risk: DataAtRisk,
    ) -> Result<AdmittedPlan, Answer> {
        Box::pin(self.proposal.admit(&release.gate, intent, (rule, at_risk))).await.map_err(|mut answer| {
            let failure = answer.failure_mut().filter(|it| it.reason == APPROVAL_REQUIRED);
            if let Some((failure, incomplete)) = failure.zip(self.incomplete.as_ref()) {
                failure.message = format!("{}; cause: {}", failure.message, incomplete.cause);
            }
            answer
        })
    }

    /// What the domain has to know.
    pub(crate) fn facts(&self) -> Rendered {
        Rendered {
            digest: self.plan.digest.clone(),
            released: self.released.clone(),
            missing: u32::try_from(self.missing.len() + self.recreated_claims.len()).unwrap_or(u32::MAX),
            is_withheld: self.is_withheld,
        }
    }
}

/// What an apply with the current values would do. `take_over` makes what Helm installed under the same name part of the
/// release.
pub(crate) async fn planned(
    release: &Release,
    intent: &Intent,
    maintenance: bool,
    take_over: bool,
) -> Result<Planned, Failure> {
    load::follow_approval(&release.packages).await?;
    let package = release.packages.current()?;
    package.attachments.require_current(intent)?;
    // Read before the values, which a later success would change.
    let failed_hook = release.packages.synchronizations.first_failed_hook();
    let planner = Planner { release, intent, package: &package, maintenance, take_over, failed_hook };
    let rendered = Box::pin(planner.render()).await?;
    let proposed = Box::pin(planner.propose(rendered)).await?;
    Box::pin(planner.compare(proposed)).await
}
