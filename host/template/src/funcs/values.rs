//! The methods of Helm's `Values` type, as in `.Values.AsMap`.

use super::{Answer, Call, encode::yaml_text, s};
use crate::{
    exec::Fault,
    gofmt::quote,
    value::{Map, MapKind, Value},
};

type Method = fn(&mut Call<'_, '_>, &Map, &[Value]) -> Answer;

/// The signature and body of a method. A key of the same name takes precedence.
pub(crate) fn method(map: &Map, name: &str) -> Option<(&'static str, Method)> {
    let method: (_, Method) = match name {
        "AsMap" => ("", |call, map, _| as_map(call, map)),
        "YAML" => ("", |call, map, _| {
            let text = as_map(call, map).and_then(|map| yaml_text(call, &map))?;
            call.text(format!("{}\n", s(&[text], 0)))
        }),
        "Table" => ("s", |_, map, args| match at_path(map, s(args, 0)) {
            Some(table @ Value::Map(_)) => Ok(table),
            _ => Err(Fault::message(format!("{} is not a table", quote(s(args, 0))))),
        }),
        "PathValue" => ("s", |_, map, args| match at_path(map, s(args, 0)) {
            None | Some(Value::Map(_)) => Err(Fault::message(format!("{} is not a value", quote(s(args, 0))))),
            Some(value) => Ok(value),
        }),
        _ => return None,
    };
    (matches!(map.kind, MapKind::Values | MapKind::SubchartValues) && !map.contains(name)).then_some(method)
}

fn as_map(call: &mut Call<'_, '_>, map: &Map) -> Answer {
    call.run.items(map.len())?;
    Ok(Value::map(map.entries.borrow().clone()))
}

fn at_path(map: &Map, path: &str) -> Option<Value> {
    let mut keys = path.split('.');
    let first = map.get(keys.next()?)?;
    keys.try_fold(first, |value, key| if let Value::Map(map) = value { map.get(key) } else { None })
}
