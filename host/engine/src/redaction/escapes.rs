//! Finds a secret in a text that has it escaped, as JSON, YAML, Go's `%q` and URLs do.
//!
//! Encoders differ in which characters they escape, and how. So the text is decoded, and a match is traced back to its place.

use std::ops::Range;

/// How often a text may have been quoted, as in `toJson | quote` inside an error.
const QUOTINGS_MAX: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Encoding {
    Backslash,
    /// The path or the login of a URL.
    Percent,
    /// The query of a URL, where `+` is a space.
    Query,
}

impl Encoding {
    fn markers(self) -> &'static [char] {
        match self {
            Self::Backslash => &['\\'],
            Self::Percent => &['%'],
            Self::Query => &['%', '+'],
        }
    }

    /// The character of the escape sequence that a text starts with, and the length of that sequence.
    fn decode(self, text: &str) -> Option<(char, usize)> {
        match self {
            Self::Backslash => backslash_sequence(text),
            Self::Query if text.starts_with('+') => Some((' ', 1)),
            Self::Percent | Self::Query => percent_sequence(text),
        }
    }
}

/// The texts that one text is an escaped form of.
pub(super) struct Unescaped(Vec<Decoded>);

struct Decoded {
    encoding: Encoding,
    text: String,
    /// The end of each escape sequence: in `text`, and in what it was decoded from.
    ends: Vec<(usize, usize)>,
    inner: Unescaped,
}

impl Unescaped {
    pub(super) fn of(text: &str) -> Self {
        Self::within(text, QUOTINGS_MAX)
    }

    fn within(text: &str, quotings: usize) -> Self {
        let encodings = [
            (quotings > 0).then_some(Encoding::Backslash),
            Some(Encoding::Percent),
            text.contains('+').then_some(Encoding::Query),
        ];
        Self(encodings.into_iter().flatten().filter_map(|it| Decoded::new(text, it, quotings)).collect())
    }

    /// The decoded texts.
    pub(super) fn texts(&self) -> Vec<&str> {
        self.0.iter().flat_map(|it| [vec![it.text.as_str()], it.inner.texts()].concat()).collect()
    }

    /// The places of the original text that decode to a secret, in order and without overlaps. With `is_word`, it does not
    /// count as part of a longer word.
    pub(super) fn find(&self, secret: &str, is_word: bool) -> Vec<Range<usize>> {
        // No encoder escapes letters and digits.
        if self.0.is_empty() || secret.bytes().all(|it| it.is_ascii_alphanumeric()) {
            return Vec::new();
        }
        let mut found = Vec::from_iter(self.0.iter().flat_map(|it| it.find(secret, is_word)));
        found.sort_unstable_by_key(|it| it.start);
        found.dedup_by(|next, kept| {
            let overlaps = next.start < kept.end;
            if overlaps {
                kept.end = kept.end.max(next.end);
            }
            overlaps
        });
        found
    }
}

impl Decoded {
    /// `None` if the source has no escape sequence.
    fn new(source: &str, encoding: Encoding, quotings: usize) -> Option<Self> {
        let mut text = String::new();
        let mut ends = Vec::new();
        let mut copied = 0;
        for (at, _) in source.match_indices(encoding.markers()) {
            if at >= copied
                && let Some((character, length)) = encoding.decode(&source[at..])
            {
                text.push_str(&source[copied..at]);
                text.push(character);
                copied = at + length;
                ends.push((text.len(), copied));
            }
        }
        if ends.is_empty() {
            return None;
        }
        text.push_str(&source[copied..]);
        let inner = match encoding {
            Encoding::Backslash => Unescaped::within(&text, quotings - 1),
            Encoding::Percent | Encoding::Query => Unescaped(Vec::new()),
        };
        Some(Self { encoding, text, ends, inner })
    }

    fn find(&self, secret: &str, is_word: bool) -> Vec<Range<usize>> {
        // Without a space, it is found in the text of `Percent`.
        if self.encoding == Encoding::Query && !secret.contains(' ') {
            return Vec::new();
        }
        let is_whole = |place: &Range<usize>| {
            !self.text[..place.start].ends_with(char::is_alphanumeric)
                && !self.text[place.end..].starts_with(char::is_alphanumeric)
        };
        let own = self.text.match_indices(secret).map(|(at, _)| at..at + secret.len());
        let places = own.filter(|it| !is_word || is_whole(it)).chain(self.inner.find(secret, is_word));
        places.map(|it| self.in_source(it.start)..self.in_source(it.end)).collect()
    }

    fn in_source(&self, position: usize) -> usize {
        let passed = &self.ends[..self.ends.partition_point(|(end, _)| *end <= position)];
        passed.last().map_or(position, |(end, source_end)| source_end + (position - end))
    }
}

fn hexadecimal(text: &str, place: Range<usize>) -> Option<u32> {
    let digits = text.get(place).filter(|it| it.bytes().all(|byte| byte.is_ascii_hexdigit()))?;
    u32::from_str_radix(digits, 16).ok()
}

fn backslash_sequence(text: &str) -> Option<(char, usize)> {
    let numbered = |length| Some((char::from_u32(hexadecimal(text, 2..length)?)?, length));
    let character = match text.chars().nth(1)? {
        'x' => return numbered(4),
        'u' => return numbered(6).or_else(|| surrogate_pair(text)),
        'U' => return numbered(10),
        '0' => '\0',
        'a' => '\u{7}',
        'b' => '\u{8}',
        't' => '\t',
        'n' => '\n',
        'v' => '\u{b}',
        'f' => '\u{c}',
        'r' => '\r',
        'e' => '\u{1b}',
        'N' => '\u{85}',
        '_' => '\u{a0}',
        'L' => '\u{2028}',
        'P' => '\u{2029}',
        literal @ ('"' | '\'' | '/' | '\\' | ' ') => literal,
        _ => return None,
    };
    Some((character, 2))
}

fn surrogate_pair(text: &str) -> Option<(char, usize)> {
    let unit = |place| u16::try_from(hexadecimal(text, place)?).ok();
    text.get(6..8).filter(|it| *it == "\\u")?;
    Some((char::decode_utf16([unit(2..6)?, unit(8..12)?]).next()?.ok()?, 12))
}

/// A character is up to four bytes, each written as `%XX`.
fn percent_sequence(text: &str) -> Option<(char, usize)> {
    let mut bytes = Vec::new();
    for at in [0, 3, 6, 9] {
        text.get(at..)?.strip_prefix('%')?;
        bytes.push(u8::try_from(hexadecimal(text, at + 1..at + 3)?).ok()?);
        if let Ok(character) = std::str::from_utf8(&bytes) {
            return Some((character.chars().next()?, at + 3));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use base64::prelude::{BASE64_STANDARD, Engine as _};
    use serde_json::json;

    use crate::redaction::Redactor;

    fn masked(password: &str, text: &str) -> String {
        let redactor = Redactor::default();
        redactor.add_settings(&json!({"password": password}), None);
        redactor.secrets().mask_text(text)
    }

    #[test]
    fn an_escaped_secret_is_masked_in_its_place() {
        for (password, escaped) in [
            ("salt&pepper<1>", r"salt\u0026pepper\u003c1\u003E"),
            ("salt&pepper", r"salt\\u0026pepper"),
            ("&salt/pepper&", r"\u0026salt\/pepper\u0026"),
            ("it's salt&pepper", r"it''s salt\u0026pepper"),
            ("grüße 🔑 dir", r"gr\u00fc\u00dfe \ud83d\udd11 dir"),
            ("grüße 🔑 dir", r"gr\xFC\xDFe \U0001F511 dir"),
            ("bell\u{7}and\u{1b}escape", r"bell\aand\eescape"),
            ("salt & pepper+ü", "salt+%26+pepper%2B%C3%BC"),
            ("salt & pepper+ü", "salt%20&%20pepper+%c3%bc"),
            ("salt & pepper", r"salt%20\u0026%20pepper"),
            ("100%25&more", r"100%25\u0026more"),
            ("a&b<c", r"a\u0026b\u003cc"),
        ] {
            let around = |it: &str| format!(r#"é\t%20 "{it}", \n "{it}" 100%"#);
            assert_eq!(masked(password, &around(escaped)), around("(redacted)"), "{escaped}");
        }
    }

    #[test]
    fn an_escaped_secret_is_found_in_base64() {
        assert_eq!(masked("salt&pepper", &BASE64_STANDARD.encode(r#"{"it":"salt\u0026pepper"}"#)), "(redacted)");
    }

    #[test]
    fn other_escapes_stay() {
        for text in [r"xa\u0026b\u003cc", r"\ud83d \u12 \é \", "%F0%9F %zz %é %", "a+b%26c"] {
            assert_eq!(masked("a&b<c", text), text);
        }
    }
}
