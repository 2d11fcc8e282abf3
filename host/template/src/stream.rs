//! Reads and writes streams of manifests with the rules of go-yaml.

use barbless_yaml::budget::DocumentBudget;
use serde_json::Value as Json;
use serde_saphyr::granit_parser::Event;

use crate::{Error, Limit, Limits, Manifest, value::Value, yaml};

/// Memory of the objects of one stream.
const STREAM_BYTES: usize = 1 << 30;

/// The objects of a YAML stream, in order.
///
/// # Errors
/// If a document is not a YAML map, is too large, or is not separated from the next one.
pub fn read(source: &str, text: &str) -> Result<Vec<Manifest>, Error> {
    read_each(source, text).collect()
}

/// The same, but an invalid document does not hide the others.
pub fn read_each(source: &str, text: &str) -> impl Iterator<Item = Result<Manifest, Error>> {
    // A stream can have the objects of many releases.
    let mut line = 1;
    let mut budget = DocumentBudget::new(STREAM_BYTES);
    documents(text).filter_map(move |text| {
        let first = line;
        line += text.matches('\n').count();
        read_document(source, first, text, &mut budget).transpose()
    })
}

fn read_document(
    source: &str,
    line: usize,
    text: &str,
    budget: &mut DocumentBudget,
) -> Result<Option<Manifest>, Error> {
    let invalid =
        |inner: usize, message: String| Error { line: line + inner.max(1) - 1, ..Error::chart(source, message) };
    let value =
        yaml::read(text, Limits::default().document_nodes, budget).map_err(|it| invalid(it.line, it.message))?;
    let is_whole = |normalized: &str| unread_line(normalized).is_none();
    if let Some(inner) = unread_line(text).filter(|_| !barbless_yaml::normalize(text).is_some_and(|it| is_whole(&it))) {
        return Err(invalid(inner, "text follows the end of the document; put a line `---` before it".to_owned()));
    }
    // The last of two equal keys wins, so only the second of two objects would remain.
    if let Some((inner, _)) = text.lines().enumerate().filter(|(_, it)| it.starts_with("kind:")).nth(1) {
        return Err(invalid(inner + 1, "`kind` is repeated; put a line `---` between two objects".to_owned()));
    }
    match value {
        Json::Null => Ok(None),
        object @ Json::Object(_) => {
            let text = text.strip_prefix("---").unwrap_or(text).trim().to_owned();
            Ok(Some(Manifest { source: source.to_owned(), line, object, text }))
        }
        _ => Err(invalid(1, "the document is not a map".to_owned())),
    }
}

/// Where text follows the first document. `yaml::read` ignores that text, as go-yaml does, so its objects would be lost.
fn unread_line(text: &str) -> Option<usize> {
    let mut has_ended = false;
    yaml::events(text).find_map(|event| match event {
        Err(error) => Some(error.marker().line()),
        Ok((Event::DocumentStart { .. }, span)) if has_ended => Some(span.start.line()),
        Ok((event, _)) => {
            has_ended |= matches!(event, Event::DocumentEnd { .. });
            None
        }
    })
}

/// Unlike the output of a template, a document keeps the white space at its end, which can be part of a block scalar.
fn documents(text: &str) -> impl Iterator<Item = &str> {
    let is_marker = |start: &usize| text[start + 3..].chars().next().is_none_or(char::is_whitespace);
    let ends = text.match_indices("\n---").map(|(at, _)| at + 1).filter(is_marker).chain([text.len()]);
    ends.scan(0, |start, end| Some(&text[std::mem::replace(start, end)..end]))
}

/// One document, with a final line break.
///
/// # Errors
/// If it is too large.
pub fn write(object: &Json) -> Result<String, Error> {
    yaml::pretty(&Value::from_json_with(object, Value::typed)).map_err(|_| Error::limit("output", Limit::Document))
}
