//! Changes by hooks that hide a setting in the values.
//!
//! addon-operator forgets them when it restarts. Here they are stored with the release, so each ends when the user changes
//! the setting beneath it. Otherwise a default that a hook once filled in would hide the user's choice for ever.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{Patch, Patches, digest};

impl Patches {
    pub(super) fn filtered(&self, keep: impl Fn(&Patch) -> bool) -> Self {
        let entries = self.entries.iter().filter(|entry| keep(entry)).cloned().collect();
        let mut filtered = Self {
            entries,
            hidden_settings: self.hidden_settings.clone(),
            provenance: self.provenance.clone(),
            derived: self.derived.clone(),
        };
        filtered.forget_unused_digests();
        filtered
    }

    pub(super) fn note_hidden(&mut self, pointer: &str, settings: &Value) {
        self.hidden_settings.insert(pointer.to_owned(), digest_at(settings, pointer));
    }

    pub(super) fn forget_unused_digests(&mut self) {
        self.provenance.retain(&self.entries);
        self.derived.retain(&self.entries);
        if !self.hidden_settings.is_empty() {
            let used = BTreeSet::from_iter(self.entries.iter().map(|entry| &entry.change.pointer));
            self.hidden_settings.retain(|pointer, _| used.contains(pointer));
        }
    }

    /// Without the changes whose setting has changed since. `None` if no change hides a setting.
    pub(super) fn without_outdated(&self, settings: &Value) -> Option<Self> {
        let is_current = |entry: &Patch| {
            let pointer = &entry.change.pointer;
            self.hidden_settings.get(pointer).is_none_or(|then| *then == digest_at(settings, pointer))
        };
        (!self.hidden_settings.is_empty()).then(|| self.filtered(is_current))
    }
}

fn digest_at(settings: &Value, pointer: &str) -> String {
    digest(settings.pointer(pointer).unwrap_or(&Value::Null))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::*;
    use crate::package::{Package, PackageSource};
    use crate::run::ValuesChange;
    use crate::values::Values;

    fn module(values: &str) -> Arc<Package> {
        let schema = "{type: object, properties: {color: {type: string}, size: {type: integer, default: 1}}}";
        let source = PackageSource::new().with("module.yaml", "name: kiosk").with("openapi/config-values.yaml", schema);
        Arc::new(Package::load(source.with("values.yaml", values)).unwrap())
    }

    #[test]
    fn a_value_hides_a_setting_across_restarts_until_the_user_changes_that_setting() {
        let (package, change) =
            (module("{}"), [ValuesChange { pointer: "/color".into(), value: Some(json!("green")) }]);
        let values = Values::new(Arc::clone(&package), json!({}), Patches::default(), None, 1000).unwrap();
        assert_eq!(values.apply_changes("h", &change).unwrap_err()[0].reason, "SettingOverridden");
        let values = values.apply_hook_changes("h", &change, true).unwrap();
        assert_eq!(*values.computed().settings, json!({"size": 1}));
        let stored: Patches = serde_json::from_value(json!(values.patches())).unwrap();
        for (settings, color) in [(json!({"size": 2}), "green"), (json!({"color": "red"}), "red")] {
            let (restarted, unfit) = Values::restored(Arc::clone(&package), settings.clone(), &stored, 1000).unwrap();
            assert!(unfit.is_empty());
            for values in [restarted, values.with_settings(settings).unwrap()] {
                assert_eq!(values.computed().values["color"], color);
                assert_eq!(values.patches().is_empty(), color == "red");
            }
        }
    }

    #[test]
    fn values_yaml_of_a_module_wins_over_a_default_but_not_over_the_user() {
        for (values, settings, size) in
            [("{}", json!({}), 1), ("kiosk: {size: 5}", json!({}), 5), ("kiosk: {size: 5}", json!({"size": 1}), 1)]
        {
            let values = Values::new(module(values), settings, Patches::default(), None, 1000).unwrap();
            assert_eq!(values.computed().values["size"], size);
            assert_eq!(values.computed().settings["size"], 1);
        }
    }
}
