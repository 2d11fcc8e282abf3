//! The deletion of an application whose package cannot be loaded, and whose delete hooks therefore cannot run.

use super::{DeletionStep, Extent, Facts, Inputs, Lifecycle, Removal, Task};
use barbless_package::failure::Failure;
use barbless_package::limits::{REMOVAL_LOAD_ATTEMPTS, TERMINATING_HOOK_ATTEMPTS};
use barbless_package::reason::Code;
use barbless_package::request::SKIP_DELETE_HOOKS;
use barbless_release::release::uninstall_work::UninstallWork;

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

impl Removal {
    fn work(&self) -> Option<UninstallWork> {
        if let Extent::Uninstall(work) = self.extent()? { work } else { None }
    }

    fn needs_no_package(&self, inputs: &Inputs) -> bool {
        self.work() == Some(UninstallWork::Nothing) || inputs.skips_delete_hooks()
    }

    /// The warning that an installed application is deleted without its package, unless nothing is lost or the user asked for it.
    pub(in crate::pipeline) fn warning(&self, inputs: &Inputs, facts: &Facts) -> Option<Failure> {
        let why = self.without_package.as_ref().filter(|_| facts.is_installed() && !self.needs_no_package(inputs))?;
        let message = format!("delete hooks do not run and orphan resources stay: {}: {}", why.reason, why.message);
        Some(Code::DeleteHooksNotRun.failure(message))
    }

    /// Takes the failure of a task, and returns whether the deletion continues without the package. If it waits instead,
    /// `failure` gets a hint.
    pub(in crate::pipeline) fn give_up_package(
        &mut self,
        task: &Task,
        failure: &mut Failure,
        inputs: &Inputs,
        facts: &Facts,
        lifecycle: &mut Lifecycle,
    ) -> bool {
        let gives_up = self.has_begun()
            && task.loads()
            && (self.needs_no_package(inputs) || self.has_waited_enough(task, failure, facts, lifecycle));
        if gives_up {
            *self.without_package = Some(failure.clone());
            lifecycle.drop_waiting(|task| !matches!(task, Task::Remove { .. }));
        }
        gives_up
    }

    fn has_waited_enough(&self, task: &Task, failure: &mut Failure, facts: &Facts, lifecycle: &Lifecycle) -> bool {
        let attempts = lifecycle.attempt();
        // Kubernetes deletes the objects in any case, and the namespace waits for the finalizer.
        if failure.reason == NAMESPACE_TERMINATING {
            return !facts.is_installed() || attempts >= TERMINATING_HOOK_ATTEMPTS;
        }
        // Neither an outage nor a typo in a grant or a key may skip a backup hook. This includes suspended applications: after a
        // restart, their status is that of any other deletion.
        let is_hook_step = |task: &Task| matches!(task, Task::Remove { step, .. } if *step <= DeletionStep::AfterHooks);
        let may_have_hooks = self.work().is_none_or(|it| it == UninstallWork::DeleteHooks);
        if facts.is_installed() && may_have_hooks && lifecycle.has(is_hook_step) {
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
                Task::Deploy { .. } => facts.version().is_none() && NOT_IN_CATALOGUE.contains(&failure.reason.as_str()),
                _ => failure.retry_after_ms.is_none(),
            }
    }
}
