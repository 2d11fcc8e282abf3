//! Renders the next revision and makes its plan.

use std::sync::Arc;

use barbless_cluster::Record;
use barbless_domain::application::Intent;
use barbless_domain::approval::APPROVAL_REQUIRED;
use barbless_domain::attachment::draft::{Change, with_edits};
use barbless_domain::event::{Answer, Failure, Released, Rendered};
use barbless_domain::gate::{AdmittedPlan, DataAtRisk};
use barbless_domain::identity::ObjectRef;
use barbless_domain::queue::Time;
use barbless_domain::release::adoption::{apply_pins, pin_annotations};
use barbless_domain::release::spec::is_create_only;
use barbless_domain::release::{
    self, AppliedAttachments, Plan, PlanInput, ReleaseAction, ReleaseIdentity, ReleaseStatus, conflict, data_loss,
    history, revisions, schema_fields,
};
use jiff::Timestamp;

use super::manifests::ReleaseRenderer;
use super::progress::MANAGER;
use super::{Release, adoption, after_render, generated, lasting, standalone};
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::gate::{self, Proposal, permissions, propose};
use crate::reconciler::package::values::follow_helm_values;
use crate::reconciler::package::{ChartValues, load};
use crate::reconciler::templates::default_release_name;
use crate::reconciler::{health, records};

/// Changes by attachments that a release record keeps.
const RECORDED_CHANGES_MAX: usize = 200;

/// A plan and what it starts from.
#[derive(Debug)]
pub struct Planned {
    /// The plan.
    pub plan: Arc<Plan>,
    /// The same plan, with what the gate needs.
    pub(crate) proposal: Proposal,
    /// The last revision.
    pub last: Option<Record>,
    /// Objects of it that are gone.
    pub missing: Vec<ObjectRef>,
    /// What the package says to its user.
    pub(crate) notes: String,
    /// What every revision of the release is rendered with, except `chart_values`.
    pub(crate) identity: ReleaseIdentity,
    pub(super) chart_values: ChartValues,
    /// The objects that the plan drops because the package looks incomplete.
    pub(super) without_template: Vec<ObjectRef>,
    /// When a generated certificate is due for renewal.
    pub(crate) next_renewal: Option<Time>,
    /// Whether a suspension left a saved state.
    pub(crate) resumes: bool,
    /// Conflict rules that apply after the user's.
    pub(crate) restoring_rules: Vec<conflict::Rule>,
    /// What the plan is compared with.
    pub(crate) released: Option<Released>,
    /// Whether a process ended before it superseded the previous revision.
    pub(crate) several_deployed: bool,
    /// What patches and `afterRender` hooks did to the objects.
    pub changes: Vec<Change>,
    /// The objects and the contents of `crds/` as they were rendered, if the instance keeps them.
    pub rendered: Option<[Vec<release::Rendered>; 2]>,
}

impl Planned {
    /// Whether the plan equals the deployed revision.
    pub(crate) fn is_deployed(&self) -> bool {
        self.released.as_ref().is_some_and(|last| last.deployed && last.digest == self.plan.digest)
    }

    /// The conflict rules of its apply.
    pub(crate) fn conflict_rules(&self, intent: &Intent) -> Result<Vec<conflict::Rule>, Failure> {
        intent.conflict_rules(&self.plan, &self.restoring_rules, self.is_deployed())
    }

    /// The identity to store in a record.
    fn whole_identity(&self) -> ReleaseIdentity {
        let mut identity = self.identity.clone();
        identity.chart_values = self.chart_values.to_map();
        identity
    }

    /// Passes the gate, and returns the identity of the new revision too.
    pub(crate) async fn admit(
        &self,
        release: &Release,
        intent: &Intent,
    ) -> Result<(AdmittedPlan, ReleaseIdentity), Answer> {
        let (mut identity, mut at_risk) = (self.whole_identity(), DataAtRisk::default());
        let incomplete = Vec::from_iter(&self.without_template);
        // A module has applied its CRDs before its first hook.
        for definition in
            self.plan.definitions.iter().filter(|it| it.target.gvk.is_definition() && !release.env.id.is_module())
        {
            let live = Box::pin(release.env.cluster.get(&definition.target)).await.map_err(cluster_failure)?;
            if live.is_some() && is_create_only(&definition.object) {
                continue;
            }
            let dropped = schema_fields::replace(&mut identity.own_definitions, live.as_ref(), &definition.object);
            if let Some(live) = live.filter(|_| !dropped.is_empty()) {
                let uid = live["metadata"]["uid"].as_str().unwrap_or_default().to_owned();
                at_risk.narrowed.insert(definition.target.clone(), (uid, dropped));
            }
        }
        let data = Box::pin(gate::data_at_risk(&release.env, intent, &self.plan, &incomplete, at_risk)).await?;
        let admitted = Box::pin(self.proposal.admit(&release.gate, data)).await.map_err(|mut answer| {
            if let Some(failure) = answer.failure_mut().filter(|it| it.reason == APPROVAL_REQUIRED && !incomplete.is_empty()) {
                failure.message += "; cause: templates are missing from the package (if its folder is incomplete, repair it and restart the operator)";
            }
            answer
        })?;
        Ok((admitted, identity))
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
    let cluster = &release.env.cluster;
    let mut history = records::read(&release.env, intent, take_over).await?;
    let record = history.last();
    let action = action(&history);
    let id = &release.env.id;
    let suspended = records::suspended(&release.env, intent, &history).await?;
    let resumes = suspended.is_some();
    let stored = Record::identity_of(&history).or_else(|| Some(suspended.as_ref()?.identity.clone()));
    let is_stored = stored.is_some();
    let mut identity = stored.unwrap_or_else(|| {
        let name = intent.input.release().name;
        ReleaseIdentity::new(name.unwrap_or_else(|| default_release_name(&package.package, id.namespace(), id.name())))
    });
    follow_helm_values(&release.packages, intent, &identity.helm_values).await?;
    let adoption = adoption::pending(intent, &history);
    let state = generated::load(&release.env, intent, &history, suspended, &mut identity).await?;
    let has_render_hook =
        after_render::steps(&package, intent).iter().any(|it| matches!(it, after_render::Step::Hook(..)));
    if has_render_hook && identity.after_render_seed.is_none() {
        identity.after_render_seed = Some(release.env.instance.seed()?.to_string());
    }
    let renderer =
        ReleaseRenderer { release, intent, package: &package, history: &history, identity: &identity, action };
    let options = renderer.plan_options();
    let mut made = match &adoption {
        // Its own check reports Secrets that would change.
        Some(adoption) => {
            let (made, reseeded) = (Box::pin(renderer.manifests(&state)).await?, Box::pin(renderer.reseeded()).await?);
            identity.pinned_annotations = pin_annotations(adoption.objects, &made.objects, &reseeded.objects);
            made
        }
        None => Box::pin(generated::render_without_loss(&renderer, state)).await?,
    };
    for warning in &made.warnings {
        release.env.progress(format!("templates: {warning}"));
    }
    let next_renewal = made.generated.next_renewal_unix_ms().map(|time| Time(time.try_into().unwrap_or_default()));
    (identity.generated_values, identity.render) = (Some(serde_json::json!(made.generated)), made.context);
    let rendered =
        release.env.instance.keeps_rendered_objects.then(|| [made.objects.clone(), made.definitions.clone()]);
    identity.attachments = AppliedAttachments {
        all: package.attachments.resolved.to_vec(),
        have_delete_hooks: package.attachments.have_delete_hooks(),
        changes: made.changes.iter().take(RECORDED_CHANGES_MAX).cloned().collect(),
    };
    apply_pins(&identity.pinned_annotations, &mut made.objects);
    identity.has_helm_marks |= package.package.uses_helm_values() && (!is_stored || adoption.is_some());
    if identity.has_helm_marks {
        release::helm_marks::add(id, &mut made.objects);
    }
    identity.package_hooks = Some(package.all_hooks().map(|(_, it)| it.name().to_owned()).collect());
    identity.hook_object_names = package.object_names;
    identity.chart_values = serde_json::Map::new();
    let chart_values = release.packages.chart_values(&package.package);
    let previous = cluster.inventory_of(&history).await.map_err(cluster_failure)?;
    let input = PlanInput {
        application: &release.env.id,
        package: &package.package.manifest.name,
        action,
        rendered: made.objects,
        definitions: made.definitions,
        previous: &previous,
        maintenance,
        skip_hooks: release.env.instance.skip_helm_hooks
            || adoption.as_ref().is_some_and(|it| it.skips_hooks(&package.package)),
    };
    let unlabelled = (maintenance && record.is_some_and(|it| it.set_aside.is_some())).then(|| PlanInput {
        maintenance: false,
        rendered: input.rendered.clone(),
        definitions: input.definitions.clone(),
        ..input
    });
    let proposal = Box::pin(propose(&release.gate, package.origin(), input, options, made.missing)).await;
    let proposal = proposal.map_err(|failure| with_edits(failure, &made.changes))?;
    Box::pin(proposal.authorize(&release.gate)).await?;
    let plan = Arc::clone(&proposal.plan);
    identity.exemptions = Some(release.gate.exemptions());
    identity.requested_permissions = Some(package.requested.clone());
    standalone::mark(release, intent, &package, &mut identity);
    let applied = history.iter().flat_map(|it| &it.objects).chain(plan.objects());
    identity.claim_templates.extend(applied.flat_map(|it| data_loss::claim_templates(&it.object)));
    identity.module_repository.clone_from(&release.env.instance.module_repository);
    let unlabelled = match unlabelled {
        Some(input) => {
            Box::pin(permissions::checked_plan(&release.env, &package.origin(), input, options, Vec::new()))
                .await?
                .digest
        }
        None => plan.digest.clone(),
    };
    let deployed = history.iter().rfind(|record| record.status == ReleaseStatus::Deployed);
    release::check_release_name(&plan, &identity.name, deployed.map_or(&[], |it| &it.objects), is_stored)?;
    let adoptable = match adoption {
        Some(adoption) => Box::pin(adoption::check(&release.env, intent, &adoption, &plan)).await,
        None if take_over && deployed.is_none() => Box::pin(adoption::check_unrecorded(cluster, intent, &plan)).await,
        None => Ok(()),
    };
    if let Err(failure) = adoptable {
        // Its reads and dry runs stop at the first kind that RBAC forbids.
        Box::pin(cluster.check_rbac(&plan, release.env.instance.installer(), MANAGER)).await?;
        return Err(failure);
    }
    let missing = match record {
        Some(record) if record.status == ReleaseStatus::Deployed => {
            cluster.missing_items(&release.env.id, &lasting(previous)).await.map_err(cluster_failure)?
        }
        _ => Vec::new(),
    };
    let stored = Vec::from_iter(history.iter().map(Record::stored));
    let without_template =
        record.map(|it| data_loss::without_template(&plan, &package.package, &it.package.1, &it.objects));
    Ok(Planned {
        without_template: without_template.into_iter().flatten().cloned().collect(),
        chart_values,
        restoring_rules: revisions::restoring_rules(&stored, &plan, maintenance),
        released: revisions::released(&stored, &plan, &unlabelled, maintenance)
            .map(|it| standalone::outdate(release, &package, history.last(), it)),
        several_deployed: history.iter().filter(|it| it.status == ReleaseStatus::Deployed).count() > 1,
        plan,
        proposal,
        last: history.pop(),
        missing,
        notes: made.notes,
        identity,
        next_renewal,
        resumes,
        changes: made.changes,
        rendered,
    })
}

/// Renders with the current values and makes the plan.
pub(crate) async fn render(
    release: &Release,
    intent: &Intent,
    maintenance: bool,
    take_over: bool,
) -> Result<Rendered, Failure> {
    let mut planned = planned(release, intent, maintenance, take_over).await?;
    // The plan is kept, and the record is as large as it.
    let mut last = planned.last.take();
    if let Some(last) = last.as_ref().filter(|it| planned.several_deployed && it.status == ReleaseStatus::Deployed) {
        let superseded = release.env.cluster.supersede(last, Timestamp::now()).await;
        superseded.map_err(|error| Failure::new(error.reason(), error.chain()))?;
    }
    let rendered = planned.facts();
    let unchanged = rendered.missing == 0
        && rendered.released.as_ref().is_some_and(|last| last.deployed && last.digest == rendered.digest);
    if unchanged {
        // Another process may have applied it.
        health::watch(&release.health, intent, &planned.plan.digest, &planned.plan.objects);
    }
    let held = rendered.released.as_ref().is_some_and(|last| last.holds_against(&rendered.digest));
    if (unchanged || held || maintenance)
        && let Some(last) = last.as_mut()
    {
        if !unchanged && last.status == ReleaseStatus::Deployed {
            // What is in the cluster is the last release, not what was just rendered.
            health::watch(&release.health, intent, &last.digest, &last.objects);
        }
        let mut identity = (unchanged || held).then(|| planned.whole_identity());
        // The values belong to the settings and the version of the record. Only missing ones are filled in.
        let recorded = last.chart_values();
        if let Some(identity) = identity.as_mut().filter(|_| !unchanged || !recorded.is_empty()) {
            identity.chart_values = recorded;
        }
        if let Some(identity) = identity.as_mut().filter(|_| !unchanged) {
            // They made the objects of the record, and the gate checks them when those are restored.
            identity.attachments = last.identity().map(|it| it.attachments).unwrap_or_default();
        }
        keep_state(release, last, identity.as_ref()).await;
    }
    let settings = release.packages.computed().filter(|_| unchanged).map(|computed| {
        let mut data = release.packages.data();
        let settings = data.public_settings(intent, &computed.settings, Some(&planned.identity));
        // These documents make just the objects that are there: they count as applied.
        data.applied = Some(computed);
        settings
    });
    if let Some(settings) = settings {
        let outputs = release.packages.patches().outputs();
        release.publish(&planned.plan, settings, outputs).await;
    }
    let mut data = release.cache();
    data.lasting = last.map(|last| lasting(last.inventory()));
    data.next_renewal = planned.next_renewal.filter(|_| !held && !maintenance);
    data.planned = Some(Arc::new(planned));
    Ok(rendered)
}

/// Brings what the last release record says about the values up to date. Where nothing is applied there will be no newer
/// record, and what hooks have set since would be lost with this process.
async fn keep_state(release: &Release, last: &mut Record, identity: Option<&ReleaseIdentity>) {
    let patches = release.packages.patches();
    let (cluster, now) = (&release.env.cluster, Timestamp::now());
    let result = match identity {
        Some(identity) => cluster.update_release_state(last, identity, &patches, now).await,
        None => cluster.keep_patches(last, &patches, now).await,
    };
    if let Err(error) = result {
        // It is tried again with the next rendering.
        let error = error.chain();
        tracing::warn!(application = %release.env.id, error, "values set by hooks are not written to the release record");
    }
}

/// What an apply is.
fn action(history: &[Record]) -> ReleaseAction {
    let known: Vec<history::Revision> = history.iter().map(Record::revision).collect();
    match history::next_action(&known) {
        history::Action::Install => ReleaseAction::Install,
        history::Action::Upgrade => ReleaseAction::Upgrade,
        history::Action::Rollback => ReleaseAction::Rollback,
    }
}
