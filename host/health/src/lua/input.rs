//! The global `obj`: an object as Lua tables.
//!
//! Building the tables is most of the time of a check, so only the parts that the script can reach are built. If every
//! `obj` in its text is followed by field names, as in `obj.status.phase`, those fields are all that it can reach. Any
//! other use (`f(obj)`, `obj[key]`, `_G`) gives it the whole object.

use std::collections::BTreeMap;

use mlua::{IntoLua, Lua};
use serde_json::Value;

use super::token::Token;

/// Levels of a projection; everything below is kept.
const PROJECTION_DEPTH: usize = 4;
/// Levels of an object. The JSON parser has the same bound.
const OBJECT_DEPTH: usize = 128;

/// The parts of a value that a script can reach.
pub(super) enum Projection {
    Whole,
    Fields(BTreeMap<Box<str>, Self>),
}

impl Projection {
    pub(super) fn of(mut tokens: &[Token<'_>]) -> Self {
        let mut projection = Self::Fields(BTreeMap::new());
        while let [token, rest @ ..] = tokens {
            match token.text {
                "_G" => return Self::Whole,
                "obj" => projection.add(rest, PROJECTION_DEPTH),
                _ => {}
            }
            tokens = rest;
        }
        projection
    }

    fn add(&mut self, tokens: &[Token<'_>], depth: usize) {
        let Self::Fields(fields) = self else { return };
        match tokens {
            [dot, name, rest @ ..] if dot.text == "." && depth > 0 => {
                fields.entry(name.text.into()).or_insert(Self::Fields(BTreeMap::new())).add(rest, depth - 1);
            }
            _ => *self = Self::Whole,
        }
    }

    pub(super) fn apply<'a>(&'a self, value: &'a Value) -> impl IntoLua + 'a {
        Input { value, projection: self, depth: 0 }
    }
}

struct Input<'a> {
    value: &'a Value,
    projection: &'a Projection,
    depth: usize,
}

impl IntoLua for Input<'_> {
    fn into_lua(self, lua: &Lua) -> mlua::Result<mlua::Value> {
        if self.depth > OBJECT_DEPTH {
            return Err(mlua::Error::runtime(format!("the object is nested more than {OBJECT_DEPTH} levels deep")));
        }
        let part = |value, projection| Input { value, projection, depth: self.depth + 1 };
        let whole = |value| part(value, &Projection::Whole);
        let table = match (self.value, self.projection) {
            (Value::Null, _) => return Ok(mlua::Nil),
            (Value::Bool(flag), _) => return flag.into_lua(lua),
            (Value::Number(number), _) => return number.as_f64().into_lua(lua),
            (Value::String(text), _) => return text.as_str().into_lua(lua),
            // Argo CD drops nulls, so that later items move down.
            (Value::Array(items), _) => lua.create_sequence_from(items.iter().filter(|it| !it.is_null()).map(whole)),
            (Value::Object(fields), Projection::Whole) => {
                lua.create_table_from(fields.iter().map(|(name, value)| (name.as_str(), whole(value))))
            }
            (Value::Object(_), Projection::Fields(wanted)) => {
                lua.create_table_from(wanted.iter().map(|(name, below)| (&**name, part(&self.value[&**name], below))))
            }
        };
        table.map(mlua::Value::Table)
    }
}
