//! What all exported spans have in common.

/// Target of the spans that are exported. Those of libraries are not: nobody has checked their fields for secrets.
pub const SPANS: &str = "barbless::span";

/// Marks a span as failed. It gets the stable reason only, for a message may quote values.
pub(crate) fn fail(span: &tracing::Span, reason: &str) {
    span.record("otel.status_code", "error").record("error.type", reason);
}
