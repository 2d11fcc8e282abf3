//! The objects that a plan writes, the fields that it changes, and the Helm hooks that it runs.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::release::HookEvent;
use crate::release::forecast::{Foreseen, PlannedChange, Role};
use barbless_package::identity::ObjectRef;

/// Deeper fields count as their parent. It reaches the value of a container's variable, and keeps the schemas of CRDs short.
const DEPTH_MAX: usize = 8;
/// The API server and controllers write these.
const IGNORED: [&str; 6] = [
    "/status",
    "/metadata/generation",
    "/metadata/managedFields",
    "/metadata/resourceVersion",
    "/metadata/annotations/deployment.kubernetes.io/revision",
    "/metadata/annotations/kubectl.kubernetes.io/last-applied-configuration",
];

/// The writes of a plan, except its deletions. It has no values: those can be secret, random or a time.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectChanges(Vec<ObjectChange>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct ObjectChange {
    object: ObjectRef,
    #[serde(flatten)]
    action: Action,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "action", rename_all = "camelCase")]
enum Action {
    Create {
        template: String,
    },
    RunHook {
        template: String,
        events: Vec<HookEvent>,
    },
    Recreate,
    /// `fields` are digests of paths, because a reader of the plan may not be allowed to read the object.
    Change {
        fields: BTreeSet<String>,
    },
    /// An existing object that is untried, or that the plan does not compare.
    ChangeAnyField,
}

/// What can differ in the name of a new object between two renders.
#[derive(Clone, Copy)]
pub(super) enum Variation {
    /// Two plans draw the same random numbers, at different times.
    Time,
    /// An apply draws other numbers than its plan.
    Random,
}

impl Variation {
    fn explains(self, one: &str, other: &str) -> bool {
        let without_digits = |name: &str| name.replace(|it: char| it.is_ascii_digit(), "");
        let may_vary = |it: char| matches!(self, Self::Random) || it.is_ascii_hexdigit();
        let mut pairs = one.chars().zip(other.chars());
        without_digits(one) == without_digits(other)
            || (one.len() == other.len() && pairs.all(|(a, b)| a == b || (may_vary(a) && may_vary(b))))
    }
}

impl ObjectChanges {
    /// The writes of these dry runs.
    pub fn of<'a>(forecast: impl IntoIterator<Item = &'a Foreseen>) -> Self {
        let change = |seen: &Foreseen| Some(ObjectChange { action: Action::of(seen)?, object: seen.target.clone() });
        Self(forecast.into_iter().filter_map(change).collect())
    }

    /// Covers any change of an existing object, so that the result does not tell whether it changes.
    pub fn conceal(&mut self, object: &ObjectRef) {
        self.0
            .retain(|it| it.object != *object || !matches!(it.action, Action::Change { .. } | Action::ChangeAnyField));
        self.0.push(ObjectChange { object: object.clone(), action: Action::ChangeAnyField });
    }

    /// A sentence for each write that `shown` does not cover.
    pub(super) fn beyond(&self, shown: &Self, variation: Variation) -> Vec<String> {
        let current = BTreeSet::from_iter(self.0.iter().map(|it| &it.object));
        let mut replaced = Vec::from_iter(shown.0.iter().filter(|it| !current.contains(&it.object)));
        let mut differences = Vec::new();
        for change in &self.0 {
            if shown.0.iter().any(|it| it.object == change.object && it.action.covers(&change.action)) {
                continue;
            }
            match replaced.iter().position(|it| {
                it.differs_only_in_name(change) && variation.explains(&it.object.name, &change.object.name)
            }) {
                Some(index) => _ = replaced.swap_remove(index),
                None => differences.push(change.describe()),
            }
        }
        differences
    }
}

impl ObjectChange {
    fn differs_only_in_name(&self, other: &Self) -> bool {
        matches!(self.action, Action::Create { .. } | Action::RunHook { .. })
            && self.action == other.action
            && self.object.gvk == other.object.gvk
            && self.object.namespace == other.object.namespace
    }

    fn describe(&self) -> String {
        let object = &self.object;
        match self.action {
            Action::Create { .. } => format!("it would also create {object}"),
            Action::RunHook { .. } => format!("it would also run the Helm hook {object}"),
            Action::Recreate => format!("it would also recreate {object}"),
            Action::Change { .. } | Action::ChangeAnyField => {
                format!("it would change fields of {object} that were not shown")
            }
        }
    }
}

impl Action {
    fn of(seen: &Foreseen) -> Option<Self> {
        let template = seen.source.clone();
        if let Role::Hook(events) = &seen.role {
            return Some(Self::RunHook { template, events: events.clone() });
        }
        match (&seen.outlook, &seen.before, &seen.after) {
            (PlannedChange::Deleted | PlannedChange::Left(_), ..) => None,

            (PlannedChange::Recreated(_), ..) => Some(Self::Recreate),
            (_, None, _) => Some(Self::Create { template }),
            (PlannedChange::Applied, Some(before), Some(after)) => {
                let mut fields = BTreeSet::new();
                add_changed_fields(&mut fields, "", DEPTH_MAX, before, after);
                (!fields.is_empty()).then_some(Self::Change { fields })
            }
            _ => Some(Self::ChangeAnyField),
        }
    }

    fn covers(&self, current: &Self) -> bool {
        match (self, current) {
            (Self::Change { fields: shown }, Self::Change { fields }) => fields.is_subset(shown),
            (Self::Change { .. } | Self::ChangeAnyField, Self::Change { .. } | Self::ChangeAnyField) => true,
            (Self::Recreate, current) => !matches!(current, Self::RunHook { .. }),
            _ => self == current,
        }
    }
}

fn add_changed_fields(fields: &mut BTreeSet<String>, path: &str, depth: usize, before: &Value, after: &Value) {
    if before == after || IGNORED.contains(&path) {
        return;
    }
    match members(before).zip(members(after)) {
        // Equal members mean that a list has another order, or that an empty value has come or gone.
        Some((before, after)) if depth > 0 && before != after => {
            for name in BTreeSet::from_iter(before.keys().chain(after.keys())) {
                let [before, after] = [&before, &after].map(|it| it.get(name).copied().unwrap_or(&Value::Null));
                add_changed_fields(fields, &format!("{path}/{name}"), depth - 1, before, after);
            }
        }
        _ => _ = fields.insert(hex::encode(&Sha256::digest(path)[..4])),
    }
}

/// The fields of a map, or the items of a list by their distinct names.
fn members(value: &Value) -> Option<BTreeMap<&str, &Value>> {
    match value {
        Value::Null => Some(BTreeMap::new()),
        Value::Object(fields) => Some(fields.iter().map(|(name, it)| (name.as_str(), it)).collect()),
        Value::Array(items) => {
            let named = BTreeMap::from_iter(items.iter().filter_map(|it| Some((it["name"].as_str()?, it))));
            (named.len() == items.len()).then_some(named)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn seen(name: &str, before: Option<Value>, after: Value) -> Foreseen {
        Foreseen {
            target: ObjectRef::of(&json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}})).unwrap(),
            role: Role::Object,
            source: "pod.yaml".to_owned(),
            outlook: if before.is_some() { PlannedChange::Applied } else { PlannedChange::Created },
            before,
            after: Some(after),
            fields: Vec::new(),
        }
    }

    #[test]
    fn a_change_covers_only_its_own_fields() {
        let pod = |a: u8, b: u8| json!({"containers": [{"name": "a", "image": a}, {"name": "b", "image": b}], "status": a + b});
        let to = |a, b| ObjectChanges::of([&seen("web", Some(pod(1, 1)), pod(a, b))]);
        assert!(to(1, 1).beyond(&to(2, 1), Variation::Random).is_empty());
        assert!(to(2, 1).beyond(&to(2, 2), Variation::Random).is_empty());
        assert_eq!(to(2, 2).beyond(&to(2, 1), Variation::Random).len(), 1);
        assert_eq!(to(2, 1).beyond(&to(1, 1), Variation::Random).len(), 1);
        assert_eq!(ObjectChanges::of([&seen("web", None, pod(2, 1))]).beyond(&to(2, 1), Variation::Random).len(), 1);
    }

    #[test]
    fn a_new_object_may_get_another_random_name() {
        let new = |name| seen(name, None, json!({}));
        let shown = ObjectChanges::of([&new("job-abc")]);
        assert_eq!(ObjectChanges::of([&new("job-xyz")]).beyond(&shown, Variation::Time).len(), 1);
        assert_eq!(ObjectChanges::of([&new("job-wipe")]).beyond(&shown, Variation::Random).len(), 1);
        assert!(Variation::Time.explains("job-20270101", "job-20270102"));
        assert!(ObjectChanges::of([&new("job-xyz")]).beyond(&shown, Variation::Random).is_empty());
        assert_eq!(ObjectChanges::of([&new("job-xyz"), &new("job-abc")]).beyond(&shown, Variation::Random).len(), 1);
        assert_eq!(
            ObjectChanges::of([&Foreseen { role: Role::Hook(Vec::new()), ..new("job-abc") }])
                .beyond(&shown, Variation::Random)
                .len(),
            1
        );
    }
}
