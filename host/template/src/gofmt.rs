//! Go's ways of writing things down: number syntax, quoted strings, `fmt.Print` and `fmt.Printf`.

mod hex_float;
mod printf;

use std::{fmt::Write as _, io::Write as _, sync::LazyLock};

use bstr::{ByteSlice as _, ByteVec as _};
pub(crate) use printf::{print, printf, println};
use regex::Regex;

use crate::{
    string::{ByteString, runes},
    value::{VALUE_DEPTH_MAX, VALUE_TEXT_MAX, Value},
};

/// `strconv.Quote`.
pub(crate) fn quote(text: &str) -> String {
    quote_bytes(text.as_bytes())
}

/// `strconv.Quote` of a string that need not be UTF-8.
pub(crate) fn quote_bytes(text: &[u8]) -> String {
    quoted(text, '"', is_printable)
}

/// With escapes for everything that is not ASCII.
pub(crate) fn quote_ascii(text: &[u8]) -> String {
    quoted(text, '"', |c| c.is_ascii() && is_printable(c))
}

pub(crate) fn quote_with(text: &str, delim: char) -> String {
    quoted(text.as_bytes(), delim, is_printable)
}

fn quoted(text: &[u8], delim: char, shown: fn(char) -> bool) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push(delim);
    for rune in runes(text) {
        let c = match rune {
            Ok(c) => c,
            Err(byte) => {
                let _ = write!(out, "\\x{byte:02x}");
                continue;
            }
        };
        match c {
            c if c == delim || c == '\\' => {
                out.push('\\');
                out.push(c);
            }
            '\x07' => out.push_str("\\a"),
            '\x08' => out.push_str("\\b"),
            '\x0c' => out.push_str("\\f"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\x0b' => out.push_str("\\v"),
            c if shown(c) => out.push(c),
            c if (c as u32) < 0x80 => {
                let _ = write!(out, "\\x{:02x}", c as u32);
            }
            c if (c as u32) < 0x10000 => {
                let _ = write!(out, "\\u{:04x}", c as u32);
            }
            c => {
                let _ = write!(out, "\\U{:08x}", c as u32);
            }
        }
    }
    out.push(delim);
    out
}

/// `unicode.IsPrint`: letters, marks, numbers, punctuation, symbols and the ASCII space.
pub(crate) fn is_printable(c: char) -> bool {
    static CATEGORIES: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"[\pL\pM\pN\pP\pS]").ok());
    let is_in_category = |categories: &Regex| categories.is_match(c.encode_utf8(&mut [0; 4]));
    matches!(c, ' '..='~') || (!c.is_ascii() && CATEGORIES.as_ref().is_some_and(is_in_category))
}

/// `strconv.Unquote` of a double-quoted or raw string.
pub(crate) fn unquote(text: &[u8]) -> Option<Vec<u8>> {
    match text {
        [b'`', inner @ .., b'`'] => Some(inner.replace("\r", "")),
        [b'"', inner @ .., b'"'] => unescape(&ByteString::from(inner), '"'),
        _ => None,
    }
}

/// The code point of a character constant such as `'a'` or `'\n'`.
pub(crate) fn unquote_char(text: &str) -> Option<u32> {
    let inner = text.strip_prefix('\'')?.strip_suffix('\'')?;
    let bytes = unescape(inner, '\'')?;
    if let [byte] = bytes[..] {
        return Some(byte.into());
    }
    let text = String::from_utf8(bytes).ok()?;
    let mut chars = text.chars();
    let c = chars.next()?;
    chars.next().is_none().then_some(c as u32)
}

fn unescape(inner: &str, delim: char) -> Option<Vec<u8>> {
    let mut out = Vec::with_capacity(inner.len());
    let mut rest = inner;
    while let Some(c) = rest.chars().next() {
        rest = &rest[c.len_utf8()..];
        if c != '\\' {
            if c == delim || c == '\n' {
                return None;
            }
            out.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
            continue;
        }
        let escape = rest.chars().next()?;
        rest = &rest[escape.len_utf8()..];
        let digits = match escape {
            'a' => 0x07,
            'b' => 0x08,
            'f' => 0x0c,
            'n' => b'\n',
            'r' => b'\r',
            't' => b'\t',
            'v' => 0x0b,
            '\\' => b'\\',
            c if c == delim => delim as u8,
            'x' | 'u' | 'U' => {
                let length = match escape {
                    'x' => 2,
                    'u' => 4,
                    _ => 8,
                };
                let digits = rest.get(..length)?;
                let code = u32::from_str_radix(digits, 16).ok()?;
                rest = &rest[length..];
                if escape == 'x' {
                    out.push(code as u8);
                } else {
                    out.extend_from_slice(char::from_u32(code)?.encode_utf8(&mut [0; 4]).as_bytes());
                }
                continue;
            }
            '0'..='7' => {
                let digits = format!("{escape}{}", rest.get(..2)?);
                let code = u32::from_str_radix(&digits, 8).ok().filter(|code| *code < 256)?;
                rest = &rest[2..];
                out.push(code as u8);
                continue;
            }
            _ => return None,
        };
        out.push(digits);
    }
    Some(out)
}

/// Splits a Go integer literal into sign, radix and digits without underscores.
fn integer_parts(text: &str) -> Option<(bool, u32, String)> {
    let (negative, body) = match text.as_bytes().first()? {
        b'-' => (true, &text[1..]),
        b'+' => (false, &text[1..]),
        _ => (false, text),
    };
    let lower = body.to_ascii_lowercase();
    let (radix, digits, prefixed) = if let Some(d) = lower.strip_prefix("0x") {
        (16, d, true)
    } else if let Some(d) = lower.strip_prefix("0o") {
        (8, d, true)
    } else if let Some(d) = lower.strip_prefix("0b") {
        (2, d, true)
    } else if lower.len() > 1 && lower.starts_with('0') {
        (8, &lower[1..], true)
    } else {
        (10, lower.as_str(), false)
    };
    // An underscore stands between digits, or between prefix and digit.
    if digits.ends_with('_') || digits.contains("__") || (digits.starts_with('_') && !prefixed) {
        return None;
    }
    let digits = digits.replace('_', "");
    if digits.is_empty() || !digits.chars().all(|c| c.is_digit(radix)) {
        return None;
    }
    Some((negative, radix, digits))
}

/// `strconv.ParseInt(text, 0, 64)`.
pub(crate) fn parse_int(text: &str) -> Option<i64> {
    let (negative, radix, digits) = integer_parts(text)?;
    let magnitude = i128::from(u64::from_str_radix(&digits, radix).ok()?);
    i64::try_from(if negative { -magnitude } else { magnitude }).ok()
}

/// `strconv.ParseUint(text, 0, 64)`.
pub(crate) fn parse_uint(text: &str) -> Option<u64> {
    let (_, radix, digits) = integer_parts(text).filter(|_| !text.starts_with(['+', '-']))?;
    u64::from_str_radix(&digits, radix).ok()
}

/// `strconv.ParseFloat(text, 64)`; out of range is `None`, as an error is in Go.
pub(crate) fn parse_float(text: &str) -> Option<f64> {
    let body = text.strip_prefix(['+', '-']).unwrap_or(text);
    match body.to_ascii_lowercase().as_str() {
        "inf" | "infinity" => {
            return Some(if text.starts_with('-') { f64::NEG_INFINITY } else { f64::INFINITY });
        }
        "nan" => return Some(f64::NAN),
        _ => {}
    }
    let hex = body.strip_prefix("0x").or_else(|| body.strip_prefix("0X"));
    let is_digit = |c: char| c.is_digit(if hex.is_some() { 16 } else { 10 });
    let separates_digits = |at: usize| {
        (body[..at].ends_with(is_digit) || (hex.is_some() && at == 2)) && body[at + 1..].starts_with(is_digit)
    };
    if !body.starts_with(|c: char| c.is_ascii_digit() || c == '.')
        || !body.match_indices('_').all(|(at, _)| separates_digits(at))
    {
        return None;
    }
    let magnitude = match hex {
        Some(digits) => hex_float::parse(&digits.replace('_', ""))?,
        None => body.replace('_', "").parse().ok()?,
    };
    let float = if text.starts_with('-') { -magnitude } else { magnitude };
    float.is_finite().then_some(float)
}

/// `strconv.FormatFloat(f, 'g', -1, 64)`, which `%v` uses too.
pub(crate) fn float(f: f64) -> String {
    if f.is_nan() {
        return "NaN".into();
    }
    if f.is_infinite() {
        return if f > 0.0 { "+Inf".into() } else { "-Inf".into() };
    }
    let scientific = format!("{f:e}");
    let Some((mantissa, exponent)) = scientific.split_once('e') else { return scientific };
    let exponent: i32 = exponent.parse().unwrap_or(0);
    // With the shortest precision Go decides as if the precision were 6.
    if !(-4..6).contains(&exponent) {
        let sign = if exponent < 0 { '-' } else { '+' };
        return format!("{mantissa}e{sign}{:02}", exponent.abs());
    }
    format!("{f}")
}

/// `fmt.Sprint` of one value (`%v`). `None` if it nests too deep.
pub(crate) fn display(value: &Value) -> Option<ByteString> {
    let mut out = Vec::new();
    write_value(&mut out, value, 0).then(|| out.into())
}

/// Writes `%v`; `false` if the value nests too deep.
pub(crate) fn write_value(out: &mut Vec<u8>, value: &Value, depth: usize) -> bool {
    if depth > VALUE_DEPTH_MAX || out.len() > VALUE_TEXT_MAX {
        return false;
    }
    match value {
        Value::Nil => out.push_str("<nil>"),
        Value::Bool(b) => out.push_str(if *b { "true" } else { "false" }),
        Value::Int(i) | Value::Int64(i) => {
            let _ = write!(out, "{i}");
        }
        Value::Float(f) => out.push_str(float(*f)),
        Value::Str(s) => out.push_str(s),
        Value::Bytes(bytes) => {
            out.push(b'[');
            for (i, byte) in bytes.iter().enumerate() {
                // Some charts print their whole context, with megabytes of files; `write!` is too slow for that.
                if i > 0 {
                    out.push(b' ');
                }
                if *byte >= 100 {
                    out.push(b'0' + byte / 100);
                }
                if *byte >= 10 {
                    out.push(b'0' + byte / 10 % 10);
                }
                out.push(b'0' + byte % 10);
            }
            out.push(b']');
        }
        Value::List(list) => {
            out.push(b'[');
            for (i, item) in list.items.iter().enumerate() {
                if i > 0 {
                    out.push(b' ');
                }
                if !write_value(out, item, depth + 1) {
                    return false;
                }
            }
            out.push(b']');
        }
        Value::Map(map) => {
            out.push_str("map[");
            for (i, (key, item)) in map.pairs().iter().enumerate() {
                if i > 0 {
                    out.push(b' ');
                }
                out.push_str(key);
                out.push(b':');
                if !write_value(out, item, depth + 1) {
                    return false;
                }
            }
            out.push(b']');
        }
        Value::Object(object) => out.push_str(if depth == 0 { object.display() } else { object.display_inside() }),
    }
    true
}
