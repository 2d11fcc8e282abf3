//! The route for the actions of an application.

use barbless_engine::documents::ActionRequest;
use barbless_engine::report::Report;
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use futures::FutureExt as _;
use http::Uri;
use serde_json::Value;

use crate::query::ROOT;
use crate::replica::Replica;

/// Bytes of a request.
pub const REQUEST_BYTES: usize = 64 * 1024;

/// Where an [`ActionRequest`] is posted.
#[must_use]
pub fn path(id: &ApplicationId) -> String {
    format!("{ROOT}/namespaces/{}/applications/{}/actions", id.namespace(), id.name())
}

/// The application of a [`path`].
#[must_use]
pub fn parse_path(uri: &Uri) -> Option<ApplicationId> {
    match Vec::from_iter(uri.path().strip_prefix(ROOT)?.split('/'))[..] {
        ["", "namespaces", namespace, "applications", name, "actions"] => ApplicationId::new(namespace, name).ok(),
        _ => None,
    }
}

/// Serves the request of a user who may make it.
pub async fn serve(
    replica: &dyn Replica,
    id: &ApplicationId,
    user: &str,
    request: &ActionRequest,
) -> Result<Value, Report> {
    let handle = replica
        .application(id)
        .ok_or_else(|| Report::new(Code::ActionUnavailable.as_str(), "the operator does not run this application"))?;
    Ok(handle.serve_action(user, request).boxed().await?)
}
