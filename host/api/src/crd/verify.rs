//! The schema of `spec.verify` of a PackageRepository.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Who may sign packages. One valid signature is enough.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Verify {
    /// Public keys, in PEM.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub public_keys: Vec<String>,
    /// Accepts Sigstore bundles with a certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keyless: Option<Keyless>,
}

/// Keyless signers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Keyless {
    /// The content of Sigstore's `trusted_root.json`.
    pub trusted_root: String,
    /// Identities that may sign.
    #[schemars(length(min = 1))]
    pub identities: Vec<SignerIdentity>,
}

/// An OIDC identity.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SignerIdentity {
    /// URL of the OIDC issuer.
    #[schemars(length(min = 1))]
    pub issuer: String,
    /// Email address or URI in the certificate; `*` is a wildcard.
    #[schemars(length(min = 1))]
    pub subject: String,
}
