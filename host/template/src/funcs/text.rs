//! Strings.

use std::sync::LazyLock;

use bstr::{ByteSlice as _, ByteVec as _};

use super::{Answer, Call, Entry, any, bytes, int, s, string};
use crate::{
    exec::Fault,
    gofmt,
    string::{ByteString, rune_slices, runes},
    value::{Elem, MapKind, Value},
};

pub(super) const FUNCTIONS: &[Entry] = &[
    ("upper", "s", |call, args| call.text(s(args, 0).chars().map(upper).collect::<String>())),
    ("lower", "s", |call, args| call.text(s(args, 0).chars().map(lower).collect::<String>())),
    ("title", "s", |call, args| call.text(title(s(args, 0)))),
    ("untitle", "s", |call, args| call.text(untitle(s(args, 0)))),
    ("trim", "s", |call, args| call.text(string(args, 0).trim_by(char::is_whitespace))),
    ("trimAll", "ss", trim_all),
    ("trimall", "ss", trim_all),
    ("trimSuffix", "ss", |call, args| call.text(bytes(args, 1).strip_suffix(bytes(args, 0)).unwrap_or(bytes(args, 1)))),
    ("trimPrefix", "ss", |call, args| call.text(bytes(args, 1).strip_prefix(bytes(args, 0)).unwrap_or(bytes(args, 1)))),
    // The goutils library takes bytes for characters.
    ("nospace", "s", |call, args| {
        // Byte by byte, as in sprig; a text without spaces is left alone.
        let text = bytes(args, 0);
        let kept: String = text.iter().copied().map(char::from).filter(|c| !c.is_whitespace()).collect();
        call.text(if kept.chars().count() == text.len() { text } else { kept.as_bytes() })
    }),
    ("initials", "s", |call, args| {
        call.text(
            bytes(args, 0)
                .split(|byte| char::from(*byte).is_whitespace())
                .filter_map(|word| word.first().copied())
                .map(char::from)
                .collect::<String>(),
        )
    }),
    ("swapcase", "s", |call, args| call.text(swapcase(s(args, 0)))),
    ("snakecase", "s", |call, args| call.text(delimited(s(args, 0), '_'))),
    ("kebabcase", "s", |call, args| call.text(delimited(s(args, 0), '-'))),
    ("camelcase", "s", |call, args| call.text(camelcase(s(args, 0)))),
    ("substr", "iis", |call, args| call.text(substring(int(args, 0), int(args, 1), bytes(args, 2))?)),
    ("trunc", "is", |call, args| call.text(truncate(int(args, 0), bytes(args, 1)))),
    ("abbrev", "is", |call, args| call.text(abbreviate(0, int(args, 0), bytes(args, 1)))),
    ("abbrevboth", "iis", |call, args| call.text(abbreviate(int(args, 0), int(args, 1), bytes(args, 2)))),
    ("wrap", "is", |call, args| wrap(call, bytes(args, 1), int(args, 0), b"\n", false)),
    ("wrapWith", "iss", |call, args| wrap(call, bytes(args, 2), int(args, 0), bytes(args, 1), true)),
    ("repeat", "is", repeat),
    ("indent", "is", |call, args| indent(call, int(args, 0), bytes(args, 1), b"")),
    ("nindent", "is", |call, args| indent(call, int(args, 0), bytes(args, 1), b"\n")),
    ("replace", "sss", replace),
    ("plural", "ssi", |_, args| Ok(any(args, usize::from(int(args, 2) != 1)).clone())),
    ("contains", "ss", |_, args| Ok(Value::Bool(bytes(args, 1).contains_str(bytes(args, 0))))),
    ("hasPrefix", "ss", |_, args| Ok(Value::Bool(bytes(args, 1).starts_with(bytes(args, 0))))),
    ("hasSuffix", "ss", |_, args| Ok(Value::Bool(bytes(args, 1).ends_with(bytes(args, 0))))),
    ("quote", "*a", quote),
    ("squote", "*a", |call, args| {
        let given = args.iter().filter(|v| !v.is_nil()).map(|v| Ok([b"'", call.display(v)?.as_bytes(), b"'"].concat()));
        let given = given.collect::<Result<Vec<_>, Fault>>()?;
        call.text(given.join(&b' '))
    }),
    ("cat", "*a", |call, args| {
        let given: Vec<ByteString> =
            args.iter().filter(|v| !v.is_nil()).map(|v| call.display(v)).collect::<Result<_, _>>()?;
        call.text(bstr::join(" ", given))
    }),
    ("join", "sa", |call, args| {
        let parts = strings(call, any(args, 1))?;
        call.run.string(parts.iter().map(|p| p.len() + bytes(args, 0).len()).sum())?;
        call.text(bstr::join(bytes(args, 0), parts))
    }),
    ("split", "ss", |call, args| numbered(call, pieces(call, bytes(args, 1), bytes(args, 0), -1))),
    ("splitn", "sis", |call, args| numbered(call, pieces(call, bytes(args, 2), bytes(args, 0), int(args, 1)))),
    ("splitList", "ss", |call, args| call.strings(pieces(call, bytes(args, 1), bytes(args, 0), -1))),
    ("toStrings", "a", |call, args| {
        let parts = strings(call, any(args, 0))?;
        string_list(call, any(args, 0), parts)
    }),
    ("toString", "a", |call, args| {
        let text = call.strval(any(args, 0))?;
        call.text(text)
    }),
    ("sortAlpha", "a", |call, args| {
        let value = any(args, 0);
        if !matches!(value, Value::List(_) | Value::Bytes(_)) {
            let text = call.strval(value)?;
            return call.strings(vec![text]);
        }
        let mut parts = strings(call, value)?;
        parts.sort();
        string_list(call, value, parts)
    }),
];

/// The strings of `source` as a list. A nil list of strings stays nil.
fn string_list(call: &mut Call<'_, '_>, source: &Value, parts: Vec<ByteString>) -> Answer {
    match source {
        Value::List(list) if list.elem == Elem::NilStr => Ok(source.clone()),
        _ => call.strings(parts),
    }
}

fn trim_all(call: &mut Call<'_, '_>, args: &[Value]) -> Answer {
    // A set, since both texts can be long.
    let cut: std::collections::HashSet<char> = s(args, 0).chars().collect();
    call.text(string(args, 1).trim_by(|c| cut.contains(&c)))
}

/// `strings.SplitN`, where an empty separator splits between characters. Stops at one piece more than a list may have.
fn pieces(call: &Call<'_, '_>, text: &[u8], sep: &[u8], count: i64) -> Vec<ByteString> {
    let count = usize::try_from(count).unwrap_or(usize::MAX).min(call.run.limits.collection_items.saturating_add(1));
    if count == 0 || !sep.is_empty() {
        return text.splitn_str(count, sep).map(Into::into).collect();
    }
    let mut parts: Vec<ByteString> = rune_slices(text).take(count - 1).map(Into::into).collect();
    let rest = &text[parts.iter().map(ByteString::len).sum()..];
    parts.extend((!rest.is_empty()).then(|| rest.into()));
    parts
}

fn numbered(call: &mut Call<'_, '_>, parts: Vec<ByteString>) -> Answer {
    call.run.allocate(parts.iter().map(|part| part.len() + part.view_size()).sum())?;
    call.run.items(parts.len())?;
    let entries = parts.into_iter().enumerate().map(|(i, part)| (format!("_{i}").into(), Value::str(part)));
    Ok(Value::map_of(MapKind::Str, entries.collect()))
}

/// sprig's `strslice`: the elements as strings, nil left out.
pub(super) fn strings(call: &mut Call<'_, '_>, value: &Value) -> Result<Vec<ByteString>, Fault> {
    Ok(match value {
        Value::List(list) if matches!(list.elem, Elem::Any | Elem::NilAny) => {
            let mut parts = Vec::with_capacity(list.items.len());
            for item in list.items.iter().filter(|item| !item.is_nil()) {
                parts.push(call.strval(item)?);
            }
            parts
        }
        Value::List(list) => list.items.iter().map(|item| call.strval(item)).collect::<Result<_, _>>()?,
        Value::Bytes(bytes) => bytes.iter().map(|byte| byte.to_string().into()).collect(),
        Value::Nil => Vec::new(),
        other => vec![call.strval(other)?],
    })
}

fn quote(call: &mut Call<'_, '_>, args: &[Value]) -> Answer {
    let mut parts = Vec::new();
    for value in args.iter().filter(|value| !value.is_nil()) {
        let text = call.strval(value)?;
        parts.push(gofmt::quote_bytes(text.as_bytes()));
    }
    call.text(parts.join(" "))
}

/// `strings.Title`: the first letter behind a separator. In ASCII that is anything but letters, digits and the underscore,
/// beyond it only white space.
fn title(text: &str) -> String {
    let separates = |c: char| match c {
        c if c.is_ascii() => !(c.is_ascii_alphanumeric() || c == '_'),
        c => c.is_whitespace(),
    };
    let mut out = String::with_capacity(text.len());
    let mut previous = ' ';
    for c in text.chars() {
        if separates(previous) {
            out.push(upper(c))
        } else {
            out.push(c)
        }
        previous = c;
    }
    out
}

fn untitle(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut previous = ' ';
    for c in text.chars() {
        if previous.is_whitespace() {
            out.push(lower(c))
        } else {
            out.push(c)
        }
        previous = c;
    }
    out
}

fn swapcase(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_uppercase() {
            out.push(lower(c));
        } else if c.is_lowercase() {
            out.push(upper(c));
        } else {
            out.push(c);
        }
    }
    out
}

/// `snakecase` and `kebabcase` of the xstrings library.
fn delimited(text: &str, connector: char) -> String {
    use Piece::{Connector, Number, Punctuation, Small};
    let mut out = String::with_capacity(text.len() + 8);
    let write = |out: &mut String, (kind, piece): (Piece, &str)| match kind {
        Connector => out.extend(piece.chars().map(|_| connector)),
        Piece::Capital => piece.chars().for_each(|c| out.push(lower(c))),
        _ => out.push_str(piece),
    };
    // Between two pieces, unless one of them separates by itself.
    let join = |out: &mut String, next: Option<(Piece, &str)>| {
        if next.is_some_and(|(kind, _)| !matches!(kind, Connector | Punctuation)) {
            out.push(connector);
        }
    };
    let all = runs(text);
    let mut rest = all.iter().copied().peekable();
    let mut current = rest.next();
    while let Some(piece) = current {
        let is_last = rest.peek().is_none();
        write(&mut out, piece);
        current = rest.next();
        if is_last {
            break;
        }
        match (piece.0, current) {
            (Connector | Punctuation, _) => {}
            // A number takes the small letters behind it along.
            (Number, _) => {
                while let Some(next) = current.filter(|(kind, _)| matches!(kind, Small | Number)) {
                    write(&mut out, next);
                    current = rest.next();
                }
                join(&mut out, current);
            }
            // It belongs to the word before it, unless small letters follow. The last piece stands as it is.
            (_, Some(number @ (Number, _))) if rest.peek().is_some() => {
                current = rest.next();
                let small = current.is_some_and(|(kind, _)| kind == Small);
                if small {
                    out.push(connector);
                }
                write(&mut out, number);
                while let Some(next) = current.filter(|(kind, _)| small && matches!(kind, Small | Number)) {
                    write(&mut out, next);
                    current = rest.next();
                }
                join(&mut out, current);
            }
            (_, Some((Number, _))) => {}
            (_, next) => join(&mut out, next),
        }
    }
    out
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Piece {
    Connector,
    Punctuation,
    /// Begins with a capital: capitals only, or one and small letters.
    Capital,
    Small,
    Number,
    Other,
}

static PUNCTUATION: LazyLock<Option<regex::Regex>> = LazyLock::new(|| regex::Regex::new(r"\A\p{P}").ok());

fn piece_of(c: char) -> Piece {
    let mut bytes = [0; 4];
    if c == '-' || c == '_' || c.is_whitespace() {
        Piece::Connector
    } else if PUNCTUATION.as_ref().is_some_and(|p| p.is_match(c.encode_utf8(&mut bytes))) {
        Piece::Punctuation
    } else if c.is_uppercase() {
        Piece::Capital
    } else if c.is_alphabetic() && !('\u{4e00}'..='\u{9fcc}').contains(&c) && !('\u{3400}'..='\u{4d85}').contains(&c) {
        Piece::Small
    } else if c.is_numeric() {
        Piece::Number
    } else {
        Piece::Other
    }
}

fn runs(text: &str) -> Vec<(Piece, &str)> {
    let mut found = Vec::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let kind = piece_of(first);
        let end_of = |from: usize, kind: Piece| {
            let tail = rest.get(from..).unwrap_or_default();
            from + tail.find(|c| piece_of(c) != kind).unwrap_or(tail.len())
        };
        let mut end = end_of(0, kind);
        if kind == Piece::Capital {
            let small = end_of(end, Piece::Small);
            let last = rest.get(..end).and_then(|run| run.chars().next_back()).map_or(0, char::len_utf8);
            // Of several capitals, the last one begins the word that follows: HTTP, Status.
            if small > end {
                end = if end > last { end - last } else { small };
            }
        }
        let (piece, behind) = rest.split_at(end);
        found.push((kind, piece));
        rest = behind;
    }
    found
}

/// `ToPascalCase` of the xstrings library: a word of capitals keeps the first, connectors at both ends stay.
fn camelcase(text: &str) -> String {
    let is_connector = |c: char| c == '_' || c == '-' || c.is_whitespace();
    let body = text.trim_start_matches(is_connector);
    let mut out = text[..text.len() - body.len()].to_string();
    let mut chars = body.chars();
    let Some(first) = chars.next() else { return out };
    let (mut previous, mut capitals) = (upper(first), first.is_uppercase());
    for mut c in chars {
        if is_connector(previous) {
            if is_connector(c) {
                out.push(previous);
                previous = c;
                continue;
            }
            capitals = c.is_uppercase();
            c = upper(c);
        } else {
            if capitals && c.is_uppercase() {
                c = lower(c);
            } else {
                capitals = false;
            }
            out.push(previous);
        }
        previous = c;
    }
    out.push(previous);
    out
}

/// One character for one, as in Go: `ß` has no capital.
fn upper(c: char) -> char {
    let mut all = c.to_uppercase();
    match (all.next(), all.next()) {
        (Some(one), None) => one,
        _ => c,
    }
}

fn lower(c: char) -> char {
    // The only capital whose small form is two characters begins with the one that Go takes.
    c.to_lowercase().next().unwrap_or(c)
}

/// A slice by bytes, which can split a character, as in Go.
fn cut(text: &[u8], from: usize, to: usize) -> &[u8] {
    text.get(from..to.min(text.len())).unwrap_or_default()
}

fn substring(start: i64, end: i64, text: &[u8]) -> Result<&[u8], Fault> {
    let length = text.len();
    let out_of_range =
        |range: String| Err(Fault::message(format!("runtime error: slice bounds out of range [{range}")));
    let (from, to) = (usize::try_from(start), usize::try_from(end));
    match (from, to) {
        (Err(_), Err(_)) => out_of_range(format!(":{end}]")),
        (Err(_), Ok(to)) if to > length => out_of_range(format!(":{to}] with length {length}")),
        (Err(_), Ok(to)) => Ok(cut(text, 0, to)),
        (Ok(from), Ok(to)) if to <= length && from > to => out_of_range(format!("{from}:{to}]")),
        (Ok(from), Ok(to)) if to <= length => Ok(cut(text, from, to)),
        (Ok(from), _) if from > length => out_of_range(format!("{from}:{length}]")),
        (Ok(from), _) => Ok(cut(text, from, length)),
    }
}

fn truncate(count: i64, text: &[u8]) -> &[u8] {
    let size = usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX);
    if count < 0 && text.len() > size {
        return cut(text, text.len() - size, text.len());
    }
    if count >= 0 && text.len() > size { cut(text, 0, size) } else { text }
}

/// `abbrev` and `abbrevboth` of the goutils library, which counts bytes.
fn abbreviate(offset: i64, width: i64, text: &[u8]) -> Vec<u8> {
    let length = i64::try_from(text.len()).unwrap_or(i64::MAX);
    if width < 4 || (offset > 0 && width < 7) || length <= width {
        return text.to_vec();
    }
    let at = |position: i64| usize::try_from(position).unwrap_or(0);
    let mut offset = offset.min(length);
    if length - offset < width - 3 {
        offset = length - (width - 3);
    }
    if offset <= 4 {
        return [cut(text, 0, at(width - 3)), b"..."].concat();
    }
    if offset + width - 3 < length {
        return [b"...", &abbreviate(0, width - 3, cut(text, at(offset), text.len()))[..]].concat();
    }
    [b"...", cut(text, at(length - (width - 3)), text.len())].concat()
}

/// `WrapCustom` of goutils, which counts bytes; `break_words` cuts words that are longer than a line.
fn wrap(call: &mut Call<'_, '_>, text: &[u8], width: i64, newline: &[u8], break_words: bool) -> Answer {
    let width = usize::try_from(width.max(1)).unwrap_or(usize::MAX);
    call.run.charge(text.len() as u64 / 16)?;
    let newline = if newline.is_empty() { b"\n" } else { newline };
    let mut out = Vec::new();
    let mut offset = 0;
    while text.len().saturating_sub(offset) > width {
        let rest = &text[offset..];
        if rest.first() == Some(&b' ') {
            offset += 1;
            continue;
        }
        let (end, skipped) = match rest[..rest.len().min(width + 1)].iter().rposition(|b| *b == b' ') {
            Some(space) => (offset + space, 1),
            None if break_words => (offset + width, 0),
            None => match rest[width..].iter().position(|b| *b == b' ') {
                Some(space) => (offset + width + space, 1),
                None => break,
            },
        };
        out.push_str(cut(text, offset, end));
        out.push_str(newline);
        // A space at the end of a line is gone.
        offset = end + skipped;
        call.run.charge(1)?;
    }
    out.push_str(cut(text, offset, text.len()));
    call.text(out)
}

fn repeat(call: &mut Call<'_, '_>, args: &[Value]) -> Answer {
    let Ok(count) = usize::try_from(int(args, 0)) else {
        return Err(Fault::message("strings: negative Repeat count"));
    };
    let text = bytes(args, 1);
    call.run.string(text.len().saturating_mul(count))?;
    call.output(text.repeat(count).into())
}

fn indent(call: &mut Call<'_, '_>, spaces: i64, text: &[u8], before: &[u8]) -> Answer {
    let Ok(spaces) = usize::try_from(spaces) else {
        return Err(Fault::message("strings: negative Repeat count"));
    };
    let lines = text.bytes().filter(|b| *b == b'\n').count() + 1;
    call.run.string(lines.saturating_mul(spaces).saturating_add(text.len()))?;
    let pad = " ".repeat(spaces);
    call.output([before, pad.as_bytes(), &text.replace("\n", format!("\n{pad}"))].concat().into())
}

fn replace(call: &mut Call<'_, '_>, args: &[Value]) -> Answer {
    let (old, new, text) = (bytes(args, 0), bytes(args, 1), bytes(args, 2));
    let places = if old.is_empty() { runes(text).count() + 1 } else { text.find_iter(old).count() };
    call.run.string(places.saturating_mul(new.len()).saturating_add(text.len()))?;
    let replaced = if old.is_empty() {
        bstr::concat(rune_slices(text).flat_map(|rune| [new, rune]).chain([new]))
    } else {
        text.replace(old, new)
    };
    call.output(replaced.into())
}
