//! Private keys of certificates: PEM in the formats that sprig reads and writes, and deterministic signatures.

use p256::ecdsa::signature::Signer as _;
use rsa::pkcs1::{DecodeRsaPrivateKey as _, EncodeRsaPrivateKey as _, EncodeRsaPublicKey as _};
use sha2::{Digest as _, Sha256};
use yasna::{encode_der, models::ObjectIdentifier};

use super::der;
use crate::exec::{Fault, Run};

/// The DER size of an RSA key with 8192 bits, rounded up.
const RSA_BYTES_MAX: usize = 4_800;

pub(super) enum PrivateKey {
    Rsa(rsa::PrivateKey),
    P256(p256::ecdsa::SigningKey),
    P384(p384::ecdsa::SigningKey),
    P521(p521::ecdsa::SigningKey),
    Ed25519(ed25519_dalek::SigningKey),
}

fn rsa_fault(error: impl std::fmt::Display) -> Fault {
    Fault::message(format!("unusable RSA key: {error}"))
}

fn arcs(oid: &[u8]) -> Option<Vec<u64>> {
    yasna::decode_der::<ObjectIdentifier>(oid).ok().map(ObjectIdentifier::into_components)
}

impl PrivateKey {
    /// Reads PKCS #1, SEC 1 or PKCS #8.
    pub(super) fn from_pem(run: &mut Run<'_>, pem: &str) -> Result<Self, Fault> {
        // A larger key takes longer to validate and to sign with.
        run.charge((pem.len() as u64).min(8_000).pow(2) / 256)?;
        let read = |label, parse: fn(&[u8]) -> Option<Self>| parse(&der::from_pem(pem, label)?);
        read("EC PRIVATE KEY", |bytes| Self::from_sec1(bytes, None))
            .or_else(|| read("PRIVATE KEY", Self::from_pkcs8))
            .or_else(|| read("RSA PRIVATE KEY", Self::from_pkcs1))
            .ok_or_else(|| {
                Fault::message(
                    "parsing private key: expected unencrypted PEM with an RSA (up to 8192 bits), ECDSA (P-256, P-384, \
                 P-521) or Ed25519 key",
                )
            })
    }

    fn from_pkcs1(bytes: &[u8]) -> Option<Self> {
        if bytes.len() > RSA_BYTES_MAX {
            return None;
        }
        rsa::PrivateKey::from_pkcs1_der(bytes).ok().map(Self::Rsa)
    }

    fn from_sec1(bytes: &[u8], curve: Option<&Vec<u8>>) -> Option<Self> {
        let fields = der::fields(bytes)?;
        let secret = der::content(fields.get(1)?)?;
        let curve = curve.cloned().or_else(|| der::tagged(&fields, 0));
        match curve.and_then(|curve| arcs(&curve)).as_deref().unwrap_or(der::P256) {
            der::P256 => p256::ecdsa::SigningKey::from_slice(&secret).ok().map(Self::P256),
            der::P384 => p384::ecdsa::SigningKey::from_slice(&secret).ok().map(Self::P384),
            der::P521 => p521::ecdsa::SigningKey::from_slice(&secret).ok().map(Self::P521),
            _ => None,
        }
    }

    fn from_pkcs8(bytes: &[u8]) -> Option<Self> {
        let fields = der::fields(bytes)?;
        let (algorithm, key) = (der::fields(fields.get(1)?)?, der::content(fields.get(2)?)?);
        match arcs(algorithm.first()?)?.as_slice() {
            der::RSA => Self::from_pkcs1(&key),
            // Explicit curve parameters in place of a named curve are not supported.
            der::EC_PUBLIC_KEY if algorithm.get(1).is_some_and(|curve| arcs(curve).is_none()) => None,
            der::EC_PUBLIC_KEY => Self::from_sec1(&key, algorithm.get(1)),
            der::ED25519 => der::content(&key)?.as_slice().try_into().ok().map(Self::Ed25519),
            _ => None,
        }
    }

    pub(super) fn to_pem(&self) -> Result<String, Fault> {
        let sec1 = |secret: &[u8], curve| {
            let fields = [
                der::integer(&[1]),
                encode_der(&secret),
                der::explicit(0, &der::oid(curve)),
                der::explicit(1, &der::bits(0, &self.public_key()?)),
            ];
            Ok(der::to_pem("EC PRIVATE KEY", &der::sequence(&fields)))
        };
        match self {
            Self::Rsa(key) => Ok(der::to_pem("RSA PRIVATE KEY", key.to_pkcs1_der().map_err(rsa_fault)?.as_bytes())),
            Self::P256(key) => sec1(&key.to_bytes(), der::P256),
            Self::P384(key) => sec1(&key.to_bytes(), der::P384),
            Self::P521(key) => sec1(&key.to_bytes(), der::P521),
            Self::Ed25519(key) => {
                let fields =
                    [der::integer(&[0]), self.key_algorithm(), encode_der(&encode_der(&key.as_bytes().as_slice()))];
                Ok(der::to_pem("PRIVATE KEY", &der::sequence(&fields)))
            }
        }
    }

    /// The content of `subjectPublicKey`.
    pub(super) fn public_key(&self) -> Result<Vec<u8>, Fault> {
        Ok(match self {
            Self::Rsa(key) => key.as_public_key().to_pkcs1_der().map_err(rsa_fault)?.into_vec(),
            Self::P256(key) => key.verifying_key().to_sec1_point(false).as_bytes().to_vec(),
            Self::P384(key) => key.verifying_key().to_sec1_point(false).as_bytes().to_vec(),
            Self::P521(key) => key.verifying_key().to_sec1_point(false).as_bytes().to_vec(),
            Self::Ed25519(key) => key.verifying_key().as_bytes().to_vec(),
        })
    }

    pub(super) fn key_algorithm(&self) -> Vec<u8> {
        let ecdsa = |curve| der::sequence(&[der::oid(der::EC_PUBLIC_KEY), der::oid(curve)]);
        match self {
            Self::Rsa(_) => der::sequence(&[der::oid(der::RSA), encode_der(&())]),
            Self::P256(_) => ecdsa(der::P256),
            Self::P384(_) => ecdsa(der::P384),
            Self::P521(_) => ecdsa(der::P521),
            Self::Ed25519(_) => der::sequence(&[der::oid(der::ED25519)]),
        }
    }

    pub(super) fn signature_algorithm(&self) -> Vec<u8> {
        match self {
            Self::Rsa(_) => der::sequence(&[der::oid(der::RSA_SHA256), encode_der(&())]),
            Self::P256(_) => der::sequence(&[der::oid(der::ECDSA_SHA256)]),
            Self::P384(_) => der::sequence(&[der::oid(der::ECDSA_SHA384)]),
            Self::P521(_) => der::sequence(&[der::oid(der::ECDSA_SHA512)]),
            Self::Ed25519(_) => self.key_algorithm(),
        }
    }

    pub(super) fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Fault> {
        Ok(match self {
            Self::Rsa(key) => {
                key.sign(rsa::Pkcs1v15Sign::new::<Sha256>(), &Sha256::digest(message)).map_err(rsa_fault)?
            }
            Self::P256(key) => p256::ecdsa::Signature::to_der(&key.sign(message)).as_bytes().to_vec(),
            Self::P384(key) => p384::ecdsa::Signature::to_der(&key.sign(message)).as_bytes().to_vec(),
            Self::P521(key) => p521::ecdsa::Signature::to_der(&key.sign(message)).as_bytes().to_vec(),
            Self::Ed25519(key) => key.sign(message).to_bytes().to_vec(),
        })
    }
}
