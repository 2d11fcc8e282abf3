//! Reports the end of a request in an Event, and removes it from the store once the status has its result.

use barbless_cluster::EventType;
use barbless_lifecycle::pipeline::App;
use barbless_package::failure::Failure;
use barbless_package::hook::action::{ActionState, StoredAction};
use barbless_package::reason::Code;
use jiff::Timestamp;

use super::Parts;
use crate::reconciler::package::unrecorded;

/// A stored request that gets no further run.
pub(super) struct EndedAction {
    stored: StoredAction,
    /// `None` if it was reported long ago.
    result: Option<Result<(), Failure>>,
}

pub(super) fn ended(stored: Vec<StoredAction>, app: &App) -> Vec<EndedAction> {
    let ended = stored.into_iter().filter(|_| app.are_actions_resumed()).filter_map(|stored| {
        match app.action(&stored.call.id) {
            Some((_, ActionState::Ended(result))) => Some(EndedAction { stored, result: Some(result.clone()) }),
            Some(_) => None,
            None => Some(EndedAction { stored, result: None }),
        }
    });
    ended.collect()
}

pub(super) async fn report(Parts { env, packages, .. }: &Parts, ended: Vec<EndedAction>) {
    for EndedAction { stored: StoredAction { call, application_uid, .. }, result } in ended {
        let subject = format!("the action '{}' ({}) of {}", call.name, call.id, call.user);
        match result {
            Some(Ok(())) => {
                let reason = Code::ActionSucceeded.as_str();
                let message = format!("{subject} has succeeded");
                env.cluster
                    .event(&env.id, &application_uid, EventType::Normal, reason, &message, Timestamp::now())
                    .await;
            }
            Some(Err(it)) => {
                env.warn(Code::ActionFailed.failure(format!("{subject} has failed with {}: {}", it.reason, it.message)))
                    .await
            }
            None => {}
        }
        unrecorded::actions::remove(packages, &call.id);
        Box::pin(unrecorded::save(packages)).await;
    }
}
