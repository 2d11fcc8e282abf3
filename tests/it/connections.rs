//! Kubeconfigs, Helm's variables, proxies and credential helpers, as the program finds them in its environment.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex};

use axum::extract::Request;
use axum::http::StatusCode;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::PublicKeyData as _;
use rustls::DigitallySignedStruct;
use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::support::tls::with_tls;
use crate::support::{async_barbless_command, text};

mod plugins;
mod variables;

/// The method, target, authorization, impersonation and user agent of each request.
type Heard = Arc<Mutex<Vec<String>>>;

/// A server that refuses everything, with its address.
async fn recorder() -> (String, Heard) {
    let refusal = (StatusCode::UNAUTHORIZED, [("www-authenticate", r#"Basic realm="r""#)]);
    record(axum::Router::new().fallback(move || std::future::ready(refusal))).await
}

/// Serves `router`, and returns its address and its requests.
async fn record(router: axum::Router) -> (String, Heard) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let heard = Heard::default();
    let log = Arc::clone(&heard);
    let router = router.layer(axum::middleware::map_request(move |request: Request| {
        let names = ["authorization", "impersonate-user", "impersonate-group", "user-agent"];
        let values = names.iter().flat_map(|name| request.headers().get_all(*name)).map(|it| it.to_str().unwrap());
        let values = Vec::from_iter(values).join(" ");
        log.lock().unwrap().push(format!("{} {} {values}", request.method(), request.uri()));
        std::future::ready(request)
    }));
    tokio::spawn(axum::serve(listener, router).into_future());
    (address, heard)
}

/// The entry of a kubeconfig that reaches `address` over TLS.
async fn secure_cluster(address: &str) -> Value {
    let (address, _) = with_tls(address, "api.example.com").await;
    json!({"server": format!("https://{address}"), "insecure-skip-tls-verify": true})
}

/// The URL of an HTTP proxy that connects every tunnel to `address`.
async fn proxy_to(address: &str) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let address = address.to_owned();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let mut server = tokio::net::TcpStream::connect(&address).await.unwrap();
            tokio::spawn(async move {
                let mut head = Vec::new();
                while !head.ends_with(b"\r\n\r\n") {
                    head.push(client.read_u8().await?);
                }
                client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
                tokio::io::copy_bidirectional(&mut client, &mut server).await
            });
        }
    });
    url
}

/// Returns standard error.
async fn run(folder: &Path, line: &str, variables: &[(&str, &str)]) -> String {
    let mut command = async_barbless_command();
    command.args(line.split(' ')).current_dir(folder).env_clear().env("HOME", folder).envs(variables.iter().copied());
    command.stdin(std::process::Stdio::null());
    text(&command.output().await.unwrap().stderr)
}

fn write_kubeconfig(folder: &Path, cluster: &Value, user: &Value) {
    let config = json!({
        "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "clusters": [{"name": "c", "cluster": cluster}], "users": [{"name": "u", "user": user}],
    });
    std::fs::write(folder.join("config"), config.to_string()).unwrap();
}

#[track_caller]
fn assert_heard(heard: &Heard, expected: &str, stderr: &str) {
    let heard = std::mem::take(&mut *heard.lock().unwrap());
    assert!(heard.last().is_some_and(|it| it.contains(expected)), "{expected}: {heard:?} {stderr}");
}

#[tokio::test(flavor = "multi_thread")]
async fn absent_files_are_skipped_and_a_token_file_is_trimmed() {
    let (folder, (server, heard)) = (tempfile::tempdir().unwrap(), recorder().await);
    let (folder, cluster) = (folder.path(), secure_cluster(&server).await);
    std::fs::write(folder.join("token"), "abc\n").unwrap();
    write_kubeconfig(folder, &cluster, &json!({"tokenFile": "token"}));
    assert_heard(&heard, "Bearer abc", &run(folder, "get", &[("KUBECONFIG", "absent:config:")]).await);
    assert!(run(folder, "get", &[("KUBECONFIG", "absent")]).await.contains("BadKubeconfig"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_without_tls_gets_no_token() {
    let (folder, (server, heard)) = (tempfile::tempdir().unwrap(), recorder().await);
    write_kubeconfig(folder.path(), &json!({"server": format!("http://{server}")}), &json!({"token": "canary"}));
    let stderr = run(folder.path(), "get --kubeconfig config", &[]).await;
    let heard = heard.lock().unwrap();
    assert!(!heard.is_empty() && heard.iter().all(|it| !it.contains("canary")), "{heard:?} {stderr}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proxy_is_used_unless_the_server_is_excluded() {
    let (folder, (server, direct), (proxy, proxied)) =
        (tempfile::tempdir().unwrap(), recorder().await, recorder().await);
    let (folder, url) = (folder.path(), format!("http://{proxy}"));
    let variables = [("KUBECONFIG", "config"), ("HTTPS_PROXY", &url), ("NO_PROXY", "127.0.0.1,.svc")];
    let remote = json!({"server": "https://api.invalid:6443", "insecure-skip-tls-verify": true});
    let local = json!({"server": format!("http://{server}")});
    let explicit = json!({"server": format!("http://{server}"), "proxy-url": url});
    for (cluster, heard, expected) in [
        (remote, &proxied, "CONNECT api.invalid:6443"),
        (local, &direct, "GET /"),
        (explicit, &proxied, "CONNECT 127."),
    ] {
        write_kubeconfig(folder, &cluster, &json!({}));
        assert_heard(heard, expected, &run(folder, "get", &variables).await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_password_of_a_proxy_is_never_printed() {
    let (folder, (proxy, _)) = (tempfile::tempdir().unwrap(), recorder().await);
    let (folder, mut cluster) =
        (folder.path(), json!({"server": "https://api.invalid", "insecure-skip-tls-verify": true}));
    for (start, is_valid) in
        [("htp://", false), ("socks4://", false), ("http:// ", false), ("http://", true), ("socks5h://", true)]
    {
        let url = format!("{start}u:canary@{proxy}");
        for (in_file, in_environment) in [(url.as_str(), ""), ("", url.as_str())] {
            cluster["proxy-url"] = json!(in_file);
            write_kubeconfig(folder, &cluster, &json!({}));
            let variables = [("KUBECONFIG", "config"), ("HTTPS_PROXY", in_environment)];
            let stderr = run(folder, "get --request-timeout 500ms", &variables).await;
            assert!(!stderr.contains("canary") && stderr.contains("BadKubeconfig") != is_valid, "{url}: {stderr}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn credential_helpers_are_asked_in_order() {
    let (folder, (registry, heard)) = (tempfile::tempdir().unwrap(), recorder().await);
    let folder = folder.path();
    for (name, script) in [
        ("good", format!(r#"read host; [ "$1 $host" = "get {registry}" ] && echo '{{"Username":"u","Secret":"p"}}'"#)),
        ("empty", "echo credentials not found in native keychain; exit 1".to_owned()),
    ] {
        let path = folder.join(format!("docker-credential-{name}"));
        std::fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }
    let (helped, stored, auths) = ("Basic dTpw", "Basic YTpi", json!({&registry: {"auth": "YTpi"}}));
    for (config, expected, warns) in [
        (json!({"credsStore": "good"}), helped, false),
        (json!({"credsStore": "good", "auths": auths}), stored, false),
        (json!({"credHelpers": {&registry: "good"}, "auths": auths}), helped, false),
        (json!({"credHelpers": {&registry: "empty"}, "auths": auths}), stored, false),
        (json!({"credHelpers": {&registry: "absent"}, "auths": auths}), stored, true),
    ] {
        std::fs::write(folder.join("config.json"), config.to_string()).unwrap();
        let line = format!("package pull {registry}/r/p:v1.0.0 --plain-http -o out");
        let stderr = run(folder, &line, &[("DOCKER_CONFIG", "."), ("PATH", folder.to_str().unwrap())]).await;
        assert_heard(&heard, expected, &stderr);
        assert_eq!(stderr.contains("credential helper"), warns, "{config}: {stderr}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_oidc_token_is_refreshed_once_and_saved() {
    use base64::prelude::*;
    let token = |expiry: u64| format!("h.{}.s", BASE64_URL_SAFE_NO_PAD.encode(json!({"exp": expiry}).to_string()));
    let (expired, fresh) = (token(1), token(99_999_999_999));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let issuer = format!("http://{}", listener.local_addr().unwrap());
    let (discovery, tokens) = (
        json!({"token_endpoint": format!("{issuer}/token")}),
        json!({"id_token": fresh, "refresh_token": "second-canary"}),
    );
    let exchange = async move |form: String| match form.as_str() {
        "grant_type=refresh_token&refresh_token=first-canary&client_id=c" => (StatusCode::OK, tokens.to_string()),
        _ => (StatusCode::BAD_REQUEST, form),
    };
    let provider = axum::Router::new()
        .route("/token", axum::routing::post(exchange))
        .fallback(async move || discovery.to_string());
    tokio::spawn(axum::serve(listener, provider).into_future());
    let (folder, (server, heard)) = (tempfile::tempdir().unwrap(), recorder().await);
    let (folder, variables) = (folder.path(), [("KUBECONFIG", "config")]);
    let cluster = secure_cluster(&server).await;
    let write = |refresh_token: &str| {
        let config =
            json!({"idp-issuer-url": issuer, "client-id": "c", "id-token": expired, "refresh-token": refresh_token});
        let user = json!({"auth-provider": {"name": "oidc", "config": config}});
        write_kubeconfig(folder, &cluster, &user);
        std::fs::read_to_string(folder.join("config")).unwrap()
    };
    let before = write("first-canary");
    for _ in 0..2 {
        assert_heard(&heard, &format!("Bearer {fresh}"), &run(folder, "get", &variables).await);
        let saved = std::fs::read_to_string(folder.join("config")).unwrap();
        assert_eq!(saved, before.replace(&expired, &fresh).replace("first-", "second-"));
    }

    let before = write("revoked-canary");
    let error = run(folder, "get", &variables).await;
    assert!(error.contains("400 Bad Request") && !error.contains("canary"), "{error}");
    assert_eq!(std::fs::read_to_string(folder.join("config")).unwrap(), before);
    assert!(!folder.join("config.lock").exists());
    std::fs::write(folder.join("config.lock"), "").unwrap();
    assert!(run(folder, "get", &variables).await.contains("config.lock") && folder.join("config.lock").exists());
}

/// Accepts any client certificate if the client has the key with this public half.
#[derive(Debug)]
struct HasKey(SubjectPublicKeyInfoDer<'static>);

impl ClientCertVerifier for HasKey {
    fn root_hint_subjects(&self) -> &[rustls::DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(rustls::Error::HandshakeNotComplete)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        _: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = barbless_engine::tls::provider().signature_verification_algorithms;
        rustls::crypto::verify_tls13_signature_with_raw_key(message, &self.0, signed, &algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
        barbless_engine::tls::provider().signature_verification_algorithms.supported_schemes()
    }
}

#[tokio::test]
async fn a_version_1_client_certificate_is_presented_to_a_verified_server() {
    let folder = tempfile::tempdir().unwrap();
    let [server, user] =
        ["api.example.com", "user"].map(|name| rcgen::generate_simple_self_signed([name.into()]).unwrap());
    let mut certificate = user.cert.der().to_vec();
    let version = certificate.windows(5).position(|it| it == [0xa0, 3, 2, 1, 2]).unwrap();
    certificate[version + 4] = 0;
    let pem = format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", STANDARD.encode(&certificate));
    std::fs::write(folder.path().join("user.key"), user.signing_key.serialize_pem()).unwrap();
    let credentials = json!({"client-certificate-data": STANDARD.encode(&pem), "client-key": "user.key"});

    let tls = rustls::ServerConfig::builder_with_provider(barbless_engine::tls::provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(Arc::new(HasKey(user.signing_key.subject_public_key_info().into())))
        .with_single_cert(vec![server.cert.der().clone()], server.signing_key.serialize_der().try_into().unwrap());
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(tls.unwrap()));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    let (plain, heard) = recorder().await;
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(mut stream) = acceptor.accept(stream).await else { continue };
            let mut inner = tokio::net::TcpStream::connect(&plain).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut stream, &mut inner).await });
        }
    });

    let get = async |name: &str| {
        let authority = STANDARD.encode(server.cert.pem());
        let cluster = json!({"server": url, "tls-server-name": name, "certificate-authority-data": authority});
        write_kubeconfig(folder.path(), &cluster, &credentials);
        run(folder.path(), "get --kubeconfig config", &[]).await
    };
    let stderr = get("other.example.com").await;
    assert!(heard.lock().unwrap().is_empty(), "{stderr}");
    let stderr = get("api.example.com").await;
    assert_heard(&heard, "GET /", &stderr);

    // From a plugin, and through a proxy.
    let status = json!({"clientCertificateData": pem, "clientKeyData": user.signing_key.serialize_pem()});
    std::fs::write(folder.path().join("credential"), json!({"status": status}).to_string()).unwrap();
    let cluster = json!({
        "server": "https://api.example.com", "certificate-authority-data": STANDARD.encode(server.cert.pem()),
        "proxy-url": proxy_to(url.trim_start_matches("https://")).await,
    });
    write_kubeconfig(folder.path(), &cluster, &json!({"exec": {"command": "/bin/cat", "args": ["credential"]}}));
    assert_heard(&heard, "GET /", &run(folder.path(), "get --kubeconfig config", &[]).await);
}
