//! The functions for durations that Helm 4.3 adds. A number, also in a string, counts as seconds.

use std::rc::Rc;

use barbless_goformats::duration::parse_nanos;

use super::duration::{HOUR, MINUTE, SECOND, in_units};
use crate::exec::Fault;
use crate::funcs::{Answer, Entry, any};
use crate::{gofmt, object::Object, value::Value};

pub(in crate::funcs) const FUNCTIONS: &[Entry] = &[
    ("mustToDuration", "a", |_, args| nanos_of(any(args, 0)).map(wrap).map_err(Fault::Message)),
    ("durationNanoseconds", "a", |_, args| Ok(Value::Int64(first(args)))),
    ("durationMicroseconds", "a", |_, args| Ok(Value::Int64(first(args) / 1_000))),
    ("durationMilliseconds", "a", |_, args| Ok(Value::Int64(first(args) / 1_000_000))),
    ("durationSeconds", "a", |_, args| Ok(Value::Float(in_units(first(args), SECOND)))),
    ("durationMinutes", "a", |_, args| Ok(Value::Float(in_units(first(args), MINUTE)))),
    ("durationHours", "a", |_, args| Ok(Value::Float(in_units(first(args), HOUR)))),
    ("durationDays", "a", |_, args| Ok(Value::Float(in_units(first(args), HOUR) / 24.0))),
    ("durationWeeks", "a", |_, args| Ok(Value::Float(in_units(first(args), HOUR) / 24.0 / 7.0))),
    ("durationRoundTo", "aa", |_, args| to_multiple(args, |step| step / 2)),
    ("durationTruncateTo", "aa", |_, args| to_multiple(args, |_| 0)),
];

fn wrap(nanos: i64) -> Value {
    Value::Object(Rc::new(Object::Duration(nanos)))
}

/// The first argument. An invalid one counts as zero.
fn first(args: &[Value]) -> i64 {
    nanos_of(any(args, 0)).unwrap_or(0)
}

fn nanos_of(value: &Value) -> Result<i64, String> {
    let unsupported = || format!("unsupported duration type {}", value.type_name());
    match value {
        Value::Nil => Err("invalid duration".to_owned()),
        Value::Int(seconds) | Value::Int64(seconds) => {
            seconds.checked_mul(SECOND).ok_or_else(|| format!("duration seconds overflow: {seconds}"))
        }
        Value::Float(seconds) => of_seconds(*seconds),
        Value::Str(text) => match (text.trim(), parse_nanos(text.trim())) {
            ("", _) => Err("empty duration".to_owned()),
            (_, Some(nanos)) => Ok(nanos),
            (number, None) => of_seconds(
                gofmt::parse_float(number).ok_or_else(|| format!("could not parse duration {}", gofmt::quote(text)))?,
            ),
        },
        Value::Object(object) => object.as_int().ok_or_else(unsupported),
        _ => Err(unsupported()),
    }
}

fn of_seconds(seconds: f64) -> Result<i64, String> {
    let nanos = seconds * SECOND as f64;
    match nanos.abs() <= i64::MAX as f64 {
        true => Ok(nanos as i64),
        false if seconds.is_finite() => Err(format!("duration seconds overflow: {}", gofmt::float(seconds))),
        false => Err(format!("invalid duration seconds: {}", gofmt::float(seconds))),
    }
}

/// Truncates the first argument to a multiple of the second, after adding `bias` to its magnitude.
fn to_multiple(args: &[Value], bias: fn(i128) -> i128) -> Answer {
    let nanos = first(args);
    let step = i128::from(nanos_of(any(args, 1)).unwrap_or(0));
    if step <= 0 {
        return Ok(wrap(nanos));
    }
    let multiple = (i128::from(nanos).abs() + bias(step)) / step * step * i128::from(nanos.signum());
    Ok(wrap(i64::try_from(multiple).unwrap_or(if nanos < 0 { i64::MIN } else { i64::MAX })))
}
