//! `status.outputs`. A release stores each as a change of the values with a reserved pointer.
//!
//! It is restored and dropped with the hook's other changes, and is never part of the document.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{Patches, VALUES, Values};
use crate::package::Problem;
use crate::reason::Code;
use crate::run::ValuesChange;

const OUTPUTS_MAX: usize = 32;
const NAME_BYTES_MAX: usize = 63;
const VALUE_BYTES_MAX: usize = 1024;

/// The name of the output that a change sets or removes.
pub(super) fn name(change: &ValuesChange) -> Option<&str> {
    ValuesChange::output_name(&change.pointer)
}

fn invalid(why: impl Into<String>) -> Problem {
    Problem::new(Code::StatusOutputInvalid.as_str(), VALUES, "", why.into()).hint(format!(
        "an application can have {OUTPUTS_MAX} outputs; each is a string of up to {VALUE_BYTES_MAX} bytes, with a name of up \
         to {NAME_BYTES_MAX} letters, digits, '-' or '_'"
    ))
}

/// Why an output cannot be set to this value.
pub(super) fn refuse(name: &str, value: Option<&Value>, is_module: bool) -> Option<Problem> {
    let is_name = name.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it));
    match value {
        _ if is_module => Some(invalid("a module has no outputs")),
        _ if !is_name || !(1..=NAME_BYTES_MAX).contains(&name.len()) => Some(invalid("an output has an invalid name")),
        None | Some(Value::Null) => None,
        Some(Value::String(text)) if text.len() <= VALUE_BYTES_MAX => None,
        Some(_) => Some(invalid(format!("output '{name}' is too long, or is not a string"))),
    }
}

impl Patches {
    /// The outputs that hooks have set.
    #[must_use]
    pub fn outputs(&self) -> BTreeMap<String, String> {
        let changes = self.entries.iter().map(|it| &it.change);
        changes.filter_map(|it| Some((name(it)?.to_owned(), it.value.as_ref()?.as_str()?.to_owned()))).collect()
    }

    /// Null removes the output: the SDKs of some languages drop the removal of a value that they cannot see.
    pub(super) fn store_output(&mut self, hook: &str, change: &ValuesChange) {
        let value = change.value.clone().filter(|it| !it.is_null());
        self.store(hook, &ValuesChange { pointer: change.pointer.clone(), value });
    }

    pub(super) fn check_outputs(&self) -> Result<(), Vec<Problem>> {
        match self.outputs().len() {
            ..=OUTPUTS_MAX => Ok(()),
            count => Err(vec![invalid(format!("hooks have set {count} outputs"))]),
        }
    }
}

impl Values {
    /// The document as a test case checks it: with each output under the key that a hook sets.
    #[must_use]
    pub fn with_outputs(&self) -> Value {
        let mut document = Value::clone(&self.computed().values);
        if let Some(root) = document.as_object_mut() {
            let key = |name: &str| ValuesChange::output_pointer(name).split_off(1);
            root.extend(self.patches.outputs().into_iter().map(|(name, text)| (key(&name), text.into())));
        }
        document
    }
}
