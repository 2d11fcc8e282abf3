//! Adoption of a Helm release: its values stay in effect, and nothing that runs is disturbed.

mod changes;
mod pins;
mod values;

pub use changes::{changed_fields, disruptive_changes};
pub use pins::{PinnedAnnotation, apply_pins, pin_annotations};
pub use values::{with_helm_values, without_helm_values};
