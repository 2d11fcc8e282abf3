//! Makes a plan in three steps: `stored` reads the records, `manifests` renders, and the domain's `revision` decides.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;

use barbless_cluster::{InventoryCheck, Record};
use barbless_lifecycle::event::{Failure, Released};
use barbless_lifecycle::gate::RenderInputs;
use barbless_package::attachment::draft::with_edits;
use barbless_package::hook::Stage;
use barbless_package::queue::Time;
use barbless_package::values::{Computed, orphan_kinds};
use barbless_release::application::{Intent, ReconcileMode};
use barbless_release::release::adoption::pin_annotations;
use barbless_release::release::cause::{self, Due, NextRevision, RenderBasis, RevisionCause};
use barbless_release::release::hook_policy::HelmHookPolicy;
use barbless_release::release::incomplete::IncompleteRender;
use barbless_release::release::request::ReleaseRequest;
use barbless_release::release::revision::{self, Lineage, RecordedInput, RenderResult, RevisionSource};
use barbless_release::release::revisions::ComparedRender;
use barbless_release::release::rules::Actor;
use barbless_release::release::spec::PlanOptions;
use barbless_release::release::uninstall_work::UninstallWork;
use barbless_release::release::{
    self, InventoryItem, Plan, PlanInput, ReleaseAction, ReleaseIdentity, ReleaseStatus, data_loss, history,
    maintenance, revisions,
};
use barbless_template::ReleaseState;
use serde_json::json;

use super::Planned;
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::gate::{self, Proposal, permissions, propose};
use crate::reconciler::package::{ChartValues, LoadedPackage, hold};
use crate::reconciler::records::edited_secrets;
use crate::reconciler::release::helm_hooks::Retries;
use crate::reconciler::release::manifests::{Manifests, ReleaseRenderer};
use crate::reconciler::release::repair::preview::RepairPreview;
use crate::reconciler::release::rollback::passwords::check_earlier_version;
use crate::reconciler::release::stored::{self, StoredRelease};
use crate::reconciler::release::{Release, adoption, generated, helm_hooks, lasting, passwords, rename, resumption};

pub(super) struct Planner<'a> {
    pub(super) release: &'a Release,
    pub(super) intent: &'a Intent,
    pub(super) package: &'a Arc<LoadedPackage>,
    pub(super) maintenance: bool,
    pub(super) take_over: bool,
    /// A hook whose synchronization the release has not waited for.
    pub(super) failed_hook: Option<String>,
}

/// A render, and the records that it started from.
pub(super) struct RenderedRelease {
    history: Vec<Record>,
    /// That of the next revision.
    identity: ReleaseIdentity,
    lineage: Lineage,
    resumes: bool,
    is_upgrade_requested: bool,
    is_renewal_due: bool,
    /// What a suspension has saved.
    saved: Option<ReleaseState>,
    action: ReleaseAction,
    options: PlanOptions,
    computed: Option<Computed>,
    chart_values: ChartValues,
    made: Manifests,
    /// See [`Planned::rendered`].
    unplanned: Option<[Vec<release::Rendered>; 2]>,
}

/// A render whose objects have become a plan that the grant allows.
pub(super) struct ProposedRelease {
    rendered: RenderedRelease,
    proposal: Proposal,
    previous: Vec<InventoryItem>,
    /// The digest that the plan would have outside maintenance. A rollback holds against that.
    unlabelled: String,
}

impl Planner<'_> {
    pub(super) async fn render(&self) -> Result<RenderedRelease, Failure> {
        let Self { release, intent, package, .. } = *self;
        let env = &release.env;
        let StoredRelease { history, identity, state, lineage, resumes, is_upgrade_requested } =
            Box::pin(stored::read(release, intent, package, self.take_over)).await?;
        let action = revision::next_action(&Vec::from_iter(history.iter().map(Record::revision)));
        let continued = Box::pin(resumption::context(env, intent, &history)).await?;
        let renderer = ReleaseRenderer {
            release,
            intent,
            package,
            history: &history,
            identity: &identity,
            action,
            is_upgrade_requested,
            continued: continued.as_ref(),
        };
        let integer_settings = Box::pin(adoption::find_integers(&renderer, &state)).await?;
        let mut identity = identity.clone();
        identity.settings.integers = integer_settings;
        let renderer = ReleaseRenderer { identity: &identity, ..renderer };
        let options = renderer.plan_options();
        let computed = release.packages.computed();
        let saved = (!state.suspended.is_empty()).then(|| state.clone());
        let now = i64::try_from(env.instance.now().0).unwrap_or(i64::MAX);
        let is_renewal_due = state.values.next_renewal_unix_ms().is_some_and(|due| due <= now);
        let mut made = match adoption::pending(intent, &history) {
            // Its own check reports Secrets that would change.
            Some(adoption) => {
                let made = Box::pin(renderer.manifests(&state)).await?;
                let reseeded = Box::pin(renderer.reseeded()).await?;
                identity.from_helm.pinned_annotations =
                    pin_annotations(adoption.objects, &made.objects, &reseeded.objects);
                made
            }
            None => Box::pin(generated::render_without_loss(&renderer, state)).await?,
        };
        for warning in &made.warnings {
            env.progress(format!("templates: {warning}"));
        }
        let unplanned = env.instance.offline_release().map(|_| [made.objects.clone(), made.definitions.clone()]);

        let result = RenderResult {
            generated_values: json!(made.generated),
            context: made.context.take(),
            changes: &made.changes,
        };
        let mut identity = revision::rendered_identity(identity, lineage, &source_of(release, package), result, intent);
        let continued =
            stored::deployed(&history).filter(|_| !is_upgrade_requested).and_then(|it| it.identity()?.revision.change);
        identity.revision.change = Some(revision::recorded_change(intent, &package.package.digest, continued));
        let computed = made.earlier_values.clone().or(computed);
        let can_set_values = env.id.is_module() || package.all_hooks().next().is_some();
        let values = computed.as_ref().filter(|_| can_set_values).map(|it| it.digest.clone());
        identity.revision.basis = RenderBasis::new(intent, &identity, values);
        identity.hooks.helm_hook_defaults =
            serde_json::from_value(package.package.release_defaults()).unwrap_or_default();
        identity.authority.permission_warnings =
            gate::approvals::wildcard_warnings(env, intent, &package.package, &package.requested, &made.listed_kinds);
        revision::mark_objects(&env.id, &identity, &mut made.objects);
        Ok(RenderedRelease {
            history,
            identity,
            lineage,
            resumes,
            is_upgrade_requested,
            is_renewal_due,
            saved,
            action,
            options,
            computed,
            chart_values: release.packages.chart_values(&package.package),
            made,
            unplanned,
        })
    }

    pub(super) async fn propose(&self, mut rendered: RenderedRelease) -> Result<ProposedRelease, Failure> {
        let Self { release, intent, package, maintenance, take_over, .. } = *self;
        let (env, history, made, options) = (&release.env, &rendered.history, &mut rendered.made, rendered.options);
        let adoption = adoption::pending(intent, history);
        let previous = env.cluster.inventory_of(history).await.map_err(cluster_failure)?;
        let input = PlanInput {
            application: &env.id,
            package: &package.package.manifest.name,
            action: rendered.action,
            rendered: take(&mut made.objects),
            definitions: take(&mut made.definitions),
            previous: &previous,
            maintenance,
            skip_hooks: env.instance.skip_helm_hooks
                || adoption.as_ref().is_some_and(|it| it.skips_hooks(&package.package, &intent.input)),
        };
        let (last, deployed) = (history.last(), stored::deployed(history));
        let unlabelled = (maintenance && last.is_some_and(|it| it.set_aside.is_some()))
            .then(|| PlanInput { maintenance: false, ..input.clone() });
        let proposal =
            Box::pin(propose(&release.gate, package.origin(), input, options, take(&mut made.missing))).await;
        let mut proposal = proposal.map_err(|failure| with_edits(failure, &made.changes))?;
        proposal.findings.secret_changes = Box::pin(edited_secrets::changed_keys(env, history, &proposal.plan)).await?;
        proposal.findings.deployed_claims = stored::deployed_claims(release, history);
        if !proposal.findings.violations.is_empty() {
            proposal.findings.inputs = self.inputs(history, &proposal.plan);
        }
        Box::pin(rename::add_step(release, intent, package, history, &mut proposal)).await?;
        Box::pin(proposal.authorize(&release.gate)).await?;

        let plan = &proposal.plan;
        let objects = history.iter().flat_map(|it| &it.objects).chain(plan.objects()).map(|it| &it.object);
        rendered.identity = revision::planned_identity(rendered.identity, release.gate.exemptions(), objects);
        if rendered.action == ReleaseAction::Upgrade && last.is_some_and(|it| it.digest != plan.digest) {
            rendered.identity.ownership.imported = Box::pin(adoption::imported_objects(env, plan)).await?;
        }
        let unlabelled = match unlabelled {
            Some(input) => {
                Box::pin(permissions::checked_plan(env, &package.origin(), input, options, Vec::new())).await?.digest
            }
            None => plan.digest.clone(),
        };
        let deployed_objects = deployed.map_or(&[][..], |it| &it.objects);
        release::check_release_name(plan, &rendered.identity.name, deployed_objects, rendered.lineage != Lineage::New)?;
        Box::pin(adoption::check_plan(env, intent, plan, adoption, take_over && deployed.is_none())).await?;
        Ok(ProposedRelease { rendered, proposal, previous, unlabelled })
    }

    /// Compares the plan with the stored revisions, and with the cluster.
    pub(super) async fn compare(&self, proposed: ProposedRelease) -> Result<Planned, Failure> {
        let Self { release, intent, package, maintenance, .. } = *self;
        let ProposedRelease { rendered, mut proposal, previous, unlabelled } = proposed;
        let RenderedRelease { mut history, mut identity, made, is_upgrade_requested, saved, .. } = rendered;
        let (last, digest) = (history.last(), proposal.plan.digest.clone());
        let is_frozen = intent.input.restored().is_none() && hold::held(intent, &history).is_some();
        let render =
            ComparedRender { identity: &identity, digest: &digest, unlabelled: &unlabelled, maintenance, is_frozen };
        let stored = Vec::from_iter(history.iter().map(|it| render.compared(it.stored(), || it.identity())));
        let is_rename = proposal.findings.rename.is_some();
        let released = revisions::released(&stored, &proposal.plan, &unlabelled, maintenance);
        let is_request = is_upgrade_requested || is_rename || rendered.lineage == Lineage::Adopted;
        let due = is_request.then_some(Due::Request).or(rendered.is_renewal_due.then_some(Due::Renewal));
        let next = NextRevision { identity: &identity, digest: &digest, maintenance, due };
        let cause = cause::of_render(intent, &stored, |index| history[index].identity(), &next);
        let is_withheld = cause::is_withheld(intent, &stored, |index| history[index].identity(), &next, cause);
        let hook_policy = HelmHookPolicy::of(intent, identity.hooks.helm_hook_defaults);
        // In maintenance mode, such a revision only adds the label.
        let missing_request =
            helm_hooks::missing_request(release, &proposal.plan, &history, cause, hook_policy).filter(|_| !maintenance);
        helm_hooks::select(release, &mut proposal, &history, cause, hook_policy);
        let plan = Arc::clone(&proposal.plan);
        Box::pin(self.check_automatic_return(&history, &plan, &rendered.chart_values)).await?;
        let follows_success = last.is_some_and(|it| it.status == ReleaseStatus::Deployed) && !is_rename;
        let may_stay = released.as_ref().is_some_and(|it| it.digest == plan.digest || it.holds_against(&plan.digest));
        let InventoryCheck { missing, prunable } = match follows_success && (may_stay || maintenance) {
            true => release.check_inventory(&lasting(previous)).await?,
            false => InventoryCheck::default(),
        };
        let known_claims = &proposal.findings.deployed_claims.uids;
        let mut recreated_claims = Vec::new();
        if let Some(last) = last.filter(|_| follows_success && may_stay && !maintenance && !known_claims.is_empty()) {
            let review = Box::pin(release.env.cluster.review_claims(known_claims, &last.objects)).await;
            recreated_claims.extend(review.map_err(cluster_failure)?.recreated.into_keys());
        }
        let released =
            released.zip(last).map(|(it, last)| self.as_requested(it, last, is_rename, is_upgrade_requested));

        let recorded = Vec::from_iter(history.iter().map(Record::revision_objects));
        let pruned_revisions =
            history::pruned(&recorded, intent.input.release().kept_revisions, intent.input.observed.healthy_revision);
        let request = ReleaseRequest::to_apply(intent, &package.package.digest);
        let mut hook_notes = last.map(Record::hook_journal).unwrap_or_default().notes(&request, &plan);
        hook_notes.extend(missing_request.iter().map(|it| format!("this revision waits: {}", it.message)));
        let earlier = (!made.generated.is_empty()).then(|| passwords::Earlier::of(&history, saved.as_ref())).flatten();
        let mut replaced_passwords = match earlier {
            Some(earlier) => Box::pin(passwords::replaced(&release.env, &plan, &made.generated, &earlier)).await?,
            None => BTreeMap::new(),
        };
        let patches = release.packages.patches();
        for (secret, key) in Box::pin(passwords::displaced(&release.env, &plan, &identity, &patches, &history)).await? {
            replaced_passwords.entry(secret).or_default().insert(key);
        }
        let repairs = match release.env.instance.is_preview() {
            true => Box::pin(RepairPreview::of(&release.env, &history, &plan)).await?,
            false => RepairPreview::default(),
        };
        let incomplete = self.incomplete(&history, &plan);
        let maintenance_rules = maintenance::rules(&stored, &plan, maintenance, cause);
        if maintenance && cause == RevisionCause::Maintenance {
            // The objects get only the label.
            identity.revision.basis =
                stored::deployed(&history).and_then(|it| RenderBasis::recorded(intent, &it.identity()?));
        }
        Ok(Planned {
            replaced_passwords,
            hook_notes,
            missing_request,
            retries: Retries::of(request, hook_policy, &plan, last),
            incomplete,
            has_earlier_values: made.earlier_values.is_some(),
            computed: rendered.computed,
            chart_values: rendered.chart_values,
            maintenance_rules,
            cause,
            is_withheld,
            released,
            several_deployed: history.iter().filter(|it| it.status == ReleaseStatus::Deployed).count() > 1,
            plan,
            proposal,
            last: history.pop(),
            pruned_revisions,
            package_digest: package.package.digest.clone(),
            missing,
            recreated_claims,
            prunable: if intent.mode == ReconcileMode::Once { Vec::new() } else { prunable },
            follows_success,
            repairs,
            notes: made.notes,
            identity,
            has_generated_values: !made.generated.is_empty(),
            next_renewal: made.generated.next_renewal_unix_ms().map(|time| Time(time.try_into().unwrap_or_default())),
            resumes: rendered.resumes,
            is_upgrade_requested,
            changes: made.changes,
            rendered: rendered.unplanned,
        })
    }

    /// Fails if the version that an automatic rollback has selected would put back a password.
    async fn check_automatic_return(
        &self,
        history: &[Record],
        plan: &Plan,
        values: &ChartValues,
    ) -> Result<(), Failure> {
        let input = &self.intent.input;
        let version = self.package.package.manifest.version.to_string();
        // The cause also stands for a version that `spec.update` had selected, which does not overrule the spec.
        let is_selected = input.is_version_rolled_back()
            || (!input.observed.rollback_cause.is_empty() && !input.observed.automatic_rollback_holds);
        if !is_selected || history.last().is_none_or(|it| it.package.1 == version) {
            return Ok(());
        }
        let settings = self.release.packages.documents().settings;
        check_earlier_version(&self.release.env.cluster, history, &version, plan, &settings, values.to_map()).await
    }

    /// Without records, a release has exemptions only if it is resumed.
    fn inputs(&self, history: &[Record], plan: &Plan) -> RenderInputs {
        let source = source_of(self.release, self.package);
        let settings = self.release.packages.documents().settings;
        let has_them = |it: &Record| it.digest == plan.digest || recorded_input(it).is_input_of(&source, &settings);
        if history.is_empty() || history.iter().any(has_them) { RenderInputs::Recorded } else { RenderInputs::Changed }
    }

    fn incomplete(&self, history: &[Record], plan: &Plan) -> Option<IncompleteRender> {
        let Self { intent, package, .. } = *self;
        let last = history.last()?;
        let without_values = self.failed_hook.as_ref().and_then(|hook| {
            let in_use = recorded_input(stored::deployed(history).unwrap_or(last));
            let version = package.package.manifest.version.to_string();
            IncompleteRender::without_values_of(hook, &in_use, &version, &package.attachments.resolved, &plan.prune)
        });
        if without_values.is_some() || !Actor::of(intent).rules().guards_missing_templates {
            return without_values;
        }
        let dropped = data_loss::without_template(plan, &package.package, &last.package.1, &last.objects);
        IncompleteRender::without_templates(dropped)
    }

    /// The last revision, changed so that the pipeline applies the plan if a request needs a revision of its own.
    fn as_requested(
        &self,
        mut released: Released,
        last: &Record,
        is_rename: bool,
        is_upgrade_requested: bool,
    ) -> Released {
        if is_rename {
            released = release::rename::compared(released);
        }
        if is_upgrade_requested {
            released = revision::outdated(released);
        }
        if self.intent.mode == ReconcileMode::Once {
            let (source, settings) =
                (source_of(self.release, self.package), self.release.packages.documents().settings);
            released = revision::compared_once(released, &recorded_input(last), &source, &settings);
        }
        released
    }
}

fn source_of<'a>(release: &Release, package: &'a Arc<LoadedPackage>) -> RevisionSource<'a> {
    let has_hook = |stage| package.all_hooks().any(|(_, it)| it.declaration.order_at(stage).is_some());
    let has_orphans = || orphan_kinds(&release.packages.documents().values).is_ok_and(|it| !it.is_empty());
    let has_finalizers =
        package.all_hooks().any(|(_, it)| it.declaration.controller().is_some_and(|it| it.finalizer.is_some()));
    let uninstall_work = if has_hook(Stage::BeforeDeleteHelm) || has_hook(Stage::AfterDeleteHelm) {
        UninstallWork::DeleteHooks
    } else if has_orphans() || has_finalizers {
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
