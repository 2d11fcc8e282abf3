//! Stores the [`ReleaseIdentity`] in a record.
//!
//! It is a file of the chart. Helm drops unknown keys from every record that it rewrites, but keeps the chart and copies it in
//! a rollback.

use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::values::Patches;
use barbless_release::release::{ReleaseIdentity, ReleaseObject, ReleaseStatus};
use jiff::Timestamp;
use serde_json::{Map, Value, json};

use super::{Record, RecordError, chart_files, store};
use crate::Cluster;
use crate::limits::RECORD_BYTES;
use crate::request::label;

const FILE: &str = "barbless-release.json";
/// The revision for which the files were written. In a copy that `helm rollback` made, it is an older one.
const ORIGIN_FILE: &str = "barbless-revision.json";
/// Written once, with the manifests and notes that it is about.
const COPIED_SECRETS_FILE: &str = "barbless-copied-secrets.json";

impl Record {
    pub(super) fn set_copied_secrets(&mut self, texts: &[String]) {
        chart_files::write(&mut self.document, COPIED_SECRETS_FILE, (!texts.is_empty()).then(|| json!(texts)).as_ref());
    }

    /// The secrets that templates or hooks copied into its notes, its values, or objects other than Secrets.
    #[must_use]
    pub fn copied_secrets(&self) -> Vec<String> {
        chart_files::read(&self.document, COPIED_SECRETS_FILE).unwrap_or_default()
    }

    pub(super) fn set_identity(&mut self, identity: &ReleaseIdentity) {
        chart_files::write(&mut self.document, FILE, Some(&json!(identity)));
        chart_files::write(&mut self.document, ORIGIN_FILE, Some(&json!(self.revision)));
        self.set_chart_values(&identity.chart_values);
    }

    /// The default values of its chart.
    #[must_use]
    pub fn chart_values(&self) -> Map<String, Value> {
        self.document.get("chart").and_then(|chart| chart["values"].as_object()).cloned().unwrap_or_default()
    }

    pub(super) fn set_chart_values(&mut self, values: &Map<String, Value>) {
        if let Some(Value::Object(chart)) = self.document.get_mut("chart") {
            chart.insert("values".to_owned(), values.clone().into());
        }
    }

    /// The identity as of this revision. The current one is [`Self::identity_of`] the history.
    #[must_use]
    pub fn identity(&self) -> Option<ReleaseIdentity> {
        let mut identity = self.stored_identity().filter(|it| self.is_authentic() || !it.revision.is_standalone)?;
        identity.chart_values = self.chart_values();
        Some(identity)
    }

    fn stored_identity(&self) -> Option<ReleaseIdentity> {
        chart_files::read(&self.document, FILE).filter(|_| !self.has_templates())
    }

    /// What the command line stored in this revision, if an operator reads it. Anybody may have written that.
    pub(super) fn unsigned_identity(&self) -> Option<ReleaseIdentity> {
        if self.is_authentic() { None } else { self.stored_identity().filter(|it| it.revision.is_standalone) }
    }

    /// Whether the command line applied this revision, without an operator.
    #[must_use]
    pub fn is_standalone(&self) -> bool {
        self.stored_identity().is_some_and(|it| it.revision.is_standalone)
    }

    /// The records that we wrote or Helm copied, with the most recent state first.
    fn by_recency(history: &[Self]) -> impl Iterator<Item = &Self> {
        let mut records: Vec<_> = history.iter().filter(|it| !it.has_templates() && it.is_authentic()).collect();
        records.sort_by_cached_key(|it| match it.written_by_helm {
            true => chart_files::read(&it.document, ORIGIN_FILE),
            false => Some(it.revision),
        });
        records.into_iter().rev()
    }

    /// The most recent values of hooks in a history.
    #[must_use]
    pub fn patches_of(history: &[Self]) -> Patches {
        let standalone = || Self::awaiting_adoption(history).filter(|it| it.is_standalone());
        Self::by_recency(history).next().or_else(standalone).map(|record| record.patches.clone()).unwrap_or_default()
    }

    /// The objects and Helm hooks of the deployed revision, and those that only later attempts have.
    #[must_use]
    pub fn manifests_of(history: &[Self]) -> Vec<ReleaseObject> {
        let (earlier, current) = history
            .split_at(history.iter().rposition(|it| it.status == ReleaseStatus::Deployed).map_or(0, |at| at + 1));
        let attempts = current.iter().rev().take_while(|it| it.status != ReleaseStatus::Superseded);
        let all = earlier.last().into_iter().chain(attempts).flat_map(|record| {
            let hooks = record.hooks.iter().map(|it| it.hook.clone());
            let hooks = hooks.map(|it| ReleaseObject { target: it.target, object: it.object, source: it.source });
            record.objects.iter().cloned().chain(hooks)
        });
        let mut seen = std::collections::BTreeSet::new();
        all.filter(|it| seen.insert(it.target.clone())).collect()
    }

    /// Helm stores the templates of a chart; we never do.
    pub(super) fn has_templates(&self) -> bool {
        self.document.get("chart").is_some_and(|chart| chart["templates"].get(0).is_some())
    }

    /// Whether Helm rendered this revision, and did not just copy or rewrite one of ours.
    pub(super) fn is_rendered_by_helm(&self) -> bool {
        let is_labelled = || self.objects.iter().any(|it| label(&it.object, INSTANCE_LABEL).is_some());
        let is_foreign = || self.has_templates() || self.is_standalone() || !is_labelled();
        self.written_by_helm && self.identity().is_none() && is_foreign()
    }

    /// Helm's current revision, if the adoption of this history has not succeeded yet.
    #[must_use]
    pub fn awaiting_adoption(history: &[Self]) -> Option<&Self> {
        use ReleaseStatus::{Deployed, Superseded, Uninstalling};
        let succeeded = |it: &Self| matches!(it.status, Deployed | Superseded | Uninstalling);
        let current = match history.iter().rfind(|it| succeeded(it)) {
            Some(deployed) => Some(deployed).filter(|it| it.is_rendered_by_helm()),
            None => history.iter().rfind(|it| it.is_rendered_by_helm()),
        };
        // An Application overrules a later `helm upgrade`. Without one, that upgrade is the current state.
        let is_adopted = |it: &Self| succeeded(it) && it.identity().is_some_and(|it| !it.revision.is_standalone);
        current.filter(|_| !history.iter().any(is_adopted))
    }

    /// The revision whose hooks an uninstall runs. That of a failed upgrade counts only if no other has succeeded.
    #[must_use]
    pub fn installed(history: &[Self]) -> Option<&Self> {
        let deployed = history.iter().rfind(|it| it.status == ReleaseStatus::Deployed);
        deployed.filter(|it| it.is_authentic() && !it.written_by_helm).or(history.last())
    }

    /// The identity of the release with this history, oldest first; nothing if it is empty.
    #[must_use]
    pub fn identity_of(history: &[Self]) -> Option<ReleaseIdentity> {
        let application = &history.last()?.application;
        let stored = || Self::by_recency(history).find_map(Self::identity);
        let mut identity = match Self::awaiting_adoption(history) {
            Some(helm) => {
                let mut adopted = ReleaseIdentity::adopted(application, &helm.settings);
                // A failed revision may have written new generated values.
                if helm.is_standalone()
                    && let Some(standalone) = history.iter().rev().find_map(Self::unsigned_identity)
                {
                    adopted = adopted.continuing(standalone);
                }
                let attempt = history.last().and_then(Self::identity);
                adopted.generated.values = attempt.and_then(|it| it.generated.values).or(adopted.generated.values);
                adopted
            }
            None => stored().unwrap_or_else(|| ReleaseIdentity::legacy(application)),
        };
        identity.generated.seed = history.iter().rev().find_map(|it| it.seed.clone()).or(identity.generated.seed);
        Some(identity)
    }
}

impl Cluster {
    /// Updates the identity and the values of hooks in a record that nobody works on, if they differ and fit.
    ///
    /// # Errors
    /// See [`RecordError`].
    pub async fn update_release_state(
        &self,
        record: &mut Record,
        identity: &ReleaseIdentity,
        patches: &Patches,
        now: Timestamp,
    ) -> Result<(), RecordError> {
        if record.identity().as_ref() == Some(identity) && !record.written_by_helm {
            return self.keep_patches(record, patches, now).await;
        }
        let mut updated = Record { patches: patches.clone(), ..record.clone() };
        updated.set_identity(identity);
        // The spec has come to ask for the objects of the rollback.
        updated.set_aside.take_if(|_| identity.revision.hold.is_none() && identity.revision.change.is_some());
        if updated == *record || record.is_rendered_by_helm() || record.owner.is_some() {
            return Ok(());
        }
        let bytes = updated.fitting()?.len();
        if bytes > RECORD_BYTES {
            return Err(RecordError::TooLarge { bytes, largest: record.largest() });
        }
        // The only difference was something that does not fit.
        if updated == *record {
            return Ok(());
        }
        *record = updated;
        self.store(record, store::Hold::Keep, now).await
    }
}
