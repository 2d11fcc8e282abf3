//! One interpreter state, in which scripts run one after the other.
//!
//! Each evaluation has its own copy of the function, its own globals and its own coroutine. All that it shares with
//! others is the read-only library of `library.lua`, behind a metatable that it cannot get at.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64};
use std::time::{Duration, Instant};

use mlua::chunk::ChunkMode;
use mlua::{Error, Function, Lua, LuaOptions, LuaString, StdLib, Table, VmState};
use serde_json::Value;

use super::{Script, answer};
use crate::engine::{Evaluation, Libraries, Limits, ScriptError};
use crate::verdict::Health;

/// Garbage that may stay after an evaluation. The memory limit counts from what is in use, so garbage would raise it.
const GARBAGE_BYTES: usize = 2 << 20;

pub(super) struct State {
    /// Calls a script and returns its last value.
    runner: Function,
    /// The metatable of the globals of every evaluation.
    library: Table,
    functions: HashMap<usize, Function>,
    clock: Arc<Clock>,
    /// Bytes in use after the last full collection.
    live_bytes: usize,
    lua: Lua,
}

/// What the callbacks share with the evaluation under way.
struct Clock {
    origin: Instant,
    /// Nanoseconds from the origin.
    deadline: AtomicU64,
    has_expired: AtomicBool,
    /// What `os.time()` says.
    now: AtomicI64,
    was_read: AtomicBool,
}

impl Clock {
    fn after(&self, duration: Duration) -> u64 {
        u64::try_from(self.origin.elapsed().saturating_add(duration).as_nanos()).unwrap_or(u64::MAX)
    }

    /// `pcall` can catch the error, but the next call, return or iteration raises it again.
    fn interrupt(&self) -> mlua::Result<VmState> {
        if self.after(Duration::ZERO) < self.deadline.load(Relaxed) {
            return Ok(VmState::Continue);
        }
        self.has_expired.store(true, Relaxed);
        Err(Error::runtime("deadline exceeded"))
    }
}

impl State {
    pub(super) fn new(libraries: Libraries) -> mlua::Result<Self> {
        let wanted = StdLib::TABLE | StdLib::STRING | StdLib::MATH | StdLib::COROUTINE | StdLib::OS;
        let lua = Lua::new_with(wanted, LuaOptions::default())?;
        lua.sandbox(true)?;
        let clock = Arc::new(Clock {
            origin: Instant::now(),
            deadline: AtomicU64::new(u64::MAX),
            has_expired: AtomicBool::new(false),
            now: AtomicI64::new(0),
            was_read: AtomicBool::new(false),
        });
        // It must not fail: errors of Rust functions live outside the memory limit, and a script could collect them.
        let read = Arc::clone(&clock);
        let now = lua.create_function(move |_, ()| {
            read.was_read.store(true, Relaxed);
            Ok(read.now.load(Relaxed) as f64)
        })?;
        let (runner, library, of_strings): (Function, Table, Option<Table>) =
            lua.load(include_str!("library.lua")).set_name("=<library>").call((libraries == Libraries::Open, now))?;
        lua.set_type_metatable::<LuaString>(of_strings);
        let watched = Arc::clone(&clock);
        lua.set_interrupt(move |_| watched.interrupt());
        Ok(Self { runner, library, functions: HashMap::new(), clock, live_bytes: lua.used_memory(), lua })
    }

    pub(super) fn run(&mut self, script: &Script, object: &Value, now: i64, limits: Limits) -> Evaluation {
        self.clock.now.store(now, Relaxed);
        let answer = self.prepare(script, object).and_then(|function| self.call(function, limits));
        let answer = if self.clock.has_expired.swap(false, Relaxed) {
            Err(ScriptError::Deadline)
        } else {
            answer.map_err(|error| explain(&error, script.libraries))
        };
        if self.lua.used_memory() > self.live_bytes + GARBAGE_BYTES {
            self.collect();
        }
        Evaluation { answer, read_clock: self.clock.was_read.swap(false, Relaxed) }
    }

    /// Collects all garbage; returns the bytes that are in use then.
    pub(super) fn collect(&mut self) -> usize {
        // Luau has no finalizers that could fail.
        let _ = self.lua.gc_collect();
        self.live_bytes = self.lua.used_memory();
        self.live_bytes
    }

    fn prepare(&mut self, script: &Script, object: &Value) -> mlua::Result<Function> {
        let loaded = match self.functions.entry(script.id) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                // Luau looks up globals while it loads: in an empty table, so that none of the real ones is captured.
                let chunk = self.lua.load(&script.bytecode).set_environment(self.lua.create_table()?);
                entry.insert(chunk.set_name("=<string>").set_mode(ChunkMode::Binary).into_function()?)
            }
        };
        let globals = self.lua.create_table_with_capacity(0, 4)?;
        globals.raw_set("obj", script.projection.apply(object))?;
        globals.raw_set("actionParams", self.lua.create_table()?)?;
        globals.raw_set("_G", &globals)?;
        globals.set_metatable(Some(self.library.clone()))?;
        // Globals set on the loaded function itself would keep the last object alive.
        let function = loaded.deep_clone()?;
        function.set_environment(globals)?;
        Ok(function)
    }

    fn call(&self, function: Function, limits: Limits) -> mlua::Result<Option<Health>> {
        let thread = self.lua.create_thread(self.runner.clone())?;
        // With a limit set mlua protects each of its calls, which would triple the cost of building `obj`.
        self.lua.set_memory_limit(self.lua.used_memory().saturating_add(limits.memory_bytes))?;
        self.clock.deadline.store(self.clock.after(limits.deadline), Relaxed);
        let returned = thread.resume::<mlua::Value>(function);
        self.lua.set_memory_limit(0)?;
        let last = returned?;
        if !thread.is_finished() {
            return Err(Error::runtime("attempt to yield from outside a coroutine"));
        }
        answer::read(&last)
    }
}

/// The error as Argo CD shows it: `<string>:line: text`, without the traceback.
fn explain(error: &Error, libraries: Libraries) -> ScriptError {
    let text = match error {
        Error::MemoryError(_) => return ScriptError::Memory,
        Error::RuntimeError(text) => text,
        other => return ScriptError::Failed(other.to_string()),
    };
    let (text, traceback) = text.rsplit_once("\nstack traceback:").unwrap_or((text, ""));
    // The line of a wrapper in the library helps nobody; that of its caller does.
    let in_library = text.strip_prefix("<library>:").and_then(|rest| rest.split_once(' '));
    let caller = traceback.split_whitespace().find(|word| word.starts_with("<string>:"));
    let mut message = in_library.zip(caller).map_or_else(|| text.to_owned(), |((_, why), at)| format!("{at} {why}"));
    if libraries == Libraries::Closed && message.contains("attempt to index") {
        message.push_str(" (useOpenLibs is off)");
    }
    ScriptError::Failed(message)
}
