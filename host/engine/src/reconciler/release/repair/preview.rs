//! What a plan says about the writes beside its revision: repairs, and the edits of Secrets that the record keeps.

use std::collections::BTreeSet;

use barbless_cluster::{Foreseen, Record};
use barbless_package::failure::Failure;
use barbless_package::identity::ObjectRef;
use barbless_release::release::Plan;
use barbless_release::release::repair::{has_early_hook, obstructs};

use super::RepairSource;
use crate::reconciler::environment::Environment;
use crate::reconciler::records::edited_secrets;

#[derive(Debug, Default)]
pub(crate) struct RepairPreview {
    /// The objects that an operator recreates ahead of the plan, if they are missing.
    repairable: Vec<ObjectRef>,
    /// The Secrets that have an edit, live or recorded.
    edited: BTreeSet<ObjectRef>,
    /// Those whose edit the record does not have yet.
    unstored: Vec<ObjectRef>,
}

impl RepairPreview {
    pub(crate) async fn of(env: &Environment, history: &[Record], plan: &Plan) -> Result<Self, Failure> {
        let mut repairable = Vec::new();
        if let Some(RepairSource { record, items, .. }) = RepairSource::of(history, None) {
            let lasting = BTreeSet::from_iter(items.iter().map(|it| &it.target));
            let objects = record.objects.iter().filter(|it| lasting.contains(&it.target) && !obstructs(plan, it));
            repairable.extend(objects.map(|it| it.target.clone()));
        }
        let edits = Box::pin(edited_secrets::current(env, history)).await?;
        Ok(Self {
            repairable,
            edited: edits.secrets().map(|(target, _)| target.clone()).collect(),
            unstored: edits.storable_since(&edited_secrets::recorded(history)).cloned().collect(),
        })
    }

    /// For a plan that an operator applies as a revision.
    pub(crate) fn repair_notes(&self, plan: &Plan, foreseen: &[Foreseen]) -> Vec<String> {
        let when = if has_early_hook(plan) { "before the Helm hooks run" } else { "if the change has to wait" };
        let missing = BTreeSet::from_iter(missing(foreseen));
        let repaired = self.repairable.iter().filter(|it| missing.contains(it));
        repaired.map(|it| format!("{it} is missing, and is recreated from the release record {when}")).collect()
    }

    /// For a plan that is applied, or whose release has an operator.
    pub(crate) fn edit_notes(&self, foreseen: &[Foreseen]) -> Vec<String> {
        let restored = missing(foreseen).filter(|it| self.edited.contains(it));
        let restored =
            restored.map(|it| format!("{it} was edited before it was deleted, and gets its edited passwords back"));
        let stored = self.unstored.iter().map(|it| format!("the edit of {it} is stored in the release record"));
        restored.chain(stored).collect()
    }
}

fn missing(foreseen: &[Foreseen]) -> impl Iterator<Item = &ObjectRef> {
    foreseen.iter().filter(|it| it.before.is_none()).map(|it| &it.target)
}
