//! `http` over TLS, directly and through a proxy. Both servers listen on the loopback interface.

use std::io::{self, BufRead as _, BufReader, Read, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::{fs, thread};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use serde_json::{Value, json};

use super::{package, write};
use crate::support::{barbless_command, text};

/// The request lines and headers that a server has received, in lower case.
type Heads = Arc<Mutex<Vec<String>>>;

fn listen(serve: impl Fn(TcpStream, &Heads) -> io::Result<()> + Send + 'static) -> (u16, Heads) {
    let (listener, heads) = (TcpListener::bind("127.0.0.1:0").unwrap(), Heads::default());
    let (port, seen) = (listener.local_addr().unwrap().port(), Arc::clone(&heads));
    // A client that rejects the certificate causes an error.
    thread::spawn(move || listener.incoming().flatten().for_each(|stream| drop(serve(stream, &seen))));
    (port, heads)
}

fn read_head(stream: impl Read, heads: &Heads) -> io::Result<()> {
    let lines = BufReader::new(stream).lines().take_while(|line| !line.as_ref().is_ok_and(String::is_empty));
    let head = lines.collect::<io::Result<Vec<_>>>()?.join("\n").to_lowercase();
    heads.lock().unwrap().push(head);
    Ok(())
}

/// A server for `localhost`, and the certificate of its private CA.
fn tls_server() -> (u16, Heads, String) {
    let mut ca = CertificateParams::default();
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    ca.distinguished_name.push(DnType::CommonName, "private CA");
    let (ca, key) = (
        CertifiedIssuer::self_signed(ca, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap(),
        KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
    );
    let leaf = CertificateParams::new(["localhost".to_owned()]).unwrap().signed_by(&key, &ca).unwrap();
    let config = rustls::ServerConfig::builder_with_provider(Arc::new(barbless_engine::tls::provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![leaf.der().clone()], PrivateKeyDer::Pkcs8(key.serialize_der().into()))
        .map(Arc::new)
        .unwrap();
    let (port, heads) = listen(move |stream, heads| {
        let mut tls = rustls::StreamOwned::new(rustls::ServerConnection::new(Arc::clone(&config)).unwrap(), stream);
        read_head(&mut tls, heads)?;
        tls.write_all(b"HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 2\r\n\r\nok")
    });
    (port, heads, ca.pem())
}

/// Connects every tunnel to this port, whatever its target is.
fn proxy(port: u16) -> (u16, Heads) {
    listen(move |mut client, heads| {
        read_head(&client, heads)?;
        let mut server = TcpStream::connect(("127.0.0.1", port))?;
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
        let (mut from, mut to) = (client.try_clone()?, server.try_clone()?);
        thread::spawn(move || drop((io::copy(&mut from, &mut to), to.shutdown(Shutdown::Write))));
        io::copy(&mut server, &mut client).map(drop)
    })
}

#[test]
fn https_uses_the_ca_and_the_proxy_of_the_grant_and_the_proxy_gets_only_checked_addresses() {
    let (folder, (port, requests, ca)) = (package(), tls_server());
    let (package, host, (proxy_port, tunnels)) = (folder.path(), format!("localhost:{port}"), proxy(port));
    let manifest = fs::read_to_string(package.join("package.yaml")).unwrap();
    write(&package.join("package.yaml"), manifest.replace("api.example.com", &format!("'{host}'")));
    // Returns the first request that the server and the proxy received.
    let run = |command: &[&str], grant: &Value, expected: &str| {
        let settings = json!({"action": "http", "method": "GET", "url": format!("https://{host}/version")});
        write(&package.join("dev.yaml"), json!({"settings": settings, "grant": grant}).to_string());
        let output = barbless_command()
            .args(command)
            .arg(package)
            .env_clear()
            .env("KUBECONFIG", "/dev/null")
            .env("XDG_CACHE_HOME", env!("CARGO_TARGET_TMPDIR"))
            .env("HTTPS_PROXY", format!("http://user:canary@127.0.0.1:{proxy_port}"))
            .output()
            .unwrap();
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert!(printed.contains(expected) && !printed.contains("canary"), "{grant}: {printed}");
        [&requests, &tunnels].map(|heads| heads.lock().unwrap().drain(..).next().unwrap_or_default())
    };
    let dev = |grant: &Value, expected: &str| run(&["dev", "--once", "-o", "json"], grant, expected);
    let ok = r#""ok":true"#;

    let mut grant = json!({"httpHosts": [host], "httpNetworks": ["127.0.0.1/32"]});
    assert_eq!(dev(&grant, "for a private CA, set httpCA"), ["", ""]);
    grant["httpCA"] = json!(ca);
    let [request, tunnel] = dev(&grant, ok);
    assert!(request.contains(concat!("user-agent: barbless/", env!("CARGO_PKG_VERSION"))), "{request}");
    assert_eq!(tunnel, "", "the proxy is used only if the grant says so");
    assert_eq!(run(&["plan"], &grant, "is not granted"), ["", ""], "only dev reads the grant of dev.yaml");

    grant["httpProxy"] = json!(true);
    let [request, tunnel] = dev(&grant, ok);
    assert!(request.starts_with("get /version ") && request.contains(&format!("host: {host}")), "{request}");
    assert!(request.contains("user-agent: barbless/") && !request.contains("authorization"), "{request}");
    assert!(tunnel.starts_with(&format!("connect 127.0.0.1:{port} ")), "{tunnel}");
    assert!(tunnel.contains("proxy-authorization: basic "), "{tunnel}");
    for (key, refusal) in [("httpHosts", "is not granted"), ("httpNetworks", "is not a public address")] {
        let mut lacking = grant.clone();
        lacking[key] = json!([]);
        assert_eq!(dev(&lacking, refusal), ["", ""]);
    }

    grant["httpNetworks"] = json!(["0.0.0.0/0", "::/0"]);
    assert!(dev(&grant, ok)[1].starts_with(&format!("connect {host} ")));
    grant.as_object_mut().unwrap().remove("httpCA");
    assert_eq!(dev(&grant, "for a private CA, set httpCA")[0], "");
}
