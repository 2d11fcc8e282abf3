//! Internal. Makes components of JavaScript and TypeScript sources, which run on the interpreter of `host/quickjs`.

use std::collections::BTreeMap;

use serde_json::json;

/// The interpreter. All components that [`component`] makes share its machine code.
pub const INTERPRETER: &[u8] = include_bytes!("../quickjs/quickjs.wasm");

/// A component that runs `scripts` in order. Each is a path and a text, as are the `libraries` that they can import.
///
/// A path that ends in `.ts` or `.mts` is TypeScript, and one that ends in `.json` is data. Stack traces show the paths.
/// Nothing is parsed here: a syntax error is reported when the component is loaded.
#[must_use]
pub fn component(scripts: &[(&str, &str)], libraries: &[(&str, &str)]) -> Vec<u8> {
    let files = BTreeMap::from_iter(libraries.iter().chain(scripts).copied());
    let scripts = Vec::from_iter(scripts.iter().map(|(path, _)| path));
    crate::script::attach(INTERPRETER, json!({"scripts": scripts, "files": files}).to_string().as_bytes())
}
