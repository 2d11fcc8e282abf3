//! Reads certificates that were generated earlier.

use bstr::ByteSlice as _;

use super::der;
use crate::{funcs::s, object::Object, value::Value};

/// Encoded fields of a TBSCertificate (RFC 5280, section 4.1).
pub(super) struct Certificate {
    issuer: Vec<u8>,
    validity: Vec<u8>,
    pub(super) subject: Vec<u8>,
    public_key: Vec<u8>,
    extensions: Vec<u8>,
}

impl Certificate {
    pub(super) fn from_pem(pem: &str) -> Option<Self> {
        let fields = der::fields(der::fields(&der::from_pem(pem, "CERTIFICATE")?)?.first()?)?;
        let extensions = der::tagged(&fields, 3).unwrap_or_default();
        // Skip the optional version, the serial number and the signature algorithm.
        let skipped = if der::tagged(&fields, 0).is_some() { 3 } else { 2 };
        let [issuer, validity, subject, public_key] = fields.get(skipped..)?.first_chunk()?.clone();
        Some(Self { issuer, validity, subject, public_key, extensions })
    }

    pub(super) fn subject_key_id(&self) -> Option<Vec<u8>> {
        let mut extensions = der::fields(&self.extensions)?.into_iter().filter_map(|extension| der::fields(&extension));
        let extension = extensions.find(|fields| fields.first() == Some(&der::oid(der::SUBJECT_KEY_ID)))?;
        der::content(&der::content(extension.last()?)?)
    }
}

/// `notBefore` and `notAfter`.
pub(crate) fn validity_unix_ms(pem: &str) -> Option<(i64, i64)> {
    let validity = der::fields(&Certificate::from_pem(pem)?.validity)?;
    let time = |index: usize| {
        let stamp = String::from_utf8(der::content(validity.get(index)?)?).ok()?;
        let century = match stamp.len() {
            13 if stamp.as_str() < "50" => "20",
            13 => "19",
            _ => "",
        };
        let time = jiff::civil::DateTime::strptime("%Y%m%d%H%M%SZ", format!("{century}{stamp}")).ok()?;
        Some(jiff::tz::Offset::UTC.to_timestamp(time).ok()?.as_millisecond())
    };
    Some((time(0)?, time(1)?))
}

pub(crate) fn same_key(one: &str, other: &str) -> bool {
    Certificate::from_pem(one).zip(Certificate::from_pem(other)).is_some_and(|(a, b)| a.public_key == b.public_key)
}

/// Whether a certificate has the common name, alternative names and issuer in the arguments of a `gen*` function.
pub(crate) fn satisfies(pem: &str, args: &[Value]) -> bool {
    let (Some(certificate), Ok(request)) = (Certificate::from_pem(pem), super::request(args)) else { return false };
    let Certificate { issuer, subject, extensions, .. } = certificate;
    let dns = request.dns.iter().map(|name| der::implicit(2, name.as_bytes()));
    let mut names = dns.chain(request.ips.iter().map(|ip| der::implicit(7, ip)));
    let is_issuer =
        |ca: Certificate| ca.subject == issuer && ca.subject_key_id().is_none_or(|id| extensions.contains_str(id));
    let has_issuer = match args.get(4) {
        Some(Value::Object(signer)) => {
            matches!(&**signer, Object::Certificate { cert, .. } if Certificate::from_pem(cert).is_some_and(is_issuer))
        }
        _ => true,
    };
    has_issuer && subject.ends_with(s(args, 0).as_bytes()) && names.all(|name| extensions.contains_str(name))
}
