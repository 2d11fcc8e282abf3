//! Internal. `spec.release` of an Application.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::event::{Failure, RefusedRequest};
use crate::identity::ApplicationId;
use crate::reason::Code;

/// The longest `spec.release.timeout`.
const TIMEOUT_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// The annotation with which a plan marks the objects of `crds/` that have a [`CrdPolicy`]. A package cannot set it.
pub const CRD_POLICY_ANNOTATION: &str = "packages.deckhouse.io/crd-policy";

/// What happens to the objects in `crds/`. Without a policy, a CRD is upgraded if that is safe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CrdPolicy {
    /// They are left out.
    Skip,
    /// Missing ones are created, and existing ones are not changed.
    Create,
    /// An existing CRD is upgraded even if others manage its fields, or if it stops serving a version.
    Replace,
}

impl CrdPolicy {
    /// The policy that a plan has marked an object with.
    #[must_use]
    pub fn of(object: &Value) -> Option<Self> {
        Self::deserialize(&object["metadata"]["annotations"][CRD_POLICY_ANNOTATION]).ok()
    }
}

/// Whether an object of a plan is created if it is missing, and otherwise left alone.
#[must_use]
pub fn is_create_only(object: &Value) -> bool {
    CrdPolicy::of(object) == Some(CrdPolicy::Create)
}

/// `spec.release`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReleaseSpec {
    /// `name`.
    pub name: Option<String>,
    /// Whether `wait` is false.
    pub skips_waiting: bool,
    /// `timeout`, if it is valid.
    pub timeout: Option<Duration>,
    /// `crds`.
    pub crds: Option<CrdPolicy>,
    /// `skipSchemaValidation`.
    pub skips_schema_validation: bool,
}

impl ReleaseSpec {
    /// Reads the JSON of `spec.release`.
    #[must_use]
    pub fn of(release: &Value) -> Self {
        let timeout = release["timeout"].as_str().and_then(barbless_compat::duration::parse);
        Self {
            name: release["name"].as_str().map(str::to_owned),
            skips_waiting: release["wait"] == false,
            timeout: timeout.filter(|it| !it.is_zero() && *it <= TIMEOUT_MAX),
            crds: CrdPolicy::deserialize(&release["crds"]).ok(),
            skips_schema_validation: release["skipSchemaValidation"] == true,
        }
    }

    /// The warning about a timeout that [`Self::of`] ignores.
    #[must_use]
    pub fn refusal(release: &Value) -> Option<RefusedRequest> {
        (release["timeout"].is_string() && Self::of(release).timeout.is_none()).then(|| RefusedRequest {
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
    /// The opposite of [`super::ReleaseIdentity::keeps_empty_values`].
    pub drops_empty_values: bool,
}

impl PlanOptions {
    /// The options that a spec asks for.
    #[must_use]
    pub fn of(spec: &ReleaseSpec) -> Self {
        Self { skips_waiting: spec.skips_waiting, crds: spec.crds, drops_empty_values: false }
    }
}
