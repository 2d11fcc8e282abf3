//! Argo CD's health scripts on Luau.
//!
//! A script is compiled once. Interpreter states are long-lived and pooled: one for each set of libraries and each
//! evaluation that runs at the same time. What makes sharing a state safe is in `state.rs` and `library.lua`.

mod answer;
mod goto;
mod input;
mod state;
mod token;

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use mlua::chunk::Compiler;
use serde_json::Value;

use crate::engine::{Engine, Evaluation, Libraries, Limits, Program, ScriptError};
use input::Projection;
use state::State;

/// Bytes of a script. The longest of Argo CD has 8 KB.
const SOURCE_BYTES: usize = 64 * 1024;
/// Luau's parser and compiler recurse up to 1,000 levels, which is too much for an ordinary thread.
const COMPILER_STACK_BYTES: usize = 64 << 20;

/// The engine for Lua. Its states keep every script that has run, so it is made anew with the configuration.
///
/// # Limits
/// Source, time, memory and the returned value are bounded. The deadline is checked at every call, return, loop
/// iteration and step of a pattern match; code without any of those runs to its end.
///
/// # Malicious scripts
/// They reach no file, process, environment variable or compiler, and can change nothing that another evaluation sees.
#[derive(Default)]
pub struct Luau {
    closed: Arc<Pool>,
    open: Arc<Pool>,
    compiled: AtomicUsize,
    bytecode_bytes: AtomicUsize,
}

impl Luau {
    /// Bytes of all bytecode, and of the heaps of the idle states after a garbage collection.
    pub fn memory_bytes(&self) -> usize {
        let heaps = |pool: &Pool| pool.idle().iter_mut().map(State::collect).sum::<usize>();
        self.bytecode_bytes.load(Ordering::Relaxed) + heaps(&self.closed) + heaps(&self.open)
    }
}

impl Engine for Luau {
    fn compile(&self, source: &str, libraries: Libraries) -> Result<Box<dyn Program>, String> {
        if source.len() > SOURCE_BYTES {
            return Err(format!("the script is longer than {SOURCE_BYTES} bytes"));
        }
        let tokens = token::split(source)?;
        let bytecode = bytecode(goto::rewrite(source, &tokens)?)?;
        self.bytecode_bytes.fetch_add(bytecode.len(), Ordering::Relaxed);
        Ok(Box::new(Script {
            id: self.compiled.fetch_add(1, Ordering::Relaxed),
            bytecode,
            projection: Projection::of(&tokens),
            libraries,
            pool: Arc::clone(if libraries == Libraries::Open { &self.open } else { &self.closed }),
        }))
    }
}

fn bytecode(source: String) -> Result<Vec<u8>, String> {
    let compile = move || {
        Compiler::new().compile(source).map_err(|error| match error {
            mlua::Error::SyntaxError { message, .. } => format!("line {message}"),
            other => other.to_string(),
        })
    };
    let thread = std::thread::Builder::new().stack_size(COMPILER_STACK_BYTES).spawn(compile);
    thread.map_err(|error| format!("starting the compiler: {error}"))?.join().map_err(|_| "the compiler failed")?
}

#[derive(Default)]
struct Pool(Mutex<Vec<State>>);

impl Pool {
    fn idle(&self) -> MutexGuard<'_, Vec<State>> {
        // A state is out of the pool while a script runs in it.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct Script {
    id: usize,
    bytecode: Vec<u8>,
    projection: Projection,
    libraries: Libraries,
    pool: Arc<Pool>,
}

impl Program for Script {
    fn evaluate(&self, object: &Value, now: i64, limits: Limits) -> Evaluation {
        let idle = self.pool.idle().pop();
        let mut state = match idle.map_or_else(|| State::new(self.libraries), Ok) {
            Ok(state) => state,
            Err(error) => {
                let answer = Err(ScriptError::Failed(format!("starting the interpreter: {error}")));
                return Evaluation { answer, read_clock: false };
            }
        };
        let evaluation = state.run(self, object, now, limits);
        // A state that was stopped half-way is not used again.
        if !matches!(evaluation.answer, Err(ScriptError::Deadline | ScriptError::Memory)) {
            self.pool.idle().push(state);
        }
        evaluation
    }
}
