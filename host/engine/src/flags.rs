//! Value parsers for flags.

use std::time::Duration;

/// A Go duration such as `1m30s`, or a whole number of seconds.
pub fn duration(text: &str) -> Result<Duration, String> {
    barbless_compat::duration::parse_or_seconds(text)
        .ok_or_else(|| "expected a duration such as 500ms, 90s or 1m30s; the units are ms, s, m and h".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_those_of_go_or_seconds() {
        for (text, ms) in
            [("90", 90_000), ("0", 0), ("2m", 120_000), ("500ms", 500), ("1m30s", 90_000), ("1.5h", 5_400_000)]
        {
            assert_eq!(duration(text), Ok(Duration::from_millis(ms)), "{text}");
        }
        for text in ["", "ten", "1d", "-1s", "1m30", "99999999999999999999"] {
            assert!(duration(text).is_err(), "{text}");
        }
    }
}
