//! Which synchronization runs have not succeeded, so that a render may lack their values.

use std::sync::Mutex;

use barbless_release::application::Intent;
use barbless_release::release::incomplete::FailedSynchronizations;

use super::Packages;
use crate::reconciler::environment::locked;

#[derive(Default)]
pub(crate) struct Synchronizations(Mutex<FailedSynchronizations>);

impl Synchronizations {
    pub(crate) fn note_failure(&self, hook: &str, bindings: &[String]) {
        locked(&self.0).insert(hook, bindings);
    }

    pub(crate) fn note_success(&self, hook: &str, bindings: &[String]) {
        locked(&self.0).remove(hook, bindings);
    }

    pub(crate) fn first_failed_hook(&self) -> Option<String> {
        locked(&self.0).first_hook()
    }
}

impl Packages {
    /// Forgets the synchronization runs of earlier bindings.
    pub(crate) fn begin_synchronizations(&self, intent: &Intent) {
        let package = self.current();
        let hooks = package.iter().flat_map(|it| it.all_hooks()).map(|(_, it)| &it.declaration);
        *locked(&self.synchronizations.0) = FailedSynchronizations::at_start(hooks, &intent.input.requests.skip_hooks);
    }
}
