//! The schema of `spec.release` of an Application.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How the Helm release is named and applied.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReleaseSettings {
    /// Name of the Helm release, and `.Release.Name`. Immutable. Defaults to the name of the Application.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 53),
        regex(pattern = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$")
    )]
    pub name: Option<String>,
    /// Whether objects must be ready before later objects and Helm hooks are applied. Defaults to `true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait: Option<bool>,
    /// Time limit of an apply or an uninstall, up to `24h`. Defaults to `30m` and `5m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32), regex(pattern = r"^([0-9]*\.?[0-9]+(ns|us|µs|ms|s|m|h))+$"))]
    pub timeout: Option<String>,
    /// What happens to the objects in `crds/`. By default, CRDs are created, and upgraded if that is safe.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub crds: Option<CrdPolicy>,
    /// Whether to skip the check of the values against `values.schema.json`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skip_schema_validation: Option<bool>,
    /// How many revisions are kept. The deployed one is never deleted, and 0 keeps all. Defaults to 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>", range(min = 0))]
    pub history_limit: Option<u32>,
    /// Which revisions run Helm hooks. Defaults to what the package says, or `OnRequest`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub helm_hooks: Option<HelmHookMode>,
    /// How often a failed Helm hook is retried without a request. Defaults to what the package says. Otherwise, an upgrade
    /// or a rollback does not repeat a hook whose container has run, and there is no other limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>", range(min = 0))]
    pub helm_hook_retries: Option<u32>,
}

/// Which revisions run Helm hooks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum HelmHookMode {
    /// Requests, rotations, new values of hooks, and the repair of a package.
    Automatic,
    /// Only requests.
    OnRequest,
}

/// What happens to the objects in `crds/`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum CrdPolicy {
    /// They are left out.
    Skip,
    /// Missing ones are created, and existing ones are not changed.
    Create,
    /// An existing CRD is upgraded even if others manage its fields, or if it stops serving a version.
    Replace,
}
