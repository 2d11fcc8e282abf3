//! The deletion of an application whose package cannot be loaded, and whose delete hooks therefore cannot run.

use super::{App, Task};
use crate::catalogue::signature::is_unverified;
use crate::event::Failure;
use crate::limits::REMOVAL_LOAD_ATTEMPTS;
use crate::reason::ExitClass;
use crate::request::SKIP_DELETE_HOOKS;

/// Reasons of a fetch that was answered, with "there is no such thing".
const NOT_IN_CATALOGUE: [&str; 5] =
    ["BadName", "BadVersion", "RepositoryNotFound", "PackageNotFound", "VersionNotFound"];

impl App {
    /// Why an installed application is deleted without its package, unless the user asked to skip the delete hooks.
    #[must_use]
    pub fn deleted_without_package(&self) -> Option<&Failure> {
        self.facts.removed_without_package.as_ref().filter(|_| self.facts.installed && !self.skips_delete_hooks())
    }

    fn skips_delete_hooks(&self) -> bool {
        self.desired.as_ref().is_some_and(|desired| desired.skip_delete_hooks)
    }

    /// Decides whether a deletion continues without the package. If it waits instead, `failure` gets a hint.
    pub(super) fn gives_up_package(&self, task: &Task, failure: &mut Failure, attempts: u32) -> bool {
        if !self.removing || !matches!(task, Task::Deploy { .. } | Task::Load { .. } | Task::Switch(_)) {
            return false;
        }
        if self.skips_delete_hooks() {
            return true;
        }
        // A typo in a grant, an approval or a key must not skip a backup hook.
        let is_denied = is_unverified(failure) || ExitClass::of(&failure.reason) == ExitClass::Denied;
        if is_denied && self.facts.installed && !self.facts.suspended {
            let known = failure.hint.take().map(|hint| format!("{hint}; ")).unwrap_or_default();
            failure.hint = Some(format!(
                "{known}the deletion waits for the package's delete hooks; to skip them, set the annotation \
                 {SKIP_DELETE_HOOKS}=true"
            ));
            return false;
        }
        // A registry may come back. A broken bundle stays broken, unless the failure says when to retry.
        attempts >= REMOVAL_LOAD_ATTEMPTS
            || match task {
                Task::Deploy { .. } => {
                    self.facts.version.is_none() && NOT_IN_CATALOGUE.contains(&failure.reason.as_str())
                }
                _ => failure.retry_after_ms.is_none(),
            }
    }
}
