//! Passes the requests of one run to its responder, and keeps the clock that its timers and HTTP requests share.
//!
//! The clock advances only while the guest waits. A live response advances it by at least a millisecond, so the recorded
//! durations determine the order of all events.

use std::collections::BTreeMap;
use std::task::Poll;
use std::time::Duration;

use barbless_package::grant::{Denial, Interface};
use barbless_package::run::external::{HttpRequest, Request, Response};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::{PendingResponse, Responder};

/// Requests that are sent at the same time. Each can buffer a whole response.
const CONCURRENT_MAX: usize = 6;

/// What a guest asks for.
#[derive(Debug)]
pub(crate) enum Message {
    Ask(Request, oneshot::Sender<Response>),
    Start(usize, HttpRequest),
    Cancel(usize),
    /// With the timeout in milliseconds. The reply is `None` when that has passed.
    Wait(u32, oneshot::Sender<Option<Wakeup>>),
}

/// A response that ends a wait.
#[derive(Debug)]
pub(crate) struct Wakeup {
    /// Since the start of the wait.
    pub(crate) elapsed_ms: u32,
    pub(crate) number: usize,
    /// Since the start of the request.
    pub(crate) duration_ms: u32,
    pub(crate) response: Response,
}

struct StartedRequest<'a> {
    number: usize,
    start_ms: u64,
    /// When a recorded response arrives.
    due_ms: u64,
    response: PendingResponse<'a>,
}

pub(crate) struct Dispatcher<'a> {
    responder: &'a dyn Responder,
    /// The imports that are not granted.
    denied: &'a BTreeMap<Interface, Denial>,
    now_ms: u64,
    /// Oldest first.
    started: Vec<StartedRequest<'a>>,
}

impl<'a> Dispatcher<'a> {
    pub(crate) fn new(responder: &'a dyn Responder, denied: &'a BTreeMap<Interface, Denial>) -> Self {
        Self { responder, denied, now_ms: 0, started: Vec::new() }
    }

    pub(crate) fn ask(&self, request: Request) -> PendingResponse<'a> {
        let denial = match request {
            Request::Http(_) => self.denied.get(&Interface::Http),
            Request::Crds
            | Request::Duration(..)
            | Request::Task
            | Request::RunState
            | Request::Job(_)
            | Request::BaseValue(_) => None,
            Request::Get(..) | Request::List(..) | Request::ApiVersions | Request::Kinds(_) => {
                self.denied.get(&Interface::Cluster)
            }
        };
        let responder = self.responder;
        Box::pin(async move {
            let Some(denial) = denial else { return responder.respond(&request).await };
            Response::Denied(responder.missing_grant(&request).unwrap_or_else(|| format!("{denial}; {}", denial.hint)))
        })
    }

    pub(crate) async fn start(&mut self, number: usize, request: HttpRequest) {
        let duration = request.duration();
        let mut response = self.ask(Request::Http(request));
        let mut due_ms = self.now_ms;
        if !self.responder.is_live() {
            // A record is in the order in which the requests started, and also has those that were cancelled.
            response = Box::pin(std::future::ready(response.await));
            if let Response::Duration(duration_ms) = self.responder.respond(&duration).await {
                due_ms += u64::from(duration_ms);
            }
        }
        self.started.push(StartedRequest { number, start_ms: self.now_ms, due_ms, response });
    }

    pub(crate) fn cancel(&mut self, number: usize) {
        self.started.retain(|it| it.number != number);
    }

    pub(crate) async fn wait(&mut self, timeout_ms: u32) -> Option<Wakeup> {
        let begun_ms = self.now_ms;
        let deadline_ms = begun_ms + u64::from(timeout_ms);
        let ended = match self.responder.is_live() {
            true => self.next_live(deadline_ms).await,
            false => self.next_recorded(deadline_ms).await,
        };
        let Some((index, response)) = ended else {
            self.now_ms = deadline_ms;
            return None;
        };
        let StartedRequest { number, start_ms, .. } = self.started.remove(index);
        let since = |time: u64| u32::try_from(self.now_ms - time).unwrap_or(u32::MAX);
        Some(Wakeup { elapsed_ms: since(begun_ms), number, duration_ms: since(start_ms), response })
    }

    /// Advances the clock to the next response, and returns it with the position of its request.
    async fn next_live(&mut self, deadline_ms: u64) -> Option<(usize, Response)> {
        let timeout_ms = Some(deadline_ms - self.now_ms).filter(|it| *it > 0)?;
        let begun = Instant::now();
        let first = std::future::poll_fn(|context| {
            for (index, request) in self.started.iter_mut().take(CONCURRENT_MAX).enumerate() {
                if let Poll::Ready(response) = request.response.as_mut().poll(context) {
                    return Poll::Ready((index, response));
                }
            }
            Poll::Pending
        });
        let ended = tokio::time::timeout(Duration::from_millis(timeout_ms), first).await.ok()?;
        self.now_ms += u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX).clamp(1, timeout_ms);
        Some(ended)
    }

    /// As [`Self::next_live`], without waiting.
    async fn next_recorded(&mut self, deadline_ms: u64) -> Option<(usize, Response)> {
        let first = self.started.iter_mut().enumerate().min_by_key(|(_, it)| it.due_ms);
        let (index, request) = first.filter(|(_, it)| it.due_ms <= deadline_ms)?;
        self.now_ms = self.now_ms.max(request.due_ms);
        Some((index, request.response.as_mut().await))
    }
}
