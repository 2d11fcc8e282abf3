//! A client that sends every write as a dry run.

use http::{Method, Request};
use kube::client::Body;
use serde_json::json;

/// A client of the same API server through which nothing can be written: every request that would is sent as a dry run.
#[must_use]
pub fn harmless(client: kube::Client) -> kube::Client {
    let namespace = client.default_namespace().to_owned();
    let service = tower::service_fn(move |request: Request<Body>| {
        let client = client.clone();
        async move { client.send(dry(request).await?).await }
    });
    kube::Client::new(service, namespace)
}

/// The request, as a dry run if it is not a reading one.
async fn dry(request: Request<Body>) -> Result<Request<Body>, kube::Error> {
    let (mut parts, body) = request.into_parts();
    if parts.method == Method::GET || parts.method == Method::HEAD {
        return Ok(Request::from_parts(parts, body));
    }
    let refused = |why: &str| kube::Error::Service(why.into());
    parts.uri = with_dry_run(&parts.uri).ok_or_else(|| refused("the request cannot be made a dry run"))?;
    if parts.method != Method::DELETE {
        return Ok(Request::from_parts(parts, body));
    }
    // The API server reads the options of a deletion from the body, and the query only if there is none.
    let bytes = body.collect_bytes().await?;
    let mut options = match bytes.is_empty() {
        true => json!({"apiVersion": "v1", "kind": "DeleteOptions"}),
        false => serde_json::from_slice(&bytes).map_err(kube::Error::SerdeError)?,
    };
    let map = options.as_object_mut().ok_or_else(|| refused("the delete options are not a map"))?;
    map.insert("dryRun".to_owned(), json!(["All"]));
    let body = serde_json::to_vec(&options).map_err(kube::Error::SerdeError)?;
    parts.headers.remove(http::header::CONTENT_LENGTH);
    parts.headers.insert(http::header::CONTENT_TYPE, http::HeaderValue::from_static("application/json"));
    Ok(Request::from_parts(parts, Body::from(body)))
}

fn with_dry_run(uri: &http::Uri) -> Option<http::Uri> {
    let kept = uri
        .query()
        .unwrap_or_default()
        .split('&')
        .filter(|pair| !pair.is_empty() && pair.split('=').next() != Some("dryRun"));
    let query: Vec<&str> = kept.chain(["dryRun=All"]).collect();
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(format!("{}?{}", uri.path(), query.join("&")).parse().ok()?);
    http::Uri::from_parts(parts).ok()
}
