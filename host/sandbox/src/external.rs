//! Carries the requests of `cluster` and `http` out of the store, within their limits, and records the responses.

use std::pin::Pin;
use std::sync::LazyLock;

use barbless_package::json::memory_of;
use barbless_package::limits::Limit;
use barbless_package::run::external::{
    CLUSTER_REQUESTS, Exchange, HTTP_REQUESTS, HttpRequest, RECORDED_BYTES, REQUEST_BYTES, Request, Response,
};
use barbless_package::run::{LogLevel, Sum};
use tokio::sync::{mpsc, oneshot};

use self::dispatcher::{Message, Wakeup};
use crate::outcome::Stop;
use crate::state::State;

pub(crate) mod dispatcher;

static UNAVAILABLE: LazyLock<Response> =
    LazyLock::new(|| Response::Failed("requests can be made only while a hook runs".to_owned()));

/// A response that is on its way.
pub type PendingResponse<'a> = Pin<Box<dyn Future<Output = Response> + Send + 'a>>;

/// Answers the requests of one run: the cluster and the network, a record, or a test case.
pub trait Responder: Sync {
    /// Answers one request. It must check the grant.
    fn respond<'a>(&'a self, request: &'a Request) -> PendingResponse<'a>;

    /// All that must be granted for a request whose interface is not, if that is more than the interface.
    fn missing_grant(&self, _request: &Request) -> Option<String> {
        None
    }

    /// Whether it reaches the network, so that timers and requests take real time.
    fn is_live(&self) -> bool {
        false
    }
}

/// Answers from the exchanges of an earlier run.
#[derive(Debug, Default)]
pub struct Recorded(std::sync::Mutex<Vec<Exchange>>);

impl From<Vec<Exchange>> for Recorded {
    fn from(exchanges: Vec<Exchange>) -> Self {
        Self(exchanges.into())
    }
}

impl Responder for Recorded {
    fn respond<'a>(&'a self, request: &'a Request) -> PendingResponse<'a> {
        let mut recorded = self.0.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        Box::pin(std::future::ready(barbless_package::run::external::replay(&mut recorded, request)))
    }
}

/// The requests of one run.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    /// Absent outside a run.
    pub(crate) outbox: Option<mpsc::Sender<Message>>,
    pub(crate) exchanges: Vec<Exchange>,
    bytes: usize,
}

impl State {
    /// Waits for the response. Outside a run, that is an error which the guest can handle.
    pub(crate) async fn request(&mut self, request: Request) -> Result<&Response, Stop> {
        self.count()?;
        let Some(outbox) = self.requests.outbox.clone() else { return Ok(&UNAVAILABLE) };
        self.requests.admit(&request)?;
        let (sender, receiver) = oneshot::channel();
        // If the run has ended, the receiver says so.
        let _ = outbox.send(Message::Ask(request.clone(), sender)).await;
        let response = self.accept(receiver.await.unwrap_or_else(|_| UNAVAILABLE.clone()));
        if let Some(wait) = self.memory.wait_for_documents() {
            wait.await;
        }
        Ok(&self.requests.exchanges.push_mut(Exchange { request, response }).response)
    }

    /// Returns the position of its exchange, which is followed by that of its duration.
    pub(crate) async fn start_request(&mut self, http: HttpRequest) -> Result<usize, Stop> {
        self.run("event-loop.start")?;
        let request = Request::Http(http.clone());
        self.requests.admit(&request)?;
        self.requests.bytes += http.method.len() + http.url.len();
        let number = self.requests.exchanges.len();
        self.requests.exchanges.extend([
            Exchange { request, response: Response::Failed("the request was cancelled".to_owned()) },
            Exchange { request: http.duration(), response: Response::Duration(u32::MAX) },
        ]);
        self.requests.send(Message::Start(number, http)).await;
        Ok(number)
    }

    /// Returns the elapsed milliseconds, and the request that has ended. Outside a run, it returns at once.
    pub(crate) async fn wait_for_response(&mut self, timeout_ms: u32) -> Result<(u32, Option<usize>), Stop> {
        self.count()?;
        let (sender, receiver) = oneshot::channel();
        self.requests.send(Message::Wait(timeout_ms, sender)).await;
        let Ok(Some(Wakeup { elapsed_ms, number, duration_ms, response })) = receiver.await else {
            return Ok((timeout_ms, None));
        };
        let responses = [self.accept(response), Response::Duration(duration_ms)];
        for (exchange, response) in self.requests.exchanges.iter_mut().skip(number).zip(responses) {
            exchange.response = response;
        }
        Ok((elapsed_ms, Some(number)))
    }

    pub(crate) async fn finish_request(&mut self, number: usize) -> Result<Response, Stop> {
        self.count()?;
        self.requests.send(Message::Cancel(number)).await;
        let response = self.requests.exchanges.get(number).map(|it| it.response.clone());
        response.ok_or_else(|| Stop::Denied("unknown request".to_owned()))
    }

    /// Counts a response towards the limit of the run.
    fn accept(&mut self, mut response: Response) -> Response {
        if self.requests.bytes + Sum::of(&response).bytes > RECORDED_BYTES {
            response = Response::Failed(format!("the responses of this run exceed {} MiB", RECORDED_BYTES >> 20));
        }
        if let Response::Objects(documents) | Response::Values(documents) = &response {
            // A smaller response may still fit afterwards.
            let mut budget = self.memory.responses.clone();
            match budget.spend(documents.iter().map(memory_of).sum()) {
                Ok(()) => self.memory.responses = budget,
                Err(exceeded) => {
                    let key = Limit::ResponseMemory;
                    let limit = exceeded.limit as u64;
                    let why = format!("the responses of this run need more memory than {key}, {}", key.format(limit));
                    response = Response::Failed(why);
                }
            }
        }
        self.requests.bytes += Sum::of(&response).bytes;
        // Many hooks take any error for absence, so a missing grant would go unnoticed.
        if let Response::Denied(why) = &response {
            self.log.write(LogLevel::Warn, &format!("request denied: {why}"), &[]);
        }
        response
    }
}

/// Why a response has no result.
pub(crate) fn refusal(response: &Response) -> String {
    match response {
        Response::Denied(why) | Response::Failed(why) | Response::KindNotServed(why) => why.clone(),
        _ => "the response does not belong to the request".to_owned(),
    }
}

impl Requests {
    /// The message is dropped outside a run, and if the run has ended.
    async fn send(&self, message: Message) {
        if let Some(outbox) = &self.outbox {
            let _ = outbox.send(message).await;
        }
    }

    fn admit(&mut self, request: &Request) -> Result<(), Stop> {
        let is_http = |request: &Request| matches!(request, Request::Http(_));
        let (most, what) = if is_http(request) { (HTTP_REQUESTS, "HTTP") } else { (CLUSTER_REQUESTS, "cluster") };
        let sent = self.exchanges.iter().filter(|it| !matches!(it.request, Request::Duration(..)));
        if sent.filter(|it| is_http(&it.request) == is_http(request)).count() >= most {
            return Err(Stop::BadOutput(format!("more than {most} {what} requests")));
        }
        let bytes = Sum::of(request).bytes;
        // A body is recorded in base64.
        let encoding = if let Request::Http(http) = request { http.body.len() / 3 } else { 0 };
        if bytes - encoding > REQUEST_BYTES {
            return Err(Stop::BadOutput(format!("a {what} request exceeds {} MiB", REQUEST_BYTES >> 20)));
        }
        self.bytes += bytes;
        if self.bytes > RECORDED_BYTES {
            return Err(Stop::BadOutput(format!("requests and responses exceed {} MiB", RECORDED_BYTES >> 20)));
        }
        Ok(())
    }
}
