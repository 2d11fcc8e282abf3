//! Names the change, request or scheduled time that a run is a part of.

use serde_json::json;

use super::App;
use crate::application::change::{parse_time, short_digest};
use crate::hook::{Stage, Trigger};
use crate::run::facts::RunTask;

impl App {
    pub(super) fn run_task(&self, hook: &str, trigger: &Trigger) -> Option<RunTask> {
        let (id, start) = match trigger {
            Trigger::Action(call) => (call.id.clone(), self.actions.get(&call.id)?.start),
            Trigger::Schedule(name) => {
                let due = self.schedules.due_time(hook, name)?;
                (short_digest(&json!([self.id.to_string(), hook, name, due.0 / 1000])), due)
            }
            Trigger::Lifecycle(stage) => {
                let change = self.changes().current.as_ref()?;
                // A later revision, such as one for new values of a hook, must not pass for the change before it.
                let is_later = *stage == Stage::BeforeApply && change.phase.is_result();
                let id = if is_later {
                    short_digest(&json!([change.id, self.change.base_revision]))
                } else {
                    change.id.clone()
                };
                (id, parse_time(&change.start_time)?)
            }
            Trigger::Events(_) | Trigger::Synchronization(_) | Trigger::Review(_) => return None,
        };
        RunTask::of(trigger, &id, start)
    }
}
