//! Durations in the syntax of Go's [`time.ParseDuration`](https://pkg.go.dev/time#ParseDuration): `1h30m`, `1.5h`, `300ms`.

use std::time::Duration;

const SECOND: u64 = 1_000_000_000;

/// Parses a duration that is not negative. Unlike in Go, it may exceed 292 years.
pub fn parse(text: &str) -> Option<Duration> {
    let nanos = unsigned_nanos(text.strip_prefix('+').unwrap_or(text))?;
    (nanos <= Duration::MAX.as_nanos()).then(|| Duration::from_nanos_u128(nanos))
}

/// Like [`parse`], but also accepts a whole number without a unit as seconds.
pub fn parse_or_seconds(text: &str) -> Option<Duration> {
    text.parse().map(Duration::from_secs).ok().or_else(|| parse(text))
}

/// Parses a `time.Duration`: signed nanoseconds that fit in 64 bits.
pub fn parse_nanos(text: &str) -> Option<i64> {
    let magnitude = i128::try_from(unsigned_nanos(text.strip_prefix(['+', '-']).unwrap_or(text))?).ok()?;
    i64::try_from(if text.starts_with('-') { -magnitude } else { magnitude }).ok()
}

fn unsigned_nanos(mut rest: &str) -> Option<u128> {
    if rest == "0" {
        return Some(0);
    }
    let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
    let mut nanos = 0_u128;
    loop {
        let (number, tail) = rest.split_at(rest.find(|c| !is_numeric(c))?);
        let (unit, tail) = tail.split_at(tail.find(is_numeric).unwrap_or(tail.len()));
        let scale = match unit {
            "ns" => 1,
            "us" | "µs" | "μs" => 1_000,
            "ms" => 1_000_000,
            "s" => SECOND,
            "m" => 60 * SECOND,
            "h" => 3_600 * SECOND,
            _ => return None,
        };
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        if (whole.is_empty() && fraction.is_empty()) || fraction.contains('.') {
            return None;
        }
        let whole: u128 = if whole.is_empty() { 0 } else { whole.parse().ok()? };
        // Go ignores the digits of a fraction beyond 63 bits, scales it in floating point, and truncates.
        let (mut numerator, mut denominator) = (0_i64, 1.0);
        for digit in fraction.bytes() {
            let Some(next) = numerator.checked_mul(10).and_then(|n| n.checked_add((digit - b'0').into())) else {
                break;
            };
            (numerator, denominator) = (next, denominator * 10.0);
        }
        let part = numerator as f64 * (scale as f64 / denominator);
        nanos = nanos.checked_add(whole.checked_mul(scale.into())?)?.checked_add(part as u128)?;
        if tail.is_empty() {
            return Some(nanos);
        }
        rest = tail;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_parse_as_in_go() {
        for (text, nanos) in [
            ("0", 0),
            ("-0", 0),
            ("+1m30s", 90_000_000_000),
            ("-1.5h", -5_400_000_000_000),
            (".5s1.ms", 501_000_000),
            ("1us2µs3μs4ns", 6_004),
            ("1.001s", 1_001_000_000),
            ("0.3333333333333333333h", 1_200_000_000_000),
            ("-9223372036854775808ns", i64::MIN),
        ] {
            assert_eq!(parse_nanos(text), Some(nanos), "{text}");
        }
        for text in ["", "+", "5", "s", ".s", "1.2.3s", "1d", "1 s", "1s2", "+-1s", "9223372036854775808ns"] {
            assert_eq!(parse_nanos(text), None, "{text}");
        }
    }

    #[test]
    fn unsigned_durations_may_be_longer_but_not_negative() {
        assert_eq!(parse("9999999h"), Some(Duration::from_secs(9_999_999 * 3_600)));
        assert_eq!([parse("-1s"), parse("90"), parse("99999999999999999999s")], [None; 3]);
        assert_eq!(["90", "1m30s"].map(parse_or_seconds), [Some(Duration::from_secs(90)); 2]);
    }
}
