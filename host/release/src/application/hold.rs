//! A rollback that holds: the inputs of the restored revision take the place of those in the spec.
//!
//! It holds until the spec asks for other objects, or somebody requests an upgrade. If the revision cannot be rendered again, its
//! objects are frozen instead.

use std::sync::Arc;

use barbless_api::crd::CrdPolicy;
use serde_json::Value;

use super::{ApplicationInput, Intent, ReconcileMode};
use crate::release::adoption::settings_over;
use crate::release::revision::restores_inputs;
use crate::release::revisions::{self, StoredRevision};
use crate::release::{Hold, RecordedChange, ReleaseIdentity};
use barbless_package::attachment::{AttachmentSpec, Resolved};

/// The inputs of the revision that a rollback has restored.
#[derive(Clone, PartialEq)]
pub struct RestoredInputs {
    /// The version of the package.
    pub version: String,
    /// The attachments, with the scripts that `scriptFrom` had then.
    pub attachments: Vec<Resolved>,
    /// The change that made the revision.
    pub change: RecordedChange,
    /// What the rollback holds against.
    pub hold: Hold,
    settings: Value,
    integer_settings: Vec<String>,
    upgrade_request: Option<String>,
}

/// Omits the settings, which may be secret.
impl std::fmt::Debug for RestoredInputs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RestoredInputs").field("version", &self.version).finish_non_exhaustive()
    }
}

/// The two parts of an input while a rollback holds.
#[derive(Debug, Clone, PartialEq)]
pub struct Selection {
    requested: Arc<ApplicationInput>,
    restored: Arc<RestoredInputs>,
}

impl RestoredInputs {
    /// Reads the record of a rollback. `None` if its objects are frozen, or it does not hold.
    #[must_use]
    pub fn of(version: &str, effective_settings: &Value, identity: ReleaseIdentity) -> Option<Self> {
        let settings = effective_settings.as_object().cloned().unwrap_or_default();
        Some(Self {
            version: version.to_owned(),
            attachments: identity.attachments.all,
            change: identity.revision.change?,
            hold: identity.revision.hold.filter(|it| !it.is_frozen)?,
            // The status shows the settings, and must not show the values of an adopted release.
            settings: settings_over(&identity.from_helm.values, &settings).into(),
            integer_settings: identity.settings.integers.into_iter().collect(),
            upgrade_request: identity.revision.upgrade_request,
        })
    }

    /// The input that the application runs with. `None` if `requested` ends the rollback.
    pub fn select(self: &Arc<Self>, requested: &Arc<ApplicationInput>) -> Option<ApplicationInput> {
        if !holds_for(&self.hold, Some(&self.change), self.upgrade_request.as_ref(), requested) {
            return None;
        }
        let mut input = ApplicationInput::clone(requested);
        input.spec.package_version.clone_from(&self.version);
        input.spec.settings = Some(self.settings.clone());
        input.spec.integer_settings.clone_from(&self.integer_settings);
        input.spec.resource_requests.clone_from(&self.change.resource_requests);
        AttachmentSpec::of_resolved(&self.attachments).write(&mut input.spec);
        // A rollback leaves the CRDs of the newer version, and so do the revisions that follow it.
        let crds = &mut input.spec.release.get_or_insert_default().crds;
        if *crds != Some(CrdPolicy::Skip) {
            *crds = Some(CrdPolicy::Create);
        }
        input.observed.scripts_digest.clear();
        input.requests.resets_values = false;
        input.observed.selection = Some(Selection { requested: Arc::clone(requested), restored: Arc::clone(self) });
        Some(input)
    }
}

impl ApplicationInput {
    /// The input as the Application has it, also while a rollback holds.
    #[must_use]
    pub fn requested(&self) -> &Self {
        self.observed.selection.as_ref().map_or(self, |it| &it.requested)
    }

    /// What a rollback has put in place of the spec.
    #[must_use]
    pub fn restored(&self) -> Option<&RestoredInputs> {
        self.observed.selection.as_ref().map(|it| &*it.restored)
    }
}

fn holds_for(
    hold: &Hold,
    restored: Option<&RecordedChange>,
    handled_upgrade: Option<&String>,
    input: &ApplicationInput,
) -> bool {
    let is_upgrade_requested = input.requests.upgrade.as_ref().is_some_and(|it| Some(it) != handled_upgrade);
    // A source of the settings has returned to what runs.
    let is_reverted = !hold.is_frozen && restored.is_some_and(|it| it.inputs == input.requested().inputs_digest());
    hold.spec == input.decision_digest() && !is_upgrade_requested && !is_reverted
}

/// Whether the rollback of the revision with this identity still holds.
#[must_use]
pub fn is_in_force(identity: &ReleaseIdentity, intent: &Intent) -> bool {
    let hold = identity.revision.hold.as_ref().filter(|_| intent.mode == ReconcileMode::Continuous);
    hold.is_some_and(|it| {
        holds_for(it, identity.revision.change.as_ref(), identity.revision.upgrade_request.as_ref(), &intent.input)
    })
}

/// A revision on either side of a rollback.
#[derive(Debug)]
pub struct RevisionInputs<'a> {
    /// Its record.
    pub stored: StoredRevision<'a>,
    /// [`RecordedChange::inputs`]. Records of Helm, and of 0.1.3 and earlier, lack it.
    pub inputs: Option<String>,
    /// Set if a rollback held when it was made.
    pub hold: Option<Hold>,
}

/// The hold of a rollback from one revision to another. `None` if the spec asks for what it restores.
#[must_use]
pub fn of_rollback(intent: &Intent, from: &RevisionInputs<'_>, to: &RevisionInputs<'_>) -> Option<Hold> {
    let input = intent.input.requested();
    let is_version_selected = input.requests.rollback_to.is_none() && !input.observed.automatic_rollback_holds;
    if restores_inputs(intent) || is_version_selected {
        return None;
    }
    let frozen = Hold { spec: input.decision_digest(), is_frozen: true };
    // The repair of a frozen rollback has the same objects, and a render would still give others.
    let has_other_render = from.stored.digest != to.stored.digest || from.hold.as_ref() == Some(&frozen);
    let is_frozen = match &to.inputs {
        Some(inputs) if *inputs != input.inputs_digest() => false,
        // Only hooks, the cluster or the files of the package have changed, so a render would undo the rollback.
        Some(_) if from.inputs == to.inputs && has_other_render => true,
        None if revisions::set_aside(&from.stored, &to.stored, input.version()).is_some() => true,
        Some(_) | None => return None,
    };
    Some(Hold { is_frozen, ..frozen })
}
