//! Grants permissions on demand, to find out what a package needs.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard};

use barbless_package::grant::Permission;
use barbless_package::identity::ApplicationId;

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
    /// `barbless dev --write-permissions` adds them to the manifest.
    Develop,
}

/// Receives the permissions that are granted on demand.
pub trait PermissionSink: std::fmt::Debug + Send + Sync {
    /// The application or module `id`, which runs the package or attachment of this name, needed these.
    fn add(&self, id: &ApplicationId, package: &str, permissions: &[Permission]);
}

impl Purpose {
    /// Whether the result becomes what one release may do, and not advice for the author of a package.
    pub(crate) fn is_for_approval(self) -> bool {
        matches!(self, Self::Preview | Self::Request)
    }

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
    /// With the name of the package.
    pub(crate) sink: Option<(Arc<dyn PermissionSink>, String)>,
    /// Without it, attachments get no permission on demand.
    attachment_sink: Option<Arc<dyn PermissionSink>>,
}

impl AutoGrant {
    pub fn new(purpose: Purpose) -> Self {
        Self { purpose, findings: Mutex::default(), sink: None, attachment_sink: None }
    }

    /// Reports each permission of a package as soon as it is granted.
    pub fn reporting(sink: &Arc<dyn PermissionSink>, package: &str) -> Self {
        Self { sink: Some((Arc::clone(sink), package.to_owned())), ..Self::new(Purpose::Develop) }
    }

    /// Also grants what attachments need, and reports it by their names.
    #[must_use]
    pub fn with_attachments(self, sink: Arc<dyn PermissionSink>) -> Self {
        Self { attachment_sink: Some(sink), ..self }
    }

    pub(super) fn of_attachment(&self, name: &str) -> Option<Self> {
        let purpose = if self.purpose.is_survey() { self.purpose } else { Purpose::Develop };
        Some(Self { purpose, ..Self::reporting(self.attachment_sink.as_ref()?, name) })
    }

    pub(crate) fn findings(&self) -> MutexGuard<'_, Findings> {
        locked(&self.findings)
    }
}
