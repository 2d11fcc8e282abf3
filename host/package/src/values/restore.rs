//! Fits what hooks have set to the schemas and the settings of another version.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::{CHANGES_MAX, Patch, Patches, Unfit, Values};
use crate::package::{Package, Problem};
use crate::reason::Code;
use crate::run::ValuesChange;

impl Values {
    /// The values of a package with what hooks set before: of an earlier process, or of an earlier version. That it was
    /// valid then says nothing, so what does not fit is left out: changes of settings one by one, and otherwise all that
    /// a hook changed, because half of it may be worse than nothing. Generated values apply as far as they fit, and the
    /// rest of them stays stored for a version that accepts it. Also gives why, once for each hook that lost any.
    ///
    /// # Errors
    /// As [`compute`](super::compute) without any of it.
    pub fn restored(
        package: Arc<Package>,
        settings: Value,
        patches: &Patches,
        values_bytes: u64,
    ) -> Result<(Self, Vec<Unfit>), Vec<Problem>> {
        let values = Self::new(package, settings, Patches::default(), None, values_bytes)?;
        let mut unfit: Vec<Unfit> = Vec::new();
        let mut kept = Patches { entries: Vec::new(), ..patches.clone() };
        for entry in patches.entries.iter().take(CHANGES_MAX) {
            let may_hide_settings = patches.hidden_settings.contains_key(&entry.change.pointer);
            // A chart's settings go on top of the stored changes, so a generated value can stay beneath one.
            let stays = values.of_chart && patches.provenance.is_generated(&entry.change.pointer);
            let problem = values.refuse_stored(entry, may_hide_settings);
            let Some(problem) = problem.filter(|it| !(stays && it.reason == Code::SettingOverridden)) else {
                kept.entries.push(entry.clone());
                continue;
            };
            kept.set_aside(entry);
            if !unfit.iter().any(|one| one.hook == entry.hook) {
                unfit.push(Unfit { hook: entry.hook.clone(), problems: vec![problem] });
            }
        }
        kept.provenance.retain(&kept.entries);
        if kept.is_empty() {
            return Ok((values, unfit));
        }
        let fitting = match values.with_patches(kept.clone()) {
            Ok(all) => all,
            Err(_) => values.with_patches(values.without_unfit_hooks(&kept, &mut unfit))?,
        };
        Ok((fitting.with_unused_values(), unfit))
    }

    fn without_unfit_hooks(&self, patches: &Patches, unfit: &mut Vec<Unfit>) -> Patches {
        let mut kept = patches.clone();
        let mut checked = BTreeSet::new();
        for hook in patches.hooks() {
            checked.insert(hook.to_owned());
            if let Err(problems) = self.with_patches(kept.only_of(&checked)) {
                kept = kept.with_hook_set_aside(hook);
                unfit.retain(|one| one.hook != hook);
                unfit.push(Unfit { hook: hook.to_owned(), problems });
            }
        }
        kept
    }

    pub(super) fn with_patches(&self, patches: Patches) -> Result<Self, Vec<Problem>> {
        Self::new(Arc::clone(&self.package), self.settings.clone(), patches, None, self.values_bytes)
    }

    /// Why a stored change no longer applies, whatever the schema of the values says.
    pub(super) fn refuse_stored(&self, entry: &Patch, may_hide_settings: bool) -> Option<Problem> {
        self.refuse(&entry.change, may_hide_settings).filter(|_| !self.merges_with_settings(&entry.change))
    }

    /// Whether a stored object has become the parent of a chart's setting. Its other members still apply.
    fn merges_with_settings(&self, change: &ValuesChange) -> bool {
        self.of_chart
            && change.value.as_ref().is_some_and(Value::is_object)
            && self.own.settings.pointer(&change.pointer).is_some_and(Value::is_object)
    }
}
