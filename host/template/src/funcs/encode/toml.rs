//! TOML: written in the layout of the BurntSushi encoder, read with the `toml` crate.

use std::{fmt::Write as _, io::Write as _};

use bstr::ByteVec as _;

use super::{Answer, Call, error_map};
use crate::{
    exec::Fault,
    limits::Limit,
    string::map_utf8,
    value::{VALUE_DEPTH_MAX, VALUE_TEXT_MAX, Value},
};

pub(super) fn to_toml(call: &mut Call<'_, '_>, value: &Value) -> Answer {
    let mut out = Vec::new();
    if is_table_list(value) {
        return Err(Fault::message("toml: top-level values must be Go maps or structs"));
    }
    let written = if is_table(value) { table(&mut out, &[], value, 0) } else { inline(&mut out, value, 0) };
    match written {
        Ok(()) => call.text(out),
        Err(Problem::TooLarge) => Err(Limit::StringSize.into()),
        Err(Problem::Unsupported(message)) => Err(Fault::Message(message)),
    }
}

enum Problem {
    TooLarge,
    Unsupported(String),
}

fn is_table(value: &Value) -> bool {
    value.kind_name() == "map"
}

fn is_table_list(value: &Value) -> bool {
    matches!(value, Value::List(list) if !list.items.is_empty() && list.items.iter().all(is_table))
}

fn key(text: &str) -> String {
    let bare = !text.is_empty() && text.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_');
    if bare { text.to_string() } else { format!("\"{}\"", escape(text)) }
}

fn escape(text: &str) -> String {
    let mut out = String::new();
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\x08' => out.push_str("\\b"),
            '\x0c' => out.push_str("\\f"),
            c if (c as u32) < 0x20 || c as u32 == 0x7f => {
                let _ = write!(out, "\\u{:04x}", c as u32);
            }
            c => out.push(c),
        }
    }
    out
}

/// Entries first, then sub-tables, each under its dotted header and indented by its depth.
fn table(out: &mut Vec<u8>, path: &[String], value: &Value, depth: usize) -> Result<(), Problem> {
    if depth > VALUE_DEPTH_MAX || out.len() > VALUE_TEXT_MAX {
        return Err(Problem::TooLarge);
    }
    let mut pairs = match value {
        Value::Map(map) => map.pairs(),
        Value::Object(files) => return table(out, path, &files.plain(), depth + 1),
        _ => return Ok(()),
    };
    pairs.retain(|(_, item)| !item.is_nil() && !item.is_nil_collection());
    let indent = "  ".repeat(path.len());
    for (name, item) in pairs.iter().filter(|(_, item)| !is_table(item) && !is_table_list(item)) {
        let _ = write!(out, "{indent}{} = ", key(name));
        inline(out, item, depth + 1)?;
        out.push(b'\n');
    }
    for (name, item) in &pairs {
        let mut inner = path.to_vec();
        inner.push(key(name));
        if is_table(item) {
            header(out, &inner, "[", "]");
            table(out, &inner, item, depth + 1)?;
        } else if is_table_list(item)
            && let Value::List(list) = item
        {
            for item in &list.items {
                header(out, &inner, "[[", "]]");
                table(out, &inner, item, depth + 1)?;
            }
        }
    }
    Ok(())
}

fn header(out: &mut Vec<u8>, path: &[String], open: &str, close: &str) {
    if !out.is_empty() && (path.len() == 1 || open == "[[") {
        out.push(b'\n');
    }
    let _ = writeln!(out, "{}{open}{}{close}", "  ".repeat(path.len() - 1), path.join("."));
}

fn inline(out: &mut Vec<u8>, value: &Value, depth: usize) -> Result<(), Problem> {
    if depth > VALUE_DEPTH_MAX || out.len() > VALUE_TEXT_MAX {
        return Err(Problem::TooLarge);
    }
    match value {
        Value::Bool(b) => {
            let _ = write!(out, "{b}");
        }
        Value::Int(i) | Value::Int64(i) => {
            let _ = write!(out, "{i}");
        }
        Value::Float(f) => {
            let text = crate::gofmt::float(*f).to_lowercase();
            let is_plain = !text.contains(['.', 'e', 'n']);
            let _ = write!(out, "{text}{}", if is_plain { ".0" } else { "" });
        }
        Value::Str(text) => out.push_str([b"\"", &map_utf8(text.as_bytes(), escape)[..], b"\""].concat()),
        Value::List(list) => {
            out.push(b'[');
            for (i, item) in list.items.iter().enumerate() {
                if i > 0 {
                    out.push_str(", ");
                }
                inline(out, item, depth + 1)?;
            }
            out.push(b']');
        }
        Value::Map(map) => {
            out.push(b'{');
            for (i, (name, item)) in map.pairs().iter().enumerate() {
                if i > 0 {
                    out.push_str(", ");
                }
                let _ = write!(out, "{} = ", key(name));
                inline(out, item, depth + 1)?;
            }
            out.push(b'}');
        }
        Value::Bytes(bytes) => inline(out, &Value::ints(bytes.iter().map(|byte| (*byte).into())), depth + 1)?,
        Value::Object(files) if is_table(value) => inline(out, &files.plain(), depth + 1)?,
        Value::Object(_) => inline(out, &Value::str(crate::gofmt::display(value).unwrap_or_default()), depth + 1)?,
        Value::Nil => return Err(Problem::Unsupported("toml: cannot encode array with nil element".into())),
    }
    Ok(())
}

pub(super) fn from_toml(call: &mut Call<'_, '_>, text: &str) -> Answer {
    call.run.charge(text.len() as u64 / 64)?;
    call.run.allocate(text.len().saturating_mul(8))?;
    match text.parse::<toml::Table>() {
        Ok(table) => {
            let entries = table.iter().map(|(k, v)| (k.as_str().into(), value(v)));
            Ok(Value::map(entries.collect()))
        }
        Err(error) => Ok(error_map(error.message())),
    }
}

fn value(value: &toml::Value) -> Value {
    match value {
        toml::Value::String(text) => Value::str(text.as_str()),
        toml::Value::Integer(i) => Value::Int64(*i),
        toml::Value::Float(f) => Value::Float(*f),
        toml::Value::Boolean(b) => Value::Bool(*b),
        toml::Value::Datetime(time) => Value::str(time.to_string()),
        toml::Value::Array(items) => Value::list(items.iter().map(self::value).collect()),
        toml::Value::Table(table) => {
            Value::map(table.iter().map(|(k, v)| (k.as_str().into(), self::value(v))).collect())
        }
    }
}
