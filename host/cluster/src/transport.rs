//! The layers that a request passes before it reaches the Kubernetes client.

use std::sync::Arc;

use futures::future::BoxFuture;
use http::{Request, Response};
use kube::client::Body;

type Outcome = Result<Response<Body>, kube::Error>;

/// Sends requests from the caller's task. A `kube::Client` around another one would pass each request through a task
/// of its own. Cheap to clone.
#[derive(Clone)]
pub struct Transport {
    send: Arc<dyn Fn(Request<Body>) -> BoxFuture<'static, Outcome> + Send + Sync>,
    namespace: Arc<str>,
}

impl From<kube::Client> for Transport {
    fn from(client: kube::Client) -> Self {
        let namespace = client.default_namespace().into();
        let send = move |request| -> BoxFuture<'static, Outcome> {
            let client = client.clone();
            Box::pin(async move { client.send(request).await })
        };
        Self { send: Arc::new(send), namespace }
    }
}

impl Transport {
    /// A transport that gives each request to `layer`, together with this one.
    #[must_use]
    pub fn wrap<F>(&self, layer: impl Fn(Self, Request<Body>) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Outcome> + Send + 'static,
    {
        let inner = self.clone();
        let send = move |request| -> BoxFuture<'static, Outcome> { Box::pin(layer(inner.clone(), request)) };
        Self { send: Arc::new(send), namespace: Arc::clone(&self.namespace) }
    }

    /// The response, whatever its status.
    pub fn send(&self, request: Request<Body>) -> BoxFuture<'static, Outcome> {
        (self.send)(request)
    }

    pub(crate) fn default_namespace(&self) -> &str {
        &self.namespace
    }

    /// A client that sends through all layers.
    #[must_use]
    pub fn into_client(self) -> kube::Client {
        let namespace = self.namespace.to_string();
        kube::Client::new(tower::service_fn(move |request| self.send(request)), namespace)
    }
}

impl std::fmt::Debug for Transport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Transport").finish_non_exhaustive()
    }
}
