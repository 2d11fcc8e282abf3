//! Rendering, applying, rolling back; and looking whether everything is still there.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::{Change, DeployError, NewRevision, Progress, Record, ReleaseOptions};
use barbless_domain::approval::APPROVAL_REQUIRED;
use barbless_domain::catalogue::signature::is_unverified;
use barbless_domain::endpoint::endpoints;
use barbless_domain::event::{Answer, Event, Failure, Released, Rendered};
use barbless_domain::gate::{AdmittedPlan, DataAtRisk, PlanFindings};
use barbless_domain::grant::needs::MissingPermission;
use barbless_domain::grant::{self, Grant, Request, Scope};
use barbless_domain::identity::ObjectRef;
use barbless_domain::input::Intent;
use barbless_domain::limits;
use barbless_domain::queue::Time;
use barbless_domain::release::adoption::{apply_pins, pin_annotations};
use barbless_domain::release::tracking::Tracking;
use barbless_domain::release::{
    self, InventoryItem, Plan, PlanInput, Readiness, ReleaseAction, ReleaseIdentity, ReleaseStatus, conflict,
    data_loss, history, revisions, schema_fields,
};
use barbless_domain::values::Patches;
use barbless_health::readiness;
use jiff::Timestamp;
use serde_json::Value;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::gate::{self, PlanOrigin, Proposal};
use super::instance::Instance;
use super::manifests::ReleaseRenderer;
use super::render::default_release_name;
use super::{Context, adoption, executor, generated, health, permissions, policy, records, terminating};
use crate::progress::Notice;

/// Field manager of everything that is rendered.
pub(super) const MANAGER: &str = "barbless";
/// Progress that nobody has read yet; what does not fit is dropped, the result has everything.
const PROGRESS: usize = 256;

/// A plan and what it starts from.
#[derive(Debug)]
pub struct Planned {
    /// The plan.
    pub plan: Arc<Plan>,
    /// The same plan, with what the gate needs.
    pub(super) proposal: Proposal,
    /// The last revision.
    pub last: Option<Record>,
    /// Objects of it that are gone.
    pub missing: Vec<ObjectRef>,
    /// What the package says to its user.
    notes: String,
    /// What every revision of the release is rendered with.
    identity: ReleaseIdentity,
    /// When a generated certificate is due for renewal.
    next_renewal: Option<Time>,
    /// Whether a suspension left a saved state.
    resumes: bool,
    /// Conflict rules that apply after the user's.
    restoring_rules: Vec<conflict::Rule>,
    /// What the plan is compared with.
    released: Option<Released>,
    /// Whether a process ended before it superseded the previous revision.
    several_deployed: bool,
}

impl Planned {
    /// Whether the plan equals the deployed revision.
    pub(super) fn is_deployed(&self) -> bool {
        self.released.as_ref().is_some_and(|last| last.deployed && last.digest == self.plan.digest)
    }

    /// The conflict rules of its apply.
    pub(super) fn conflict_rules(&self, intent: &Intent) -> Result<Vec<conflict::Rule>, Failure> {
        intent.conflict_rules(&self.plan, &self.restoring_rules, self.is_deployed())
    }

    /// Passes the gate, and returns the identity of the new revision too.
    pub(super) async fn admit(
        &self,
        context: &Context,
        intent: &Intent,
    ) -> Result<(AdmittedPlan, ReleaseIdentity), Answer> {
        let (package, mut identity) = (context.instance.current()?, self.identity.clone());
        let incomplete = self
            .last
            .as_ref()
            .map(|last| data_loss::without_template(&self.plan, &package.package, &last.package.1, &last.objects));
        let (incomplete, mut at_risk) = (incomplete.unwrap_or_default(), DataAtRisk::default());
        // A module has applied its CRDs before its first hook.
        for definition in self.plan.definitions.iter().filter(|_| !context.instance.id.is_module()) {
            let live = Box::pin(context.services.cluster.get(&definition.target)).await.map_err(cluster_failure)?;
            let dropped = schema_fields::replace(&mut identity.own_definitions, live.as_ref(), &definition.object);
            if let Some(live) = live.filter(|_| !dropped.is_empty()) {
                let uid = live["metadata"]["uid"].as_str().unwrap_or_default().to_owned();
                at_risk.narrowed.insert(definition.target.clone(), (uid, dropped));
            }
        }
        let data = Box::pin(gate::data_at_risk(context, intent, &self.plan, &incomplete, at_risk)).await?;
        let admitted = Box::pin(self.proposal.admit(context, data)).await.map_err(|mut answer| {
            if let Some(failure) = answer.failure_mut().filter(|it| it.reason == APPROVAL_REQUIRED && !incomplete.is_empty()) {
                failure.message += "; cause: templates are missing from the package (if its folder is incomplete, repair it and restart the operator)";
            }
            answer
        })?;
        Ok((admitted, identity))
    }

    /// What the domain has to know.
    pub(super) fn facts(&self) -> Rendered {
        Rendered {
            digest: self.plan.digest.clone(),
            released: self.released.clone(),
            missing: u32::try_from(self.missing.len()).unwrap_or(u32::MAX),
        }
    }
}

/// What an apply with the current values would do. `take_over` makes what Helm installed under the same name part of the
/// release.
pub(super) async fn planned(context: &Arc<Context>, maintenance: bool, take_over: bool) -> Result<Planned, Failure> {
    let package = context.instance.current()?;
    let cluster = &context.services.cluster;
    let mut history = records::read(context, take_over).await?;
    let record = history.last();
    let action = action(&history);
    let id = &context.instance.id;
    let suspended = records::suspended(context, &history).await?;
    let resumes = suspended.is_some();
    let stored = Record::identity_of(&history).or_else(|| Some(suspended.as_ref()?.identity.clone()));
    let is_stored = stored.is_some();
    let mut identity = stored
        .unwrap_or_else(|| ReleaseIdentity::new(default_release_name(&package.package, id.namespace(), id.name())));
    super::package::follow_helm_values(context, &identity.helm_values).await?;
    let intent = context.instance.intent();
    let adoption = adoption::pending(&intent, &history);
    let state = generated::load(context, &history, suspended, &mut identity).await?;
    let renderer = ReleaseRenderer { context, package: &package, history: &history, identity: &identity, action };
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
        context.notice(Notice::Progress { text: format!("templates: {warning}") });
    }
    let next_renewal = made.generated.next_renewal_unix_ms().map(|time| Time(time.try_into().unwrap_or_default()));
    (identity.generated_values, identity.render) = (Some(serde_json::json!(made.generated)), made.context);
    apply_pins(&identity.pinned_annotations, &mut made.objects);
    let previous = cluster.inventory_of(&history).await.map_err(cluster_failure)?;
    let input = PlanInput {
        application: &context.instance.id,
        package: &package.package.manifest.name,
        action,
        rendered: made.objects,
        definitions: made.definitions,
        previous: &previous,
        maintenance,
        skip_hooks: context.instance.skip_helm_hooks
            || adoption.as_ref().is_some_and(|it| it.skips_hooks(&package.package)),
    };
    let unlabelled = (maintenance && record.is_some_and(|it| it.set_aside.is_some())).then(|| PlanInput {
        maintenance: false,
        rendered: input.rendered.clone(),
        definitions: input.definitions.clone(),
        ..input
    });
    let proposal = Box::pin(propose(context, PlanOrigin::of(&package), input, made.missing)).await?;
    Box::pin(proposal.authorize(context)).await?;
    let plan = Arc::clone(&proposal.plan);
    identity.exemptions = Some(context.instance.data().exemptions.clone());
    identity.requested_permissions = Some(package.package.manifest.permissions.clone());
    let applied = history.iter().flat_map(|it| &it.objects).chain(plan.objects());
    identity.claim_templates.extend(applied.flat_map(|it| data_loss::claim_templates(&it.object)));
    identity.module_repository.clone_from(&context.instance.module_repository);
    let unlabelled = match unlabelled {
        Some(input) => Box::pin(permissions::checked_plan(context, &package.grant, input, Vec::new())).await?.digest,
        None => plan.digest.clone(),
    };
    let deployed = history.iter().rfind(|record| record.status == ReleaseStatus::Deployed);
    release::check_release_name(&plan, &identity.name, deployed.map_or(&[], |it| &it.objects), is_stored)?;
    if let Some(adoption) = adoption {
        Box::pin(adoption::check(cluster, &intent, &adoption, &plan)).await?;
    } else if take_over && deployed.is_none() {
        Box::pin(adoption::check_unrecorded(cluster, &intent, &plan)).await?;
    }
    let missing = match record {
        Some(record) if record.status == ReleaseStatus::Deployed => {
            cluster.missing_items(&context.instance.id, &lasting(previous)).await.map_err(cluster_failure)?
        }
        _ => Vec::new(),
    };
    let stored = Vec::from_iter(history.iter().map(Record::stored));
    Ok(Planned {
        restoring_rules: revisions::restoring_rules(&stored, &plan, maintenance),
        released: revisions::released(&stored, &plan, &unlabelled, maintenance),
        several_deployed: history.iter().filter(|it| it.status == ReleaseStatus::Deployed).count() > 1,
        plan,
        proposal,
        last: history.pop(),
        missing,
        notes: made.notes,
        identity,
        next_renewal,
        resumes,
    })
}

/// Renders with the current values and makes the plan.
pub(super) async fn render(context: &Arc<Context>, maintenance: bool, take_over: bool) -> Result<Rendered, Failure> {
    let mut planned = planned(context, maintenance, take_over).await?;
    if let Some(last) =
        planned.last.as_ref().filter(|it| planned.several_deployed && it.status == ReleaseStatus::Deployed)
    {
        let superseded = context.services.cluster.supersede(last, Timestamp::now()).await;
        superseded.map_err(|error| Failure::new(error.reason(), error.chain()))?;
    }
    let rendered = planned.facts();
    let unchanged = rendered.missing == 0
        && rendered.released.as_ref().is_some_and(|last| last.deployed && last.digest == rendered.digest);
    if unchanged {
        // Another process may have applied it.
        health::watch(context, &planned.plan.digest, &planned.plan.objects);
    }
    let held = rendered.released.as_ref().is_some_and(|last| last.holds_against(&rendered.digest));
    if (unchanged || held || maintenance)
        && let Some(last) = planned.last.as_mut()
    {
        if !unchanged && last.status == ReleaseStatus::Deployed {
            // What is in the cluster is the last release, not what was just rendered.
            health::watch(context, &last.digest, &last.objects);
        }
        keep_state(context, last, (unchanged || held).then_some(&planned.identity)).await;
    }
    let mut data = context.instance.data();
    if unchanged {
        // These documents make just the objects that are there: they count as applied.
        data.applied = data.values.as_ref().map(|values| values.computed().clone());
        data.published = data.applied.as_ref().map(|it| {
            (
                data.public_settings(&it.settings, Some(&planned.identity)),
                endpoints(planned.plan.objects().map(|it| &it.object)),
            )
        });
    }
    data.lasting = planned.last.as_ref().map(|last| lasting(last.inventory()));
    data.next_renewal = planned.next_renewal.filter(|_| !held && !maintenance);
    data.planned = Some(Arc::new(planned));
    Ok(rendered)
}

/// Brings what the last release record says about the values up to date. Where nothing is applied there will be no newer
/// record, and what hooks have set since would be lost with this process.
async fn keep_state(context: &Context, last: &mut Record, identity: Option<&ReleaseIdentity>) {
    let patches = patches(context);
    let (cluster, now) = (&context.services.cluster, Timestamp::now());
    let result = match identity {
        Some(identity) => cluster.update_release_state(last, identity, &patches, now).await,
        None => cluster.keep_patches(last, &patches, now).await,
    };
    if let Err(error) = result {
        // It is tried again with the next rendering.
        let error = error.chain();
        tracing::warn!(application = %context.instance.id, error, "values set by hooks are not written to the release record");
    }
}

/// What hooks have set in the values.
fn patches(context: &Context) -> Patches {
    let data = context.instance.data();
    data.values.as_ref().map(|values| values.patches().clone()).unwrap_or_default()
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

/// Makes a plan, and finds out what the gate has to know about it. `missing` is what `lookup` lacked.
pub(super) async fn propose(
    context: &Context,
    origin: PlanOrigin,
    input: PlanInput<'_>,
    missing: Vec<MissingPermission>,
) -> Result<Proposal, Failure> {
    // The grant comes first: nothing is read for an object that the package may not write.
    let plan = permissions::checked_plan(context, &origin.grant, input, missing.clone()).await?;
    let violations = Box::pin(policy::violations_of_plan(context, &origin.grant, &plan)).await?;
    Ok(Proposal { plan: Arc::new(plan), origin, findings: PlanFindings { missing, violations } })
}

#[expect(clippy::needless_pass_by_value, reason = "passed to map_err")]
pub(super) fn deploy_failure(error: DeployError) -> Answer {
    if error.is_cancelled() {
        return Answer::Cancelled;
    }
    Answer::Failed(Failure { hint: error.hint().map(str::to_owned), ..Failure::new(error.reason(), error.chain()) })
}

/// Applies the plan that was made last.
pub(super) async fn apply(context: &Arc<Context>, intent: &Intent, token: &CancellationToken) -> Result<(), Answer> {
    let package = context.instance.current()?;
    let Some(planned) = context.instance.data().planned.clone() else {
        return Err(Failure::new("InternalError", "nothing was rendered").into());
    };
    let (admitted, identity) = Box::pin(planned.admit(context, intent)).await?;
    let computed = context.instance.data().values.as_ref().map(|values| values.computed().clone());
    let (_, settings) = context.instance.documents();
    let patches = patches(context);
    let revision = NewRevision {
        plan: &planned.plan,
        action: match planned.plan.action {
            ReleaseAction::Install => history::Action::Install,
            _ => history::Action::Upgrade,
        },
        package_version: &package.package.manifest.version.to_string(),
        settings: &settings,
        notes: &planned.notes,
        owner: &context.services.owner,
        now: Timestamp::now(),
        rollback_of: None,
        set_aside: None,
        seed: planned.identity.seed.as_deref(),
        patches: &patches,
        take_over: intent.desired.take_over,
        kept_revisions: history::KEPT_REVISIONS,
    };
    deploy(context, &admitted, revision, Some(identity), planned.conflict_rules(intent)?, token).await?;
    if planned.resumes
        && let Err(error) = context.services.cluster.delete_suspended_release(&context.instance.id).await
    {
        // Release records take precedence over it, and it is garbage collected with the Application.
        tracing::warn!(application = %context.instance.id, error = error.chain(), "cannot delete the Secret of the suspension");
    }
    context.instance.data().applied = computed;
    Ok(())
}

/// A rollback that has not passed the gate yet.
struct PreparedRollback<'a> {
    proposal: Proposal,
    target: &'a Record,
    last: &'a Record,
    patches: Patches,
    restoring_rules: Vec<conflict::Rule>,
}

async fn prepare_rollback<'a>(
    context: &Arc<Context>,
    intent: &Intent,
    history: &'a [Record],
    revision: u32,
) -> Result<PreparedRollback<'a>, Answer> {
    let (Some(target), Some(last)) = (history.iter().find(|record| record.revision == revision), history.last()) else {
        return Err(Failure::new("NoSuchRevision", format!("there is no revision {revision} any more")).into());
    };
    // A process that finds a request for a rollback when it starts has no package in force yet.
    let (grant, requested, patches) = match context.instance.current() {
        Ok(package) => {
            let manifest = &package.package.manifest;
            let is_loaded = manifest.version.to_string() == target.package.1;
            match target.identity().and_then(|it| it.requested_permissions).filter(|_| !is_loaded) {
                // Anybody who may write Secrets could put a request into an unsigned record.
                Some(requested) if target.is_signed() => {
                    (context.instance.grant_for(&requested), requested, patches(context))
                }
                recorded => {
                    (package.grant.clone(), recorded.unwrap_or_else(|| manifest.permissions.clone()), patches(context))
                }
            }
        }
        Err(_) => {
            let fetched = context.instance.bundles.fetch(&target.package.1).await;
            let source =
                fetched.map_err(|it| if is_unverified(&it) { Answer::Refused(it) } else { Answer::Failed(it) })?;
            let (compiled, _) = context.services.library.open(&context.services.sandbox, source).await?;
            let manifest = &compiled.package.manifest;
            policy::admit(context, &manifest.name, history, None).await?;
            (context.instance.grant(&compiled.package), manifest.permissions.clone(), Record::patches_of(history))
        }
    };
    let mut previous = context.services.cluster.inventory_of(history).await.map_err(cluster_failure)?;
    if intent.is_rollback_automatic(revision) {
        // Nobody is there to approve a deletion, and the failed version must not keep running for that reason.
        previous.iter_mut().for_each(|it| it.keep |= data_loss::holds_data(&it.target.gvk));
    }
    // A requested rollback is refused in maintenance. One that holds is reapplied with today's label.
    let maintenance =
        intent.desired.maintenance && history.iter().any(|it| it.revision == revision && it.set_aside.is_some());
    let input = PlanInput {
        application: &context.instance.id,
        package: &target.package.0,
        action: ReleaseAction::Rollback,
        rendered: target.rendered(),
        definitions: Vec::new(),
        previous: &previous,
        maintenance,
        skip_hooks: false,
    };
    let (package, version) = target.package.clone();
    let proposal =
        Box::pin(propose(context, PlanOrigin { package, version, requested, grant }, input, Vec::new())).await?;
    let restoring_rules =
        revisions::restoring_rules(&Vec::from_iter(history.iter().map(Record::stored)), &proposal.plan, maintenance);
    Ok(PreparedRollback { proposal, target, last, patches, restoring_rules })
}

/// For a preview: the plan that restores a rollback that holds, in place of the rendered one.
pub(super) async fn restoration(
    context: &Arc<Context>,
    intent: &Intent,
    rendered: Planned,
    revision: u32,
) -> Result<Planned, Answer> {
    let history = records::history(context).await?;
    let PreparedRollback { proposal, restoring_rules, .. } =
        Box::pin(prepare_rollback(context, intent, &history, revision)).await?;
    Ok(Planned { plan: Arc::clone(&proposal.plan), proposal, restoring_rules, ..rendered })
}

/// Makes the objects those of an earlier revision again. Nothing is rendered.
pub(super) async fn roll_back(
    context: &Arc<Context>,
    intent: &Intent,
    history: &[Record],
    revision: u32,
    token: &CancellationToken,
) -> Result<(), Answer> {
    let PreparedRollback { proposal, target, last, patches, restoring_rules } =
        Box::pin(prepare_rollback(context, intent, history, revision)).await?;
    let plan = &proposal.plan;
    let data = Box::pin(gate::data_at_risk(context, intent, plan, &[], DataAtRisk::default())).await?;
    let admitted = Box::pin(proposal.admit(context, data)).await?;
    let revision = NewRevision {
        plan,
        action: history::Action::Rollback,
        package_version: &target.package.1,
        settings: &target.settings,
        notes: &target.notes,
        owner: &context.services.owner,
        now: Timestamp::now(),
        rollback_of: Some(revision),
        set_aside: revisions::set_aside(&last.stored(), &target.stored(), &intent.desired.version),
        seed: last.seed.as_deref(),
        // They are those of now, as the plan is that was set aside.
        patches: &patches,
        take_over: false,
        kept_revisions: history::KEPT_REVISIONS,
    };
    let rules = intent.conflict_rules(
        plan,
        &restoring_rules,
        last.status == ReleaseStatus::Deployed && last.digest == plan.digest,
    )?;
    let mut identity = Record::identity_of(history);
    if let Some(identity) = &mut identity {
        identity.requested_permissions = Some(proposal.origin.requested.clone());
    }
    deploy(context, &admitted, revision, identity, rules, token).await
}

/// Applies a plan as a new revision.
async fn deploy(
    context: &Arc<Context>,
    admitted: &AdmittedPlan,
    revision: NewRevision<'_>,
    mut identity: Option<ReleaseIdentity>,
    rules: Vec<conflict::Rule>,
    token: &CancellationToken,
) -> Result<(), Answer> {
    let plan = admitted.plan();
    let (options, told) = listened_to(context, limits::APPLY_DEADLINE, token);
    let options = ReleaseOptions { rules, ..options };
    let redactor = &context.instance.redactor;
    // A rollback applies objects and settings that this process has not rendered.
    if let Some(identity) = &mut identity {
        redactor.add_paths(&identity.secret_settings);
        identity.secret_settings = redactor.paths();
        identity.exemptions = Some(context.instance.data().exemptions.clone());
    }
    let identity = identity.as_ref();
    redactor.add_settings(revision.settings, None);
    redactor.add_objects(plan.objects().map(|it| &it.object));
    let settings = context.instance.data().public_settings(revision.settings, identity);
    context.instance.data().lasting = None;
    let result = Box::pin(executor::deploy(&context.services.cluster, admitted, revision, identity, &options)).await;
    drop(options);
    told.await;
    result.map_err(deploy_failure)?;
    context.instance.data().lasting = Some(lasting(plan.inventory()));
    context.instance.data().published = Some((settings, endpoints(plan.objects().map(|it| &it.object))));
    health::watch(context, &plan.digest, &plan.objects);
    context.objects.store(plan.objects.len(), std::sync::atomic::Ordering::Relaxed);
    Ok(())
}

/// How an operation is carried out, and what ends when all that it told has been passed on: once nobody has the options
/// any more.
pub(super) fn listened_to(
    context: &Arc<Context>,
    deadline: Duration,
    token: &CancellationToken,
) -> (ReleaseOptions, impl Future<Output = ()> + use<>) {
    let (progress, happens) = mpsc::channel(PROGRESS);
    let (tracking, how_far) = watch::channel(Tracking::default());
    let told = tokio::spawn(tell(Arc::clone(context), happens));
    let tracked = tokio::spawn(track(Arc::clone(context), how_far));
    let options = ReleaseOptions {
        manager: MANAGER.to_owned(),
        ready: Arc::new(readiness_of),
        may_see: Arc::new(may_see(&context.instance)),
        rules: Vec::new(),
        deadline,
        cancel: token.clone(),
        progress,
        tracking,
    };
    let passed_on = async move {
        // A panic in one of them loses lines, and no result.
        let _ = tokio::join!(told, tracked);
    };
    (options, passed_on)
}

/// Passes on how far an operation is. What is not read in time gives way to what is newer; the last is always read.
async fn track(context: Arc<Context>, mut how_far: watch::Receiver<Tracking>) {
    while how_far.changed().await.is_ok() {
        let tracking = how_far.borrow_and_update().clone();
        let _ = context.events.send(Event::Tracking(tracking)).await;
    }
}

async fn tell(context: Arc<Context>, mut progress: mpsc::Receiver<Progress>) {
    // What is as it was, and what became ready without anybody waiting for it, is no news.
    let mut waiting = BTreeSet::new();
    while let Some(step) = progress.recv().await {
        let news = match &step {
            Progress::Applied { change, .. } => *change != Change::Unchanged,
            Progress::Waiting { target, .. } => {
                waiting.insert(target.clone());
                true
            }
            Progress::Ready { target } => waiting.remove(target),
            _ => true,
        };
        if news {
            context.notice(Notice::Progress { text: step.to_string() });
        }
    }
}

/// A package may wait for what its grant lets it see; it would learn what is elsewhere.
fn may_see(instance: &Instance) -> impl Fn(&ObjectRef, Scope) -> Result<(), String> + Send + Sync + use<> {
    let id = instance.id.clone();
    let grant = instance.current().map(|package| package.grant.clone()).unwrap_or_else(|_| Grant::none());
    move |target, scope| {
        let (namespace, name) = (target.namespace.as_str(), Some(target.name.as_str()));
        let request = Request::Read { gvk: &target.gvk, namespace, name, scope };
        let allowed = grant::allows(&id, &grant, request).into_result();
        allowed.map_err(|denial| format!("{denial}; {}", denial.hint))
    }
}

fn readiness_of(object: &Value) -> Readiness {
    match readiness(object) {
        barbless_health::Readiness::Ready => Readiness::Ready,
        barbless_health::Readiness::NotReady { reason } => Readiness::Waiting(reason),
        barbless_health::Readiness::Failed { reason } => Readiness::Failed(reason),
    }
}

/// The objects of an inventory that do not go by themselves.
fn lasting(inventory: Vec<InventoryItem>) -> Arc<[InventoryItem]> {
    inventory.into_iter().filter(|item| !item.transient).collect()
}

/// How many objects of the release are not in the cluster. A certificate that is due for renewal counts as one.
pub(super) async fn missing(context: &Arc<Context>) -> Result<u32, Failure> {
    let cluster = &context.services.cluster;
    let known = context.instance.data().lasting.clone();
    let targets = match known {
        Some(targets) => targets,
        None => {
            let record = cluster.latest_release(&context.instance.id).await.map_err(cluster_failure)?;
            lasting(record.map(|record| record.inventory()).unwrap_or_default())
        }
    };
    let missing = cluster.missing_items(&context.instance.id, &targets).await.map_err(cluster_failure)?;
    let is_due = context.instance.data().next_renewal.is_some_and(|due| due <= context.instance.now());
    Ok(u32::try_from(missing.len() + usize::from(is_due)).unwrap_or(u32::MAX))
}

/// Deletes the orphans that the values of the package list.
pub(super) async fn purge(context: &Arc<Context>, intent: &Intent) -> Result<(), Failure> {
    let are_settings_valid = context.instance.data().valid_values().is_some();
    let admitted = match barbless_domain::gate::admit_purge(intent, &context.instance.documents().0, are_settings_valid)
    {
        Ok(Some(admitted)) if !terminating::applies(context).await => admitted,
        Ok(_) => return Ok(()),
        Err(failure) => {
            context.notice(Notice::Progress { text: failure.message.clone() });
            super::report::warn(context, failure).await;
            return Ok(());
        }
    };
    let report = executor::purge(&context.services.cluster, &context.instance.id, &admitted).await;
    for line in report.lines() {
        context.notice(Notice::Progress { text: line });
    }
    report.failure().map_or(Ok(()), Err)
}

#[expect(clippy::needless_pass_by_value, reason = "passed to map_err")]
pub fn cluster_failure(error: barbless_cluster::Error) -> Failure {
    Failure::new(error.reason(), error.chain())
}
