//! What a plan says about the writes beside its revision: repairs, and the edits of Secrets that the record keeps.

use std::collections::{BTreeMap, BTreeSet};

use barbless_cluster::{Foreseen, PlannedChange, Record};
use barbless_package::failure::Failure;
use barbless_package::identity::ObjectRef;
use barbless_release::release::Plan;
use barbless_release::release::repair::{has_early_hook, obstructs};
use barbless_release::release::secret_edits::SecretEdits;

use super::RepairSource;
use crate::reconciler::environment::Environment;
use crate::reconciler::records::edited_secrets;

#[derive(Default)]
pub(crate) struct RepairPreview {
    /// The objects that an operator recreates ahead of the plan, if they are missing.
    repairable: Vec<ObjectRef>,
    /// The edits of Secrets, live or recorded.
    edits: SecretEdits,
    /// The Secrets whose edit the record does not have yet.
    unstored: Vec<ObjectRef>,
}

/// Leaves out the edits, which are secret.
impl std::fmt::Debug for RepairPreview {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("RepairPreview")
            .field("repairable", &self.repairable)
            .field("unstored", &self.unstored)
            .finish_non_exhaustive()
    }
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
        let unstored = edits.storable_since(&edited_secrets::recorded(history)).cloned().collect();
        Ok(Self { repairable, edits, unstored })
    }

    /// For a plan that an operator applies as a revision.
    pub(crate) fn repair_notes(&self, plan: &Plan, foreseen: &[Foreseen]) -> Vec<String> {
        let when = if has_early_hook(plan) { "before the Helm hooks run" } else { "if the change has to wait" };
        let missing = BTreeSet::from_iter(missing(foreseen));
        let repaired = self.repairable.iter().filter(|it| missing.contains(it));
        repaired.map(|it| format!("{it} is missing, and is recreated from the release record {when}")).collect()
    }

    /// For a plan that is applied, or whose release has an operator.
    pub(crate) fn edit_notes(&self, foreseen: &[Foreseen], is_applied: bool) -> Vec<String> {
        let edited = BTreeSet::from_iter(self.edits.secrets().map(|(target, _)| target));
        let restored = missing(foreseen).filter(|it| edited.contains(it));
        let restored =
            restored.map(|it| format!("{it} was edited before it was deleted, and gets its edited passwords back"));
        let overwritten = if is_applied { self.overwritten(foreseen) } else { BTreeMap::new() };
        let lost = overwritten.iter().map(|(it, keys)| format!("the edit of {it} is overwritten: {}", keys.join(", ")));
        let stored = self.unstored.iter().filter(|it| !overwritten.contains_key(it));
        let stored = stored.map(|it| format!("the edit of {it} is stored in the release record"));
        restored.chain(lost).chain(stored).collect()
    }

    /// The edited keys of each live Secret that an apply replaces.
    fn overwritten<'a>(&self, foreseen: &'a [Foreseen]) -> BTreeMap<&'a ObjectRef, Vec<&'a str>> {
        foreseen
            .iter()
            .filter(|it| it.before.is_some() && it.outlook == PlannedChange::Applied)
            .filter_map(|it| {
                let keys = self.edits.overwritten_by(&it.target, it.after.as_ref()?);
                (!keys.is_empty()).then(|| (&it.target, Vec::from_iter(keys)))
            })
            .collect()
    }
}

fn missing(foreseen: &[Foreseen]) -> impl Iterator<Item = &ObjectRef> {
    foreseen.iter().filter(|it| it.before.is_none()).map(|it| &it.target)
}
