use std::time::Duration;

use barbless_devcluster::{Config, DevCluster};
use barbless_package::queue::Time;
use barbless_package::replicas::rotation::{LIFETIME, OVERLAP, RENEW_BEFORE};
use base64::Engine as _;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::*;

const WEBHOOKS: &str = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";

async fn cluster() -> (DevCluster, Cluster, TrustStore) {
    let devcluster = DevCluster::start(Config::default()).await.unwrap();
    let cluster = Cluster::new(barbless_engine::setup::client_by(devcluster.router(), "default"));
    (devcluster, cluster.clone(), TrustStore::new(cluster, "default", None, false))
}

fn router() -> axum::Router {
    axum::Router::new().fallback(async || "hello")
}

async fn replica(cluster: &Cluster) -> (SocketAddr, Serving) {
    let args = Https {
        secure_listen: Some(([127, 0, 0, 1], 0).into()),
        webhook_configuration: Some("hooks".to_owned()),
        service_name: "web".to_owned(),
        tls_san: Vec::new(),
        advertise_address: None,
    };
    let server = Server::bind(&args, cluster, "default", false).await.unwrap().unwrap();
    (server.address(), server.spawn(router()))
}

/// Whether a client that trusts this bundle gets an answer.
async fn answers(address: SocketAddr, bundle: &str) -> bool {
    let config = rustls::ClientConfig::builder_with_provider(barbless_engine::tls::provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(tls::roots(bundle))
        .with_no_client_auth();
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
    let stream = connector.connect("web.default.svc".try_into().unwrap(), TcpStream::connect(address).await.unwrap());
    let Ok(mut stream) = stream.await else { return false };
    stream.write_all(b"GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.is_ok() && answer.ends_with("hello")
}

async fn send(cluster: &Cluster, method: &str, path: &str, body: &Value) -> Value {
    let kind = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
    let request = axum::http::Request::builder().method(method).uri(path).header("content-type", kind);
    cluster.client().request(request.body(body.to_string().into_bytes()).unwrap()).await.unwrap()
}

/// Waits for a caBundle other than `old` that is good for all replicas.
async fn next_bundle(cluster: &Cluster, replicas: (SocketAddr, SocketAddr), old: &str) -> String {
    for _ in 0..1200 {
        let live = send(cluster, "GET", &format!("{WEBHOOKS}/hooks"), &json!({})).await;
        let encoded = live["webhooks"][0]["clientConfig"]["caBundle"].as_str().unwrap_or_default();
        let bundle = String::from_utf8(base64::engine::general_purpose::STANDARD.decode(encoded).unwrap()).unwrap();
        if bundle != old && answers(replicas.0, &bundle).await && answers(replicas.1, &bundle).await {
            return bundle;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("the caBundle does not fit the replicas");
}

#[tokio::test]
async fn replicas_share_a_certificate_and_repair_the_secret_and_the_ca_bundle() {
    let (_devcluster, cluster, _) = cluster().await;
    let (one, other) = tokio::join!(replica(&cluster), replica(&cluster));
    let replicas = (one.0, other.0);
    let webhooks = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "hooks"},
        "webhooks": [{"name": "a.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"],
                      "clientConfig": {"service": {"namespace": "default", "name": "web"}}}],
    });
    send(&cluster, "POST", WEBHOOKS, &webhooks).await;
    let first = next_bundle(&cluster, replicas, "").await;
    assert_eq!(tls::roots(&first).len(), 1);
    // An upgrade of the chart takes the caBundle away.
    send(&cluster, "PATCH", &format!("{WEBHOOKS}/hooks"), &webhooks).await;
    assert_eq!(next_bundle(&cluster, replicas, "").await, first);
    let damage = json!({"data": {"generations.json": "e3s="}});
    send(&cluster, "PATCH", "/api/v1/namespaces/default/secrets/barbless-tls", &damage).await;
    next_bundle(&cluster, replicas, &first).await;
    assert!(!answers(replicas.0, &first).await);
}

#[tokio::test]
async fn a_running_server_rotates_with_an_overlap() {
    let (devcluster, _, store) = cluster().await;
    let certificates = Arc::new(Certificates::new(
        store.clone(),
        ["web.default.svc".to_owned()].into(),
        "default",
        Origin::Service("web".to_owned()),
    ));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, stop) = (listener.local_addr().unwrap(), CancellationToken::new());
    let acceptor = tls::acceptor(certificates.clone()).unwrap();
    let server = tokio::spawn(connections::serve(listener, acceptor, router(), stop.clone()));
    let _silent = TcpStream::connect(address).await.unwrap();
    let bundle_at = async |moment| {
        certificates.reconcile(moment).await.unwrap();
        store.bundle().await.unwrap().unwrap()
    };
    let now = barbless_engine::reconciler::now();
    let old = bundle_at(Time(now.0 - Time(0).after(LIFETIME - RENEW_BEFORE).0)).await;
    let both = bundle_at(now).await;
    assert!(both != old && answers(address, &old).await && answers(address, &both).await);
    devcluster.clear_journal();
    assert_eq!(bundle_at(now.after(OVERLAP)).await, both);
    assert!(devcluster.writes().is_empty());
    assert!(!answers(address, &old).await && answers(address, &both).await);
    let new = bundle_at(now.after(2 * OVERLAP)).await;
    assert_eq!(format!("{old}{new}"), both);
    assert!(answers(address, &new).await);
    stop.cancel();
    server.await.unwrap();
}
