//! The deletion of an application whose package cannot be loaded, and whose delete hooks therefore cannot run.

use super::{App, DeletionStep, Task};
use crate::event::Failure;
use crate::limits::{REMOVAL_LOAD_ATTEMPTS, TERMINATING_HOOK_ATTEMPTS};
use crate::reason::Code;
use crate::release::uninstall_work::UninstallWork;
use crate::request::SKIP_DELETE_HOOKS;

/// Reasons of a fetch that was answered, with "there is no such thing".
const NOT_IN_CATALOGUE: [&str; 5] = [
    Code::BadName.as_str(),
    Code::BadVersion.as_str(),
    Code::RepositoryNotFound.as_str(),
    Code::PackageNotFound.as_str(),
    Code::VersionNotFound.as_str(),
];
/// The reason of any failure to fetch or load a package while the application's namespace is being deleted.
const NAMESPACE_TERMINATING: &str = Code::NamespaceTerminating.as_str();

impl App {
    /// Why an installed application is deleted without its package, unless nothing is lost or the user asked for it.
    pub(super) fn deleted_without_package(&self) -> Option<&Failure> {
        self.facts.removed_without_package.as_ref().filter(|_| self.facts.installed && !self.needs_no_package())
    }

    fn needs_no_package(&self) -> bool {
        self.removal.work() == Some(UninstallWork::Nothing)
            || self.input().is_some_and(|input| input.requests.skip_delete_hooks)
    }

    /// Decides whether a deletion continues without the package. If it waits instead, `failure` gets a hint.
    pub(super) fn gives_up_package(&self, task: &Task, failure: &mut Failure, attempts: u32) -> bool {
        if !self.is_removing() || !matches!(task, Task::Deploy { .. } | Task::Load { .. } | Task::Switch(_)) {
            return false;
        }
        if self.needs_no_package() {
            return true;
        }
        // Kubernetes deletes the objects in any case, and the namespace waits for the finalizer.
        if failure.reason == NAMESPACE_TERMINATING {
            return !self.facts.installed || attempts >= TERMINATING_HOOK_ATTEMPTS;
        }
        // Neither an outage nor a typo in a grant or a key may skip a backup hook. This includes suspended applications: after a
        // restart, their status is that of any other deletion.
        let is_hook_step = |task: &Task| matches!(task, Task::Remove { step, .. } if *step <= DeletionStep::AfterHooks);
        let may_have_hooks = self.removal.work().is_none_or(|it| it == UninstallWork::DeleteHooks);
        if self.facts.installed && may_have_hooks && self.lifecycle.iter().any(|it| is_hook_step(&it.task)) {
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
