//! From what the engine says to how a call ended. Decided by types, once, here.

use barbless_package::json::BudgetExceeded;
use barbless_package::limits::{GuestLimits, Limit};
use barbless_package::run::{Clock, HookError, Panic, RunEnd};
use rustix::io::Errno;
use wasmtime::{PoolConcurrencyLimitError, Trap, WasmBacktrace};

use crate::text::shown;

/// Frames of a back-trace without source lines that are kept. Stored runs have this many, and must replay identically.
const FRAMES_MAX: usize = 20;
/// Bytes of one frame.
const FRAME_BYTES: usize = 256;
/// Bytes of what the engine says about a trap.
const TRAP_BYTES: usize = 1024;
/// Bytes of the code, the message and the hint of a hook error.
const CODE_BYTES: usize = 128;
/// Users see it in a status; a status with all its conditions must fit into an object.
const MESSAGE_BYTES: usize = 4096;

/// Why the host ended a call. Host functions and limiters return it as error, and it comes out at the other end.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Stop {
    /// Processor time is used up.
    #[error("CPU time limit exceeded")]
    Cpu,
    /// Wall-clock time is used up.
    #[error("wall-clock time limit exceeded")]
    Wall,
    /// Memory and tables together.
    #[error("memory limit exceeded")]
    Memory,
    /// The documents that the guest has handed over.
    #[error("output memory limit exceeded")]
    Output(#[from] BudgetExceeded),
    /// Elements of tables.
    #[error("table element limit exceeded")]
    Tables,
    /// Live handles.
    #[error("handle limit exceeded")]
    Handles,
    /// Calls of the host.
    #[error("host call limit exceeded")]
    Calls,
    /// Not granted.
    #[error("denied: {0}")]
    Denied(String),
    /// Too much or malformed output.
    #[error("bad output: {0}")]
    BadOutput(String),
}

/// How a call that did not return ended.
pub(crate) fn failed(error: &wasmtime::Error, limits: &GuestLimits, panic: Option<Panic>) -> RunEnd {
    if let Some(stop) = error.downcast_ref::<Stop>() {
        return stopped(stop, limits);
    }
    if let Some(trap) = error.downcast_ref::<Trap>() {
        return match trap {
            Trap::StackOverflow => RunEnd::OutOfMemory { what: "stack".to_owned(), limit: limits.stack_bytes },
            // Only the callback of the store interrupts, and it says why; this is for the case that it cannot.
            Trap::Interrupt => stopped(&Stop::Cpu, limits),
            Trap::HostcallFuelExhausted => RunEnd::BadOutput {
                what: format!("one host call transferred more bytes than allowed ({})", Limit::CallSize),
            },
            trap => RunEnd::Trap {
                message: shown(&trap.to_string(), TRAP_BYTES),
                panic,
                backtrace: error.downcast_ref::<WasmBacktrace>().map(backtrace).unwrap_or_default(),
            },
        };
    }
    if error.is::<PoolConcurrencyLimitError>() {
        return RunEnd::HostFault { what: "no free slot for an instance".to_owned() };
    }
    if error.is::<wasmtime::OutOfMemory>() || error.downcast_ref::<Errno>() == Some(&Errno::NOMEM) {
        let what = "the host lacks address space or memory; each memory of a hook reserves 4 GiB of address space, so \
                    remove `ulimit -v` and do not set vm.overcommit_memory to 2";
        return RunEnd::HostFault { what: what.to_owned() };
    }
    if let Some(exit) = error.downcast_ref::<wasmtime_wasi::I32Exit>() {
        let message = format!("the guest called exit with status {}", exit.0);
        return RunEnd::Trap { message, panic, backtrace: Vec::new() };
    }
    let message = error.root_cause().to_string();
    // This limit of wasmtime has no type of its own. A test fails when the words change.
    if message.contains("store handle limit exceeded") {
        return stopped(&Stop::Handles, limits);
    }
    // What is left is a guest that breaks the rules of the boundary: a bad pointer, text that is not UTF-8, an unknown
    // handle.
    RunEnd::Trap {
        message: shown(&message, TRAP_BYTES),
        panic,
        backtrace: error.downcast_ref::<WasmBacktrace>().map(backtrace).unwrap_or_default(),
    }
}

fn stopped(stop: &Stop, limits: &GuestLimits) -> RunEnd {
    match stop {
        Stop::Cpu => RunEnd::TimedOut { clock: Clock::Cpu, limit_ms: limits.cpu_ms },
        Stop::Wall => RunEnd::TimedOut { clock: Clock::Wall, limit_ms: limits.wall_ms },
        Stop::Memory => RunEnd::OutOfMemory { what: "memory".to_owned(), limit: limits.memory_bytes },
        Stop::Output(exceeded) => {
            RunEnd::OutOfMemory { what: RunEnd::OUTPUT_MEMORY.to_owned(), limit: exceeded.limit as u64 }
        }
        Stop::Tables => RunEnd::OutOfMemory { what: "table".to_owned(), limit: limits.table_elements },
        Stop::Handles => RunEnd::OutOfMemory { what: "handles".to_owned(), limit: u64::from(limits.handles) },
        Stop::Calls => RunEnd::TooManyCalls { limit: limits.host_calls },
        Stop::Denied(what) => RunEnd::Denied { what: what.clone() },
        Stop::BadOutput(what) => RunEnd::BadOutput { what: what.clone() },
    }
}

fn backtrace(trace: &WasmBacktrace) -> Vec<String> {
    let frames = trace.frames().iter().take(FRAMES_MAX).map(|frame| {
        let name = frame.func_name().map_or_else(|| format!("function {}", frame.func_index()), demangled);
        match frame.module_offset() {
            Some(offset) => format!("{name} (+{offset:#x})"),
            None => name,
        }
    });
    frames.collect()
}

/// The name of a function, bounded and safe to show.
pub(crate) fn demangled(name: &str) -> String {
    // A mangled name can unfold to something much longer.
    shown(&format!("{:#}", rustc_demangle::demangle(&shown(name, FRAME_BYTES))), FRAME_BYTES)
}

/// The error that a hook returned, bounded and safe to show.
pub(crate) fn hook_error(error: crate::contract::exports::barbless::hooks::hooks::HookError) -> RunEnd {
    let code = shown(&error.code, CODE_BYTES);
    RunEnd::HookError(HookError {
        code: if code.is_empty() { "Unspecified".to_owned() } else { code },
        message: shown(&error.message, MESSAGE_BYTES),
        hint: error.hint.map(|hint| shown(&hint, MESSAGE_BYTES)),
        retry_after_ms: error.retry_after_ms,
    })
}
