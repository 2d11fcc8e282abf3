//! The part of a controller's run that the host does itself: its finalizer, and what the next run learns of a failure.

use barbless_domain::controller::{ControllerBinding, ObjectKey, ObjectStep};
use barbless_domain::event::{Answer, Failure};
use barbless_domain::hook::Trigger;
use barbless_domain::identity::ObjectRef;
use barbless_domain::operation::{Operation, OperationResult};
use barbless_domain::pipeline::NOT_SYNCHRONISED;
use barbless_domain::reason::Code;
use barbless_domain::run::facts::RunFailure;
use barbless_domain::run::{RunEnd, RunInput, RunOutcome, RunRecord, SnapshotState, Usage};

use super::data_loss::OperationRules;
use super::settlement::{ReturnedRun, settle};
use super::{HookRunner, ValueStorage};
use crate::reconciler::environment::stop::Stop;
use crate::reconciler::package::LoadedPackage;

pub(crate) mod uninstall;

/// A run for one object.
pub(super) struct ObjectRun<'a> {
    runner: &'a HookRunner,
    package: &'a LoadedPackage,
    hook: &'a str,
    controller: &'a ControllerBinding,
    target: ObjectRef,
    rules: &'a OperationRules,
    stop: &'a Stop,
    pub(super) last_failure: Option<RunFailure>,
}

impl<'a> ObjectRun<'a> {
    /// `None` for any other run.
    pub(super) fn begin(
        runner: &'a HookRunner,
        package: &'a LoadedPackage,
        hook: &'a str,
        trigger: &Trigger,
        rules: &'a OperationRules,
        stop: &'a Stop,
    ) -> Option<Self> {
        let declaration = package.declaration(hook)?;
        let controller = declaration.controller()?;
        let key = controller.object_of(trigger)?;
        let last_failure = runner.bindings.with_objects(hook, |objects, _| objects.select(&key)).flatten();
        let target = controller.target(declaration, key)?;
        Some(Self { runner, package, hook, controller, target, rules, stop, last_failure })
    }

    fn key(&self) -> ObjectKey {
        (self.target.namespace.clone(), self.target.name.clone())
    }

    /// It follows from the input, so that the hook sees the state that was decided on.
    fn step(&self, input: &RunInput) -> Result<ObjectStep, Failure> {
        let binding = &self.controller.binding;
        let Some(SnapshotState::Ready(snapshot)) = input.snapshots.get(binding) else {
            return Err(Failure::new(NOT_SYNCHRONISED, format!("the binding '{binding}' is not synchronised")));
        };
        let object = snapshot.find(&self.target.namespace, &self.target.name);
        Ok(self.controller.step(self.target.clone(), object.as_ref().map(|it| &it.projection)))
    }

    /// The answer, unless the hook has to run.
    pub(super) async fn step_without_hook(
        &self,
        input: &RunInput,
        values_changed: bool,
        is_application_deleting: bool,
    ) -> Result<Option<Answer>, Failure> {
        let step = self.step(input)?;
        let (operation, answer) = match if is_application_deleting { step.during_uninstall() } else { step } {
            ObjectStep::Reconcile | ObjectStep::CleanUp(_) => return Ok(None),
            ObjectStep::AddFinalizer(operation) => (Some(operation), Answer::HookRan { values_changed }),
            ObjectStep::Ignore => (None, Answer::HookRan { values_changed }),
            // The values of an interrupted run have to be reconciled.
            ObjectStep::Forget(operation) if values_changed => (operation, Answer::HookRan { values_changed }),
            ObjectStep::Forget(operation) => (operation, Answer::ObjectGone),
        };
        if let Some(operation) = operation {
            self.write_finalizer(operation).await?;
        }
        Ok(Some(answer))
    }

    /// Keeps the failure of the hook's run, or removes the finalizer after its cleanup.
    pub(super) async fn finish(
        self,
        input: &RunInput,
        record: &RunRecord,
        result: Result<Answer, Failure>,
    ) -> Result<Answer, Failure> {
        let failure = result.as_ref().map_or_else(Some, Answer::failure).filter(|it| it.reason != Code::HookNotYet);
        let refused = record.operations.iter().find(|(_, it)| matches!(it, OperationResult::Failed { .. }));
        let failure = failure.map(|Failure { reason, message, .. }| RunFailure {
            reason: reason.clone(),
            message: message.strip_prefix(&format!("hook '{}': ", self.hook)).unwrap_or(message).to_owned(),
            operation: refused.map(|(operation, _)| operation.to_string()),
        });
        self.runner.bindings.with_objects(self.hook, |objects, _| objects.set_last_failure(&self.key(), failure));
        if let (Ok(Answer::HookRan { .. }), ObjectStep::CleanUp(operation)) = (&result, self.step(input)?) {
            self.write_finalizer(operation).await?;
        }
        result
    }

    /// It passes the same checks as an operation of the hook.
    async fn write_finalizer(&self, operation: Operation) -> Result<(), Failure> {
        let Self { runner, package, hook, rules, stop, .. } = *self;
        let outcome = RunOutcome { operations: vec![operation], ..RunOutcome::new(RunEnd::Ok, Usage::default()) };
        let returned = ReturnedRun { hook, outcome: &outcome, derived: None, action: None };
        let (_, verdict) = Box::pin(settle(runner, package, returned, rules, ValueStorage::Memory, stop)).await;
        let Err(refusal) = verdict else { return Ok(()) };
        let failure = match refusal.into_answer(&runner.env.instance.redactor.secrets()) {
            Ok(answer) => answer.failure().cloned().unwrap_or_else(|| Code::Interrupted.failure("it was interrupted")),
            Err(failure) => failure,
        };
        let cause = failure.message.strip_prefix(&format!("hook '{hook}': ")).unwrap_or(&failure.message);
        Err(Failure { message: format!("hook '{hook}': cannot write its finalizer: {cause}"), ..failure })
    }
}
