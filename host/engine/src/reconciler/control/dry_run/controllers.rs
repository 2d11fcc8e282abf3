//! The steps of controllers in a dry run. A failure for an object is only a note, because it would not stop the change either.

use barbless_lifecycle::effect::Work;
use barbless_lifecycle::event::{Answer, Event, Failure};
use barbless_package::hook::Trigger;
use barbless_package::hook::controller::{FinalizerChange, FinalizerWork, ObjectRun, ObjectState};
use barbless_package::identity::ObjectRef;
use barbless_package::patch_collector::OperationResult;
use barbless_release::application::Intent;

use super::{DryRunPerformer, Goal};
use crate::reconciler::hooks::preview::{self, DryRunHook};
use crate::reconciler::patch_collector::data_loss::{self, PreviewCheck};
use crate::reconciler::patch_collector::predicting::PredictedResult;

/// How many objects of one controller a plan shows.
const OBJECTS_MAX: usize = 20;

/// The reason code of the first thing that goes wrong. A message could have a secret of the run.
fn first_failure(run: &DryRunHook) -> Option<String> {
    let refused = run.operations.iter().find_map(|(operation, result)| match result {
        PredictedResult::Denied(failure) => Some(format!("{} for {operation}", failure.reason)),
        PredictedResult::Foreseen(foreseen) => match &foreseen.result {
            OperationResult::Failed { reason, .. } => Some(format!("{reason} for {operation}")),
            _ => None,
        },
    });
    run.failure.as_ref().map(|it| it.reason.clone()).or(refused)
}

/// These go before the effects of the lifecycle, any of which may end the dry run.
pub(super) fn is_step_of_controller(effect: &Work) -> bool {
    matches!(effect, Work::RunHook { object: Some(_), .. } | Work::KeepFinalizers { .. })
}

impl DryRunPerformer {
    /// Reports the first objects of each controller, in place of its watch.
    pub(super) fn report_objects(&mut self, intent: &Intent) -> Result<(), Failure> {
        let package = self.parts.packages.current()?;
        let hooks = package.all_hooks().map(|(_, it)| &it.declaration);
        for hook in hooks.filter(|it| !intent.input.requests.skip_hooks.contains(&it.name)) {
            let Some(controller) = hook.controller() else { continue };
            let items = self.parts.bindings.objects_of(hook);
            let shown = items.iter().take(OBJECTS_MAX);
            let objects =
                shown.map(|it| ((it.namespace.clone(), it.name.clone()), Some(controller.state_of(&it.projection))));
            self.events
                .push_back(Event::ControlledObjectsChanged { hook: hook.name.clone(), objects: objects.collect() });
            if items.len() > OBJECTS_MAX {
                let more = items.len() - OBJECTS_MAX;
                self.parts
                    .env
                    .progress(format!("the runs of hook '{}' for {more} more objects are not shown", hook.name));
            }
        }
        Ok(())
    }

    fn note(&self, hook: &str, target: &ObjectRef, what: &str) {
        self.parts.env.progress(format!("hook '{hook}', {target}: {what}"));
    }

    pub(super) fn predict_finalizers(&mut self, work: FinalizerWork) -> Answer {
        let answer = Answer::of_finalizers(&work);
        match work {
            FinalizerWork::Record(_) | FinalizerWork::Remove(_) => {}
            FinalizerWork::Add(change) => self.predict_addition(change),
            FinalizerWork::Sweep(sweeps) => {
                for sweep in sweeps.iter().filter(|it| self.goal == Goal::Plan && it.hooks.is_empty()) {
                    let (name, kind) = (&sweep.finalizer.name, &sweep.finalizer.kind);
                    let note =
                        format!("no hook declares the finalizer {name} any more, so it is removed from each {kind}");
                    self.parts.env.progress(note);
                }
            }
        }
        answer
    }

    fn predict_addition(&mut self, FinalizerChange { target, uid, hook, .. }: FinalizerChange) {
        let key = (target.namespace.clone(), target.name.clone());
        let listed = self.parts.bindings.with_objects(&hook, |objects, stores| objects.state(stores, &key)).flatten();
        if !listed.is_some_and(|it| it.has_finalizer) {
            self.note(&hook, &target, "the finalizer is added");
        }
        let state = ObjectState { uid, has_finalizer: true, is_terminating: false };
        self.events.push_back(Event::ControlledObjectsChanged { hook, objects: vec![(key, Some(state))] });
    }

    /// The values that the run sets would cause a revision of their own.
    pub(super) async fn predict_run(
        &mut self,
        intent: &Intent,
        hook: &str,
        trigger: Trigger,
        run: &ObjectRun,
    ) -> Result<Answer, Failure> {
        let package = self.parts.packages.current()?.owner_of(hook);
        let target = package.declaration(hook).and_then(|declaration| {
            let controller = declaration.controller()?;
            controller.target(declaration, controller.object_of(&trigger)?)
        });
        if let Some(target) = target {
            if run.state.awaits_cleanup() {
                self.note(hook, &target, "the finalizer is removed after the cleanup");
            }
            if let Err(why) = self.run_for_object(intent, hook, trigger).await {
                self.note(hook, &target, &format!("the run fails with {why}, which does not stop the change"));
            }
        }
        Ok(Answer::HookRan { values_changed: false })
    }

    async fn run_for_object(&mut self, intent: &Intent, hook: &str, trigger: Trigger) -> Result<(), String> {
        let mut check = PreviewCheck::new(data_loss::rule(&self.parts.env, intent, &trigger));
        let run = Box::pin(preview::run(&self.parts.runner, hook, trigger, 1, &mut check, &mut self.memory)).await;
        let run = run.map_err(|it| it.reason)?;
        let unapproved = check.refusal.and_then(|it| Some(it.failure()?.reason.clone()));
        if let Some(why) = first_failure(&run).or(unapproved) {
            return Err(why);
        }
        // A controller that repeats itself is not waiting for anything that the change needs.
        self.result.runs.push(DryRunHook { waiting: None, ..run });
        Ok(())
    }
}
