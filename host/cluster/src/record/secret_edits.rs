//! Stores the [`SecretEdits`] of a release in its newest record.

use barbless_package::identity::ObjectRef;
use barbless_release::release::ReleaseStatus;
use barbless_release::release::hook_journal::HookJournal;
use barbless_release::release::secret_edits::{SecretEdits, WrittenSecrets};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::{Record, RecordError, chart_files, store};
use crate::Cluster;
use crate::limits::RECORD_BYTES;

/// A file of the chart, so that the signature covers it.
const FILE: &str = "barbless-edits.json";

impl Record {
    /// The edits that were known when this was the newest revision.
    #[must_use]
    pub fn secret_edits(&self) -> SecretEdits {
        let is_trusted = self.is_authentic() && !self.written_by_helm;
        chart_files::read(&self.document, FILE).filter(|_| is_trusted).unwrap_or_default()
    }

    pub(crate) fn set_secret_edits(&mut self, edits: &SecretEdits) {
        chart_files::write(&mut self.document, FILE, (!edits.is_empty()).then(|| json!(edits)).as_ref());
    }

    /// The Secrets of the deployed revision, and of each attempt after it that may have written them. One that waits for its
    /// migration has the edited password too, but a repair does not take its objects.
    #[must_use]
    pub fn written_secrets(history: &[Self]) -> WrittenSecrets<'_> {
        let deployed = history.iter().rposition(|it| it.status == ReleaseStatus::Deployed).unwrap_or(0);
        let mut written = WrittenSecrets::new();
        let mut earlier = HookJournal::default();
        for record in history.iter().skip(deployed) {
            let journal = record.hook_journal();
            for it in record.objects.iter().filter(|it| it.target.gvk.is_core("Secret")) {
                let manifests = written.entry(&it.target).or_default();
                if manifests.is_empty() || !journal.allows_repair(&earlier, &it.target) {
                    manifests.push(&it.object);
                }
            }
            earlier = journal;
        }
        written
    }

    /// Whether the edits are other ones, and fit.
    fn take_secret_edits(&mut self, edits: &SecretEdits) -> Result<bool, RecordError> {
        if self.secret_edits() == *edits {
            return Ok(false);
        }
        let mut updated = self.clone();
        updated.set_secret_edits(edits);
        if updated.fitting()?.len() > RECORD_BYTES {
            tracing::warn!(application = %self.application, "the release record has no room for the edits of its Secrets");
            return Ok(false);
        }
        *self = updated;
        Ok(true)
    }
}

impl Cluster {
    /// Updates the edits in a record that nobody works on.
    ///
    /// # Errors
    /// See [`RecordError`].
    pub async fn keep_secret_edits(&self, record: &mut Record, edits: &SecretEdits) -> Result<(), RecordError> {
        let is_writable = record.is_authentic() && !record.written_by_helm && record.owner.is_none();
        if is_writable && record.take_secret_edits(edits)? {
            self.store(record, store::Hold::Keep, Timestamp::now()).await?;
        }
        Ok(())
    }

    /// Stores the edit of a Secret that the revision is about to delete. `history` is read for the first such Secret.
    pub(crate) async fn keep_last_edit(
        &self,
        record: &mut Record,
        history: &mut Vec<Record>,
        target: &ObjectRef,
        live: &Value,
    ) -> Result<(), RecordError> {
        if history.is_empty() {
            *history = self.release_history(&record.application).await?;
        }
        let mut edits = record.secret_edits();
        edits.observe(target, &Record::written_secrets(history).remove(target).unwrap_or_default(), live);
        if record.take_secret_edits(&edits)? {
            self.store_progress(record, Timestamp::now()).await?;
        }
        Ok(())
    }
}
