//! What every part of one application's reconciler works with: its configuration, the shared services, and its outputs.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use barbless_cluster::{Cluster, EventType, ReleaseStore};
use barbless_lifecycle::event::{Answer, Failure};
use barbless_package::grant::Denial;
use barbless_package::identity::ApplicationId;
use barbless_package::package::requirement::Platform;
use barbless_package::reason::Code;
use barbless_release::release::access::ReleaseAccess;
use jiff::Timestamp;

use self::auto_grant::Purpose;
use self::instance::Instance;
use self::services::Services;
use crate::progress::Notice;

pub(crate) mod auto_grant;
pub(crate) mod clock;
pub(crate) mod inbox;
pub(crate) mod instance;
pub(crate) mod launch;
pub(crate) mod library;
pub(crate) mod log;
pub(crate) mod meter;
pub(crate) mod offline;
pub(crate) mod registrar;
pub(crate) mod secret_watch;
pub(crate) mod seed;
pub(crate) mod services;
pub(crate) mod stop;

/// Apart from `access`, `meter` and `secrets`, it has no state of the reconciliation. Each part keeps its own.
pub(crate) struct Environment {
    pub(crate) id: ApplicationId,
    /// That of `services`.
    pub(crate) cluster: Cluster,
    pub(crate) services: Arc<Services>,
    pub(crate) instance: Instance,
    pub(crate) events: inbox::EventSender,
    /// Shared with the environments of attachments.
    pub(crate) access: Arc<Mutex<ReleaseAccess>>,
    /// Shared with the environments of attachments.
    pub(crate) meter: Arc<Mutex<meter::UsageMeter>>,
    /// Shared with the environments of attachments.
    pub(crate) secrets: Arc<secret_watch::SecretWatch>,
}

impl Environment {
    /// The version of the API server. A recent answer is used, unless the platform has another version by now.
    pub(crate) async fn server_version(&self) -> Result<String, Failure> {
        let known = self.services.platform.borrow().kubernetes_version.clone();
        match self.cluster.recent_version().filter(|it| Platform::parse_server_version(it).ok() == known) {
            Some(version) => Ok(version),
            None => self.cluster.version().await.map_err(cluster_failure),
        }
    }

    /// The environment of one of this application's attachments.
    pub(crate) fn for_attachment(&self, name: &str) -> Self {
        let mut services = Services::clone(&self.services);
        if let Some(limits) = &self.instance.attachment_limits {
            services.sandbox = services.sandbox.with_overrides(limits.clone());
        }
        Self {
            id: self.id.clone(),
            cluster: self.cluster.clone(),
            services: Arc::new(services),
            instance: self.instance.for_attachment(name),
            events: self.events.clone(),
            access: Arc::clone(&self.access),
            meter: Arc::clone(&self.meter),
            secrets: Arc::clone(&self.secrets),
        }
    }

    /// Reads the records of the release, in its own namespace.
    pub(crate) fn records(&self) -> ReleaseStore<'_> {
        ReleaseStore::new(&self.cluster, self.instance.known_records.as_deref(), None)
    }

    pub(crate) fn release_access(&self) -> ReleaseAccess {
        locked(&self.access).clone()
    }

    pub(crate) fn set_release_access(&self, access: ReleaseAccess) {
        *locked(&self.access) = access;
    }

    pub(crate) fn notice(&self, mut notice: Notice) {
        self.instance.redactor.redact_notice(&mut notice);
        log::notice(&self.id, &notice, &self.meter);
        self.services.notices.send(&self.id.to_string(), notice);
    }

    pub(crate) fn progress(&self, text: String) {
        self.notice(Notice::Progress { text });
    }

    /// Shows a warning in commands and plans, and as an Event of a real run.
    pub(crate) async fn warn_user(&self, warning: Failure) {
        self.caution(warning.message.clone());
        if self.instance.uid.is_some() && !self.instance.is_preview() {
            Box::pin(self.warn(warning)).await;
        }
    }

    /// Shows a warning in the output of a local command.
    pub(crate) fn caution(&self, mut text: String) {
        self.instance.redactor.redact(&mut text);
        self.progress(format!("warning: {text}"));
        if let Some(auto_grant) = self.instance.auto_grant.as_ref().filter(|it| it.purpose.is_survey()) {
            auto_grant.findings().warnings.insert(text);
        }
    }

    /// Adds the warnings of a hook to the findings of a survey. They are masked already.
    pub(crate) fn note_hook_warnings(&self, warnings: impl Iterator<Item = String>) {
        if let Some(auto_grant) = self.instance.auto_grant.as_ref().filter(|it| it.purpose.is_survey()) {
            auto_grant.findings().warnings.extend(warnings);
        }
    }

    /// Explains why the API server is going to reject an object. For `lint`, which applies nothing, that is an error.
    pub(crate) fn predict_rejection(&self, mut text: String) {
        self.instance.redactor.redact(&mut text);
        self.progress(format!("warning: {text}"));
        if let Some(auto_grant) = self.instance.auto_grant.as_ref().filter(|it| it.purpose.is_survey()) {
            auto_grant.findings().invalid_objects.insert(text);
        }
    }

    /// Logs a failure that does not stop the application, and writes a warning Event.
    pub(crate) async fn warn(&self, mut failure: Failure) {
        self.instance.redactor.redact_failure(&mut failure);
        let Failure { reason, message, .. } = &failure;
        tracing::warn!(application = %self.id, reason, "{message}");
        if let Some(uid) = &self.instance.uid {
            Box::pin(self.cluster.event(&self.id, uid, EventType::Warning, reason, message, Timestamp::now())).await;
        }
    }

    /// Set if missing permissions are granted on demand.
    pub(crate) fn purpose(&self) -> Option<Purpose> {
        self.instance.auto_grant.as_ref().map(|it| it.purpose)
    }
}

/// The failure that an unsuccessful answer stands for.
pub fn into_failure(answer: &Answer) -> Failure {
    answer.failure().cloned().unwrap_or_else(|| Code::Interrupted.failure("it was interrupted"))
}

#[expect(clippy::needless_pass_by_value, reason = "passed to map_err")]
pub fn cluster_failure(error: barbless_cluster::Error) -> Failure {
    Failure::new(error.reason(), error.chain())
}

pub(crate) fn denied(denial: Denial) -> Failure {
    Failure::new(&denial.reason, format!("{}: {}", denial.what, denial.why)).hint(denial.hint)
}

pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // Each change is one assignment, so a panic elsewhere leaves the data whole.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
