//! `spec.release` of an Application.

use std::time::Duration;

pub use barbless_api::crd::CrdPolicy;
use barbless_api::crd::ReleaseSettings;

use super::hook_policy::HelmHookPolicy;
use barbless_package::failure::Failure;
use barbless_package::identity::ApplicationId;
pub use barbless_package::manifest::marks::{CRD_POLICY_ANNOTATION, crd_policy, is_create_only};
use barbless_package::reason::Code;
use barbless_package::request::refused::RefusedRequest;

/// The longest `spec.release.timeout`.
const TIMEOUT_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// `spec.release`, with its defaults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReleaseSpec {
    /// `name`.
    pub name: Option<String>,
    /// Whether `wait` is false.
    pub skips_waiting: bool,
    /// `timeout`, if it is valid.
    pub timeout: Option<Duration>,
    /// `crds`. Without a policy, a CRD is upgraded if that is safe.
    pub crds: Option<CrdPolicy>,
    /// `skipSchemaValidation`.
    pub skips_schema_validation: bool,
    /// `historyLimit`. 0 keeps all.
    pub kept_revisions: usize,
    /// `helmHooks` and `helmHookRetries`.
    pub helm_hooks: HelmHookPolicy,
}

impl Default for ReleaseSpec {
    fn default() -> Self {
        Self::from(&ReleaseSettings::default())
    }
}

impl From<&ReleaseSettings> for ReleaseSpec {
    fn from(settings: &ReleaseSettings) -> Self {
        // Without `..`, so that a new field does not compile until it has a meaning.
        let ReleaseSettings {
            name,
            wait,
            timeout,
            crds,
            skip_schema_validation,
            history_limit,
            helm_hooks,
            helm_hook_retries,
        } = settings;
        let timeout = timeout.as_deref().and_then(barbless_goformats::duration::parse);
        Self {
            name: name.clone(),
            skips_waiting: *wait == Some(false),
            timeout: timeout.filter(|it| !it.is_zero() && *it <= TIMEOUT_MAX),
            crds: *crds,
            skips_schema_validation: *skip_schema_validation == Some(true),
            kept_revisions: history_limit.map_or(super::history::KEPT_REVISIONS, |it| it as usize),
            helm_hooks: HelmHookPolicy { mode: *helm_hooks, retries: *helm_hook_retries },
        }
    }
}

impl ReleaseSpec {
    /// The warning about a timeout that is ignored.
    #[must_use]
    pub fn refusal(settings: &ReleaseSettings) -> Option<RefusedRequest> {
        (settings.timeout.is_some() && Self::from(settings).timeout.is_none()).then(|| RefusedRequest {
            place: "spec.release.timeout".to_owned(),
            failure: Code::FieldHasNoEffect
                .failure("it must be more than 0s and at most 24h, so the default applies")
                .hint("set a duration such as 10m"),
        })
    }

    /// Checks that the reconciler reads and writes the records of the release that the spec names.
    ///
    /// # Errors
    /// If the name has changed, which only an outdated CRD allows.
    pub fn check_name(&self, application: &ApplicationId) -> Result<(), Failure> {
        let current = application.release_name();
        if self.name.as_deref().unwrap_or(application.name()) == current {
            return Ok(());
        }
        Err(Code::InvalidReleaseName
            .failure(format!("spec.release.name is immutable, and the release is named '{current}'"))
            .hint("restore the name, or create another Application"))
    }
}

/// What a plan depends on beside its [`super::PlanInput`], whose fields are frozen.
#[derive(Debug, Clone, Copy, Default)]
pub struct PlanOptions {
    /// See [`ReleaseSpec::skips_waiting`].
    pub skips_waiting: bool,
    /// See [`ReleaseSpec::crds`].
    pub crds: Option<CrdPolicy>,
    /// The opposite of [`super::Conventions::keeps_empty_values`].
    pub drops_empty_values: bool,
    /// See [`super::Conventions::keeps_heritage`].
    pub keeps_heritage: bool,
}

impl PlanOptions {
    /// The options that a spec asks for.
    #[must_use]
    pub fn of(spec: &ReleaseSpec) -> Self {
        Self { skips_waiting: spec.skips_waiting, crds: spec.crds, ..Self::default() }
    }
}
