//! Turns the bytes of a text file into text.

use std::borrow::Cow;

/// A file that is neither UTF-8 nor UTF-16 with a byte order mark (BOM).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("is not {encoding} text: line {line} has an invalid byte; save the file as UTF-8")]
pub struct EncodingError {
    encoding: &'static str,
    line: usize,
}

/// Decodes UTF-8, or UTF-16 with a BOM, which is what `>` writes in Windows PowerShell. The BOM is removed.
///
/// # Errors
/// The bytes are not valid in that encoding.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, EncodingError> {
    let (text, encoding, is_invalid) = encoding_rs::UTF_8.decode(bytes);
    if is_invalid {
        let valid = text.chars().take_while(|it| *it != char::REPLACEMENT_CHARACTER);
        return Err(EncodingError { encoding: encoding.name(), line: 1 + valid.filter(|it| *it == '\n').count() });
    }
    Ok(text)
}

/// Like [`decode`], but invalid bytes become replacement characters.
#[must_use]
pub fn decode_lossy(bytes: &[u8]) -> Cow<'_, str> {
    encoding_rs::UTF_8.decode(bytes).0
}
