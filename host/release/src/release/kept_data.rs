//! The data that an uninstall or a suspension keeps.

use std::collections::BTreeSet;

use barbless_api::crd::DeletionPolicy;
use serde::{Deserialize, Serialize};

use super::data_loss::holds_data;
use crate::application::{Intent, Undertaking};
use barbless_package::failure::Failure;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::reason::Code;

/// Objects that a warning names.
const NAMED_MAX: usize = 20;

/// What a removal does with the data of its release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DataPolicy {
    /// Everything in the templates is deleted.
    Delete,
    /// Volumes stay, and so does each object that would take data along.
    KeepData,
    /// All Namespaces and CRDs stay too, because nobody has asked for the removal.
    KeepAll,
}

impl DataPolicy {
    /// The policy of the removal in progress. `is_unattended` is the operator's `unattendedDeletion`.
    #[must_use]
    pub fn of(intent: &Intent, is_unattended: bool) -> Self {
        let is_requested = intent.input.spec.deletion_policy == Some(DeletionPolicy::Delete);
        match intent.undertaking {
            Undertaking::RequestedDeletion | Undertaking::Deletion if is_requested => Self::Delete,
            Undertaking::RequestedDeletion | Undertaking::Deletion => Self::KeepData,
            _ if is_unattended => Self::Delete,
            Undertaking::Disabling => Self::KeepData,
            _ => Self::KeepAll,
        }
    }

    /// Whether an object of this kind stays, whatever is in it.
    #[must_use]
    pub fn keeps(self, gvk: &Gvk) -> bool {
        match self {
            Self::Delete => false,
            Self::KeepData => is_volume(gvk),
            Self::KeepAll => is_volume(gvk) || holds_data(gvk),
        }
    }
}

/// Whether this is the kind of PVCs or of PersistentVolumes.
#[must_use]
pub fn is_volume(gvk: &Gvk) -> bool {
    gvk.is_core("PersistentVolumeClaim") || gvk.is_core("PersistentVolume")
}

/// What a removal keeps because of its [`DataPolicy`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct KeptData {
    /// The objects of the release that stay.
    pub objects: BTreeSet<ObjectRef>,
    /// The PVCs that stay with their owners, or after their StatefulSets.
    pub claims: BTreeSet<ObjectRef>,
    /// The StatefulSets that would delete their PVCs. They are made to retain them, and are then deleted.
    pub retaining_sets: BTreeSet<ObjectRef>,
}

impl KeptData {
    /// Whether nothing is kept.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The PVCs and PersistentVolumes that stay.
    pub fn volumes(&self) -> impl Iterator<Item = &ObjectRef> {
        self.objects.union(&self.claims).filter(|it| is_volume(&it.gvk))
    }

    /// Names what stays. `None` if nothing does.
    #[must_use]
    pub fn warning(&self) -> Option<Failure> {
        let all = Vec::from_iter(self.objects.union(&self.claims));
        let (named, rest) = all.split_at(all.len().min(NAMED_MAX));
        let names = Vec::from_iter(named.iter().map(ToString::to_string)).join(", ");
        let more = if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) };
        let message = format!("data is kept for a reinstallation: {names}{more}; to delete it, use kubectl");
        (!all.is_empty()).then(|| Code::DataKept.failure(message))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::application::ApplicationInput;

    #[test]
    fn only_a_request_that_names_the_data_deletes_it() {
        use DataPolicy::{Delete, KeepAll, KeepData};
        let explicit = Some(DeletionPolicy::Delete);
        for (undertaking, deletion_policy, is_unattended, expected) in [
            (Undertaking::Deletion, None, false, KeepData),
            (Undertaking::Deletion, None, true, KeepData),
            (Undertaking::Deletion, Some(DeletionPolicy::Orphan), false, KeepData),
            (Undertaking::Deletion, explicit, false, Delete),
            (Undertaking::RequestedDeletion, explicit, false, Delete),
            (Undertaking::Reconciliation, explicit, false, KeepAll),
            (Undertaking::Reconciliation, None, true, Delete),
            (Undertaking::Disabling, None, false, KeepData),
            (Undertaking::Disabling, None, true, Delete),
        ] {
            let mut input = ApplicationInput::default();
            input.spec.deletion_policy = deletion_policy;
            let intent = Intent { input: Arc::new(input), undertaking, ..Intent::default() };
            assert_eq!(DataPolicy::of(&intent, is_unattended), expected, "{undertaking:?} {deletion_policy:?}");
        }
    }
}
