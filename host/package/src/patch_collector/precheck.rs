//! Decides what can be checked before the first operation of a run is applied.
//!
//! Ownership and policy depend on live objects, and an operation can change what a later one finds. A precheck therefore follows
//! one object at a time, and gives no verdict that depends on another object of an earlier operation. Each operation is checked
//! again when it is applied.

use std::collections::BTreeMap;

use super::Operation;
use crate::identity::{Gvk, ObjectRef};

/// The operations that precede one in its run.
#[derive(Debug, Clone, Copy)]
pub struct EarlierOperations<'a>(pub &'a [Operation]);

impl EarlierOperations<'_> {
    /// Whether one names this object, in any version.
    #[must_use]
    pub fn may_change(self, target: &ObjectRef) -> bool {
        self.0.iter().any(|it| identity(&it.target) == identity(target))
    }

    /// Whether one names an object of such a kind.
    #[must_use]
    pub fn may_change_kind(self, is_kind: impl Fn(&Gvk) -> bool) -> bool {
        self.0.iter().any(|it| is_kind(&it.target.gvk))
    }
}

fn identity(ObjectRef { gvk, namespace, name }: &ObjectRef) -> [&str; 4] {
    [name, namespace, &gvk.kind, &gvk.group]
}

/// The positions of the operations on each object, in the order of the run. A group ends where another version is named, because
/// only the API server can convert the object.
#[must_use]
pub fn by_object(operations: &[Operation]) -> Vec<Vec<usize>> {
    let mut groups = BTreeMap::<_, Vec<usize>>::new();
    for (position, operation) in operations.iter().enumerate() {
        groups.entry(identity(&operation.target)).or_default().push(position);
    }
    let mut groups = Vec::from_iter(groups.into_values());
    for group in &mut groups {
        let gvk = &operations[group[0]].target.gvk;
        group.truncate(group.iter().take_while(|it| operations[**it].target.gvk == *gvk).count());
    }
    groups.sort_unstable();
    groups
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::patch_collector::Action;

    fn patch(api_version: &str, kind: &str, name: &str) -> Operation {
        let gvk = Gvk::parse(api_version, kind).unwrap();
        Operation {
            target: ObjectRef { gvk, namespace: "demo".to_owned(), name: name.to_owned() },
            action: Action::MergePatch { patch: json!({}) },
            subresource: None,
            ignore_missing_object: false,
            on_failure: false,
        }
    }

    #[test]
    fn an_object_is_followed_until_another_version_is_named() {
        let operations = [
            patch("a.io/v1", "Widget", "z"),
            patch("b.io/v1", "Widget", "z"),
            patch("a.io/v1", "Widget", "z"),
            patch("a.io/v1", "Widget", "a"),
            patch("a.io/v2", "Widget", "z"),
            patch("a.io/v1", "Widget", "z"),
        ];
        assert_eq!(by_object(&operations), [vec![0, 2], vec![1], vec![3]]);
    }

    #[test]
    fn an_earlier_operation_can_change_every_version_of_its_object() {
        let earlier = [patch("a.io/v1", "Widget", "a")];
        for (later, expected) in [
            (patch("a.io/v2", "Widget", "a"), true),
            (patch("b.io/v1", "Widget", "a"), false),
            (patch("a.io/v1", "Widget", "b"), false),
        ] {
            assert_eq!(EarlierOperations(&earlier).may_change(&later.target), expected, "{later}");
        }
    }
}
