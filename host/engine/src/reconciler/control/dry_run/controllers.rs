//! The runs of controllers in a dry run. A failure for an object is only a note, because it would not stop the change either.

use std::sync::Arc;

use barbless_domain::application::Intent;
use barbless_domain::controller::ObjectStep;
use barbless_domain::event::Failure;
use barbless_domain::hook::Trigger;
use barbless_domain::operation::OperationResult;

use super::DryRunPerformer;
use crate::reconciler::hooks::data_loss::{self, PreviewCheck};
use crate::reconciler::hooks::preview::{self, DryRunHook, PredictedResult};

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

impl DryRunPerformer {
    pub(super) async fn run_controllers(&mut self, intent: &Intent) -> Result<(), Failure> {
        let parts = Arc::clone(&self.parts);
        let package = parts.packages.current()?;
        let hooks = package.all_hooks().map(|(_, it)| &it.declaration);
        for hook in hooks.filter(|it| !intent.input.requests.skip_hooks.contains(&it.name)) {
            let Some(controller) = hook.controller() else { continue };
            let objects = parts.bindings.objects_of(hook);
            for item in objects.iter().take(OBJECTS_MAX) {
                let key = (item.namespace.clone(), item.name.clone());
                let Some(target) = controller.target(hook, key.clone()) else { continue };
                let note = |what: &str| parts.env.progress(format!("hook '{}', {target}: {what}", hook.name));
                match controller.step(target.clone(), Some(&item.projection)) {
                    ObjectStep::Ignore | ObjectStep::Forget(_) => continue,
                    ObjectStep::AddFinalizer(_) => note("the finalizer is added"),
                    ObjectStep::CleanUp(_) => note("the finalizer is removed after the cleanup"),
                    ObjectStep::Reconcile => {}
                }
                if let Err(why) = self.run_for_object(intent, &hook.name, controller.trigger(key)).await {
                    note(&format!("the run fails with {why}, which does not stop the change"));
                }
            }
            if objects.len() > OBJECTS_MAX {
                let more = objects.len() - OBJECTS_MAX;
                parts.env.progress(format!("the runs of hook '{}' for {more} more objects are not shown", hook.name));
            }
        }
        Ok(())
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
