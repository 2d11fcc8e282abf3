//! The API server of the tests calls a webhook by URL, and never dials a Service.

use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::support::envtest::{Programs, Source, source};
use crate::support::{eventually, skip};

async fn create(client: &kube::Client, path: &str, object: &Value) -> Result<String, kube::Error> {
    let request = axum::http::Request::post(path).header("content-type", "application/json");
    client.request_text(request.body(object.to_string().into_bytes()).unwrap()).await
}

/// Registers a webhook that cannot succeed, and returns the API server's error for a request that calls it.
async fn webhook_error(client: &kube::Client, name: &str, client_config: Value) -> String {
    let configuration = json!({"metadata": {"name": name}, "webhooks": [{
        "name": format!("{name}.example.com"), "clientConfig": client_config, "sideEffects": "None",
        "admissionReviewVersions": ["v1"], "objectSelector": {"matchLabels": {"webhook": name}},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}],
    }]});
    let configurations = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
    create(client, configurations, &configuration).await.unwrap();
    let object = json!({"metadata": {"name": name, "labels": {"webhook": name}}});
    eventually("a call of the webhook", async || {
        match create(client, "/api/v1/namespaces/kube-system/configmaps?dryRun=All", &object).await {
            Err(error) if error.to_string().contains("failed calling webhook") => Ok(error.to_string()),
            other => Err(format!("{other:?}")),
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "real: starts a real control plane"]
async fn a_webhook_is_dialed_by_url_but_not_through_a_service() {
    let folder = match source() {
        Ok(Source::Programs(folder)) => folder,
        Ok(Source::Existing) => return skip("a control plane of its own: unset USE_EXISTING_CLUSTER"),
        Err(why) => return skip(&format!("a real control plane: {why}")),
    };
    let programs = Programs::new(&folder).unwrap();
    let _processes = programs.start(&["garbage-collector-controller"]).await.unwrap();
    let mut config = programs.config().await;
    config.default_retry = false;
    let client = kube::Client::try_from(config).unwrap();

    // Both webhooks lead to this listener, so nothing leaves the machine even without the egress selector.
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let (accepted, mut connections) = tokio::sync::mpsc::unbounded_channel();
    let _server = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(async move {
        while let Ok((_connection, peer)) = listener.accept().await {
            accepted.send(peer).unwrap();
        }
    }));
    let service = json!({"metadata": {"name": "hook"}, "spec": {"type": "ExternalName", "externalName": "localhost"}});
    create(&client, "/api/v1/namespaces/kube-system/services", &service).await.unwrap();

    let by_service = json!({"service": {"namespace": "kube-system", "name": "hook", "port": port}});
    let error = webhook_error(&client, "service", by_service).await;
    assert!(error.contains("egress.sock") && connections.is_empty(), "{error}");

    let error = webhook_error(&client, "url", json!({"url": format!("https://127.0.0.1:{port}/")})).await;
    assert!(connections.try_recv().is_ok(), "{error}");
}
