//! Finds and undoes edits of a release's objects. A dry run tells, so defaults and mutating webhooks are not drift.

use barbless_domain::drift;
use barbless_domain::grant::INSTANCE_LABEL;
use barbless_domain::identity::ApplicationId;
use barbless_domain::release::conflict::{self, Rule, Settled};
use barbless_domain::release::{ReleaseObject, changes_nothing};
use serde_json::Value;

use crate::application::MANAGER;
use crate::limits::CONFLICT_RETRIES;
use crate::request::{Target, label, metadata};
use crate::{Cluster, Error};

/// How a live object differs from the release.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Edit {
    /// The paths of the fields.
    pub fields: Vec<String>,
    /// Whether it was undone.
    pub is_corrected: bool,
}

impl Cluster {
    /// Compares an object with the live one, and undoes the difference if `correct` is set and that deletes no data. `rules`
    /// must settle every conflict. An object that is absent or no longer the application's is left alone.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn find_edit(
        &self,
        application: &ApplicationId,
        object: &ReleaseObject,
        rules: &[Rule],
        correct: bool,
    ) -> Result<Option<Edit>, Error> {
        let Some(expected) = drift::expected(object) else { return Ok(None) };
        let at = Target { resource: &self.resolve(&object.target.gvk).await?, object: &object.target };
        let is_ours = |live: &Value| {
            label(live, INSTANCE_LABEL) == Some(&application.label()) && metadata(live, "deletionTimestamp").is_none()
        };
        for _ in 0..CONFLICT_RETRIES {
            let live =
                self.get_in(&at).await?.filter(|live| is_ours(live) && !changes_nothing(&expected, live, MANAGER));
            let Some(live) = live else { return Ok(None) };
            match self.compare(&at, expected.clone(), &live, rules, correct).await {
                Err(error) if error.is_lost_race() => {}
                outcome => return outcome,
            }
        }
        Err(Error::Contended { action: "apply", object: object.target.to_string(), attempts: CONFLICT_RETRIES })
    }

    async fn compare(
        &self,
        at: &Target<'_>,
        mut expected: Value,
        live: &Value,
        rules: &[Rule],
        correct: bool,
    ) -> Result<Option<Edit>, Error> {
        for precondition in ["uid", "resourceVersion"] {
            expected["metadata"][precondition] = live["metadata"][precondition].clone();
        }
        let applied = match self.dry_apply_in(at, MANAGER, false, &expected).await {
            Ok(applied) => applied,
            Err(error) => {
                let Some(conflict) = error.field_conflict(at.object) else { return Err(error) };
                let fields = Vec::from_iter(conflict.fields.iter().map(|it| it.field.as_str()));
                let Settled::Retry { object, .. } = conflict::settle(at.object, &expected, &fields, rules) else {
                    return Err(error);
                };
                expected = object;
                self.dry_apply_in(at, MANAGER, true, &expected).await?
            }
        };
        let fields = drift::edited_fields(at.object, live, &applied, rules);
        if fields.is_empty() {
            return Ok(None);
        }
        let is_corrected = correct && !drift::would_delete_data(live, &applied);
        if is_corrected {
            self.apply_in(at, None, MANAGER, true, &expected).await?;
        }
        Ok(Some(Edit { fields, is_corrected }))
    }
}
