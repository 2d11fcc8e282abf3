//! Reads the fields of a certificate that renewal depends on: RFC 5280, section 4.1.
//!
//! This is not a path validator. It reads certificates that the hook stored, not those of a peer.

use std::net::IpAddr;

use yasna::{ASN1Result, BERReader, Tag};

use super::key::PublicKey;
use super::time::Time;
use super::x509::{self, Names};
use crate::Result;

#[derive(PartialEq)]
pub(super) struct Certificate {
    pub(super) der: Vec<u8>,
    /// The encoded name, which the certificates that this one signs must repeat exactly.
    pub(super) subject: Vec<u8>,
    pub(super) names: Names,
    pub(super) not_before: Time,
    pub(super) not_after: Time,
    /// `None` if the key is not ECDSA P-256.
    pub(super) public_key: Option<PublicKey>,
    pub(super) key_id: Option<Vec<u8>>,
    issuer: Vec<u8>,
    is_ca: bool,
    key_usage: Option<u8>,
    signed_part: Vec<u8>,
    signature: Vec<u8>,
}

/// All certificates in a PEM text, with any key type.
pub(super) fn certificates(text: &str) -> Result<Vec<Certificate>> {
    let parse = |block: &pem::Pem| match block.tag() {
        x509::CERTIFICATE_LABEL => {
            Certificate::from_der(block.contents()).map_err(|_| x509::invalid("malformed X.509"))
        }
        _ => Err(x509::invalid("a PEM block is not a certificate")),
    };
    x509::from_pem(text)?.iter().map(parse).collect()
}

/// The first certificate of a chain, which must have a P-256 key.
pub(super) fn own_certificate(text: &str) -> Result<Certificate> {
    let certificate = certificates(text)?.into_iter().next().ok_or_else(|| x509::invalid("no certificate found"))?;
    if certificate.public_key.is_none() {
        return Err(x509::unsupported_key());
    }
    Ok(certificate)
}

impl Certificate {
    pub(super) fn can_sign_certificates(&self) -> bool {
        self.is_ca && self.key_usage.is_none_or(|usage| usage & x509::KEY_CERT_SIGN != 0)
    }

    /// Only recognizes signatures that use SHA-256.
    pub(super) fn is_signed_by(&self, ca: &Self) -> bool {
        self.issuer == ca.subject && ca.public_key.is_some_and(|key| key.verifies(&self.signed_part, &self.signature))
    }

    fn from_der(der: &[u8]) -> ASN1Result<Self> {
        let (signed_part, signature) = yasna::parse_der(der, |reader| {
            reader.read_sequence(|certificate| {
                let signed_part = certificate.next().read_der()?;
                let _algorithm = certificate.next().read_der()?;
                Ok((signed_part, certificate.next().read_bitvec_bytes()?.0))
            })
        })?;
        yasna::parse_der(&signed_part, |reader| {
            reader.read_sequence(|fields| {
                let _version = fields.read_optional(|it| it.read_tagged(Tag::context(0), |it| it.read_u8()))?;
                let _serial = fields.next().read_der()?;
                let _algorithm = fields.next().read_der()?;
                let issuer = fields.next().read_der()?;
                let (not_before, not_after) =
                    fields.next().read_sequence(|times| Ok((Time::read(times.next())?, Time::read(times.next())?)))?;
                let subject = fields.next().read_der()?;
                let mut certificate = Self {
                    der: der.to_vec(),
                    names: Names { common_name: yasna::parse_der(&subject, read_common_name)?, ..Names::default() },
                    subject,
                    not_before,
                    not_after,
                    public_key: PublicKey::read(fields.next())?,
                    key_id: None,
                    issuer,
                    is_ca: false,
                    key_usage: None,
                    signed_part: signed_part.clone(),
                    signature,
                };
                while let Some(field) = fields.read_optional(|it| it.read_tagged_der())? {
                    if field.tag() == Tag::context(3) {
                        yasna::parse_der(field.value(), |it| it.read_sequence_of(|it| certificate.read_extension(it)))?;
                    }
                }
                Ok(certificate)
            })
        })
    }

    fn read_extension(&mut self, reader: BERReader<'_, '_>) -> ASN1Result<()> {
        let (oid, value) = reader.read_sequence(|extension| {
            let oid = extension.next().read_oid()?;
            let _critical = extension.read_optional(|it| it.read_bool())?;
            Ok((oid, extension.next().read_bytes()?))
        })?;
        match oid.components().as_slice() {
            x509::SUBJECT_KEY_ID => self.key_id = Some(yasna::parse_der(&value, |it| it.read_bytes())?),
            x509::BASIC_CONSTRAINTS => self.is_ca = yasna::parse_der(&value, read_is_ca)?,
            x509::KEY_USAGE => {
                let (bits, _) = yasna::parse_ber(&value, |it| it.read_bitvec_bytes())?;
                self.key_usage = Some(bits.first().copied().unwrap_or(0));
            }
            x509::SUBJECT_ALT_NAME => {
                yasna::parse_der(&value, |it| it.read_sequence_of(|it| read_alt_name(it, &mut self.names)))?;
            }
            _ => {}
        }
        Ok(())
    }
}

fn read_is_ca(reader: BERReader<'_, '_>) -> ASN1Result<bool> {
    reader.read_sequence(|constraints| {
        let is_ca = constraints.read_optional(|it| it.read_bool())?;
        let _path_length = constraints.read_optional(|it| it.read_der())?;
        Ok(is_ca == Some(true))
    })
}

fn read_common_name(reader: BERReader<'_, '_>) -> ASN1Result<String> {
    let mut common_name = String::new();
    reader.read_sequence_of(|part| {
        part.read_set_of(|attribute| {
            let (oid, value) =
                attribute.read_sequence(|it| Ok((it.next().read_oid()?, it.next().read_tagged_der()?)))?;
            if oid.components() == x509::COMMON_NAME {
                common_name = String::from_utf8_lossy(value.value()).into_owned();
            }
            Ok(())
        })
    })?;
    Ok(common_name)
}

fn read_alt_name(reader: BERReader<'_, '_>, names: &mut Names) -> ASN1Result<()> {
    let name = reader.read_tagged_der()?;
    if name.tag() == Tag::context(x509::DNS_NAME_TAG) {
        names.dns_names.insert(String::from_utf8_lossy(name.value()).to_ascii_lowercase());
    } else if name.tag() == Tag::context(x509::IP_ADDRESS_TAG) {
        let v4 = <[u8; 4]>::try_from(name.value()).map(IpAddr::from);
        names.ip_addresses.extend(v4.or_else(|_| <[u8; 16]>::try_from(name.value()).map(IpAddr::from)));
    }
    Ok(())
}
