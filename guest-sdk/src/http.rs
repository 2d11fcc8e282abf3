//! Sends HTTP requests during a run. The grant must name the interface `http`, and both it and `package.yaml` must list the
//! host in `httpHosts`. Redirects are not followed.
//!
//! ```
//! # use barbless_sdk::{http::Request, testing::TestContext};
//! let url = "https://api.example.com/version";
//! let outcome = TestContext::builder().http("GET", url, 200, "1.2").run(|ctx| {
//!     let response = ctx.http(&Request::new("GET", url).header("accept", "text/plain"))?;
//!     assert_eq!((response.status, response.body.as_slice()), (200, b"1.2".as_slice()));
//!     Ok(())
//! });
//! outcome.expect_ok();
//! ```

use crate::Error;
use crate::bindings::external::barbless::hooks::http::HttpError;
pub use crate::bindings::external::barbless::hooks::http::{Request, Response};

impl Request {
    /// A request without headers or a body, with the default timeout.
    pub fn new(method: impl Into<String>, url: impl Into<String>) -> Self {
        Self { method: method.into(), url: url.into(), headers: Vec::new(), body: Vec::new(), timeout_ms: 0 }
    }

    /// Adds a header.
    #[must_use]
    pub fn header(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.headers.push((name.into(), value.into()));
        self
    }

    /// Sets the body.
    #[must_use]
    pub fn body(self, body: impl Into<Vec<u8>>) -> Self {
        Self { body: body.into(), ..self }
    }
}

impl From<HttpError> for Error {
    fn from(error: HttpError) -> Self {
        match error {
            HttpError::Denied(why) => Self::new("HttpDenied", why),
            HttpError::Failed(why) => Self::new("HttpFailed", why),
        }
    }
}
