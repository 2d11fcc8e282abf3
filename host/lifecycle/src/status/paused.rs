//! The status of a paused application.

use super::{Activity, Status, StatusCondition, Summary};
use crate::pipeline::App;
use barbless_package::reason::Code;

/// It is Current only if the spec runs, and nothing else is wrong.
pub(super) fn mark(status: &mut Status, app: &App) {
    if !app.is_paused() {
        return;
    }
    let reason = Code::Paused.as_str();
    let message = match app.changes().unfinished() {
        _ if app.is_removing() => "the deletion waits, because the application is paused",
        Some(_) => "a change waits, because the application is paused",
        None => "the application is paused",
    };
    status.conditions.retain(|it| it.kind != "Managed");
    status.conditions.extend([("Managed", "False"), ("Paused", "True")].map(|(kind, holds)| StatusCondition {
        kind: kind.to_owned(),
        status: holds.to_owned(),
        reason: reason.to_owned(),
        message: message.to_owned(),
    }));
    let state = if app.is_removing() { "Deleting" } else { "Paused" };
    let tip = "to continue, remove spec.paused".to_owned();
    status.summary = Summary { state: state.to_owned(), message: message.to_owned(), tip };
    if !app.has_applied_spec() {
        status.activity = Activity::Stalled(reason.to_owned());
    }
}
