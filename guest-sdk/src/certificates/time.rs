//! Validity times of certificates: RFC 5280, section 4.1.2.5.

use yasna::models::TaggedDerValue;
use yasna::tags::{TAG_GENERALIZEDTIME, TAG_UTCTIME};
use yasna::{ASN1Error, ASN1ErrorKind, ASN1Result, BERReader, DERWriter};

use crate::clock::Timestamp;

/// 9999-12-31T23:59:59Z, the latest time that a certificate can contain.
const UNIX_SECONDS_MAX: u64 = 253_402_300_799;

/// A UTC time as the decimal number `YYYYMMDDhhmmss`, which sorts in chronological order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Time(u64);

impl Time {
    /// Saturates at the end of the year 9999.
    pub(super) fn from_unix_seconds(seconds: u64) -> Self {
        let rfc3339 = Timestamp::from_unix_ms(seconds.min(UNIX_SECONDS_MAX) * 1000).to_string();
        Self(decimal(rfc3339.as_bytes()))
    }

    pub(super) fn read(reader: BERReader<'_, '_>) -> ASN1Result<Self> {
        let value = reader.read_tagged_der()?;
        let digits = value.value().strip_suffix(b"Z").filter(|digits| digits.iter().all(u8::is_ascii_digit));
        match (value.tag(), digits) {
            (TAG_GENERALIZEDTIME, Some(digits)) if digits.len() == 14 => Ok(Self(decimal(digits))),
            (TAG_UTCTIME, Some(digits)) if digits.len() == 12 => {
                let century: &[u8] = if digits[0] >= b'5' { b"19" } else { b"20" };
                Ok(Self(decimal(&[century, digits].concat())))
            }
            _ => Err(ASN1Error::new(ASN1ErrorKind::Invalid)),
        }
    }

    pub(super) fn write(self, writer: DERWriter<'_>) {
        let text = format!("{:014}Z", self.0);
        let has_short_year = ("1950".."2050").contains(&&text[..4]);
        let (tag, text) = if has_short_year { (TAG_UTCTIME, &text[2..]) } else { (TAG_GENERALIZEDTIME, &text[..]) };
        writer.write_tagged_der(&TaggedDerValue::from_tag_and_bytes(tag, text.into()));
    }
}

/// The number that the digits in `text` form.
fn decimal(text: &[u8]) -> u64 {
    text.iter().filter(|byte| byte.is_ascii_digit()).fold(0, |number, digit| number * 10 + u64::from(digit - b'0'))
}
