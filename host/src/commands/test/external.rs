//! Answers the `cluster` and `http` requests of a hook from its test case.

use barbless_cluster::Cluster;
use barbless_engine::reconciler::read_cluster;
use barbless_package::run::RunInput;
use barbless_package::run::external::{Collection, Kind, Request, Response};
use barbless_package::run::facts::RunTask;
use barbless_sandbox::{PendingResponse, Recorded, Responder};
use serde_json::Value;

use super::case::Case;

pub(super) struct CaseResponder<'a> {
    objects: &'a [Value],
    /// Of the application, and of the objects that name none.
    namespace: &'a str,
    http: Recorded,
    task: Option<RunTask>,
    base_values: &'a Value,
    base: &'a Value,
    /// Knows the built-in kinds and the package's CRDs.
    discovery: &'a Cluster,
}

fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

impl<'a> CaseResponder<'a> {
    pub(super) fn new(case: &'a Case, input: &'a RunInput, base: &'a Value, discovery: &'a Cluster) -> Self {
        let task = RunTask::of(&input.trigger, &case.task.0, case.task.1).filter(|_| !input.instance.is_module);
        Self {
            objects: &case.cluster,
            namespace: &input.instance.namespace,
            http: case.http.clone().into(),
            task,
            base_values: &case.base_values,
            base,
            discovery,
        }
    }

    fn members(&self, Collection { api_version, kind, namespace }: &Collection) -> Vec<Value> {
        let of_kind =
            self.objects.iter().filter(|it| (text(it, "/apiVersion"), text(it, "/kind")) == (api_version, kind));
        let mut objects = Vec::from_iter(of_kind.cloned());
        if !namespace.is_empty() {
            for object in objects.iter_mut().filter(|it| text(it, "/metadata/namespace").is_empty()) {
                object["metadata"]["namespace"] = self.namespace.into();
            }
            objects.retain(|it| text(it, "/metadata/namespace") == namespace);
        }
        objects
    }

    async fn answer(&self, request: &Request) -> Response {
        match request {
            Request::Http(_) | Request::Duration(..) | Request::Crds | Request::Job(_) => {
                self.http.respond(request).await
            }
            Request::Task => Response::Task(self.task.clone()),
            Request::RunState => Response::RunState(Default::default()),
            Request::BaseValue(pointer) => {
                Response::Values(Vec::from_iter(self.base_values.get(pointer).or(self.base.pointer(pointer)).cloned()))
            }
            Request::Get(collection, name) => Response::Objects(
                self.members(collection).into_iter().filter(|it| text(it, "/metadata/name") == name).collect(),
            ),
            Request::List(collection, selectors) => {
                barbless_devcluster::select(self.members(collection), &selectors.labels, &selectors.fields)
                    .map_or_else(Response::Failed, Response::Objects)
            }
            Request::ApiVersions | Request::Kinds(_) => {
                let mut response = read_cluster(self.discovery, request).await;
                self.objects.iter().for_each(|object| add_kind(&mut response, request, object));
                response
            }
        }
    }
}

/// Serves the kind of an object whose CRD belongs to another package.
fn add_kind(response: &mut Response, request: &Request, object: &Value) {
    let (api_version, name) = (text(object, "/apiVersion"), text(object, "/kind"));
    match (response, request) {
        (Response::ApiVersions(versions), _) if !versions.iter().any(|it| it == api_version) => {
            versions.push(api_version.to_owned());
        }
        (Response::Kinds(kinds), Request::Kinds(asked))
            if asked == api_version && kinds.iter().all(|it| it.name != name) =>
        {
            let plural = kube::core::ApiResource::from_gvk(&kube::core::GroupVersionKind::gvk("", "", name)).plural;
            kinds.push(Kind {
                name: name.to_owned(),
                plural,
                namespaced: !text(object, "/metadata/namespace").is_empty(),
            });
        }
        _ => {}
    }
}

impl Responder for CaseResponder<'_> {
    fn respond<'a>(&'a self, request: &'a Request) -> PendingResponse<'a> {
        Box::pin(self.answer(request))
    }
}
