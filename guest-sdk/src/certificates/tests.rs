use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use webpki::KeyUsage;

use super::*;
use crate::testing::TestContext;

const DAY: u64 = 86_400;
/// 2026-01-01T00:00:00Z.
const START: u64 = 1_767_225_600;
const HOST: &str = "webhook.shop.svc";

/// Self-signed and valid for 100 years.
const RSA_CERTIFICATE: &str = "\
-----BEGIN CERTIFICATE-----
MIIC/zCCAeegAwIBAgIUNAZNrcYHkeKsPSaD/orb7KtbuTwwDQYJKoZIhvcNAQEL
BQAwDjEMMAoGA1UEAwwDcnNhMCAXDTI2MTIyNjA0NTkwOFoYDzIxMjYxMjAyMDQ1
OTA4WjAOMQwwCgYDVQQDDANyc2EwggEiMA0GCSqGSIb3DQEBAQUAA4IBDwAwggEK
AoIBAQDJGC9cYy1jQhyXJHX1+bpcGIqGneS6i9TZL2P1lqayc4AUO05EyFPmtp0D
MeNo9N0bLQauQTKkfciyDEMmPNSMoSFirRYCRsXwqayB2aXOQeci7xx2UM0V3BbG
2awtUmQ1wYpvjd4aCeB1ObjcKVKOPRG+tuf2rfCVCKG/FeumBr2FxY191UKtLoUV
IHLN40nMgvc3R/ZADIVK2Lt5j732icbGA/WZfVNvOzo2CohJ3uEnKe8JMo8MAIiZ
7L3LR5yp0YdPv+1MoBjv3ApyDy+WNrUZ9ohvBb1M5LgXpkQMaDTIJlVIhdh+muOK
cHIbF2lciWV53HWWP5RZo2mL34xrAgMBAAGjUzBRMB0GA1UdDgQWBBRO3PJE63iM
3b02+636omf4ce1LkzAfBgNVHSMEGDAWgBRO3PJE63iM3b02+636omf4ce1LkzAP
BgNVHRMBAf8EBTADAQH/MA0GCSqGSIb3DQEBCwUAA4IBAQCpfVsYcIJpgzAnaVSN
I+6fo4xWFxiHw6o9VLETyMkfD4Y4n45aSm9UCgTtBAKECA6nfjEpIqMSIi0wCvzD
rSaa3FcWYevRR94siY1I+KohMAeB/X3Diq18U9HwCVdSxqTBZ4XArsBoBLQdkhEl
ojzotz+fmueFgcD5JWbU12L8sLPTy7Yry2D7q4GOLlG9KmS8XNsmLhhntq/4rWGo
UHLOl85HaQdKtOUis/aMSfKEGNkkylzCsj47mAlmA3GOAVy61OWpqU1tWoJYJzcg
MyIMpRAvkJ8Z7c9xgKwkpc+LNigb36r1eKBZolNezPZfiOgaGlVFGCqeNQxQEgeH
5bj3
-----END CERTIFICATE-----
";

fn spec() -> Spec {
    Spec::new("webhook").dns_names([HOST])
}

fn days(count: u64) -> Duration {
    Duration::from_secs(count * DAY)
}

fn run<T>(seed: u64, now: u64, call: impl FnOnce(&Context) -> Result<T>) -> Result<T> {
    let mut output = None;
    let outcome = TestContext::builder().seed(seed).now(now * 1000).run(|ctx| call(ctx).map(|it| output = Some(it)));
    outcome.result().clone().map(|()| output.unwrap())
}

fn create(seed: u64, spec: &Spec) -> Certificates {
    run(seed, START, |ctx| ensure(ctx, None, spec)).unwrap()
}

fn renew(existing: &Certificates, now: u64, spec: &Spec) -> Result<Certificates> {
    run(now, now, |ctx| ensure(ctx, Some(existing.clone()), spec))
}

/// Validates the chain and the name with webpki, as a client or server that trusts `bundle` would.
fn validate(leaf: &KeyPair, bundle: &str, now: u64, name: &str) -> Result<(), webpki::Error> {
    let roots: Vec<_> = CertificateDer::pem_slice_iter(bundle.as_bytes()).map(Result::unwrap).collect();
    let anchors: Vec<_> = roots.iter().map(|root| webpki::anchor_from_trusted_cert(root).unwrap()).collect();
    let der = CertificateDer::from_pem_slice(leaf.certificate.as_bytes()).unwrap();
    let leaf = webpki::EndEntityCert::try_from(&der)?;
    let now = UnixTime::since_unix_epoch(Duration::from_secs(now));
    for usage in [KeyUsage::server_auth(), KeyUsage::client_auth()] {
        leaf.verify_for_usage(&[webpki::ring::ECDSA_P256_SHA256], &anchors, &[], now, usage, None, None)?;
    }
    leaf.verify_is_valid_for_subject_name(&ServerName::try_from(name).unwrap())
}

#[track_caller]
fn assert_only_the_leaf_is_renewed(existing: &Certificates, now: u64, spec: &Spec) {
    let renewed = renew(existing, now, spec).unwrap();
    assert_eq!((&renewed.ca, &renewed.ca_bundle), (&existing.ca, &existing.ca_bundle));
    assert_ne!(renewed.leaf.certificate, existing.leaf.certificate);
    assert_ne!(renewed.leaf.key, existing.leaf.key);
    assert_eq!(validate(&renewed.leaf, &renewed.ca_bundle, now, HOST), Ok(()));
    assert_eq!(renew(&renewed, now + 1, spec), Ok(renewed));
}

/// A CA from another implementation, valid until 2040.
fn rcgen_ca(
    algorithm: &'static rcgen::SignatureAlgorithm,
    usage: rcgen::KeyUsagePurpose,
) -> (rcgen::CertificateParams, KeyPair) {
    let key = rcgen::KeyPair::generate_for(algorithm).unwrap();
    let mut params = rcgen::CertificateParams::default();
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    params.key_usages = vec![usage];
    params.not_after = rcgen::date_time_ymd(2040, 1, 1);
    let pair = KeyPair { certificate: params.self_signed(&key).unwrap().pem(), key: key.serialize_pem() };
    (params, pair)
}

#[test]
fn the_seed_determines_the_certificates() {
    assert_eq!(create(1, &spec()), create(1, &spec()));
    assert_ne!(create(1, &spec()).ca.key, create(2, &spec()).ca.key);
    assert_ne!(create(1, &spec()).leaf.key, create(2, &spec()).leaf.key);
}

#[test]
fn webpki_accepts_the_leaf_for_its_names_only() {
    let addresses: [IpAddr; 2] = [Ipv4Addr::new(10, 0, 0, 1).into(), Ipv6Addr::LOCALHOST.into()];
    let spec = spec().dns_names(["*.example.com"]).ip_addresses(addresses);
    let issued = create(1, &spec);
    for name in [HOST, "a.example.com", "10.0.0.1", "::1"] {
        assert_eq!(validate(&issued.leaf, &issued.ca_bundle, START, name), Ok(()), "{name}");
    }
    for name in ["webhook", "example.com", "10.0.0.2"] {
        assert!(validate(&issued.leaf, &issued.ca_bundle, START, name).is_err(), "{name}");
    }
    assert!(validate(&issued.leaf, &create(2, &spec).ca_bundle, START, HOST).is_err());
    assert_eq!(renew(&issued, START + DAY, &spec), Ok(issued));
}

#[test]
fn ring_loads_the_private_key() {
    let leaf = create(1, &spec()).leaf;
    let public_key = rcgen::KeyPair::from_pem(&leaf.key).unwrap().public_key_raw().to_vec();
    let certificate = CertificateDer::from_pem_slice(leaf.certificate.as_bytes()).unwrap();
    assert!(certificate.windows(public_key.len()).any(|window| window == public_key));
}

#[test]
fn a_leaf_is_valid_from_five_minutes_ago_for_its_lifetime() {
    // The second lifetime ends after 2049, when the encoding of times changes.
    for lifetime in [365, 10_000] {
        let spec = spec().lifetime(days(lifetime)).ca_lifetime(Duration::MAX);
        let issued = create(1, &spec);
        let end = START + lifetime * DAY;
        let is_valid = |now| validate(&issued.leaf, &issued.ca_bundle, now, HOST).is_ok();
        assert_eq!([START - 301, START - 300, end, end + 1].map(is_valid), [false, true, true, false]);
        assert_eq!(renew(&issued, end - 30 * DAY - 1, &spec), Ok(issued));
    }
}

#[test]
fn a_leaf_expires_with_its_ca_at_the_latest() {
    let issued = create(1, &spec().ca_lifetime(days(100)));
    let is_valid = |now| validate(&issued.leaf, &issued.ca_bundle, now, HOST).is_ok();
    assert_eq!([START + 100 * DAY, START + 100 * DAY + 1].map(is_valid), [true, false]);
}

#[test]
fn a_leaf_is_renewed_when_it_is_near_expiry_expired_or_not_valid_yet() {
    let issued = create(1, &spec());
    assert_only_the_leaf_is_renewed(&issued, START + 335 * DAY, &spec());
    assert_only_the_leaf_is_renewed(&issued, START + 400 * DAY, &spec());
    let from_the_future = renew(&issued, START + 400 * DAY, &spec()).unwrap();
    assert_only_the_leaf_is_renewed(&from_the_future, START + DAY, &spec());
}

#[test]
fn a_leaf_is_renewed_when_its_names_change() {
    let others =
        [spec().dns_names(["other"]), spec().ip_addresses([Ipv4Addr::LOCALHOST]), Spec::new("other").dns_names([HOST])];
    for other in others {
        assert_only_the_leaf_is_renewed(&create(1, &spec()), START, &other);
        assert_only_the_leaf_is_renewed(&create(1, &other), START, &spec());
    }
}

#[test]
fn the_order_and_case_of_names_do_not_matter() {
    let issued = create(1, &Spec::new("x").dns_names(["a", "b"]));
    assert_eq!(renew(&issued, START, &Spec::new("x").dns_names(["B", "a", "a"])), Ok(issued));
}

#[test]
fn a_leaf_is_renewed_when_its_key_does_not_match() {
    let mut issued = create(1, &spec());
    issued.leaf.key = create(2, &spec()).leaf.key;
    assert_only_the_leaf_is_renewed(&issued, START, &spec());
}

#[test]
fn a_leaf_is_renewed_when_another_ca_with_the_same_name_signed_it() {
    let issued = Certificates { leaf: create(2, &spec()).leaf, ..create(1, &spec()) };
    assert_only_the_leaf_is_renewed(&issued, START, &spec());
}

#[test]
fn a_renewed_ca_stays_in_the_bundle_until_it_expires() {
    let spec = spec().ca_lifetime(days(100));
    let old = create(1, &spec);
    let due = START + 70 * DAY;
    assert_eq!(renew(&old, due - 1, &spec).as_ref(), Ok(&old));

    let new = renew(&old, due, &spec).unwrap();
    assert_ne!(new.ca.key, old.ca.key);
    assert_eq!(new.ca_bundle, format!("{}{}", new.ca.certificate, old.ca.certificate));
    assert_eq!(validate(&old.leaf, &new.ca_bundle, due, HOST), Ok(()));
    assert_eq!(validate(&new.leaf, &new.ca.certificate, due, HOST), Ok(()));
    assert_eq!(renew(&new, START + 100 * DAY, &spec).as_ref(), Ok(&new));

    let later = renew(&new, START + 100 * DAY + 1, &spec);
    assert_eq!(later, Ok(Certificates { ca_bundle: new.ca.certificate.clone(), ..new }));
}

#[test]
fn an_expired_ca_is_replaced_and_not_trusted() {
    let old = create(1, &spec());
    let new = renew(&old, START + 4000 * DAY, &spec()).unwrap();
    assert_ne!(new.ca, old.ca);
    assert_eq!(new.ca_bundle, new.ca.certificate);
}

#[test]
fn the_bundle_gains_the_ca_and_keeps_other_certificates() {
    let issued = create(1, &spec());
    for other in ["", RSA_CERTIFICATE] {
        let renewed = renew(&Certificates { ca_bundle: other.to_owned(), ..issued.clone() }, START, &spec());
        assert_eq!(renewed, Ok(Certificates { ca_bundle: format!("{}{other}", issued.ca_bundle), ..issued.clone() }));
    }
}

#[test]
fn a_leaf_of_a_ca_that_is_near_expiry_is_not_renewed_in_every_run() {
    let issued = create(1, &spec().ca_lifetime(days(100)));
    let ensured = |now| run(2, now, |ctx| ensure_leaf(ctx, &issued.ca, Some(issued.leaf.clone()), &spec()));
    assert_eq!(ensured(START + 99 * DAY).as_ref(), Ok(&issued.leaf));
    assert_eq!(ensured(START + 100 * DAY).unwrap_err().code(), "CertificateInvalid");
}

#[test]
fn certificates_from_rcgen_are_kept_unless_the_leaf_outlives_the_ca() {
    let (ca_params, ca) = rcgen_ca(&rcgen::PKCS_ECDSA_P256_SHA256, rcgen::KeyUsagePurpose::KeyCertSign);
    let issuer = rcgen::Issuer::new(ca_params, rcgen::KeyPair::from_pem(&ca.key).unwrap());
    let expiring_in = |year| {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let mut params = rcgen::CertificateParams::new([HOST.to_owned()]).unwrap();
        params.distinguished_name.push(rcgen::DnType::CommonName, "webhook");
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        let leaf = KeyPair { certificate: params.signed_by(&key, &issuer).unwrap().pem(), key: key.serialize_pem() };
        Certificates { ca: ca.clone(), leaf, ca_bundle: ca.certificate.clone() }
    };
    let existing = expiring_in(2030);
    assert_eq!(renew(&existing, START, &spec()), Ok(existing));
    assert_only_the_leaf_is_renewed(&expiring_in(2041), START, &spec());
}

#[test]
fn a_sec1_key_is_accepted() {
    let mut issued = create(1, &spec());
    // The PKCS #8 structure has 29 bytes before the SEC 1 key.
    let sec1 = pem::parse(&issued.ca.key).unwrap().contents()[29..].to_vec();
    issued.ca.key = x509::to_pem("EC PARAMETERS", &[5, 0]) + &x509::to_pem("EC PRIVATE KEY", &sec1);
    assert_only_the_leaf_is_renewed(&issued, START + 340 * DAY, &spec());
}

#[test]
fn other_key_types_are_an_error() {
    let issued = create(1, &spec());
    let mut pairs = vec![
        KeyPair { certificate: RSA_CERTIFICATE.to_owned(), ..issued.ca.clone() },
        KeyPair { key: x509::to_pem("RSA PRIVATE KEY", &[0x30, 0]), ..issued.ca.clone() },
    ];
    for algorithm in [&rcgen::PKCS_ECDSA_P384_SHA384, &rcgen::PKCS_ED25519] {
        let (_, pair) = rcgen_ca(algorithm, rcgen::KeyUsagePurpose::KeyCertSign);
        pairs.extend([KeyPair { key: pair.key.clone(), ..issued.ca.clone() }, pair]);
    }
    for pair in pairs {
        for existing in
            [Certificates { ca: pair.clone(), ..issued.clone() }, Certificates { leaf: pair, ..issued.clone() }]
        {
            let error = renew(&existing, START, &spec()).unwrap_err();
            assert_eq!(error.code(), "CertificateKeyUnsupported", "{error}");
            assert!(error.hint_text().unwrap().contains("delete"));
        }
    }
}

#[test]
fn malformed_input_is_an_error_that_names_the_field() {
    type Field = fn(&mut Certificates) -> &mut String;
    let fields: [(&str, Field); 5] = [
        ("CA certificate: ", |it| &mut it.ca.certificate),
        ("CA key: ", |it| &mut it.ca.key),
        ("leaf certificate: ", |it| &mut it.leaf.certificate),
        ("leaf key: ", |it| &mut it.leaf.key),
        ("CA bundle: ", |it| &mut it.ca_bundle),
    ];
    let issued = create(1, &spec());
    for (name, field) in fields {
        let text = field(&mut issued.clone()).clone();
        let block = pem::parse(&text).unwrap();
        let truncated = x509::to_pem(block.tag(), &block.contents()[..50]);
        for broken in
            ["LS0tLS1CRUdJTg==".to_owned(), text[..100].to_owned(), format!("{text}{}", &text[..100]), truncated]
        {
            let mut existing = issued.clone();
            *field(&mut existing) = broken;
            // Renewal is due, and must not hide the error.
            let error = renew(&existing, START + 4000 * DAY, &spec()).unwrap_err();
            assert_eq!(error.code(), "CertificateInvalid", "{error}");
            assert!(error.message().starts_with(name), "{error}");
        }
    }
}

#[test]
fn a_corrupted_byte_does_not_cause_a_panic() {
    let leaf = create(1, &spec().ip_addresses([Ipv4Addr::LOCALHOST])).leaf;
    for text in [leaf.certificate, leaf.key] {
        let block = pem::parse(text).unwrap();
        for (index, byte) in (0..block.contents().len()).flat_map(|index| [(index, 0), (index, 0xff)]) {
            let mut der = block.contents().to_vec();
            der[index] = byte;
            let text = x509::to_pem(block.tag(), &der);
            let _ = (parse::certificates(&text), PrivateKey::from_pem(&text));
        }
    }
}

#[test]
fn a_ca_that_cannot_sign_is_an_error() {
    let issued = create(1, &spec());
    for ca in [
        issued.leaf.clone(),
        KeyPair { key: issued.leaf.key.clone(), ..issued.ca.clone() },
        rcgen_ca(&rcgen::PKCS_ECDSA_P256_SHA256, rcgen::KeyUsagePurpose::CrlSign).1,
    ] {
        let error = renew(&Certificates { ca, ..issued.clone() }, START, &spec()).unwrap_err();
        assert_eq!(error.code(), "CertificateInvalid", "{error}");
    }
}

#[test]
fn an_invalid_spec_is_an_error() {
    let mut specs =
        vec![Spec::new(""), Spec::new("x".repeat(62)), spec().lifetime(days(30)), spec().ca_lifetime(days(30))];
    specs.extend(["", "a..b", "a.", "a:443", "ä", "-a", "*", "a.*.b", "10.0.0.1"].map(|name| spec().dns_names([name])));
    for spec in specs {
        let error = run(1, START, |ctx| ensure(ctx, None, &spec)).unwrap_err();
        assert_eq!(error.code(), "CertificateSpecInvalid", "{spec:?}");
    }
}

#[test]
fn debug_output_has_no_private_keys() {
    let issued = create(1, &spec());
    let output = format!("{issued:?}");
    assert!(output.contains("BEGIN CERTIFICATE"));
    assert!(issued.ca.key.lines().chain(issued.leaf.key.lines()).all(|line| !output.contains(line)), "{output}");
}

#[test]
fn the_stored_field_names_are_stable() {
    let issued = create(1, &spec());
    let pair = |pair: &KeyPair| serde_json::json!({"certificate": pair.certificate, "key": pair.key});
    let stored = serde_json::json!({"ca": pair(&issued.ca), "leaf": pair(&issued.leaf), "caBundle": issued.ca_bundle});
    assert_eq!(serde_json::to_value(&issued).unwrap(), stored);
}
