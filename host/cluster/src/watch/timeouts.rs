//! A client for watches whose requests are not waited for without end.
//!
//! An API server, or something on the way to it, may accept a request and never answer. A list then has to be there as a
//! whole within a time; a watch has to begin within one, and ends by itself once the API server was to end it: the
//! watcher sees to that. The client of a kubeconfig notices a dead connection much earlier.

use std::time::Duration;

use barbless_package::reason::Code;
use futures::StreamExt as _;
use http::{Request, Response};
use http_body_util::{BodyExt as _, BodyStream, Full, StreamBody};
use kube::client::Body;

use super::memory::{Content, WatchMeter};
use crate::Transport;
use crate::limits::{REQUEST_WAIT, WATCH_ANSWER_WAIT};
use crate::retry::is_watch;

/// How long answers are waited for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WatchTimeouts {
    /// For a page of a list, all of it.
    pub(crate) list: Duration,
    /// For a watch to begin.
    pub(crate) watch: Duration,
}

impl Default for WatchTimeouts {
    fn default() -> Self {
        Self { list: REQUEST_WAIT, watch: WATCH_ANSWER_WAIT }
    }
}

/// The API server has not answered.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the API server has not responded to a {what} for {} s", .waited.as_secs())]
pub(crate) struct Unanswered {
    what: &'static str,
    waited: Duration,
}

impl Unanswered {
    /// Stable reason in PascalCase.
    pub(crate) const REASON: &'static str = Code::ApiTimedOut.as_str();

    /// What an error is about in the end, if it is this.
    pub(crate) fn behind<'a>(mut error: &'a (dyn std::error::Error + 'static)) -> Option<&'a Self> {
        loop {
            if let Some(found) = error.downcast_ref() {
                return Some(found);
            }
            error = error.source()?;
        }
    }
}

/// The same client, for lists and watches. It also passes each response to the [`WatchMeter`] of the caller.
pub(crate) fn patient(inner: Transport, patience: WatchTimeouts) -> kube::Client {
    let namespace = inner.default_namespace().to_owned();
    let service = tower::service_fn(move |request: Request<Body>| {
        let client = inner.clone();
        async move {
            let is_watch = is_watch(&request);
            let (what, waited) = if is_watch { ("watch", patience.watch) } else { ("list", patience.list) };
            let is_single = is_watch || request.uri().query().unwrap_or_default().split('&').any(|it| it == "limit=1");
            let meter =
                WatchMeter::for_request(if is_single { Content::SingleObjects } else { Content::SeveralObjects });
            let answer = async {
                let (parts, body) = client.send(request).await?.into_parts();
                let body = StreamBody::new(BodyStream::new(body).map(move |frame| {
                    let frame = frame?;
                    if let Some((meter, text)) = meter.as_ref().zip(frame.data_ref()) {
                        meter.count(text).map_err(|excess| kube::Error::Service(Box::new(excess)))?;
                    }
                    Ok::<_, kube::Error>(frame)
                }));
                let body = match is_watch {
                    true => body.boxed_unsync(),
                    // A list is read as a whole in any case.
                    false => {
                        let text = http_body_util::BodyExt::collect(body).await?.to_bytes();
                        Full::new(text).map_err(|never| match never {}).boxed_unsync()
                    }
                };
                Ok::<_, kube::Error>(Response::from_parts(parts, body))
            };
            match tokio::time::timeout(waited, answer).await {
                Ok(answer) => answer.map_err(|error: kube::Error| Box::new(error) as tower::BoxError),
                Err(_elapsed) => Err(Box::new(Unanswered { what, waited }) as tower::BoxError),
            }
        }
    });
    kube::Client::new(service, namespace)
}
