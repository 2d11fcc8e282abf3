//! Reads from the release records whether a rollback holds, and what it has restored.

use std::sync::Arc;

use barbless_cluster::Record;
use barbless_lifecycle::event::Answer;
use barbless_package::reason::Code;
use barbless_release::application::Intent;
use barbless_release::application::hold::{self, RestoredInputs};
use barbless_release::release::ReleaseStatus;

use crate::reconciler::environment::Environment;
use crate::reconciler::records;

/// The deployed revision, if its rollback holds and no change has tried to replace it.
pub(crate) fn held<'a>(intent: &Intent, history: &'a [Record]) -> Option<&'a Record> {
    let holds = |it: &Record| it.set_aside.is_some() && it.identity().is_some_and(|it| hold::is_in_force(&it, intent));
    history.iter().rev().take_while(|it| holds(it)).find(|it| it.status == ReleaseStatus::Deployed)
}

/// The inputs that replace those of the spec. `None` if no rollback holds, or its objects stay frozen.
pub(crate) async fn restored(env: &Environment, intent: &Intent, history: &[Record]) -> Option<Answer> {
    let record = held(intent, history).filter(|it| it.is_authentic() && !env.id.is_module())?;
    let (name, version) = &record.package;
    let inputs = RestoredInputs::of(version, &record.settings, record.identity()?)?;
    let can_run = match env.instance.bundles.fetch(version).await {
        Ok(source) => {
            // A version whose requirements are not met would be suspended, which uninstalls it.
            let platform = env.services.platform.borrow().clone().seen_by(name);
            source.digest() == inputs.change.package
                && source.manifest().is_ok_and(|it| it.requirements.unmet(&platform).is_empty())
        }
        // Any other failure is reported and retried by the load that follows.
        Err(failure) => failure.reason != Code::VersionNotFound,
    };
    env.instance.redactor.add_record(record, None);
    can_run.then(|| Answer::Restored(Arc::new(inputs)))
}

/// Replaces the failure to get the version of the spec, if a rollback has replaced that version.
pub(crate) async fn unless_restored(env: &Environment, intent: &Intent, answer: Answer) -> Answer {
    if !intent.looks_for_hold() || answer.failure().is_none() {
        return answer;
    }
    let Ok(history) = Box::pin(records::history(env, intent)).await else { return answer };
    Box::pin(restored(env, intent, &history)).await.unwrap_or(answer)
}
