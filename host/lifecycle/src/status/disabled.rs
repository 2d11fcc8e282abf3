//! The status of a module that is not enabled. Unlike a suspended application it is as wanted, once it is removed.

use super::{Activity, Status, StatusCondition, Summary, progress, requests, shorten};
use crate::pipeline::App;
use barbless_package::reason::Code;
use barbless_package::request::SKIP_DELETE_HOOKS;

pub(super) fn of(app: &App) -> Status {
    let (facts, present) = (app.facts(), app.is_present());
    let state = if present { "Disabling" } else { "Disabled" };
    let mut summary = Summary { state: state.to_owned(), message: app.unmet().join("; "), tip: String::new() };
    let activity = match app.lifecycle().head().and_then(|head| head.failure.as_ref()) {
        _ if !present => Activity::Current,
        _ if app.held_up_by().is_some() => {
            summary.message += &format!("; {}", progress(app));
            Activity::Reconciling(state.to_owned())
        }
        Some(failure) => {
            summary.message += &format!("; {} failed: {}: {}", progress(app), failure.reason, failure.message);
            summary.tip = format!("to remove it without its hooks, annotate the Module with {SKIP_DELETE_HOOKS}=true");
            Activity::Stalled(Code::DisablingFailed.as_str().to_owned())
        }
        None => Activity::Reconciling(state.to_owned()),
    };
    shorten(&mut summary.message);
    let conditions = ["Installed", "Ready"].map(|kind| StatusCondition {
        kind: kind.to_owned(),
        status: "False".to_owned(),
        reason: state.to_owned(),
        message: summary.message.clone(),
    });
    Status {
        observed_generation: facts.generation(),
        summary,
        conditions: conditions.into_iter().chain(requests(app)).collect(),
        activity,
        health: None,
        current_version: facts.version().map(str::to_owned).filter(|_| present),
        deletion_step: None,
        tracking: facts.tracking.clone().filter(|_| present),
    }
}
