//! Evaluates jq programs in tests. The modules are links to those of the host's evaluator.
#![allow(
    clippy::needless_pass_by_value,
    clippy::non_canonical_partial_ord_impl,
    clippy::use_self,
    reason = "host/languages/jq has its own lints"
)]

mod functions;
mod json;
mod number;
mod program;
mod value;

use program::Program;

const MESSAGE_BYTES: usize = 2048;
/// They only end a program that has no last output.
const BOUNDS: Bounds = Bounds { outputs: 100_000, bytes: 3 << 20 };

pub(crate) struct Bounds {
    outputs: u32,
    bytes: u32,
}

pub(crate) struct Refusal {
    message: String,
    offset: u32,
    #[expect(dead_code, reason = "the host chooses a hint by it")]
    missing: String,
}

pub(crate) enum Failure {
    BadInput(String),
    Raised(String),
    TooDeep(u32),
    TooManyOutputs,
    TooManyBytes,
}

fn short(text: String, bytes: usize) -> String {
    match text.floor_char_boundary(bytes) {
        end if end < text.len() => format!("{}…", &text[..end]),
        _ => text,
    }
}

/// The outputs of a program, or why it fails.
pub(super) fn evaluate(program: &str, input: &serde_json::Value) -> Result<Vec<serde_json::Value>, String> {
    let program = Program::new(program).map_err(|it| format!("{} at byte {}", it.message, it.offset))?;
    let outputs = program.apply(&input.to_string(), &BOUNDS).map_err(|failure| match failure {
        Failure::BadInput(why) | Failure::Raised(why) => why,
        Failure::TooDeep(levels) => format!("the input has more than {levels} levels"),
        Failure::TooManyOutputs | Failure::TooManyBytes => "the output is too large".to_owned(),
    })?;
    outputs.iter().map(|it| serde_json::from_str(it).map_err(|error| error.to_string())).collect()
}
