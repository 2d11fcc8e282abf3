//! The status of an application or a module whose change waits for the end of maintenance mode.

use super::{Activity, Status, Summary};
use crate::pipeline::App;
use barbless_package::reason::Code;

/// It is not Current while its objects are those of an earlier spec.
pub(super) fn mark(status: &mut Status, app: &App) {
    let reason = Code::InMaintenance.as_str();
    let is_request_waiting = app.changes().unfinished().is_some_and(|it| it.reason.as_deref() == Some(reason));
    // A renewal, and any change of a module, has no request.
    let is_render_waiting = app.facts().is_withheld()
        && app.input().is_some_and(|it| it.is_in_maintenance())
        && app.changes().unfinished().is_none()
        && !app.is_removing()
        && !matches!(status.activity, Activity::Stalled(_));
    if !is_request_waiting && !is_render_waiting {
        return;
    }
    let place = if app.id().is_module() { " from its ModuleConfig" } else { "" };
    status.summary = Summary {
        state: "Updating".to_owned(),
        message: format!("a change waits, because the {} is in maintenance", app.id().noun()),
        tip: format!("to apply it, remove spec.maintenance{place}"),
    };
    status.activity = Activity::Stalled(reason.to_owned());
}
