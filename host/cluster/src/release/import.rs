//! Existing objects that become part of a release although no record lists them.
//!
//! As with Helm, a user imports an object by giving it the release's marks with kubectl, or by `--take-ownership`. The flag takes
//! unmarked objects only with the user's own credentials: an operator must not write what its tenant could not.

use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_release::release::helm_marks::RELEASE_NAME;
use barbless_release::release::{APPLICATION_ANNOTATION, CREATOR_ANNOTATION, belongs_to_host};
use serde_json::Value;

use crate::application::USER_MANAGER;
use crate::helm_marks;
use crate::request::{annotation, label};

/// What a release does with a live object that it renders, and that has no marks of any release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnownedObjects {
    /// The apply fails.
    Refuse,
    /// The object becomes part of the release.
    Take,
}

impl UnownedObjects {
    /// Whether a release that renders this live object imports it, with all fields that it sets.
    #[must_use]
    pub fn imports(self, application: &ApplicationId, target: &ObjectRef, live: &Value) -> bool {
        let is_claimed = label(live, INSTANCE_LABEL).is_some()
            || annotation(live, APPLICATION_ANNOTATION).is_some()
            || annotation(live, CREATOR_ANNOTATION).is_some()
            || belongs_to_host(application, target, live).is_some();
        !is_claimed
            && match helm_marks(live) {
                Some(marks) => marks.are_of(application) && is_marked_by_user(live),
                None => self == Self::Take && annotation(live, RELEASE_NAME).is_none(),
            }
    }
}

/// Marks that Helm itself has set belong to a release whose records are somewhere else.
fn is_marked_by_user(live: &Value) -> bool {
    let field = format!("f:{RELEASE_NAME}");
    let entries = live["metadata"]["managedFields"].as_array().into_iter().flatten();
    let writers = entries.filter(|entry| entry["fieldsV1"]["f:metadata"]["f:annotations"].get(&field).is_some());
    let managers = Vec::from_iter(writers.filter_map(|entry| entry["manager"].as_str()));
    !managers.is_empty() && managers.iter().all(|it| it.starts_with("kubectl") || *it == USER_MANAGER)
}
