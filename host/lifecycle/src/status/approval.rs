//! The status of an operation that waits for approval.

use super::{Activity, Status, shorten};
use crate::pipeline::App;

/// Adds to a status that its operation has not begun.
pub(super) fn mark(status: &mut Status, app: &App) {
    let facts = app.facts();
    let intact = facts.is_intact() && !app.is_removing();
    if intact && !app.id().is_module() && !app.unmet().is_empty() && app.is_suspension_pending() {
        // It still runs, so the applications that require it are not suspended.
        for it in status.conditions.iter_mut().filter(|it| it.kind == "Installed") {
            (it.status, it.reason, it.message) = ("True".to_owned(), it.kind.clone(), String::new());
        }
        if app.lifecycle().head().is_none_or(|head| head.failure.is_none()) {
            "Degraded".clone_into(&mut status.summary.state);
            status.activity = Activity::Reconciling("Suspending".to_owned());
        }
    }
    if let Some(failure) = app.awaited_approval() {
        status.activity = Activity::Stalled(failure.reason.clone());
        status.summary.tip = failure.hint.clone().unwrap_or_default();
        status.summary.message = match app.unmet() {
            [] => failure.message.clone(),
            unmet => format!("{}; cause: {}", failure.message, unmet.join("; ")),
        };
        shorten(&mut status.summary.message);
    }
}
