//! What happens to an application, as log lines.
//!
//! What a hook wrote is masked like the rest of its record, and stands under the keys `msg` and `fields` only: a guest
//! cannot forge another key, or a line.

use std::cell::LazyCell;
use std::sync::Mutex;

use barbless_package::identity::ApplicationId;
use barbless_package::run::metrics::result_of;
use barbless_package::run::{LogLevel, RunRecord};
use tracing::Level;

use super::locked;
use super::meter::UsageMeter;
use crate::progress::Notice;
use crate::run_store::shown;

/// Target of the lines of the host about an application.
pub(crate) const APPLICATION: &str = "barbless::application";
/// Target of the lines that hooks write.
const HOOK: &str = "barbless::hook";

/// Logs a notice.
pub(crate) fn notice(application: &ApplicationId, notice: &Notice, meter: &Mutex<UsageMeter>) {
    match notice {
        Notice::Ended { what, ms, outcome } => {
            tracing::debug!(target: APPLICATION, %application, duration_ms = ms, "{}", one_line(&format!("{what}: {outcome}")));
        }
        Notice::Failed { what, failure } => {
            tracing::warn!(target: APPLICATION, %application, error.code = failure.reason, error.message = failure.message,
                hint = failure.hint.as_deref(), "{} failed", one_line(what));
        }
        Notice::Ran(record) => run(record, meter),
        Notice::Began { .. } | Notice::Progress { .. } | Notice::Status(_) => {}
    }
}

fn is_logged(level: LogLevel) -> bool {
    match level {
        LogLevel::Debug => tracing::event_enabled!(target: HOOK, Level::DEBUG),
        LogLevel::Info => tracing::event_enabled!(target: HOOK, Level::INFO),
        LogLevel::Warn => tracing::event_enabled!(target: HOOK, Level::WARN),
        LogLevel::Error => tracing::event_enabled!(target: HOOK, Level::ERROR),
    }
}

fn run(record: &RunRecord, meter: &Mutex<UsageMeter>) {
    let RunRecord { application, hook, id: run_id, attempt, .. } = record;
    let (package, binding) = (&record.input.instance.package_name, record.trigger.as_str());
    tracing::Span::current().record("faas.invocation_id", tracing::field::display(run_id));
    // Looked for only if a line passes the filter.
    let secrets = LazyCell::new(|| shown::secrets_of(record, false));
    let lines = Vec::from_iter(record.log.iter().filter(|it| is_logged(it.level)));
    let (admitted, dropped) = lines.split_at(locked(meter).charge(record, &lines));
    for line in admitted {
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
    if !dropped.is_empty() {
        tracing::warn!(target: APPLICATION, application, hook, run_id, dropped_lines = dropped.len(),
            "log lines exceed limits.logSizePerMinute; the run record has them");
    }
    tracing::info!(target: APPLICATION, application, package, hook, binding, run_id, attempt, result = result_of(&record.end),
        operations = record.operations.len(), duration_us = record.usage.wall_us, "hook ran");
}

fn one_line(text: &str) -> String {
    text.replace(char::is_control, " ")
}
