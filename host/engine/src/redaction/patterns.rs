//! Finds secrets by their form: PEM private keys, registry logins, base64 and whole words.

use std::ops::Range;
use std::sync::LazyLock;

use base64::Engine as _;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use regex::Regex;

use super::REDACTED;

/// The shortest decoded text that is searched for secrets.
const DECODED_BYTES_MIN: usize = 8;
/// No secret is found by its form in a shorter text.
pub(crate) const FOUND_BYTES_MIN: usize = (DECODED_BYTES_MIN * 4).div_ceil(3);
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Where the first PEM private key begins.
pub(crate) fn find_private_key(text: &str) -> Option<usize> {
    const BEGIN: &str = "-----BEGIN ";
    text.match_indices(BEGIN)
        .map(|(at, _)| at)
        .find(|at| text[at + BEGIN.len()..].split('-').next().is_some_and(|label| label.contains("PRIVATE KEY")))
}

/// A key without its last line was truncated, so the rest of the text is removed.
pub(crate) fn mask_private_keys(mut text: &str) -> String {
    let mut masked = String::new();
    while let Some(at) = find_private_key(text) {
        masked.extend([&text[..at], REDACTED]);
        let end = text[at..].split_once("-----END ").and_then(|(_, rest)| rest.split_once("-----"));
        text = end.map_or("", |(_, rest)| rest);
    }
    masked + text
}

/// The base64 lines of the private keys in a text that was split into lines. A line may have a prefix, as in a log.
pub(crate) fn private_key_lines<'a>(lines: impl Iterator<Item = &'a str>) -> impl Iterator<Item = &'a str> {
    let mut is_inside = false;
    lines.filter_map(move |line| {
        let begins = find_private_key(line).is_some_and(|at| !line[at..].contains("-----END "));
        let was_inside = is_inside;
        is_inside = begins || (was_inside && !line.contains("-----END "));
        let data = line.split(|c| !is_base64(c)).max_by_key(|run| run.len());
        data.filter(|run| was_inside && is_inside && run.len() >= DECODED_BYTES_MIN)
    })
}

/// The `auth` values of a Docker configuration in a text. Each is the base64 of `USER:PASSWORD`.
pub(crate) fn registry_logins(text: &str) -> impl Iterator<Item = &str> {
    let registries = text.split_once("\"auths\"").map_or("", |(_, rest)| rest);
    let values = registries.split("\"auth\"").skip(1).filter_map(|rest| {
        let value = rest.trim_start().strip_prefix(':')?.trim_start().strip_prefix('"')?;
        Some(value.split_once('"')?.0)
    });
    values.filter(|it| !it.is_empty())
}

/// Each `USER:PASSWORD` in the URLs of a text, unless the password is a reference.
pub(crate) fn url_logins(text: &str) -> impl Iterator<Item = &str> {
    text.split("://").skip(1).filter_map(|rest| {
        let authority = rest.split(|c: char| c.is_whitespace() || matches!(c, '/' | '?' | '#')).next()?;
        let login = authority.rsplit_once('@')?.0;
        let password = login.split_once(':')?.1;
        (!password.is_empty() && !is_reference(password)).then_some(login)
    })
}

/// Whether it stands for a secret that is filled in later, as `$(PASSWORD)` does.
pub(crate) fn is_reference(text: &str) -> bool {
    text.starts_with(['$', '{'])
}

fn is_base64(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '+' | '/')
}

/// The readable texts inside the base64 parts of a text, wherever their encoding starts.
pub(crate) fn decoded_texts(text: &str) -> Vec<String> {
    base64_runs(text).flat_map(|run| decode_run(&text[run])).collect()
}

/// The places of the base64 strings that are long enough to contain a secret.
fn base64_runs(text: &str) -> impl Iterator<Item = Range<usize>> {
    static RUN: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(&format!("[A-Za-z0-9+/]{{{FOUND_BYTES_MIN},}}")).expect("the pattern is valid for any length")
    });
    RUN.find_iter(text).map(|it| it.range())
}

fn decode_run(run: &str) -> Vec<String> {
    let mut texts = Vec::new();
    for shifted in (0..4).map(|offset| &run[offset..]) {
        let whole = shifted.len() - usize::from(shifted.len() % 4 == 1);
        let bytes = BASE64.decode(&shifted[..whole]).unwrap_or_default();
        let readable = bytes.utf8_chunks().map(|chunk| chunk.valid());
        texts.extend(readable.filter(|it| it.len() >= DECODED_BYTES_MIN).map(str::to_owned));
    }
    texts
}

/// Masks each base64 string that contains a secret.
pub(crate) fn mask_base64(text: &str, has_secret: impl Fn(&str) -> bool) -> String {
    let mut masked = String::with_capacity(text.len());
    let mut copied = 0;
    for run in base64_runs(text) {
        if decode_run(&text[run.clone()]).iter().any(|decoded| has_secret(decoded)) {
            masked.extend([&text[copied..run.start], REDACTED]);
            copied = text.len() - text[run.end..].trim_start_matches('=').len();
        }
    }
    masked + &text[copied..]
}

/// Masks a text where it is not part of a longer word.
pub(crate) fn mask_word(text: &str, word: &str) -> String {
    let (mut masked, mut copied) = (String::new(), 0);
    for (at, _) in text.match_indices(word) {
        let end = at + word.len();
        if !text[..at].ends_with(char::is_alphanumeric) && !text[end..].starts_with(char::is_alphanumeric) {
            masked.extend([&text[copied..at], REDACTED]);
            copied = end;
        }
    }
    masked + &text[copied..]
}

/// Masks places that are in order and do not overlap.
pub(crate) fn mask_places(text: &str, places: &[Range<usize>]) -> String {
    let mut masked = String::with_capacity(text.len());
    let mut copied = 0;
    for place in places {
        masked.extend([&text[copied..place.start], REDACTED]);
        copied = place.end;
    }
    masked + &text[copied..]
}

/// Masks a secret that YAML has folded: some of its spaces became a line break with indentation. Returns whether it was there.
pub(crate) fn mask_folded(text: &mut String, secret: &str) -> bool {
    let Some((first, others)) = secret.split_once(' ').filter(|(first, _)| !first.is_empty()) else { return false };
    let mut is_found = false;
    let mut from = 0;
    while let Some(start) = text[from..].find(first).map(|at| from + at) {
        from = start + first.len();
        let rest = others.split_whitespace().try_fold(&text[from..], |rest, word| {
            rest.strip_prefix(char::is_whitespace)?.trim_start().strip_prefix(word)
        });
        if let Some(end) = rest.map(|rest| text.len() - rest.len()).filter(|end| *end > from) {
            text.replace_range(start..end, REDACTED);
            from = start + REDACTED.len();
            is_found = true;
        }
    }
    is_found
}

/// The parts of a password that a parser may quote after it took the punctuation for syntax, as in `*alias` or `{key: x}`.
/// Plain words do not count, since the password may be a URL or a sentence.
pub(crate) fn fragments(password: &str) -> impl Iterator<Item = &str> {
    let is_punctuation = |c: char| !c.is_alphanumeric();
    let is_random = |part: &&str| {
        let mut tail = part.chars().skip(1);
        part.contains(char::is_alphabetic) && tail.any(|c| c.is_numeric() || c.is_uppercase())
    };
    let parts = password.split(is_punctuation).filter(is_random);
    parts.chain([password.trim_matches(is_punctuation)]).filter(move |part| part.len() < password.len())
}
