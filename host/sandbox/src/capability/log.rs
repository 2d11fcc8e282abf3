//! `log`: log lines, truncated at their limits, and the report of a panic.

use std::sync::Arc;

use barbless_package::limits::{GuestLimits, Limit};
use barbless_package::run::{LogLevel, LogLine, Panic};
use wasmtime::Result;
use wasmtime::component::HasSelf;

use super::Capability;
use crate::contract::barbless::hooks::log;
use crate::state::State;
use crate::text::{CUT, safe, shown};

/// Bytes of a panic message.
const PANIC_BYTES: usize = 4096;
/// Bytes of the place of a panic.
const LOCATION_BYTES: usize = 512;
/// Bytes that a log line counts for beside its text, so that empty lines are bounded too.
const LINE_OVERHEAD: u64 = 32;
/// Fields of a log line.
const FIELDS_MAX: usize = 64;

pub(super) const CAPABILITY: Capability = Capability {
    link: |linker| log::add_to_linker::<State, HasSelf<State>>(linker, |state| state),
    record: |state, outcome| outcome.log = state.take_log(),
};

impl log::Host for State {
    fn write(&mut self, level: log::Level, message: String, fields: Vec<(String, String)>) -> Result<()> {
        self.count()?;
        let level = match level {
            log::Level::Debug => LogLevel::Debug,
            log::Level::Info => LogLevel::Info,
            log::Level::Warn => LogLevel::Warn,
            log::Level::Error => LogLevel::Error,
        };
        // An interpreter sends a stack trace as one message. Other components have stored runs, whose logs must replay.
        if level == LogLevel::Error && fields.is_empty() && !self.script.is_empty() && message.contains('\n') {
            message.lines().for_each(|line| self.log.write(level, line, &[]));
        } else {
            self.log.write(level, &message, &fields);
        }
        Ok(())
    }

    fn report_panic(&mut self, message: String, location: String) -> Result<()> {
        self.count()?;
        // The first panic is the cause; one in a destructor or in the hook of another is not.
        if self.panic.is_none() {
            self.panic =
                Some(Panic { message: shown(&message, PANIC_BYTES), location: shown(&location, LOCATION_BYTES) });
        }
        Ok(())
    }
}

impl State {
    /// Takes all log lines, those that standard streams began included.
    pub(crate) fn take_log(&self) -> Vec<LogLine> {
        self.flush_streams();
        self.log.take()
    }

    /// Logs the unfinished lines of the standard streams.
    pub(crate) fn flush_streams(&self) {
        if let Some(wasi) = &self.wasi {
            wasi.flush();
        }
    }
}

/// Log lines of a call. Shared with the standard streams of WASI.
#[derive(Debug, Clone)]
pub(crate) struct Log(Arc<std::sync::Mutex<Lines>>);

#[derive(Debug)]
struct Lines {
    lines: Vec<LogLine>,
    left: u64,
    line_max: usize,
    /// Lines that found no room.
    dropped: u64,
}

impl Log {
    pub(crate) fn new(limits: &GuestLimits) -> Self {
        Self(Arc::new(std::sync::Mutex::new(Lines {
            lines: Vec::new(),
            left: limits.log_bytes,
            line_max: usize::try_from(limits.log_line_bytes).unwrap_or(usize::MAX),
            dropped: 0,
        })))
    }

    fn lines(&self) -> std::sync::MutexGuard<'_, Lines> {
        // Nothing in here panics while it holds the lock; and lines are only lines.
        self.0.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    /// Adds a line; what exceeds the limits is cut, and the cut is noted.
    pub(crate) fn write(&self, level: LogLevel, message: &str, fields: &[(String, String)]) {
        let mut lines = self.lines();
        if lines.left < LINE_OVERHEAD {
            lines.dropped += 1;
            return;
        }
        lines.left -= LINE_OVERHEAD;
        let room = |lines: &Lines, used: usize| {
            lines.line_max.saturating_sub(used).min(usize::try_from(lines.left).unwrap_or(usize::MAX))
        };
        let (message, mut cut) = safe(message, room(&lines, 0));
        let mut used = message.len();
        lines.left = lines.left.saturating_sub(message.len() as u64);
        let mut kept = Vec::new();
        for (key, value) in fields.iter().take(FIELDS_MAX) {
            if cut {
                break;
            }
            let (key, key_cut) = safe(key, room(&lines, used).min(256));
            let (value, value_cut) = safe(value, room(&lines, used + key.len()));
            used += key.len() + value.len();
            lines.left = lines.left.saturating_sub((key.len() + value.len()) as u64 + LINE_OVERHEAD);
            cut = key_cut || value_cut;
            kept.push((key, value));
        }
        if kept.len() < fields.len() {
            kept.push((CUT.to_owned(), format!("{} fields", fields.len() - kept.len())));
        }
        lines.lines.push(LogLine { level, message, fields: kept });
    }

    /// Takes all lines.
    pub(crate) fn take(&self) -> Vec<LogLine> {
        let mut lines = self.lines();
        let dropped = std::mem::take(&mut lines.dropped);
        let mut all = std::mem::take(&mut lines.lines);
        if dropped > 0 {
            let message =
                format!("the log of this run is full ({}): {dropped} more lines were dropped", Limit::LogSize);
            all.push(LogLine { level: LogLevel::Warn, message, fields: Vec::new() });
        }
        all
    }

    /// Bytes of one line.
    pub(crate) fn line_max(&self) -> usize {
        self.lines().line_max
    }
}
