//! An Application as the input of `pipeline::step`, and its status as the output.

pub mod change;
mod command;
mod confirmation;
pub mod hold;
mod input;
mod intent;
mod requests;
mod retention;
pub mod status;
pub mod update_policy;

pub use change::{AttemptProgress, ChangeLog, FailedAttempts};
pub use command::{CommandRequest, RollbackOnFailure};
pub use confirmation::{CONFIRMATION_BYTES, Confirmation};
pub use input::{ApplicationInput, Observed};
pub use intent::{Intent, ReconcileMode, Undertaking};
pub use requests::{AnnotationRequests, UndoExtent};
pub use retention::{OtherOwner, Retention, UnclaimedRelease};
