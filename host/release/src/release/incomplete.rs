//! A render that may lack objects only because something is absent or has failed. Dropping them needs approval.

use std::collections::BTreeSet;

use super::revision::RecordedInput;
use barbless_package::attachment::Resolved;
use barbless_package::hook::HookDeclaration;
use barbless_package::identity::ObjectRef;

/// The objects that a plan drops, although nobody may have decided that.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IncompleteRender {
    /// At least one.
    pub dropped: Vec<ObjectRef>,
    /// With its remedy.
    pub cause: String,
}

impl IncompleteRender {
    /// For the result of [`super::data_loss::without_template`].
    #[must_use]
    pub fn without_templates(dropped: Vec<&ObjectRef>) -> Option<Self> {
        let cause =
            "templates are missing from the package (if its folder is incomplete, repair it and restart the operator)";
        (!dropped.is_empty()).then(|| Self { dropped: dropped.into_iter().cloned().collect(), cause: cause.to_owned() })
    }

    /// For a render that did not wait for a hook. Another version or attachment may need values that this hook has never set.
    /// With the same code, the values are those that the objects in use were rendered with, or later ones.
    #[must_use]
    pub fn without_values_of(
        hook: &str,
        in_use: &RecordedInput<'_>,
        version: &str,
        attachments: &[Resolved],
        pruned: &[ObjectRef],
    ) -> Option<Self> {
        let is_other_code = in_use.version != version || in_use.attachments != attachments;
        (is_other_code && !pruned.is_empty()).then(|| Self {
            dropped: pruned.to_vec(),
            cause: format!(
                "the synchronization of hook '{hook}' has failed or is skipped, so its values may be missing (no approval is needed once it succeeds)"
            ),
        })
    }
}

/// The synchronization runs that have failed since the bindings started, each with its hook and bindings.
#[derive(Debug, Default)]
pub struct FailedSynchronizations(BTreeSet<(String, Vec<String>)>);

impl FailedSynchronizations {
    /// The state when the bindings start. A skipped hook counts until it has had a run, even if it is no longer skipped.
    #[must_use]
    pub fn at_start<'a>(hooks: impl IntoIterator<Item = &'a HookDeclaration>, skipped: &[String]) -> Self {
        let synchronizes = |it: &&HookDeclaration| it.kubernetes().next().is_some() && it.controller().is_none();
        let names = hooks.into_iter().filter(synchronizes).map(|it| &it.name);
        Self(names.filter(|it| skipped.contains(it)).map(|it| (it.clone(), Vec::new())).collect())
    }

    /// Notes a run that has failed.
    pub fn insert(&mut self, hook: &str, bindings: &[String]) {
        self.0.insert((hook.to_owned(), bindings.to_vec()));
    }

    /// Notes a run that has succeeded.
    pub fn remove(&mut self, hook: &str, bindings: &[String]) {
        self.0.retain(|(name, failed)| name != hook || !(failed.is_empty() || failed == bindings));
    }

    /// One of their hooks.
    #[must_use]
    pub fn first_hook(&self) -> Option<String> {
        self.0.first().map(|(hook, _)| hook.clone())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_another_version_may_lack_the_values_of_a_failed_hook() {
        let object = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}});
        let pruned = [ObjectRef::of(&object).unwrap()];
        let in_use =
            RecordedInput { version: "1.0.0", settings: &json!({}), attachments: Vec::new(), is_held_rollback: false };
        let dropped = |version, pruned| {
            IncompleteRender::without_values_of("serve", &in_use, version, &[], pruned).map(|it| it.dropped)
        };
        assert_eq!(dropped("2.0.0", &pruned), Some(pruned.to_vec()));
        assert_eq!(dropped("2.0.0", &[]), None);
        assert_eq!(dropped("1.0.0", &pruned), None);
    }

    #[test]
    fn a_hook_counts_until_each_of_its_runs_has_succeeded() {
        let [first, second] = [["a".to_owned()], ["b".to_owned()]];
        let mut failed = FailedSynchronizations::default();
        failed.insert("serve", &first);
        failed.insert("serve", &second);
        failed.remove("serve", &first);
        assert_eq!(failed.first_hook().as_deref(), Some("serve"));
        failed.remove("serve", &second);
        assert_eq!(failed.first_hook(), None);
    }
}
