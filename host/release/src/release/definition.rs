//! Whether the definition of a kind may be upgraded in place.

use std::collections::BTreeSet;

use serde_json::Value;

use super::spec::CrdPolicy;

/// Why a definition of a kind is not upgraded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{what}")]
pub struct UnsafeDefinition {
    what: String,
}

impl UnsafeDefinition {
    /// What an operator can do.
    #[must_use]
    pub fn hint(&self) -> &'static str {
        "migrate the stored objects and upgrade the CRD manually; for a CRD in crds/ of an Application, spec.release.crds \
         can leave it alone (Create) or let it stop serving a version (Replace)"
    }
}

/// Whether `new` may take the place of the live definition `old`: group, names and scope stay, every version that
/// objects are stored in stays defined, and every version that is served now stays served, unless `spec.release.crds`
/// is `Replace`.
///
/// # Errors
/// What would make objects unreachable.
pub fn check_definition(old: &Value, new: &Value) -> Result<(), UnsafeDefinition> {
    let text = |value: &Value, at: &str| value.pointer(at).and_then(Value::as_str).unwrap_or_default().to_owned();
    let refused = |what: String| Err(UnsafeDefinition { what });
    for field in ["/spec/group", "/spec/names/kind", "/spec/names/plural", "/spec/scope"] {
        let (was, is) = (text(old, field), text(new, field));
        if was != is {
            return refused(format!(
                "{} would change from {was:?} to {is:?}",
                field.trim_start_matches('/').replace('/', ".")
            ));
        }
    }
    let versions = |value: &Value, served: bool| -> BTreeSet<String> {
        let list = value.pointer("/spec/versions").and_then(Value::as_array);
        list.into_iter()
            .flatten()
            .filter(|version| !served || version.get("served").and_then(Value::as_bool) == Some(true))
            .map(|version| text(version, "/name"))
            .collect()
    };
    let stored = old.pointer("/status/storedVersions").and_then(Value::as_array);
    let defined = versions(new, false);
    for version in stored.into_iter().flatten().filter_map(Value::as_str) {
        if !defined.contains(version) {
            return refused(format!("objects are stored as version {version}, which would no longer be defined"));
        }
    }
    let served = versions(new, true);
    match versions(old, true).into_iter().find(|version| !served.contains(version)) {
        Some(version) if super::spec::crd_policy(new) != Some(CrdPolicy::Replace) => {
            refused(format!("version {version} would no longer be served, and others may use it"))
        }
        _ => Ok(()),
    }
}

/// `new` without its `spec.conversion`, if somebody other than `manager` has registered a webhook in the live definition.
#[must_use]
pub fn without_foreign_conversion(live: &Value, new: &Value, manager: &str) -> Option<Value> {
    let holds = |entry: &Value| {
        entry["manager"] != manager && entry.pointer("/fieldsV1/f:spec/f:conversion/f:strategy").is_some()
    };
    if live["spec"]["conversion"]["strategy"] != "Webhook"
        || !live["metadata"]["managedFields"].as_array()?.iter().any(holds)
    {
        return None;
    }
    let mut new = new.clone();
    new.get_mut("spec")?.as_object_mut()?.remove("conversion")?;
    Some(new)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn definition(versions: &[(&str, bool)], stored: &[&str]) -> Value {
        let versions: Vec<Value> =
            versions.iter().map(|(name, served)| json!({"name": name, "served": served})).collect();
        json!({
            "spec": {"group": "example.org", "names": {"kind": "Widget", "plural": "widgets"}, "scope": "Namespaced",
                "versions": versions},
            "status": {"storedVersions": stored},
        })
    }

    #[test]
    fn only_what_keeps_every_object_reachable_is_allowed() {
        let old = definition(&[("v1alpha1", false), ("v1", true)], &["v1alpha1", "v1"]);
        let cases = [
            (definition(&[("v1alpha1", false), ("v1", true), ("v2", true)], &[]), Ok(())),
            (
                definition(&[("v1", true)], &[]),
                Err("objects are stored as version v1alpha1, which would no longer be defined"),
            ),
            (
                definition(&[("v1alpha1", true), ("v1", false)], &[]),
                Err("version v1 would no longer be served, and others may use it"),
            ),
        ];
        for (new, expected) in cases {
            let got = check_definition(&old, &new).map_err(|refused| refused.to_string());
            assert_eq!(got.as_ref().map_err(String::as_str), expected.as_ref().map_err(|text| *text));
        }
        let mut moved = definition(&[("v1alpha1", false), ("v1", true)], &[]);
        moved["spec"]["scope"] = json!("Cluster");
        let refused = check_definition(&old, &moved).expect_err("refused").to_string();
        assert_eq!(refused, r#"spec.scope would change from "Namespaced" to "Cluster""#);
    }
}
