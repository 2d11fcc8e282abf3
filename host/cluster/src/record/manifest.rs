//! The manifest of a release: YAML documents, each under a line `# Source: <template>`.
//!
//! Helm reads them with a parser of YAML 1.1, we with one of 1.2, and people with their eyes. So text is left without
//! quotes only where nobody can take it for anything else, and is a block of lines only where no reader trims anything.
//! What we write comes back as exactly the same JSON.

use barbless_package::json::{BudgetExceeded, DocumentBudget, memory_of};
use barbless_release::release::OBJECTS_MAX;
use serde_json::{Map, Value};

use crate::limits::{MANIFEST_DEPTH, MANIFEST_STACK};

mod own;

const SOURCE: &str = "# Source: ";
/// A key that is longer needs the explicit form: parsers look for its colon only so far, 1024 characters.
const SIMPLE_KEY: usize = 1000;

/// Appends a document.
pub(super) fn write(manifest: &mut String, source: &str, object: &Value) {
    let source: String = source.chars().map(|c| if is_printable(c) { c } else { ' ' }).collect();
    manifest.push_str("---\n");
    manifest.push_str(SOURCE);
    manifest.push_str(&source);
    manifest.push('\n');
    body(manifest, object);
}

/// Appends an object as YAML.
fn body(out: &mut String, object: &Value) {
    match object {
        Value::Object(map) if !map.is_empty() => write_map(out, map, 0, true),
        Value::Array(items) if !items.is_empty() => write_list(out, items, 0, true),
        scalar => {
            scalar_text(out, scalar);
            out.push('\n');
        }
    }
}

/// An object as YAML, without the line that separates documents: the form of a hook.
pub(super) fn document(source: &str, object: &Value) -> String {
    let mut text = String::new();
    write(&mut text, source, object);
    text.split_off("---\n".len())
}

/// `last` says that nothing follows in the document. Helm trims its end, which a block of lines would not survive.
fn write_map(out: &mut String, map: &Map<String, Value>, indent: usize, last: bool) {
    for (index, (key, value)) in map.iter().enumerate() {
        if index > 0 {
            spaces(out, indent);
        }
        let start = out.len();
        text(out, key);
        if out.len() - start > SIMPLE_KEY {
            out.insert_str(start, "? ");
            out.push('\n');
            spaces(out, indent);
        }
        out.push(':');
        let last = last && index + 1 == map.len();
        match value {
            Value::Object(inner) if !inner.is_empty() => {
                out.push('\n');
                spaces(out, indent + 2);
                write_map(out, inner, indent + 2, last);
            }
            Value::Array(items) if !items.is_empty() => {
                out.push('\n');
                spaces(out, indent);
                write_list(out, items, indent, last);
            }
            scalar => {
                out.push(' ');
                write_scalar(out, scalar, indent + 2, last);
            }
        }
    }
}

fn write_list(out: &mut String, items: &[Value], indent: usize, last: bool) {
    for (index, item) in items.iter().enumerate() {
        if index > 0 {
            spaces(out, indent);
        }
        out.push_str("- ");
        let last = last && index + 1 == items.len();
        match item {
            Value::Object(map) if !map.is_empty() => write_map(out, map, indent + 2, last),
            Value::Array(items) if !items.is_empty() => write_list(out, items, indent + 2, last),
            scalar => write_scalar(out, scalar, indent + 2, last),
        }
    }
}

fn write_scalar(out: &mut String, scalar: &Value, indent: usize, last: bool) {
    match scalar {
        Value::String(lines) if is_block(lines, last) => {
            out.push_str(if lines.ends_with('\n') { "|\n" } else { "|-\n" });
            for line in lines.lines() {
                if !line.is_empty() {
                    spaces(out, indent);
                    out.push_str(line);
                }
                out.push('\n');
            }
        }
        _ => {
            scalar_text(out, scalar);
            out.push('\n');
        }
    }
}

fn scalar_text(out: &mut String, scalar: &Value) {
    match scalar {
        Value::String(it) => text(out, it),
        // JSON of numbers, booleans, null and of empty maps and lists is YAML of either version.
        other => out.push_str(&other.to_string()),
    }
}

fn spaces(out: &mut String, count: usize) {
    out.extend(std::iter::repeat_n(' ', count));
}

fn text(out: &mut String, text: &str) {
    if is_plain(text) {
        return out.push_str(text);
    }
    out.push('"');
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\t' => out.push_str("\\t"),
            '\r' => out.push_str("\\r"),
            c if is_printable(c) => out.push(c),
            c => out.push_str(&format!("\\U{:08x}", u32::from(c))),
        }
    }
    out.push('"');
}

/// Whether a text needs no quotes in any version of YAML.
fn is_plain(text: &str) -> bool {
    const WORDS: [&str; 14] =
        ["y", "n", "yes", "no", "on", "off", "true", "false", "null", "nan", "inf", "infinity", "t", "f"];
    let begins = text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '/');
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '/' | '.' | '_' | '-' | ':' | '@');
    begins
        && text.chars().all(plain)
        && !text.ends_with(':')
        && !WORDS.iter().any(|word| text.eq_ignore_ascii_case(word))
}

/// Whether a text of lines can be written as such.
fn is_block(text: &str, last: bool) -> bool {
    let (body, trimmed) = match text.strip_suffix('\n') {
        Some(body) => (body, last),
        None => (text, false),
    };
    let is_odd = |line: &str| line.starts_with('\t') || line.ends_with([' ', '\t']);
    let is_bare = body.is_empty() || body.starts_with(['\n', ' ']) || body.ends_with('\n');
    text.contains('\n')
        && !trimmed
        && !is_bare
        && !body.split('\n').any(is_odd)
        && body.chars().all(|c| c == '\n' || c == '\t' || is_printable(c))
}

/// What every parser takes as it stands.
fn is_printable(c: char) -> bool {
    matches!(c, ' '..='~' | '\u{a0}'..='\u{d7ff}' | '\u{e000}'..='\u{fffd}' | '\u{10000}'..='\u{10ffff}')
        && !matches!(c, '\u{2028}' | '\u{2029}' | '\u{feff}')
}

/// An object of a manifest.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Document {
    /// The template, if the document says so.
    pub(super) source: Option<String>,
    /// The object.
    pub(super) object: Value,
}

/// The objects of a manifest; those of lists one by one. Documents without an object are left out. `ours` says that
/// [`write`] most likely wrote it; then it is read faster.
///
/// # Errors
/// The first document that is no YAML.
pub(super) fn read(manifest: &str, ours: bool, left: &mut DocumentBudget) -> Result<Vec<Document>, String> {
    // The parser is recursive, and a record may have been written by anybody in the namespace.
    stacker::grow(MANIFEST_STACK, || {
        let mut documents = Vec::new();
        for text in split(manifest) {
            let source = text.lines().find_map(|line| line.strip_prefix(SOURCE)).map(str::to_owned);
            let value = parse(&text, ours, left).map_err(|why| {
                let problem = if left.check().is_ok() { "is not valid YAML" } else { "makes the record too large" };
                format!("the manifest of {:?} {problem}: {why}", source.as_deref().unwrap_or("an unknown template"))
            })?;
            expand(value, source.as_ref(), &mut documents, left)
                .map_err(|it| format!("the manifest is too large: {it}"))?;
            if documents.len() > OBJECTS_MAX {
                return Err(format!("the manifest has more than {OBJECTS_MAX} objects"));
            }
        }
        Ok(documents)
    })
}

/// Splits where Helm does: at three dashes at the begin of a line, whatever follows them.
fn split(manifest: &str) -> impl Iterator<Item = String> {
    let mut lines = manifest.lines();
    let mut next = Some(String::new());
    std::iter::from_fn(move || {
        let mut document = next.take()?;
        for line in lines.by_ref() {
            if let Some(rest) = line.strip_prefix("---") {
                next = Some(format!("{}\n", rest.trim_start()));
                break;
            }
            document.extend([line, "\n"]);
        }
        Some(document)
    })
}

fn parse(text: &str, ours: bool, left: &mut DocumentBudget) -> Result<Value, String> {
    let content = content(text);
    if content.is_empty() {
        return Ok(Value::Null);
    }
    let mut attempt = left.clone();
    let own = ours.then(|| own::read(content, &mut attempt)).flatten();
    // JSON is what some charts render, and it is read faster.
    let value = own.or_else(|| content.starts_with('{').then(|| attempt.parse_json(content).ok()).flatten());
    if value.is_some() || attempt.check().is_err() {
        *left = attempt;
        return left.check().map(|()| value.unwrap_or_default()).map_err(|exceeded| exceeded.to_string());
    }
    let mut options = serde_saphyr::Options::default();
    options.duplicate_keys = serde_saphyr::DuplicateKeyPolicy::LastWins;
    options.legacy_octal_numbers = true;
    options.with_snippet = false;
    if let Some(budget) = options.budget.as_mut() {
        budget.max_depth = MANIFEST_DEPTH;
    }
    left.restrict(&mut options);
    let value = barbless_yaml::from_str(content, options).map_err(|error| match left.check_yaml_error(&error) {
        Ok(()) => error.without_snippet().to_string().lines().next().unwrap_or_default().to_owned(),
        Err(exceeded) => exceeded.to_string(),
    })?;
    left.spend(memory_of(&value)).map(|()| value).map_err(|exceeded| exceeded.to_string())
}

/// A document from its first line on that is neither blank nor a comment.
fn content(text: &str) -> &str {
    let mut rest = text;
    while let Some((line, after)) = rest.split_once('\n') {
        let line = line.trim();
        if !line.is_empty() && !line.starts_with('#') {
            break;
        }
        rest = after;
    }
    rest
}

/// Helm applies the items of lists, whatever the list is called.
fn expand(
    value: Value,
    source: Option<&String>,
    documents: &mut Vec<Document>,
    left: &mut DocumentBudget,
) -> Result<(), BudgetExceeded> {
    let Value::Object(mut map) = value else { return Ok(()) };
    let is_list = map.get("kind").and_then(Value::as_str).is_some_and(|kind| kind.ends_with("List"))
        && map.get("metadata").and_then(|metadata| metadata.get("name")).is_none();
    match map.get_mut("items") {
        Some(Value::Array(items)) if is_list => {
            std::mem::take(items).into_iter().try_for_each(|item| expand(item, source, documents, left))
        }
        _ => {
            left.spend(size_of::<Document>() + source.map_or(0, String::len))?;
            documents.push(Document { source: source.cloned(), object: Value::Object(map) });
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests;
