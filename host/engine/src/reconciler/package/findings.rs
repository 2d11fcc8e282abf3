//! What the last load has found, beside the package.

use std::sync::{Arc, Mutex};

use barbless_package::attachment::Resolved;
use tokio::time::Instant;

use crate::reconciler::environment::locked;

#[derive(Default)]
pub(crate) struct LoadFindings {
    unapproved: Mutex<Option<Arc<[Resolved]>>>,
    no_records_at: Mutex<Option<Instant>>,
}

impl LoadFindings {
    /// The attachments that were last found to lack an approval.
    pub(crate) fn unapproved(&self) -> Option<Arc<[Resolved]>> {
        locked(&self.unapproved).clone()
    }

    pub(super) fn set_unapproved(&self, attachments: Option<Arc<[Resolved]>>) {
        *locked(&self.unapproved) = attachments;
    }

    /// When the load of a package without hooks found no release record. Only the next plan gets it.
    pub(crate) fn take_no_records_at(&self) -> Option<Instant> {
        locked(&self.no_records_at).take()
    }

    pub(super) fn set_no_records_at(&self, moment: Option<Instant>) {
        *locked(&self.no_records_at) = moment;
    }
}
