//! Who may ask the inspect API, and the way to it. On a development cluster with RBAC, because the tests write to
//! `kube-system` and play the proxy of the API server, which refuses loopback addresses.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use axum::body::Body;
use axum::extract::Request;
use barbless::cli::{Cli, Command};
use barbless_cluster::{Cluster, TrustStore};
use barbless_devcluster::DevCluster;
use barbless_operator::config::Config;
use barbless_operator::controller::Operator;
use barbless_package::identity::ApplicationId;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Parser as _;
use hyper_util::rt::TokioIo;
use rcgen::{CertificateParams, CertifiedIssuer, DnType, KeyPair};
use serde_json::{Value, json};

use crate::support::tls::with_tls;
use crate::support::{SECURE, async_barbless_command, eventually, outcome, sandbox};

const LEASE: &str = "/apis/coordination.k8s.io/v1/namespaces/default/leases/barbless";

/// An operator in `default`, the applications `default/web` and `kube-public/other`, and the group `support`, which may
/// inspect `default` and the namespace of modules.
struct InspectApiFixture {
    cluster: Cluster,
    /// An API on which everybody is an administrator: only the operator looks at credentials.
    api: String,
    leader: SocketAddr,
    bundle: String,
    lease: Arc<Mutex<Value>>,
    _devcluster: DevCluster,
}

async fn operator(cluster: &Cluster, flags: &[&str]) -> (Operator, SocketAddr) {
    let cli = Cli::parse_from(["barbless", "operator", "--lease-duration=24h", SECURE].iter().chain(flags));
    let Command::Operator(args) = cli.command else { panic!("these are the arguments of an operator") };
    let config = Config::new(&args, "default").unwrap();
    let operator = Box::pin(Operator::start(cluster.client().clone(), sandbox(), config)).await.unwrap();
    let address = operator.shared().config.https.secure_listen.unwrap();
    (operator, address)
}

async fn https(address: SocketAddr, bundle: &str, request: Request) -> axum::response::Response {
    let config = rustls::ClientConfig::builder_with_provider(barbless_engine::tls::provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(barbless_operator::server::tls::roots(bundle));
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config.with_no_client_auth()));
    let stream = connector.connect(address.ip().into(), tokio::net::TcpStream::connect(address).await.unwrap());
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream.await.unwrap())).await.unwrap();
    tokio::spawn(connection.with_upgrades());
    sender.send_request(request).await.unwrap().map(Body::new)
}

/// What the API server does with an upgrade for a Pod.
async fn pod_proxy(pod: SocketAddr, bundle: String, mut request: Request) -> axum::response::Response {
    let client = hyper::upgrade::on(&mut request);
    request.headers_mut().remove("authorization");
    *request.uri_mut() = request.uri().path().split_once("/proxy").unwrap().1.parse().unwrap();
    let mut response = https(pod, &bundle, request).await;
    let mut backend = TokioIo::new(hyper::upgrade::on(&mut response).await.unwrap());
    tokio::spawn(
        async move { tokio::io::copy_bidirectional(&mut TokioIo::new(client.await.unwrap()), &mut backend).await },
    );
    response
}

fn authority() -> CertifiedIssuer<'static, KeyPair> {
    let mut params = CertificateParams::default();
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    CertifiedIssuer::self_signed(params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap()
}

/// A user of a kubeconfig.
fn certified(authority: &CertifiedIssuer<'_, KeyPair>, group: &str) -> Value {
    let (mut params, key) =
        (CertificateParams::default(), KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap());
    params.distinguished_name.push(DnType::CommonName, "carol");
    params.distinguished_name.push(DnType::OrganizationName, group);
    let certificate = params.signed_by(&key, authority).unwrap().pem();
    json!({"client-certificate-data": STANDARD.encode(certificate), "client-key-data": STANDARD.encode(key.serialize_pem())})
}

impl InspectApiFixture {
    async fn new(flags: &[&str]) -> Self {
        let devcluster =
            DevCluster::start(barbless_devcluster::Config { rbac: true, ..Default::default() }).await.unwrap();
        devcluster.add_token("of-alice", "alice", &["support"]);
        devcluster.add_token("of-root", "root", &["system:masters"]);
        let router = devcluster.router().layer(axum::middleware::map_request(async |mut request: Request| {
            request.headers_mut().insert("authorization", "Bearer of-root".parse().unwrap());
            request.headers_mut().remove("impersonate-user");
            request.headers_mut().remove("impersonate-group");
            request
        }));
        let cluster = Cluster::new(barbless_engine::setup::client_by(router.clone(), "default"));
        cluster.establish_crds().await.unwrap();
        let role = json!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": {"name": "support"},
            "rules": [{"apiGroups": ["deckhouse.io"], "resources": ["*"], "verbs": ["get"]}],
        });
        let binding = json!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": {"name": "support"},
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "support"},
            "subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "Group", "name": "support"}],
        });
        cluster.ensure_namespace("default-modules").await.unwrap();
        for object in [role, binding] {
            cluster.apply_object("test", "default", &object).await.unwrap();
            cluster.apply_object("test", "default-modules", &object).await.unwrap();
        }
        for (namespace, name) in [("default", "web"), ("kube-public", "other")] {
            let id = ApplicationId::new(namespace, name).unwrap();
            cluster.create_application(&id, "nosuch", "1.0.0", &json!({})).await.unwrap();
        }
        let (operator, leader) = operator(&cluster, &[&["--identity=pod"], flags].concat()).await;
        let shared = Arc::clone(operator.shared());
        tokio::spawn(operator.run(std::future::pending()));
        eventually("both applications", async || {
            let known = shared.fleet.handles().iter().filter(|(_, it)| it.state().input().is_some()).count();
            (known == 2).then_some(()).ok_or_else(String::new)
        })
        .await;
        let bundle = TrustStore::new(cluster.clone(), "default", None, false).bundle().await.unwrap().unwrap();
        let trusted = bundle.clone();
        let proxy = axum::routing::get(move |request: Request| pod_proxy(leader, trusted.clone(), request));
        let lease: Value = cluster.client().request(Request::get(LEASE).body(Vec::new()).unwrap()).await.unwrap();
        let lease = Arc::new(Mutex::new(lease));
        let shown = Arc::clone(&lease);
        let router = axum::Router::new()
            .route(LEASE, axum::routing::get(move || std::future::ready(axum::Json(shown.lock().unwrap().clone()))))
            .route("/api/v1/namespaces/default/pods/https:pod:1/proxy/tunnel", proxy)
            .fallback_service(router);
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (api, _) = with_tls(&listener.local_addr().unwrap().to_string(), "api.example.com").await;
        tokio::spawn(async { axum::serve(listener, router).await });
        Self { cluster, api, leader, bundle, lease, _devcluster: devcluster }
    }

    /// Runs a command as a user, and expects this exit code and text.
    async fn check(&self, user: &Value, line: &str, code: i32, part: &str) -> String {
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "test", "users": [{"name": "test", "user": user}],
            "clusters": [{"name": "test", "cluster": {"server": format!("https://{}", self.api), "insecure-skip-tls-verify": true}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        });
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, kubeconfig.to_string()).unwrap();
        let mut program = async_barbless_command();
        let (exit, text) =
            outcome(program.env("KUBECONFIG", file.path()).env("BARBLESS_OPERATOR_NAMESPACE", "default"), line).await;
        assert!(exit == code && text.contains(part), "{line}: {exit} {text}");
        text
    }

    /// Changes what commands read on the Lease. In the cluster, the next renewal would take it back.
    fn advertise(&self, address: &str, port: u16) {
        self.lease.lock().unwrap()["metadata"]["annotations"] =
            json!({"barbless.dev/secure-address": address, "barbless.dev/secure-port": port.to_string()});
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn callers_see_what_their_roles_allow_and_no_more() {
    let fixture = InspectApiFixture::new(&[]).await;
    let ca = authority();
    let published = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "extension-apiserver-authentication"},
        "data": {"client-ca-file": ca.pem()},
    });
    fixture.cluster.apply_object("test", "kube-system", &published).await.unwrap();
    let (alice, root) = (json!({"token": "of-alice"}), json!({"token": "of-root"}));
    assert!(!fixture.check(&alice, "debug queue list", 0, "default.web").await.contains("kube-public"));
    for (user, line, code, part) in [
        (&json!({}), "debug dump", 6, "Unauthorized"),
        (&json!({"token": "guessed"}), "debug dump", 6, "Unauthorized"),
        (&alice, "debug dump kube-public/other", 6, "cannot get applications/inspect in namespace \"kube-public\""),
        (&alice, "debug dump kube-public/nosuch", 6, "Forbidden"),
        (&alice, "runs -A", 6, "at the cluster scope"),
        (&alice, "debug dump --show-secrets", 6, "cannot reveal"),
        (&alice, "history web --revision 1", 6, "cannot list secrets in namespace \"default\""),
        (&root, "history web --revision 1", 5, "RevisionNotFound"),
        (&alice, "replay 1", 6, "cannot reveal"),
        (&alice, "debug dump --as root", 6, "cannot impersonate users"),
        (&alice, "debug dump --as alice --as-group system:masters", 6, "cannot impersonate groups"),
        (&root, "debug queue list -A --show-secrets", 0, "kube-public.other"),
        (&root, "debug dump --as bob", 6, "user \"bob\""),
        (&root, "debug dump --as bob --as-group support", 0, "internalConditions"),
        (&certified(&ca, "support"), "debug dump", 0, "internalConditions"),
        (&certified(&ca, "guests"), "debug dump", 6, "user \"carol\""),
        (&certified(&authority(), "system:masters"), "debug dump", 6, "Unauthorized"),
    ] {
        fixture.check(user, line, code, part).await;
    }
    for (token, status) in [("of-alice", 403), ("of-root", 500)] {
        let request = Request::get("/api/v1/namespaces/default/applications/web/approval");
        let request = request.header("authorization", format!("Bearer {token}")).body(Body::empty()).unwrap();
        assert_eq!(
            https(fixture.leader, &fixture.bundle, request).await.status(),
            status,
            "only an approver may run the plan"
        );
    }
    let bare = Request::get("/api/v1/dump").body(Body::empty()).unwrap();
    assert_eq!(https(fixture.leader, &fixture.bundle, bare).await.status(), 401);
    for (command, view) in
        [("get", ""), ("status", "/status"), ("why", "/why"), ("tree", "/tree"), ("debug scheduler", "/scheduler")]
    {
        eventually("the same document from the command and the API", async || {
            let request = Request::get(format!("/api/v1/namespaces/default/applications/web{view}"));
            let request = request.header("authorization", "Bearer of-alice").body(Body::empty()).unwrap();
            let body =
                axum::body::to_bytes(https(fixture.leader, &fixture.bundle, request).await.into_body(), 1 << 20).await;
            let served = format!("{:#}\n", serde_json::from_slice::<Value>(&body.unwrap()).unwrap());
            let printed = fixture.check(&alice, &format!("{command} web -o json"), 0, "web").await;
            if served == printed { Ok(()) } else { Err(served + &printed) }
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_leader_is_reached_through_the_pod_proxy_and_an_impostor_is_not_asked() {
    let fixture = InspectApiFixture::new(&[]).await;
    let alice = json!({"token": "of-alice"});
    // Nothing but the proxy leads from this port to the leader.
    fixture.advertise("", 1);
    fixture.check(&alice, "debug queue list", 0, "default.web").await;
    // No such Pod, and the port of a leader on this machine.
    fixture.advertise("", fixture.leader.port());
    fixture.check(&alice, "debug queue list", 0, "default.web").await;
    let (_follower, address) = operator(&fixture.cluster, &[]).await;
    fixture.check(&alice, &format!("debug queue list --operator-address {address}"), 1, "NotLeader").await;
    let (_impostor, address) = operator(&fixture.cluster, &["--namespace=kube-public"]).await;
    fixture.advertise(&address.to_string(), 1);
    fixture.check(&alice, "debug queue list", 1, "OperatorNotVerified").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn modules_are_shown_by_rights_on_modules_only_and_their_errors_are_masked() {
    let folder = crate::modules::commands::folder(&[
        ("modules/values.yaml", "vaultEnabled: true"),
        ("modules/vault/values.yaml", "password: correct-horse"),
        ("modules/vault/templates/a.yaml", "{{ fail (print \"leaks \" .Values.password) }}"),
    ]);
    let fixture = InspectApiFixture::new(&["--modules", folder.path().to_str().unwrap()]).await;
    let (alice, root) = (json!({"token": "of-alice"}), json!({"token": "of-root"}));
    let both = eventually("the error in a parallel queue", async || {
        let text = fixture.check(&root, "debug queue list -o wide", 0, "marketplace").await;
        if text.lines().any(|line| line.contains("parallel_queue") && line.contains("leaks")) {
            Ok(text)
        } else {
            Err(text)
        }
    })
    .await;
    assert!(!both.contains("correct-horse"), "{both}");
    for (user, line) in
        [(&alice, "debug queue list"), (&alice, "debug dump -n default-modules"), (&root, "debug dump -A")]
    {
        assert!(!fixture.check(user, line, 0, "").await.contains("vault"), "{line}");
    }
    fixture.check(&alice, "debug dump default-modules/vault", 5, "ApplicationNotFound").await;
    fixture.check(&alice, "debug dump module/vault", 6, "cannot get modules/inspect at the cluster scope").await;
    let (rbac, metadata) = ("rbac.authorization.k8s.io", json!({"name": "vault"}));
    let role = json!({
        "apiVersion": format!("{rbac}/v1"), "kind": "ClusterRole", "metadata": metadata,
        "rules": [{"apiGroups": ["deckhouse.io"], "resources": ["modules/inspect"], "resourceNames": ["vault"], "verbs": ["get"]}],
    });
    let binding = json!({
        "apiVersion": format!("{rbac}/v1"), "kind": "ClusterRoleBinding", "metadata": metadata,
        "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", "name": "vault"},
        "subjects": [{"apiGroup": rbac, "kind": "Group", "name": "support"}],
    });
    for object in [role, binding] {
        fixture.cluster.apply_object("test", "", &object).await.unwrap();
    }
    fixture.check(&alice, "debug dump module/vault", 0, "(redacted)").await;
    fixture
        .check(&alice, "history module/vault --revision 1", 6, "list secrets in namespace \"default-modules\"")
        .await;
    for line in ["debug dump module/vault --show-secrets", "debug dump module/global", "debug queue list module/"] {
        fixture.check(&alice, line, 6, "Forbidden").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_action_needs_a_permission_of_its_own() {
    let fixture = InspectApiFixture::new(&[]).await;
    let alice = json!({"token": "of-alice"});
    let denied = (6, "cannot create applications/actions");
    // The package of `web` does not exist.
    let permitted = (1, "ActionUnavailable");
    for (resource, verb, flags, (code, part)) in [
        ("applications", "*", "", denied),
        ("applications/inspect", "*", "", denied),
        ("applications/actions/restore", "create", "", denied),
        ("applications/actions/backup", "create", "", permitted),
        ("applications/actions", "create", "", permitted),
        ("applications/actions", "create", "--dry-run", (6, "cannot get applications/inspect")),
        ("applications/actions", "create", "--allow-data-loss", (6, "cannot patch applications")),
        ("applications/actions", "create", "--force", (6, "cannot patch applications")),
    ] {
        let role = json!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": {"name": "support"},
            "rules": [{"apiGroups": ["deckhouse.io"], "resources": [resource], "verbs": [verb]}],
        });
        fixture.cluster.apply_object("test", "default", &role).await.unwrap();
        fixture.check(&alice, &format!("run web backup {flags}"), code, part).await;
    }
}
