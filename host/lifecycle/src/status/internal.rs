//! The conditions that those of the status are derived from, under the names that Deckhouse gives them.

use super::{Condition, StatusCondition};
use crate::pipeline::App;
use barbless_package::failure::Failure;
use barbless_package::package::requirement::REQUIREMENTS_UNKNOWN;
use barbless_package::reason::Code;

/// `hook_failure` is that of the first failing hook of the hook queues.
pub(crate) fn conditions(app: &App, hook_failure: Option<&Failure>) -> Vec<StatusCondition> {
    let facts = app.facts();
    let holds = |yes: bool, otherwise: &str| if yes { Condition::True } else { Condition::no(otherwise, "") };
    let (requirements, pending) = match app.scheduling() {
        "Loading" | REQUIREMENTS_UNKNOWN => (Condition::Unknown, Condition::True),
        state if app.unmet().is_empty() => (Condition::True, Condition::no(state, "")),
        state => {
            (Condition::no(Code::RequirementsUnmet.as_str(), &app.unmet().join("; ")), holds(!app.is_removing(), state))
        }
    };
    let hooks = match hook_failure {
        Some(failure) if !matches!(facts.hooks, Condition::False { .. }) => {
            Condition::no(Code::EventHookFailed.as_str(), &failure.message)
        }
        _ => facts.hooks.clone(),
    };
    let scaled = match app.health().objects() {
        None => Condition::Unknown,
        Some(_) => app.health().unscaled().map_or(Condition::True, |it| Condition::no(it.reason, &it.message)),
    };
    let conditions = [
        ("ReadyOnFilesystem", facts.filesystem.clone()),
        ("Loaded", facts.loaded.clone()),
        (Code::RequirementsMet.as_str(), requirements),
        ("Pending", pending),
        ("Configured", facts.configured.clone()),
        ("HooksProcessed", hooks),
        ("ManifestsApplied", facts.manifests.clone()),
        ("Scaled", scaled),
        ("MaintenanceMode", holds(facts.is_maintained(), "Managed")),
    ];
    let shown = conditions.map(|(kind, condition)| {
        let (status, reason, message) = match condition {
            Condition::Unknown => ("Unknown", String::new(), String::new()),
            Condition::True => ("True", String::new(), String::new()),
            Condition::False { reason, message, .. } => ("False", reason, message),
        };
        StatusCondition { kind: kind.to_owned(), status: status.to_owned(), reason, message }
    });
    shown.into()
}
