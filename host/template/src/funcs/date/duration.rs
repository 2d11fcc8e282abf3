//! Durations: printing, rounding, and their methods.

use crate::value::Value;

pub(super) const SECOND: i64 = 1_000_000_000;
pub(super) const MINUTE: i64 = 60 * SECOND;
pub(super) const HOUR: i64 = 60 * MINUTE;

/// Converts the whole units and the rest separately, as Go does, which decides the last digit.
pub(super) fn in_units(nanos: i64, unit: i64) -> f64 {
    (nanos / unit) as f64 + (nanos % unit) as f64 / unit as f64
}

/// `time.Duration.String`.
pub(crate) fn duration_text(nanos: i64) -> String {
    let sign = if nanos < 0 { "-" } else { "" };
    let total = nanos.unsigned_abs();
    let decimal = |value: u64, unit: u64| {
        let (whole, part) = (value / unit, value % unit);
        let width = unit.to_string().len() - 1;
        let fraction = format!("{part:0width$}");
        let fraction = fraction.trim_end_matches('0');
        if part == 0 { whole.to_string() } else { format!("{whole}.{fraction}") }
    };
    if total == 0 {
        return "0s".into();
    }
    if total < 1_000 {
        return format!("{sign}{total}ns");
    }
    if total < 1_000_000 {
        return format!("{sign}{}µs", decimal(total, 1_000));
    }
    if total < 1_000_000_000 {
        return format!("{sign}{}ms", decimal(total, 1_000_000));
    }
    let minutes = total / 60_000_000_000;
    let seconds = decimal(total % 60_000_000_000, 1_000_000_000);
    match (minutes / 60, minutes % 60) {
        (0, 0) => format!("{sign}{seconds}s"),
        (0, m) => format!("{sign}{m}m{seconds}s"),
        (h, m) => format!("{sign}{h}h{m}m{seconds}s"),
    }
}

pub(crate) fn duration_method(nanos: i64, name: &str) -> Option<Value> {
    let per = |unit: i64| Some(Value::Float(in_units(nanos, unit)));
    match name {
        "Hours" => per(HOUR),
        "Minutes" => per(MINUTE),
        "Seconds" => per(SECOND),
        "Milliseconds" => Some(Value::Int64(nanos / 1_000_000)),
        "Microseconds" => Some(Value::Int64(nanos / 1_000)),
        "Nanoseconds" => Some(Value::Int64(nanos)),
        "String" => Some(Value::str(duration_text(nanos))),
        _ => None,
    }
}

/// sprig's `durationRound`: the largest unit only.
pub(super) fn rounded(nanos: i64) -> String {
    let sign = if nanos < 0 { "-" } else { "" };
    let seconds = nanos.unsigned_abs() / 1_000_000_000;
    const UNITS: &[(u64, &str)] =
        &[(31_536_000, "y"), (2_592_000, "mo"), (86_400, "d"), (3_600, "h"), (60, "m"), (1, "s")];
    for (length, unit) in UNITS {
        if seconds > *length {
            return format!("{sign}{}{unit}", seconds / length);
        }
    }
    "0s".into()
}
