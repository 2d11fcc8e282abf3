//! Finds and undoes edits of a release's objects. A dry run tells, so defaults and mutating webhooks are not drift.

use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::ApplicationId;
use barbless_release::drift::{self, EditState, ObjectEdit};
use barbless_release::release::conflict::{self, Rule, Settled, Settlement};
use barbless_release::release::prune_protection::PruneProtection;
use barbless_release::release::{ReleaseObject, changes_nothing};
use serde_json::Value;

use crate::application::MANAGER;
use crate::limits::CONFLICT_RETRIES;
use crate::release::other_release;
use crate::request::{Target, label, metadata};
use crate::{Cluster, Error};

impl Cluster {
    /// Compares an object with the live one, and writes nothing. `rules` must settle every conflict. An object that is
    /// absent or no longer the application's has no edit.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn compare_object(
        &self,
        application: &ApplicationId,
        object: &ReleaseObject,
        rules: &[Rule],
    ) -> Result<Option<ObjectEdit>, Error> {
        Ok(self.edit_of(application, object, rules, None).await?.map(|(edit, _)| edit))
    }

    /// Undoes an edit, unless the object has changed since it was found. Returns whether it did.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn undo_edit(
        &self,
        application: &ApplicationId,
        object: &ReleaseObject,
        rules: &[Rule],
        edit: &ObjectEdit,
    ) -> Result<bool, Error> {
        Ok(self.edit_of(application, object, rules, Some(edit)).await?.is_some_and(|(_, is_undone)| is_undone))
    }

    async fn edit_of(
        &self,
        application: &ApplicationId,
        object: &ReleaseObject,
        rules: &[Rule],
        undo: Option<&ObjectEdit>,
    ) -> Result<Option<(ObjectEdit, bool)>, Error> {
        let Some(expected) = drift::expected(object) else { return Ok(None) };
        let at = Target { resource: &self.resolve(&object.target.gvk).await?, object: &object.target };
        let is_ours = |live: &Value| {
            label(live, INSTANCE_LABEL) == Some(&application.label()) && metadata(live, "deletionTimestamp").is_none()
        };
        for _ in 0..CONFLICT_RETRIES {
            let Some(live) = self.get_in(&at).await?.filter(is_ours) else { return Ok(None) };
            if let Some(owner) = other_release(application, &live) {
                let state = EditState::Taken(owner);
                let edit = ObjectEdit { target: object.target.clone(), fields: Vec::new(), fingerprint: 0, state };
                return Ok(Some((edit, false)));
            }
            let expected = PruneProtection::Unchanged.annotated(&expected, Some(&live));
            if changes_nothing(&expected, &live, MANAGER) {
                return Ok(None);
            }
            match self.compare(&at, expected.into_owned(), &live, rules, undo).await {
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
        undo: Option<&ObjectEdit>,
    ) -> Result<Option<(ObjectEdit, bool)>, Error> {
        // After the rules for single fields, so that a user can take the replica count.
        let (specific, general): (Vec<_>, Vec<_>) =
            rules.iter().cloned().partition(|it| it.field != "." || it.settlement == Settlement::Yield);
        let rules = &[specific, Vec::from_iter(drift::scale_rule(at.object, live)), general].concat();
        for precondition in ["uid", "resourceVersion"] {
            expected["metadata"][precondition] = live["metadata"][precondition].clone();
        }
        let applied = match self.dry_apply_in(at, MANAGER, false, &expected).await {
            Ok(applied) => applied,
            Err(error) => {
                let Some(conflict) = error.field_conflict(at.object) else { return Err(error) };
                let fields = Vec::from_iter(conflict.fields.iter().map(|it| it.field.as_str()));
                // The platform would repeat its edit after each correction.
                let rules = [&conflict.platform_rules(Settlement::Yield), rules.as_slice()].concat();
                let Settled::Retry { object, .. } = conflict::settle(at.object, &expected, &fields, &rules) else {
                    return Err(error);
                };
                expected = object;
                self.dry_apply_in(at, MANAGER, true, &expected).await?
            }
        };
        let applied = drift::without_unset_fields(&expected, live, applied);
        let fields = drift::edited_fields(at.object, live, &applied, rules);
        if fields.is_empty() {
            return Ok(None);
        }
        let state =
            if drift::would_delete_data(live, &applied) { EditState::WouldDeleteData } else { EditState::Correctable };
        let edit = ObjectEdit { target: at.object.clone(), fields, fingerprint: drift::fingerprint(live), state };
        let is_undone =
            edit.state == EditState::Correctable && undo.is_some_and(|it| it.fingerprint == edit.fingerprint);
        if is_undone {
            self.apply_in(at, None, MANAGER, true, &expected).await?;
        }
        Ok(Some((edit, is_undone)))
    }
}
