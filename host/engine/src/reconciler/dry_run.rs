//! A reconciliation with nothing carried out.
//!
//! The same decisions and the same performers as in the loop: fetch, load, requirements, settings, snapshots, hooks,
//! templates, plan. Only what would change the cluster is different: what hooks ask for is checked and foreseen, and the
//! plan is given back. Hooks run for real; they are told that it is a dry run, and what they set goes into the values
//! that the next one sees.
//!
//! A first installation is rehearsed up to the moment at which it would apply: hooks after it would see nothing yet. In
//! an upgrade they run against the cluster as it is, and when they set values the plan is made once more, as the host
//! does; it is the one that is given back.

use std::collections::{BTreeMap, VecDeque};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use barbless_cluster::{ForeseenOperation, Observation};
use barbless_domain::effect::Effect;
use barbless_domain::event::{Answer, Event, Failure};
use barbless_domain::hook::{HookDeclaration, KubernetesBinding, Stage, Trigger};
use barbless_domain::identity::ObjectRef;
use barbless_domain::input::ApplicationInput;
use barbless_domain::operation::{Action, Operation, OperationResult};
use barbless_domain::pipeline::{self, App, Order, Turn};
use barbless_domain::queue::Ticket;
use barbless_domain::release::ReleaseAction;
use barbless_domain::release::conflict::Rule;
use barbless_domain::run::{LogLine, RunInput};
use barbless_domain::snapshot::{Projected, SnapshotStore};
use futures::StreamExt as _;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::bindings::{self, Trouble};
use super::external::Granted;
use super::instance::LoadedPackage;
use super::selection::{Selection, Sharing};
use super::snapshot_memory::SnapshotMemory;
use super::{Context, Instance, Services, hooks, jq, package, release};
use crate::redaction::secrets::output::{RunOutput, told, told_of_responses};

pub use super::release::Planned;

/// What came of it.
#[derive(Debug, Default)]
pub struct DryRun {
    /// Runs of hooks, in order.
    pub runs: Vec<DryRunHook>,
    /// Hooks that run after the apply.
    pub after: Vec<String>,
    /// The plan is carried out: there is something to apply.
    pub applies: bool,
    /// The plan, if it came so far.
    pub planned: Option<Planned>,
    /// The conflict rules of its apply.
    pub rules: Vec<Rule>,
    /// Why it did not.
    pub failure: Option<Failure>,
    /// The values at the end.
    pub values: Arc<Value>,
    /// The effective settings.
    pub settings: Arc<Value>,
}

/// One run of a hook.
#[derive(Debug)]
pub struct DryRunHook {
    /// Hook.
    pub hook: String,
    /// Why it ran.
    pub trigger: Trigger,
    /// Why it failed.
    pub failure: Option<Failure>,
    /// What it logged.
    pub log: Vec<LogLine>,
    /// The values before it.
    pub before: Arc<Value>,
    /// The values after it.
    pub after: Arc<Value>,
    /// What it asked for, with what would come of it.
    pub operations: Vec<(Operation, PredictedResult)>,
    /// Secrets that went into it and turn up in what came of it.
    pub told: Vec<String>,
}

/// What would come of an operation.
#[derive(Debug)]
pub enum PredictedResult {
    /// It is carried out.
    Foreseen(Box<ForeseenOperation>),
    /// It is not allowed.
    Denied(Failure),
    /// An operation before it is about the same object, so what it would find is not there yet.
    AfterAnother,
}

/// Rehearses a reconciliation.
///
/// # Assumptions
/// The cluster of the services cannot be written to, see `barbless_cluster::harmless`.
pub async fn dry_run(services: Arc<Services>, instance: Instance, input: ApplicationInput) -> DryRun {
    let now = instance.now();
    // Nobody watches anything here, so nothing is ever sent.
    let (events, _inbox) = super::inbox::channel(1);
    let app = App::new(instance.id.clone());
    let context = Arc::new(Context { services, instance, events, objects: Arc::new(AtomicUsize::new(0)) });
    let mut rehearsal = DryRun::default();
    let mut changed = BTreeMap::new();
    let (mut app, effects) = pipeline::step(app, Event::Input(Box::new(input)), now);
    let intent = app.intent();
    context.instance.data().intent = intent.clone();
    let mut waiting: VecDeque<Effect> = effects.into();
    if app.id().is_module() {
        // In place of the scheduler.
        let order = Order::Run(Arc::new(context.services.platform.borrow().clone()));
        for event in
            [Event::Requirements(Vec::new()), Event::Turn(Some(Turn { ticket: Ticket(0), order, failures: 0 }))]
        {
            let (next, effects) = pipeline::step(app, event, now);
            app = next;
            waiting.extend(effects);
        }
    }
    while let Some(effect) = waiting.pop_front() {
        let Some(ticket) = effect.ticket() else { continue };
        let answer = match effect {
            Effect::Deploy { version, .. } => done(package::deploy(&context, &version).await),
            Effect::Load { version, .. } => {
                package::load(&context, &version).await.map_or_else(|answer| answer, Answer::Loaded)
            }
            Effect::Adopt { .. } => done(package::adopt(&context)),
            Effect::CheckRequirements { .. } => match package::check_requirements(&context).0 {
                unmet if unmet.is_empty() => Answer::Requirements(unmet),
                unmet => {
                    let hint = "install the required dependencies, or use another version of the package";
                    let failure = Failure::new("RequirementsNotMet", unmet.join("\n")).hint(hint);
                    rehearsal.failure = Some(failure);
                    break;
                }
            },
            Effect::Configure { settings, .. } => done(package::configure(&context, settings).await),
            Effect::StartBindings { .. } => done(snapshots(&context).await),
            Effect::RunHook { hook, trigger, attempt, .. } => {
                let after = trigger == Trigger::Lifecycle(Stage::AfterHelm);
                match Box::pin(run(&context, &hook, trigger, attempt, &mut changed)).await {
                    // It may miss what the apply would have made: it gets its chance then.
                    Ok(run) if after && run.failure.is_some() => {
                        rehearsal.after.push(hook);
                        Answer::HookRan { values_changed: false }
                    }
                    Ok(run) => {
                        let answer = match &run.failure {
                            // What is refused is told, and the rest is foreseen as if it had been granted.
                            None => Answer::HookRan { values_changed: run.before != run.after },
                            Some(failure) => Answer::Failed(failure.clone()),
                        };
                        rehearsal.runs.push(run);
                        answer
                    }
                    Err(failure) => Answer::Failed(failure),
                }
            }
            Effect::Render { maintenance, take_over, .. } => {
                match release::planned(&context, maintenance, take_over).await {
                    Ok(planned) => {
                        let facts = planned.facts();
                        let first = planned.plan.action == ReleaseAction::Install;
                        rehearsal.planned = Some(planned);
                        rehearsal.failure = None;
                        rehearsal.applies = first;
                        if first {
                            // What hooks would see after the apply is not there yet.
                            rehearsal.after = after_helm(&app);
                            break;
                        }
                        Answer::Rendered(facts)
                    }
                    Err(failure) => Answer::Failed(failure),
                }
            }
            Effect::Apply { .. } => {
                rehearsal.applies = true;
                Answer::Done
            }
            Effect::SetWebhooks { registered, .. } => Answer::Registered(registered),
            Effect::ClearApproval { .. } => Answer::ApprovalCleared,
            // A rollback holds, and its objects have to be restored.
            Effect::Rollback { revision, .. } => {
                let Some(rendered) = rehearsal.planned.take() else { break };
                match Box::pin(release::restoration(&context, &intent, rendered, revision)).await {
                    Ok(planned) => {
                        (rehearsal.planned, rehearsal.applies) = (Some(planned), true);
                        Answer::Done
                    }
                    Err(answer) => answer,
                }
            }
            Effect::StopBindings { .. }
            | Effect::Signal(_)
            | Effect::Warn(_)
            | Effect::Cancel { .. }
            | Effect::WriteStatus(_) => Answer::Done,
            Effect::CheckDrift { .. }
            | Effect::CorrectDrift { .. }
            | Effect::PinRollback { .. }
            | Effect::SettleRollback { .. }
            | Effect::Uninstall { .. }
            | Effect::Purge { .. }
            | Effect::Undeploy { .. }
            | Effect::PersistDeletion { .. }
            | Effect::PersistSuspension { .. }
            | Effect::RemoveFinalizer { .. }
            | Effect::CheckEnabled { .. }
            | Effect::EnsureCrds { .. } => {
                Answer::Failed(Failure::new("InternalError", format!("a preview cannot {}", super::words(&effect))))
            }
        };
        if let Some(failure) = answer.failure() {
            rehearsal.failure.get_or_insert_with(|| failure.clone());
        }
        let (next, effects) = pipeline::step(app, Event::Answered(ticket, answer), now);
        app = next;
        waiting.extend(effects);
    }
    if let Some(planned) = &rehearsal.planned {
        let refusal = if rehearsal.applies { Box::pin(planned.admit(&context, &intent)).await.err() } else { None };
        let rules = planned.conflict_rules(&intent);
        let failure = refusal.as_ref().and_then(Answer::failure).or(rules.as_ref().err()).cloned();
        rehearsal.failure = rehearsal.failure.take().or(failure);
        rehearsal.rules = rules.unwrap_or_default();
    }
    (rehearsal.values, rehearsal.settings) = context.instance.documents();
    rehearsal
}

/// The hooks that run after an apply, in order.
fn after_helm(app: &App) -> Vec<String> {
    let hooks = app.loaded().map(|loaded| loaded.hooks.as_slice()).unwrap_or_default();
    let mut hooks: Vec<(i32, String)> =
        hooks.iter().filter_map(|hook| Some((hook.order_at(Stage::AfterHelm)?, hook.name.clone()))).collect();
    hooks.sort_unstable();
    hooks.into_iter().map(|(_, name)| name).collect()
}

fn done(result: Result<(), Failure>) -> Answer {
    result.map_or_else(Answer::Failed, |()| Answer::Done)
}

/// Fills the snapshots of all bindings with what is there now.
pub async fn snapshots(context: &Arc<Context>) -> Result<(), Failure> {
    let package = context.instance.current()?;
    let mut stores: BTreeMap<String, BTreeMap<String, SnapshotStore>> = BTreeMap::new();
    for hook in package.hooks.iter().map(|hook| &hook.declaration) {
        for binding in hook.kubernetes() {
            let store = if super::crds::is_not_installed_yet(context, &package.package, binding).await {
                let mut store = SnapshotStore::new(binding);
                store.replace(Vec::new());
                store
            } else {
                listed(context, &package, hook, binding).await?
            };
            stores.entry(hook.name.clone()).or_default().insert(binding.name.clone(), store);
        }
    }
    context.instance.data().snapshots = stores;
    Ok(())
}

/// The snapshot of a binding with what is there now.
pub async fn listed(
    context: &Context,
    package: &Arc<LoadedPackage>,
    hook: &HookDeclaration,
    binding: &KubernetesBinding,
) -> Result<SnapshotStore, Failure> {
    let name = format!("{}/{}", hook.name, binding.name);
    let selection = Selection::of(context, package, hook, binding).await?;
    let events = selection.observe(context, Sharing::Alone);
    let mut store = SnapshotStore::new(binding);
    let first = first_list(context, package, &hook.name, binding, &store, events);
    let first = tokio::time::timeout(barbless_domain::limits::SYNCHRONISATION_WAIT, Box::pin(first)).await;
    store.replace(first.unwrap_or(Err(Trouble::Silence)).map_err(|it| bindings::not_synchronised(&name, &it))?);
    Ok(store)
}

/// The first complete list of a watch, projected, or why there is none.
async fn first_list(
    context: &Context,
    package: &LoadedPackage,
    hook: &str,
    binding: &KubernetesBinding,
    store: &SnapshotStore,
    events: impl futures::Stream<Item = Observation>,
) -> Result<Vec<Projected>, Trouble> {
    let (mut events, memory) = (pin!(events), SnapshotMemory::new(context, &Arc::default()));
    let (mut objects, mut bytes) = (Vec::new(), 0);
    while let Some(event) = events.next().await {
        match event {
            Observation::ListBegins => (objects, bytes) = (Vec::new(), 0),
            Observation::Listed(object) => {
                let entry = match bindings::project(context, package, hook, binding, &object).await {
                    Ok(entry) => Some(entry),
                    Err(_) if bindings::is_cluster_wide(context, binding, &object) => {
                        store.fallback(&object, binding.keep_full_objects)
                    }
                    Err(why) => return Err(Trouble::of_filter(&object, &why)),
                };
                bytes += entry.as_ref().map_or(0, Projected::memory_bytes);
                memory.resize(bytes).map_err(Trouble::TooLarge)?;
                objects.extend(entry);
            }
            Observation::ListEnds => return Ok(objects),
            Observation::Failed { reason, message } => return Err(Trouble::Watch(format!("{reason}: {message}"))),
            Observation::Applied(_) | Observation::Deleted(_) => {}
        }
    }
    Err(Trouble::Watch("the watch ended".to_owned()))
}

/// Runs a hook, keeps its values, and foresees its operations.
pub async fn run(
    context: &Arc<Context>,
    hook: &str,
    trigger: Trigger,
    attempt: u32,
    changed: &mut BTreeMap<ObjectRef, bool>,
) -> Result<DryRunHook, Failure> {
    let package = context.instance.current()?;
    let component = package.components.get(hook).cloned();
    let component =
        component.ok_or_else(|| Failure::new("InternalError", format!("no component has a hook '{hook}'")))?;
    let (computed, snapshots) = context.instance.inputs_of(hook);
    let before = computed.values;
    // Not the seed of the run that follows, but the same in each plan: a plan that is made twice is the same twice.
    let seed = Sha256::digest(format!("plan of {}, hook {hook}, {}", context.instance.id, trigger.as_str()));
    let input = RunInput {
        hook: hook.to_owned(),
        trigger: trigger.clone(),
        attempt,
        dry_run: true,
        instance: context.instance.identity(&package.package),
        values: Arc::clone(&before),
        settings: computed.settings,
        snapshots,
        now_unix_ms: context.instance.now().0,
        seed: seed.into(),
    };
    let input = Arc::new(input);
    let responder = Granted { dry_run: true, ..Granted::new(context, &package) };
    let (outcome, exchanges) = component.prepared.run_with(&input, &responder).await;
    let mut said = RunOutput::of(&outcome);
    let effects = outcome.effects(hook);
    let mut operations = Vec::new();
    for operation in effects.operations {
        operations.push(fate(context, &package, operation, changed).await);
    }
    let failure = effects.failure.or_else(|| hooks::commit_values(context, hook, effects.values).err());
    for (_, fate) in &operations {
        match fate {
            PredictedResult::Denied(failure) => said.add(&failure.message),
            PredictedResult::Foreseen(foreseen) => {
                if let OperationResult::Failed { message, .. } = &foreseen.result {
                    said.add(message);
                }
            }
            PredictedResult::AfterAnother => {}
        }
    }
    let told = [told(&input, package.declaration(hook), &said), told_of_responses(&exchanges, &said)].concat();
    let (after, _) = context.instance.documents();
    let run = DryRunHook { hook: hook.to_owned(), trigger, failure, log: outcome.log, before, after, operations, told };
    Ok(run)
}

/// What would come of an operation.
async fn fate(
    context: &Arc<Context>,
    package: &LoadedPackage,
    operation: &Operation,
    changed: &mut BTreeMap<ObjectRef, bool>,
) -> (Operation, PredictedResult) {
    let checked = match hooks::check(context, package, operation).await {
        Ok(checked) => checked,
        Err(failure) => return (operation.clone(), PredictedResult::Denied(failure)),
    };
    match changed.get(&checked.target) {
        None => {}
        // It exists by then, whatever it looks like.
        Some(true) if matches!(checked.action, Action::CreateIfNotExists { .. }) => {
            let result = OperationResult::Unchanged;
            return (
                checked,
                PredictedResult::Foreseen(Box::new(ForeseenOperation { result, before: None, after: None })),
            );
        }
        Some(_) => return (checked, PredictedResult::AfterAnother),
    }
    let foreseen = super::policy::hook_writer(context, package).foresee(&checked, &jq::Patches::new(context)).await;
    if !matches!(foreseen.result, OperationResult::Failed { .. } | OperationResult::Skipped) {
        let exists = !matches!(checked.action, Action::Delete { .. });
        changed.insert(checked.target.clone(), exists);
    }
    (checked, PredictedResult::Foreseen(Box::new(foreseen)))
}
