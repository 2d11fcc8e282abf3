//! Applies [`crate::redaction::hook_values`] to the values and the stored runs of an application.

use std::collections::BTreeSet;

use barbless_package::run::ValuesChange;
use barbless_package::values::Patches;

use super::Packages;
use crate::redaction::hook_values::{ProvisionalRun, texts_of};

fn stored_texts(patches: &Patches) -> BTreeSet<String> {
    texts_of(patches.entries().iter().map(|it| &it.change))
}

fn current_texts(packages: &Packages) -> BTreeSet<String> {
    packages.data().values.as_ref().map(|it| stored_texts(it.patches())).unwrap_or_default()
}

fn retain_provisional(packages: &Packages, texts: BTreeSet<String>) -> BTreeSet<String> {
    let env = &packages.env;
    // The global hooks have no render.
    if env.id.is_global() {
        return BTreeSet::new();
    }
    env.instance.redactor.provisional(texts, &packages.documents().settings)
}

/// The provisionally secret texts of the current values.
pub(crate) fn of_values(packages: &Packages) -> BTreeSet<String> {
    retain_provisional(packages, current_texts(packages))
}

/// The provisionally secret texts of the changes of one run.
pub(crate) fn of_changes(packages: &Packages, changes: &[ValuesChange]) -> BTreeSet<String> {
    retain_provisional(packages, texts_of(changes))
}

/// Classifies the values of a release record, whose secrets must be registered already.
pub(super) fn classify_recorded(packages: &Packages, recorded: &Patches) {
    packages.env.instance.redactor.classify(stored_texts(recorded), &[]);
}

/// What hooks had set when a render began. Later values stay provisionally secret.
pub(crate) struct RenderedValues {
    runs: Vec<ProvisionalRun>,
    texts: BTreeSet<String>,
}

impl RenderedValues {
    pub(crate) fn before_render(packages: &Packages) -> Self {
        Self { runs: packages.env.instance.redactor.provisional_runs(), texts: current_texts(packages) }
    }

    /// Classifies them after the render has succeeded, and corrects the stored runs.
    pub(crate) fn classify(self, packages: &Packages) {
        let env = &packages.env;
        let verdict = env.instance.redactor.classify(self.texts, &self.runs);
        for run in &self.runs {
            env.services.runs.amend(&env.id.to_string(), run.id, |record| run.correct(record, &verdict));
        }
    }
}
