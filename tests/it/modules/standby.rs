//! A replica that does not lead has the modules compiled before it takes over.

use std::path::PathBuf;

use barbless_cluster::TrustStore;
use barbless_operator::server::SERVER_NAME;
use barbless_package::hook::webhook::registration::{Endpoint, Origin};

use super::*;

const HTTPS: &str = "--secure-listen=127.0.0.1:0";
const COMPILER: &str = env!("CARGO_BIN_EXE_barbless");
const NO_COMPILER: &str = "/bin/false";

/// A module whose hooks leave a ConfigMap for each run.
pub(crate) fn witnessed(name: &str) -> PackageSource {
    let permissions = "permissions: [{apiGroups: [''], kinds: [ConfigMap], verbs: [create]}]";
    with_guest(module(name, permissions), "witness", &[])
}

/// How often the onStartup hook of [`witnessed`] has run.
pub(crate) async fn starts(platform: &TestPlatform) -> usize {
    let kind = Gvk::parse("v1", "ConfigMap").unwrap();
    let marks = platform.env.cluster.list(&kind, Some(&platform.namespace()), "witness").await.unwrap();
    marks.iter().filter(|it| it["metadata"]["labels"]["witness"].as_str().unwrap().ends_with("onStartup")).count()
}

/// An operator with a cache folder of its own.
async fn replica(platform: &TestPlatform, name: &str, compiler: &str, flags: &[&str]) -> TestOperator {
    let env = &platform.env;
    let sandbox = barbless_engine::setup::sandbox_with(PathBuf::from(compiler), Some(env.path(name))).unwrap();
    let own = [format!("--modules={}", env.path("platform").display()), format!("--identity={name}")];
    let flags = [&[&own[0], &own[1], "--module-retry-first=1s"], flags].concat();
    env.operator_with(env.api.seen_by_the_program(env.api.router()), sandbox, &flags).await
}

/// Waits until a replica has machine code, and gives its file.
async fn compiled(platform: &TestPlatform, replica: &str) -> PathBuf {
    eventually("machine code", async || {
        let mut files = std::fs::read_dir(platform.env.path(replica)).unwrap().map(|it| it.unwrap().path());
        files.find(|it| it.extension().is_some_and(|it| it == "cwasm")).ok_or_else(String::new)
    })
    .await
}

async fn takes_over(platform: &TestPlatform, leader: TestOperator, standby: TestOperator) {
    let before = starts(platform).await;
    leader.stop().await;
    eventually("onStartup", async || (starts(platform).await > before).then_some(()).ok_or_else(String::new)).await;
    converged(&standby).await;
    standby.stop().await;
}

async fn platform_with_leader(flags: &[&str]) -> (TestPlatform, TestOperator) {
    let platform = TestPlatform::new().await;
    platform.put("modules/watched", &witnessed("watched"));
    let leader = replica(&platform, "first", COMPILER, flags).await;
    platform.ready("watched").await;
    converged(&leader).await;
    (platform, leader)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_that_cannot_compile_gets_its_machine_code_from_the_leader() {
    let (platform, leader) = platform_with_leader(&[HTTPS]).await;
    let standby = replica(&platform, "second", NO_COMPILER, &[HTTPS]).await;
    assert_eq!(compiled(&platform, "second").await.file_name(), compiled(&platform, "first").await.file_name());
    takes_over(&platform, leader, standby).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_compiles_ahead_if_the_leader_is_out_of_reach() {
    let (platform, leader) = platform_with_leader(&[]).await;
    let standby = replica(&platform, "second", COMPILER, &[HTTPS]).await;
    compiled(&platform, "second").await;
    assert!(!standby.shared.is_leader());
    takes_over(&platform, leader, standby).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_asks_no_server_that_has_another_certificate() {
    barbless_engine::tls::install_provider();
    let other = rcgen::generate_simple_self_signed([SERVER_NAME.to_owned()]).unwrap();
    let tls = rustls::ServerConfig::builder_with_provider(barbless_engine::tls::provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![other.cert.der().clone()], other.signing_key.serialize_der().try_into().unwrap());
    let acceptor = tokio_rustls::TlsAcceptor::from(std::sync::Arc::new(tls.unwrap()));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("--advertise-address={}", listener.local_addr().unwrap());
    let handshake = tokio::spawn(async move { acceptor.accept(listener.accept().await.unwrap().0).await.map(drop) });

    let (platform, leader) = platform_with_leader(&[HTTPS, &address]).await;
    let standby = replica(&platform, "second", COMPILER, &[HTTPS]).await;
    compiled(&platform, "second").await;
    assert!(handshake.is_finished(), "the standby did not connect");
    let error = handshake.await.unwrap().unwrap_err().to_string();
    assert!(error.contains("received fatal alert"), "{error}");
    takes_over(&platform, leader, standby).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_replica_gets_machine_code_and_only_what_the_leader_compiled() {
    let (platform, leader) = platform_with_leader(&[HTTPS]).await;
    let (file, namespace) = (compiled(&platform, "first").await, platform.env.api.namespace());
    let keys = TrustStore::new(platform.env.cluster.clone(), namespace, None, false).keys().await.unwrap();
    let key = serde_json::from_slice::<Value>(&keys.document).unwrap()[0]["webhook_key"].as_str().unwrap().to_owned();
    let endpoint =
        Endpoint { namespace: String::new(), origin: Origin::Url(String::new()), bundle: String::new(), key };
    barbless_engine::tls::install_provider();
    let client = reqwest::Client::builder().no_proxy().tls_danger_accept_invalid_certs(true).build().unwrap();
    let address = leader.shared.config.https.secure_listen.unwrap();
    let get = async |name: &str, token_of: &str| {
        let request = client.get(format!("https://{address}/machine-code/{}", name.replace('/', "%2F")));
        request.bearer_auth(endpoint.machine_code_token(token_of)).send().await.unwrap()
    };
    let (name, mut stored) = (file.file_name().unwrap().to_str().unwrap(), std::fs::read(&file).unwrap());
    assert_eq!(get(name, name).await.bytes().await.unwrap(), stored[..stored.len() - 32]);
    assert_eq!(get(name, "key").await.status(), 401);
    let of_another_cpu = name.replace(".cwasm", "0.cwasm");
    for other in ["key", &format!("../first/{name}"), &of_another_cpu] {
        assert_eq!(get(other, other).await.status(), 404, "{other}");
    }
    // Replaced, since the leader has the file mapped.
    stored[5000] ^= 1;
    std::fs::write(platform.env.path("altered"), stored).unwrap();
    std::fs::rename(platform.env.path("altered"), &file).unwrap();
    assert_eq!(get(name, name).await.status(), 404);
    leader.stop().await;
}
