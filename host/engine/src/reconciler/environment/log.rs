//! What happens to an application, as log lines.
//!
//! What a hook wrote is masked like the rest of its record, and stands under the keys `msg` and `fields` only: a guest
//! cannot forge another key, or a line.

use std::cell::LazyCell;

use barbless_domain::identity::ApplicationId;
use barbless_domain::metrics::result_of;
use barbless_domain::run::{LogLevel, RunRecord};
use tracing::Level;

use crate::progress::Notice;
use crate::run_store::shown;

/// Target of the lines of the host about an application.
pub(crate) const APPLICATION: &str = "barbless::application";
/// Target of the lines that hooks write.
const HOOK: &str = "barbless::hook";

/// Logs a notice.
pub(crate) fn notice(application: &ApplicationId, notice: &Notice) {
    match notice {
        Notice::Ended { what, ms, outcome } => {
            tracing::debug!(target: APPLICATION, %application, duration_ms = ms, "{}", one_line(&format!("{what}: {outcome}")));
        }
        Notice::Failed { what, failure } => {
            tracing::warn!(target: APPLICATION, %application, error.code = failure.reason, error.message = failure.message,
                hint = failure.hint.as_deref(), "{} failed", one_line(what));
        }
        Notice::Ran(record) => run(record),
        Notice::Began { .. } | Notice::Progress { .. } | Notice::Status(_) => {}
    }
}

fn run(record: &RunRecord) {
    let RunRecord { application, hook, id: run_id, attempt, .. } = record;
    let (package, binding) = (&record.input.instance.package_name, record.trigger.as_str());
    tracing::Span::current().record("faas.invocation_id", tracing::field::display(run_id));
    // Looked for only if a line passes the filter.
    let secrets = LazyCell::new(|| shown::secrets_of(record, false));
    for line in &record.log {
        let fields = || {
            let pairs: Vec<_> = line.fields.iter().map(|(name, value)| format!("{name}={value}")).collect();
            (!pairs.is_empty()).then(|| secrets.mask_text(&pairs.join(" ")))
        };
        // The level of an event is a constant.
        macro_rules! at {
            ($level:expr) => {
                tracing::event!(target: HOOK, $level, application, package, hook, binding, run_id, source = "hook",
                    fields = fields(), "{}", one_line(&secrets.mask_text(&line.message)))
            };
        }
        match line.level {
            LogLevel::Debug => at!(Level::DEBUG),
            LogLevel::Info => at!(Level::INFO),
            LogLevel::Warn => at!(Level::WARN),
            LogLevel::Error => at!(Level::ERROR),
        }
    }
    tracing::info!(target: APPLICATION, application, package, hook, binding, run_id, attempt, result = result_of(&record.end),
        operations = record.operations.len(), duration_us = record.usage.wall_us, "hook ran");
}

fn one_line(text: &str) -> String {
    text.replace(char::is_control, " ")
}
