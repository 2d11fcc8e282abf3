//! Flags and value parsers that several commands share.

use std::time::Duration;

use barbless_package::limits::LimitOverrides;

// No doc comment: clap would make it the description of the commands that include this.
#[derive(Debug, Clone, Default, PartialEq, Eq, clap::Args)]
pub struct Limits {
    /// Set a limit of hooks or their compiler, such as `memory=256Mi` or `cpuTime=30s`. The error of an exceeded limit
    /// names its key.
    #[arg(long, env = "BARBLESS_LIMITS", value_name = "KEY=VALUE", value_delimiter = ',', value_parser = limit)]
    limit: Vec<LimitOverrides>,
}

impl Limits {
    /// The limits that were set.
    #[must_use]
    pub fn overrides(&self) -> LimitOverrides {
        LimitOverrides::merged(&self.limit)
    }
}

fn limit(text: &str) -> Result<LimitOverrides, String> {
    match text.trim().split_once('=') {
        Some((key, value)) => LimitOverrides::parse(key, value),
        None if text.trim().is_empty() => Ok(LimitOverrides::default()),
        None => Err("expected KEY=VALUE, such as memory=256Mi".to_owned()),
    }
}

/// A Go duration such as `1m30s`, or a whole number of seconds.
pub fn duration(text: &str) -> Result<Duration, String> {
    barbless_goformats::duration::parse_or_seconds(text)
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
