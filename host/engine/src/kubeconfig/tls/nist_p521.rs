//! ECDSA on the curve P-521 for rustls, whose provider `ring` does not have it.

use std::sync::{Arc, LazyLock};

use p521::ecdsa::signature::Signer as _;
use p521::ecdsa::signature::hazmat::PrehashVerifier as _;
use p521::ecdsa::{Signature, VerifyingKey};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{AlgorithmIdentifier, InvalidSignature, PrivateKeyDer, SignatureVerificationAlgorithm, alg_id};
use rustls::sign::{Signer, SigningKey};
use rustls::{SignatureAlgorithm, SignatureScheme};
use sha2::{Digest as _, Sha256, Sha384, Sha512};

const SCHEME: SignatureScheme = SignatureScheme::ECDSA_NISTP521_SHA512;
const SCALAR_BYTES: usize = 66;
/// The object identifier of the curve (1.3.132.0.35) in DER.
const CURVE: &[u8] = &[0x06, 0x05, 0x2b, 0x81, 0x04, 0x00, 0x23];
/// What precedes the scalar in an `ECPrivateKey` (RFC 5915): version 1, and the header of an octet string of 66 bytes.
const SCALAR_PREFIX: &[u8] = &[0x02, 0x01, 0x01, 0x04, 0x42];

type Algorithms = &'static [&'static dyn SignatureVerificationAlgorithm];
const FOR_CERTIFICATES: Algorithms = &[&Verification::Sha256, &Verification::Sha384, &Verification::Sha512];
const FOR_HANDSHAKES: Algorithms = &[&Verification::Sha512];

/// The algorithms of `ring`, and those of P-521.
pub(super) static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(|| {
    let ring = crate::tls::provider().signature_verification_algorithms;
    WebPkiSupportedAlgorithms {
        all: [ring.all, FOR_CERTIFICATES].concat().leak(),
        mapping: Vec::from_iter(ring.mapping.iter().copied().chain([(SCHEME, FOR_HANDSHAKES)])).leak(),
    }
});

/// Verifies signatures over a digest of this kind.
#[derive(Debug)]
enum Verification {
    Sha256,
    Sha384,
    Sha512,
}

impl SignatureVerificationAlgorithm for Verification {
    fn verify_signature(&self, public_key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let digest = match self {
            Self::Sha256 => Sha256::digest(message).to_vec(),
            Self::Sha384 => Sha384::digest(message).to_vec(),
            Self::Sha512 => Sha512::digest(message).to_vec(),
        };
        let key = VerifyingKey::from_sec1_bytes(public_key).map_err(|_| InvalidSignature)?;
        let signature = Signature::from_der(signature).map_err(|_| InvalidSignature)?;
        key.verify_prehash(&digest, &signature).map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_P521
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        match self {
            Self::Sha256 => alg_id::ECDSA_SHA256,
            Self::Sha384 => alg_id::ECDSA_SHA384,
            Self::Sha512 => alg_id::ECDSA_SHA512,
        }
    }
}

/// `None` for a key of another kind. SEC 1 and PKCS #8 both contain the name of the curve and an `ECPrivateKey`.
pub(super) fn signing_key(key: &PrivateKeyDer<'_>) -> Option<Arc<dyn SigningKey>> {
    let der = key.secret_der();
    let find = |part: &[u8]| der.windows(part.len()).position(|it| it == part);
    let start = find(CURVE).and(find(SCALAR_PREFIX))? + SCALAR_PREFIX.len();
    let key = p521::ecdsa::SigningKey::from_slice(der.get(start..start + SCALAR_BYTES)?).ok()?;
    Some(Arc::new(PrivateKey(key)))
}

/// The `Debug` of the inner key does not print it.
#[derive(Debug, Clone)]
struct PrivateKey(p521::ecdsa::SigningKey);

impl SigningKey for PrivateKey {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        if offered.contains(&SCHEME) { Some(Box::new(self.clone())) } else { None }
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl Signer for PrivateKey {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rustls::Error> {
        let signature: Signature =
            self.0.try_sign(message).map_err(|error| rustls::Error::General(error.to_string()))?;
        Ok(signature.to_der().as_bytes().to_vec())
    }

    fn scheme(&self) -> SignatureScheme {
        SCHEME
    }
}
