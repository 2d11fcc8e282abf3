//! Internal. Finds the passwords of `settingsFrom` that a rollback would bring back after their source has replaced them.

use std::collections::BTreeSet;

use serde_json::Value;

use super::ReleaseObject;
use super::rendering::secret_data;
use crate::failure::Failure;
use crate::reason::Code;

/// The settings of a revision, and its objects.
#[derive(Debug, Clone, Copy)]
pub struct Contents<'a> {
    /// The effective settings.
    pub settings: &'a Value,
    /// The objects.
    pub objects: &'a [ReleaseObject],
}

/// Refuses a rollback from `deployed` to `target` that writes the earlier value of a secret setting into a Secret. `requested` has
/// today's settings: a source that changes while no object has its value makes no revision.
///
/// # Errors
/// `RollbackUndoesRotation`.
pub fn check(
    secret_settings: &BTreeSet<String>,
    target: Contents<'_>,
    deployed: Contents<'_>,
    requested: &Value,
) -> Result<(), Failure> {
    let mut replaced = Vec::new();
    for path in secret_settings {
        let Some(old) = target.settings.pointer(path) else { continue };
        // A source that has the earlier value again has not retired it.
        if requested.pointer(path) == Some(old) {
            continue;
        }
        for new in [deployed.settings, requested].into_iter().filter_map(|it| it.pointer(path)) {
            collect_replaced(old, new, &mut replaced);
        }
    }
    let contains = |data: &[u8], text: &str| String::from_utf8_lossy(data).contains(text);
    let mut keys = Vec::new();
    for secret in target.objects.iter().filter(|it| it.target.gvk.is_core("Secret")) {
        let current = deployed.objects.iter().find(|it| it.target == secret.target);
        let current = current.map(|it| secret_data(&it.object)).unwrap_or_default();
        for (key, restored) in secret_data(&secret.object) {
            // A mistyped setting may have removed the key since the replacement.
            let had_new = |new| current.get(key).is_none_or(|it| *it != restored && contains(it, new));
            if replaced.iter().any(|(old, new)| contains(&restored, old) && had_new(new)) {
                keys.push(format!("{}/{key}", secret.target.name));
            }
        }
    }
    if keys.is_empty() {
        return Ok(());
    }
    Err(Code::RollbackUndoesRotation
        .failure(format!("that revision has secret settings that were replaced since: {}", keys.join(", ")))
        .hint("set its version and settings instead, which keeps the current values; or first put the earlier values back into their source"))
}

fn collect_replaced<'a>(old: &'a Value, new: &'a Value, replaced: &mut Vec<(&'a str, &'a str)>) {
    match (old, new) {
        (Value::String(old), Value::String(new)) if old != new && !old.is_empty() => replaced.push((old, new)),
        (Value::Object(old), _) => old.iter().for_each(|(key, old)| collect_replaced(old, &new[key], replaced)),
        (Value::Array(old), Value::Array(new)) => {
            old.iter().zip(new).for_each(|(old, new)| collect_replaced(old, new, replaced))
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::identity::ObjectRef;

    fn revision(password: &str, host: &str) -> (Value, [ReleaseObject; 1]) {
        let data = json!({"url": format!("postgres://app:{password}@{host}")});
        let object = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "stringData": data});
        let secret = ReleaseObject { target: ObjectRef::of(&object).unwrap(), object, source: String::new() };
        (json!({"auth": {"password": password}, "host": host}), [secret])
    }

    #[test]
    fn only_a_replaced_secret_setting_stops_a_rollback() {
        let target = revision("retired", "first");
        let verdict = |deployed: (Value, [ReleaseObject; 1])| {
            let [target, deployed] = [&target, &deployed].map(|it| Contents { settings: &it.0, objects: &it.1 });
            check(&["/auth".to_owned()].into(), target, deployed, deployed.settings).map_err(|it| it.message)
        };
        assert_eq!(verdict(revision("retired", "second")), Ok(()));
        assert!(verdict(revision("current", "first")).unwrap_err().ends_with("since: db/url"));
        let without_secret = Contents { settings: &revision("current", "first").0, objects: &[] };
        let target = Contents { settings: &target.0, objects: &target.1 };
        assert!(check(&["/auth".to_owned()].into(), target, without_secret, without_secret.settings).is_err());
    }

    #[test]
    fn a_source_that_changes_while_no_object_has_its_value_retires_it() {
        let (settings, objects) = revision("retired", "first");
        let target = Contents { settings: &settings, objects: &objects };
        let without_secret = Contents { objects: &[], ..target };
        let verdict =
            |deployed, password| check(&["/auth".to_owned()].into(), target, deployed, &revision(password, "first").0);
        assert!(verdict(without_secret, "current").is_err());
        assert!(verdict(without_secret, "retired").is_ok());
        // The new value has not reached the Secret.
        assert!(verdict(target, "current").is_ok());
    }
}
