//! Go strings: immutable bytes that are usually, but not always, UTF-8.

use std::{
    borrow::Borrow,
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
    ops::{Deref, Range},
    sync::{Arc, OnceLock},
};

/// A string of a template. Length, equality and order are those of its bytes.
///
/// It dereferences to the characters that Go's `range` yields, where each invalid byte is U+FFFD. Use that view to
/// parse or match, and [`as_bytes`](Self::as_bytes) or [`original`](Self::original) for whatever ends up in a result.
#[derive(Clone)]
pub(crate) struct ByteString(Repr);

#[derive(Clone)]
enum Repr {
    Utf8(Arc<str>),
    Binary(Arc<Binary>),
}

struct Binary {
    bytes: Box<[u8]>,
    /// The character view, and the offsets in it that stand for invalid bytes.
    decoded: OnceLock<(String, Vec<u32>)>,
}

impl Binary {
    fn decoded(&self) -> &(String, Vec<u32>) {
        self.decoded.get_or_init(|| {
            let (mut text, mut replaced) = (String::new(), Vec::new());
            for rune in runes(&self.bytes) {
                if rune.is_err() {
                    replaced.push(text.len() as u32);
                }
                text.push(rune.unwrap_or(char::REPLACEMENT_CHARACTER));
            }
            (text, replaced)
        })
    }
}

/// Each character, or byte that is not part of one.
pub(crate) fn runes(bytes: &[u8]) -> impl Iterator<Item = Result<char, u8>> {
    bytes.utf8_chunks().flat_map(|chunk| chunk.valid().chars().map(Ok).chain(chunk.invalid().iter().copied().map(Err)))
}

/// The bytes of each of the [`runes`].
pub(crate) fn rune_slices(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = bytes;
    runes(bytes).filter_map(move |rune| rest.split_off(..rune.map_or(1, char::len_utf8)))
}

/// Rewrites the valid UTF-8 and keeps all other bytes.
pub(crate) fn map_utf8(bytes: &[u8], rewrite: fn(&str) -> String) -> Vec<u8> {
    let mut out = Vec::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        out.extend_from_slice(rewrite(chunk.valid()).as_bytes());
        out.extend_from_slice(chunk.invalid());
    }
    out
}

impl ByteString {
    pub(crate) fn as_bytes(&self) -> &[u8] {
        match &self.0 {
            Repr::Utf8(text) => text.as_bytes(),
            Repr::Binary(binary) => &binary.bytes,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.as_bytes().len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.as_bytes().is_empty()
    }

    pub(crate) fn is_utf8(&self) -> bool {
        matches!(self.0, Repr::Utf8(_))
    }

    /// The most bytes that the character view can add: U+FFFD and an offset for each byte.
    pub(crate) fn view_size(&self) -> usize {
        if self.is_utf8() { 0 } else { self.len().saturating_mul(7) }
    }

    /// The bytes behind a range of the character view.
    pub(crate) fn original(&self, range: Range<usize>) -> &[u8] {
        let offset = |at: usize| match &self.0 {
            Repr::Utf8(_) => at,
            Repr::Binary(binary) => at - 2 * binary.decoded().1.partition_point(|replaced| (*replaced as usize) < at),
        };
        &self.as_bytes()[offset(range.start)..offset(range.end)]
    }

    /// `strings.TrimFunc`.
    pub(crate) fn trim_by(&self, cut: impl Fn(char) -> bool) -> &[u8] {
        let head = self.trim_end_matches(&cut);
        self.original(head.len() - head.trim_start_matches(&cut).len()..head.len())
    }
}

impl Deref for ByteString {
    type Target = str;

    fn deref(&self) -> &str {
        match &self.0 {
            Repr::Utf8(text) => text,
            Repr::Binary(binary) => &binary.decoded().0,
        }
    }
}

impl Default for ByteString {
    fn default() -> Self {
        "".into()
    }
}

impl From<&str> for ByteString {
    fn from(text: &str) -> Self {
        Self(Repr::Utf8(text.into()))
    }
}

impl From<String> for ByteString {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl From<&[u8]> for ByteString {
    fn from(bytes: &[u8]) -> Self {
        match str::from_utf8(bytes) {
            Ok(text) => text.into(),
            Err(_) => Self(Repr::Binary(Arc::new(Binary { bytes: bytes.into(), decoded: OnceLock::new() }))),
        }
    }
}

impl From<Vec<u8>> for ByteString {
    fn from(bytes: Vec<u8>) -> Self {
        bytes.as_slice().into()
    }
}

impl AsRef<[u8]> for ByteString {
    fn as_ref(&self) -> &[u8] {
        self.as_bytes()
    }
}

impl Borrow<[u8]> for ByteString {
    fn borrow(&self) -> &[u8] {
        self.as_bytes()
    }
}

impl PartialEq for ByteString {
    fn eq(&self, other: &Self) -> bool {
        self.as_bytes() == other.as_bytes()
    }
}

impl Eq for ByteString {}

impl PartialOrd for ByteString {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for ByteString {
    fn cmp(&self, other: &Self) -> Ordering {
        self.as_bytes().cmp(other.as_bytes())
    }
}

impl Hash for ByteString {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_bytes().hash(state);
    }
}

impl fmt::Display for ByteString {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self)
    }
}
