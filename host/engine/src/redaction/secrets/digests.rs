//! Finds the annotations that may hold a digest of a Secret. Their reader could test guesses at it, because the plan of a new release
//! has no secret to use as a key.

use serde_json::Value;

const RESTART_ON_CHANGE: &str = "packages.deckhouse.io/restart-on-change";

/// Passes the value of each such annotation to `act`, also in Pod templates and patches.
pub(super) fn visit(value: &mut Value, act: &mut dyn FnMut(&mut Value)) {
    match value {
        Value::Object(map) => {
            if let Some(Value::Object(annotations)) = map.get_mut("annotations") {
                let digests = annotations.iter_mut().filter(|(key, value)| value.is_string() && is_digest(key));
                digests.for_each(|(_, value)| act(value));
            }
            map.values_mut().for_each(|it| visit(it, act));
        }
        Value::Array(items) => items.iter_mut().for_each(|it| visit(it, act)),
        _ => {}
    }
}

/// Charts use keys such as `checksum/secret`. The key does not tell what is covered: `checksum/config` often has a Secret too.
fn is_digest(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    let has_word = |word: &str| key.split(|c: char| !c.is_ascii_alphanumeric()).any(|it| it == word);
    key == RESTART_ON_CHANGE || key.contains("checksum") || has_word("hash")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::Secrets;
    use super::*;

    #[test]
    fn a_digest_of_a_secret_is_masked_and_its_change_is_shown() {
        let workload =
            |key: &str, value: &str| json!({"spec": {"template": {"metadata": {"annotations": {key: value}}}}});
        let secrets = Secrets::default();
        for key in
            [RESTART_ON_CHANGE, "checksum/secret", "checksum/dbSecrets", "checksum/config", "example.org/config-hash"]
        {
            let shown = secrets.mask_objects(Some(&workload(key, "1")), Some(&workload(key, "2")));
            assert_eq!(shown, (Some(workload(key, "(redacted: before)")), Some(workload(key, "(redacted: after)"))));
            assert_eq!(secrets.mask_for_hook(&workload(key, "1")), workload(key, "1"));
        }
        for key in ["example.org/owner", "vault.hashicorp.com/agent-inject-secret-db"] {
            assert_eq!(secrets.mask_objects(None, Some(&workload(key, "1"))).1, Some(workload(key, "1")));
        }
    }
}
