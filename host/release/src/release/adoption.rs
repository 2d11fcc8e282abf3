//! Adoption of a Helm release: its values stay in effect, and nothing that runs is disturbed.

use barbless_package::failure::Failure;
use barbless_package::identity::ObjectRef;
use barbless_package::reason::Code;
use barbless_package::request::{KEEP_SECRETS, TAKE_OVER_ALLOW_CHANGES, TAKE_OVER_FROM};

mod changes;
mod consent;
mod flux;
mod number_types;
mod pins;
mod rejection;
mod values;
mod verdict;

pub use changes::{changed_fields, disruptive_changes};
pub use consent::{is_consented, needs_consent, not_consented};
pub use flux::check_helm_releases;
pub use number_types::IntegerSearch;
pub use pins::{PinnedAnnotation, apply_pins, pin_annotations};
pub use values::{
    drop_spent_nulls, inherited_values, settings_over, value_pointers, with_helm_values, without_helm_values,
    without_taken_back,
};
pub use verdict::Adoption;

/// Stops a take-over of objects that have Helm's marks while Helm's records are not in the namespace. The values
/// of that release are unknown, so the chart's defaults and new passwords would replace them.
///
/// # Errors
/// `AdoptionBlocked`, unless `marked` is empty or the user allows changes.
pub fn check_unrecorded(marked: &[&ObjectRef], allows_changes: bool) -> Result<(), Failure> {
    let Some(first) = marked.first().filter(|_| !allows_changes) else { return Ok(()) };
    let others = if marked.len() > 1 { format!(" and {} more objects", marked.len() - 1) } else { String::new() };
    let message = format!(
        "Helm installed {first}{others}, but its release records were not found: the values and generated passwords of \
         that release are unknown"
    );
    Err(Code::AdoptionBlocked.failure(message).hint(format!(
        "if the Secrets sh.helm.release.v1.* are in another namespace, name it in the annotation {TAKE_OVER_FROM}; or put \
         the release's values into spec.settings, and set the annotations {KEEP_SECRETS} and {TAKE_OVER_ALLOW_CHANGES} to \"true\""
    )))
}

/// The denial of a take-over from a namespace that the grant does not list.
#[must_use]
pub fn source_not_granted(namespace: &str) -> Failure {
    let message = format!("the grant does not allow taking release records from namespace {namespace:?}");
    Code::TakeOverForbidden.failure(message).hint(format!(
        "add that namespace to `takeOverFrom` in the package's grant in the operator's configuration, or remove the \
         annotation {TAKE_OVER_FROM}"
    ))
}
