//! Makes the ConfigMaps of a history look too large for the operator's bounds on live objects and on watches.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::Request;
use axum::http::{Method, header};
use futures::TryStreamExt as _;
use tokio::time::Instant;
use tower::ServiceExt as _;

/// Maps that take more than 512 MiB once they are parsed.
const MAPS: usize = 800_000;
/// How the data of the rendered ConfigMap and of the watched one starts.
const MARKS: [&str; 2] = [r#""data":{"state""#, r#""data":{"number""#];

#[derive(Clone, Default)]
pub(super) struct ObjectInflator {
    until: Arc<Mutex<Option<Instant>>>,
}

impl ObjectInflator {
    pub(super) fn inflate_for(&self, duration: Duration) {
        *self.until.lock().unwrap() = Some(Instant::now() + duration);
    }

    pub(super) fn is_active(&self) -> bool {
        !self.time_left().is_zero()
    }

    pub(super) fn time_left(&self) -> Duration {
        self.until.lock().unwrap().map_or(Duration::ZERO, |it| it.saturating_duration_since(Instant::now()))
    }

    /// Changes the responses to reads and watches. The stored objects stay small.
    pub(super) fn wrap(&self, api: axum::Router) -> axum::Router {
        let inflator = self.clone();
        axum::Router::new().fallback(move |request: Request| async move {
            let is_read = request.method() == Method::GET && request.uri().path().contains("/configmaps");
            let mut response = api.oneshot(request).await.unwrap();
            if !is_read {
                return response;
            }
            response.headers_mut().remove(header::CONTENT_LENGTH);
            response.map(|body| Body::from_stream(body.into_data_stream().map_ok(move |it| inflator.inflate(it))))
        })
    }

    fn inflate(&self, text: Bytes) -> Bytes {
        if !self.is_active() {
            return text;
        }
        let padding = format!(r#""padding":[{}0],"#, r#"{"":0},"#.repeat(MAPS));
        let text = String::from_utf8(text.to_vec()).unwrap();
        MARKS.iter().fold(text, |text, mark| text.replace(mark, &format!("{padding}{mark}"))).into()
    }
}
