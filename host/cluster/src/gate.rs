//! What the requests of an operator pass on their way out: a bound on how many are sent at once, the fence of its
//! leadership, and the identity of an application.

use std::sync::Arc;

use barbless_package::reason::Code;
use http::{HeaderValue, Method, Request, Response, StatusCode};
use kube::client::Body;
use serde_json::json;
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;
use tower::BoxError;

use crate::crd::{GROUP, VERSION};
use crate::limits::{IN_FLIGHT, IN_FLIGHT_COUNTS};
use crate::{Cluster, Transport};

#[cfg(test)]
mod tests;

/// Until when this process may write. It closes by itself, so that a process that was frozen finds it closed when it
/// wakes. A clone is the same fence; a new one is closed.
#[derive(Debug, Clone, Default)]
pub struct Fence(watch::Sender<Option<Instant>>);

impl Fence {
    /// Lets writes pass until this moment.
    pub fn open_until(&self, moment: Instant) {
        self.0.send_replace(Some(moment));
    }

    /// Lets no more writes pass, and breaks off those that are under way.
    pub fn close(&self) {
        self.0.send_replace(None);
    }

    /// Whether writes pass now.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.0.borrow().is_some_and(|until| Instant::now() < until)
    }

    /// Waits until writes do not pass.
    pub async fn closed(&self) {
        let mut changes = self.0.subscribe();
        loop {
            let Some(until) = changes.borrow_and_update().filter(|until| Instant::now() < *until) else { return };
            // Either way it is looked at again.
            let _ = tokio::time::timeout_at(until, changes.changed()).await;
        }
    }
}

impl Cluster {
    /// A connection for the work of a leader: it writes only while the fence is open, and sends a bounded number of requests
    /// at once. A write that does not pass fails with the reason `NotLeader`.
    #[must_use]
    pub fn fenced(&self, fence: &Fence) -> Self {
        let (fence, seats) = (fence.clone(), Arc::new(Semaphore::new(IN_FLIGHT)));
        let transport = self.inner.plain.wrap(move |client, request| {
            let (fence, seats) = (fence.clone(), Arc::clone(&seats));
            async move {
                let seat = seats.acquire().await.map_err(service_error)?;
                let mut answer = std::pin::pin!(through(&client, &fence, request));
                if let Ok(answer) = tokio::time::timeout(IN_FLIGHT_COUNTS, &mut answer).await {
                    return answer;
                }
                drop(seat);
                answer.await
            }
        });
        Self { record_key: self.record_key.clone(), ..Self::new(transport) }
    }

    /// A connection that impersonates a ServiceAccount. What the host writes about an application, which is its
    /// `Application` or `Module` and Events, it still writes as itself.
    #[must_use]
    pub fn as_service_account(&self, namespace: &str, name: &str) -> Self {
        let user = format!("system:serviceaccount:{namespace}:{name}");
        // No package can name these kinds. It can name Events, so those of the host go by `host`.
        let own = [
            format!("/apis/{GROUP}/{VERSION}/namespaces/{namespace}/applications/"),
            format!("/apis/{GROUP}/{VERSION}/modules/"),
        ];
        let transport = self.inner.plain.wrap(move |client, mut request| {
            let is_own = own.iter().any(|path| request.uri().path().starts_with(path));
            let user = (!is_own).then(|| HeaderValue::from_str(&user));
            async move {
                if let Some(user) = user {
                    request.headers_mut().insert("impersonate-user", user.map_err(service_error)?);
                }
                client.send(request).await
            }
        });
        let host = Some(Arc::new(self.clone()));
        Self { host, record_key: self.record_key.clone(), ..Self::new(transport) }
    }
}

fn service_error(error: impl Into<BoxError>) -> kube::Error {
    kube::Error::Service(error.into())
}

async fn through(client: &Transport, fence: &Fence, request: Request<Body>) -> Result<Response<Body>, kube::Error> {
    let writes = request.method() != Method::GET;
    tokio::select! {
        biased;
        () = fence.closed(), if writes => {
            let status = json!({
                "apiVersion": "v1", "kind": "Status", "status": "Failure", "code": 403,
                "reason": Code::NotLeader.as_str(), "message": "this process does not hold the Lease",
            });
            let body = Body::from(status.to_string().into_bytes());
            Response::builder().status(StatusCode::FORBIDDEN).body(body).map_err(service_error)
        }
        answer = client.send(request) => answer,
    }
}
