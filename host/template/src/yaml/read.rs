//! The reader: events to one JSON value, with anchors, merge keys and go-yaml's errors.

use std::collections::HashMap;

use barbless_yaml::budget::{DocumentBudget, ITEM_BYTES, member_bytes, memory_of};
use serde_json::{Map, Value as Json};
use serde_saphyr::granit_parser::{ErrorKind, Event, Options, Parser, ScalarStyle, ScanError, StrInput, Tag};

use super::scalar::{Scalar, resolve};
use crate::{limits::Limit, value::VALUE_DEPTH_MAX};

/// Why a text is not a YAML document.
#[derive(Debug)]
pub(crate) struct ReadError {
    /// From 1, in the text that was read.
    pub(crate) line: usize,
    pub(crate) column: usize,
    /// In go-yaml's words where they are known, with its `yaml: ` or `json: ` in front.
    pub(crate) message: String,
    /// Set if the document is too large.
    pub(crate) limit: Option<Limit>,
}

enum Frame {
    List { items: Vec<Json>, anchor: usize, start: usize },
    Map { entries: Map<String, Json>, key: Option<Key>, anchor: usize, start: usize },
}

enum Key {
    Text(String),
    Merge,
}

/// Reads the first document of a text; an empty text is `Null`.
///
/// `nodes` bounds the nodes of the value, counting those of an alias each time that it is used. Its memory is
/// spent from the budget.
pub(crate) fn read(text: &str, nodes: usize, budget: &mut DocumentBudget) -> Result<Json, ReadError> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    if text.trim_start_matches(['\n', '\r', ' ']).starts_with('\t') {
        let message = "yaml: found character that cannot start any token".to_string();
        return Err(ReadError { line: 1, column: 0, message, limit: None });
    }
    let is_control = |c: char| matches!(c, '\0'..='\u{8}' | '\u{b}' | '\u{c}' | '\u{e}'..='\u{1f}' | '\u{7f}'..='\u{84}' | '\u{86}'..='\u{9f}');
    if let Some(at) = text.find(is_control) {
        let line = text[..at].matches('\n').count() + 1;
        let message = "yaml: control characters are not allowed".to_string();
        return Err(ReadError { line, column: 0, message, limit: None });
    }
    if let Some((line, problem)) = directive(text) {
        let message = positioned(line, problem);
        return Err(ReadError { line, column: 0, message, limit: None });
    }
    if text.starts_with(['&', '*']) {
        // The parser underneath is content with more characters in a name.
        let name = text[1..].trim_start_matches(is_name);
        if name.starts_with(|c: char| !c.is_whitespace() && !"?:,]}%@`".contains(c)) {
            let message = "yaml: did not find expected alphabetic or numeric character".to_string();
            return Err(ReadError { line: 1, column: 0, message, limit: None });
        }
    }
    let before = budget.clone();
    let mut attempt = |text: &str| {
        budget.clone_from(&before);
        parse(text, nodes, budget)
    };
    match attempt(text) {
        Err(error) if error.limit.is_none() => barbless_yaml::normalize(text).map_or(Err(error), |text| attempt(&text)),
        result => result,
    }
}

/// The events of a text, as close to those of libyaml as the parser allows.
pub(crate) fn events(text: &str) -> Parser<'_, StrInput<'_>> {
    let mut options = Options::default();
    options.emit_comments = false;
    options.block_scalar_eof_without_line_feed = true;
    options.block_scalar_indent_at_least_one = true;
    // The reader counts the depth itself.
    options.block_nesting_limit = VALUE_DEPTH_MAX + 2;
    Parser::new_from_str_with_options(text, options)
}

/// Reads the first document of standard YAML.
fn parse(text: &str, nodes: usize, budget: &mut DocumentBudget) -> Result<Json, ReadError> {
    let mut reader =
        Reader { frames: Vec::new(), anchors: HashMap::new(), used: 0, nodes, budget, root: None, key_at: None };
    for event in events(text) {
        match event {
            Ok((Event::DocumentEnd { .. }, _)) => break,
            Ok((event, span)) => reader.event(event).map_err(|error| ReadError {
                line: span.start.line(),
                column: span.start.col(),
                ..error
            })?,
            // What follows a document that is complete is not read, unless it makes a key of that document.
            Err(error) if reader.root.is_some() && !matches!(error.kind(), ErrorKind::MappingValueNotAllowed) => break,
            Err(error) => {
                let marker = error.marker();
                let end = text.char_indices().nth(marker.index()).map_or(text.len(), |(at, _)| at);
                if follows_quoted_scalar(&error) && reader.frames.is_empty() && end < text.len() {
                    return parse(&text[..end], nodes, reader.budget);
                }
                return Err(ReadError {
                    line: marker.line(),
                    column: marker.col(),
                    message: message(&error, text, end),
                    limit: matches!(error.kind(), ErrorKind::RecursionLimitExceeded).then_some(Limit::Document),
                });
            }
        }
    }
    Ok(reader.root.unwrap_or(Json::Null))
}

fn follows_quoted_scalar(error: &ScanError) -> bool {
    matches!(error.kind(), ErrorKind::InvalidTrailingSingleQuotedScalar | ErrorKind::InvalidTrailingDoubleQuotedScalar)
}

/// go-yaml's words for the common mistakes. The error is at the byte `at` of the text.
fn message(error: &ScanError, text: &str, at: usize) -> String {
    let info = error.info();
    let line = error.marker().line();
    let end_line = text.lines().count() + 1;
    let separator = |open: &char| match open {
        '[' => "did not find expected ',' or ']'",
        _ => "did not find expected ',' or '}'",
    };
    let (line, known) = match error.kind() {
        ErrorKind::UnknownAnchor => {
            let after = text[at..].trim_start_matches(['*', ' ']);
            let name = &after[..after.find(|c| !is_name(c)).unwrap_or(after.len())];
            return format!("yaml: unknown anchor '{name}' referenced");
        }
        ErrorKind::UnexpectedCharacter { .. } => (line, "found character that cannot start any token"),
        ErrorKind::SimpleKeyExpected => {
            (line_after_key(text, line, error.marker().col()).unwrap_or(end_line), "could not find expected ':'")
        }
        ErrorKind::UnclosedQuotedScalar => (line, "found unexpected end of stream"),
        ErrorKind::UnclosedFlowCollection { .. } if text.trim_end().ends_with(['[', '{', ',']) => {
            (end_line, "did not find expected node content")
        }
        ErrorKind::UnclosedFlowCollection { open } => (end_line, separator(open)),
        ErrorKind::MismatchedFlowCollectionEnd { open, .. } => (line, separator(open)),
        ErrorKind::ExpectedFlowSequenceSeparator => (line, separator(&'[')),
        _ if follows_quoted_scalar(error) => (line, "did not find expected key"),
        // The context in front is not in go-yaml's messages.
        _ if info.starts_with("while ") => (line, info.split_once(", ").map_or(info.as_str(), |(_, problem)| problem)),
        _ => (line, info.as_str()),
    };
    if known.starts_with("did not find expected") {
        // Errors of go-yaml's parser carry the line before the one that its scanner would name.
        let line = line.saturating_sub(1);
        return if line > 0 { format!("yaml: line {line}: {known}") } else { format!("yaml: {known}") };
    }
    positioned(line, known)
}

/// The next line that does not continue a key. Only there does libyaml notice that the key has no colon.
fn line_after_key(text: &str, line: usize, column: usize) -> Option<usize> {
    let ends_key = |it: &str| it.find(|c| c != ' ').is_some_and(|at| at <= column && !it[at..].starts_with('#'));
    text.lines().skip(line).position(ends_key).map(|after| line + after + 1)
}

fn positioned(line: usize, problem: &str) -> String {
    if line > 1 { format!("yaml: line {line}: {problem}") } else { format!("yaml: {problem}") }
}

/// Whether a character can be part of the name of an anchor or a directive.
fn is_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '_' | '-')
}

/// The first directive in front of the document that libyaml refuses, with its line. The parser underneath knows more.
fn directive(text: &str) -> Option<(usize, &'static str)> {
    let head = text.lines().enumerate().take_while(|(_, line)| line.starts_with(['%', '#']) || line.trim().is_empty());
    head.filter(|(_, line)| line.starts_with('%')).find_map(|(number, line)| {
        let rest = line[1..].trim_start_matches(is_name);
        let name = &line[1..line.len() - rest.len()];
        let problem = match name {
            "" => "could not find expected directive name",
            _ if rest.starts_with(|c: char| !c.is_whitespace()) => "found unexpected non-alphabetical character",
            "YAML" if rest.trim() != "1.1" => "found incompatible YAML document",
            "YAML" | "TAG" => return None,
            _ => "found unknown directive name",
        };
        Some((number + 1, problem))
    })
}

struct Reader<'a> {
    frames: Vec<Frame>,
    anchors: HashMap<usize, (Json, usize)>,
    used: usize,
    nodes: usize,
    budget: &'a mut DocumentBudget,
    root: Option<Json>,
    /// How many frames were open where a map or a list stands in the place of a key.
    key_at: Option<usize>,
}

fn plain(message: impl Into<String>) -> ReadError {
    ReadError { line: 0, column: 0, message: message.into(), limit: None }
}

impl Reader<'_> {
    fn count(&mut self, nodes: usize) -> Result<(), ReadError> {
        self.used = self.used.saturating_add(nodes);
        if self.used > self.nodes || self.frames.len() > VALUE_DEPTH_MAX {
            let message = "yaml: document is too large or nested too deep".to_string();
            return Err(ReadError { line: 0, column: 0, message, limit: Some(Limit::Document) });
        }
        Ok(())
    }

    fn spend(&mut self, bytes: usize) -> Result<(), ReadError> {
        let too_large = |exceeded| ReadError {
            limit: Some(Limit::Memory),
            ..plain(format!("yaml: document is too large: {exceeded}"))
        };
        self.budget.spend(bytes).map_err(too_large)
    }

    fn event(&mut self, event: Event<'_>) -> Result<(), ReadError> {
        match event {
            Event::Scalar { value: text, style, anchor_id: anchor, tag, .. } => {
                self.count(1)?;
                self.spend(text.len())?;
                let is_plain = matches!(style, ScalarStyle::Plain { .. });
                if self.wants_key() {
                    let key = key(&text, is_plain, tag.as_deref())?;
                    if anchor != 0
                        && let Key::Text(text) = &key
                    {
                        self.anchors.insert(anchor, (Json::String(text.clone()), 1));
                    }
                    self.set_key(key);
                } else {
                    let value = scalar(&text, is_plain, tag.as_deref())?;
                    self.value(value, anchor, 1)?;
                }
            }
            Event::Alias { anchor_id: id, .. } => {
                let Some((value, size)) = self.anchors.get(&id).cloned() else {
                    return Err(plain("yaml: an alias refers to a node that contains it"));
                };
                self.count(size)?;
                self.spend(memory_of(&value))?;
                if self.wants_key() {
                    match value {
                        Json::String(text) => self.set_key(Key::Text(text)),
                        value => {
                            let key = key(&value.to_string(), true, None)?;
                            self.set_key(key);
                        }
                    }
                } else {
                    self.value(value, 0, size)?;
                }
            }
            Event::SequenceStart { anchor_id: anchor, .. } => {
                self.open()?;
                self.frames.push(Frame::List { items: Vec::new(), anchor, start: self.used });
            }
            Event::MappingStart { anchor_id: anchor, .. } => {
                self.open()?;
                self.frames.push(Frame::Map { entries: Map::new(), key: None, anchor, start: self.used });
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => match self.frames.pop() {
                Some(Frame::List { mut items, anchor, start }) => {
                    items.shrink_to_fit();
                    self.value(Json::Array(items), anchor, self.used - start + 1)?;
                }
                Some(Frame::Map { entries, anchor, start, .. }) => {
                    self.value(Json::Object(entries), anchor, self.used - start + 1)?;
                }
                None => {}
            },
            _ => {}
        }
        Ok(())
    }

    fn open(&mut self) -> Result<(), ReadError> {
        self.count(1)?;
        if self.wants_key() && self.key_at.is_none() {
            self.key_at = Some(self.frames.len());
        }
        Ok(())
    }

    fn wants_key(&self) -> bool {
        matches!(self.frames.last(), Some(Frame::Map { key: None, .. }))
    }

    fn set_key(&mut self, new: Key) {
        if let Some(Frame::Map { key, .. }) = self.frames.last_mut() {
            *key = Some(new);
        }
    }

    fn value(&mut self, value: Json, anchor: usize, size: usize) -> Result<(), ReadError> {
        if anchor != 0 {
            self.count(size)?;
            self.spend(memory_of(&value))?;
            self.anchors.insert(anchor, (value.clone(), size));
        }
        if self.key_at == Some(self.frames.len()) {
            let mut shown = String::new();
            go_syntax(&value, &mut shown);
            return Err(plain(format!("yaml: invalid map key: {shown}")));
        }
        self.spend(match self.frames.last() {
            Some(Frame::Map { entries, .. }) => member_bytes(entries.len(), ""),
            _ => ITEM_BYTES,
        })?;
        match self.frames.last_mut() {
            None => self.root = Some(value),
            Some(Frame::List { items, .. }) => items.push(value),
            Some(Frame::Map { entries, key, .. }) => match key.take() {
                Some(Key::Text(key)) => {
                    entries.insert(key, value);
                }
                Some(Key::Merge) => merge(entries, value)?,
                None => {}
            },
        }
        Ok(())
    }
}

/// A value as Go source, cut off where it is long.
fn go_syntax(value: &Json, out: &mut String) {
    const SHOWN_MAX: usize = 1_000;
    if out.len() > SHOWN_MAX {
        return;
    }
    match value {
        Json::Null => out.push_str("interface {}(nil)"),
        Json::Bool(b) => out.push_str(if *b { "true" } else { "false" }),
        Json::String(text) => out.push_str(&crate::gofmt::quote(text)),
        Json::Number(number) => match number.as_i64() {
            Some(int) => out.push_str(&int.to_string()),
            None => out.push_str(&crate::gofmt::float(number.as_f64().unwrap_or(0.0))),
        },
        Json::Array(items) => {
            out.push_str("[]interface {}{");
            for (i, item) in items.iter().enumerate() {
                out.push_str(if i > 0 { ", " } else { "" });
                go_syntax(item, out);
            }
            out.push('}');
        }
        Json::Object(entries) => {
            out.push_str("map[interface {}]interface {}{");
            for (i, (key, item)) in entries.iter().enumerate() {
                out.push_str(if i > 0 { ", " } else { "" });
                out.push_str(&crate::gofmt::quote(key));
                out.push(':');
                go_syntax(item, out);
            }
            out.push('}');
        }
    }
}

fn merge(entries: &mut Map<String, Json>, value: Json) -> Result<(), ReadError> {
    let wrong = || plain("yaml: map merge requires map or sequence of maps as the value");
    match value {
        Json::Object(map) => entries.extend(map),
        Json::Array(items) => {
            // Earlier maps win, so they are written last.
            for item in items.into_iter().rev() {
                let Json::Object(map) = item else { return Err(wrong()) };
                entries.extend(map);
            }
        }
        _ => return Err(wrong()),
    }
    Ok(())
}

fn core_tag(tag: &Tag) -> Option<&str> {
    matches!(tag.handle(), "tag:yaml.org,2002:" | "!!").then_some(tag.suffix())
}

fn number(scalar: &Scalar) -> Result<Option<Json>, ReadError> {
    Ok(Some(match scalar {
        Scalar::Int(i) => Json::from(*i),
        Scalar::Uint(u) => Json::from(*u),
        Scalar::Float(f) => match serde_json::Number::from_f64(*f) {
            Some(n) => Json::Number(n),
            None => {
                return Err(plain(format!("json: unsupported value: {}", crate::gofmt::float(*f))));
            }
        },
        _ => return Ok(None),
    }))
}

fn scalar(text: &str, is_plain: bool, tag: Option<&Tag>) -> Result<Json, ReadError> {
    let string = || Json::String(text.to_string());
    let Some(tag) = tag else {
        if !is_plain {
            return Ok(string());
        }
        let resolved = resolve(text);
        return Ok(match &resolved {
            Scalar::Null => Json::Null,
            Scalar::Bool(b) => Json::Bool(*b),
            Scalar::Timestamp | Scalar::Merge | Scalar::Str => string(),
            other => number(other)?.unwrap_or_else(string),
        });
    };
    let resolved = resolve(text);
    let cannot = |tag: &str| {
        plain(format!("yaml: cannot decode !!str `{}` as a !!{tag}", text.chars().take(20).collect::<String>()))
    };
    match core_tag(tag) {
        Some("null") => Ok(Json::Null),
        Some("bool") => match resolved {
            Scalar::Bool(b) => Ok(Json::Bool(b)),
            _ => Err(cannot("bool")),
        },
        Some("int") => match resolved {
            Scalar::Int(_) | Scalar::Uint(_) => Ok(number(&resolved)?.unwrap_or_else(string)),
            _ => Err(cannot("int")),
        },
        Some("float") => match resolved {
            Scalar::Int(_) | Scalar::Uint(_) | Scalar::Float(_) => Ok(number(&resolved)?.unwrap_or_else(string)),
            _ => Err(cannot("float")),
        },
        Some("binary") => {
            use base64::Engine as _;
            let compact: String = text.chars().filter(|c| !c.is_whitespace()).collect();
            let bytes = base64::engine::general_purpose::STANDARD
                .decode(compact)
                .map_err(|_| plain("yaml: !!binary value contains invalid base64 data"))?;
            Ok(Json::String(String::from_utf8_lossy(&bytes).into_owned()))
        }
        _ => Ok(string()),
    }
}

fn key(text: &str, is_plain: bool, tag: Option<&Tag>) -> Result<Key, ReadError> {
    if text == "<<" && tag.map_or(is_plain, |tag| core_tag(tag) == Some("merge")) {
        return Ok(Key::Merge);
    }
    Ok(Key::Text(match scalar(text, is_plain, tag)? {
        Json::Null => {
            return Err(plain("a map key is null; it must be a string, a number or a boolean"));
        }
        Json::Bool(b) => b.to_string(),
        Json::Number(n) => match (n.as_i64(), n.as_u64(), n.as_f64()) {
            (Some(i), ..) => i.to_string(),
            (_, Some(u), _) => u.to_string(),
            // Keys are formatted as 32-bit floats, a quirk of the library that Kubernetes uses.
            (.., Some(f)) => short_float(f),
            _ => n.to_string(),
        },
        Json::String(text) => text,
        other => other.to_string(),
    }))
}

fn short_float(f: f64) -> String {
    #[expect(clippy::cast_possible_truncation, reason = "the narrowing is what is imitated")]
    let narrow = f as f32;
    narrow.to_string().parse::<f64>().map_or_else(|_| narrow.to_string(), crate::gofmt::float)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn go_yaml_syntax_gives_the_same_values() {
        let cases: Vec<(String, Json)> = serde_json::from_str(include_str!("../../../yaml/src/go-yaml.json")).unwrap();
        for (text, expected) in cases {
            assert_eq!(read(&text, 100, &mut DocumentBudget::new(1 << 20)).expect(&text), expected, "{text}");
        }
    }

    #[test]
    fn a_block_scalar_at_the_end_keeps_only_its_own_line_breaks() {
        for (scalar, expected) in [
            ("|\n    x\n  ", "x\n"),
            ("|\n  x\n  ", "x\n"),
            ("|\n  x\n   ", "x\n "),
            ("|\n  x", "x"),
            (">\n  x\n ", "x\n"),
            ("|+\n  x\n\n ", "x\n\n"),
            ("|-\n  x\n ", "x"),
            ("|+\n ", ""),
            ("|+\n\n ", "\n"),
            ("|+\n\n\n     ", "\n\n"),
        ] {
            assert_eq!(
                read(&format!("a: {scalar}"), 100, &mut DocumentBudget::new(1 << 20)).unwrap()["a"],
                expected,
                "{scalar:?}"
            );
        }
    }

    /// The messages are those of Helm 4.
    #[test]
    fn common_mistakes_have_the_messages_of_go_yaml() {
        for (text, expected) in [
            ("a:|\n  x\n  y\nb: 1\n", "yaml: line 4: mapping values are not allowed in this context"),
            ("a: 1\nb 2\n  3\nc: 4\n", "yaml: line 4: could not find expected ':'"),
            ("a: 1\nb 2\n", "yaml: line 3: could not find expected ':'"),
            ("a: [", "yaml: line 1: did not find expected node content"),
            ("a: [1", "yaml: line 1: did not find expected ',' or ']'"),
        ] {
            assert_eq!(read(text, 100, &mut DocumentBudget::new(1 << 20)).unwrap_err().message, expected, "{text}");
        }
    }

    #[test]
    fn limits_and_line_numbers_apply_to_go_yaml_syntax() {
        let too_large = read("a: [\n1, 2, 3, 4, 5, 6]\n", 5, &mut DocumentBudget::new(1 << 20)).unwrap_err();
        assert_eq!(too_large.limit, Some(Limit::Document));
        assert_eq!(read("a: [\n1]\nb: c: d\n", 100, &mut DocumentBudget::new(1 << 20)).unwrap_err().line, 3);
    }
}
