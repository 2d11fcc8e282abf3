//! Tells the failures of the API server from those of the work that it was asked for.

use crate::reason::Code;

/// Whether a request got no response or was throttled. That says nothing about a release, so it is no reason to undo one.
#[must_use]
pub fn is_unserved(reason: &str) -> bool {
    matches!(Code::parse(reason), Some(Code::ApiTimedOut | Code::ApiUnreachable)) || reason == "TooManyRequests"
}

/// Whether a command has ended without a result. `TimedOut` is from its own timer: unlike the reconciler's deadline, that does not
/// read the objects, and it also expires during a stall or a failover.
#[must_use]
pub fn is_inconclusive(reason: &str) -> bool {
    is_unserved(reason) || Code::parse(reason) == Some(Code::TimedOut)
}

/// Whether the same request is expected to succeed once the API server has recovered.
#[must_use]
pub fn is_outage(reason: &str) -> bool {
    is_unserved(reason)
        || matches!(Code::parse(reason), Some(Code::ServiceUnavailable | Code::InternalError))
        || reason == "Timeout"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_failure_of_the_release_is_conclusive() {
        for (reason, expected) in [
            ("TooManyRequests", true),
            ("ApiTimedOut", true),
            ("TimedOut", true),
            ("HelmHookFailed", false),
            ("Invalid", false),
        ] {
            assert_eq!(is_inconclusive(reason), expected, "{reason}");
        }
    }
}
