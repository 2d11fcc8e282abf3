//! The status of an application that has `spec.dependsOn`.

use super::{Activity, Status, StatusCondition, Summary, shorten};
use crate::pipeline::App;
use barbless_package::reason::Code;

/// Adds the condition `DependenciesReady`. The rest of the status changes only while an installation or upgrade waits.
pub(super) fn mark(status: &mut Status, app: &App) {
    let facts = app.facts();
    let Some(unready) = app.unready_dependencies().filter(|_| !app.is_removing()) else { return };
    let kind = Code::DependenciesReady.as_str();
    let condition = |holds: &str, reason: &str, message: &str| StatusCondition {
        kind: kind.to_owned(),
        status: holds.to_owned(),
        reason: reason.to_owned(),
        message: message.to_owned(),
    };
    let failures = Vec::from_iter(unready.iter().filter_map(|it| it.failure()));
    let Some(first) = failures.first() else { return status.conditions.push(condition("True", kind, "")) };
    let mut message = Vec::from_iter(failures.iter().map(|it| it.message.as_str())).join("; ");
    shorten(&mut message);
    status.conditions.push(condition("False", &first.reason, &message));
    if !app.is_waiting_for_dependencies() {
        return;
    }
    let (state, operation) = if facts.is_intact() { ("Updating", "upgrade") } else { ("Pending", "installation") };
    status.summary = Summary {
        state: state.to_owned(),
        message: format!("the {operation} waits: {message}"),
        tip: first.hint.clone().unwrap_or_default(),
    };
    let reason = first.reason.clone();
    status.activity =
        if unready.iter().all(|it| it.is_valid()) { Activity::Reconciling(reason) } else { Activity::Stalled(reason) };
}
