//! ECDSA P-256 keys and signatures, and their encodings: RFC 5208, RFC 5480 and RFC 5915.

use p256::ecdsa::signature::{Signer, Verifier};
use p256::ecdsa::{Signature, SigningKey, VerifyingKey};
use sha2::{Digest, Sha256};
use yasna::{ASN1Result, BERReader, DERWriter, Tag};

use super::Run;
use super::x509::{self, EC_PUBLIC_KEY, P256, write_oid};
use crate::Result;

const PKCS8_LABEL: &str = "PRIVATE KEY";
const SEC1_LABEL: &str = "EC PRIVATE KEY";
const SCALAR_BYTES: usize = 32;

pub(super) struct PrivateKey(SigningKey);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct PublicKey(VerifyingKey);

impl PrivateKey {
    pub(super) fn generate(run: &mut dyn Run) -> Self {
        // About one in 2^32 candidates is not below the order of the curve.
        loop {
            if let Ok(key) = SigningKey::from_slice(&run.random_bytes(SCALAR_BYTES)) {
                return Self(key);
            }
        }
    }

    pub(super) fn from_pem(text: &str) -> Result<Self> {
        let blocks = x509::from_pem(text)?;
        // OpenSSL writes a block of `EC PARAMETERS` before the key.
        let block = blocks.iter().find(|block| block.tag().ends_with(PKCS8_LABEL));
        let block = block.ok_or_else(|| x509::invalid("no private key found"))?;
        if block.tag() == "ENCRYPTED PRIVATE KEY" || block.headers().get("DEK-Info").is_some() {
            return Err(x509::invalid("the key is encrypted").hint("store the key without a passphrase"));
        }
        let scalar = match block.tag() {
            PKCS8_LABEL => read_pkcs8(block.contents()),
            SEC1_LABEL => read_sec1(block.contents()),
            _ => Ok(None),
        };
        let malformed = || x509::invalid("malformed private key");
        let scalar = scalar.map_err(|_| malformed())?.ok_or_else(x509::unsupported_key)?;
        SigningKey::from_slice(&scalar).map(Self).map_err(|_| malformed())
    }

    pub(super) fn to_pem(&self) -> String {
        let sec1 = yasna::construct_der(|writer| {
            writer.write_sequence(|key| {
                key.next().write_u8(1);
                key.next().write_bytes(&self.0.to_bytes());
                // The public key is optional in RFC 5915, but ring requires it.
                key.next().write_tagged(Tag::context(1), |writer| self.public_key().write_point(writer));
            });
        });
        let pkcs8 = yasna::construct_der(|writer| {
            writer.write_sequence(|key| {
                key.next().write_u8(0);
                write_algorithm(key.next());
                key.next().write_bytes(&sec1);
            });
        });
        x509::to_pem(PKCS8_LABEL, &pkcs8)
    }

    pub(super) fn public_key(&self) -> PublicKey {
        PublicKey(*self.0.verifying_key())
    }

    /// A DER signature. The nonce is derived from the key and the message (RFC 6979).
    pub(super) fn sign(&self, message: &[u8]) -> Vec<u8> {
        let signature: Signature = self.0.sign(message);
        signature.to_der().as_bytes().to_vec()
    }
}

impl PublicKey {
    /// Reads a `SubjectPublicKeyInfo`. Returns `None` for other key types.
    pub(super) fn read(reader: BERReader<'_, '_>) -> ASN1Result<Option<Self>> {
        reader.read_sequence(|info| {
            let is_p256 = read_is_p256(info.next())?;
            let (point, _) = info.next().read_bitvec_bytes()?;
            let key = is_p256.then(|| VerifyingKey::from_sec1_bytes(&point).map(Self));
            key.transpose().map_err(|_| yasna::ASN1Error::new(yasna::ASN1ErrorKind::Invalid))
        })
    }

    /// Writes a `SubjectPublicKeyInfo`.
    pub(super) fn write(&self, writer: DERWriter<'_>) {
        writer.write_sequence(|info| {
            write_algorithm(info.next());
            self.write_point(info.next());
        });
    }

    /// The key identifier: the first 160 bits of the SHA-256 hash of the key (RFC 7093).
    pub(super) fn id(&self) -> Vec<u8> {
        Sha256::digest(self.0.to_sec1_point(false))[..20].to_vec()
    }

    pub(super) fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        Signature::from_der(signature).is_ok_and(|signature| self.0.verify(message, &signature).is_ok())
    }

    fn write_point(&self, writer: DERWriter<'_>) {
        let point = self.0.to_sec1_point(false);
        writer.write_bitvec_bytes(point.as_bytes(), point.len() * 8);
    }
}

fn write_algorithm(writer: DERWriter<'_>) {
    writer.write_sequence(|algorithm| {
        write_oid(algorithm.next(), EC_PUBLIC_KEY);
        write_oid(algorithm.next(), P256);
    });
}

fn read_is_p256(reader: BERReader<'_, '_>) -> ASN1Result<bool> {
    Ok(reader.read_der()? == yasna::construct_der(write_algorithm))
}

/// The private scalar, or `None` for other key types.
fn read_pkcs8(der: &[u8]) -> ASN1Result<Option<Vec<u8>>> {
    yasna::parse_der(der, |reader| {
        reader.read_sequence(|key| {
            let _version = key.next().read_u8()?;
            let is_p256 = read_is_p256(key.next())?;
            let sec1 = key.next().read_bytes()?;
            while key.read_optional(|reader| reader.read_der())?.is_some() {}
            if is_p256 { read_sec1(&sec1) } else { Ok(None) }
        })
    })
}

/// The private scalar, or `None` for other curves.
fn read_sec1(der: &[u8]) -> ASN1Result<Option<Vec<u8>>> {
    let p256 = yasna::construct_der(|writer| write_oid(writer, P256));
    yasna::parse_der(der, |reader| {
        reader.read_sequence(|key| {
            let _version = key.next().read_u8()?;
            let scalar = key.next().read_bytes()?;
            let curve = key.read_optional(|reader| reader.read_tagged(Tag::context(0), |curve| curve.read_der()))?;
            let _public_key = key.read_optional(|reader| reader.read_der())?;
            Ok(curve.is_none_or(|curve| curve == p256).then_some(scalar))
        })
    })
}
