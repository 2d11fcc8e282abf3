//! The cluster and the HTTP responses of a test.

use serde_json::Value;

use super::TestContext;
use super::state::State;
use crate::bindings::external::barbless::hooks::cluster::ReadError;
use crate::bindings::external::barbless::hooks::http::{HttpError, Request, Response};

impl TestContext {
    /// The objects that [`crate::Context::cluster`] finds. Lists support the selectors `a`, `!a`, `a=b` and `a!=b`.
    #[must_use]
    pub fn cluster(mut self, objects: Vec<Value>) -> Self {
        self.state.cluster = objects;
        self
    }

    /// Adds the response to one HTTP request. A request without a response fails.
    #[must_use]
    pub fn http(mut self, method: &str, url: &str, status: u16, body: impl Into<Vec<u8>>) -> Self {
        self.state.http.push((Request::new(method, url), Response { status, headers: Vec::new(), body: body.into() }));
        self
    }
}

impl State {
    fn objects<'a>(
        &'a self,
        api_version: &'a str,
        kind: &'a str,
        namespace: Option<&'a str>,
    ) -> impl Iterator<Item = &'a Value> {
        let namespace = namespace.map(|it| if it.is_empty() { &self.instance.namespace } else { it });
        self.cluster.iter().filter(move |it| {
            let is_there =
                namespace.zip(it["metadata"]["namespace"].as_str()).is_none_or(|(wanted, own)| wanted == own);
            it["apiVersion"] == api_version && it["kind"] == kind && is_there
        })
    }

    pub(crate) fn cluster_get(&self, api_version: &str, kind: &str, namespace: &str, name: &str) -> Option<String> {
        self.objects(api_version, kind, Some(namespace)).find(|it| it["metadata"]["name"] == name).map(Value::to_string)
    }

    pub(crate) fn cluster_list(
        &self,
        api_version: &str,
        kind: &str,
        namespace: &str,
        labels: &str,
    ) -> Result<Vec<String>, ReadError> {
        if labels.contains('(') {
            return Err(ReadError::Failed(
                "TestContext supports neither `in` nor `notin`; use `barbless test`".to_owned(),
            ));
        }
        let matches = |own: &Value, requirement: &str| match (requirement.split_once("!="), requirement.split_once('='))
        {
            (Some((key, value)), _) => own[key.trim()] != value.trim(),
            (_, Some((key, value))) => own[key.trim()] == value.trim_start_matches('=').trim(),
            _ => own.get(requirement.trim_start_matches('!')).is_none() == requirement.starts_with('!'),
        };
        let requirements = || labels.split(',').map(str::trim).filter(|it| !it.is_empty());
        let namespace = Some(namespace).filter(|it| !(it.is_empty() && self.instance.is_module));
        let objects = self.objects(api_version, kind, namespace);
        Ok(objects
            .filter(|it| requirements().all(|one| matches(&it["metadata"]["labels"], one)))
            .map(Value::to_string)
            .collect())
    }

    pub(crate) fn http_send(&mut self, request: &Request) -> Result<Response, HttpError> {
        let position = self.http.iter().position(|(it, _)| it.method == request.method && it.url == request.url);
        let missing = || HttpError::Failed(format!("the test has no response to {} {}", request.method, request.url));
        position.map(|it| self.http.remove(it).1).ok_or_else(missing)
    }
}
