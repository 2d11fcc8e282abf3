//! Keeps what lifecycle runs are told about the release.

use barbless_cluster::Record;
use barbless_package::package::Package;
use barbless_package::values::digest;
use barbless_release::release::ReleaseStatus;
use barbless_release::release::transition::{AppliedState, Transition, without_masked};
use serde_json::Value;

use crate::redaction::Redactor;

/// The transition that these revisions end with.
pub(super) fn of_history(redactor: &Redactor, package: &Package, history: &[Record]) -> Transition {
    let mut transition = Transition::default();
    let is_running = history.iter().any(|it| it.status == ReleaseStatus::Deployed);
    let succeeded = |it: &&Record| matches!(it.status, ReleaseStatus::Deployed | ReleaseStatus::Superseded);
    for record in history.iter().filter(|_| is_running).filter(succeeded) {
        redactor.add_paths(record.identity().map(|it| it.settings.secrets).unwrap_or_default());
        redactor.add_settings(&record.settings, Some(package));
        transition.record(
            applied(redactor, &record.package.1, &record.settings),
            record.rollback_of.is_some(),
            record.set_aside.is_some(),
        );
    }
    transition
}

/// The redactor must know these settings.
pub(crate) fn applied(redactor: &Redactor, version: &str, settings: &Value) -> AppliedState {
    let masked = redactor.secrets().mask_settings(None, Some(settings)).1.unwrap_or_default();
    let public_settings = without_masked(settings, &masked).unwrap_or_default();
    AppliedState { version: version.to_owned(), settings_digest: digest(settings), public_settings }
}
