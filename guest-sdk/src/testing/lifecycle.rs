//! Tests of hooks that read the release, a plan, a failure or an action.

use serde_json::Value;

use super::state::State;
use super::{Outcome, TestContext};
use crate::patch_collector::ObjectRef;
use crate::task::TaskIdentity;
use crate::{
    ActionCall, Cause, ChangeType, Error, ObjectChange, Plan, Release, ReleaseAction, Result, RevisionFailure,
};

/// A test keeps an output in the values, under this prefix.
pub(crate) const OUTPUT_PREFIX: &str = "barbless:output:";

impl TestContext {
    /// A change that has not been applied. The default is an installation.
    #[must_use]
    pub fn release(mut self, action: ReleaseAction, previous_version: Option<&str>) -> Self {
        self.state.release = Some(unapplied(action, previous_version));
        self
    }

    /// A `before_apply` run. The revision is 1 for an installation, and otherwise 2.
    #[must_use]
    pub fn plan(mut self, action: ReleaseAction, changes: &[(ChangeType, ObjectRef)]) -> Self {
        let changes = changes.iter().cloned().map(|(change, ObjectRef { wit })| ObjectChange {
            change,
            api_version: wit.api_version,
            kind: wit.kind,
            namespace: wit.namespace,
            name: wit.name,
        });
        self.state.plan = Some(Plan {
            action,
            revision: if action == ReleaseAction::Install { 1 } else { 2 },
            version: self.state.instance.package_version.clone(),
            changes: changes.collect(),
        });
        self.cause(Cause::BeforeApply)
    }

    /// An `on_failure` run for revision 1.
    #[must_use]
    pub fn failure(mut self, reason: &str, message: &str) -> Self {
        self.state.failure = Some(RevisionFailure {
            revision: 1,
            version: self.state.instance.package_version.clone(),
            reason: reason.to_owned(),
            message: message.to_owned(),
        });
        self.cause(Cause::OnFailure)
    }

    /// The run of an action, whose ID and user are `test`. The schema is not applied; `barbless test` does that.
    #[must_use]
    pub fn action(self, name: &str, parameters: &Value) -> Self {
        self.cause(Cause::Action(ActionCall {
            name: name.to_owned(),
            id: "test".to_owned(),
            user: "test".to_owned(),
            parameters: parameters.to_string(),
        }))
    }

    /// The ID of the run's task. The default is that of the action, or `test`.
    #[must_use]
    pub fn task(mut self, id: &str) -> Self {
        self.state.task = Some(TaskIdentity { id: id.to_owned(), start_unix_ms: self.state.now_unix_ms });
        self
    }

    pub(super) fn default_task(&mut self) {
        let has_none = matches!(
            self.trigger,
            Cause::AfterRender | Cause::Events(_) | Cause::Synchronization(_) | Cause::Readiness
        );
        let id = if let Cause::Action(call) = &self.trigger { &call.id } else { "test" };
        self.state
            .task
            .get_or_insert_with(|| TaskIdentity { id: id.to_owned(), start_unix_ms: self.state.now_unix_ms });
        self.state.task.take_if(|_| has_none || self.state.instance.is_module);
    }

    pub(super) fn default_release(&mut self) {
        let knows_release =
            matches!(self.trigger, Cause::OnStartup | Cause::BeforeHelm | Cause::BeforeApply | Cause::AfterHelm);
        if knows_release && !self.state.instance.is_module {
            let action = self.state.plan.as_ref().map_or(ReleaseAction::Install, |it| it.action);
            self.state.release.get_or_insert_with(|| unapplied(action, None));
        }
    }
}

impl Outcome {
    /// The output of this name, if the hook has set it.
    pub fn output(&self, name: &str) -> Option<&str> {
        self.values.get(format!("{OUTPUT_PREFIX}{name}"))?.as_str()
    }
}

fn unapplied(action: ReleaseAction, previous_version: Option<&str>) -> Release {
    Release { action, applied: false, previous_version: previous_version.map(str::to_owned), previous_settings: None }
}

/// Fails where the host would refuse a change of the values.
pub(super) fn check(cause: &Cause, state: &State, values_before: &Value) -> Result<()> {
    if matches!(cause, Cause::BeforeApply | Cause::OnFailure) && state.values != *values_before {
        return Err(Error::new("HookBadOutput", "a before_apply or on_failure run cannot set values or outputs"));
    }
    Ok(())
}
