//! Writes the stack of a failed run to its log, with source lines if the component has a table of them.
//!
//! The table is a custom section of text. Each line is `FUNCTION_INDEX OFFSET_IN_FUNCTION`, followed by the name and the
//! `FILE:LINE` of each source function at that instruction, innermost first, all separated by tabs.

use std::collections::HashMap;

use barbless_package::run::{Clock, LogLevel, RunEnd};
use wasmtime::{FrameInfo, WasmBacktrace};

use crate::capability::log::Log;
use crate::component::Component;
use crate::outcome::demangled;
use crate::text::shown;

/// The name of the custom section.
pub const SECTION: &str = "barbless:lines";
/// A larger table is ignored.
pub const TABLE_BYTES: usize = 1 << 20;
/// The log line before the frames of a run that a time limit stopped. They differ in each replay.
pub const STOPPED_AT: &str = "the hook was stopped at:";
/// Frames that are captured and shown.
pub(crate) const FRAMES_MAX: usize = 100;

const FAILED_AT: &str = "the hook failed at:";
const LOCATION_BYTES: usize = 256;

/// Logs the stack. Source lines also replace the backtrace of a trap.
pub(crate) fn record(error: &wasmtime::Error, component: &Component, end: &mut RunEnd, log: &Log) {
    let Some(stack) = error.downcast_ref::<WasmBacktrace>().map(WasmBacktrace::frames) else { return };
    let mut frames = source_frames(stack, component.source_lines());
    let heading = match end {
        RunEnd::TimedOut { clock: Clock::Cpu, .. } => {
            // The functions of an interpreter say nothing about its script.
            if frames.is_empty() && component.script().is_empty() {
                frames.extend(stack.iter().filter_map(FrameInfo::func_name).map(demangled));
            }
            STOPPED_AT
        }
        RunEnd::TimedOut { .. } => STOPPED_AT,
        RunEnd::Trap { backtrace, .. } if !frames.is_empty() => {
            backtrace.clone_from(&frames);
            FAILED_AT
        }
        _ => FAILED_AT,
    };
    if !frames.is_empty() {
        log.write(LogLevel::Error, heading, &[]);
        frames.iter().for_each(|frame| log.write(LogLevel::Error, &format!("  {frame}"), &[]));
    }
}

fn source_frames(stack: &[FrameInfo], table: &str) -> Vec<String> {
    let table: HashMap<&str, &str> = table.lines().filter_map(|line| line.split_once('\t')).collect();
    let entries = stack
        .iter()
        .filter_map(|frame| table.get(format!("{} {}", frame.func_index(), frame.func_offset()?).as_str()).copied());
    let frames = entries.flat_map(|entry| {
        let mut fields = entry.split('\t');
        std::iter::from_fn(move || {
            Some(format!("{} ({})", demangled(fields.next()?), shown(fields.next()?, LOCATION_BYTES)))
        })
    });
    frames.take(FRAMES_MAX).collect()
}
