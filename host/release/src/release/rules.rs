//! The one table of the guards that depend on who applies a change, and on who has asked for it.

use crate::application::{Intent, ReconcileMode};

/// Who applies a change, and for whom.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Actor {
    /// A command, with the credentials of a user who has confirmed its plan.
    User,
    /// The operator, for somebody who has requested an upgrade or a rollback.
    OperatorOnRequest,
    /// The operator, after a change of the spec, of a source or of a hook's values.
    UnattendedOperator,
}

/// The guards that apply to a change.
#[derive(Debug, Clone, Copy)]
pub struct Rules {
    /// A reference to an object of another release needs that release's consent, and not only a permission.
    pub isolates_releases: bool,
    /// The objects of a missing template count as data, because the package may be a half-mounted folder.
    pub guards_missing_templates: bool,
    /// Failing containers of a plain chart end the wait before its timeout.
    pub fails_early: bool,
}

impl Actor {
    /// The actor of the change that is in progress.
    #[must_use]
    pub fn of(intent: &Intent) -> Self {
        let requests = &intent.input.requests;
        let is_requested = (requests.upgrade.is_some() || requests.rollback_to.is_some()) && !intent.is_follow_up();
        match intent.mode {
            ReconcileMode::Once => Self::User,
            ReconcileMode::Continuous if is_requested => Self::OperatorOnRequest,
            ReconcileMode::Continuous => Self::UnattendedOperator,
        }
    }

    /// Its row of the table.
    #[must_use]
    pub fn rules(self) -> Rules {
        match self {
            Self::User => Rules { isolates_releases: false, guards_missing_templates: false, fails_early: false },
            Self::OperatorOnRequest => {
                Rules { isolates_releases: true, guards_missing_templates: false, fails_early: false }
            }
            Self::UnattendedOperator => {
                Rules { isolates_releases: true, guards_missing_templates: true, fails_early: true }
            }
        }
    }
}
