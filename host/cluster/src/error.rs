//! What can go wrong between us and the API server.

use std::fmt;

pub(crate) use barbless_package::error::chain;
use barbless_package::grant::policy::is_hook_manager;
use barbless_package::identity::ApplicationId;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::reason::Code;
use barbless_release::release::conflict;
use barbless_release::release::prune_protection::PATCH_MANAGER;

/// A request that failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The API server does not know the kind.
    #[error("the cluster does not serve {gvk}")]
    KindNotServed {
        /// The kind.
        gvk: Gvk,
    },
    /// The API server refused a request.
    #[error("{0}")]
    Api(Box<ApiError>),
    /// The API server did not answer, or not in its language.
    #[error("cannot {action} {object}: the API server did not respond")]
    Unreachable {
        /// What was tried.
        action: &'static str,
        /// On what.
        object: String,
        /// What the client says.
        source: Box<kube::Error>,
    },
    /// The API server took a request and did not answer in time. It may have been carried out.
    #[error("cannot {action} {object}: the API server did not respond within {} s", waited.as_secs())]
    TimedOut {
        /// What was tried.
        action: &'static str,
        /// On what.
        object: String,
        /// How long was waited.
        waited: std::time::Duration,
    },
    /// A name that cannot be part of a request.
    #[error("cannot {action} {object}: {why}")]
    BadRequest {
        /// What was tried.
        action: &'static str,
        /// On what.
        object: String,
        /// What is wrong.
        why: String,
    },
    /// An answer or a stored document that makes no sense.
    #[error("{object} is malformed: {why}")]
    Malformed {
        /// Which.
        object: String,
        /// What is wrong.
        why: String,
    },
    /// Another writer won each of several races.
    #[error("cannot {action} {object}: another writer changed it {attempts} times concurrently")]
    Contended {
        /// What was tried.
        action: &'static str,
        /// On what.
        object: String,
        /// How often.
        attempts: u32,
    },
}

/// A refusal of the API server, with what it says about it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiError {
    /// What was tried.
    pub action: &'static str,
    /// On what.
    pub object: String,
    /// HTTP status.
    pub code: u16,
    /// Reason of the `Status`, for example `NotFound`.
    pub reason: String,
    /// Its message.
    pub message: String,
    /// Details: reason, field, message.
    pub causes: Vec<Cause>,
    /// An earlier attempt of the same request was not answered, and may have been carried out: what is refused here may be
    /// refused because it is done.
    pub in_doubt: bool,
}

/// One detail of a refusal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cause {
    /// Reason, for example `FieldManagerConflict`.
    pub reason: String,
    /// Field, for example `.spec.replicas`.
    pub field: String,
    /// Message.
    pub message: String,
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let status = format!("{} {}", self.code, self.reason);
        write!(f, "cannot {} {}: {} ({})", self.action, self.object, self.message, status.trim_end())
    }
}

/// Another field manager has a field that we want.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FieldConflict {
    /// The object.
    pub object: ObjectRef,
    /// Who has what.
    pub fields: Vec<ConflictingField>,
}

/// A field that another manager has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConflictingField {
    /// The manager.
    pub manager: String,
    /// The field, for example `.spec.replicas`.
    pub field: String,
}

impl FieldConflict {
    /// The rules by which a release takes fields from the platform, and back from its own hooks and patches.
    pub(crate) fn release_rules(&self, application: &ApplicationId) -> Vec<conflict::Rule> {
        let is_own = |name: &str| is_hook_manager(application, name) || name == PATCH_MANAGER;
        let is_shared = |field: &str| self.fields.iter().any(|it| it.field == field && !is_own(&it.manager));
        let of_hooks = self
            .fields
            .iter()
            .filter(|it| !is_shared(&it.field))
            .map(|it| conflict::Rule { field: it.field.clone(), ..conflict::take_object(&self.object) });
        of_hooks.chain(self.platform_rules(conflict::Settlement::Take)).collect()
    }

    /// See [`conflict::platform_rules`].
    pub(crate) fn platform_rules(&self, settlement: conflict::Settlement) -> Vec<conflict::Rule> {
        let fields = self.fields.iter().map(|it| (it.field.as_str(), it.manager.as_str()));
        conflict::platform_rules(&self.object, fields, settlement)
    }
}

impl fmt::Display for FieldConflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.object)?;
        for (index, ConflictingField { manager, field }) in self.fields.iter().enumerate() {
            let comma = if index > 0 { ", " } else { "" };
            write!(f, "{comma}field {field} belongs to manager {manager:?}")?;
        }
        Ok(())
    }
}

impl Error {
    /// Stable reason in PascalCase; for a refusal that of the API server.
    #[must_use]
    pub fn reason(&self) -> &str {
        match self {
            Self::KindNotServed { .. } => Code::KindNotServed.as_str(),
            Self::Api(error) if error.reason.is_empty() => Code::ApiError.as_str(),
            Self::Api(error) => &error.reason,
            Self::Unreachable { .. } => Code::ApiUnreachable.as_str(),
            Self::TimedOut { .. } => Code::ApiTimedOut.as_str(),
            Self::BadRequest { .. } => Code::BadRequest.as_str(),
            Self::Malformed { .. } => "Malformed",
            Self::Contended { .. } => "Conflict",
        }
    }

    /// The message with those of its sources.
    #[must_use]
    pub fn chain(&self) -> String {
        chain(self)
    }

    /// HTTP status, if the API server answered.
    #[must_use]
    pub fn code(&self) -> Option<u16> {
        match self {
            Self::Api(error) => Some(error.code),
            _ => None,
        }
    }

    /// Whether the API server or etcd takes no object of this size. The errors of etcd have no code of their own.
    pub(crate) fn is_too_large(&self) -> bool {
        let texts = ["request is too large", "message larger than max"];
        matches!(self, Self::Api(error) if error.code == 413 || texts.iter().any(|it| error.message.contains(it)))
    }

    pub(crate) fn is_not_found(&self) -> bool {
        self.code() == Some(404)
    }

    /// The API server tells a missing namespace from a missing object in its message.
    pub(crate) fn is_missing_namespace(&self) -> bool {
        matches!(self, Self::Api(refusal) if refusal.code == 404 && refusal.message.starts_with("namespaces "))
    }

    /// Whether an earlier attempt of the same request may have been carried out.
    pub(crate) fn is_in_doubt(&self) -> bool {
        matches!(self, Self::Api(error) if error.in_doubt)
    }

    /// The same, after an attempt that was not answered.
    pub(crate) fn doubted(mut self, in_doubt: bool) -> Self {
        if let Self::Api(error) = &mut self {
            error.in_doubt = in_doubt;
        }
        self
    }

    pub(crate) fn is_already_exists(&self) -> bool {
        matches!(self, Self::Api(error) if error.reason == "AlreadyExists")
    }

    /// A lost race: neither an existing object nor a field of another manager.
    pub(crate) fn is_lost_race(&self) -> bool {
        match self {
            Self::Api(error) => {
                error.code == 409
                    && error.reason != "AlreadyExists"
                    && !error.causes.iter().any(|cause| cause.reason == "FieldManagerConflict")
            }
            _ => false,
        }
    }

    /// The fields of other managers, if that is what the API server refused.
    pub(crate) fn field_conflict(&self, object: &ObjectRef) -> Option<FieldConflict> {
        let Self::Api(error) = self else { return None };
        let fields: Vec<_> = error
            .causes
            .iter()
            .filter(|cause| cause.reason == "FieldManagerConflict")
            .map(|cause| ConflictingField { manager: conflicting_manager(&cause.message), field: cause.field.clone() })
            .collect();
        (!fields.is_empty()).then(|| FieldConflict { object: object.clone(), fields })
    }

    pub(crate) fn of(action: &'static str, object: impl fmt::Display, error: kube::Error) -> Self {
        let object = object.to_string();
        match error {
            kube::Error::Api(status) => Self::Api(Box::new(ApiError {
                action,
                object,
                code: status.code,
                reason: reason_code(status.reason, status.code),
                message: status.message,
                causes: status
                    .details
                    .map(|details| details.causes)
                    .unwrap_or_default()
                    .into_iter()
                    .map(|cause| Cause { reason: cause.reason, field: cause.field, message: cause.message })
                    .collect(),
                in_doubt: false,
            })),
            other => Self::Unreachable { action, object, source: Box::new(other) },
        }
    }
}

/// For a response that is not a Status, such as a proxy's error page, kube puts a sentence in place of the reason.
fn reason_code(reason: String, code: u16) -> String {
    if !reason.contains(' ') {
        return reason;
    }
    let phrase = http::StatusCode::from_u16(code).ok().and_then(|status| status.canonical_reason());
    phrase.unwrap_or_default().replace(' ', "")
}

/// The manager in `conflict with "kubectl" using apps/v1`. The API has no field for it.
fn conflicting_manager(message: &str) -> String {
    message.split('"').nth(1).unwrap_or(message).to_owned()
}
