//! Detects the encoding of a text file from its byte order mark (BOM).

use std::borrow::Cow;

/// A file that is neither UTF-8 nor UTF-16 with a BOM.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("is not {encoding} text: the first bad byte is at {offset}, on line {line}; save the file as UTF-8")]
pub struct EncodingError {
    encoding: &'static str,
    offset: usize,
    line: usize,
}

/// Decodes UTF-8, or UTF-16 with a BOM, which is what `>` writes in Windows PowerShell. The BOM is removed.
///
/// # Errors
/// The bytes are not valid in the detected encoding.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, EncodingError> {
    match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes).map(Cow::Owned),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes).map(Cow::Owned),
        _ => match str::from_utf8(bytes) {
            Ok(text) => Ok(text.strip_prefix('\u{feff}').unwrap_or(text).into()),
            Err(error) => {
                let offset = error.valid_up_to();
                Err(EncodingError { encoding: "UTF-8", offset, line: last_line(&bytes[..offset]) })
            }
        },
    }
}

/// Like [`decode`], but reads invalid input as UTF-8 with replacement characters.
#[must_use]
pub fn decode_lossy(bytes: &[u8]) -> Cow<'_, str> {
    decode(bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes)))
}

fn utf16(bytes: &[u8], code_unit: fn([u8; 2]) -> u16) -> Result<String, EncodingError> {
    let units = bytes.as_chunks().0.iter().copied().map(code_unit);
    let text: String = char::decode_utf16(units).map_while(Result::ok).collect();
    let valid = 2 * text.encode_utf16().count();
    if valid < bytes.len() {
        return Err(EncodingError { encoding: "UTF-16", offset: valid + 2, line: last_line(text.as_bytes()) });
    }
    Ok(text)
}

fn last_line(bytes: &[u8]) -> usize {
    bytes.split(|byte| *byte == b'\n').count()
}
