//! Reads certificates that were generated earlier.

use bstr::ByteSlice as _;

use super::der;
use crate::{funcs::s, object::Object, value::Value};

// Positions in a version 3 TBSCertificate (RFC 5280, section 4.1).
const ISSUER: usize = 3;
const VALIDITY: usize = 4;
const SUBJECT: usize = 5;
const PUBLIC_KEY: usize = 6;
const EXTENSIONS: usize = 7;

fn part(pem: &str, index: usize) -> Option<Vec<u8>> {
    let certificate = der::from_pem(pem, "CERTIFICATE")?;
    der::child(der::child(der::child(&certificate, 0)?, 0)?, index).map(<[u8]>::to_vec)
}

/// `notBefore` and `notAfter`.
pub(crate) fn validity_unix_ms(pem: &str) -> Option<(i64, i64)> {
    let validity = part(pem, VALIDITY)?;
    let time = |index| {
        let stamp = der::child(&validity, index)?.to_str().ok()?;
        let century = match stamp.len() {
            13 if stamp < "50" => "20",
            13 => "19",
            _ => "",
        };
        let time = jiff::civil::DateTime::strptime("%Y%m%d%H%M%SZ", format!("{century}{stamp}")).ok()?;
        Some(jiff::tz::Offset::UTC.to_timestamp(time).ok()?.as_millisecond())
    };
    Some((time(0)?, time(1)?))
}

pub(crate) fn same_key(one: &str, other: &str) -> bool {
    part(one, PUBLIC_KEY).is_some_and(|key| Some(key) == part(other, PUBLIC_KEY))
}

/// Whether a certificate has the common name, alternative names and issuer in the arguments of a `gen*` function.
pub(crate) fn satisfies(pem: &str, args: &[Value]) -> bool {
    let (Some(subject), Ok(request)) = (part(pem, SUBJECT), super::request(args)) else { return false };
    let extensions = part(pem, EXTENSIONS).unwrap_or_default();
    let dns = request.dns.iter().map(|name| der::implicit(2, name.as_bytes()));
    let mut names = dns.chain(request.ips.iter().map(|ip| der::implicit(7, ip)));
    let is_issuer = |ca: &str| {
        let encoded = der::from_pem(ca, "CERTIFICATE").unwrap_or_default();
        part(ca, SUBJECT) == part(pem, ISSUER)
            && der::subject_key_id(&encoded).is_none_or(|id| extensions.contains_str(id))
    };
    let has_issuer = match args.get(4) {
        Some(Value::Object(signer)) => {
            matches!(&**signer, Object::Certificate { cert, .. } if is_issuer(cert))
        }
        _ => true,
    };
    has_issuer && subject.ends_with(s(args, 0).as_bytes()) && names.all(|name| extensions.contains_str(name))
}
