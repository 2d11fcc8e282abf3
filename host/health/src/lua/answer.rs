//! From what a script returns to a verdict.
//!
//! Argo CD encodes the value as JSON and decodes that into a struct, ignoring type errors. This gives the same results
//! without the detour. Tables are read raw: no code of the script runs here.

use mlua::{Error, LuaString, Result, Table, Value};

use crate::verdict::{Health, Verdict};

/// Values in what is returned.
const VALUES: usize = 10_000;
/// Levels of it.
const DEPTH: usize = 32;

pub(super) fn read(returned: &Value) -> Result<Option<Health>> {
    let table = match returned {
        Value::Nil => return Ok(None),
        Value::Table(table) => table,
        other => return Err(Error::runtime(format!("expect table output from Lua script, not {}", type_of(other)))),
    };
    // Of two spellings of a key Go takes the last in the order of bytes, which is the one in lower case.
    let mut fields: [Option<(LuaString, LuaString)>; 2] = [None, None];
    let (mut has_names, mut is_mistyped) = (false, false);
    Walk { path: Vec::new(), values: 0 }.table(table, &mut |key, value| {
        has_names = true;
        let bytes = key.as_bytes();
        let Some(at) = ["status", "message"].iter().position(|name| bytes.eq_ignore_ascii_case(name.as_bytes())) else {
            return;
        };
        match value {
            Value::String(text) if fields[at].as_ref().is_none_or(|(other, _)| *other.as_bytes() < *bytes) => {
                fields[at] = Some((key.clone(), text));
            }
            Value::String(_) => {}
            _ => is_mistyped = true,
        }
    })?;
    if !has_names || is_mistyped {
        return Ok(None);
    }
    let [status, message] = fields.map(|field| field.map(|(_, text)| text.to_string_lossy()).unwrap_or_default());
    Ok(Some(match status.parse() {
        Ok(status) => Health::new(status, message),
        Err(_) => Health::new(Verdict::Unknown, "Lua returned an invalid health status"),
    }))
}

/// Finds what JSON cannot express.
struct Walk {
    path: Vec<*const std::ffi::c_void>,
    values: usize,
}

impl Walk {
    fn table(&mut self, table: &Table, field: &mut dyn FnMut(&LuaString, Value)) -> Result<()> {
        let cannot = |what: &str| Err(Error::runtime(format!("cannot encode {what}")));
        if self.path.contains(&table.to_pointer()) {
            return cannot("recursively nested tables to JSON");
        }
        self.path.push(table.to_pointer());
        let (mut has_names, mut items, mut last) = (false, 0, 0);
        table.for_each(|key: Value, value: Value| {
            self.values += 1;
            if self.values > VALUES || self.path.len() > DEPTH {
                return cannot(&format!("more than {VALUES} values or {DEPTH} levels"));
            }
            match &value {
                Value::Table(inner) => self.table(inner, &mut |_, _| {})?,
                Value::Number(number) if !number.is_finite() => return cannot(&format!("{number} to JSON")),
                Value::Boolean(_) | Value::Integer(_) | Value::Number(_) | Value::String(_) => {}
                other => return cannot(&format!("{} to JSON", type_of(other))),
            }
            match key {
                Value::String(name) if items == 0 => {
                    has_names = true;
                    field(&name, value);
                }
                Value::Integer(index) if !has_names && index > 0 => (items, last) = (items + 1, index.max(last)),
                _ => return cannot("mixed or invalid key types"),
            }
            Ok(())
        })?;
        self.path.pop();
        if items == last { Ok(()) } else { cannot("sparse array") }
    }
}

fn type_of(value: &Value) -> &'static str {
    if value.is_integer() { "number" } else { value.type_name() }
}
