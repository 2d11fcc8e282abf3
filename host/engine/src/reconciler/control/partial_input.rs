//! Completes the input that a released program sends with the fields that its types lack.

use std::time::Duration;

use barbless_domain::application::ApplicationInput;
use barbless_domain::event::Event;

use crate::reconciler::environment::Environment;

/// Pause after the object of an application could not be read.
const RETRY: Duration = Duration::from_secs(1);

/// The input of an event, if it has to be completed.
pub(super) fn of(event: &Event) -> Option<ApplicationInput> {
    match event {
        #[allow(deprecated, reason = "released programs send it")]
        Event::Observed(desired) => Some(desired.clone().into()),
        Event::Input(input) if input.observed.is_partial => Some(ApplicationInput::clone(input)),
        _ => None,
    }
}

/// Waits for the API server: acting without the live object could repeat a rotation or delete a kept release.
pub(super) async fn complete(env: &Environment, partial: ApplicationInput) -> ApplicationInput {
    loop {
        match env.cluster.live_input(&env.id).await {
            Ok(live) => return partial.completed(live),
            // Such a program has no Application, so there is nothing to add.
            Err(error) if error.code() == Some(403) && !partial.observed.is_deleting => return partial,
            Err(error) => {
                tracing::warn!(application = %env.id, error = error.chain(), "cannot read its annotations yet")
            }
        }
        tokio::time::sleep(RETRY).await;
    }
}
