//! Makes components of JavaScript and TypeScript sources, which run on the interpreter of `host/languages/quickjs`.

use std::collections::BTreeMap;

use barbless_package::attachment::script::ScriptOptions;
use serde_json::{Value, json};

use crate::script;

const EMPTY_COMPONENT: &[u8] = b"\0asm\x0d\0\x01\0";

/// The interpreter. All components that [`component`] makes share its machine code.
pub const INTERPRETER: &[u8] = include_bytes!("../quickjs/quickjs.wasm");

/// A component that runs `scripts` in order. Each is a path and a text, as are the `libraries` that they can import.
///
/// A path that ends in `.ts` or `.mts` is TypeScript, and one that ends in `.json` is data. Stack traces show the paths.
/// Nothing is parsed here: a syntax error is reported when the component is loaded.
#[must_use]
pub fn component(scripts: &[(&str, &str)], libraries: &[(&str, &str)]) -> Vec<u8> {
    script::attach(INTERPRETER, program(scripts, libraries).to_string().as_bytes())
}

/// The same without a copy of the interpreter. It runs on the interpreter of the host that loads it, so it is not for
/// publishing.
#[must_use]
pub fn without_interpreter(script: (&str, &str), libraries: &[(&str, &str)], options: &ScriptOptions) -> Vec<u8> {
    let mut program = program(&[script], libraries);
    program["attachment"] = json!(options);
    script::attach(EMPTY_COMPONENT, program.to_string().as_bytes())
}

/// The program in a result of [`without_interpreter`].
pub(crate) fn bare_script(component: &[u8]) -> Option<&[u8]> {
    let (interpreter, source) = script::split(component)?;
    (interpreter == EMPTY_COMPONENT).then_some(source)
}

fn program(scripts: &[(&str, &str)], libraries: &[(&str, &str)]) -> Value {
    let files = BTreeMap::from_iter(libraries.iter().chain(scripts).copied());
    let scripts = Vec::from_iter(scripts.iter().map(|(path, _)| path));
    json!({"scripts": scripts, "files": files})
}
