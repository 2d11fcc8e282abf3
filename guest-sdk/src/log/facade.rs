//! Passes the lines of the crate `log` on to the host. Without a subscriber, `tracing` writes its events there too.

use log_facade::{LevelFilter, Log, Metadata, Record};
#[cfg(feature = "tracing")]
use tracing as _;

use super::Level;
use crate::host;

struct HostLogger;

impl Log for HostLogger {
    fn enabled(&self, _: &Metadata<'_>) -> bool {
        host::has_log()
    }

    fn log(&self, record: &Record<'_>) {
        let level = match record.level() {
            log_facade::Level::Error => Level::Error,
            log_facade::Level::Warn => Level::Warn,
            log_facade::Level::Info => Level::Info,
            log_facade::Level::Debug | log_facade::Level::Trace => Level::Debug,
        };
        if self.enabled(record.metadata()) {
            host::log(level, &record.args().to_string(), &[]);
        }
    }

    fn flush(&self) {}
}

/// Leaves a logger that a test has installed.
pub(crate) fn install() {
    if log_facade::set_logger(&HostLogger).is_ok() {
        log_facade::set_max_level(LevelFilter::Debug);
    }
}
