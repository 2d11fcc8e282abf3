//! The status of a frozen application or module.

use super::{Activity, Status, StatusCondition, Summary, shorten};
use barbless_package::failure::Failure;

/// `Installed` stays as it is, so a frozen package still meets the requirements of others.
pub(super) fn mark(status: &mut Status, why: &Failure) {
    let mut message = why.message.clone();
    shorten(&mut message);
    let conditions = [("Ready", "False"), ("Managed", "False"), ("Frozen", "True")];
    status.conditions.retain(|it| conditions.iter().all(|(kind, _)| it.kind != *kind));
    status.conditions.extend(conditions.map(|(kind, holds)| StatusCondition {
        kind: kind.to_owned(),
        status: holds.to_owned(),
        reason: why.reason.clone(),
        message: message.clone(),
    }));
    status.summary = Summary { state: "Frozen".to_owned(), message, tip: why.hint.clone().unwrap_or_default() };
    status.activity = Activity::Stalled(why.reason.clone());
}
