//! Internal. Tells the failures of the API server from those of the work that it was asked for.

use crate::reason::Code;

/// Whether a request got no response, so that the state of its object is unknown.
#[must_use]
pub fn is_silence(reason: &str) -> bool {
    matches!(Code::parse(reason), Some(Code::ApiTimedOut | Code::ApiUnreachable))
}

/// Whether a command has ended without a result. `TimedOut` is from its own timer: unlike the reconciler's deadline, that does not
/// read the objects, and it also expires during a stall or a failover.
#[must_use]
pub fn is_inconclusive(reason: &str) -> bool {
    is_silence(reason) || Code::parse(reason) == Some(Code::TimedOut)
}

/// Whether the same request is expected to succeed once the API server has recovered.
#[must_use]
pub fn is_outage(reason: &str) -> bool {
    is_silence(reason)
        || matches!(Code::parse(reason), Some(Code::ServiceUnavailable | Code::InternalError))
        || matches!(reason, "Timeout" | "TooManyRequests")
}
