//! When a request to a registry is repeated, and when the registry is left alone.

use std::time::Duration;

use jiff::Timestamp;

/// The waits before the second and the third attempt, unless the registry names one.
const WAITS: [Duration; 2] = [Duration::from_millis(200), Duration::from_secs(1)];
/// A longer wait fails the request.
const WAIT_MAX: Duration = Duration::from_secs(5);
const PAUSE_DEFAULT: Duration = Duration::from_secs(30);
const PAUSE_MAX: Duration = Duration::from_secs(3600);

/// What follows a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// The response is the result.
    Finish,
    /// Repeat the request after this time.
    Retry(Duration),
    /// Fail, and send no request for this time.
    Pause(Duration),
}

/// `retry_after` is the header, or empty. `retries` counts those made so far.
#[must_use]
pub fn next(status: u16, retry_after: &str, retries: usize, now: Timestamp) -> Next {
    if !matches!(status, 429 | 502..=504) {
        return Next::Finish;
    }
    let until_date = || Some(jiff::fmt::rfc2822::parse(retry_after).ok()?.timestamp().duration_since(now));
    let seconds = retry_after.parse().ok().map(Duration::from_secs);
    let asked = seconds.or_else(|| Some(until_date()?.try_into().unwrap_or_default()));
    match (WAITS.get(retries), asked) {
        (Some(wait), asked) if asked.is_none_or(|it| it <= WAIT_MAX) => Next::Retry(asked.unwrap_or(*wait)),
        (_, Some(asked)) => Next::Pause(asked.clamp(WAIT_MAX, PAUSE_MAX)),
        _ if status == 429 => Next::Pause(PAUSE_DEFAULT),
        _ => Next::Finish,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_waits_are_retried_and_long_ones_pause() {
        let (now, seconds) = ("2026-01-01T00:00:00Z".parse().unwrap(), Duration::from_secs);
        for (status, header, retries, expected) in [
            (200, "1", 0, Next::Finish),
            (500, "", 0, Next::Finish),
            (503, "", 1, Next::Retry(seconds(1))),
            (503, "", 2, Next::Finish),
            (503, "60", 0, Next::Pause(seconds(60))),
            (429, "5", 0, Next::Retry(seconds(5))),
            (429, "0", 2, Next::Pause(seconds(5))),
            (429, "soon", 2, Next::Pause(seconds(30))),
            (429, "99999999999", 0, Next::Pause(seconds(3600))),
            (429, "Thu, 01 Jan 2026 00:02:00 GMT", 0, Next::Pause(seconds(120))),
            (429, "Wed, 31 Dec 2025 00:00:00 GMT", 0, Next::Retry(seconds(0))),
        ] {
            assert_eq!(next(status, header, retries, now), expected, "{status} {header} {retries}");
        }
    }
}
