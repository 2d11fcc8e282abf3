//! Generated keys. A changed digest in here means that installed releases would get new keys.

use std::cell::Cell;

use sha2::{Digest as _, Sha256};

use super::package;
use crate::{CertificateKeys, Input, Options, render, render_with};

const CERTIFICATES: &str = concat!(
    r#"{{ $ca := genCA "root" 365 }}{{ $c := genSignedCert "web" (list "10.0.0.1") (list "web") 30 $ca }}"#,
    r#"{{ print $ca $c (genSelfSignedCert "s" nil nil 1) (genPrivateKey "ecdsa") (randAlphaNum 8) | sha256sum }}"#,
);

/// With the seed of `barbless render --name demo -n shop`.
fn notes(template: &str, certificate_keys: CertificateKeys) -> String {
    let files = package(&[("templates/NOTES.txt", template)]).files;
    let input = Input { seed: Sha256::digest("shop/demo").into(), ..Input::first(&files, "demo", "shop") };
    render_with(&input, &Options { certificate_keys, ..Options::default() }).unwrap().notes.unwrap()
}

#[test]
fn ecdsa_certificates_are_those_of_the_first_release() {
    assert_eq!(
        notes(CERTIFICATES, CertificateKeys::Ecdsa),
        "a385212db273a3a18a166c04f52fc472a68eb49ad64aab557ddadf23957aaa5f"
    );
}

#[test]
fn rsa_certificates_are_stable() {
    assert_eq!(
        notes(CERTIFICATES, CertificateKeys::Rsa),
        "c03c1ba403f8dd61ed575e5c864192e4aec34ab5a060d7e62dcfa4918561a2bf"
    );
}

#[test]
fn private_keys_are_stable() {
    let template = "{{ print (genPrivateKey `rsa`) (genPrivateKey `dsa`) (genCAWithKey `a` 1 (genPrivateKey `ed25519`)) | sha256sum }}";
    assert_eq!(
        notes(template, CertificateKeys::Rsa),
        "0f63fffd43b1d28911c47e1dd27fa757beca6e193b8a764a298ae398eaa4fbca"
    );
}

#[test]
fn the_key_type_does_not_change_later_passwords() {
    let template = "{{ $_ := genCA `a` 1 }}{{ randAlphaNum 16 }}";
    assert_eq!(notes(template, CertificateKeys::Rsa), notes(template, CertificateKeys::Ecdsa));
}

#[test]
fn key_generation_observes_the_budget_and_the_deadline() {
    let case = package(&[("templates/NOTES.txt", "{{ genPrivateKey `rsa` }}")]);
    let polls = Cell::new(0);
    let deadline = || polls.replace(polls.get() + 1) > 5;
    let error = render(&Input { deadline: &deadline, ..Input::first(&case.files, "a", "b") }).unwrap_err();
    assert_eq!(error.code(), "TemplateDeadlineExceeded");
    assert_eq!(case.limits(|limits| limits.steps = 100_000).text().unwrap_err().code(), "TemplateStepsExceeded");
}
