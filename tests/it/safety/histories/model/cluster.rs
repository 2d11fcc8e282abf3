//! The development cluster of one history, as users see it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Mutex;

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::StatusCode;
use barbless_devcluster::{DevCluster, Gate};
use barbless_operator::shared::LEASE;
use serde_json::{Value, json};
use tower::ServiceExt as _;

use super::features;

pub(super) const APPLICATIONS: &str = "/apis/deckhouse.io/v1alpha1/namespaces/default/applications";
pub(super) const APPROVALS: &str = "/apis/deckhouse.io/v1alpha1/applicationapprovals";
pub(super) const RECORD_PREFIX: &str = "sh.helm.release.v1.";
pub(super) const KINDS: [&str; 6] =
    ["ConfigMap", "Secret", "PersistentVolumeClaim", "Deployment", "StatefulSet", "Role"];

pub(super) fn collection(kind: &str) -> String {
    let api = match kind {
        "CustomResourceDefinition" => return "/apis/apiextensions.k8s.io/v1/customresourcedefinitions".to_owned(),
        "Deployment" | "StatefulSet" => "apis/apps/v1",
        "HTTPRoute" => "apis/gateway.networking.k8s.io/v1",
        "Role" => "apis/rbac.authorization.k8s.io/v1",
        _ => "api/v1",
    };
    format!("/{api}/namespaces/default/{}s", kind.to_lowercase())
}

pub(super) fn path_of(object: &Value) -> String {
    format!("{}/{}", collection(object["kind"].as_str().unwrap()), object["metadata"]["name"].as_str().unwrap())
}

pub(super) fn lease_path() -> String {
    format!("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/{LEASE}")
}

/// The namespace at one moment.
#[derive(Default)]
pub(super) struct Snapshot {
    /// Null if there is none.
    pub(super) application: Value,
    /// By name, without those that are terminating.
    pub(super) objects: BTreeMap<String, Value>,
}

impl Snapshot {
    pub(super) fn claims(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.objects.iter().filter(|(_, object)| object["kind"] == "PersistentVolumeClaim")
    }

    /// The status of each release record.
    pub(super) fn revisions(&self) -> BTreeMap<u32, &str> {
        let revisions = self.objects.iter().filter_map(|(name, record)| {
            let number = name.strip_prefix(RECORD_PREFIX)?.rsplit_once(".v")?.1.parse().ok()?;
            Some((number, record["metadata"]["labels"]["status"].as_str()?))
        });
        revisions.collect()
    }

    pub(super) fn last_revision(&self) -> Option<u32> {
        self.revisions().into_keys().next_back()
    }

    pub(super) fn annotation(&self, key: &str) -> Option<&str> {
        self.application["metadata"]["annotations"][key].as_str()
    }

    pub(super) fn has_dependency(&self) -> bool {
        self.application["spec"]["dependsOn"].is_array()
    }

    pub(super) fn is_terminating(&self) -> bool {
        self.application["metadata"]["deletionTimestamp"].is_string()
    }

    /// The reason of the condition `Stalled`, if that is true.
    pub(super) fn stalled(&self) -> Option<&str> {
        let conditions = self.application["status"]["conditions"].as_array()?;
        conditions.iter().find(|it| it["type"] == "Stalled" && it["status"] == "True")?["reason"].as_str()
    }

    pub(super) fn message(&self) -> &str {
        self.application["status"]["summary"]["message"].as_str().unwrap_or_default()
    }

    pub(super) fn describe(&self) -> String {
        let Some(state) = self.application["status"]["summary"]["state"].as_str() else { return "no status".into() };
        format!("{state} {} {:.300}", self.stalled().unwrap_or_default(), self.message())
    }
}

pub(super) struct ModelCluster {
    api: DevCluster,
    router: axum::Router,
    folder: tempfile::TempDir,
    /// What users have set in a spec, by the names of [`features`].
    features: Mutex<BTreeSet<String>>,
    /// By path, with the revision of the cluster before the request. The checks poll, and mostly nothing has changed.
    responses: Mutex<BTreeMap<String, (u64, Value)>>,
}

impl ModelCluster {
    pub(super) async fn new() -> Self {
        let api = DevCluster::start(barbless_devcluster::Config::default()).await.unwrap();
        let folder = tempfile::tempdir().unwrap();
        Self { router: api.router(), api, folder, features: Mutex::default(), responses: Mutex::default() }
    }

    /// A connection into which faults can be injected.
    pub(super) fn gate(&self) -> Gate {
        self.api.gate("operator")
    }

    pub(super) fn client(&self) -> kube::Client {
        barbless_engine::setup::client_by(self.router.clone(), "default")
    }

    pub(super) fn router(&self) -> axum::Router {
        self.router.clone()
    }

    pub(super) fn features(&self) -> BTreeSet<String> {
        self.features.lock().unwrap().clone()
    }

    /// Sends a user's request. Returns null if the object is not found.
    pub(super) async fn send(&self, method: &str, path: &str, body: &Value) -> Value {
        if method != "GET" || path.contains("/leases") {
            return self.request(method, path, body).await;
        }
        let revision = self.api.revision_without_leases();
        if let Some((_, response)) = self.responses.lock().unwrap().get(path).filter(|it| it.0 == revision) {
            return response.clone();
        }
        let response = self.request(method, path, body).await;
        self.responses.lock().unwrap().insert(path.to_owned(), (revision, response.clone()));
        response
    }

    async fn request(&self, method: &str, path: &str, body: &Value) -> Value {
        if path.starts_with(APPLICATIONS) {
            self.features.lock().unwrap().extend(features::of_spec(&body["spec"]));
        }
        let (method, media_type) = match method {
            "APPLY" => ("PATCH", "application/apply-patch+yaml"),
            "PATCH" => (method, "application/merge-patch+json"),
            _ => (method, "application/json"),
        };
        let request = Request::builder().method(method).uri(path).header("content-type", media_type);
        let request = request.header("user-agent", "kubectl").body(Body::from(body.to_string())).unwrap();
        let response = self.router.clone().oneshot(request).await.unwrap();
        let status = response.status();
        let bytes = to_bytes(response.into_body(), usize::MAX).await.unwrap();
        // Unlike `from_slice`, this parser is compiled in serde_json, which is optimised.
        let answer: Value = String::from_utf8_lossy(&bytes).parse().unwrap_or_default();
        assert!(status.is_success() || status == StatusCode::NOT_FOUND, "{method} {path}: {answer}");
        if status.is_success() { answer } else { Value::Null }
    }

    pub(super) async fn snapshot(&self) -> Snapshot {
        self.snapshot_with("app").await
    }

    pub(super) async fn snapshot_with(&self, application: &str) -> Snapshot {
        let application = self.send("GET", &format!("{APPLICATIONS}/{application}"), &json!({})).await;
        let mut objects = BTreeMap::new();
        for kind in KINDS {
            let mut list = self.send("GET", &collection(kind), &json!({})).await;
            for mut object in std::mem::take(list["items"].as_array_mut().unwrap()) {
                object["kind"] = kind.into();
                if object["metadata"]["deletionTimestamp"].is_null() {
                    objects.insert(object["metadata"]["name"].as_str().unwrap().to_owned(), object);
                }
            }
        }
        Snapshot { application, objects }
    }

    pub(super) fn configure(&self, configuration: &Value) {
        let next = self.folder.path().join("next.yaml");
        std::fs::write(&next, configuration.to_string()).unwrap();
        std::fs::rename(next, self.configuration_file()).unwrap();
    }

    pub(super) fn configuration_file(&self) -> PathBuf {
        self.folder.path().join("config.yaml")
    }

    pub(super) async fn has_crds(&self) -> bool {
        !self.send("GET", APPLICATIONS, &json!({})).await.is_null()
    }

    /// Deletes the Lease of a killed operator, so that the next one need not wait.
    pub(super) async fn delete_lease(&self) {
        self.send("DELETE", &lease_path(), &json!({})).await;
    }
}
