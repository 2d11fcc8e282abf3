//! The configuration that a program prints. Its author wrote it for shell-operator, so what has no effect there is
//! accepted, unlike in `hooks/bindings/`.

use serde_json::Value;

use super::{Configuration, kinds};
use crate::hook::HookDeclaration;
use crate::json::DocumentBudget;
use crate::limits::FILE_MEMORY_BYTES;
use crate::package::Problem;
use crate::package::document::Document;

/// Reads the configuration of one hook.
///
/// # Errors
/// The problems, with the hook's name as their file.
pub fn declaration(name: &str, text: &str) -> Result<HookDeclaration, Vec<Problem>> {
    declaration_within(name, text, &mut DocumentBudget::new(FILE_MEMORY_BYTES))
}

/// [`declaration`] for one of several hooks that share a budget.
///
/// # Errors
/// The same.
pub fn declaration_within(
    name: &str,
    text: &str,
    budget: &mut DocumentBudget,
) -> Result<HookDeclaration, Vec<Problem>> {
    let mut value = Document::lenient_value(name, text, budget)?;
    let sections =
        value.as_object_mut().into_iter().flatten().filter(|(key, _)| *key == "schedule" || *key == "kubernetes");
    for binding in sections.filter_map(|(_, it)| it.as_array_mut()).flatten().filter_map(Value::as_object_mut) {
        binding.retain(|key, _| !matches!(key.as_str(), "mode" | "resynchronizationPeriod"));
        if !binding.contains_key("queue") {
            binding.remove("waitForSynchronization");
        }
    }
    let Configuration { bindings, queue, allow_failure, rate_limit, .. } =
        Configuration::parse(name, &value.to_string())?;
    Ok(HookDeclaration { name: name.to_owned(), bindings, queue, allow_failure, rate_limit })
}

/// The API version and kind of an operation's target. Built-in kinds can be given as kubectl takes them, and without an
/// API version.
#[must_use]
pub fn target_kind<'a>(api_version: &'a str, kind: &'a str) -> Option<(&'a str, &'a str)> {
    if api_version.is_empty() {
        kinds::preferred(kind)
    } else {
        Some((api_version, kinds::in_version(api_version, kind)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hook::FailurePolicy;

    #[test]
    fn options_without_effect_are_accepted_and_unknown_ones_are_not() {
        let text = "configVersion: v1\nkubernetes:\n\
            - {name: a, kind: pod, allowFailure: true, waitForSynchronization: false, resynchronizationPeriod: 1h}\n\
            - {name: b, kind: cm, queue: mine}\n";
        let hook = declaration("h", text).unwrap();
        let policies = Vec::from_iter(hook.bindings.iter().map(|it| hook.policy(it)));
        assert_eq!(policies, [("main", FailurePolicy::Ignore), ("mine", FailurePolicy::Retry)]);
        assert!(hook.kubernetes().all(|it| it.wait_for_synchronization));
        assert_eq!(declaration("h", &text.replace("queue:", "qeue:")).unwrap_err()[0].reason, "UnknownKey");
    }
}
