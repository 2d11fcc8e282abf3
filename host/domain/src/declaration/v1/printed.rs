//! The configuration that a program prints. Its author wrote it for shell-operator, so what has no effect there is
//! accepted, unlike in `hooks/bindings/`.

use serde_json::Value;

use super::{Configuration, kinds};
use crate::hook::HookDeclaration;
use crate::package::Problem;
use crate::package::document::Document;

/// Reads the configuration of one hook.
///
/// A hook has one queue and one failure policy. It gets the first queue that a binding names, and may fail only if every
/// binding allows that.
///
/// # Errors
/// The problems, with the hook's name as their file.
pub fn declaration(name: &str, text: &str) -> Result<HookDeclaration, Vec<Problem>> {
    let mut value = Document::parse_lenient(name, text)?.value;
    let sections =
        value.as_object_mut().into_iter().flatten().filter(|(key, _)| *key == "schedule" || *key == "kubernetes");
    let mut bindings =
        Vec::from_iter(sections.filter_map(|(_, it)| it.as_array_mut()).flatten().filter_map(Value::as_object_mut));
    let queue = bindings.iter().find_map(|it| it.get("queue").cloned());
    let allow_failure = bindings.iter().all(|it| it.get("allowFailure") == Some(&Value::Bool(true)));
    for binding in &mut bindings {
        binding.retain(|key, _| !matches!(key.as_str(), "mode" | "resynchronizationPeriod"));
        if !binding.contains_key("queue") {
            binding.remove("waitForSynchronization");
        }
        binding.extend(queue.clone().map(|queue| ("queue".to_owned(), queue)));
        binding.insert("allowFailure".to_owned(), allow_failure.into());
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

    #[test]
    fn bindings_share_the_first_queue_and_the_stricter_failure_policy() {
        let text = "configVersion: v1\nkubernetes:\n\
            - {name: a, kind: pod, allowFailure: true, waitForSynchronization: false, resynchronizationPeriod: 1h}\n\
            - {name: b, kind: cm, queue: mine}\n";
        let hook = declaration("h", text).unwrap();
        assert_eq!((hook.queue.as_str(), hook.allow_failure), ("mine", false));
        assert!(hook.kubernetes().all(|it| it.wait_for_synchronization));
        assert!(declaration("h", &text.replace("queue: mine", "allowFailure: true")).unwrap().allow_failure);
        assert_eq!(declaration("h", &text.replace("queue:", "qeue:")).unwrap_err()[0].reason, "UnknownKey");
    }
}
