//! Names the change, request or scheduled time that a run is a part of.

use serde_json::json;

use super::actions::Requests;
use super::change::ChangeState;
use super::schedules::Schedules;
use barbless_package::hook::{Stage, Trigger};
use barbless_package::identity::ApplicationId;
use barbless_package::run::facts::RunTask;
use barbless_release::application::change::{parse_time, short_digest};

pub(super) fn of(
    hook: &str,
    trigger: &Trigger,
    application: &ApplicationId,
    actions: &Requests,
    schedules: &Schedules,
    changes: &ChangeState,
) -> Option<RunTask> {
    let (id, start) = match trigger {
        Trigger::Action(call) => (call.id.clone(), actions.start_time(&call.id)?),
        Trigger::Schedule(name) => {
            let due = schedules.due_time(hook, name)?;
            (short_digest(&json!([application.to_string(), hook, name, due.0 / 1000])), due)
        }
        Trigger::Lifecycle(stage) => {
            let change = changes.log().current.as_ref()?;
            // A later revision, such as one for new values of a hook, must not pass for the change before it.
            let is_later = *stage == Stage::BeforeApply && change.phase.is_result();
            let id =
                if is_later { short_digest(&json!([change.id, changes.base_revision()])) } else { change.id.clone() };
            (id, parse_time(&change.start_time)?)
        }
        Trigger::Events(_)
        | Trigger::Object { .. }
        | Trigger::Readiness
        | Trigger::Synchronization(_)
        | Trigger::Review(_) => return None,
    };
    RunTask::of(trigger, &id, start)
}
