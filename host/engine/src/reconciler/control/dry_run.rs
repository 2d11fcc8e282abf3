//! Performs effects without changing the release, one at a time and at one moment.
//!
//! Hooks run for real and are told that it is a dry run. The values that they set reach the next hook, and their operations
//! are checked and tried. Later steps read what those would have written. A plan is kept instead of applied.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use barbless_cluster::PredictedWrites;
use barbless_lifecycle::effect::{Effect, RenderedPlan, Work};
use barbless_lifecycle::event::{Answer, Event, Failure};
use barbless_lifecycle::gate::{DataAtRisk, DeletionRule};
use barbless_lifecycle::pipeline::{App, Order, Turn};
use barbless_package::attachment::Resolved;
use barbless_package::grant::{Permission, needs};
use barbless_package::hook::{HookDeclaration, Stage, Trigger};
use barbless_package::identity::ObjectRef;
use barbless_package::queue::{Ticket, Time};
use barbless_package::reason::Code;
use barbless_package::run::PreviewMemory;
use barbless_package::values::Computed;
use barbless_release::application::{ApplicationInput, Intent, ReconcileMode};
use barbless_release::approval::{PendingDeletion, PendingSubject};
use barbless_release::release::ReleaseAction;
use barbless_release::release::conflict::Rule;
use barbless_release::release::scope::GuardedWrite;
use serde_json::Value;

use self::late_hooks::PredictedApply;
use self::uninstall::UninstallRun;
use super::effects::{act, done};
use super::profile::Profile;
use super::{Parts, Performer, run_loop};
use crate::reconciler::bindings::listing;
use crate::reconciler::environment::instance::Instance;
use crate::reconciler::environment::services::Services;
use crate::reconciler::environment::stop::Stop;
use crate::reconciler::hooks::preview::{self, DryRunHook};
use crate::reconciler::package::load;
use crate::reconciler::package::requirements::check_requirements;
use crate::reconciler::patch_collector::data_loss::{self, PreviewCheck};
use crate::reconciler::release::planning::{Planned, planned};
use crate::reconciler::release::{crds, drift, repair, revision_hooks, rollback};
use crate::reconciler::webhooks;
use crate::state::{Changes, State};

mod controllers;
pub(super) mod hooks_only;
mod late_hooks;
mod uninstall;

pub(super) use uninstall::dry_run_uninstall;

/// What came of it.
#[derive(Debug, Default)]
pub struct DryRun {
    /// Runs of hooks, in order.
    pub runs: Vec<DryRunHook>,
    /// What their operations would have written. The dry run of the plan starts from that.
    pub writes: PredictedWrites,
    /// The runs of `onFailure` hooks, for the case that the revision fails. They cannot fail the plan.
    pub if_failed: Vec<DryRunHook>,
    /// The `afterHelm` hooks that could not be run.
    pub after: Vec<String>,
    /// The plan is carried out: there is something to apply.
    pub applies: bool,
    /// The edited or missing objects that the operator restores if nothing is applied.
    pub corrected: Vec<ObjectRef>,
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
    /// The permissions that were granted on demand.
    pub granted: Vec<Permission>,
    /// The hooks of the package.
    pub hooks: Vec<HookDeclaration>,
    /// The attachments, if they could be loaded.
    pub attachments: Vec<Resolved>,
    /// The loss of data that the apply would wait for.
    pub pending_deletion: Option<PendingDeletion>,
    /// What the plan says about missing and replaced PVCs.
    pub emptied_volumes: Vec<String>,
    /// The keys of Secrets whose passwords the operations of hooks replace.
    pub passwords_replaced_by_hooks: BTreeMap<ObjectRef, BTreeSet<String>>,
    /// The writes that the gate compares with a confirmed plan, of each apply.
    pub guarded_writes: BTreeSet<GuardedWrite>,
}

/// What a dry run is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    /// Predict a reconciliation. A first installation ends where it would apply, because later hooks would find nothing.
    /// After an upgrade, they see the objects as the apply would leave them.
    Plan,
    /// Predict the deletion of an application. A hook that fails does not end it.
    Uninstall,
    /// Predict the hooks of an action or a rollback. Nothing is rendered.
    Hooks,
    /// Reach every hook and template, despite failing hooks and unmet requirements. A module's CRDs are installed.
    Survey,
    /// Activate the package. A module's CRDs are installed.
    Load,
}

pub(super) struct DryRunPerformer {
    pub(super) parts: Arc<Parts>,
    pub(super) result: DryRun,
    /// The first answer of the data check to a hook. The dry run continues as if that deletion were approved.
    hook_refusal: Option<Answer>,
    predicted_apply: PredictedApply,
    memory: PreviewMemory,
    uninstall: UninstallRun,
    goal: Goal,
    moment: Time,
    events: VecDeque<Event>,
    effects: VecDeque<(Ticket, Work, Intent)>,
}

/// A loop that a command drives.
pub(super) struct DryRunLoop {
    pub(super) state: Changes,
    pub(super) performer: DryRunPerformer,
}

impl DryRunLoop {
    pub(super) fn new(services: Arc<Services>, instance: Instance, mut input: ApplicationInput, goal: Goal) -> Self {
        // Time stands still, and nothing else arrives.
        input.observed.is_applied_with_others = false;
        let instance = instance.for_release(input.release().name.as_deref());
        let (_, state) = State::new(instance.initial_state());
        // The scheduler would enable a module.
        let enabled = instance.id.is_module().then(|| Event::Requirements(Vec::new()));
        let performer = DryRunPerformer {
            moment: instance.now(),
            parts: Parts::without_inbox(services, instance),
            result: DryRun::default(),
            hook_refusal: None,
            predicted_apply: PredictedApply::default(),
            memory: PreviewMemory::default(),
            uninstall: UninstallRun::default(),
            goal,
            events: [Event::Input(Box::new(input))].into_iter().chain(enabled).collect(),
            effects: VecDeque::new(),
        };
        Self { state, performer }
    }

    /// Runs until nothing is left to do, and returns the first failure.
    pub(super) async fn feed(&mut self, event: Event) -> Result<(), Failure> {
        self.performer.events.push_back(event);
        let env = Arc::clone(&self.performer.parts.env);
        Box::pin(run_loop(&env, &self.state, &mut self.performer)).await;
        self.performer.result.failure.take().map_or(Ok(()), Err)
    }

    /// Gives a module a turn, in place of the scheduler. An application needs none, and proceeds by itself.
    pub(super) async fn proceed(&mut self, order: Order) -> Result<(), Failure> {
        let turn = Event::Turn(Some(Turn { ticket: Ticket(0), order, failures: 0 }));
        self.feed(if self.performer.parts.env.id.is_module() { turn } else { Event::Tick }).await
    }

    pub(super) async fn reconcile(&mut self) -> Result<(), Failure> {
        let platform = Arc::new(self.performer.parts.env.services.platform.borrow().clone());
        self.proceed(Order::Run(platform)).await
    }
}

impl DryRun {
    /// A note for each hook that answered "not yet". They are not redacted.
    pub fn waiting(&self) -> impl Iterator<Item = String> {
        let messages = self.runs.iter().filter_map(|run| run.waiting.as_ref());
        messages.map(|it| format!("{it}; what the hook does after waiting is not shown"))
    }
}

/// Predicts a reconciliation.
///
/// # Assumptions
/// The cluster of the services cannot be written to, see `barbless_cluster::harmless`.
pub async fn dry_run(services: Arc<Services>, instance: Instance, input: ApplicationInput) -> DryRun {
    let writes = PredictedWrites::default();
    let cluster = services.cluster.for_prediction(&writes);
    let services = Arc::new(Services { cluster, ..Services::clone(&services) });
    let mut run = DryRunLoop::new(services, instance, input, Goal::Plan);
    let mut failure = run.reconcile().await.err();
    let intent = run.state.read(App::intent);
    let DryRunPerformer { parts, mut result, hook_refusal, mut predicted_apply, memory, .. } = run.performer;
    predicted_apply.remove(&parts.env);
    result.guarded_writes.extend(late_hooks::without_preview(&result));
    if let Some(planned) = &result.planned {
        let admission = async {
            let assessment = planned.assess(&parts.release, &intent).await?;
            result.guarded_writes.extend(planned.guarded_writes(&assessment.at_risk));
            result.emptied_volumes.extend(assessment.at_risk.describe_volumes());
            planned.admit(&parts.release, &intent, assessment.rule, assessment.at_risk).await
        };
        let refusal = if result.applies { Box::pin(admission).await.err() } else { None };
        let rules = planned.conflict_rules(&intent);
        failure = failure.or_else(|| refusal.as_ref().and_then(Answer::failure).or(rules.as_ref().err()).cloned());
        result.rules = rules.unwrap_or_default();
        if let Some(Answer::NeedsApproval(pending)) = refusal
            && let PendingSubject::Deletion(deletion) = pending.subject
        {
            result.pending_deletion = Some(deletion);
        }
    }
    // A repair passes the same gate as a revision, but writes only the missing objects.
    result.applies &= result.corrected.is_empty();
    if let Some(planned) = result.planned.as_ref().filter(|_| !result.applies && failure.is_none()) {
        match Box::pin(drift::predicted_corrections(&parts.release, &intent, planned)).await {
            Ok(corrected) => result.corrected.extend(corrected),
            Err(error) => failure = Some(error),
        }
    }
    failure = failure.or_else(|| hook_refusal.as_ref().and_then(Answer::failure).cloned());
    if let Some(Answer::NeedsApproval(pending)) = hook_refusal
        && let PendingSubject::Deletion(deletion) = pending.subject
    {
        result.pending_deletion = Some(deletion);
    }
    if let Some(planned) = result.planned.as_ref().filter(|_| result.applies) {
        let version = &planned.proposal.origin.version;
        result.if_failed =
            Box::pin(late_hooks::if_failed(&parts, &run.state, memory, planned.last.as_ref(), version)).await;
    }
    preview::withhold_provisional(&parts.packages, &mut result.runs);
    result.hooks = run.state.read(|app| app.loaded().map(|it| it.hooks.clone()).unwrap_or_default());
    result.attachments = parts.packages.current().map(|it| it.attachments.resolved.to_vec()).unwrap_or_default();
    if let Some(auto_grant) = &parts.env.instance.auto_grant {
        result.granted = needs::consolidate(&auto_grant.findings().granted);
    }
    let Computed { values, settings, .. } = parts.packages.documents();
    DryRun { writes, failure, values, settings, ..result }
}

impl Performer for DryRunPerformer {
    async fn next_event(&mut self, state: &Changes) -> Option<Event> {
        if let Some(event) = self.events.pop_front() {
            return Some(event);
        }
        let (ticket, effect, intent) = self.effects.pop_front()?;
        let answer = match self.goal {
            Goal::Uninstall => Box::pin(self.answer_in_uninstall(effect, intent, state)).await,
            Goal::Hooks => Box::pin(self.answer_for_hooks(effect, intent, state)).await,
            Goal::Plan | Goal::Survey | Goal::Load => Box::pin(self.answer(effect, intent, state)).await,
        };
        let answer = answer.unwrap_or_else(Some)?;
        self.result.failure = self.result.failure.take().or_else(|| answer.failure().cloned());
        Some(Event::Answered(ticket, answer))
    }

    /// Time stands still, so nothing is retried.
    fn begin_step(&mut self, _: &Event) -> Time {
        self.moment
    }

    fn perform(&mut self, effects: Vec<Effect>, _: &Changes) {
        for effect in effects {
            let Effect::Perform { ticket, work, intent } = effect else { continue };
            if controllers::is_step_of_controller(&work) {
                self.effects.push_front((ticket, work, *intent));
            } else {
                self.effects.push_back((ticket, work, *intent));
            }
        }
    }
}

impl DryRunPerformer {
    /// `None` ends the dry run.
    async fn answer(&mut self, effect: Work, intent: Intent, state: &Changes) -> Result<Option<Answer>, Answer> {
        let (parts, goal) = (Arc::clone(&self.parts), self.goal);
        let Parts { env, packages, release, .. } = &*parts;
        if matches!(effect, Work::RunHook { trigger: Trigger::Lifecycle(Stage::AfterHelm), .. }) {
            Box::pin(self.predicted_apply.add(env, &intent, &self.result)).await?;
        } else {
            self.predicted_apply.remove(env);
        }
        if matches!(effect, Work::StartBindings) {
            packages.begin_synchronizations(&intent);
        }
        Ok(Some(match effect {
            Work::Deploy { .. }
            | Work::Load { .. }
            | Work::Adopt
            | Work::Configure { .. }
            | Work::AdmitRollback { .. }
            | Work::FindFailure { .. }
            | Work::CheckEnabled { .. } => act(Arc::clone(&parts), intent, effect, Stop::default()).await,
            Work::CheckRequirements => match check_requirements(packages).0 {
                _ if goal == Goal::Load => return Ok(None),
                unmet if goal == Goal::Survey || unmet.is_empty() => Answer::Requirements(Vec::new()),
                unmet => {
                    let hint = "install the required dependencies, or use another version of the package";
                    Code::RequirementsNotMet.failure(unmet.join("\n")).hint(hint).into()
                }
            },
            Work::EnsureCrds if goal != Goal::Plan => {
                // The scope of the module's own kinds is known only with its CRDs, so a survey checks its bindings again.
                env.instance.auto_grant.iter().for_each(|it| it.findings().granted.clear());
                Box::pin(crds::ensure(release, &intent, true)).await?;
                if goal == Goal::Survey {
                    Box::pin(load::load(packages, &intent, intent.input.version())).await?;
                    load::adopt(packages, &intent)?;
                }
                Answer::Done
            }
            Work::StartBindings => match listing::snapshots(&parts.bindings).await {
                Err(failure) if goal == Goal::Survey => self.note_gap(failure.message),
                Ok(()) if matches!(goal, Goal::Survey | Goal::Plan) && intent.mode == ReconcileMode::Continuous => {
                    done(self.report_objects(&intent))
                }
                listed => done(listed),
            },
            Work::SetWebhooks { registered } => {
                if registered && goal == Goal::Survey {
                    for resource in webhooks::require_permissions(&parts.webhooks).await? {
                        self.note_gap(format!("the kind of {resource} is unknown"));
                    }
                }
                Answer::Registered(registered)
            }
            Work::KeepFinalizers { work } => self.predict_finalizers(*work),
            Work::RunHook { hook, trigger, object: Some(run), .. } => {
                Box::pin(self.predict_run(&intent, &hook, trigger, &run)).await?
            }
            // A readiness probe would find nothing.
            Work::RunHook { trigger: Trigger::Readiness | Trigger::Schedule(_), .. } if goal == Goal::Survey => {
                Answer::Done
            }
            Work::RunHook { hook, trigger, attempt, .. } => {
                let rule = match goal {
                    Goal::Plan | Goal::Uninstall | Goal::Hooks => data_loss::rule(env, &intent, &trigger),
                    Goal::Survey | Goal::Load => DeletionRule::Allowed,
                };
                let mut check = PreviewCheck::new(rule);
                let run = Box::pin(preview::run(&parts.runner, &hook, trigger, attempt, &mut check, &mut self.memory))
                    .await?;
                self.result.guarded_writes.append(&mut check.writes);
                self.result.passwords_replaced_by_hooks.extend(check.replaced_passwords);
                self.hook_refusal = self.hook_refusal.take().or(check.refusal);
                self.keep(run)
            }
            Work::Render { maintenance, take_over } => {
                let planned = Box::pin(planned(release, &intent, maintenance, take_over)).await?;
                let (facts, is_install) = (planned.facts(), planned.plan.action == ReleaseAction::Install);
                (self.result.planned, self.result.applies, self.result.failure) = (Some(planned), is_install, None);
                self.result.corrected.clear();
                if is_install && goal == Goal::Plan {
                    self.result.after = state.read(|app| hooks_at(app, Stage::AfterHelm));
                    if !state.read(has_revision_hooks) {
                        return Ok(None);
                    }
                }
                // The plan is the result.
                Answer::Rendered(Box::new(facts), RenderedPlan::default())
            }
            // The gate has its turn when the dry run has ended.
            Work::Admit(_) => {
                let Some(planned) = &self.result.planned else { return Ok(None) };
                self.result.applies = true;
                Box::pin(revision_hooks::keep_rendered(release, &intent, planned)).await?
            }
            Work::MarkFailure { .. } => Answer::Done,
            // The plan shows them, and their snapshots are empty.
            Work::CreateCrds => Answer::Done,
            // The rejection of the settings is the result.
            Work::ConfigureAccepted => return Ok(None),
            Work::Apply(_)
                if goal == Goal::Plan
                    && self.result.planned.as_ref().is_some_and(|it| it.plan.action == ReleaseAction::Install) =>
            {
                return Ok(None);
            }
            Work::Apply(_) => {
                // An `afterHelm` hook can cause another render, which replaces this plan.
                let writes = self.result.planned.iter().flat_map(|it| it.guarded_writes(&DataAtRisk::default()));
                self.result.guarded_writes.extend(writes);
                self.result.applies = true;
                if let Some(planned) = self.result.planned.as_ref().filter(|it| goal == Goal::Plan && it.is_repair()) {
                    self.result.corrected = Box::pin(repair::predicted_recreations(release, planned)).await?;
                }
                Answer::Done
            }
            // A rollback holds, and its objects have to be restored.
            Work::Rollback { revision } => {
                let Some(rendered) = self.result.planned.take() else { return Ok(None) };
                let is_repair = goal == Goal::Plan && rendered.is_frozen_repair(&intent);
                let planned = Box::pin(rollback::restoration(release, &intent, rendered, revision)).await?;
                if is_repair {
                    self.result.corrected = Box::pin(repair::predicted_recreations(release, &planned)).await?;
                }
                (self.result.planned, self.result.applies) = (Some(planned), true);
                Answer::Done
            }
            Work::ClearApproval { .. } => Answer::ApprovalCleared,
            Work::PersistSuspension { step } => Answer::Persisted(step),
            // A survey passes these on its way through the delete hooks.
            Work::PersistDeletion { .. }
            | Work::Uninstall { .. }
            | Work::StopBindings
            | Work::AwaitRemoval
            | Work::Purge
            | Work::Undeploy
            | Work::RemoveFinalizer => Answer::Done,
            Work::EnsureCrds
            | Work::CheckDrift
            | Work::CorrectDrift { .. }
            | Work::CheckDeployed
            | Work::StoreSecretEdits
            | Work::RecreateMissing { .. }
            | Work::RepairDeployed { .. }
            | Work::PinRollback
            | Work::SettleRollback { .. } => {
                Code::InternalError.failure(format!("a dry run cannot {}", Profile::of(&effect).words)).into()
            }
        }))
    }

    fn keep(&mut self, run: DryRunHook) -> Answer {
        let answer = match &run.failure {
            // A denied operation is shown, and the rest is predicted as if it had been granted.
            None => Answer::HookRan { values_changed: run.before != run.after },
            Some(failure) if self.goal == Goal::Survey => {
                self.note_gap(format!("hook '{}' failed with {}", run.hook, failure.reason))
            }
            // It may miss what the apply would have made: it gets its chance then.
            Some(_) if run.trigger == Trigger::Lifecycle(Stage::AfterHelm) => {
                self.result.after.push(run.hook);
                return Answer::HookRan { values_changed: false };
            }
            // Its failure stops nothing.
            Some(_) if run.trigger == Trigger::Lifecycle(Stage::OnFailure) => return Answer::Done,
            Some(failure) => self.parts.runner.failed(&run.hook, &run.trigger, failure.clone()),
        };
        self.result.runs.push(run);
        answer
    }

    /// Notes why a survey may miss permissions, and lets it continue.
    fn note_gap(&self, mut why: String) -> Answer {
        let instance = &self.parts.env.instance;
        instance.redactor.redact(&mut why);
        if let Some(auto_grant) = &instance.auto_grant {
            auto_grant.findings().gaps.insert(why);
        }
        Answer::Done
    }
}

pub(super) fn hooks_at(app: &App, stage: Stage) -> Vec<String> {
    app.loaded().map(|loaded| loaded.hooks_at(stage)).unwrap_or_default()
}

pub(super) fn has_revision_hooks(app: &App) -> bool {
    app.loaded().is_some_and(|it| it.hooks.iter().any(HookDeclaration::is_revision_hook))
}
