//! Internal. An Application as the input of [`crate::pipeline::step`], and its status as the output.

pub(crate) mod changes;
mod confirmation;
mod input;
mod intent;
mod requests;
mod retention;
pub mod status;

pub use confirmation::{CONFIRMATION_BYTES, Confirmation};
pub use input::{ApplicationInput, Observed};
pub use intent::{Intent, ReconcileMode};
pub use requests::{AnnotationRequests, UndoExtent};
pub use retention::{OtherOwner, Retention, UnclaimedRelease};
