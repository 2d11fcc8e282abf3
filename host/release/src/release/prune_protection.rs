//! The annotations that keep Argo CD's label tracking from pruning the objects of a release.
//!
//! They are added when an object is written, and patched into one that is found without them. They are not part of a revision, so
//! they never cause an upgrade with its hooks, and a rollback does not remove them.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::{Directives, ResourcePolicy};
use barbless_package::manifest::gitops::{INSTANCE_LABEL, SYNC_OPTIONS};

/// The field manager of [`PruneProtection::patch`]. A revision takes its fields without a conflict.
pub const PATCH_MANAGER: &str = "barbless-prune-protection";

/// Each annotation, with the options that it gets.
pub const ANNOTATIONS: [(&str, &str); 2] =
    [(SYNC_OPTIONS, "Prune=false,Delete=false"), ("argocd.argoproj.io/compare-options", "IgnoreExtraneous")];

/// Which of the objects with [`INSTANCE_LABEL`] get the annotations.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum PruneProtection {
    /// Those that have them already. This is for comparisons and corrections between revisions.
    #[default]
    Unchanged,
    /// None. This is for Helm hooks and the contents of `crds/`.
    Off,
    /// All, because the first sync prunes before it leaves any sign of Argo CD. This is for a revision or a repair.
    On,
}

impl PruneProtection {
    /// What to apply over `live`. The chart keeps its other options, and a user's own annotation is left alone.
    #[must_use]
    pub fn annotated<'a>(&self, manifest: &'a Value, live: Option<&Value>) -> Cow<'a, Value> {
        let mut result = Cow::Borrowed(manifest);
        let annotations = &manifest["metadata"]["annotations"];
        if *self == Self::Off || !has_label(manifest) || !matches!(annotations, Value::Null | Value::Object(_)) {
            return result;
        }
        for (key, options) in ANNOTATIONS {
            let current = live.and_then(|it| it["metadata"]["annotations"][key].as_str());
            let value = match (annotations[key].as_str(), current) {
                (Some(rendered), _) => with_options(rendered, options),
                (None, None) => options.to_owned(),
                (None, Some(current)) if current.ends_with(options) => current.to_owned(),
                (None, Some(_)) => continue,
            };
            if *self != Self::Unchanged || current == Some(&value) {
                result.to_mut()["metadata"]["annotations"][key] = value.into();
            }
        }
        result
    }

    /// The merge patch that protects an existing object, unless it has a `Prune` option. It needs only the live metadata.
    #[must_use]
    pub fn patch(&self, live: &Value) -> Option<Value> {
        let metadata = &live["metadata"];
        let current = |key: &str| metadata["annotations"][key].as_str().unwrap_or_default();
        let is_exposed = *self == Self::On
            && has_label(live)
            && !current(SYNC_OPTIONS).split(',').any(|it| it.trim().starts_with("Prune="))
            && metadata["deletionTimestamp"].is_null()
            && !Directives::of(live).resource_policies.contains(&ResourcePolicy::SkipUpdate);
        is_exposed.then(|| {
            let annotations =
                Value::from_iter(ANNOTATIONS.map(|(key, options)| (key, with_options(current(key), options))));
            json!({"metadata": {"resourceVersion": metadata["resourceVersion"], "annotations": annotations}})
        })
    }
}

fn has_label(object: &Value) -> bool {
    object["metadata"]["labels"][INSTANCE_LABEL].is_string()
}

/// The values of [`INSTANCE_LABEL`] on the PVCs that a StatefulSet creates. Argo CD spares those PVCs only while the StatefulSet exists.
#[must_use]
pub fn claim_labels(set: &Value) -> BTreeSet<&str> {
    if set["apiVersion"] != "apps/v1" || set["kind"] != "StatefulSet" {
        return BTreeSet::new();
    }
    let selected = set["spec"]["selector"]["matchLabels"][INSTANCE_LABEL].as_str();
    let templates = set["spec"]["volumeClaimTemplates"].as_array().into_iter().flatten();
    templates.filter_map(|it| selected.or(it["metadata"]["labels"][INSTANCE_LABEL].as_str())).collect()
}

/// The entry of `managedFields` that keeps the annotations on an object when Helm applies it without them. An annotation that has
/// options of the chart is left out, because Helm would report a conflict.
#[must_use]
pub fn retaining_entry(live: &Value) -> Option<Value> {
    let metadata = &live["metadata"];
    let has_entry = metadata["managedFields"].as_array()?.iter().any(|it| it["manager"] == PATCH_MANAGER);
    let own = ANNOTATIONS.into_iter().filter(|(key, options)| metadata["annotations"][key] == *options);
    let fields = Map::from_iter(own.map(|(key, _)| (format!("f:{key}"), json!({}))));
    (!has_entry && !fields.is_empty()).then(|| {
        json!({
            "manager": PATCH_MANAGER, "operation": "Update", "apiVersion": live["apiVersion"],
            "fieldsType": "FieldsV1", "fieldsV1": {"f:metadata": {"f:annotations": fields}},
        })
    })
}

/// Appends options to a comma-separated list, in place of those with the same names.
fn with_options(list: &str, options: &str) -> String {
    let is_replaced = |old: &str| options.split(',').any(|new| new.split('=').next() == old.split('=').next());
    let others = list.split(',').map(str::trim).filter(|it| !it.is_empty() && !is_replaced(it));
    Vec::from_iter(others.chain([options])).join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    const OURS: Option<&str> = Some("Prune=false,Delete=false");

    fn options(protection: &PruneProtection, rendered: Option<&str>, live: Option<&str>) -> Value {
        let object = |it| json!({"metadata": {"labels": {INSTANCE_LABEL: "web"}, "annotations": {SYNC_OPTIONS: it}}});
        protection.annotated(&object(rendered), Some(&object(live)))["metadata"]["annotations"][SYNC_OPTIONS].clone()
    }

    #[test]
    fn every_object_with_the_label_is_protected() {
        assert_eq!(options(&PruneProtection::On, None, None), json!(OURS));
        let unlabelled = json!({"metadata": {"name": "web"}});
        assert_eq!(*PruneProtection::On.annotated(&unlabelled, None), unlabelled);
        assert_eq!(PruneProtection::On.patch(&unlabelled), None);
    }

    #[test]
    fn an_existing_object_is_patched_unless_it_has_a_prune_option() {
        let on = PruneProtection::On;
        for (protection, live, expected) in [
            (&on, None, OURS),
            (&on, Some("PruneLast=true"), Some("PruneLast=true,Prune=false,Delete=false")),
            (&on, Some("Replace=true, Prune=confirm"), None),
            (&on, OURS, None),
            (&PruneProtection::Unchanged, None, None),
            (&PruneProtection::Off, None, None),
        ] {
            let live = json!({"metadata": {"labels": {INSTANCE_LABEL: "web"}, "annotations": {SYNC_OPTIONS: live}}});
            let patch = protection.patch(&live).unwrap_or_default();
            assert_eq!(patch["metadata"]["annotations"][SYNC_OPTIONS].as_str(), expected);
        }
    }

    #[test]
    fn claims_get_the_label_of_the_selector_or_else_of_their_template() {
        for (selector, template, expected) in
            [(Some("a"), Some("b"), Some("a")), (None, Some("b"), Some("b")), (None, None, None)]
        {
            let spec = json!({
                "selector": {"matchLabels": {INSTANCE_LABEL: selector}},
                "volumeClaimTemplates": [{"metadata": {"labels": {INSTANCE_LABEL: template}}}],
            });
            let set = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "spec": spec});
            assert_eq!(claim_labels(&set), BTreeSet::from_iter(expected));
        }
    }

    #[test]
    fn the_options_of_charts_and_users_stay() {
        let on = PruneProtection::On;
        let own = Some("Replace=true, Prune=confirm");
        let merged = Some("Replace=true,Prune=false,Delete=false");
        for (protection, rendered, live, expected) in [
            (&on, own, None, merged),
            (&on, None, own, None),
            (&PruneProtection::Unchanged, None, None, None),
            (&PruneProtection::Unchanged, None, OURS, OURS),
            (&PruneProtection::Unchanged, own, own, own),
            (&PruneProtection::Unchanged, own, merged, merged),
            (&PruneProtection::Off, None, OURS, None),
        ] {
            assert_eq!(options(protection, rendered, live), json!(expected));
        }
    }
}
