//! Answers a request to a webhook of a module, beside its loop and its queues.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use barbless_package::failure::Failure;
use barbless_package::hook::HookDeclaration;
use barbless_package::hook::webhook::conversion::Chain;
use barbless_package::hook::webhook::registration::Route;
use barbless_package::hook::webhook::response::Response;
use barbless_package::hook::webhook::{AdmissionBinding, Reply, Review, WebhookKind};
use barbless_package::limits::{CONVERSION_TIMEOUT, WEBHOOK_REQUEST_NODES, WEBHOOK_REQUESTS, WEBHOOK_RUNS};
use barbless_package::reason::Code;
use serde_json::Value;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};

use super::run::Call;
use super::{Webhooks, interception};
use crate::nodes::Nodes;
use crate::process::blocking;

pub(crate) struct ConcurrencyLimiter {
    waiting: Semaphore,
    working: Arc<Semaphore>,
}

impl Default for ConcurrencyLimiter {
    fn default() -> Self {
        Self {
            waiting: Semaphore::new(WEBHOOK_REQUESTS - WEBHOOK_RUNS),
            working: Arc::new(Semaphore::new(WEBHOOK_RUNS)),
        }
    }
}

impl ConcurrencyLimiter {
    /// Waits for a turn, and only then parses the request.
    async fn enter(&self, body: Bytes, deadline: Instant) -> Result<(Value, OwnedSemaphorePermit), Failure> {
        let overloaded =
            || Code::WebhookOverloaded.failure("too many requests wait for its webhooks").hint("try again");
        let waiting = self.waiting.try_acquire().map_err(|_| overloaded())?;
        let Ok(Ok(turn)) = timeout_at(deadline, Arc::clone(&self.working).acquire_owned()).await else {
            return Err(overloaded());
        };
        drop(waiting);
        blocking(move || Ok((parse(&body)?, turn))).await
    }
}

fn parse(body: &[u8]) -> Result<Value, Failure> {
    let malformed = |error: serde_json::Error| Code::BadReview.failure(error.to_string());
    let Nodes(nodes) = serde_json::from_slice(body).map_err(malformed)?;
    if nodes > WEBHOOK_REQUEST_NODES {
        let message = format!("the request has more than {WEBHOOK_REQUEST_NODES} JSON values");
        return Err(Code::ReviewTooLarge.failure(message).hint("send smaller objects, or list in pages"));
    }
    let mut review: Value = serde_json::from_slice(body).map_err(malformed)?;
    Ok(review.get_mut("request").map(Value::take).unwrap_or_default())
}

impl Webhooks {
    /// Answers an AdmissionReview or a ConversionReview; nothing while no package is in force.
    pub(crate) async fn review(&self, route: &Route, body: Bytes) -> Option<Response> {
        let package = self.runner.packages.current().ok()?;
        // An answer with a reason beats the time-out of the API server.
        let call =
            |timeout: Duration| Call { webhooks: self, package: &package, deadline: Instant::now() + timeout * 4 / 5 };
        if route.kind == WebhookKind::Conversion {
            let converted = call(CONVERSION_TIMEOUT).convert(&route.name, body).await;
            return Some(converted.map_or_else(Response::Unconverted, Response::Converted));
        }
        let found = package.hooks.iter().find_map(|hook| {
            let (_, binding) =
                hook.declaration.admissions().find(|(kind, it)| *kind == route.kind && it.name == route.name)?;
            Some((&hook.declaration, binding))
        });
        let Some((hook, binding)) = found else { return Some(Response::Skipped) };
        let admitted =
            call(Duration::from_secs(binding.timeout_seconds.into())).admit(hook, route.kind, binding, body).await;
        Some(admitted.unwrap_or_else(if binding.ignore_failure { Response::Ignored } else { Response::Failed }))
    }
}

impl Call<'_> {
    async fn admit(
        &self,
        hook: &HookDeclaration,
        kind: WebhookKind,
        binding: &AdmissionBinding,
        body: Bytes,
    ) -> Result<Response, Failure> {
        let (request, _turn) = self.webhooks.admissions.enter(body, self.deadline).await?;
        let asked = &request["resource"];
        let resource =
            binding.resources().find(|(group, plural)| asked["group"] == *group && asked["resource"] == *plural);
        let Some(resource) = resource else { return Ok(Response::Skipped) };
        if !interception(self.webhooks, self.package, kind, resource).await?.is_ok_and(|it| it.covers(&request)) {
            return Ok(Response::Skipped);
        }
        if !self.webhooks.runner.packages.has_valid_values() {
            return Err(Code::SettingsInvalid.failure("the module has no valid settings").hint("see its ModuleConfig"));
        }
        let review = Arc::new(Review { kind, binding: binding.name.clone(), request });
        let reply = Box::pin(self.run(&hook.name, Arc::clone(&review))).await?;
        Ok(Response::of(reply, &review.request["object"]))
    }

    async fn convert(&self, crd_name: &str, body: Bytes) -> Result<Vec<Value>, Failure> {
        let (request, _turn) = self.webhooks.conversions.enter(body, self.deadline).await?;
        let mut chain = Chain::new(self.package.hooks.iter().map(|hook| &hook.declaration), crd_name, request)?;
        while let Some((hook, review)) = chain.ask() {
            let Reply::Converted(objects) = Box::pin(self.run(hook, Arc::new(review))).await? else {
                return Err(Code::InternalError.failure("the sandbox accepted a response of the wrong type"));
            };
            chain.answered(objects)?;
        }
        Ok(chain.into_objects())
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn few_requests_work_more_wait_and_the_rest_is_refused_at_once() {
        let (turnstile, deadline) = (ConcurrencyLimiter::default(), Instant::now() + Duration::from_secs(8));
        let enter = || Box::pin(turnstile.enter(Bytes::from_static(b"{}"), deadline));
        let mut working = futures::future::try_join_all((0..WEBHOOK_RUNS).map(|_| enter())).await.unwrap();
        let mut waiting = Vec::from_iter((WEBHOOK_RUNS..WEBHOOK_REQUESTS).map(|_| enter()));
        assert!(waiting.iter_mut().all(|it| it.now_or_never().is_none()));
        assert_eq!(enter().now_or_never().unwrap().unwrap_err().reason, "WebhookOverloaded");
        working.pop();
        let _next = waiting.remove(0).await.unwrap();
        assert_eq!(waiting.remove(0).await.unwrap_err().reason, "WebhookOverloaded");
        let wide = serde_json::to_vec(&vec![0; WEBHOOK_REQUEST_NODES as usize]).unwrap();
        assert_eq!(parse(&wide).unwrap_err().reason, "ReviewTooLarge");
    }
}
