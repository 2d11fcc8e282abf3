use std::time::Duration;

use rustls::{ClientConnection, Connection, ServerConfig, ServerConnection};

use super::*;

// Both certificates are for `api.test`, have the same key, and are valid from 2026-12-29 for 100 years:
//   openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-521 -nodes -keyout p521.key -out p521-ca.crt -days 36500 \
//     -subj /CN=test-ca -addext subjectAltName=DNS:api.test
//   openssl req -new -key p521.key -subj /CN=leaf | openssl x509 -req -CA p521-ca.crt -CAkey p521.key -set_serial 2 \
//     -days 36500 -extfile <(echo subjectAltName=DNS:api.test) -out p521-leaf.crt
const CA: &[u8] = include_bytes!("data/p521-ca.crt");
const LEAF: &[u8] = include_bytes!("data/p521-leaf.crt");
const KEY: &[u8] = include_bytes!("data/p521.key");

fn der(pem: &[u8]) -> Vec<u8> {
    CertificateDer::from_pem_slice(pem).unwrap().to_vec()
}

fn in_year(year: u64) -> UnixTime {
    UnixTime::since_unix_epoch(Duration::from_secs((year - 1970) * 31_556_952))
}

#[test]
fn a_certificate_of_the_bundle_needs_no_chain_but_must_be_valid_for_the_server() {
    let mut forged = der(LEAF);
    *forged.last_mut().unwrap() ^= 1;
    for (case, trusted, presented, name, year, is_accepted) in [
        ("issued by the CA", CA, der(LEAF), "api.test", 2030, true),
        ("the CA itself", CA, der(CA), "api.test", 2030, true),
        ("trusted without its CA", LEAF, der(LEAF), "api.test", 2030, true),
        ("a CA that is not trusted", LEAF, der(CA), "api.test", 2030, false),
        ("a wrong signature", CA, forged, "api.test", 2030, false),
        ("the CA with another name", CA, der(CA), "other.test", 2030, false),
        ("the CA after its expiry", CA, der(CA), "api.test", 2200, false),
        ("trusted but not yet valid", LEAF, der(LEAF), "api.test", 2020, false),
    ] {
        let verifier = BundleVerifier::new(&[der(trusted)]).unwrap();
        let name = ServerName::try_from(name).unwrap();
        let result = verifier.verify_server_cert(&CertificateDer::from(presented), &[], &name, &[], in_year(year));
        assert_eq!(result.is_ok(), is_accepted, "{case}: {result:?}");
    }
}

#[derive(Debug)]
struct FixedTime;

impl rustls::time_provider::TimeProvider for FixedTime {
    fn current_time(&self) -> Option<UnixTime> {
        Some(in_year(2030))
    }
}

fn transfer(from: &mut Connection, to: &mut Connection) {
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes).unwrap();
    }
    let mut unread = bytes.as_slice();
    while !unread.is_empty() {
        to.read_tls(&mut unread).unwrap();
        to.process_new_packets().unwrap();
    }
}

#[test]
fn a_handshake_with_a_p521_key_succeeds() {
    let key = Identity { certificate: CA.to_vec(), key: KEY.to_vec() }.certified_key().unwrap();
    let server = ServerConfig::builder_with_provider(crate::tls::provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(key)));
    let mut server = Connection::from(ServerConnection::new(Arc::new(server)).unwrap());

    let mut config = kube::Config::new("https://api.test".parse().unwrap());
    config.root_cert = Some(vec![der(CA)]);
    let mut client = client_config(&config, None).unwrap();
    client.time_provider = Arc::new(FixedTime);
    let name = ServerName::try_from("api.test").unwrap();
    let mut client = Connection::from(ClientConnection::new(Arc::new(client), name).unwrap());

    for _ in 0..3 {
        transfer(&mut client, &mut server);
        transfer(&mut server, &mut client);
    }
    assert!(!client.is_handshaking() && !server.is_handshaking());
}
