//! The provider of cryptography for TLS.

use rustls::crypto::CryptoProvider;

/// The provider that every client and server uses.
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but aws-lc would be a second library of cryptography"
)]
pub fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// Makes [`provider`] the default of the process, unless it has one. reqwest needs a default.
pub fn install_provider() {
    let _ = provider().install_default();
}
