//! Keeps out other web sites and other users of the machine, and sets the security headers.

use std::net::IpAddr;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::uri::Authority;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use barbless_engine::report::Report;
use barbless_inspect::query::encode_error;
use barbless_package::reason::Code;
use sha2::{Digest as _, Sha256};

const HEADERS: [(&str, &str); 6] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; \
         form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
    ),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "no-referrer"),
    ("cache-control", "no-store"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
];

pub(super) struct Guard {
    /// Of the `Authorization` header. Comparing digests does not reveal a common prefix by its time.
    digest: [u8; 32],
}

impl Guard {
    pub(super) fn new(token: &str) -> Self {
        Self { digest: Sha256::digest(format!("Bearer {token}")).into() }
    }

    fn refusal(&self, request: &Request) -> Option<(StatusCode, Report)> {
        let value = |name| request.headers().get(name).map(|it: &HeaderValue| it.to_str().unwrap_or_default());
        let host = value(header::HOST).unwrap_or_default();
        if !is_loopback(host) || value(header::ORIGIN).is_some_and(|it| it.strip_prefix("http://") != Some(host)) {
            let report = Report::new(
                Code::ForeignOrigin.as_str(),
                "the request is for another host, or comes from another site",
            );
            return Some((StatusCode::FORBIDDEN, report.hint("open the URL that barbless printed")));
        }
        let digest: [u8; 32] = Sha256::digest(value(header::AUTHORIZATION).unwrap_or_default()).into();
        (request.uri().path().starts_with("/api") && digest != self.digest).then(|| {
            let report = Report::new(Code::BadToken.as_str(), "the token is missing, or is from an earlier start");
            (StatusCode::UNAUTHORIZED, report.hint("open the URL that barbless printed"))
        })
    }
}

/// Any other name could be bound to this machine by its owner. The port may differ behind a tunnel.
fn is_loopback(host: &str) -> bool {
    host.parse::<Authority>().is_ok_and(|authority| {
        let name = authority.host().trim_matches(['[', ']']);
        !host.contains('@') && (name == "localhost" || name.parse::<IpAddr>().is_ok_and(|it| it.is_loopback()))
    })
}

pub(super) async fn check(State(guard): State<Arc<Guard>>, request: Request, next: Next) -> Response {
    let mut response = match guard.refusal(&request) {
        Some((status, report)) => (status, Json(encode_error(report).1)).into_response(),
        None => next.run(request).await,
    };
    for (name, value) in HEADERS {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}
