//! Settings as the values of a Helm chart.
//!
//! Hooks see one document: `values.yaml`, the settings and their own changes. Templates do not get that document. They
//! get the overrides alone, as from `helm install -f`, so that Helm's rules for nulls, subcharts and globals apply.

use serde_json::Value;

use crate::json::{merge, merge_patch_between};
use crate::package::Package;

/// What the settings and hooks override in a chart's values. `values` is the document that hooks see.
#[must_use]
pub fn helm_overrides(package: &Package, settings: &Value, values: &Value) -> Value {
    let mut before_hooks = Value::Object(package.static_values.clone());
    json_patch::merge(&mut before_hooks, settings);
    let mut overrides = merge_patch_between(&before_hooks, values);
    merge(&mut overrides, settings);
    overrides
}

/// The overrides without the top-level keys that only hooks know, such as `internal`. A closed `values.schema.json` is
/// checked against these.
#[must_use]
pub fn without_hook_keys(package: &Package, settings: &Value, mut overrides: Value) -> Value {
    if let Some(root) = overrides.as_object_mut() {
        root.retain(|key, _| package.static_values.contains_key(key) || settings.get(key).is_some());
    }
    overrides
}

/// Whether the settings decide the value at this path, or a part of it.
pub(super) fn is_set(settings: &Value, path: &[String]) -> bool {
    match (settings, path) {
        (Value::Object(members), [key, rest @ ..]) => members.get(key).is_some_and(|it| is_set(it, rest)),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::*;
    use crate::package::PackageSource;
    use crate::run::ValuesChange;
    use crate::values::{Patches, Values};

    fn values(settings: Value) -> Values {
        let defaults = "auth: {user: admin, password: ''}\nlimits: {cpu: 1}\nunset: null\nport: 80";
        let source = PackageSource::new().with("Chart.yaml", "name: a\nversion: 1").with("values.yaml", defaults);
        Values::new(Arc::new(Package::load(source).unwrap()), settings, Patches::default(), None, 1000).unwrap()
    }

    fn overrides(values: &Values) -> Value {
        helm_overrides(&values.package, &values.own.settings, &values.own.values)
    }

    fn change(pointer: &str, value: Option<&str>) -> ValuesChange {
        ValuesChange { pointer: pointer.to_owned(), value: value.map(Value::from) }
    }

    #[test]
    fn hooks_see_the_defaults_and_templates_get_only_the_overrides() {
        let settings = json!({"limits": null, "port": 80, "sub": {"key": null}});
        let values = values(settings.clone());
        let expected = json!({"auth": {"user": "admin", "password": ""}, "unset": null, "port": 80, "sub": {}});
        assert_eq!(*values.own(), expected);
        assert_eq!(overrides(&values), settings);
    }

    #[test]
    fn a_nested_value_keeps_the_defaults_that_a_later_version_adds_beside_it() {
        let before = values(json!({})).apply_changes("h", &[change("/db/auth/password", Some("generated"))]).unwrap();
        for defaults in ["db: {enabled: true, auth: {user: shop}}", "db: null"] {
            let source = PackageSource::new().with("Chart.yaml", "name: a\nversion: 2").with("values.yaml", defaults);
            let package = Arc::new(Package::load(source).unwrap());
            let (after, _) = Values::restored(package, json!({}), before.patches(), 1000).unwrap();
            assert_eq!(overrides(&after), json!({"db": {"auth": {"password": "generated"}}}), "{defaults}");
        }
    }

    #[test]
    fn a_hook_sets_values_beside_a_setting_but_never_over_one() {
        let changes = [change("/auth/password", Some("generated")), change("/port", None)];
        let values = values(json!({"auth": {"user": "ada"}})).apply_changes("h", &changes).unwrap();
        assert_eq!(overrides(&values), json!({"auth": {"user": "ada", "password": "generated"}, "port": null}));
        for pointer in ["/auth", "/auth/user", "/auth/user/name"] {
            let problems = values.apply_changes("h", &[change(pointer, Some("x"))]).unwrap_err();
            assert_eq!(problems[0].reason, "SettingOverridden", "{pointer}");
        }
        let later = values.with_settings(json!({"auth": {"password": "mine"}})).unwrap();
        assert_eq!([&later.own()["auth"]["password"], &overrides(&later)["auth"]["password"]], ["mine"; 2]);
    }
}
