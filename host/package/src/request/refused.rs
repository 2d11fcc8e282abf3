//! A request without effect.

use serde::{Deserialize, Serialize};

use crate::failure::Failure;

/// A request of an operator that comes to nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RefusedRequest {
    /// Where it was made: the name of an annotation, or a field such as `spec.update`.
    pub place: String,
    /// Why: stable reason, message, hint.
    pub failure: Failure,
}
