//! The identifiers, types and errors that reading and writing certificates share.

use std::collections::BTreeSet;
use std::net::IpAddr;

use pem::{EncodeConfig, LineEnding, Pem};
use yasna::DERWriter;
use yasna::models::ObjectIdentifier;

use crate::{Error, Result};

pub(super) const CERTIFICATE_LABEL: &str = "CERTIFICATE";

// Object identifiers from RFC 5280, RFC 5480 and RFC 5758.
pub(super) const EC_PUBLIC_KEY: &[u64] = &[1, 2, 840, 10045, 2, 1];
pub(super) const P256: &[u64] = &[1, 2, 840, 10045, 3, 1, 7];
pub(super) const ECDSA_WITH_SHA256: &[u64] = &[1, 2, 840, 10045, 4, 3, 2];
pub(super) const COMMON_NAME: &[u64] = &[2, 5, 4, 3];
pub(super) const SUBJECT_KEY_ID: &[u64] = &[2, 5, 29, 14];
pub(super) const KEY_USAGE: &[u64] = &[2, 5, 29, 15];
pub(super) const SUBJECT_ALT_NAME: &[u64] = &[2, 5, 29, 17];
pub(super) const BASIC_CONSTRAINTS: &[u64] = &[2, 5, 29, 19];
pub(super) const AUTHORITY_KEY_ID: &[u64] = &[2, 5, 29, 35];
pub(super) const EXTENDED_KEY_USAGE: &[u64] = &[2, 5, 29, 37];
pub(super) const SERVER_AUTH: &[u64] = &[1, 3, 6, 1, 5, 5, 7, 3, 1];
pub(super) const CLIENT_AUTH: &[u64] = &[1, 3, 6, 1, 5, 5, 7, 3, 2];

// Context tags of `GeneralName`.
pub(super) const DNS_NAME_TAG: u64 = 2;
pub(super) const IP_ADDRESS_TAG: u64 = 7;

// Bits in the first byte of `KeyUsage`.
pub(super) const DIGITAL_SIGNATURE: u8 = 0x80;
pub(super) const KEY_CERT_SIGN: u8 = 0x04;

/// The names of a certificate. DNS names are lower case.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Names {
    pub(super) common_name: String,
    pub(super) dns_names: BTreeSet<String>,
    pub(super) ip_addresses: BTreeSet<IpAddr>,
}

pub(super) fn write_oid(writer: DERWriter<'_>, oid: &[u64]) {
    writer.write_oid(&ObjectIdentifier::from_slice(oid));
}

pub(super) fn to_pem(label: &str, der: &[u8]) -> String {
    pem::encode_config(&Pem::new(label, der), EncodeConfig::new().set_line_ending(LineEnding::LF))
}

/// The parser's own error is dropped, because it can quote part of a private key.
pub(super) fn from_pem(text: &str) -> Result<Vec<Pem>> {
    match pem::parse_many(text) {
        // The parser skips a block that has no end line.
        Ok(blocks) if blocks.len() == text.matches("-----BEGIN").count() => {
            if blocks.is_empty() && !text.trim().is_empty() {
                return Err(invalid("not PEM; the data of a Secret must be decoded from base64 first"));
            }
            Ok(blocks)
        }
        _ => Err(invalid("malformed PEM")),
    }
}

pub(super) fn invalid(message: &str) -> Error {
    Error::new("CertificateInvalid", message)
        .hint("restore the stored certificates and keys, or delete them to have new ones issued")
}

pub(super) fn unsupported_key() -> Error {
    Error::new("CertificateKeyUnsupported", "the key type is not ECDSA P-256").hint(
        "RSA and other key types are not supported; delete the stored certificates and keys to have new ones issued, \
         then update the clients that trust the old CA",
    )
}
