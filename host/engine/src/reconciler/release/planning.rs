//! Makes the plan of the next revision: `stored` reads the records, `manifests` renders, and the domain's `revision` decides.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_cluster::{InventoryCheck, Record};
use barbless_domain::application::{Intent, ReconcileMode};
use barbless_domain::approval::APPROVAL_REQUIRED;
use barbless_domain::attachment::draft::{Change, edits_of, with_edits};
use barbless_domain::event::{Answer, Failure, Released, Rendered};
use barbless_domain::gate::{AdmittedPlan, DataAtRisk, DeletionRule, guarded_writes};
use barbless_domain::hook::Stage;
use barbless_domain::identity::ObjectRef;
use barbless_domain::queue::Time;
use barbless_domain::release::ReleaseAction;
use barbless_domain::release::adoption::pin_annotations;
use barbless_domain::release::prune_protection::PruneProtection;
use barbless_domain::release::revision::{self, Lineage, RecordedInput, RenderResult, RevisionSource};
use barbless_domain::release::revisions::ComparedRender;
use barbless_domain::release::rules::Actor;
use barbless_domain::release::scope::{self, GuardedWrite};
use barbless_domain::release::spec::is_create_only;
use barbless_domain::release::uninstall_work::UninstallWork;
use barbless_domain::release::{
    self, Plan, PlanInput, ReleaseIdentity, ReleaseStatus, conflict, data_loss, history, revisions, schema_fields,
};
use barbless_domain::values::orphan_kinds;
use serde_json::json;

use super::manifests::ReleaseRenderer;
use super::passwords;
use super::stored::{self, StoredRelease};
use super::{Release, adoption, generated, lasting, rename};
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::gate::{self, Proposal, permissions, propose};
use crate::reconciler::package::{ChartValues, LoadedPackage, hold, load};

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
    /// Those that get the annotations against pruning even if nothing is applied.
    pub(crate) prunable: Vec<ObjectRef>,
    /// Whether the last revision is deployed, so that its objects should exist.
    pub(super) follows_success: bool,
    /// What the package says to its user.
    pub(crate) notes: String,
    /// What every revision of the release is rendered with, except `chart_values`.
    pub(crate) identity: ReleaseIdentity,
    pub(super) chart_values: ChartValues,
    /// The values that it was rendered with. Hooks may have set others since.
    pub(super) computed: Option<barbless_domain::values::Computed>,
    /// Whether those are the values of an interrupted attempt, so that another reconciliation has to follow.
    pub(super) has_earlier_values: bool,
    /// The objects that the plan drops because the package looks incomplete.
    pub(super) without_template: Vec<ObjectRef>,
    /// See [`passwords::replaced`].
    pub(crate) replaced_passwords: BTreeMap<ObjectRef, BTreeSet<String>>,
    /// What the Helm hooks of earlier attempts mean for its apply.
    pub(crate) hook_notes: Vec<String>,
    /// When a generated certificate is due for renewal.
    pub(crate) next_renewal: Option<Time>,
    /// Whether a suspension left a saved state.
    pub(crate) resumes: bool,
    /// Whether it is applied because a user has asked for an upgrade.
    pub(crate) is_upgrade_requested: bool,
    /// Conflict rules that apply after the user's.
    pub(crate) restoring_rules: Vec<conflict::Rule>,
    /// What its apply adds to the objects.
    pub(crate) prune_protection: PruneProtection,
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
        (self.identity.helm_values.clone(), self.identity.integer_settings.clone())
    }

    /// Whether the plan equals the deployed revision.
    pub(crate) fn is_deployed(&self) -> bool {
        self.released.as_ref().is_some_and(|last| last.deployed && last.digest == self.plan.digest)
    }

    /// Whether its apply would only bring back missing objects.
    pub(crate) fn is_repair(&self) -> bool {
        self.is_deployed() && !self.missing.is_empty() && self.restoring_rules.is_empty()
    }

    /// Whether a frozen rollback holds, and only its missing objects have to come back.
    pub(crate) fn is_frozen_repair(&self, intent: &Intent) -> bool {
        let keeps_mode = self.released.as_ref().is_some_and(|it| it.maintenance == intent.input.is_in_maintenance());
        self.is_held_back() && !self.missing.is_empty() && keeps_mode && intent.input.rollback_to().is_none()
    }

    /// Whether a rollback replaced exactly these objects, so that they are not applied.
    #[must_use]
    pub fn is_held_back(&self) -> bool {
        self.released.as_ref().is_some_and(|last| last.holds_against(&self.plan.digest))
    }

    /// The conflict rules of its apply.
    pub(crate) fn conflict_rules(&self, intent: &Intent) -> Result<Vec<conflict::Rule>, Failure> {
        intent.conflict_rules(&self.plan, &self.restoring_rules, self.is_deployed())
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
        let incomplete = Vec::from_iter(&self.without_template);
        // A module has applied its CRDs before its first hook.
        for definition in
            self.plan.definitions.iter().filter(|it| it.target.gvk.is_definition() && !release.env.id.is_module())
        {
            let ObjectRef { gvk, name, .. } = &definition.target;
            let edits = Vec::from_iter(edits_of(&self.changes, &gvk.kind, name));
            // The result is the same whether it exists or not.
            if is_create_only(&definition.object)
                && edits.is_empty()
                && schema_fields::is_recorded(&identity.own_definitions, &definition.object)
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
            let dropped = replace(&mut identity.own_definitions, live.as_ref(), &definition.object);
            if let Some(live) = live.filter(|_| !dropped.is_empty()) {
                let uid = live["metadata"]["uid"].as_str().unwrap_or_default().to_owned();
                at_risk.narrowed.insert(definition.target.clone(), (uid, dropped));
            }
        }
        let (rule, at_risk) =
            Box::pin(gate::data_at_risk(&release.env, intent, &self.plan, &incomplete, at_risk)).await?;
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
        let is_incomplete = !self.without_template.is_empty();
        Box::pin(self.proposal.admit(&release.gate, intent, (rule, at_risk))).await.map_err(|mut answer| {
            if let Some(failure) = answer.failure_mut().filter(|it| it.reason == APPROVAL_REQUIRED && is_incomplete) {
                failure.message += "; cause: templates are missing from the package (if its folder is incomplete, repair it and restart the operator)";
            }
            answer
        })
    }

    /// What the domain has to know.
    pub(crate) fn facts(&self) -> Rendered {
        Rendered {
            digest: self.plan.digest.clone(),
            released: self.released.clone(),
            missing: u32::try_from(self.missing.len()).unwrap_or(u32::MAX),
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
    let env = &release.env;
    let StoredRelease { mut history, mut identity, state, lineage, resumes, is_upgrade_requested } =
        Box::pin(stored::read(release, intent, &package, take_over)).await?;
    let known = Vec::from_iter(history.iter().map(Record::revision));
    let action = revision::next_action(&known);
    let adoption = adoption::pending(intent, &history);

    let continued = Box::pin(super::resumption::context(env, intent, &history)).await?;
    let renderer = ReleaseRenderer {
        release,
        intent,
        package: &package,
        history: &history,
        identity: &identity,
        action,
        is_upgrade_requested,
        continued: continued.as_ref(),
    };
    identity.integer_settings = Box::pin(adoption::find_integers(&renderer, &state)).await?;
    let renderer = ReleaseRenderer {
        release,
        intent,
        package: &package,
        history: &history,
        identity: &identity,
        action,
        is_upgrade_requested,
        continued: continued.as_ref(),
    };
    let options = renderer.plan_options();
    let computed = release.packages.computed();
    let saved = (!state.suspended.is_empty()).then(|| state.clone());
    let mut made = match &adoption {
        // Its own check reports Secrets that would change.
        Some(adoption) => {
            let made = Box::pin(renderer.manifests(&state)).await?;
            let reseeded = Box::pin(renderer.reseeded()).await?;
            identity.pinned_annotations = pin_annotations(adoption.objects, &made.objects, &reseeded.objects);
            made
        }
        None => Box::pin(generated::render_without_loss(&renderer, state)).await?,
    };
    for warning in &made.warnings {
        env.progress(format!("templates: {warning}"));
    }
    let next_renewal = made.generated.next_renewal_unix_ms().map(|time| Time(time.try_into().unwrap_or_default()));
    let rendered = env.instance.offline_release().map(|_| [made.objects.clone(), made.definitions.clone()]);

    let source = source_of(release, &package);
    let result =
        RenderResult { generated_values: json!(made.generated), context: made.context, changes: &made.changes };
    let mut identity = revision::rendered_identity(identity, lineage, &source, result, intent);
    let continued = stored::deployed(&history).filter(|_| !is_upgrade_requested).and_then(|it| it.identity()?.change);
    identity.change = Some(revision::recorded_change(intent, &package.package.digest, continued));
    identity.permission_warnings =
        gate::approvals::wildcard_warnings(env, intent, &package.package, &package.requested, &made.listed_kinds);
    revision::mark_objects(&env.id, &identity, &mut made.objects);
    let chart_values = release.packages.chart_values(&package.package);

    let previous = env.cluster.inventory_of(&history).await.map_err(cluster_failure)?;
    let input = PlanInput {
        application: &env.id,
        package: &package.package.manifest.name,
        action,
        rendered: made.objects,
        definitions: made.definitions,
        previous: &previous,
        maintenance,
        skip_hooks: env.instance.skip_helm_hooks
            || adoption.as_ref().is_some_and(|it| it.skips_hooks(&package.package, &intent.input)),
    };
    let last = history.last();
    // A rollback holds against the digest that the plan would have outside maintenance.
    let unlabelled = (maintenance && last.is_some_and(|it| it.set_aside.is_some())).then(|| PlanInput {
        maintenance: false,
        rendered: input.rendered.clone(),
        definitions: input.definitions.clone(),
        ..input
    });
    let proposal = Box::pin(propose(&release.gate, package.origin(), input, options, made.missing)).await;
    let mut proposal = proposal.map_err(|failure| with_edits(failure, &made.changes))?;
    if let Some(in_use) = stored::deployed(&history).or(last) {
        let objects = in_use.objects.iter().map(|it| (&it.target, &it.object));
        let hooks = in_use.hooks.iter().map(|it| (&it.hook.target, &it.hook.object));
        proposal.findings.secret_changes = scope::secret_changes(&proposal.plan, objects.chain(hooks));
    }
    Box::pin(rename::add_step(release, intent, &package, &history, &mut proposal)).await?;
    let is_rename = proposal.findings.rename.is_some();
    Box::pin(proposal.authorize(&release.gate)).await?;
    let plan = Arc::clone(&proposal.plan);
    let objects = history.iter().flat_map(|it| &it.objects).chain(plan.objects()).map(|it| &it.object);
    let mut identity = revision::planned_identity(identity, release.gate.exemptions(), objects);
    if action == ReleaseAction::Upgrade && last.is_some_and(|it| it.digest != plan.digest) {
        identity.imported = Box::pin(adoption::imported_objects(env, &plan)).await?;
    }
    let unlabelled = match unlabelled {
        Some(input) => {
            Box::pin(permissions::checked_plan(env, &package.origin(), input, options, Vec::new())).await?.digest
        }
        None => plan.digest.clone(),
    };

    let deployed = stored::deployed(&history);
    let deployed_objects = deployed.map_or(&[][..], |it| &it.objects);
    release::check_release_name(&plan, &identity.name, deployed_objects, lineage != Lineage::New)?;
    Box::pin(adoption::check_plan(env, intent, &plan, adoption, take_over && deployed.is_none())).await?;
    let is_frozen = intent.input.restored().is_none() && hold::held(intent, &history).is_some();
    let render =
        ComparedRender { identity: &identity, digest: &plan.digest, unlabelled: &unlabelled, maintenance, is_frozen };
    let stored = Vec::from_iter(history.iter().map(|it| render.compared(it.stored(), || it.identity())));
    let mut released = revisions::released(&stored, &plan, &unlabelled, maintenance);
    let follows_success = last.is_some_and(|it| it.status == ReleaseStatus::Deployed) && !is_rename;
    let may_stay = released.as_ref().is_some_and(|it| it.digest == plan.digest || it.holds_against(&plan.digest));
    let InventoryCheck { missing, prunable } = match follows_success && (may_stay || maintenance) {
        true => release.check_inventory(intent, &lasting(previous)).await?,
        false => InventoryCheck::default(),
    };
    if is_rename {
        released = released.map(release::rename::compared);
    }
    if is_upgrade_requested {
        released = released.map(revision::outdated);
    }
    if let (ReconcileMode::Once, Some(last)) = (intent.mode, last) {
        let settings = release.packages.documents().settings;
        released = released.map(|it| revision::compared_once(it, &recorded_input(last), &source, &settings));
    }

    let without_template = last
        .filter(|_| Actor::of(intent).rules().guards_missing_templates)
        .map(|it| data_loss::without_template(&plan, &package.package, &it.package.1, &it.objects));
    let recorded = Vec::from_iter(history.iter().map(Record::revision_objects));
    let pruned_revisions =
        history::pruned(&recorded, intent.input.release().kept_revisions, intent.input.observed.healthy_revision);
    let journal = last.map(Record::hook_journal).unwrap_or_default();
    let earlier = (!made.generated.is_empty()).then(|| passwords::Earlier::of(&history, saved.as_ref())).flatten();
    let replaced_passwords = match earlier {
        Some(earlier) => Box::pin(passwords::replaced(env, &plan, &made.generated, &earlier)).await?,
        None => BTreeMap::new(),
    };
    Ok(Planned {
        prune_protection: PruneProtection::of(intent),
        replaced_passwords,
        hook_notes: journal.notes(&intent.apply_work(&package.package.digest), &plan),
        without_template: without_template.into_iter().flatten().cloned().collect(),
        has_earlier_values: made.earlier_values.is_some(),
        computed: made.earlier_values.or(computed),
        chart_values,
        restoring_rules: revisions::restoring_rules(&stored, &plan, maintenance),
        released,
        several_deployed: history.iter().filter(|it| it.status == ReleaseStatus::Deployed).count() > 1,
        plan,
        proposal,
        last: history.pop(),
        pruned_revisions,
        package_digest: package.package.digest.clone(),
        missing,
        prunable: if intent.mode == ReconcileMode::Once { Vec::new() } else { prunable },
        follows_success,
        notes: made.notes,
        identity,
        next_renewal,
        resumes,
        is_upgrade_requested,
        changes: made.changes,
        rendered,
    })
}

fn source_of<'a>(release: &Release, package: &'a Arc<LoadedPackage>) -> RevisionSource<'a> {
    let has_hook = |stage| package.all_hooks().any(|(_, it)| it.declaration.order_at(stage).is_some());
    let has_orphans = || orphan_kinds(&release.packages.documents().values).is_ok_and(|it| !it.is_empty());
    let uninstall_work = if has_hook(Stage::BeforeDeleteHelm) || has_hook(Stage::AfterDeleteHelm) {
        UninstallWork::DeleteHooks
    } else if has_orphans() {
        UninstallWork::Purge
    } else {
        UninstallWork::Nothing
    };
    RevisionSource {
        version: package.package.manifest.version.to_string(),
        uses_helm_values: package.package.uses_helm_values(),
        hooks: package.all_hooks().map(|(_, it)| it.name().to_owned()).collect(),
        revision_hooks: package
            .all_hooks()
            .filter(|(_, it)| it.declaration.is_revision_hook())
            .map(|(_, it)| it.name().to_owned())
            .collect(),
        object_names: package.object_names,
        uninstall_work,
        requested: &package.requested,
        attachments: &package.attachments.resolved,
        attachments_have_delete_hooks: package.attachments.have_delete_hooks(),
        module_repository: release.env.instance.module_repository.clone(),
    }
}

fn recorded_input(record: &Record) -> RecordedInput<'_> {
    RecordedInput {
        version: &record.package.1,
        settings: &record.settings,
        attachments: record.identity().map(|it| it.attachments.all).unwrap_or_default(),
        is_held_rollback: record.set_aside.is_some(),
    }
}
