//! The status of an application whose change waits for the end of maintenance mode.

use super::{Activity, Status, Summary};
use crate::pipeline::App;
use barbless_package::reason::Code;

/// It is not Current while its objects are those of an earlier spec.
pub(super) fn mark(status: &mut Status, app: &App) {
    let reason = Code::InMaintenance.as_str();
    if app.id().is_module() || app.changes().unfinished().is_none_or(|it| it.reason.as_deref() != Some(reason)) {
        return;
    }
    status.summary = Summary {
        state: "Updating".to_owned(),
        message: "a change waits, because the application is in maintenance".to_owned(),
        tip: "to apply it, remove spec.maintenance".to_owned(),
    };
    status.activity = Activity::Stalled(reason.to_owned());
}
