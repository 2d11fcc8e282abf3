//! Refuses the output that the host refuses, with its codes.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::testing::Operation;
use crate::{Error, Result};

pub(super) fn check_operation(operation: &Operation) -> Result<()> {
    let target = operation.target();
    if target.wit.name.is_empty() || target.wit.kind.is_empty() {
        return Err(Error::new("HookBadOutput", format!("the object lacks its kind or name: {target}")));
    }
    Ok(())
}

pub(super) fn check_outputs(outputs: &BTreeMap<String, Value>) -> Result<()> {
    let is_valid = |(name, value): (&String, &Value)| {
        (1..=63).contains(&name.len())
            && name.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it))
            && value.as_str().is_none_or(|it| it.len() <= 1024)
    };
    if outputs.values().filter(|it| it.is_string()).count() <= 32 && outputs.iter().all(is_valid) {
        return Ok(());
    }
    Err(Error::new(
        "StatusOutputInvalid",
        "there can be 32 outputs of 1 KiB, with names of up to 63 letters, digits, '-' or '_'",
    ))
}
