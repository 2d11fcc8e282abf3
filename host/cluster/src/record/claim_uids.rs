//! Stores the [`ClaimUids`] of a release in its newest record, and compares them with the live PVCs.

use barbless_release::release::ReleaseObject;
use barbless_release::release::claim_uids::{ClaimReview, ClaimUids, has_lasting_claims, may_be_scaled_down};
use jiff::Timestamp;
use serde_json::json;

use super::{Record, RecordError, chart_files, store};
use crate::error::Error;
use crate::limits::RECORD_BYTES;
use crate::request::metadata;
use crate::{ClaimLists, Cluster};

/// A file of the chart, so that the signature covers it.
const FILE: &str = "barbless-claims.json";

impl Record {
    /// The PVCs of StatefulSets that were known when this was the newest revision.
    #[must_use]
    pub fn claim_uids(&self) -> ClaimUids {
        let is_trusted = self.is_authentic() && !self.written_by_helm;
        chart_files::read(&self.document, FILE).filter(|_| is_trusted).unwrap_or_default()
    }

    /// Returns whether they are other ones, and fit.
    pub(crate) fn take_claim_uids(&mut self, uids: &ClaimUids) -> Result<bool, RecordError> {
        if self.claim_uids() == *uids {
            return Ok(false);
        }
        let mut updated = self.clone();
        chart_files::write(&mut updated.document, FILE, (!uids.is_empty()).then(|| json!(uids)).as_ref());
        if updated.fitting()?.len() > RECORD_BYTES {
            tracing::warn!(application = %self.application, "the release record has no room for the UIDs of its PVCs");
            return Ok(false);
        }
        *self = updated;
        Ok(true)
    }
}

impl Cluster {
    /// Updates the UIDs in a record that nobody works on.
    ///
    /// # Errors
    /// See [`RecordError`].
    pub async fn keep_claim_uids(&self, record: &mut Record, uids: &ClaimUids) -> Result<(), RecordError> {
        let is_writable = record.is_authentic() && !record.written_by_helm && record.owner.is_none();
        if is_writable && record.take_claim_uids(uids)? {
            self.store(record, store::Hold::Keep, Timestamp::now()).await?;
        }
        Ok(())
    }

    /// Compares the PVCs of the StatefulSets among these objects with the known ones. Those that may not be listed stay known.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn review_claims(&self, known: &ClaimUids, objects: &[ReleaseObject]) -> Result<ClaimReview, Error> {
        let lists = ClaimLists::default();
        // A grant's ServiceAccount needs no access to the PVCs of a StatefulSet.
        let reader = self.host.as_deref().unwrap_or(self);
        let mut review = ClaimReview::default();
        for set in objects.iter().filter(|it| has_lasting_claims(it)) {
            let Some(mut claims) = lists.of(self, &set.target.namespace).await? else {
                review.add(known, set, None, &[]);
                continue;
            };
            let changed = known.changed(set, &claims);
            for target in &changed {
                // A list has no field managers.
                let Some(listed) = claims.iter_mut().find(|it| metadata(it, "name") == Some(&target.name)) else {
                    continue;
                };
                match reader.get(target).await {
                    Ok(Some(whole)) => *listed = whole,
                    Err(error) if error.code() != Some(403) => return Err(error),
                    Ok(None) | Err(_) => {}
                }
            }
            let needs_replicas = !changed.is_empty() || may_be_scaled_down(&set.object, &claims);
            let live = if needs_replicas { self.get(&set.target).await? } else { None };
            review.add(known, set, live.as_ref(), &claims);
        }
        Ok(review)
    }
}
