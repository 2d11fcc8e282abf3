//! The requests that release 0.1.0 had.

use std::collections::BTreeMap;

use super::desired::Desired;
use crate::application::AnnotationRequests;
use crate::event::RefusedRequest;
#[cfg(doc)]
use crate::request::{FIELD_CONFLICTS, RETRY, ROLLBACK_TO, SKIP_DELETE_HOOKS, SKIP_HOOKS, TAKE_OVER};

/// The requests of one object that release 0.1.0 had.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Requests {
    /// [`SKIP_DELETE_HOOKS`].
    pub skip_delete_hooks: bool,
    /// [`SKIP_HOOKS`], in order and each once.
    pub skip_hooks: Vec<String>,
    /// [`RETRY`].
    pub retry: String,
    /// [`ROLLBACK_TO`].
    pub rollback_to: Option<u32>,
    /// [`TAKE_OVER`].
    pub take_over: bool,
    /// [`FIELD_CONFLICTS`], not parsed.
    pub field_conflicts: String,
    /// What cannot be read.
    pub refused: Vec<RefusedRequest>,
}

impl Requests {
    /// Reads the annotations of an object.
    #[must_use]
    pub fn of(annotations: &BTreeMap<String, String>) -> Self {
        let (requests, refused) = AnnotationRequests::read(annotations);
        let AnnotationRequests {
            skip_delete_hooks, skip_hooks, retry, rollback_to, take_over, field_conflicts, ..
        } = requests;
        Self { skip_delete_hooks, skip_hooks, retry, rollback_to, take_over, field_conflicts, refused }
    }

    /// `desired` with these requests.
    #[deprecated(since = "0.1.3", note = "`Desired` is deprecated")]
    #[must_use]
    pub fn onto(self, desired: Desired) -> Desired {
        let Self { skip_delete_hooks, skip_hooks, retry, rollback_to, take_over, field_conflicts, refused } = self;
        Desired { skip_delete_hooks, skip_hooks, retry, rollback_to, take_over, field_conflicts, refused, ..desired }
    }
}
