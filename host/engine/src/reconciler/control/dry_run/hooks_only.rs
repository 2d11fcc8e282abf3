//! The dry run of the hooks that run without a render: an action, and the hooks before a rollback.

use std::sync::Arc;

use barbless_cluster::{PredictedWrites, Record};
use barbless_lifecycle::effect::Work;
use barbless_lifecycle::event::{Answer, Failure};
use barbless_lifecycle::pipeline::App;
use barbless_package::reason::Code;
use barbless_package::values::Computed;
use barbless_release::application::{ApplicationInput, Intent};
use barbless_release::release::scope::GuardedWrite;

use super::{DryRun, DryRunLoop, DryRunPerformer, Goal, has_revision_hooks, late_hooks};
use crate::reconciler::environment::Environment;
use crate::reconciler::environment::instance::{DeletionApproval, Instance};
use crate::reconciler::environment::services::Services;
use crate::reconciler::hooks::preview;
use crate::state::Changes;

impl DryRunLoop {
    /// The cluster of `services` must not be writable.
    pub(crate) fn for_hooks(services: &Services, instance: Instance, input: ApplicationInput) -> Self {
        let cluster = services.cluster.for_prediction(&PredictedWrites::default());
        Self::new(Arc::new(Services { cluster, ..Services::clone(services) }), instance, input, Goal::Hooks)
    }

    /// For a running application, with its active version. The hooks send no HTTP request.
    pub(crate) fn beside(env: &Environment, app: &App, mut input: ApplicationInput) -> Result<Self, Failure> {
        let loaded = app.loaded().ok_or_else(|| Code::NotConfigured.failure("the package is not loaded"))?;
        if input.version() != loaded.version {
            input.spec.package_version.clone_from(&loaded.version);
            // Those of the release.
            input.spec.settings = Some(serde_json::Value::Null);
        }
        let instance =
            env.instance.for_draft(env.instance.approval_source.clone(), env.purpose(), DeletionApproval::Warn);
        let live = &env.services;
        let temporary =
            Services::temporary(env.cluster.for_dry_runs(), live.sandbox.clone(), "plan", live.platform.clone());
        let services = Services { library: live.library.clone(), ..Services::clone(&temporary) };
        Ok(Self::for_hooks(&services, instance, input))
    }

    /// Runs the hooks of the rollback that its input requests.
    pub(crate) async fn run_rollback_hooks(mut self, target: &Record, last: Option<&Record>) -> DryRun {
        let failure = self.reconcile().await.err();
        let memory = self.performer.memory.clone();
        let if_failed =
            Box::pin(late_hooks::if_failed(&self.performer.parts, &self.state, memory, last, &target.package.1)).await;
        let hooks = self.state.read(|app| app.loaded().map(|it| it.hooks.clone()).unwrap_or_default());
        DryRun { failure, if_failed, hooks, ..self.into_runs() }
    }

    /// The runs so far. A hook that waits may do more than it has shown.
    pub(crate) fn into_runs(self) -> DryRun {
        let DryRunPerformer { parts, mut result, .. } = self.performer;
        let incomplete = result.runs.iter().filter(|it| it.waiting.is_some());
        result.guarded_writes.extend(incomplete.map(|it| GuardedWrite::without_preview(&it.hook, &it.trigger)));
        preview::withhold_provisional(&parts.packages, &mut result.runs);
        let Computed { values, settings, .. } = parts.packages.documents();
        DryRun { values, settings, ..result }
    }
}

/// What the hooks of a rollback would do.
pub(crate) async fn of_rollback(
    env: &Environment,
    app: &App,
    target: &Record,
    last: Option<&Record>,
) -> Result<DryRun, Failure> {
    if !has_revision_hooks(app) {
        return Ok(DryRun::default());
    }
    let mut input = ApplicationInput::clone(&app.intent().input).for_preview();
    input.requests.rollback_to = Some(target.revision);
    Ok(Box::pin(DryRunLoop::beside(env, app, input)?.run_rollback_hooks(target, last)).await)
}

impl DryRunPerformer {
    pub(super) async fn answer_for_hooks(
        &mut self,
        effect: Work,
        intent: Intent,
        state: &Changes,
    ) -> Result<Option<Answer>, Answer> {
        if matches!(effect, Work::Rollback { .. }) {
            let load =
                |app: &App| app.loaded().is_none().then(|| Answer::NeedsPackage(intent.input.version().to_owned()));
            return Ok(state.read(load));
        }
        Box::pin(self.answer(effect, intent, state)).await
    }
}
