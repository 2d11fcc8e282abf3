//! Rendering, applying, removing; and looking whether everything is still there.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::{AfterRemoval, Change, DeployError, NewRevision, Progress, Record, ReleaseOptions};
use barbless_domain::endpoint::endpoints;
use barbless_domain::event::{Answer, Event, Failure, Released, Rendered};
use barbless_domain::grant::{self, Grant, Request, Scope};
use barbless_domain::identity::ObjectRef;
use barbless_domain::limits;
use barbless_domain::queue::Time;
use barbless_domain::release::adoption::{apply_pins, pin_annotations};
use barbless_domain::release::tracking::Tracking;
use barbless_domain::release::{
    self, InventoryItem, Plan, PlanInput, Readiness, ReleaseAction, ReleaseIdentity, ReleaseStatus, RemovalInput,
    conflict, history,
};
use barbless_domain::values::{self, Patches};
use barbless_health::readiness;
use jiff::Timestamp;
use serde_json::Value;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::adoption::Adoption;
use super::instance::Instance;
use super::manifests::ReleaseRenderer;
use super::render::default_release_name;
use super::{Context, delete_hooks, generated, health, maintenance, permissions, policy, records, terminating};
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
    /// Whether the plan has the maintenance label.
    maintenance: bool,
    /// Conflict rules that apply after the user's.
    pub restoring_rules: Vec<conflict::Rule>,
    /// What the plan is compared with.
    released: Option<Released>,
    /// Whether a process ended before it superseded the previous revision.
    several_deployed: bool,
}

impl Planned {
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
    let adoption = Adoption::pending(context, &history).await?;
    let state = generated::load(context, &history, suspended, &mut identity).await?;
    let renderer = ReleaseRenderer { context, package: &package, history: &history, identity: &identity, action };
    let mut made = match &adoption {
        // Its own check reports Secrets that would change.
        Some(adoption) => {
            let (made, reseeded) = (Box::pin(renderer.manifests(&state)).await?, Box::pin(renderer.reseeded()).await?);
            identity.pinned_annotations = pin_annotations(&adoption.helm.objects, &made.objects, &reseeded.objects);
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
    let plan = permissions::checked_plan(context, &package.grant, input, made.missing).await?;
    Box::pin(policy::check_plan(context, &package.grant, &plan)).await?;
    identity.exemptions = Some(context.instance.data().exemptions.clone());
    identity.requested_permissions = Some(package.package.manifest.permissions.clone());
    identity.module_repository.clone_from(&context.instance.module_repository);
    let unlabelled = match unlabelled {
        Some(input) => Box::pin(self::plan(context, &package.grant, input)).await?.digest,
        None => plan.digest.clone(),
    };
    let deployed = history.iter().rfind(|record| record.status == ReleaseStatus::Deployed);
    release::check_release_name(&plan, &identity.name, deployed.map_or(&[], |it| &it.objects), is_stored)?;
    if let Some(adoption) = adoption {
        Box::pin(adoption.check(context, &plan)).await?;
    }
    let missing = match record {
        Some(record) if record.status == ReleaseStatus::Deployed => {
            cluster.missing_items(&context.instance.id, &lasting(previous)).await.map_err(cluster_failure)?
        }
        _ => Vec::new(),
    };
    Ok(Planned {
        maintenance,
        restoring_rules: maintenance::restoring_rules(&history, &plan, maintenance),
        released: maintenance::released(&history, &plan, &unlabelled, maintenance),
        several_deployed: history.iter().filter(|it| it.status == ReleaseStatus::Deployed).count() > 1,
        plan: Arc::new(plan),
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
    if context.instance.data().drift.is_none() {
        super::drift::report_edits(context, Vec::new()).await;
    } else {
        // The rules may have changed.
        let _ = context.events.send(Event::ObjectsTouched).await;
    }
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

/// Makes a plan, and asks the grant for all that it applies.
pub(super) async fn plan(context: &Context, grant: &Grant, input: PlanInput<'_>) -> Result<Plan, Failure> {
    permissions::checked_plan(context, grant, input, Vec::new()).await
}

/// What an operator decided about an apply.
#[derive(Debug, Clone, Copy)]
pub(super) struct Decisions<'a> {
    /// What Helm installed under the same name becomes ours.
    pub(super) take_over: bool,
    /// What is done about fields of other managers: a YAML document, empty for nothing.
    pub(super) field_conflicts: &'a str,
}

/// Applies the plan that was made last.
pub(super) async fn apply(context: &Arc<Context>, decisions: Decisions<'_>, token: &CancellationToken) -> Answer {
    answer(apply_planned(context, decisions, token).await)
}

fn answer(result: Result<(), Stopped>) -> Answer {
    match result {
        Ok(()) => Answer::Done,
        Err(Stopped::Cancelled) => Answer::Cancelled,
        Err(Stopped::Failed(failure)) => Answer::Failed(failure),
    }
}

enum Stopped {
    Cancelled,
    Failed(Failure),
}

impl From<Failure> for Stopped {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

impl From<DeployError> for Stopped {
    fn from(error: DeployError) -> Self {
        if error.is_cancelled() {
            return Self::Cancelled;
        }
        Self::Failed(Failure {
            reason: error.reason().to_owned(),
            message: error.chain(),
            hint: error.hint().map(str::to_owned),
            retry_after_ms: None,
        })
    }
}

async fn apply_planned(
    context: &Arc<Context>,
    decisions: Decisions<'_>,
    token: &CancellationToken,
) -> Result<(), Stopped> {
    let package = context.instance.current()?;
    let Some(planned) = context.instance.data().planned.clone() else {
        return Err(Failure::new("InternalError", "nothing was rendered").into());
    };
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
        take_over: decisions.take_over,
        kept_revisions: history::KEPT_REVISIONS,
    };
    let mut rules = planned.restoring_rules.clone();
    if planned.released.as_ref().is_some_and(|last| last.deployed && last.digest == planned.plan.digest) {
        rules.extend(context.instance.data().drift.iter().flat_map(|it| it.recreation_rules(&planned.plan.objects)));
    }
    deploy(context, &planned.plan, revision, Some(&planned.identity), decisions, &rules, token).await?;
    if planned.resumes
        && let Err(error) = context.services.cluster.delete_suspended_release(&context.instance.id).await
    {
        // Release records take precedence over it, and it is garbage collected with the Application.
        tracing::warn!(application = %context.instance.id, error = error.chain(), "cannot delete the Secret of the suspension");
    }
    context.instance.data().applied = computed;
    Ok(())
}

/// Makes the objects those of an earlier revision again. Nothing is rendered.
pub(super) async fn roll_back(
    context: &Arc<Context>,
    history: &[Record],
    revision: u32,
    decisions: Decisions<'_>,
    token: &CancellationToken,
) -> Answer {
    answer(roll_back_to(context, history, revision, decisions, token).await)
}

async fn roll_back_to(
    context: &Arc<Context>,
    history: &[Record],
    revision: u32,
    decisions: Decisions<'_>,
    token: &CancellationToken,
) -> Result<(), Stopped> {
    let (Some(target), Some(last)) = (history.iter().find(|record| record.revision == revision), history.last()) else {
        return Err(Failure::new("NoSuchRevision", format!("there is no revision {revision} any more")).into());
    };
    // A process that finds a request for a rollback when it starts has no package in force yet.
    let (grant, patches) = match context.instance.current() {
        Ok(package) => (package.grant.clone(), patches(context)),
        Err(_) => {
            let source = context.instance.bundles.fetch(&target.package.1).await?;
            let (compiled, _) = context.services.library.open(&context.services.sandbox, source).await?;
            policy::admit(context, &compiled.package.manifest.name, history, None).await?;
            (context.instance.grant(&compiled.package), Record::patches_of(history))
        }
    };
    let previous = context.services.cluster.inventory_of(history).await.map_err(cluster_failure)?;
    // A requested rollback is refused in maintenance. One that holds is reapplied with the label of the last render.
    let maintenance = context.instance.data().planned.as_ref().is_some_and(|planned| {
        planned.maintenance
            && planned
                .released
                .as_ref()
                .is_some_and(|it| it.revision == revision && it.holds_against(&planned.plan.digest))
    });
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
    // The grant may have changed since that revision.
    let plan = Arc::new(plan(context, &grant, input).await?);
    Box::pin(policy::check_plan(context, &grant, &plan)).await?;
    Box::pin(super::approval::check(context, &plan, &[])).await?;
    // If the version goes back too, there is nothing to hold against, and a later upgrade must not be taken for that.
    let is_wanted = context.instance.data().wanted_version.as_ref() == Some(&target.package.1);
    let follows_version = is_wanted && (last.package.1 != target.package.1 || last.rollback_of == Some(revision));
    let revision = NewRevision {
        plan: &plan,
        action: history::Action::Rollback,
        package_version: &target.package.1,
        settings: &target.settings,
        notes: &target.notes,
        owner: &context.services.owner,
        now: Timestamp::now(),
        rollback_of: Some(revision),
        // As long as just that is rendered, the rollback holds.
        set_aside: last.set_aside.as_deref().or((!follows_version).then_some(&last.digest)),
        seed: last.seed.as_deref(),
        // They are those of now, as the plan is that was set aside.
        patches: &patches,
        take_over: decisions.take_over,
        kept_revisions: history::KEPT_REVISIONS,
    };
    let rules = maintenance::restoring_rules(history, &plan, maintenance);
    deploy(context, &plan, revision, Record::identity_of(history).as_ref(), decisions, &rules, token).await
}

/// Applies a plan as a new revision.
async fn deploy(
    context: &Arc<Context>,
    plan: &Arc<Plan>,
    revision: NewRevision<'_>,
    identity: Option<&ReleaseIdentity>,
    decisions: Decisions<'_>,
    restoring_rules: &[conflict::Rule],
    token: &CancellationToken,
) -> Result<(), Stopped> {
    let mut rules = conflict::read(decisions.field_conflicts)?;
    rules.extend(context.instance.data().drift.iter().flat_map(|it| it.apply_rules(&plan.objects)));
    rules.extend_from_slice(restoring_rules);
    let (options, told) = listened_to(context, limits::APPLY_DEADLINE, token);
    let options = ReleaseOptions { rules, ..options };
    let redactor = &context.instance.redactor;
    // A rollback applies objects and settings that this process has not rendered.
    let mut identity = identity.cloned();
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
    let result =
        context.services.cluster.deploy_with_identity(&context.instance.id, revision, identity, &options).await;
    drop(options);
    told.await;
    result?;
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

/// Deletes the objects of the release and waits until they are observed gone.
pub(super) async fn uninstall(context: &Arc<Context>, skip_hooks: bool, token: &CancellationToken) -> Answer {
    if terminating::applies(context).await {
        return answer(Box::pin(terminating::uninstall(context, token)).await.map_err(Stopped::from));
    }
    answer(uninstall_release(context, skip_hooks, token).await)
}

async fn uninstall_release(context: &Arc<Context>, skip_hooks: bool, token: &CancellationToken) -> Result<(), Stopped> {
    let cluster = &context.services.cluster;
    let history = records::history(context).await?;
    let Some(mut record) = history.last().cloned() else { return Ok(()) };
    if !skip_hooks {
        Box::pin(delete_hooks::check(context, &record)).await?;
    }
    records::save_for_resume(context, &history).await?;
    let inventory = cluster.inventory_of(&history).await.map_err(cluster_failure)?;
    let (options, told) = listened_to(context, limits::UNINSTALL_DEADLINE, token);
    health::stop(context);
    context.instance.data().lasting = None;
    let mut hooks = record.hooks();
    let verified = if skip_hooks { Vec::new() } else { delete_hooks::verify(context, &mut hooks).await };
    let cluster = cluster.with_verified_hooks(verified);
    let removal = release::plan_removal(&RemovalInput {
        application: &context.instance.id,
        package: &record.package.0,
        inventory: &inventory,
        defined: &record.defined(),
        hooks: &hooks,
        skip_hooks,
    });
    let owner = &context.services.owner;
    let result = cluster.remove_release(&removal, &mut record, owner, AfterRemoval::Forget, &options).await;
    drop(options);
    told.await;
    result?;
    Ok(())
}

/// Deletes the orphans that the values of the package list.
pub(super) async fn purge(context: &Arc<Context>) -> Result<(), Failure> {
    // Defaults stand in for settings that cannot be used, and may list kinds that those settings spare.
    let list_is_unknown = {
        let data = context.instance.data();
        data.valid_values().is_none() && (data.wanted.is_null() || data.wanted.get("orphanResources").is_some())
    };
    if list_is_unknown {
        tracing::warn!(application = %context.instance.id, "orphan resources are not deleted: the settings are invalid or missing");
        return Ok(());
    }
    let (document, _) = context.instance.documents();
    let kinds = match values::orphan_kinds(&document) {
        Ok(kinds) => kinds,
        Err(problem) => {
            // A list that cannot be read keeps no application alive.
            let message = format!("orphan resources are not deleted: {problem}");
            super::report::warn(context, Failure::new(&problem.reason, &message)).await;
            context.notice(Notice::Progress { text: message });
            return Ok(());
        }
    };
    if kinds.is_empty() || terminating::applies(context).await {
        return Ok(());
    }
    // A version without a group means every group that serves the kind at that version.
    let kinds: Vec<(String, String)> = kinds
        .into_iter()
        .map(|orphan| match orphan.group {
            Some(group) => (orphan.kind, format!("{group}/{}", orphan.version)),
            None => (orphan.kind, orphan.version),
        })
        .collect();
    let report = context.services.cluster.purge_orphans(&context.instance.id, &kinds).await;
    for line in report.lines() {
        context.notice(Notice::Progress { text: line });
    }
    match report.failure() {
        None => Ok(()),
        Some(failure) => Err(failure),
    }
}

#[expect(clippy::needless_pass_by_value, reason = "passed to map_err")]
pub fn cluster_failure(error: barbless_cluster::Error) -> Failure {
    Failure::new(error.reason(), error.chain())
}
