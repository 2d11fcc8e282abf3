//! An HTTP server on loopback that plays a chart repository or a registry.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use barbless_catalog::image::digest;
use serde_json::{Value, json};
use tokio_util::task::AbortOnDropHandle;

/// `user:secret`
pub(crate) const LOGIN: &str = "Basic dXNlcjpzZWNyZXQ=";

const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";

pub(crate) struct ChartServer {
    pub(crate) host: String,
    state: Arc<Mutex<State>>,
    _task: AbortOnDropHandle<std::io::Result<()>>,
}

#[derive(Default)]
struct State {
    files: BTreeMap<String, Vec<u8>>,
    /// The paths of the manifests of [`ChartServer::push_chart`].
    charts: BTreeSet<String>,
    requests: Vec<String>,
}

impl ChartServer {
    /// Serves its files, unless `intercept` answers. That gets `METHOD URI` and the `Authorization` header.
    pub(crate) async fn start(
        intercept: impl Fn(&str, &str) -> Option<Response> + Clone + Send + Sync + 'static,
    ) -> Self {
        let state = Arc::<Mutex<State>>::default();
        let shared = Arc::clone(&state);
        let router = axum::Router::new().fallback(move |request: Request| {
            let login = request.headers().get("authorization").map_or("", |it| it.to_str().unwrap());
            let (line, mut state) = (format!("{} {}", request.method(), request.uri()), shared.lock().unwrap());
            state.requests.push(format!("{line} {login}").trim_end().to_owned());
            let path = request.uri().path();
            let kind = if state.charts.contains(path) { MANIFEST } else { "application/octet-stream" };
            let file = || Some(([("content-type", kind)], state.files.get(path)?.clone()).into_response());
            let response = intercept(&line, login).or_else(file);
            std::future::ready(response.unwrap_or_else(|| StatusCode::NOT_FOUND.into_response()))
        });
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let host = listener.local_addr().unwrap().to_string();
        Self { host, state, _task: AbortOnDropHandle::new(tokio::spawn(axum::serve(listener, router).into_future())) }
    }

    pub(crate) fn put(&self, path: &str, content: impl Into<Vec<u8>>) {
        self.state.lock().unwrap().files.insert(path.to_owned(), content.into());
    }

    /// The requests since the last call, each with its `Authorization` header.
    pub(crate) fn requests(&self) -> Vec<String> {
        std::mem::take(&mut self.state.lock().unwrap().requests)
    }

    /// Stores an image as `helm push` does, and returns its digest.
    pub(crate) fn push_chart(&self, repository: &str, tag: &str, archive: &[u8]) -> String {
        let blob = |kind: &str, bytes: &[u8]| {
            self.put(&format!("/v2/{repository}/blobs/{}", digest(bytes)), bytes);
            json!({"mediaType": format!("application/vnd.cncf.helm.{kind}"), "digest": digest(bytes), "size": bytes.len()})
        };
        let (config, layer) = (blob("config.v1+json", b"{}"), blob("chart.content.v1.tar+gzip", archive));
        let manifest = json!({"schemaVersion": 2, "config": config, "layers": [layer]}).to_string();
        let digest = digest(manifest.as_bytes());
        for name in [tag, &digest] {
            let path = format!("/v2/{repository}/manifests/{name}");
            self.put(&path, manifest.as_str());
            self.state.lock().unwrap().charts.insert(path);
        }
        digest
    }
}

/// The chart `web`, whose ConfigMap `RELEASE-config` shows its version and values.
pub(crate) fn archive(version: &str, word: &str) -> Vec<u8> {
    archive_with(version, word, "")
}

/// The same with another template.
pub(crate) fn archive_with(version: &str, word: &str, template: &str) -> Vec<u8> {
    let config = "{apiVersion: v1, kind: ConfigMap, metadata: {name: '{{ .Release.Name }}-config'}, \
                  data: {version: '{{ .Chart.Version }}', word: '{{ .Values.word }}'}}\n\
                  {{ if .Values.role }}\n---\n\
                  {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: extra}}\n{{ end }}";
    let mut tar = tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast()));
    for (path, text) in [
        ("web/Chart.yaml", format!("{{apiVersion: v2, name: web, version: {version}}}")),
        ("web/values.yaml", format!("word: {word}")),
        ("web/templates/config.yaml", config.to_owned()),
        ("web/templates/more.yaml", template.to_owned()),
    ] {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o644);
        tar.append_data(&mut header, path, text.as_bytes()).unwrap();
    }
    tar.into_inner().unwrap().finish().unwrap()
}

/// An entry of an index.
pub(crate) fn entry(version: &str, url: &str, archive: &[u8]) -> Value {
    json!({"name": "web", "version": version, "urls": [url], "digest": digest(archive).trim_start_matches("sha256:")})
}

/// An index with these versions of `web`.
pub(crate) fn index(entries: &[Value]) -> String {
    serde_saphyr::to_string(&json!({"apiVersion": "v1", "entries": {"web": entries}})).unwrap()
}
