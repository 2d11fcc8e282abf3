//! A plan as `beforeApply` hooks see it.

use std::collections::BTreeMap;

use super::{Plan, ReleaseAction, ReleaseObject};
use barbless_package::identity::ObjectRef;
use barbless_package::run::facts::{ChangeType, ObjectChange, RevisionAction, RevisionPlan};

impl Plan {
    /// `earlier` has the objects of the deployed revision and of the failed ones after it. The cluster may have those of
    /// any of them, so an object is unchanged only if all agree.
    #[must_use]
    pub fn summary(&self, revision: u32, version: &str, earlier: &[&[ReleaseObject]]) -> RevisionPlan {
        let key = |it: &ObjectRef| (it.gvk.group.clone(), it.gvk.kind.clone(), it.namespace.clone(), it.name.clone());
        let index = |objects: &&'_ [ReleaseObject]| {
            BTreeMap::from_iter(objects.iter().enumerate().map(|(at, it)| (key(&it.target), at)))
        };
        let indexes = Vec::from_iter(earlier.iter().map(index));
        let written = self.objects.iter().filter_map(|new| {
            let key = key(&new.target);
            let mut versions =
                earlier.iter().zip(&indexes).map(|(objects, index)| Some(&objects.get(*index.get(&key)?)?.object));
            if self.action == ReleaseAction::Install || indexes.first().is_none_or(|it| !it.contains_key(&key)) {
                return Some((ChangeType::Create, &new.target));
            }
            versions.any(|it| it != Some(&new.object)).then_some((ChangeType::Update, &new.target))
        });
        let changes =
            written.chain(self.prune.iter().map(|it| (ChangeType::Delete, it))).map(|(change, target)| ObjectChange {
                change,
                api_version: target.gvk.api_version(),
                kind: target.gvk.kind.clone(),
                namespace: target.namespace.clone(),
                name: target.name.clone(),
            });
        let action = match self.action {
            ReleaseAction::Install => RevisionAction::Install,
            ReleaseAction::Rollback => RevisionAction::Rollback,
            _ => RevisionAction::Upgrade,
        };
        RevisionPlan { action, revision, version: version.to_owned(), changes: changes.collect() }
    }
}
