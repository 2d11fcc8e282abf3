//! Whose signatures a repository requires, and what a signed payload must say. The operator checks the cryptography.
//!
//! The formats are those of <https://github.com/sigstore/cosign/tree/main/specs>.

use serde_json::Value;

use super::{items, text};
use crate::failure::Failure;
use crate::grant::matches_glob;
use crate::reason::Code;

/// The condition of an Application or ApplicationPackageVersion whose repository requires signatures.
pub const VERIFIED: &str = "Verified";
/// The reason for a bundle without a signature.
pub const SIGNATURE_MISSING: &str = Code::SignatureMissing.as_str();
/// The reason for a bundle none of whose signatures is trusted.
pub const SIGNATURE_INVALID: &str = Code::SignatureInvalid.as_str();
/// The reason for a `spec.verify` that cannot be used.
pub const BAD_VERIFICATION: &str = Code::BadVerification.as_str();
/// The in-toto predicate of `cosign sign`. Other statements, such as a scan report, do not endorse an image.
pub const SIGN_PREDICATE: &str = "https://sigstore.dev/cosign/sign/v1";

/// Whether a failure says that a bundle is not verified, and not only that it cannot be fetched.
#[must_use]
pub fn is_unverified(failure: &Failure) -> bool {
    [SIGNATURE_MISSING, SIGNATURE_INVALID, BAD_VERIFICATION].contains(&failure.reason.as_str())
}

/// `spec.verify` of a PackageRepository. What cannot be read of it trusts nobody.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Verification {
    /// In PEM.
    pub public_keys: Vec<String>,
    /// Sigstore's `trusted_root.json`, if keyless signatures are accepted.
    pub trusted_root: Option<String>,
    /// Issuers, each with a pattern of subjects.
    identities: Vec<(String, String)>,
}

impl Verification {
    /// `None` if the field is absent.
    #[must_use]
    pub fn of(verify: &Value) -> Option<Self> {
        let identity = |it| (text(it, "/issuer").to_owned(), text(it, "/subject").to_owned());
        (!verify.is_null()).then(|| Self {
            public_keys: items(&verify["publicKeys"]).map(|it| text(it, "").to_owned()).collect(),
            trusted_root: verify.get("keyless").map(|it| text(it, "/trustedRoot").to_owned()),
            identities: items(&verify["keyless"]["identities"]).map(identity).collect(),
        })
    }

    /// Whether the holder of a verified certificate may sign.
    #[must_use]
    pub fn trusts(&self, issuer: &str, subject: &str) -> bool {
        self.identities.iter().any(|(trusted, pattern)| trusted == issuer && matches_glob(pattern, subject))
    }
}

/// Whether a payload of cosign 2 is about this manifest digest.
#[must_use]
pub fn simple_signing_names(payload: &[u8], digest: &str) -> bool {
    let payload: Value = serde_json::from_slice(payload).unwrap_or_default();
    text(&payload, "/critical/type") == "cosign container image signature"
        && text(&payload, "/critical/image/docker-manifest-digest") == digest
}

/// Whether an in-toto statement of cosign 3 is a signature of this manifest digest.
#[must_use]
pub fn statement_names(payload: &[u8], digest: &str) -> bool {
    let statement: Value = serde_json::from_slice(payload).unwrap_or_default();
    statement["predicateType"] == SIGN_PREDICATE
        && items(&statement["subject"]).any(|it| digest.strip_prefix("sha256:") == Some(text(it, "/digest/sha256")))
}
