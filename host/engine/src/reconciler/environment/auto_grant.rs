//! Grants permissions on demand, to find out what a package needs.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard};

use barbless_domain::grant::Permission;

use super::locked;

/// Why a package gets the permissions that it turns out to need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A bare chart runs on a development cluster.
    BareChart,
    /// `barbless permissions` renders an install.
    SurveyInstall,
    /// `barbless permissions` renders an upgrade.
    SurveyUpgrade,
    /// `barbless install` shows a bare chart's request to the user, whose credentials it has.
    Preview,
    /// The operator derives the request of a bare chart. A `lookup` that is not approved finds nothing.
    Request,
}

impl Purpose {
    pub(crate) fn is_survey(self) -> bool {
        matches!(self, Self::SurveyInstall | Self::SurveyUpgrade)
    }
}

/// What a package turned out to need.
#[derive(Debug, Default)]
pub struct Findings {
    pub granted: Vec<Permission>,
    /// The warnings of a survey about the package.
    pub warnings: BTreeSet<String>,
    /// Why the API server would reject rendered objects.
    pub invalid_objects: BTreeSet<String>,
    /// Why a survey may have missed permissions.
    pub gaps: BTreeSet<String>,
}

/// Grants permissions on demand. Only for a dry run, or a cluster inside this process.
#[derive(Debug)]
pub struct AutoGrant {
    pub(crate) purpose: Purpose,
    findings: Mutex<Findings>,
}

impl AutoGrant {
    pub fn new(purpose: Purpose) -> Self {
        Self { purpose, findings: Mutex::default() }
    }

    pub(crate) fn findings(&self) -> MutexGuard<'_, Findings> {
        locked(&self.findings)
    }
}
