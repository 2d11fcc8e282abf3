//! A registry in memory, with as much of the distribution API as `package push` and a scan use.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use axum::body::Bytes;
use axum::http::header::LOCATION;
use axum::http::{Method, StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use axum::{Json, Router};
use barbless_catalog::image::digest;
use serde_json::json;
use tokio_util::task::AbortOnDropHandle;

pub(super) struct Registry {
    /// `HOST:PORT/PATH`.
    pub(super) repository: String,
    _server: AbortOnDropHandle<()>,
}

impl Registry {
    pub(super) async fn start() -> Self {
        let files = Arc::<Mutex<BTreeMap<String, Bytes>>>::default();
        let router = Router::new().fallback(move |method: Method, uri: Uri, body: Bytes| {
            std::future::ready(answer(&mut files.lock().unwrap(), &method, uri.path(), body))
        });
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let repository = format!("{}/packages", listener.local_addr().unwrap());
        let server = tokio::spawn(async { axum::serve(listener, router).await.unwrap() });
        Self { repository, _server: AbortOnDropHandle::new(server) }
    }
}

/// `files` has the blobs and manifests by their paths.
fn answer(files: &mut BTreeMap<String, Bytes>, method: &Method, path: &str, body: Bytes) -> Response {
    if method == Method::POST {
        return (StatusCode::ACCEPTED, [(LOCATION, path.to_owned())]).into_response();
    }
    if method == Method::PUT {
        let folder = path.strip_suffix("/uploads/").unwrap_or_else(|| path.rsplit_once('/').unwrap().0);
        files.insert(format!("{folder}/{}", digest(&body)), body.clone());
        files.insert(path.to_owned(), body);
        return StatusCode::CREATED.into_response();
    }
    if let Some(repository) = path.strip_suffix("/tags/list") {
        let manifests = format!("{repository}/manifests/");
        let tags = files.keys().filter_map(|it| it.strip_prefix(&manifests)).filter(|it| !it.contains(':'));
        return Json(json!({"tags": Vec::from_iter(tags)})).into_response();
    }
    match files.get(path) {
        Some(content) => ([("docker-content-digest", digest(content))], content.clone()).into_response(),
        None if path == "/v2/" => StatusCode::OK.into_response(),
        None => StatusCode::NOT_FOUND.into_response(),
    }
}
