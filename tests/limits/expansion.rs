//! The inputs that become largest in the host. Each is tried just below its limit and beyond it, and the peak memory must
//! stay within the documented bound.

mod components;
mod packages;
mod runs;
mod templates;

/// A list of `count` maps with one key, in JSON and YAML. Each has 8 bytes as text, and takes 688 in memory.
fn maps(count: usize) -> String {
    format!("[{}]", vec![r#"{"": 0}"#; count].join(","))
}
