//! `barbless plan`: what installing or upgrading a package would do, without doing it.
//!
//! The package is loaded, configured and its hooks run as the host does it (`driver::rehearsal`), but through a client
//! that cannot write; what comes of it is compared with the cluster and printed. A plan is a document ([`Document`]) in
//! which nothing is secret.

use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_cluster::{Cluster, Foreseen, PlannedChange, Record, Role, harmless};
use barbless_domain::application::{ApplicationInput, Observed};
use barbless_domain::event::Failure;
use barbless_domain::identity::{ApplicationId, ObjectRef};
use barbless_domain::operation::{Operation, OperationResult, Subresource};
use barbless_domain::package::PackageType;
use barbless_domain::queue::Time;
use barbless_domain::reason::Code;
use barbless_domain::release::conflict::{Rule, Settlement};
use barbless_domain::release::upgrade_needed;
use barbless_domain::request::FIELD_CONFLICTS;
use barbless_domain::settings_from::SettingsSource;
use barbless_engine::bundle::Bundles;
use barbless_engine::progress::Notice;
use barbless_engine::reconciler::{
    self, AutoGrant, DryRun, DryRunHook, Grants, Instance, Planned, PredictedResult, Seed, Services, dry_run,
};
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::{Exit, Report};
use barbless_engine::run_store::shown::{self, object_of};
use barbless_engine::setup;
use barbless_sandbox::Sandbox;
use serde_json::Value;
use tokio::sync::{broadcast, watch};

use crate::cli::{AttachFlags, Plan as Args};
use crate::difference::Difference;
use crate::difference::{self, Budget};
use crate::local_package;
use crate::local_platform::LocalPlatform;
use crate::output::{self, coloured};
use crate::ui::Ui;

mod against;
mod document;
mod module;
mod steps;
pub(crate) mod text;

pub use document::{Change, Document, FieldPart, HookLater, HookPart, ObjectPart, OperationPart, ProblemPart, Summary};
pub use steps::StepPart;

/// Lines of the log of one hook.
const LOG_LINES_MAX: usize = 50;

/// What is to be planned.
pub struct PlanRequest {
    /// The application.
    pub id: ApplicationId,
    /// Name of its package.
    pub package: String,
    /// Version of its package.
    pub version: String,
    /// Where its bundle comes from.
    pub bundles: Arc<dyn Bundles>,
    /// What its hooks may do.
    pub grants: Grants,
    /// `spec.settings`.
    pub settings: Value,
    /// `spec.maintenance`.
    pub maintenance: bool,
    /// What Helm installed under the same name is taken over.
    pub take_over: bool,
    /// `spec.resourceRequests`.
    pub resource_requests: Vec<barbless_domain::resources::ResourceRequest>,
    /// What the operator says about fields of other managers.
    pub rules: Vec<Rule>,
    /// Leave Helm hooks out.
    pub skip_helm_hooks: bool,
    /// Show secrets.
    pub show_secrets: bool,
    /// The moment that hooks and templates see.
    pub now: Time,
    /// The cluster, in words.
    pub cluster: String,
}

impl std::fmt::Debug for PlanRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PlanRequest").field("id", &self.id).field("version", &self.version).finish_non_exhaustive()
    }
}

/// Runs the command.
///
/// # Errors
/// A report for the user, if there is no plan or something stands in its way.
pub async fn command(args: &Args) -> Result<Exit, Report> {
    let planned = tokio::time::timeout(args.timeout, Box::pin(made(args))).await;
    let document = planned.unwrap_or_else(|_| {
        let message = format!("planning did not finish within {:?}", args.timeout);
        Err(Report::new(Code::TimedOut.as_str(), message).hint("increase --timeout"))
    })?;
    output::document(args.output, &document, || text::print(&document, coloured()))?;
    match document.problems.first() {
        None => Ok(document.exit()),
        Some(problem) => Err(Report {
            code: problem.reason.clone(),
            message: problem.message.clone(),
            place: None,
            hint: problem.hint.clone(),
            exit: document.exit(),
        }),
    }
}

async fn made(args: &Args) -> Result<Document, Report> {
    let chart = crate::source::resolve(&args.package, &args.source).await?;
    let args = &Args { package: chart.path.clone(), ..args.clone() };
    // What costs nothing is checked before hooks are built.
    let script = local_package::script(&args.package, &args.values.after(args.settings.as_ref()))?;
    let manifest = local_package::manifest(&args.package)?;
    let grants = local_package::grants(args.grants.as_deref())?;
    args.attachments.read()?;
    let is_module = manifest.package_type == PackageType::Module;
    let name = args.name.clone().unwrap_or_else(|| local_package::default_name_at(&args.package, &manifest.name));
    let id =
        if is_module { module::identity(args, &manifest)? } else { local_package::identity(&args.namespace, &name)? };
    local_package::build_hooks(&args.package, &Ui::new(true))?;
    let mut ground = against::open(args, &id, (&manifest.name, &manifest.version.to_string()), script).await?;
    let sandbox = setup::sandbox(setup::default_cache())?.with_overrides(grants.limits(args.limits.overrides()));
    let kube_version = Cluster::new(ground.client.clone()).version().await?;
    let (id, local) = match is_module {
        true => Box::pin(module::prepare(args, id, &mut ground, &sandbox, &kube_version)).await?,
        false => (id, LocalPlatform::of_package(&args.package, args.platform.as_deref(), &kube_version)?),
    };
    let wish = PlanRequest {
        id,
        package: manifest.name.clone(),
        version: manifest.version.to_string(),
        bundles: Arc::new(barbless_engine::bundle::Folder::new(&args.package)),
        grants,
        settings: ground.said.settings.clone(),
        maintenance: ground.said.maintenance,
        take_over: ground.said.take_over,
        resource_requests: ground.said.resource_requests.clone(),
        rules: ground.said.rules.clone(),
        skip_helm_hooks: args.no_hooks,
        show_secrets: args.show_secrets,
        now: args.now.unwrap_or_else(reconciler::now),
        cluster: ground.words.clone(),
    };
    let auto_grant = local_package::auto_grant(&args.package, &wish.grants).filter(|_| ground.is_temporary());
    let document = foresee_with(
        ground.client.clone(),
        sandbox,
        &wish,
        auto_grant,
        local,
        (&ground.said.settings_from, &args.attachments),
    )
    .await;
    ground.close().await;
    document
}

/// Makes a plan. Nothing is written through the client, whatever the package wants.
///
/// # Errors
/// If the package or its settings are bad, or the API server does not answer. What goes wrong once hooks have run is a
/// problem in the plan.
pub async fn foresee(client: kube::Client, sandbox: Sandbox, wish: &PlanRequest) -> Result<Document, Report> {
    let local = LocalPlatform::complete(None, true, &[], &Cluster::new(client.clone()).version().await?);
    foresee_with(client, sandbox, wish, None, local, (&[], &AttachFlags::default())).await
}

async fn foresee_with(
    client: kube::Client,
    sandbox: Sandbox,
    wish: &PlanRequest,
    auto_grant: Option<AutoGrant>,
    local: LocalPlatform,
    (sources, attachments): (&[SettingsSource], &AttachFlags),
) -> Result<Document, Report> {
    let cluster = Cluster::new(harmless(client));
    let mut instance = Instance::new(wish.id.clone(), Arc::clone(&wish.bundles), wish.grants.clone());
    let settings = Box::pin(reconciler::resolve_settings(&cluster, &instance, sources, &wish.settings)).await?;
    let mut input = Box::pin(cluster.live_input(&wish.id)).await?.for_preview();
    input.observed = Observed { generation: 1, ..Observed::default() };
    input.spec.package_version.clone_from(&wish.version);
    input.spec.settings = Some(settings);
    input.spec.maintenance = wish.maintenance.then_some(barbless_cluster::crd::Maintenance::NoResourceReconciliation);
    input.requests.take_over = wish.take_over;
    input.set_resource_requests(wish.resource_requests.clone());
    attachments.read()?.inspect(|it| it.write(&mut input.spec));
    instance.repositories = Some(attachments.repositories(&cluster));
    let cluster = cluster.with_record_source(input.requests.take_over_from.as_deref());
    instance.auto_grant = auto_grant;
    instance.approval = reconciler::DeletionApproval::Warn;
    Ok(Box::pin(predict(&cluster, sandbox, wish, (instance, input), local)).await?.0)
}

/// Makes a dry run on a cluster that cannot be written to, and describes it.
pub(crate) async fn predict(
    cluster: &Cluster,
    sandbox: Sandbox,
    wish: &PlanRequest,
    (mut instance, input): (Instance, ApplicationInput),
    local: LocalPlatform,
) -> Result<(Document, DryRun), Report> {
    let (_platform, facts) = watch::channel(local.platform);
    let services = Services::temporary(cluster.clone(), sandbox, "plan", facts);
    let mut told = services.notices.subscribe();
    let redactor = Arc::clone(&instance.redactor);
    instance.skip_helm_hooks = wish.skip_helm_hooks;
    // The same plan for the same input; the release itself will have a seed that nobody knows.
    instance.known_seed = Some(Seed::of(&instance.id));
    instance.moment = Some(wish.now);
    let mut rehearsal = Box::pin(dry_run(services, instance, input)).await;
    // Without a run there is nothing to show but the failure.
    if rehearsal.planned.is_none() && rehearsal.runs.is_empty() {
        let mut failure = rehearsal.failure.take();
        failure.iter_mut().filter(|_| !wish.show_secrets).for_each(|failure| redactor.redact_failure(failure));
        return Err(failure.unwrap_or_else(|| Code::InternalError.failure("planning produced no result")).into());
    }
    let foreseen = match &rehearsal.planned {
        Some(planned) => {
            let rules = [wish.rules.as_slice(), &rehearsal.rules].concat();
            cluster.foresee_release(&planned.plan, &rules, wish.take_over).await?
        }
        None => Vec::new(),
    };
    let (mut warnings, mut after_render) = (local.notes, BTreeSet::new());
    loop {
        match told.try_recv() {
            Ok((_, Notice::Progress { text })) => warnings.push(text),
            // Only `afterRender` hooks leave records in a dry run, one for each render.
            Ok((_, Notice::Ran(record))) => {
                let secrets = shown::secrets_of(&record, wish.show_secrets);
                let lines = record.log.iter().take(LOG_LINES_MAX);
                let lines = Vec::from_iter(lines.map(|it| secrets.mask_text(&format!("hook '{}': {it}", record.hook))));
                warnings.retain(|it| !lines.contains(it));
                warnings.extend(lines);
                after_render.insert(record.hook.clone());
            }
            Ok(_) | Err(broadcast::error::TryRecvError::Lagged(_)) => {}
            Err(_) => break,
        }
    }
    warnings.extend(rehearsal.waiting());
    let writer = Writer::new(wish, &rehearsal, &foreseen, &redactor.secrets());
    let mut document = writer.document(wish, &rehearsal, &foreseen, &warnings);
    document.summary.hooks += after_render.len();
    Ok((document, rehearsal))
}

/// Writes the document: everything goes through the masks first.
struct Writer {
    secrets: Secrets,
    budget: Budget,
}

impl Writer {
    fn new(wish: &PlanRequest, rehearsal: &DryRun, foreseen: &[Foreseen], known: &Secrets) -> Self {
        if wish.show_secrets {
            return Self { secrets: Secrets::shown(), budget: Budget::default() };
        }
        let mut objects: Vec<&Value> = Vec::new();
        objects.extend(foreseen.iter().flat_map(|it| [&it.before, &it.after]).flatten());
        if let Some(planned) = &rehearsal.planned {
            let plan = &planned.plan;
            objects.extend(plan.objects.iter().map(|it| &it.object));
            objects.extend(plan.hooks.values().flatten().map(|it| &it.object));
            objects.extend(planned.last.iter().flat_map(|last| &last.objects).map(|it| &it.object));
        }
        let mut documents: Vec<&Value> = vec![&rehearsal.values, &rehearsal.settings];
        for run in &rehearsal.runs {
            documents.extend([&*run.before, &*run.after]);
            for (operation, fate) in &run.operations {
                objects.extend(object_of(operation));
                if let PredictedResult::Foreseen(foreseen) = fate {
                    objects.extend([&foreseen.before, &foreseen.after].into_iter().flatten());
                }
            }
        }
        documents.extend(rehearsal.planned.iter().filter_map(|it| it.last.as_ref()).map(|last| &last.settings));
        let told = rehearsal.runs.iter().flat_map(|run| &run.told);
        Self { secrets: Secrets::of(objects, documents).with(told).union(known), budget: Budget::default() }
    }

    fn document(
        mut self,
        wish: &PlanRequest,
        rehearsal: &DryRun,
        foreseen: &[Foreseen],
        warnings: &[String],
    ) -> Document {
        let planned = rehearsal.planned.as_ref();
        let last = planned.and_then(|planned| planned.last.as_ref());
        let applies = rehearsal.applies;
        let needed = planned.and_then(|Planned { plan, last, missing, .. }| {
            let last = last.as_ref().map(|last| (last.status, last.digest.as_str()));
            upgrade_needed(last, &plan.digest, missing)
        });
        let reason = match needed {
            Some(reason) => Some(reason.to_string()).filter(|_| applies),
            None if last.is_some_and(|it| it.maintenance == wish.maintenance) => {
                applies.then(|| "the version and values are recorded".to_owned())
            }
            None => applies.then(|| "the maintenance mode changes".to_owned()),
        };
        let from = last.map(|last| last.revision);
        let to = applies.then(|| from.map_or(1, |from| from.saturating_add(1)));
        let settings = match last {
            Some(last) => self.documents(Some(&last.settings), Some(&rehearsal.settings)),
            None => Difference::default(),
        };
        let hooks: Vec<HookPart> = rehearsal.runs.iter().map(|run| self.run(run)).collect();
        let later = |hook: &String| HookLater { hook: hook.clone(), trigger: "afterHelm".to_owned() };
        let mut objects: Vec<ObjectPart> = foreseen
            .iter()
            // Hooks run, and dropped objects go, only with an apply.
            .filter(|one| applies || matches!(one.role, Role::Definition | Role::Object))
            .map(|one| self.object(one, last, applies))
            .collect();
        let plan = planned.map(|planned| &*planned.plan).filter(|_| applies);
        let mut notes: Vec<String> = warnings.iter().map(|text| self.secrets.mask_text(text)).collect();
        notes.extend(planned.into_iter().flat_map(|it| &it.plan.notes).map(|note| self.secrets.mask_text(note)));
        let mut problems = self.problems(rehearsal, &objects);
        for change in planned.iter().flat_map(|it| &it.changes) {
            let text = self.secrets.mask_text(&change.to_string());
            match objects.iter_mut().find(|it| it.target.gvk.kind == change.kind && it.target.name == change.name) {
                Some(object) if object.change == Change::Unchanged => {}
                Some(object) => object.notes.push(text),
                None => notes.extend(applies.then(|| format!("{} {}: {text}", change.kind, change.name))),
            }
        }
        if let Some(failure) = &rehearsal.failure {
            let problem = self.problem(failure);
            if !problems.contains(&problem) {
                problems.push(problem);
            }
        }
        let mut document = Document {
            application: wish.id.to_string(),
            package: wish.package.clone(),
            version: wish.version.clone(),
            cluster: wish.cluster.clone(),
            action: plan.map_or("none", |plan| plan.action.as_str()).to_owned(),
            revision: document::Revision { from, to: to.filter(|_| plan.is_some()) },
            reason,
            settings,
            hooks,
            hooks_later: plan.map(|_| rehearsal.after.iter().map(later).collect()).unwrap_or_default(),
            steps: plan.map(steps::steps).unwrap_or_default(),
            stages: plan.map(steps::stages).unwrap_or_default(),
            objects,
            notes,
            problems,
            summary: Summary::default(),
        };
        document.summary = document.count();
        document
    }

    fn documents(&mut self, before: Option<&Value>, after: Option<&Value>) -> Difference {
        let (before, after) = self.secrets.mask_settings(before, after);
        difference::of(before.as_ref(), after.as_ref(), &mut self.budget)
    }

    fn objects(&mut self, before: Option<&Value>, after: Option<&Value>) -> Difference {
        let (before, after) = self.secrets.mask_objects(before, after);
        difference::of(before.as_ref(), after.as_ref(), &mut self.budget)
    }

    fn problem(&self, failure: &Failure) -> ProblemPart {
        let exit = Report::from(failure.clone()).exit;
        ProblemPart {
            reason: failure.reason.clone(),
            message: self.secrets.mask_text(&failure.message),
            hint: failure.hint.as_deref().map(|hint| self.secrets.mask_text(hint)),
            denied: exit == Exit::Denied,
        }
    }

    /// Everything that would stop the host, in the order in which it would meet it.
    fn problems(&self, rehearsal: &DryRun, objects: &[ObjectPart]) -> Vec<ProblemPart> {
        let mut problems = Vec::new();
        for run in &rehearsal.runs {
            problems.extend(run.failure.iter().map(|failure| self.problem(failure)));
            for (operation, fate) in &run.operations {
                let at = |message: &str| format!("hook '{}': {message}", run.hook);
                match fate {
                    PredictedResult::Denied(failure) => {
                        let problem = self.problem(failure);
                        problems.push(ProblemPart { message: at(&problem.message), ..problem });
                    }
                    PredictedResult::Foreseen(foreseen) => {
                        if let OperationResult::Failed { reason, message } = &foreseen.result {
                            let failure = Failure::new(reason, at(&format!("{operation}: {message}")));
                            problems.push(self.problem(&failure));
                        }
                    }
                    PredictedResult::AfterAnother => {}
                }
            }
        }
        for object in objects {
            match object.change {
                // The hook may be waiting to replace this object, as `resize-volumes` does.
                Change::Refused if rehearsal.waiting().next().is_some() => {}
                Change::Refused => {
                    let message = object.notes.join(": ");
                    let reason = object.reason.clone().unwrap_or_default();
                    problems.push(ProblemPart { reason, message, hint: None, denied: false });
                }
                Change::Conflict => {
                    let fields: Vec<String> = object
                        .fields
                        .iter()
                        .filter(|field| field.settlement == "open")
                        .map(|it| format!("field {} belongs to manager {:?}", it.field, it.manager))
                        .collect();
                    problems.push(ProblemPart {
                        reason: Code::FieldConflict.as_str().to_owned(),
                        message: format!("{}: {}", object.target, fields.join(", ")),
                        hint: Some(format!(
                            "leave the fields to it with annotation {} on the object, or take them with annotation {} \
                             on the Application",
                            barbless_domain::release::YIELD_ANNOTATION,
                            FIELD_CONFLICTS
                        )),
                        denied: false,
                    });
                }
                _ => {}
            }
        }
        problems
    }

    fn run(&mut self, run: &DryRunHook) -> HookPart {
        let DryRunHook { hook, trigger, failure, log, before, after, operations, waiting: _, told: _ } = run;
        let mut lines: Vec<String> =
            log.iter().take(LOG_LINES_MAX).map(|line| self.secrets.mask_text(&line.to_string())).collect();
        if log.len() > LOG_LINES_MAX {
            lines.push(format!("… {} more lines", log.len() - LOG_LINES_MAX));
        }
        HookPart {
            hook: hook.clone(),
            trigger: trigger.as_str().to_owned(),
            failure: failure.as_ref().map(|failure| self.problem(failure)),
            log: lines,
            values: self.documents(Some(before), Some(after)),
            operations: operations.iter().map(|(operation, fate)| self.operation(operation, fate)).collect(),
        }
    }

    fn operation(&mut self, operation: &Operation, fate: &PredictedResult) -> OperationPart {
        let mut object = ObjectPart {
            target: operation.target.clone(),
            change: Change::Refused,
            source: String::new(),
            events: Vec::new(),
            reason: None,
            notes: Vec::new(),
            fields: Vec::new(),
            difference: Difference::default(),
        };
        let mut denied = None;
        match fate {
            PredictedResult::Denied(failure) => denied = Some(self.problem(failure)),
            PredictedResult::AfterAnother => {
                object.change = Change::Unknown;
                object.notes.push("an earlier operation changes the same object".to_owned());
            }
            PredictedResult::Foreseen(foreseen) => match &foreseen.result {
                OperationResult::Failed { reason, message } => {
                    object.reason = Some(reason.clone());
                    object.notes.push(self.secrets.mask_text(message));
                }
                OperationResult::Done | OperationResult::Unchanged | OperationResult::Skipped => {
                    let of = |object: &Option<Value>| object.as_ref().map(|it| part_of(operation, it));
                    let (before, after) = (of(&foreseen.before), of(&foreseen.after));
                    object.change = match (&before, &after) {
                        (None, None) => Change::Unchanged,
                        (None, Some(_)) => Change::Create,
                        (Some(_), None) => Change::Delete,
                        (Some(before), Some(after)) if before == after => Change::Unchanged,
                        (Some(_), Some(_)) => Change::Change,
                    };
                    if object.change != Change::Delete {
                        object.difference = self.objects(before.as_ref(), after.as_ref());
                    }
                }
            },
        }
        OperationPart { operation: operation.to_string(), denied, object }
    }

    fn object(&mut self, foreseen: &Foreseen, last: Option<&Record>, applies: bool) -> ObjectPart {
        let Foreseen { target, role, source, before, after, outlook, fields } = foreseen;
        let (mut reason, mut notes) = (None, Vec::new());
        let clean = |object: &Option<Value>| object.as_ref().map(difference::without_traces);
        let (mut before, after) = (clean(before), clean(after));
        let mut shown = true;
        let change = match outlook {
            PlannedChange::Created => Change::Create,
            PlannedChange::Applied if before == after => Change::Unchanged,
            PlannedChange::Applied => Change::Change,
            PlannedChange::Recreated(why) => {
                notes.push(why.clone());
                // The API server will not say what it makes of it: what was rendered last is compared.
                before = last.and_then(|last| rendered_last(last, target)).map(difference::without_traces);
                shown = before.is_some();
                Change::Recreate
            }
            PlannedChange::Deleted => Change::Delete,
            PlannedChange::Left(why) => {
                notes.push(why.clone());
                shown = false;
                if *role == Role::Kept { Change::Keep } else { Change::Left }
            }
            PlannedChange::Conflict => {
                shown = false;
                Change::Conflict
            }
            PlannedChange::Refused { reason: code, message } => {
                reason = Some(code.clone());
                notes.push(self.secrets.mask_text(message));
                shown = false;
                Change::Refused
            }
            PlannedChange::Untried(why) => {
                notes.push(why.clone());
                Change::Create
            }
        };
        let change = match change {
            Change::Create if !applies => {
                notes = vec!["it is missing and would not be recreated".to_owned()];
                shown = false;
                Change::Left
            }
            Change::Change | Change::Recreate | Change::Conflict | Change::Refused if !applies => {
                notes = vec![
                    "it was modified in the cluster; nothing is applied while the manifests stay the same".to_owned(),
                ];
                Change::Left
            }
            change => change,
        };
        let settled = |settlement: Option<Settlement>| match settlement {
            Some(Settlement::Take) => "taken",
            Some(Settlement::Yield) => "left",
            None => "open",
        };
        let difference = match change {
            Change::Delete | Change::Unchanged | Change::Keep => Difference::default(),
            _ if shown => self.objects(before.as_ref(), after.as_ref()),
            _ => Difference::default(),
        };
        ObjectPart {
            target: target.clone(),
            change,
            source: source.clone(),
            events: match role {
                Role::Hook(events) => events.clone(),
                _ => Vec::new(),
            },
            reason,
            notes,
            fields: fields
                .iter()
                .map(|it| FieldPart {
                    field: it.field.clone(),
                    manager: it.manager.clone(),
                    settlement: settled(it.settlement),
                })
                .collect(),
            difference,
        }
    }
}

/// What the last revision rendered of an object.
fn rendered_last<'a>(last: &'a Record, target: &ObjectRef) -> Option<&'a Value> {
    last.objects.iter().find(|it| it.target == *target).map(|it| &it.object)
}

/// The part of an object that an operation is about.
fn part_of(operation: &Operation, object: &Value) -> Value {
    match operation.subresource {
        Some(Subresource::Status) => object.get("status").cloned().unwrap_or_default(),
        Some(Subresource::Scale | Subresource::Eviction) | None => difference::without_traces(object),
    }
}
