//! Answers the requests of hooks from a cluster.

use barbless_cluster::{Cluster, Error, ListBound};
use barbless_package::grant::Scope;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::run::external::{Collection, Kind, Request, Response};

#[derive(Debug, thiserror::Error)]
pub(super) enum ReadError {
    #[error("{0}")]
    InvalidKind(String),
    #[error(transparent)]
    Api(#[from] Error),
}

impl From<ReadError> for Response {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::InvalidKind(why) => Self::Failed(why),
            ReadError::Api(error @ Error::KindNotServed { .. }) => Self::KindNotServed(error.chain()),
            ReadError::Api(error) if error.code() == Some(403) => Self::Denied(error.chain()),
            ReadError::Api(error) => Self::Failed(error.chain()),
        }
    }
}

pub(super) fn parse(api_version: &str, kind: &str) -> Result<Gvk, ReadError> {
    Gvk::parse(api_version, kind).map_err(|error| ReadError::InvalidKind(error.to_string()))
}

/// Answers a request from a cluster, without checking any grant.
pub async fn read_cluster(cluster: &Cluster, request: &Request) -> Response {
    read(cluster, request, None).await.unwrap_or_else(Response::from)
}

pub(super) async fn read(
    cluster: &Cluster,
    request: &Request,
    bound: Option<ListBound<'_>>,
) -> Result<Response, ReadError> {
    Ok(match request {
        Request::Get(Collection { api_version, kind, namespace }, name) => {
            let target = ObjectRef { gvk: parse(api_version, kind)?, namespace: namespace.clone(), name: name.clone() };
            let mut object = cluster.get_within(&target, bound).await?;
            // As in a list.
            if let Some(metadata) = object.as_mut().and_then(|it| it.get_mut("metadata")?.as_object_mut()) {
                metadata.remove("managedFields");
            }
            Response::Objects(Vec::from_iter(object))
        }
        Request::List(Collection { api_version, kind, namespace }, selectors) => {
            let (gvk, namespace) = (parse(api_version, kind)?, Some(namespace.as_str()).filter(|it| !it.is_empty()));
            Response::Objects(cluster.list_within(&gvk, namespace, selectors, bound).await?)
        }
        Request::ApiVersions => Response::ApiVersions(cluster.capabilities().await?.group_versions()),
        Request::Kinds(api_version) => {
            let resources = cluster.kinds_beside(&parse(api_version, "Unnamed")?).await?;
            Response::Kinds(Vec::from_iter(resources.into_iter().map(|it| Kind {
                name: it.api.kind,
                plural: it.api.plural,
                namespaced: it.scope == Scope::Namespaced,
            })))
        }
        Request::Http(_)
        | Request::Duration(..)
        | Request::Crds
        | Request::Task
        | Request::RunState
        | Request::Job(_)
        | Request::BaseValue(_) => Response::Failed("this is not a request to the cluster".to_owned()),
    })
}
