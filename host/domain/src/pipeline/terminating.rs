//! A deletion inside a terminating namespace, where nothing can be created and RoleBindings vanish in any order.

use super::{App, RemoveAt, Task};
use crate::effect::Effect;
use crate::event::Failure;
use crate::limits::TERMINATING_HOOK_ATTEMPTS;
use crate::reason::Code;

impl App {
    /// Skips the delete hook that has just failed if it cannot succeed any more. Returns whether it did.
    pub(super) fn skip_hopeless_delete_hook(&mut self, task: &Task, failure: &Failure, out: &mut Vec<Effect>) -> bool {
        let attempts = self.lifecycle.head().map_or(0, |head| head.failures).saturating_add(1);
        let is_final = failure.reason == Code::Forbidden || attempts >= TERMINATING_HOOK_ATTEMPTS;
        let applies =
            self.is_namespace_terminating && is_final && matches!(task, Task::Remove { at: RemoveAt::Act(_), .. });
        let hook =
            task.stage().filter(|_| applies).and_then(|(stage, index)| self.hooks_at(stage).into_iter().nth(index));
        let Some(hook) = hook else { return false };
        let message = format!("the namespace is terminating and hook '{hook}' is skipped: {}", failure.message);
        out.push(Effect::Warn(Code::NamespaceTerminating.failure(message)));
        self.become_task(task.past_hook());
        true
    }
}
